"""Word the title of a comparison's timeline from what it draws: who was busy or idle, and when the work ended."""

import math
from collections.abc import Sequence
from typing import NamedTuple

from labkit.base.words import plural
from labkit.charts.drawing.chart_input import value_range
from labkit.charts.timelines import timeline_text
from labkit.charts.waiting_times.waits_text import strategies_text
from labkit.results.comparisons.comparison import Comparison, Result
from labkit.results.phrases import SIMULATED, capitalized, quoted, time_range
from labkit.results.ranking.focus import Group
from labkit.results.ranking.measures import TOTAL_TIME
from labkit.results.run_facts.fault_records import OUTAGE, FaultRecord
from labkit.results.run_facts.run_history import RunHistory
from labkit.results.verdict_wording.circumstances import label_warning

SIMILAR_TIMES = 1.1  # the factor up to which two times count as about the same
MIN_TIME_ALONE = 0.2  # the share of a run for which one worker must work alone to be named
MIN_IDLE_DIFFERENCE = 0.1  # between two shares of the time


class _Run(NamedTuple):
    result: Result
    history: RunHistory

    @property
    def name(self) -> str:
        return quoted(self.result.name)

    @property
    def seconds(self) -> float:
        """The total time, in the workload's own seconds."""
        return self.result.makespan * self.result.facts.conditions.speed_up

    @property
    def time(self) -> str:
        return self.result.facts.time_text(self.result.makespan)


def title(comparison: Comparison, histories: Sequence[RunHistory]) -> str:
    """Return the title. The ``histories`` are those of the comparison's runs, as they are drawn."""
    finding = _finding(comparison, [_Run(*pair) for pair in zip(comparison, histories, strict=True)])
    simulated = [history.facts.conditions.simulated for history in histories]
    if any(simulated):
        finding = f"{SIMULATED if all(simulated) else 'Partly simulated'}: {finding}"
    return f"{label_warning(comparison.results)} {finding}".lstrip()


def idle_share(history: RunHistory) -> float | None:
    """Return the share of their running time in which the workers' slots were idle, or None if that isn't known."""
    if history.any_foreign or history.paused or history.downtimes:
        return None
    slots_of = history.facts.conditions.slots_of
    running = sum(
        max(0.0, min(stint.left, history.end) - stint.connected) * slots_of(stint.worker)
        for stint in history.stints
    )
    busy = sum(span.ended - span.started for span in history.spans)
    return max(0.0, 1 - busy / running) if running else None


def _finding(comparison: Comparison, runs: Sequence[_Run]) -> str:
    if len(runs) == 1:
        return f"{runs[0].name}: {timeline_text.title(runs[0].history)}"
    fault = _shared_fault(runs)
    if incomplete := [run for run in runs if not run.result.complete]:
        missing = _missing_tasks(incomplete, len(runs))
        if fault is not None and fault.kind in ("crash", OUTAGE):
            return f"After {fault.event}, {missing}"
        return capitalized(missing)
    if comparison.verdict.unfair:
        return "These runs didn't have the same conditions, so their times aren't comparable"
    fast = min(runs, key=lambda run: run.seconds)
    slow = max(runs, key=lambda run: run.seconds)
    if comparison.focus == "order":
        return _out_of_order(runs)
    groups = comparison.verdict.groups
    # If tasks arrive over time, a group's last task says when its arrivals ended, not how well it was served.
    is_batch = not any(run.result.arrives for run in runs)
    if groups and is_batch and not _straggler(slow) and (finding := _group_done(groups[0], runs)):
        return finding
    are_similar = not TOTAL_TIME.beats(fast.result, slow.result)
    if fault is None:
        return _similar_times(runs) if are_similar else _different_times(runs, fast, slow)
    if are_similar:
        return f"{capitalized(_everyone(runs))} took about the same time; {fault.event} in each run"
    return f"{_finished(runs, fast, slow)}, while {slow.name} took {slow.time}; {fault.event} in each run"


def _are_similar(low: float, high: float) -> bool:
    return high <= SIMILAR_TIMES * low or TOTAL_TIME.is_noise(low, high)


def _shared_fault(runs: Sequence[_Run]) -> FaultRecord | None:
    """Return the fault, if every run had the same one and no other."""
    events = {tuple(fault.event for fault in run.result.facts.faults) for run in runs}
    faults = runs[0].result.facts.faults
    return faults[0] if len(events) == 1 and len(faults) == 1 else None


def _missing_tasks(incomplete: Sequence[_Run], count: int) -> str:
    if any(run.result.facts.counts.handed_over for run in incomplete):
        if len(incomplete) == 1:
            return f"not every task is known to have been finished with {incomplete[0].name}"
        return f"{len(incomplete)} of {count} strategies aren't known to have finished every task"
    if len(incomplete) <= 2:
        return " and ".join(map(_missing_in, incomplete))
    if len(incomplete) == count:
        return f"none of the {count} strategies finished every task"
    return f"{len(incomplete)} of {count} strategies didn't finish every task"


