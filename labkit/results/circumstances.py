"""Say what a reader must know to trust a verdict: its goal, its baseline, any faults, and other caveats."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import product
from typing import Literal

from labkit.base.words import duration, plural, some
from labkit.ledger.evidence import Evidence
from labkit.results.chance import is_random, may_be_chance
from labkit.results.doubts import faults_with_victims, first_outage
from labkit.results.fault_records import DISCONNECTION, OUTAGE, FaultRecord
from labkit.results.focus import Group, requested_focus
from labkit.results.measures import NOISE_SECONDS, TOTAL_TIME
from labkit.results.phrases import capitalized, factor_text, quoted, time_range
from labkit.results.run import warning
from labkit.results.strategy_result import Result
from labkit.results.verdict import Verdict

# Who reads a verdict: a user of the command line or Python, a user of the playground, or someone who can't change it
Audience = Literal["programmer", "playground", "reader"]

MAX_SHORT_SHARE = 0.25  # of the tasks; most random workloads have a few that are too short to time
SCALER_JITTER = 1.0  # seconds by which a change can reach the API sooner or later than usual
MAX_FAULTS_NAMED = 5
MAX_CUSTOMERS_NAMED = 4
MAX_STRATEGIES_NAMED = 9
# Each focus as a goal, in which {} stands for the favored group, and why the lab would assume that goal
_GOALS = {
    "time": ("to finish the work quickly", ""),
    "finish": ("to finish each task soon after it's published", ""),
    "safety": ("to finish every task exactly once", ", because a worker or the broker went down"),
    "class": ("to start {} promptly", ", because the tasks have classes"),
    "key": ("to serve {} promptly", ", because most of the load comes from {}"),
    "order": ("to keep tasks with the same key in order", ", because several tasks share a key"),
}


def names(results: Sequence[Result]) -> str:
    """Return the strategies' names as a list in a sentence."""
    return some([quoted(result.name) for result in results], MAX_STRATEGIES_NAMED)


def about_text(results: Sequence[Result], field: str) -> str:
    """Return the first string that the runs' conditions have in this field; "" if there is none."""
    return next(filter(None, (getattr(result.facts.conditions, field) for result in results)), "")


def label_caveats(results: Sequence[Result]) -> list[str]:
    """Return the sentences that say why a label may not describe what ran, each once."""
    return list(dict.fromkeys(caveat for result in results for caveat in result.facts.conditions.caveats))


def label_warning(results: Sequence[Result]) -> str:
    """Return one short sentence that stands for the ``label_caveats`` in a chart, or "" if there are none."""
    affected = [result for result in results if result.facts.conditions.caveats]
    if not affected:
        return ""
    subject = names(affected) if len(affected) == 1 else f"{len(affected)} strategies"
    return f"{subject} may not have run as labeled."


def sentences(verdict: Verdict, audience: Audience) -> Iterator[str]:
    """Yield the circumstances of a comparison, a sentence each."""
    results = verdict.results
    caveats = label_caveats(results)
    if not caveats:
        yield from _seeds(verdict, audience)
    if shedding := [result for result in results if result.sheds_load]:
        yield f"The times for {names(shedding)} cover only the tasks that were done."
    if _may_be_timing(results):
        yield "Whether a fault causes a duplicate depends on its exact timing, so another run may differ."
    # The headline already covers an outage that was the only fault.
    if len(faults_with_victims(results)) > 1 or not first_outage(results):
        yield from fault_sentences(results)
    yield from _scaling_caveats(verdict)
    if verdict.focus == "key":
        others, busiest = verdict.groups
        yield f"{capitalized(_members(busiest))}, and {_members(others)}."
    if len(results) > 1:
        yield from _goal(verdict, audience)
    yield from _caveats(verdict)
    notes = [about_text(results, "in_turn")] if len(results) > 1 else []
    notes += [note for result in results for note in result.facts.conditions.notes]
    for note in filter(None, dict.fromkeys(notes)):
        sentence = note if note.endswith((".", "!", "?")) else f"{note}."
        if sentence not in caveats:
            yield sentence


