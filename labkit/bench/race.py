"""Compare racing four strategies with running them in turn: how long it takes, and whether the results differ."""

import time
from collections.abc import Sequence
from statistics import median

from labkit.bench.results import Measure, Section
from labkit.compare import SCENARIOS, Result, Strategy
from labkit.lab import Lab

SCENARIO = SCENARIOS["short-behind-long"]
SPEED_UP = 4  # the scenario is long enough for the load chart, which this section doesn't need
MAX_ROUNDS = 3
MAX_TIME_RATIO = 1.7
MAX_DIFFERENCE = 3.0  # percent
RESULTS = {"total time": "makespan", "95th-percentile wait": "waiting_95"}


def measure(lab: Lab, scale: float, rounds: int) -> Section:
    """Return the race's duration and its largest differences. ``scale`` shortens tasks and pauses alike."""

    def timed(strategies: Sequence[Strategy]) -> tuple[float, list[Result]]:
        began = time.perf_counter()
        comparison = lab.compare(strategies, scenario=SCENARIO, speed_up=SPEED_UP / scale, in_turn=False)
        return time.perf_counter() - began, list(comparison)

    time_ratios = []
    differences: dict[str, list[float]] = {name: [] for name in RESULTS}
    for _ in range(min(rounds, MAX_ROUNDS)):
        turns = [timed([strategy]) for strategy in SCENARIO.strategies]
        seconds, raced = timed(SCENARIO.strategies)
        time_ratios.append(seconds / max(seconds_alone for seconds_alone, _ in turns))
        alone = [results[0] for _, results in turns]
        for name, attribute in RESULTS.items():
            differences[name].append(_largest_difference(raced, alone, attribute))
    section = Section(note=f"Scenario: {SCENARIO.title}, with {len(SCENARIO.strategies)} strategies.")
    section.found.append(
        Measure("duration of the race", median(time_ratios), "× the slowest alone", MAX_TIME_RATIO)
    )
    for name, values in differences.items():
        section.found.append(Measure(f"largest difference in {name}", median(values), "%", MAX_DIFFERENCE))
    return section


def _largest_difference(raced: Sequence[Result], alone: Sequence[Result], attribute: str) -> float:
    """Return by how many percent a strategy's result in the race differs at most from its result alone."""
    ratios: list[float] = [
        getattr(together, attribute) / getattr(single, attribute)
        for together, single in zip(raced, alone, strict=True)
    ]
    return 100 * max(abs(ratio - 1) for ratio in ratios)