def _missing_in(run: _Run) -> str:
    tasks = plural(run.result.missing, "task")
    if run.result.lost == run.result.missing:
        return f"{run.name} lost {tasks}"
    return f"{run.name} left {tasks} unfinished"


def _group_done(group: Group, runs: Sequence[_Run]) -> str:
    """Return when the deciding class or customers had all their tasks done, or "" if that hardly differs."""
    ends = []
    for run in runs:
        task_ids = group.task_ids(run.result)
        end = max((span.ended for span in run.history.spans if span.task_id in task_ids), default=0.0)
        ends.append(end * run.result.facts.conditions.speed_up)
    if _are_similar(min(ends), max(ends)):
        return ""
    early = runs[ends.index(min(ends))]
    late = runs[ends.index(max(ends))]
    tasks = group.name
    if not tasks.endswith("tasks"):
        tasks += "' tasks" if tasks.endswith("s") else "'s tasks"
    return (
        f"With {early.name}, {tasks} were done after {time_range([min(ends)])};"
        f" with {late.name}, only after {time_range([max(ends)])}"
    )


def _out_of_order(runs: Sequence[_Run]) -> str:
    counts = [len(run.result.facts.out_of_order) for run in runs]
    if not any(counts):
        return f"{capitalized(_everyone(runs))} finished each key's tasks in order"
    if all(counts):
        return f"{capitalized(_everyone(runs))} finished some tasks out of order"
    worst = runs[counts.index(max(counts))]
    best = runs[counts.index(0)]
    return (
        f"{worst.name} finished {plural(max(counts), 'task')} out of order, while {best.name} kept the order"
    )


def _everyone(runs: Sequence[_Run]) -> str:
    return "both strategies" if len(runs) == 2 else f"all {len(runs)} strategies"


def _similar_times(runs: Sequence[_Run]) -> str:
    clause = f"{capitalized(_everyone(runs))} took about the same time"
    shares = [share for run in runs if (share := idle_share(run.history)) is not None]
    if len(shares) < len(runs):
        return f"{clause} ({time_range([run.seconds for run in runs])})"
    if max(shares) - min(shares) < MIN_IDLE_DIFFERENCE:
        return f"{clause}, and kept their workers {value_range([1 - share for share in shares], '.0%')} busy"
    idlest = runs[shares.index(max(shares))]
    busiest = runs[shares.index(min(shares))]
    return (
        f"{clause}, but workers were {max(shares):.0%} idle with {idlest.name}"
        f" and {min(shares):.0%} with {busiest.name}"
    )


def _tied(runs: Sequence[_Run], fast: _Run, slow: _Run) -> list[_Run]:
    """Return the fastest run and any that it didn't really beat."""
    return [run for run in runs if run is not slow and not TOTAL_TIME.beats(fast.result, run.result)]


def _finished(runs: Sequence[_Run], fast: _Run, slow: _Run) -> str:
    tied = _tied(runs, fast, slow)
    if len(tied) == 1:
        return f"{fast.name} finished in {fast.time}"
    names = strategies_text([run.result for run in tied], len(runs))
    return f"{names} finished within {max(tied, key=lambda run: run.seconds).time}"


def _different_times(runs: Sequence[_Run], fast: _Run, slow: _Run) -> str:
    finished = _finished(runs, fast, slow)
    if straggler := _straggler(slow):
        return f"{slow.name} took {slow.time}, {straggler}; {finished}"
    fast_idle = idle_share(fast.history)
    slow_idle = idle_share(slow.history)
    if fast_idle is not None and slow_idle is not None:
        if slow_idle - fast_idle >= MIN_IDLE_DIFFERENCE:
            return (
                f"{slow.name} took {slow.time}, with its workers idle {slow_idle:.0%} of the time; {finished}"
            )
        if fast_idle - slow_idle >= MIN_IDLE_DIFFERENCE and len(_tied(runs, fast, slow)) == 1:
            return f"{finished}, but its workers were idle {fast_idle:.0%} of the time; {slow.name} took {slow.time}"
    return f"{finished}, while {slow.name} took {slow.time}"


def _straggler(run: _Run) -> str:
    """Return for how long the last worker went on after all the others had finished, or "" if it wasn't long."""
    history = run.history
    ends: dict[str, float] = {}
    for span in history.spans:
        ends[span.worker] = max(span.ended, ends.get(span.worker, 0.0))
    if len(ends) < 2 or history.any_foreign or history.facts.scaling is not None:
        return ""
    last, runner_up = sorted(ends, key=ends.__getitem__, reverse=True)[:2]
    alone = ends[last] - ends[runner_up]
    busy = sum(
        span.ended - max(span.started, ends[runner_up])
        for span in history.spans
        if span.ended > ends[runner_up]
    )
    if alone < MIN_TIME_ALONE * history.end or not _are_similar(busy, alone):
        return ""
    speeds = history.facts.conditions.speeds
    others = [speeds[name] for name in ends if name in speeds and name != last]
    who = "its slowest worker" if others and speeds.get(last, math.inf) < min(others) else "one worker"
    return f"with only {who} busy for the last {history.facts.time_text(alone)}"
