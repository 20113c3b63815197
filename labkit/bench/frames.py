"""Measure how the time of ``Run.to_dataframe`` grows with the number of tasks."""

from __future__ import annotations

import copy
import time
from collections.abc import Callable
from statistics import median

from labkit import tasks
from labkit.bench.overhead import WORKERS, filled_ledger
from labkit.bench.results import Measure, Ratio, Section
from labkit.compare import simulate
from labkit.lab import Lab
from labkit.results.run import Run

TASKS = 100_000
FACTOR = 10
MAX_GROWTH = 12
MAX_ROUNDS = 3


def measure(lab: Lab, scale: float, rounds: int) -> Section:
    """Return how many times as long ten times the tasks take, for a recorded run and for a simulated one."""
    count = max(1, int(TASKS * scale))
    makers: dict[str, Callable[[int], Run]] = {
        "recorded": lambda size: Run("", filled_ledger(size)),
        "simulated": lambda size: simulate(["prefetch"], tasks.poisson(size), WORKERS).runs[0],
    }
    measures: list[Measure | Ratio] = []
    for kind, make in makers.items():
        # The first call also imports pandas.
        make(1).to_dataframe()
        small, large = (_seconds(make(size), min(rounds, MAX_ROUNDS)) for size in (count, FACTOR * count))
        name = f"{FACTOR * count:,} {kind} tasks ({large:.1f} s)"
        measures.append(Measure(name, large / small, f"× {count:,} tasks", MAX_GROWTH))
    return Section(measures)


def _seconds(run: Run, rounds: int) -> float:
    times = []
    for _ in range(rounds):
        # A copy of a recorded run has to compute its facts again.
        fresh = copy.copy(run)
        began = time.perf_counter()
        fresh.to_dataframe()
        times.append(time.perf_counter() - began)
    return median(times)
