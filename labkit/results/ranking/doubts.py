"""Find the reasons why a comparison can't have a winner."""

from collections.abc import Sequence
from itertools import product
from typing import Literal, NamedTuple

from labkit.results.ranking import rule
from labkit.results.ranking.measures import TOTAL_TIME, Measure
from labkit.results.ranking.strategy_result import Result
from labkit.results.run_facts.fault_records import DISCONNECTION, FaultRecord

STILL_GOING = 0.1  # seconds that a run must outlast a fault; a fault's time is rounded to that


class Doubt(NamedTuple):
    """Why the lab can't tell which strategy is better.

    Each reason has its own remedy:

    - ``busy``: Without overhead, the winners would be different. Try again when the computer is less busy.
    - ``speed-up``: The same, after a speed-up magnified the overhead and the margin. Use a lower speed-up.
    - ``chance``: Two strategies with the same settings got different results. Use more tasks, or ``repeat``.
    - ``faults``: A fault spared a run in progress, or its timing differed by more than 0.5 s. Schedule the fault.
    - ``outage``: The workers lost the broker unexpectedly, or an outage held up one run for longer. Try again.
    - ``arrivals``: Only some strategies published their tasks in advance. Use ``publish_first`` for all or none.
    - ``acks``: A command seems to acknowledge before its work, so the lab never saw it finish. Acknowledge afterward.
    - ``workloads``: The runs had different tasks or speed-ups. Compare runs of one workload.

    Attributes:
        reason: The runs had different ``"faults"``, ``"workloads"`` or ``"arrivals"``, so they aren't comparable; or
            their difference may be due to a ``"speed-up"``, a ``"busy"`` computer or ``"chance"``. An ``"outage"``
            can have either effect. Early ``"acks"`` leave fewer than two runs to rank.
        results: The results that the doubt is about.
        measure: The measure on which they can't be told apart, or None if the runs aren't comparable.
    """

    reason: Literal["faults", "workloads", "arrivals", "speed-up", "busy", "chance", "outage", "acks"]
    results: Sequence[Result]
    measure: Measure | None = None


def faults_with_victims(results: Sequence[Result]) -> list[tuple[FaultRecord, list[Result]]]:
    """Return each fault once, in order, with the runs that it hit."""
    faults: list[tuple[FaultRecord, list[Result]]] = []
    for result in results:
        for fault in result.facts.faults:
            for earlier, victims in faults:
                if fault.matches(earlier) and not result.is_among(victims):
                    victims.append(result)
                    break
            else:
                faults.append((fault, [result]))
    return sorted(faults, key=lambda pair: pair[0].after)


def incomparability(results: Sequence[Result]) -> Doubt | None:
    """Return why a difference between these runs would say nothing about their strategies, or None."""
    kinds = {fault.kind for result in results for fault in result.facts.faults}
    if DISCONNECTION in kinds and len(results) > 1:
        return Doubt("outage", results)
    for fault, victims in faults_with_victims(results):
        spared = [result for result in results if not result.is_among(victims)]
        if any(result.facts.makespan > fault.after + STILL_GOING for result in spared):
            return Doubt("faults", results)
    complete = [result for result in results if result.complete and result.total]
    if len(set(map(_workload, complete))) > 1:
        return Doubt("workloads", complete)
    for result, other in product(complete, repeat=2):
        lead = result.facts.head_start - other.facts.head_start
        if not TOTAL_TIME.is_noise(result.makespan, result.makespan + lead):
            return Doubt("arrivals", [result, other])
    return None


def distortion(leaders: Sequence[Result], ranked: Sequence[Result], steps: Sequence[Measure]) -> Doubt | None:
    """Return a doubt if a busy computer or a speed-up inflated the overhead, and others would win without it."""
    if len(ranked) < 2 or not any(result.facts.is_distorted for result in ranked):
        return None
    calm = rule.rounds(steps, ranked, without_overhead=True)[-1]
    contenders = [result for result in ranked if result.is_among([*leaders, *calm])]
    if len(contenders) == len(leaders) == len(calm):
        return None
    return Doubt("speed-up" if ranked[0].facts.conditions.speed_up > 1 else "busy", contenders, steps[-1])


def inconsistency(leaders: Sequence[Result], losers: Sequence[Result], measure: Measure) -> Doubt | None:
    """Return a doubt if a leading strategy ran twice under different names, and beat itself."""
    for pair in product(leaders, losers):
        if _are_twins(*pair) and measure.beats(*pair):
            return Doubt("chance", pair, measure)
    return None


def uneven_outage(leaders: Sequence[Result], losers: Sequence[Result], measure: Measure) -> Doubt | None:
    """Return a doubt if a leader may be ahead in time only because its workers got the broker back sooner."""
    if measure.quantity not in ("total", "finish"):
        return None
    for leader, loser in product(leaders, losers):
        delay = time_without_broker(loser) - time_without_broker(leader)
        if measure.beats(leader, loser) and measure.is_noise(
            measure.value(leader) + delay, measure.value(loser)
        ):
            return Doubt("outage", [leader, loser], measure)
    return None


def time_without_broker(result: Result) -> float:
    """Return the seconds from each of the run's outages until its first worker was back, in total."""
    facts = result.facts
    seconds = 0.0
    back = 0.0
    for down, up in facts.outages:
        began = max(down, back)
        reconnects = [
            start for times in facts.connections.values() for start, _ in times.connected if start > down
        ]
        back = min(min(reconnects, default=up), result.makespan)
        seconds += max(0.0, back - began)
    return seconds


def _workload(result: Result) -> tuple[float, ...]:
    return result.facts.conditions.speed_up, *sorted(task.cost for task in result.facts.tasks)


def _are_twins(result: Result, other: Result) -> bool:
    """Return True if the record shows that both runs were set up alike."""
    # A user's class, which is saved with its module, can depend on values that no record has.
    if "." in str(result.settings.get("class", "")):
        return False
    if result.facts.conditions.caveats or other.facts.conditions.caveats:
        return False
    return bool(result.settings) and _setup(result) == _setup(other)


def _setup(result: Result) -> tuple[object, ...]:
    conditions = result.facts.conditions
    settings = {name: value for name, value in result.settings.items() if name not in ("name", "label")}
    return (
        settings,
        conditions.command,
        {setup.kind for setup in conditions.team},
        conditions.speeds,
        conditions.latency,
        conditions.pace,
        conditions.queue_arguments,
    )
