"""Measure the model's speed: against SimPy, as the workload grows, and for a whole plan."""

import importlib.util
import time
from collections.abc import Callable, Generator
from functools import partial
from statistics import median
from typing import Any

import numpy as np

from labkit.bench.results import Measure, Section, Timing, speed_ratio
from labkit.compare.model.dispatch import dispatch
from labkit.compare.model.topology import ModelTopology
from labkit.lab import Lab
from labkit.plan import plan
from labkit.tasks.reading.recorded import RecordedWorkload, Seconds

TASKS = 100_000
CUSTOMERS = 1000
WORKERS = 20
LOAD = 0.9  # the share of the time in which the workers are busy
DAY = 86_400.0  # seconds
GROWTH = 10  # times as many tasks
MIN_SPEED_RATIO = 3.0
MAX_TIME_RATIO = 12.0
MAX_PLAN_SECONDS = 60.0


def measure(lab: Lab, scale: float, rounds: int) -> Section:
    """Return the two ratios and the time for a plan. None of them needs the lab's broker."""
    count = int(TASKS * scale)
    small = _random_tasks(count)
    large = _random_tasks(GROWTH * count)
    section = Section(note=f"A replay has one queue, {WORKERS} workers with prefetch 1, and {count:,} tasks.")
    if importlib.util.find_spec("simpy") is None:
        section.note += " To compare it with SimPy, install the simpy package."
    else:
        ours = partial(_timing, replay, *small)
        theirs = partial(_timing, replay_with_simpy, *small)
        section.found.append(
            speed_ratio("replay vs. SimPy", ours, theirs, other="SimPy", rounds=rounds, goal=MIN_SPEED_RATIO)
        )
    ratios = []
    for _ in range(rounds):
        # The small replays take as long together as the large one, so the machine's noise hits both alike.
        small_cost = np.mean([_timing(replay, *small).cpu for _ in range(GROWTH)])
        ratios.append(float(GROWTH * _timing(replay, *large).cpu / (small_cost or np.inf)))
    section.found.append(
        Measure(f"{GROWTH} times as many tasks", median(ratios), "× the time", MAX_TIME_RATIO)
    )
    day = busy_day(count, int(CUSTOMERS * scale))
    began = time.perf_counter()
    str(plan(day, strategies="all", progress=False))
    seconds = time.perf_counter() - began
    label = f"all strategies, {count:,} tasks from {int(CUSTOMERS * scale):,} customers"
    section.found.append(Measure("plan of all strategies", seconds, "s", MAX_PLAN_SECONDS, label))
    return section


def _random_tasks(count: int) -> tuple[Seconds, Seconds]:
    random = np.random.default_rng(1)
    return np.cumsum(random.exponential(1 / (LOAD * WORKERS), count)), random.exponential(1.0, count)


def busy_day(count: int, customers: int) -> RecordedWorkload:
    """Return a day with a peak at noon, a few very long tasks, and customers of very different sizes."""
    random = np.random.default_rng(1)
    arrivals = np.sort(random.triangular(0, DAY / 2, DAY, count))
    sizes = 1 / np.arange(1, customers + 1)
    numbers = random.choice(customers, count, p=sizes / sizes.sum())
    keys = np.array([f"customer-{number}" for number in numbers], dtype=object)
    return RecordedWorkload(arrivals - arrivals[0], random.lognormal(4, 1.2, count), keys=keys)


def _timing(replayer: Callable[[Seconds, Seconds], Seconds], arrivals: Seconds, seconds: Seconds) -> Timing:
    began = time.perf_counter()
    cpu_began = time.process_time()
    replayer(arrivals, seconds)
    cpu = time.process_time() - cpu_began
    return Timing(len(arrivals) / (time.perf_counter() - began), cpu / len(arrivals) * 1e6)


def replay(arrivals: Seconds, seconds: Seconds) -> Seconds:
    """Return when each task starts, according to the lab's model."""
    return dispatch(ModelTopology.one_queue([1.0] * WORKERS, 1), arrivals, seconds, latency=0.0).started


def replay_with_simpy(arrivals: Seconds, seconds: Seconds) -> Seconds:
    """Return the same according to SimPy, with a process for each worker and a store as the queue."""
    simpy = importlib.import_module("simpy")
    world = simpy.Environment()
    queue = simpy.Store(world)
    durations = seconds.tolist()
    started = [0.0] * len(durations)

    def publish() -> Generator[Any, Any]:
        for task, arrival in enumerate(arrivals.tolist()):
            yield world.timeout(max(0.0, arrival - world.now))
            queue.put(task)

    def work() -> Generator[Any, Any]:
        while True:
            task = yield queue.get()
            started[task] = world.now
            yield world.timeout(durations[task])

    world.process(publish())
    for _ in range(WORKERS):
        world.process(work())
    world.run()
    return np.array(started)