def close_rivals(verdict: Verdict) -> list[Result]:
    """Return the results whose difference from the winners, or from the leader of a trade-off, may be chance."""
    if verdict.shedding is not None:
        return []
    if verdict.trade_off is not None:
        leader, rival, gain, cost = verdict.trade_off
        return [rival] if may_be_chance(leader, rival, [gain]) or may_be_chance(rival, leader, [cost]) else []
    return [
        result
        for result in (verdict.complete if verdict.winners else [])
        if not result.is_among(verdict.winners)
        and all(may_be_chance(winner, result, verdict.measures) for winner in verdict.winners)
    ]


def _scaling_caveats(verdict: Verdict) -> Iterator[str]:
    """Yield what else, apart from its settings, may be behind a scaler's result."""
    scaled = [result for result in verdict.results if result.facts.scaling is not None]
    lost_workers = any(fault.kind in ("crash", "stop") for result in scaled for fault in result.facts.faults)
    if lost_workers and len(scaled) < len(verdict.results):
        yield "A scaler can replace a worker that crashes or stops, but a fixed team carries on without it."
    for winner, other in product(verdict.winners, verdict.complete):
        measure = verdict.advantage(winner, other)
        if measure is None or measure.quantity == "count":
            continue
        is_close = measure.value(other) - measure.value(winner) <= SCALER_JITTER
        if is_close and (winner.is_among(scaled) or other.is_among(scaled)):
            yield (
                "The management API's lag varies by about a second, and a scaler's reaction varies with it, so the"
                f" lead of {quoted(winner.name)} over {quoted(other.name)} may not hold in another run."
            )
            return


def _may_be_timing(results: Sequence[Result]) -> bool:
    """Return True if strategies that acknowledge alike differ only in whether a fault caught a task halfway."""
    counts: dict[object, set[int]] = {}
    for result in results:
        if result.facts.faults:
            manner = frozenset((setup.ack, setup.ack_when) for setup in result.run.team)
            counts.setdefault(manner, set()).add(result.done_twice)
    return {0, 1} in counts.values()


def _seeds(verdict: Verdict, audience: Audience) -> Iterator[str]:
    """Yield how to find out whether a close result of random runs is real."""
    is_tie = len(verdict.winners) > 1 and is_random(verdict.winners)
    can_study = audience == "programmer" and not about_text(verdict.results, "command")
    if any(result.facts.scaling for result in verdict.results):
        can_study = False
    how = " with --seeds 10 or labkit.compare.study(..., seeds=10)" if can_study else ""
    if close_rivals(verdict):
        yield f"To rule out chance, try several seeds{how}."
    elif is_tie:
        yield f"The tie may be chance, so try several seeds{how}."


def fault_sentences(results: Sequence[Result]) -> Iterator[str]:
    """Yield which faults happened when, and in which runs."""
    by_place: dict[str, list[str]] = {}
    for fault, victims in faults_with_victims(results):
        if len(results) == 1:
            place = "During the run"
        elif len(victims) == len(results):
            place = "In both runs" if len(results) == 2 else "In every run"
        else:
            place = f"With {names(victims)}"
        by_place.setdefault(place, []).append(_timed(fault, victims))
    for place, faults in by_place.items():
        yield f"{place}, {some(faults, MAX_FAULTS_NAMED)}."


def outage_clause(results: Sequence[Result]) -> str:
    """Return when the workers lost the broker, as the beginning of a headline, or "" if they never did."""
    outage = first_outage(results)
    if outage is None:
        return ""
    fault, victims = outage
    if len(victims) < len(results):
        return f"With {names(victims)}, {_timed(fault, victims)}"
    return capitalized(_timed(fault, victims))


def _timed(fault: FaultRecord, victims: Sequence[Result]) -> str:
    return f"{fault.event} after {duration(fault.after * victims[0].facts.conditions.speed_up)}"


def speed_up_sentence(results: Sequence[Result]) -> str:
    """Return a sentence saying that the workload was sped up or slowed down, or "" if it wasn't."""
    speed_ups = {result.facts.conditions.speed_up for result in results}
    if speed_ups <= {1}:
        return ""
    factors = some([factor_text(factor) for factor in sorted(speed_ups)])
    return f"The workload ran at {factors} speed, and all times are converted back to its original speed."


