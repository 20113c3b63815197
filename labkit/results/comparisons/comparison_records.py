"""Define the columns of ``comparison.csv``, which a comparison's DataFrame and a study's samples share."""

from collections.abc import Callable
from functools import partial
from statistics import median
from typing import Any

from labkit.results.ranking.focus import Group, class_of, fullest, key_of
from labkit.results.ranking.strategy_result import Result
from labkit.results.ranking.verdict import Verdict
from labkit.results.run_facts.task_measures import TaskTimes, grouped

MAX_CLASSES = 50  # that get columns of their own
# The parts of a column's name, with the function and the attribute of ``Waits`` behind them
TIMES = {"waiting": TaskTimes.waits, "finish": TaskTimes.times_to_finish}
STATISTICS = {
    "mean": "mean",
    "median": "median",
    "95_percent": "p95",
    "99_percent": "p99",
    "longest": "longest",
}
# Every other column is a float.
DTYPES = {
    **dict.fromkeys(("strategy", "workload"), "str"),
    **dict.fromkeys(
        ("done", "published", "workers", "redelivered", "done_twice", "lost", "stranded"), "int64"
    ),
    **dict.fromkeys(
        ("peak_workers", "interrupted", "missing", "dead_lettered", "failed_attempts", "looping"), "int64"
    ),
    **dict.fromkeys(("winner", "simulated"), "bool"),
    "out_of_order": "Int64",
}
Columns = dict[str, Callable[[Result], Any]]


def columns_of(verdict: Verdict, title: str = "") -> Columns:
    """Return the columns by name. Scripts rely on their positions, so new ones go at the end."""
    groups = _groups(verdict)
    timed: Columns = {
        f"{prefix}{time}_{statistic}_seconds": partial(_time, time, statistic, group)
        for prefix, group in {"": None, **groups}.items()
        for time in TIMES
        for statistic in STATISTICS
    }
    columns: Columns = {
        "strategy": lambda result: result.name,
        "done": lambda result: result.done,
        "published": lambda result: result.published,
        "workers": lambda result: result.workers,
        "makespan_seconds": lambda result: result.makespan,
        "ratio_to_greedy": lambda result: result.ratio if result.complete else None,
        "ratio_to_lower_bound": lambda result: result.bound_ratio,
        "burst_median_seconds": lambda result: median(result.bursts) if result.bursts else None,
        "waiting_median_seconds": lambda result: result.waiting_median if _has_waits(result) else None,
        "waiting_95_percent_seconds": lambda result: result.waiting_95 if _has_waits(result) else None,
        "spread_jain": lambda result: result.spread,
        "redelivered": lambda result: result.redelivered,
        "done_twice": lambda result: result.done_twice,
        "lost": lambda result: result.lost,
        "throughput_tasks_per_second": lambda result: result.throughput,
        "stranded": lambda result: result.stranded,
        "out_of_order": lambda result: result.out_of_order if result.waits_by_key else None,
        "winner": lambda result: result.is_among(verdict.winners),
    }
    for prefix in groups:
        for name in (f"{prefix}waiting_median_seconds", f"{prefix}waiting_95_percent_seconds"):
            columns[name] = timed[name]
    columns["workload"] = lambda result: title
    for name in ("waiting_longest", "finish_95_percent", "finish_mean", "finish_longest"):
        columns[f"{name}_seconds"] = timed[f"{name}_seconds"]
    columns["speed_up"] = lambda result: result.facts.conditions.speed_up
    if any(result.facts.conditions.simulated for result in verdict.results):
        columns["simulated"] = lambda result: result.facts.conditions.simulated
    columns |= {name: column for name, column in timed.items() if name not in columns}
    columns["worker_seconds"] = lambda result: result.worker_seconds
    columns["peak_workers"] = lambda result: result.peak_workers
    columns["interrupted"] = lambda result: result.interrupted
    columns["missing"] = lambda result: result.missing
    columns["dead_lettered"] = lambda result: result.dead_lettered
    columns["failed_attempts"] = lambda result: result.failed_attempts
    columns["looping"] = lambda result: result.looping
    if verdict.deadline is not None:
        columns["on_time_share"] = verdict.measures[-1].amount
    return columns


def _has_waits(result: Result) -> bool:
    return result.facts.waits_are_known and bool(result.facts.times.started)


def _time(time: str, statistic: str, group: Group | None, result: Result) -> float | None:
    """Return None for unknown waits, and if none of the tasks got that far."""
    if time == "waiting" and not _has_waits(result):
        return None
    summary = TIMES[time](result.facts.times, group.task_ids(result) if group else None)
    return getattr(summary, STATISTICS[statistic]) if summary.count else None


def _groups(verdict: Verdict) -> dict[str, Group]:
    """Return the groups of tasks that have columns of their own, by the prefix of those columns."""
    labels = list(dict.fromkeys(label for result in verdict.results for label in result.waits_by_class))
    groups = {f"class_{label}_": Group("", class_of, frozenset([label])) for label in labels[:MAX_CLASSES]}
    if verdict.focus == "class" and len(labels) < 2:
        groups |= {f"class_{min(group.labels)}_": group for group in verdict.groups}
    return groups | dict(zip(("other_keys_", "busiest_key_"), _key_groups(verdict), strict=False))


def _key_groups(verdict: Verdict) -> list[Group]:
    """Return the other keys and the busiest ones. Unless the verdict is about them, that's the one with most work."""
    if verdict.focus == "key":
        return verdict.groups
    keys = grouped(fullest(verdict.results).tasks, key_of) if verdict.results else {}
    if len(keys) < 2:
        return []
    busiest = max(keys, key=lambda key: (sum(task.cost for task in keys[key]), len(keys[key])))
    return [Group("", key_of, frozenset(keys) - {busiest}), Group("", key_of, frozenset([busiest]))]
