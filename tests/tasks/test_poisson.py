"""The poisson workload, and workloads that remember how they were generated."""

import json
import pickle

import numpy as np
import pytest
from support.compare.plans import plan_for

from labkit import Strategy, tasks
from labkit.errors import UsageError
from labkit.tasks.patterns import pattern_of


@pytest.mark.parametrize(
    ("durations", "median"),
    [("exponential", 0.693), ("constant", 1), ("lognormal", 0.607), ("pareto", 0.792)],
)
def test_every_distribution_has_the_mean_and_its_own_median(durations, median):
    workload = tasks.poisson(40_000, mean=2, utilization=0.5, durations=durations)
    costs = np.array([task.cost for task in workload])
    gaps = np.array([task.delay for task in workload[1:]])
    assert costs.mean() == pytest.approx(2, rel=0.03)
    assert np.median(costs) == pytest.approx(2 * median, rel=0.03)
    assert (gaps.mean(), gaps.std()) == pytest.approx((0.4, 0.4), rel=0.03)


def test_a_seed_decides_the_tasks_and_their_messages_carry_the_cost():
    def numbers(**options):
        return [(task.cost, task.delay) for task in tasks.poisson(20, **options)]

    assert numbers(seed=3) == numbers(seed=3) != numbers(seed=4)
    assert all(json.loads(task.body)["cost"] == task.cost for task in tasks.poisson(20))


@pytest.mark.parametrize(
    ("strategy", "speeds", "pace", "capacity"),
    [
        (Strategy(), [1] * 4, 0.1, 4),
        (Strategy(), [1, 0.5], 2, 1.5),
        (Strategy(concurrency=3), [1, 1], 0.1, 6),
    ],
)
def test_a_comparison_times_the_arrivals_for_its_own_workers(strategy, speeds, pace, capacity):
    plan = plan_for([strategy], tasks.poisson(10_000, utilization=0.6), speeds=speeds, seconds_per_dot=pace)
    work = sum(task.cost for task in plan.tasks) * pace
    assert work / sum(task.delay for task in plan.tasks) / capacity == pytest.approx(0.6, rel=0.04)
    assert plan.is_random


def test_options_can_be_typed_with_their_units():
    workload = tasks.from_text("poisson:count=3,mean=50ms,utilization=90%,durations=Pareto,spread=1.5")
    assert pattern_of(workload).options == {
        "count": 3, "mean": 0.5, "utilization": 0.9, "durations": "Pareto", "seed": 1, "spread": 1.5,
    }  # fmt: skip


@pytest.mark.parametrize(
    "option", ["utilization=80", "utilization=0", "mean=0", "durations=normal", "count=2000000"]
)
def test_an_invalid_option_is_refused_by_name(option):
    with pytest.raises(UsageError) as refusal:
        tasks.from_text(f"poisson:{option}")
    assert refusal.value.field == option.partition("=")[0]


def test_a_workload_that_was_changed_is_never_generated_again():
    workload = tasks.random(5, seed=2)
    assert pattern_of(pickle.loads(pickle.dumps(workload))).options["seed"] == 2
    workload[0] = tasks.dots(50)
    assert pattern_of(workload) is None
    assert not plan_for(None, workload).is_random
