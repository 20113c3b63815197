"""Run the comparison at one point of a study, and measure each strategy as ``comparison.csv`` does."""

from __future__ import annotations

import math
from collections.abc import Sequence

import numpy as np

from labkit.compare import task_attributes
from labkit.compare.feasibility import checked_layout
from labkit.compare.layout import MAX_SIMULATED_QUEUES, ROUTING_SEED, BrokerFeatures
from labkit.compare.model import refusals
from labkit.compare.model.dispatch import BROKER_DELAY
from labkit.compare.model.replay import replay, simulated_result
from labkit.compare.studies.design import Design, Setup
from labkit.compare.utilization import dots_per_second
from labkit.results import comparison_table
from labkit.results.comparison import Comparison
from labkit.results.curves.curves import LOAD, TREND, WORK
from labkit.results.simulated import Replayed, Seconds, SimulatedWorkload
from labkit.tasks import Task
from labkit.tasks.schedule import Schedule, jain, slot_speeds

Sample = dict[str, float]  # by column; NaN where a measure doesn't apply
NOT_MEASURES = ("winner", "speed_up")
NEVER_IN_THE_MODEL = ("redelivered", "done_twice", "lost", "stranded", "missing")


def simulated_samples(design: Design, value: float, seed: int) -> list[Sample]:
    """Return each strategy's sample at this value and seed."""
    setup = design.setup(value, seed)
    # The routing's random numbers follow the workload's seed, so that studies with other seeds are independent.
    first_seed = design.pattern.options.get("seed", 1) if design.pattern else 1
    samples = simulate_setup(setup, first_seed - 1 + seed, is_poisson=design.is_poisson)
    return with_loads(design, setup, samples)


def with_loads(design: Design, setup: Setup, samples: Sequence[Sample]) -> list[Sample]:
    """Return the samples with the utilization that the arrivals mean for each strategy's own workers."""
    work = setup.utilization * dots_per_second(design.base.strategies[0], setup.team, setup.pace)
    return [
        {**sample, LOAD: work / dots_per_second(strategy, setup.team, setup.pace)}
        for strategy, sample in zip(setup.strategies, samples, strict=True)
    ]


def simulate_setup(setup: Setup, seed: int, *, is_poisson: bool) -> list[Sample]:
    """Replay the tasks with each strategy, and return the samples.

    Poisson tasks are measured straight from the replays, which is several times as fast as building their results.
    """
    strategies = [strategy.for_model()[0] for strategy in setup.strategies]
    tasks, _ = task_attributes.complete(setup.tasks, strategies)
    workload = SimulatedWorkload(tasks, setup.pace)
    ideals: dict[tuple[float, ...], tuple[float, float]] = {}
    samples = []
    results = []
    for strategy in strategies:
        team = strategy.team(setup.team)
        layout = checked_layout(strategy, tasks, team, BrokerFeatures(), MAX_SIMULATED_QUEUES)
        refusals.check_strategy(strategy, layout)
        replayed = replay(
            strategy, layout, team, workload, setup.latency + BROKER_DELAY, seed=ROUTING_SEED + seed
        )
        if not is_poisson:
            speeds = {f"worker-{number}": speed for number, speed in enumerate(team, 1)}
            about = {"focus": setup.focus, "latency": setup.latency}
            results.append(simulated_result(strategy, layout, speeds, workload, replayed, about))
            continue
        slots = [settings["concurrency"] for settings in layout.worker_settings]
        capacity = tuple(slot_speeds(team, slots))
        if capacity not in ideals:
            schedule = Schedule(tasks, capacity, setup.pace)
            ideals[capacity] = schedule.greedy(), schedule.lower_bound()
        times = _times(workload.arrivals, replayed.started, replayed.finished, setup.warm_up)
        trend = _trend(workload.arrivals, replayed.started - workload.arrivals)
        by_class = _class_waits(tasks, replayed.started - workload.arrivals, setup.warm_up)
        samples.append({**_totals(replayed, slots, *ideals[capacity]), **times, **trend, **by_class})
    return samples or samples_of(Comparison(tuple(results)), setup.warm_up)


