"""Put an explanation together: what happened, and then the causes that matter most."""

from __future__ import annotations

from labkit.results.explanation import (
    dispatch_causes,
    leftover_causes,
    redelivery_causes,
    removal_causes,
    scaler_causes,
    surprises,
)
from labkit.results.explanation.disturbances import disturbances, missed_crashes
from labkit.results.explanation.ending import ending
from labkit.results.explanation.wording import as_plain_text, sentence_case
from labkit.results.facts import RunFacts

MAX_SENTENCES = 4  # not counting the surprises, which are never left out
# In the order in which they are told. If there are too many, those at the end are left out.
_TROUBLES = (
    redelivery_causes.retries,
    removal_causes.unroutable,
    removal_causes.removals,
    removal_causes.survivals,
    redelivery_causes.requeues,
    redelivery_causes.releases,
    redelivery_causes.returns,
    redelivery_causes.duplicates,
    redelivery_causes.starvation,
    leftover_causes.missing_acks,
    leftover_causes.other_queues,
    leftover_causes.backlog,
)


def explain(facts: RunFacts) -> list[str]:
    """Return the sentences of the explanation of a run; see ``Run.explain``."""
    causes = [sentence for cause in _TROUBLES for sentence in cause(facts)]
    remarks = [*missed_crashes(facts), *leftover_causes.lucky_acks(facts)]
    if causes:
        causes += remarks
    else:
        causes = remarks or list(redelivery_causes.harmless_departures(facts))
        causes += [*dispatch_causes.dispatch(facts), *dispatch_causes.idleness(facts)]
    causes = [*scaler_causes.scaler(facts), *causes]
    # These limit what the other sentences mean, so they are never left out.
    caveats = list(leftover_causes.unseen_work(facts))
    if facts.unidentified:
        caveats.append(
            "RabbitMQ reports only how many messages are left, so the lab can't tell which ones, and its tables and"
            " pictures show the likeliest"
        )
    if problems := facts.counts.problems:
        caveats.append(f"These numbers may be incomplete, because {as_plain_text(problems[0]).rstrip('.')}")
    causes = causes[: max(0, MAX_SENTENCES - 1 - len(caveats))]
    opening = _opening(facts, MAX_SENTENCES - len(causes) - len(caveats))
    if not any(dispatch_causes.LOWER_SPEED in cause for cause in causes):
        causes += surprises.slow_worker(facts)
    sentences = [*opening, *surprises.mistakes(facts), *causes, *surprises.oddities(facts), *caveats]
    return [f"{sentence_case(sentence)}." for sentence in sentences]


def _opening(facts: RunFacts, room: int) -> list[str]:
    """Return what happened as one sentence, or as two if it is a lot and there is ``room`` for them."""
    events = disturbances(facts)
    outcome = ending(facts)
    if not events:
        return [sentence_case(outcome)]
    if len(events) == 1 and " and " not in events[0] + outcome:
        is_unharmed = facts.counts.done == facts.counts.total > 0 and not facts.only_skipped
        return [f"{sentence_case(events[0])}, {'but' if is_unharmed else 'and'} {outcome}"]
    story = sentence_case(_joined(events))
    if room > 1:
        return [story, f"In the end, {outcome}"]
    return [f"{story}; in the end, {outcome}"]


def _joined(events: list[str]) -> str:
    """Join the clauses, and name their subject only once if it is always the lab."""
    subject = "the lab "
    if all(event.startswith(subject) for event in events):
        events = [events[0], *(event.removeprefix(subject) for event in events[1:])]
    *earlier, last = events
    if not earlier:
        return last
    return ", ".join([*earlier, f"and {last}"])
