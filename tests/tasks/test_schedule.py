"""The best possible schedule: the arithmetic that a real run is compared with."""

import itertools
import math
import random
from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from labkit import tasks
from labkit.errors import UsageError
from labkit.tasks import Task, schedule
from labkit.tasks.schedule import Schedule

untimed = settings(deadline=None)  # the machine may be busy
costs = st.lists(st.integers(0, 50), max_size=30)
teams = st.lists(st.floats(0.25, 8), min_size=1, max_size=6)
ALMOST = 1 + 1e-9  # for the rounding of sums


def test_the_first_free_worker_saves_time_that_strict_turns_waste():
    uneven = Schedule(tasks.alternating(10, heavy=5, light=1), 2, 0.1)
    assert uneven.greedy() == pytest.approx(1.7)


@pytest.mark.parametrize(
    ("workload", "workers", "seconds"),
    [
        ([], 3, 0),
        ([1, 1, 1], 2, 2),  # two rounds
        ([9, 1, 1], 3, 9),  # the largest
        ([9, 1, 1], [1, 3], 3),
        ([4, 4, 4], [1, 3], 3),
        ([1] * 12, [1, 3], 3),  # the faster one does more
    ],
)
def test_no_schedule_can_be_shorter(workload, workers, seconds):
    assert Schedule(workload, workers).lower_bound() == seconds <= Schedule(workload, workers).greedy()


def test_tasks_of_a_burst_do_not_start_before_it_arrives():
    planned = Schedule(tasks.bursts(4, size=2, pause=10), 2)
    assert planned.greedy() == planned.lower_bound() == 11


@untimed
@given(costs, st.integers(1, 6))
def test_greedy_is_within_grahams_factor_of_the_lower_bound(workload, workers):
    planned = Schedule(workload, workers)
    bound, greedy = planned.lower_bound(), planned.greedy()
    assert bound <= greedy * ALMOST
    assert greedy <= (2 - 1 / workers) * bound * ALMOST


@untimed
@given(costs, teams, st.lists(st.integers(0, 20), min_size=30, max_size=30))
def test_no_schedule_beats_the_lower_bound_for_any_speeds_and_delays(workload, speeds, delays):
    items = [tasks.Task("x", b"", cost, delay=delay) for cost, delay in zip(workload, delays, strict=False)]
    planned = Schedule(items, speeds)
    assert planned.lower_bound() <= planned.greedy() * ALMOST


def test_no_possible_assignment_beats_the_lower_bound():
    generator = random.Random(4)
    for _ in range(60):
        workload = [generator.randint(1, 9) for _ in range(6)]
        speeds = [generator.choice((1, 2, 3)) for _ in range(generator.randint(1, 3))]
        best = math.inf
        for assigned in itertools.product(range(len(speeds)), repeat=len(workload)):
            loads = [0.0] * len(speeds)
            for cost, worker in zip(workload, assigned, strict=True):
                loads[worker] += cost / speeds[worker]
            best = min(best, max(loads))
        assert Schedule(workload, speeds).lower_bound() <= best * ALMOST


@untimed
@given(st.lists(st.floats(0, 1e300), min_size=1, max_size=8))
def test_the_measure_of_spread_stays_within_its_limits(values):
    assert 1 / len(values) / ALMOST <= schedule.jain(values) <= ALMOST


def test_equal_loads_have_no_spread_and_one_worker_alone_has_the_most():
    assert schedule.jain([3, 3, 3]) == schedule.jain([0, 0]) == 1
    assert schedule.jain([9, 0, 0]) == pytest.approx(1 / 3)


@pytest.mark.parametrize(
    ("arguments", "named"),
    [
        (([1], 0), "worker"),
        (([1], [1, 0]), "speed"),
        (([1], [math.nan]), "speed"),
        (([-1], 2), "cost"),
        ((["1"], 2), "cost"),
        (([math.inf], 2), "cost"),
        ((5, 2), "workload"),
        (([1], "12"), "worker"),
        (([1], 10**9), "worker"),
        (([1], True), "worker"),
        (([1], 2, 0), "seconds_per_dot"),
    ],
)
def test_invalid_arguments_are_refused_by_name(arguments, named):
    with pytest.raises(UsageError, match=named):
        Schedule(*arguments)


def test_the_lower_bound_of_many_tasks_is_not_quadratic():
    """A quadratic algorithm would need 10¹¹ additions here, and the test would time out."""
    assert Schedule([Task("", b"", 1.0)] * 500_000, 1).lower_bound() == pytest.approx(500_000)


def with_delays(delays):
    return [replace(task, delay=delay) for task, delay in zip(tasks.equal(len(delays)), delays, strict=True)]


@untimed
@given(st.lists(st.floats(0, 5), min_size=1, max_size=40))
def test_every_task_belongs_to_exactly_one_burst(delays):
    places = [place for burst in schedule.bursts(with_delays(delays)) for place in burst]
    assert places in ([], list(range(len(delays))))


def test_random_and_steady_arrivals_are_not_bursts():
    generator = random.Random(1)
    assert schedule.bursts(with_delays([generator.expovariate(1) for _ in range(500)])) == []
    assert schedule.bursts(tasks.steady(9, every=1.0)) == []
    assert schedule.bursts(tasks.bursts(5, size=2, pause=1.0)) == [range(2), range(2, 4), range(4, 5)]
