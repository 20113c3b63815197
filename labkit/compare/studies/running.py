"""Collect the samples of every point: from the model on all cores, or from races on the broker."""

import math
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from itertools import islice, product

import numpy as np

from labkit.compare.compare import run_comparison
from labkit.compare.model.cores import ALL_CORES, in_processes
from labkit.compare.preparation.planning import plan_comparison
from labkit.compare.racing.race import RaceHost
from labkit.compare.studies.design import Design
from labkit.compare.studies.sampling import Sample, samples_of, simulated_samples, with_loads
from labkit.results.curves.chance import Samples
from labkit.results.curves.curves import Curves

Progress = Callable[
    [int, int], object
]  # is told how many of how many points are done, and may raise to cancel

CORES = ALL_CORES
PARALLEL_FROM = 500_000  # a smaller ``Design.cost`` is over before other processes have started
RACE_OVERHEAD = 1.0  # seconds to start and stop the workers
RESTART_SECONDS = 8.0


def simulate_points(design: Design, progress: Progress) -> Curves:
    """Return the model's curves. UsageError if it can't simulate the study."""
    if design.obstacle is not None:
        raise design.obstacle
    return _curves(design, _simulated(design), progress)


def _simulated(design: Design) -> Iterator[list[Sample]]:
    done = 0
    if design.cost >= PARALLEL_FROM:
        jobs = ((design, value, seed) for value, seed in _points(design))
        with in_processes(simulated_samples, jobs, CORES) as results:
            for samples in results:
                yield samples
                done += 1
    for value, seed in islice(_points(design), done, None):
        yield simulated_samples(design, value, seed)


def racing_seconds(design: Design) -> float:
    """Check every race, and return about how long they all take."""
    restarts = sum(fault.kind.target == "broker" for fault in design.base.faults)
    seconds = 0.0
    for value in design.axis.values:
        plan = plan_comparison(design.setup(value, 0))
        turns = 1 if plan.races else len(plan.entries)
        seconds += plan.seconds + turns * (RACE_OVERHEAD + restarts * RESTART_SECONDS)
    return seconds * design.seeds


def race_points(design: Design, lab: RaceHost, progress: Progress) -> Curves:
    """Race every point on the broker, and return the curves."""
    notes: dict[str, None] = {}

    def raced() -> Iterator[list[Sample]]:
        for value, seed in _points(design):
            setup = design.setup(value, seed)
            comparison = run_comparison(lab, replace(setup, loads=False))
            for result in comparison:
                notes.update(
                    dict.fromkeys([*result.facts.conditions.caveats, *result.facts.conditions.notes])
                )
                if result.facts.was_busy:
                    notes[
                        "Other programs kept this computer busy, which may have slowed some races down."
                    ] = None
            yield with_loads(design, value, setup, samples_of(comparison, design.warm_up(value)))

    return _curves(design, raced(), progress, notes)


def _points(design: Design) -> Iterator[tuple[float, int]]:
    return product(design.axis.values, range(design.seeds))


def _curves(
    design: Design,
    points: Iterable[list[Sample]],
    progress: Progress,
    race_notes: Iterable[str] | None = None,
) -> Curves:
    shape = (len(design.axis.values), len(design.base.strategies), design.seeds)
    columns: dict[str, Samples] = {}
    progress(0, shape[0] * shape[2])
    for number, samples in enumerate(points):
        position, seed = divmod(number, design.seeds)
        for strategy, sample in enumerate(samples):
            for column, value in sample.items():
                if column not in columns:
                    columns[column] = np.full(shape, math.nan)
                columns[column][position, strategy, seed] = value
        progress(number + 1, shape[0] * shape[2])
    is_simulated = race_notes is None
    # Every race draws the same random numbers for its routing.
    varies_with_seed = design.has_random_tasks or is_simulated
    is_random = design.has_random_tasks or design.has_random_routing
    return Curves(
        design.axis,
        design.labels,
        design.quantity,
        columns,
        design.description,
        tuple(
            dict.fromkeys(
                [
                    *design.warnings,
                    *design.notes(),
                    *(design.model_notes if race_notes is None else race_notes),
                ]
            )
        ),
        simulated=is_simulated,
        may_be_chance=is_random and (design.seeds == 1 or not varies_with_seed),
        tuned=tuple(strategy for strategy, follows in enumerate(design.follows) if follows),
        kinds=design.kinds,
        overhead=float(design.base.overhead) if is_simulated else None,
    )
