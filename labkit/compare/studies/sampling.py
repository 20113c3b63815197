"""Run the comparison at one point of a study, and measure each strategy as ``comparison.csv`` does."""

import math
from collections.abc import Sequence

import numpy as np
import numpy.typing as npt

from labkit.compare.feasibility import checked_layout
from labkit.compare.model.replay import replay, simulated_result
from labkit.compare.preparation.utilization import dots_per_second
from labkit.compare.setup import ComparisonSetup
from labkit.compare.strategies import task_attributes
from labkit.compare.strategies.layout import MAX_SIMULATED_QUEUES, ROUTING_SEED, BrokerFeatures
from labkit.compare.studies.design import Design
from labkit.compare.studies.quantities import measured_classes
from labkit.compare.support.checking import check_model
from labkit.results.comparisons import comparison_records
from labkit.results.comparisons.comparison import Comparison
from labkit.results.curves.curves import LOAD, TREND, WORK
from labkit.results.one_run.simulated import Replayed, Seconds, SimulatedWorkload
from labkit.results.run_facts.conditions import Conditions
from labkit.results.run_facts.task_measures import nearest_rank
from labkit.tasks import Task
from labkit.tasks.schedule import Schedule, jain, slot_speeds

Sample = dict[str, float]  # by column; NaN where a measure doesn't apply
Groups = dict[str, npt.NDArray[np.bool_]]  # which tasks count, by the prefix of their columns
NOT_MEASURES = ("strategy", "workload", "winner", "speed_up", "simulated")
NEVER_IN_THE_MODEL = ("redelivered", "done_twice", "lost", "stranded", "missing")


def simulated_samples(design: Design, value: float, seed: int) -> list[Sample]:
    """Return each strategy's sample at this value and seed."""
    setup = design.setup(value, seed)
    # The routing's random numbers follow the workload's seed, so that studies with other seeds are independent.
    first_seed = design.pattern.options.get("seed", 1) if design.pattern else 1
    samples = simulate_setup(
        setup, first_seed - 1 + seed, design.warm_up(value), is_poisson=design.is_poisson
    )
    return with_loads(design, value, setup, samples)


def with_loads(
    design: Design, value: float, setup: ComparisonSetup, samples: Sequence[Sample]
) -> list[Sample]:
    """Return the samples with the utilization that the arrivals mean for each strategy's own workers."""
    work = design.utilization(value) * dots_per_second(design.base.strategies[0], setup.speeds, setup.pace)
    return [
        {**sample, LOAD: work / dots_per_second(strategy, setup.speeds, setup.pace)}
        for strategy, sample in zip(setup.strategies, samples, strict=True)
    ]


def simulate_setup(setup: ComparisonSetup, seed: int, warm_up: int = 0, *, is_poisson: bool) -> list[Sample]:
    """Replay the tasks with each strategy, and return the samples.

    Poisson tasks are measured straight from the replays, which is several times as fast as building their results.
    """
    strategies = [strategy.for_model()[0] for strategy in setup.strategies]
    tasks, notes = task_attributes.complete(setup.tasks, strategies, setup.focus)
    workload = SimulatedWorkload(tasks, setup.pace)
    groups = _groups(tasks, warm_up)
    ideals: dict[tuple[float, ...], tuple[float, float]] = {}
    samples = []
    results = []
    for strategy in strategies:
        team = strategy.team(setup.speeds)
        layout = checked_layout(strategy, tasks, team, BrokerFeatures(), MAX_SIMULATED_QUEUES)
        check_model(strategy, layout)
        replayed = replay(
            strategy, layout, team, workload, setup.latency + setup.overhead / 2, seed=ROUTING_SEED + seed
        )
        if not is_poisson:
            speeds = {f"worker-{number}": speed for number, speed in enumerate(team, 1)}
            conditions = Conditions(focus=setup.focus, latency=setup.latency, notes=tuple(notes))
            results.append(simulated_result(strategy, layout, speeds, workload, replayed, conditions))
            continue
        slots = [settings.concurrency for settings in layout.worker_settings]
        own_speeds = [
            settings.true_speed(speed, setup.pace) if settings.seconds_per_dot else settings.speed_or(speed)
            for settings, speed in zip(layout.worker_settings, team, strict=True)
        ]
        capacity = tuple(slot_speeds(own_speeds, slots))
        if capacity not in ideals:
            schedule = Schedule(tasks, capacity, setup.pace)
            ideals[capacity] = schedule.greedy(), schedule.lower_bound()
        times = _times(workload.arrivals, replayed.started, replayed.finished, groups)
        trend = _trend(workload.arrivals, replayed.started - workload.arrivals)
        samples.append(
            {**_totals(replayed, slots, *ideals[capacity]), **times, **_cost(replayed, team), **trend}
        )
    return samples or samples_of(Comparison(tuple(results)), warm_up)


def samples_of(comparison: Comparison, warm_up: int = 0) -> list[Sample]:
    """Return the samples of a finished comparison, in the workload's own time."""
    columns = comparison_records.columns_of(comparison.verdict)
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
        groups = _groups(result.facts.tasks, warm_up)
        samples.append(
            {**sample, **_times(ready, started, finished, groups), **_trend(scheduled, started - ready)}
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


def _cost(replayed: Replayed, team: Sequence[float]) -> Sample:
    """Return what the whole run cost. In the model, every worker runs from the start until the last task is done."""
    return {
        "worker_seconds": len(team) * float(replayed.finished.max()),
        "peak_workers": len(team),
        **dict.fromkeys(("interrupted", "dead_lettered", "failed_attempts", "looping"), 0.0),
    }


def _groups(tasks: Sequence[Task], warm_up: int) -> Groups:
    """Return all tasks after the warm-up, and those of each class."""
    counted = np.arange(len(tasks)) >= warm_up
    groups = {"": counted}
    for label in measured_classes(tasks):
        groups[f"class_{label}_"] = counted & np.array([task.task_class == label for task in tasks])
    return groups


def _times(ready: Seconds, started: Seconds, finished: Seconds, groups: Groups) -> Sample:
    """Return the measures of each group. NaN stands for "never"."""
    times = {"waiting": np.maximum(started - ready, 0.0), "finish": finished - ready}
    sample = {WORK: _summary((finished - started)[groups[""]])["mean"]}
    for prefix, members in groups.items():
        for time, seconds in times.items():
            for statistic, value in _summary(seconds[members]).items():
                sample[f"{prefix}{time}_{statistic}_seconds"] = value
    return sample


def _trend(scheduled: Seconds, waits: Seconds) -> Sample:
    """Return the average wait of the tasks that were scheduled to arrive in each fifth of the period."""
    sample = {}
    fifths = np.ceil(scheduled * 5 / (scheduled.max(initial=0.0) or 1.0))
    for fifth, name in enumerate(TREND, 2):
        own = waits[(fifths == fifth) & ~np.isnan(waits)]
        sample[name] = float(own.mean()) if len(own) else math.nan
    return sample


def _summary(seconds: Seconds) -> dict[str, float]:
    ordered = np.sort(seconds[~np.isnan(seconds)])
    count = len(ordered)
    if not count:
        return dict.fromkeys(comparison_records.STATISTICS, math.nan)
    return {
        "mean": float(ordered.mean()),
        "median": float(ordered[(count - 1) // 2] + ordered[count // 2]) / 2,
        "95_percent": float(ordered[nearest_rank(95, count)]),
        "99_percent": float(ordered[nearest_rank(99, count)]),
        "longest": float(ordered[-1]),
    }
