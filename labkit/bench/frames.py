"""Measure how the time of ``Run.to_dataframe`` grows with the number of tasks."""

import copy
import time
from collections.abc import Callable
from statistics import median

from labkit import tasks
from labkit.bench.overhead import WORKERS, filled_ledger
from labkit.bench.results import Measure, Ratio, Section
from labkit.compare import simulate
from labkit.lab import Lab
from labkit.results.one_run.run import Run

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
        small = make(count)
        large = make(FACTOR * count)
        # Each round spends about as long on both sizes, so that changes in the machine's speed affect them alike.
        pairs = [(_seconds(small, FACTOR), _seconds(large, 1)) for _ in range(min(rounds, MAX_ROUNDS))]
        growth = median(longer / shorter for shorter, longer in pairs)
        name = f"{FACTOR * count:,} {kind} tasks ({median(longer for _, longer in pairs):.1f} s)"
        measures.append(Measure(name, growth, f"× {count:,} tasks", MAX_GROWTH))
    return Section(measures)


def _seconds(run: Run, calls: int) -> float:
    """Return the average time of one call."""
    began = time.perf_counter()
    for _ in range(calls):
        # A copy of a recorded run has to compute its facts again.
        copy.copy(run).to_dataframe()
    return (time.perf_counter() - began) / calls
