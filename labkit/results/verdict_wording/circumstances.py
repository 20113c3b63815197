"""Say what a reader must know to trust a verdict: its warnings, any faults, and a goal that the lab had to guess."""

from collections.abc import Iterator, Sequence

from labkit.base.words import MAX_NAMED, listed, plural, some
from labkit.ledger.evidence import Evidence
from labkit.results.one_run.run import warning
from labkit.results.phrases import capitalized, factor_text, quoted, time_range
from labkit.results.ranking.doubts import faults_with_victims
from labkit.results.ranking.focus import ByDuration, requested_focus
from labkit.results.ranking.measures import NOISE_SECONDS, TOTAL_TIME
from labkit.results.ranking.strategy_result import Result
from labkit.results.ranking.verdict import Verdict
from labkit.results.run_facts import notes
from labkit.results.run_facts.fault_records import DISCONNECTION, OUTAGE
from labkit.results.verdict_wording import chance
from labkit.results.verdict_wording.word_budget import Priority, Sentence

MAX_SHORT_SHARE = 0.25  # of the tasks; most random workloads have a few that are too short to time
MAX_LIST_WORDS = 12  # in a list of strategies; a longer one is only counted
# Each focus as a goal, in which {} stands for the favored group
_GOALS = {
    "time": "finish quickly",
    "finish": "finish each task soon after it's published",
    "safety": "finish every task exactly once",
    "class": "finish {} promptly",
    "key": "serve {} promptly",
    "order": "keep tasks with the same key in order",
}


def names(results: Sequence[Result]) -> str:
    """Return the strategies' names as a list in a sentence, or their number if that list would be long."""
    text = listed([quoted(result.name) for result in results])
    if len(results) > 1 and (len(results) > MAX_NAMED or len(text.split()) > MAX_LIST_WORDS):
        return f"{len(results)} strategies"
    return text


def about_text(results: Sequence[Result], field: str) -> str:
    """Return the first string that the runs' conditions have in this field; "" if there is none."""
    return next(filter(None, (getattr(result.facts.conditions, field) for result in results)), "")


def label_caveats(results: Sequence[Result]) -> list[str]:
    """Return the sentences that say why a label may not describe what ran, each once."""
    return list(dict.fromkeys(caveat for result in results for caveat in result.facts.conditions.caveats))


def label_warning(results: Sequence[Result]) -> str:
    """Return one short sentence that stands for the ``label_caveats``, or "" if there are none."""
    affected = [result for result in results if result.facts.conditions.caveats]
    if not affected:
        return ""
    subject = names(affected) if len(affected) == 1 else f"{len(affected)} strategies"
    return f"{subject} may not have run as labeled."


def recorded_notes(results: Sequence[Result]) -> list[str]:
    """Return what the runner noted about the runs, each note once, and without the ``label_caveats``."""
    caveats = label_caveats(results)
    recorded = dict.fromkeys(note for result in results for note in result.facts.conditions.notes)
    return [note for note in recorded if note not in caveats]


def sentences(verdict: Verdict) -> Iterator[Sentence]:
    """Yield the circumstances of a comparison, apart from the runner's notes."""
    results = verdict.results
    for text in _faults(results):
        is_needed = verdict.unfair or any(result.facts.lost_broker for result in results)
        yield Sentence(text, Priority.REQUIRED if is_needed else Priority.CONTEXT)
    yield from _outage(results)
    yield from _chance_warnings(verdict)
    yield from map(Sentence, _measurement_warnings(verdict))
    yield from (Sentence(text, Priority.CONTEXT) for text in _context(verdict))
    if len(results) > 1:
        yield from map(Sentence, _guessed_goal(verdict))


def _faults(results: Sequence[Result]) -> Iterator[str]:
    """Yield which faults happened when, and in which runs."""
    by_place: dict[str, list[str]] = {}
    for fault, victims in faults_with_victims(results):
        if len(results) == 1:
            place = "During the run"
        elif len(victims) == len(results):
            place = "In both runs" if len(results) == 2 else "In every run"
        else:
            place = f"With {names(victims)}"
        by_place.setdefault(place, []).append(fault.timed_event(victims[0].facts.conditions.speed_up))
    for place, faults in by_place.items():
        yield f"{place}, {some(faults, MAX_NAMED)}"


def _outage(results: Sequence[Result]) -> Iterator[Sentence]:
    """Yield what is known about an outage, and what it means for the times."""
    if any(fault.kind == DISCONNECTION for result in results for fault in result.facts.faults):
        yield Sentence("RabbitMQ was probably restarted or unreachable")
    victims = [
        result.facts for result in results if any(fault.kind == OUTAGE for fault in result.facts.faults)
    ]
    downtimes = [facts.workload_seconds(facts.downtime) for facts in victims if facts.downtime]
    if downtimes and victims[0].conditions.speed_up == 1:
        yield Sentence(f"The broker was down for {time_range(downtimes)}", Priority.CONTEXT)
    elif downtimes:
        yield Sentence(f"A restart can't be sped up, so the outage counts as {time_range(downtimes)}")
    if any(facts.conditions.any_queue_is("quorum") for facts in victims):
        yield Sentence("The broker has only one node, so a quorum queue had no replica to fail over to")
    for result in results:
        last_arrival = max(result.facts.arrivals.values(), default=0.0)
        if any(
            fault.kind in (OUTAGE, DISCONNECTION) and fault.after < last_arrival
            for fault in result.facts.faults
        ):
            yield Sentence("The times leave out any time that the producer spent reconnecting")
            return


