"""Find what sets the runs of a load chart apart, and word it as a title."""

from collections.abc import Sequence
from typing import NamedTuple

from labkit.base.words import called, duration, listed
from labkit.charts.worker_loads import loads_findings, loads_peaks
from labkit.charts.worker_loads.loads_run import RunLoads
from labkit.loads import patterns
from labkit.loads.curve import Peak, highest
from labkit.results.phrases import quoted
from labkit.results.run_facts import cost

MIN_SAVING = 0.05  # of the cost
MIN_LONGER_WAIT = 1.15  # times as long
MIN_WAIT_DIFFERENCE = 0.1  # real seconds
MIN_GAP = 2.0  # messages between the highest and the lowest load, on average, for a load to count as uneven
MIN_GAP_RATIO = 1.5  # between two runs, for one to count as more even
MAX_NAMES_LENGTH = 36  # characters of the names in a list


class _Named(NamedTuple):
    name: str  # in quotation marks
    run: RunLoads


def teams_differ(runs: Sequence[RunLoads]) -> bool:
    """Return True if there are several recorded runs, and their teams have a scaler or differ in size."""
    if len(runs) == 1 or not all(run.facts.attempts for run in runs):
        return False
    sizes = {run.facts.once(cost.peak_workers) for run in runs}
    return len(sizes) > 1 or any(run.facts.scaling is not None for run in runs)


def title(runs: Sequence[RunLoads]) -> str:
    """Return the most telling difference that the picture of these runs shows."""
    named = [_Named(quoted(run.run.name or f"run {number}"), run) for number, run in enumerate(runs, 1)]
    visible = [entry for entry in named if not entry.run.automatic]
    return (
        _scaler_mistake(named)
        or _trade_off(named)
        or _unseen_load(named)
        or _backlog_places(visible, len(runs))
        or _unevenness(visible)
        or _hidden_load(named)
        or _common_backlog(named)
        or _common_peak(runs)
    )


def _scaler_mistake(runs: Sequence[_Named]) -> str:
    for name, run in sorted(runs, key=lambda entry: -len(entry.run.kills)):
        if mistake := loads_findings.scaler_mistake(run.run):
            return f"With {name}, {mistake}"
    return ""


def _trade_off(runs: Sequence[_Named]) -> str:
    """Return what the best cheaper team saved and what that cost, compared with the team with the shortest waits."""
    if not teams_differ([run for _, run in runs]):
        return ""
    waits = {
        entry: entry.run.wait_95
        for entry in runs
        if entry.run.wait_95 is not None and entry.run.facts.counts.done == entry.run.facts.counts.total
    }
    if not waits:
        return ""
    fastest = min(waits, key=lambda entry: waits[entry])
    budget = (1 - MIN_SAVING) * fastest.run.worker_seconds
    cheaper = [entry for entry in waits if entry.run.worker_seconds < budget]
    if not cheaper:
        return ""
    rival = min(cheaper, key=lambda entry: (entry.run.facts.scaling is None, waits[entry]))
    saving = 1 - rival.run.worker_seconds / fastest.run.worker_seconds
    clause = f"{rival.name} used {saving:.0%} less worker time than {fastest.name}"
    difference = waits[rival] - waits[fastest]
    is_noise = difference < MIN_WAIT_DIFFERENCE * rival.run.facts.conditions.speed_up
    if is_noise or waits[rival] < MIN_LONGER_WAIT * waits[fastest]:
        return f"{clause}, with a similar p95 wait"
    return f"{clause}, but its p95 wait was {duration(waits[rival])} instead of {duration(waits[fastest])}"


def _unseen_load(runs: Sequence[_Named]) -> str:
    for name, run in runs:
        if clause := loads_findings.unseen_load(run):
            return f"With {name}, {clause}"
    return ""


def _backlog_places(runs: Sequence[_Named], count: int) -> str:
    """Return which runs had their backlog in the queue and which at the workers, if there are both kinds."""
    places = {entry: _backlog_place(entry.run) for entry in runs}
    queued = sorted((entry for entry in runs if places[entry] == "queue"), key=lambda entry: entry.run.peak)
    piled = sorted((entry for entry in runs if places[entry] == "workers"), key=lambda entry: -entry.run.peak)
    if not queued or not piled:
        return ""
    in_queue = _some(queued)
    at_workers = f"with {_some(piled)}"
    if len(queued) == 1 and len(piled) == count - 1 > 2:
        at_workers = f"in the other {len(piled)} runs"
    if all(_is_in_own_queues(run) for _, run in piled):
        shared = (
            "shared queues" if any(len(run.series.shared) > 1 for _, run in queued) else "the shared queue"
        )
        return f"Tasks waited in {shared} with {in_queue}, but in the workers' own queues {at_workers}"
    return f"Tasks waited in the queue with {in_queue}, but piled up at the workers {at_workers}"


def _is_in_own_queues(run: RunLoads) -> bool:
    series = run.series
    return sum(curve.area for curve in series.own.values()) > sum(
        curve.area for curve in series.workers.values()
    )


def _backlog_place(run: RunLoads) -> str:
    return patterns.backlog_place(run.series, run.facts.conditions.slots)


def _some(runs: Sequence[_Named]) -> str:
    """Return the names of a few runs, or else only the first. A title makes no claim about a run that it leaves out."""
    names = [name for name, _ in runs]
    return listed(names) if len("".join(names)) <= MAX_NAMES_LENGTH else names[0]


def _unevenness(runs: Sequence[_Named]) -> str:
    gaps = {entry: gap for entry in runs if (gap := patterns.mean_gap(entry.run.series)) is not None}
    if len(gaps) < 2:
        return ""
    worst = max(gaps, key=lambda entry: gaps[entry])
    best = min(gaps, key=lambda entry: gaps[entry])
    if gaps[worst] < max(MIN_GAP, MIN_GAP_RATIO * gaps[best]):
        return ""
    rows = worst.run.rows
    busiest = [name for name, row in rows.items() if row.total.peak == worst.run.peak]
    where = called(busiest[0]) if len(busiest) == 1 else "some workers"
    return f"Tasks piled up at {where} with {worst.name}, while {best.name} spread them more evenly"


def _hidden_load(runs: Sequence[_Named]) -> str:
    hidden = [name for name, run in runs if run.automatic]
    if not hidden:
        return ""
    if len(hidden) == len(runs):
        return "The API can't see the load of workers that use auto_ack"
    where = f"with {hidden[0]}" if len(hidden) == 1 else f"in {len(hidden)} of the {len(runs)} runs"
    return f"The API can't see the load {where}, because of auto_ack"


def _common_backlog(runs: Sequence[_Named]) -> str:
    places = {_backlog_place(run) for _, run in runs}
    every = "both runs" if len(runs) == 2 else "every run"
    if places == {"queue"}:
        return f"In {every}, most waiting tasks stayed in the queue"
    if places == {"workers"}:
        return f"In {every}, tasks piled up at the workers"
    return ""


def _common_peak(runs: Sequence[RunLoads]) -> str:
    peaks = [loads_findings.peak_load(run) for run in runs]
    overall = highest(peaks)
    is_whole = all(run.series.queues for run in runs)
    if not overall.is_exact or not all(peak.at_least for peak in peaks):
        return loads_peaks.of_workers(Peak(overall.at_least), is_whole)
    return loads_peaks.of_workers(overall, is_whole, " in either run" if len(runs) == 2 else " in any run")
