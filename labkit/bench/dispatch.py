"""Compare how long a run with prefetch 1 takes with how long the greedy schedule would take."""

from statistics import median

from labkit.bench.results import Measure, Section
from labkit.compare import Strategy
from labkit.lab import Lab
from labkit.tasks.workloads import SECONDS, WORKLOADS

SECONDS_PER_DOT = 0.1  # as in the lessons
TASKS = 12
WORKERS = 2
MAX_ROUNDS = 3
MAX_RATIO = 1.03


def measure(lab: Lab, scale: float, rounds: int) -> Section:
    """Return the ratio for every built-in workload. ``scale`` shortens tasks and pauses alike."""
    seconds_per_dot = SECONDS_PER_DOT * scale
    section = Section(note=f"A dot takes {seconds_per_dot:g} s.")
    for name, recipe in WORKLOADS.items():
        pauses = {option: value * scale for option, value in recipe.example.items() if option in SECONDS}
        workload = recipe(count=TASKS, **pauses)
        ratios = []
        for _ in range(min(rounds, MAX_ROUNDS)):
            (result,) = lab.compare(
                [Strategy(prefetch=1)], workload, WORKERS, seconds_per_dot=seconds_per_dot, loads=False
            )
            ratios.append(result.makespan / result.greedy)
        section.found.append(Measure(f"prefetch 1, {name}", median(ratios), "× greedy", MAX_RATIO))
    return section