def _chance_warnings(verdict: Verdict) -> Iterator[Sentence]:
    """Yield why another run may have a different winner."""
    if len(verdict.winners) > 1 and chance.is_random(verdict.winners):
        yield Sentence("The tie may be chance, so try several seeds", gist="The tie may be chance")
    elif close := chance.close_losers(verdict):
        yield Sentence(f"The lead over {names(close)} may be chance", gist="The lead may be chance")
    if _may_be_timing(verdict.results):
        text = "A duplicate depends on a fault's exact timing, so another run may differ"
        yield Sentence(text, gist="Another run may differ")
    if fragile := chance.scaler_rivals(verdict):
        text = f"A scaler's timing varies, so the lead over {names(fragile)} may not hold in another run"
        yield Sentence(text, gist="The lead may not hold in another run")


def _may_be_timing(results: Sequence[Result]) -> bool:
    """Return True if strategies that acknowledge alike differ only in whether a fault caught a task halfway."""
    counts: dict[object, set[int]] = {}
    for result in results:
        if result.facts.faults:
            manner = frozenset((setup.ack, setup.ack_when) for setup in result.run.team)
            counts.setdefault(manner, set()).add(result.done_twice)
    return {0, 1} in counts.values()


def _measurement_warnings(verdict: Verdict) -> Iterator[str]:
    results = verdict.results
    damaged = [result for result in results if result.facts.counts.problems]
    if damaged:
        yield f"{quoted(damaged[0].name)}: {warning(damaged[0].facts.counts)}"
    if damaged[1:]:
        yield f"The record has problems with {names(damaged[1:])} too"
    if verdict.deadline is None and any(0 < result.done < result.total for result in verdict.ranked):
        yield "Times cover only the finished tasks"
    # A verdict on commands begins with "Judging by acks".
    is_by_acks = any(result.facts.done_word != Evidence.WORK.value for result in results)
    if is_by_acks and not about_text(results, "command"):
        yield "Some tasks count as finished only because they were acknowledged"
    measured = [result for result in results if not result.facts.conditions.simulated]
    short = max((result.too_short for result in measured), default=0)
    total = max(result.total for result in results)
    if short > MAX_SHORT_SHARE * total:
        yield f"{short:,} of {plural(total, 'task')} ran for under 10 ms, so these times mostly measure this machine"
    speed_ups = {result.facts.conditions.speed_up for result in results}
    if speed_ups != {1}:
        factors = some([factor_text(factor) for factor in sorted(speed_ups)], MAX_NAMED)
        yield f"The workload ran at {factors} speed, and times are converted back"
    is_explained = verdict.doubt is not None and verdict.doubt.reason == "busy"
    if not is_explained and any(map(_was_slowed, verdict.ranked)):
        yield "This computer was busy, so the times may be longer than usual"


def _was_slowed(result: Result) -> bool:
    facts = result.facts
    return facts.was_busy and not TOTAL_TIME.is_noise(facts.times_without_overhead.total, result.makespan)


def _context(verdict: Verdict) -> Iterator[str]:
    """Yield what helps to read the numbers, without casting doubt on them."""
    results = verdict.results
    if verdict.focus == "key":
        busiest = verdict.groups[1]
        customers = [quoted(label) if label else "an unnamed one" for label in sorted(busiest.labels)]
        verb = "is" if len(customers) == 1 else "are"
        yield f"{capitalized(busiest.name)} {verb} {some(customers, MAX_NAMED)}"
    is_split = any(notes.has_added_classes(result.facts.conditions) for result in results)
    if verdict.focus == "class" and (is_split or isinstance(verdict.groups[0].label_of, ByDuration)):
        yield notes.SPLIT_NOTE
    scaled = [result for result in results if result.facts.scaling is not None]
    lost_workers = any(fault.kind in ("crash", "stop") for result in scaled for fault in result.facts.faults)
    if lost_workers and len(scaled) < len(results):
        yield "A scaler can replace a worker that crashes or stops, but a fixed team can't"
    if verdict.doubt is None and all(result.facts.head_start > NOISE_SECONDS for result in results):
        start = "the first worker connected or the scaler started" if scaled else "the first worker connected"
        yield f"The times count from when {start}"


def _guessed_goal(verdict: Verdict) -> Iterator[str]:
    requested = requested_focus(verdict.results)
    if requested == verdict.focus:
        return
    if requested in _GOALS:
        yield f"The focus “{requested}” doesn't apply to these tasks"
    if verdict.deadline is not None:
        return
    favored = verdict.groups[0].name if verdict.groups else ""
    yield f"Assumed goal: {_GOALS[verdict.focus].format(favored)}"