def samples_of(comparison: Comparison, warm_up: int = 0) -> list[Sample]:
    """Return the samples of a finished comparison, in the workload's own time."""
    columns = {**comparison_table.csv_columns(comparison.verdict), **comparison_table.LATER_CSV_COLUMNS}
    samples = []
    for result in comparison:
        sample = {"missing": float(result.missing)}
        for name in [name for name in columns if name not in NOT_MEASURES]:
            value = columns[name](result)
            factor = 1 if name.endswith("_seconds") else -1 if name.endswith("_per_second") else 0
            sample[name] = math.nan if value is None else value * comparison.speed_up**factor
        times = result.facts.times
        scheduled, ready, started, finished = (
            np.array([moments.get(task.id, math.nan) for task in result.facts.tasks]) * comparison.speed_up
            for moments in (result.facts.arrivals, times.ready, times.started, times.finished)
        )
        samples.append(
            {**sample, **_times(ready, started, finished, warm_up), **_trend(scheduled, started - ready)}
        )
    return samples


def _totals(replayed: Replayed, slots: Sequence[int], greedy: float, bound: float) -> Sample:
    """Return the measures of the whole run, including its warm-up."""
    count = len(replayed.finished)
    total = float(replayed.finished.max())
    busy = np.bincount(replayed.workers, replayed.finished - replayed.started, len(slots)) / slots
    return {
        "done": count,
        "published": count,
        "workers": len(slots),
        "makespan_seconds": total,
        "ratio_to_greedy": total / greedy,
        "ratio_to_lower_bound": max(1.0, total / bound),
        "burst_median_seconds": math.nan,
        "spread_jain": jain(busy.tolist()),
        "throughput_tasks_per_second": count / total,
        "out_of_order": math.nan,
        **dict.fromkeys(NEVER_IN_THE_MODEL, 0.0),
    }


def _times(ready: Seconds, started: Seconds, finished: Seconds, warm_up: int) -> Sample:
    """Return the measures of the tasks after the warm-up. NaN stands for "never"."""
    waits = np.maximum(started - ready, 0.0)
    sample = {WORK: _summary((finished - started)[warm_up:])["mean"]}
    for prefix, seconds in (("waiting", waits), ("finish", finished - ready)):
        for statistic, value in _summary(seconds[warm_up:]).items():
            sample[f"{prefix}_{statistic}_seconds"] = value
    return sample


def _trend(scheduled: Seconds, waits: Seconds) -> Sample:
    """Return the average wait of the tasks that were scheduled to arrive in each fifth of the period."""
    sample = {}
    fifths = np.ceil(scheduled * 5 / (scheduled.max(initial=0.0) or 1.0))
    for fifth, name in enumerate(TREND, 2):
        own = waits[(fifths == fifth) & ~np.isnan(waits)]
        sample[name] = float(own.mean()) if len(own) else math.nan
    return sample


def _class_waits(tasks: Sequence[Task], waits: Seconds, warm_up: int) -> Sample:
    """Return the waits of the short and the long tasks, if a strategy needed the tasks to have those classes."""
    sample = {}
    for label in (task_attributes.SHORT, task_attributes.LONG) if tasks[0].task_class else ():
        summary = _summary(waits[warm_up:][[task.task_class == label for task in tasks[warm_up:]]])
        for statistic in ("median", "95_percent"):
            sample[f"class_{label}_waiting_{statistic}_seconds"] = summary[statistic]
    return sample


def _summary(seconds: Seconds) -> dict[str, float]:
    ordered = np.sort(seconds[~np.isnan(seconds)])
    count = len(ordered)
    if not count:
        return dict.fromkeys(("mean", "median", "95_percent", "longest"), math.nan)
    return {
        "mean": float(ordered.mean()),
        "median": float(ordered[(count - 1) // 2] + ordered[count // 2]) / 2,
        "95_percent": float(ordered[math.ceil(0.95 * count) - 1]),
        "longest": float(ordered[-1]),
    }
