"""In the model, routing by load agrees with theory, with an independent simulation, and with the general case."""

import functools
from dataclasses import replace
from random import Random

import numpy as np
import pytest

from labkit import Strategy, tasks
from labkit.compare import simulate
from labkit.compare.feasibility import checked_layout
from labkit.compare.model import dispatch
from labkit.compare.model.replay import replay
from labkit.compare.strategies.layout import BrokerFeatures
from labkit.errors import UsageError
from labkit.results.one_run.simulated import SimulatedWorkload

pytestmark = pytest.mark.quick


def workload_of(seconds, delays):
    listed = [tasks.timed(cost, delay=delay) for cost, delay in zip(seconds, delays, strict=True)]
    return SimulatedWorkload(tasks.workload(listed), 1.0)


@functools.cache
def poisson(utilization):
    generator = np.random.default_rng(1)
    count = 60_000
    delays = generator.exponential(1 / (4 * utilization), count)
    return workload_of(generator.exponential(1, count).tolist(), delays.tolist())


def replayed(strategy, workload, speeds=(1.0,) * 4, latency=0.0, seed=1):
    strategy = Strategy.parse(strategy) if isinstance(strategy, str) else strategy
    layout = checked_layout(strategy, workload.tasks, speeds, BrokerFeatures())
    return replay(strategy, layout, speeds, workload, latency, seed=seed)


@pytest.mark.parametrize(
    ("strategy", "half_busy", "mostly_busy"),
    [
        ("random", 2.0, 5.0),  # four M/M/1 queues
        ("prefetch", 1.09, 1.75),  # M/M/4
        ("shortest-queue", 1.16, 1.95),
        ("two-choices", 1.32, 2.30),
        ("shortest-queue,refresh=1", 1.49, 2.65),
        ("two-choices,refresh=1", 1.49, 2.57),
        ("shortest-queue,refresh=10", 3.16, 9.73),
        ("two-choices,refresh=10", 2.24, 4.57),
    ],
)
@pytest.mark.slow
def test_the_mean_time_to_finish_matches_the_reference(strategy, half_busy, mostly_busy):
    for utilization, expected, tolerance in ((0.5, half_busy, 0.03), (0.8, mostly_busy, 0.07)):
        workload = poisson(utilization)
        times = replayed(strategy, workload).finished - workload.arrivals
        assert times.mean() == pytest.approx(expected, rel=tolerance)


@pytest.mark.parametrize(
    "strategy",
    ["prefetch", "random", "two-choices,refresh=2", "shortest-queue", "shortest-queue,loads=api"],
)
def test_a_shortcut_gives_exactly_the_result_of_the_general_simulation(strategy, monkeypatch):
    for seed in range(150):
        random = Random(seed)
        # Whole numbers make many events coincide.
        draw = random.choice([random.random, functools.partial(random.randint, 0, 2)])
        count = random.randint(1, 60)
        workload = workload_of([3 * draw() for _ in range(count)], [draw() for _ in range(count)])
        speeds = [random.choice([0.5, 1.0, 1.0, 2.0]) for _ in range(random.randint(1, 5))]
        latency = random.choice([0.0, 0.0004, 0.5])
        fast = replayed(strategy, workload, speeds, latency)
        with monkeypatch.context() as patch:
            patch.setattr(dispatch, "shortcut", lambda *_: None)
            general = replayed(strategy, workload, speeds, latency)
        for column, values in vars(general).items():
            assert getattr(fast, column).tolist() == values.tolist(), (seed, column)


@pytest.mark.parametrize("strategy", ["random", "two-choices", "shortest-queue"])
def test_ties_are_broken_evenly_and_the_seed_repeats_them(strategy):
    workload = workload_of([1] * 2000, [2] * 2000)
    first, again, other = (replayed(strategy, workload, seed=seed).workers.tolist() for seed in (1, 1, 2))
    assert first == again != other
    assert np.bincount(first) == pytest.approx([500] * 4, rel=0.15)


@pytest.mark.parametrize("fewest", [0, 1])
def test_the_shortest_of_many_queues_is_chosen_evenly(fewest):
    loads = [fewest, 2, 3, 2] * 10
    random = Random(1)
    choose = Strategy.named("shortest-queue").choose_queue
    counts = np.bincount([choose(None, loads, random) for _ in range(4000)], minlength=40)
    assert counts == pytest.approx([400, 0, 0, 0] * 10, rel=0.15)


@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        ({}, [[0, 0], [0, 1], [0, 2], [0, 2], [0, 0]]),
        ({"concurrency": 2, "prefetch": 2}, [[0, 0], [0, 1], [0, 2], [0, 1], [0, 0]]),
        ({"refresh": 2.2}, [[0, 0], [0, 0], [0, 0], [0, 2], [0, 0]]),
    ],
)
def test_a_subclass_sees_each_queues_unfinished_tasks(settings, expected):
    seen = []

    class Last(Strategy):
        def choose_queue(self, task, loads, random):
            seen.append(list(loads))
            loads[0] = 99  # must not affect the producer's count
            return len(loads) - 1

    workload = workload_of([1.5] * 5, [0, 0.5, 0.5, 1.4, 10])
    assert set(replayed(replace(Last(prefetch=1), **settings), workload, [1, 1]).workers) == {1}
    assert seen == expected


@pytest.mark.parametrize("choice", [lambda: -1, lambda: 2, lambda: "tasks.1", lambda: None, lambda: 1 / 0])
def test_an_invalid_choice_is_refused(choice):
    class Broken(Strategy):
        def choose_queue(self, task, loads, random):
            return choice()

    with pytest.raises(UsageError, match="choose_queue"):
        simulate([Broken()], [1, 2, 3], workers=2)


@pytest.mark.parametrize(
    "strategy", ["round-robin,loads=api", "prefetch,refresh=1", "shortest-queue,loads=api,ack=automatic"]
)
def test_loads_that_would_be_ignored_or_miscounted_are_refused(strategy):
    with pytest.raises(UsageError, match="loads"):
        simulate([strategy], [1, 2, 3], workers=2)
