"""Measure a study's speed against the same study in SimPy, and how its time and memory grow with its points."""

import importlib.util
import threading
import time
from collections.abc import Callable, Generator, Sequence
from functools import partial
from random import Random
from statistics import median
from typing import Any

import numpy as np
import psutil

from labkit.base.log import ignoring
from labkit.base.processes import INSPECTION_ERRORS
from labkit.bench.results import Measure, Section, Timing, speed_ratio
from labkit.compare import study
from labkit.compare.studies.design import design_study
from labkit.lab import Lab

STRATEGIES = ("random", "round-robin", "two-choices", "shortest-queue", "prefetch")
UTILIZATIONS = tuple(np.linspace(0.1, 0.9, 9).tolist())
SEEDS = 10
TASKS = 5000
WORKERS = 4
GROWTH = 10  # times as many points
MAX_ROUNDS = 3
MIN_SPEED_RATIO = 6.0
MAX_TIME_RATIO = 11.0
MAX_MEMORY_RATIO = 1.2
MEMORY_INTERVAL = 0.2  # seconds


def measure(lab: Lab, scale: float, rounds: int) -> Section:
    """Return the three ratios. None of them needs the lab's broker."""
    rounds = min(rounds, MAX_ROUNDS)
    workload = f"poisson:count={int(TASKS * scale)}"
    seeds = max(2, int(SEEDS * scale))
    small = partial(study, STRATEGIES, workload, WORKERS, vary={"utilization": UTILIZATIONS}, seeds=seeds)
    finer = np.linspace(UTILIZATIONS[0], UTILIZATIONS[-1], GROWTH * len(UTILIZATIONS)).tolist()
    large = partial(small, vary={"utilization": finer})
    count = design_study(STRATEGIES, workload, WORKERS, vary={"utilization": UTILIZATIONS}).tasks_at(0.5)
    section = Section(
        note=f"A study has {len(STRATEGIES)} strategies, {len(UTILIZATIONS)} utilizations, {seeds} seeds and"
        f" {count:,} tasks, including the warm-up. Memory is that of all its processes."
    )
    if importlib.util.find_spec("simpy") is None:
        section.note += " To compare it with SimPy, install the simpy package."
    else:
        total = len(STRATEGIES) * len(UTILIZATIONS) * seeds * count
        ours = partial(_timing, small, total)
        theirs = partial(_timing, partial(study_with_simpy, UTILIZATIONS, seeds, count), total)
        section.found.append(
            speed_ratio("study vs. SimPy", ours, theirs, other="SimPy", rounds=rounds, goal=MIN_SPEED_RATIO)
        )
    before = _seconds_and_bytes(small)
    seconds, memory = _seconds_and_bytes(large)
    small_seconds, small_memory = map(median, zip(before, _seconds_and_bytes(small), strict=True))
    name = f"{GROWTH} times as many points"
    section.found.append(Measure(f"{name}, time", seconds / small_seconds, "× the time", MAX_TIME_RATIO))
    section.found.append(Measure(f"{name}, memory", memory / small_memory, "× the memory", MAX_MEMORY_RATIO))
    return section


def _timing(run: Callable[[], object], tasks: int) -> Timing:
    began = time.perf_counter()
    cpu_began = _cpu_seconds()
    run()
    return Timing(tasks / (time.perf_counter() - began), (_cpu_seconds() - cpu_began) / tasks * 1e6)


def _total(read: Callable[[psutil.Process], float]) -> float:
    """Add a number up over this process and those that joblib started."""
    total = read(psutil.Process())
    for child in psutil.Process().children():
        with ignoring(*INSPECTION_ERRORS):
            total += read(child) if "loky" in " ".join(child.cmdline()) else 0.0
    return total


def _cpu_seconds() -> float:
    return _total(lambda process: sum(process.cpu_times()[:2]))


def _seconds_and_bytes(run: Callable[[], object]) -> tuple[float, float]:
    is_over = threading.Event()
    sizes: list[float] = []

    def sample_memory() -> None:
        while not sizes or not is_over.wait(MEMORY_INTERVAL):
            sizes.append(_total(lambda process: process.memory_info().rss))

    sampler = threading.Thread(target=sample_memory, daemon=True)
    began = time.perf_counter()
    sampler.start()
    try:
        run()
    finally:
        is_over.set()
    seconds = time.perf_counter() - began
    sampler.join()
    return seconds, max(sizes)


def study_with_simpy(utilizations: Sequence[float], seeds: int, count: int) -> dict[tuple[float, str], float]:
    """Return the average wait by utilization and strategy, in units of the average duration."""
    waits: dict[tuple[float, str], float] = {}
    for utilization in utilizations:
        for seed in range(seeds):
            random = np.random.default_rng(seed)
            gaps = random.exponential(1 / (utilization * WORKERS), count).tolist()
            durations = random.exponential(1.0, count).tolist()
            for strategy in STRATEGIES:
                wait = _wait_with_simpy(strategy, gaps, durations, Random(seed))
                waits[utilization, strategy] = waits.get((utilization, strategy), 0.0) + wait / seeds
    return waits


def _wait_with_simpy(strategy: str, gaps: list[float], durations: list[float], random: Random) -> float:
    """Return the average wait, with a process for each worker and a store for each queue."""
    simpy = importlib.import_module("simpy")
    world = simpy.Environment()
    queues = [simpy.Store(world) for _ in range(1 if strategy == "prefetch" else WORKERS)]
    loads = [0] * len(queues)
    waits = []
    choosers: dict[str, Callable[[int], int]] = {
        "random": lambda _: random.randrange(WORKERS),
        "round-robin": lambda task: task % WORKERS,
        "two-choices": lambda _: min(random.sample(range(WORKERS), 2), key=loads.__getitem__),
        "shortest-queue": lambda _: min(range(WORKERS), key=lambda queue: loads[queue] + random.random()),
        "prefetch": lambda _: 0,
    }
    choose = choosers[strategy]

    def publish() -> Generator[Any, Any]:
        for task, gap in enumerate(gaps):
            yield world.timeout(gap)
            queue = choose(task)
            loads[queue] += 1
            queues[queue].put((task, world.now))

    def work(queue: int) -> Generator[Any, Any]:
        while True:
            task, arrival = yield queues[queue].get()
            waits.append(world.now - arrival)
            yield world.timeout(durations[task])
            loads[queue] -= 1

    world.process(publish())
    for worker in range(WORKERS):
        world.process(work(worker % len(queues)))
    world.run()
    return float(np.mean(waits))
