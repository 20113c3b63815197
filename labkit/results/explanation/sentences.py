"""Put an explanation together: what happened, and then the causes that matter most."""

from labkit.results.explanation import dispatch, leftovers, limits, redeliveries, removals, scaler, surprises
from labkit.results.explanation.account import ending_of
from labkit.results.explanation.disturbances import disturbances_of, missed_crashes
from labkit.results.explanation.intervention_text import joined
from labkit.results.explanation.wording import sentence_case
from labkit.results.finding import Finding
from labkit.results.run_facts.facts import RunFacts

MAX_SENTENCES = 4  # not counting the surprises, which are never left out
# In the order in which they are told. If there are too many, those at the end are left out.
_TROUBLES = (
    redeliveries.retries,
    removals.unroutable,
    removals.removals,
    removals.survivals,
    redeliveries.requeues,
    redeliveries.releases,
    redeliveries.returns,
    redeliveries.duplicates,
    redeliveries.starvation,
    leftovers.missing_acks,
    limits.full_windows,
    leftovers.other_queues,
    leftovers.backlog,
)


def explain(facts: RunFacts) -> list[str]:
    """Return the sentences of the explanation of a run; see ``Run.explain``."""
    room = MAX_SENTENCES - len(facts.once(_causes)) - len(facts.once(leftovers.caveats))
    sentences = [*_opening(facts, room), *(finding.text() for finding in findings(facts))]
    return [f"{sentence_case(sentence)}." for sentence in sentences]


def findings(facts: RunFacts) -> list[Finding]:
    """Return what an explanation says after its opening, in order."""
    causes = facts.once(_causes)
    if not dispatch.names_slow_worker(causes):
        causes = [*causes, *surprises.slow_worker(facts)]
    return [
        *surprises.mistakes(facts),
        *causes,
        *surprises.oddities(facts),
        *facts.once(leftovers.caveats),
    ]


def _causes(facts: RunFacts) -> list[Finding]:
    """Return the causes that matter most, as many as there is room for."""
    causes: list[Finding] = [finding for cause in _TROUBLES for finding in cause(facts)]
    remarks: list[Finding] = [*missed_crashes(facts), *leftovers.lucky_acks(facts)]
    if causes:
        causes += remarks
    else:
        causes = remarks or [*redeliveries.harmless_departures(facts)]
        causes += [*dispatch.dispatch(facts), *dispatch.idleness(facts)]
    causes = [*scaler.scaler(facts), *causes]
    return causes[: max(0, MAX_SENTENCES - 1 - len(facts.once(leftovers.caveats)))]


def _opening(facts: RunFacts, room: int) -> list[str]:
    """Return what happened as one sentence, or as two if it is a lot and there is ``room`` for them."""
    events = [disturbance.text() for disturbance in disturbances_of(facts)]
    ending = ending_of(facts)
    outcome = ending.text()
    if not events:
        return [sentence_case(outcome)]
    if len(events) == 1 and " and " not in events[0] + outcome:
        return [f"{sentence_case(events[0])}, {'but' if ending.is_complete else 'and'} {outcome}"]
    story = sentence_case(joined(events))
    if room > 1:
        return [story, f"In the end, {outcome}"]
    return [f"{story}; in the end, {outcome}"]