def outage_sentences(results: Sequence[Result]) -> Iterator[str]:
    """Yield what is known about an outage, and what it means for the times."""
    if any(fault.kind == DISCONNECTION for result in results for fault in result.facts.faults):
        yield "This comparison didn't cause the lost connections, so RabbitMQ was probably restarted or unreachable."
    victims = [
        result.facts for result in results if any(fault.kind == OUTAGE for fault in result.facts.faults)
    ]
    downtimes = [facts.downtime * facts.conditions.speed_up for facts in victims if facts.downtime]
    if downtimes and victims[0].conditions.speed_up == 1:
        yield f"The broker was down for {time_range(downtimes)}."
    elif downtimes:
        yield f"A restart can't be sped up, so the outage covered {time_range(downtimes)} of the workload's time."
    if outage := first_outage(results):
        fault, interrupted = outage
        if any(max(result.facts.arrivals.values(), default=0.0) > fault.after for result in interrupted):
            yield "Waits count from publishing, so they can leave out time that the producer spent reconnecting."


def _members(group: Group) -> str:
    customers = [quoted(label) if label else "an unnamed one" for label in sorted(group.labels)]
    return f"{group.name} {'is' if len(customers) == 1 else 'are'} {some(customers, MAX_CUSTOMERS_NAMED)}"


def _goal(verdict: Verdict, audience: Audience) -> Iterator[str]:
    goal, reason = _GOALS[verdict.focus]
    if verdict.groups:
        goal = goal.format(verdict.groups[0].name)
        reason = reason.format(verdict.groups[1].name)
    requested = requested_focus(verdict.results)
    if requested in _GOALS:
        reason = f", because the focus “{requested}” doesn't apply to these tasks"
    statement = (
        f"The goal is {goal}"
        if requested == verdict.focus
        else f"The lab assumed that the goal is {goal}{reason}"
    )
    baseline = names(verdict.baseline_first(verdict.results)[:1])
    yield f"The baseline is {baseline}."
    yield f"{statement}{_goal_advice(verdict, audience)}."


def _goal_advice(verdict: Verdict, audience: Audience) -> str:
    """Return the clause, including its semicolon, that tells the audience how to choose another goal."""
    if audience == "reader":
        return ""
    if verdict.focus == "time":
        how = "use --focus or the focus argument"
        if audience == "playground":
            how = "add a focus argument to the program on the Python tab"
        return f"; to choose another goal, {how}"
    how = 'use --focus time or focus="time"'
    if audience == "playground":
        how = 'add focus="time" to the program on the Python tab'
    return f"; to judge by time instead, {how}"


def _caveats(verdict: Verdict) -> Iterator[str]:
    results = verdict.results
    for result in results:
        if caveat := warning(result.facts.counts):
            yield f"{quoted(result.name)}: {caveat}"
    if any(result.facts.done_word != Evidence.WORK.value for result in results):
        yield "If the lab can't observe a worker directly, a task counts as finished once it is acknowledged."
    if not all(result.facts.waits_are_known for result in verdict.complete):
        yield "The lab can't tell how long tasks waited at a worker that held several, so waits weren't compared."
    if verdict.doubt is None and all(result.facts.head_start > NOISE_SECONDS for result in results):
        start = "the first worker connected"
        if any(result.facts.scaling for result in results):
            start += " or the scaler started"
        yield f"The times count from when {start}, by which time tasks had already been arriving."
    measured = [result for result in results if not result.facts.conditions.simulated]
    short = max((result.too_short for result in measured), default=0)
    if short > MAX_SHORT_SHARE * results[0].total:
        yield (
            f"{short:,} of {plural(results[0].total, 'task')} ran for less than 10 ms, so these times say more about"
            " this machine than about the strategies."
        )
    if sentence := speed_up_sentence(results):
        yield sentence
    is_explained = verdict.doubt is not None and verdict.doubt.reason == "busy"
    slowed = [result for result in verdict.complete if not TOTAL_TIME.is_noise(*TOTAL_TIME.bounds(result))]
    if not is_explained and any(result.facts.was_busy for result in slowed):
        yield "This computer was busy, so the times may be longer than usual."
