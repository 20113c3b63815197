"""The check races the best two strategies on a stretch that fits, and says whether the broker agrees."""

import random
from dataclasses import replace

import numpy as np
import pytest

from labkit import tasks
from labkit.compare import Comparison, Result, plan_comparison, simulate
from labkit.compare.strategies.layout import MAX_QUEUES, BrokerFeatures
from labkit.plan import StrategyCheck, check, plan
from labkit.results.one_run.run import Run
from labkit.tasks.reading.recorded import RecordedWorkload
from labkit.tools.plan.stretch import MAX_WORKERS, Stretch, busiest_stretch

RUSH = 40_000.0  # seconds into the day


def day(seed, count, customers, typical):
    """Return a day in which a fifth of the tasks arrive within ten minutes."""
    generator = np.random.default_rng(seed)
    arrivals = np.concatenate(
        [generator.uniform(0, 86_400, count), RUSH + generator.uniform(0, 600, count // 4)]
    )
    keys = np.array([f"c{number}" for number in generator.integers(0, customers, len(arrivals))], object)
    return RecordedWorkload(
        np.sort(arrivals) - arrivals.min(), typical * generator.lognormal(0, 1, len(arrivals)), keys=keys
    )


@pytest.mark.parametrize("seed", range(8))
def test_the_stretch_fits_the_time_and_this_computer_and_covers_the_rush(seed):
    generator = random.Random(seed)
    workload = day(seed, 800, generator.choice([3, 500]), generator.choice([20, 600]))
    rival = generator.choice(["round-robin", "polling", "queue-per-customer"])
    result = plan(workload, generator.choice([8, 100]), strategies=["prefetch", rival], wait="95% < 60s")
    broker = BrokerFeatures((4, 2), False)
    stretch = busiest_stretch(result, result.options, 30, broker)
    race = plan_comparison(stretch.setup(result), broker)
    assert race.seconds <= 35
    assert all(
        len(entry.speeds) <= MAX_WORKERS and len(entry.layout.queues) <= MAX_QUEUES for entry in race.entries
    )
    # Workers that are overloaded all day are no busier during the rush.
    is_overloaded = result.options[0].compared.busy > 0.9
    assert is_overloaded or stretch.begins - 700 <= RUSH <= stretch.begins + stretch.length + 700
    originals = {task.id: task for task in result.simulated.tasks}
    assert sum(task.cost < originals[task.id].cost - 1e-3 for task in stretch.tasks) == stretch.shortened


def checked(measured_strategies, **about):
    """Return a check in which the "broker" behaved as the model does with other strategies."""
    workload = tasks.workload([10, 1] * 10)
    predicted = simulate(["prefetch", "round-robin"], workload, 2, focus="time")
    runs = simulate(measured_strategies, workload, 2).runs
    results = [
        Result.from_run(Run(model.name, run.ledger, about={**run.about, **about}))
        for model, run in zip(predicted, runs, strict=True)
    ]
    return StrategyCheck(
        predicted, Comparison(tuple(results)), "", Stretch([], workload, 1, 0, 0, is_whole=True), 20
    )


def test_the_conclusion_follows_the_measurements():
    same = checked(["prefetch", "round-robin"])
    assert same.outcome == "agrees" and "supports the recommendation" in same.text
    swapped = checked(["round-robin", "prefetch"])
    assert swapped.outcome == "disagrees" and "“round-robin” was ahead" in swapped.text
    assert "supports" not in swapped.text
    assert "ahead" not in same.summary and "“round-robin” was ahead" in swapped.summary
    assert replace(swapped, variations=(same.measured,)).outcome == "disagrees"
    assert replace(swapped, variations=(swapped.measured,)).outcome == "inconclusive"
    assert checked(["round-robin", "prefetch"], busy=True).outcome == "inconclusive"
    disturbed = checked(["prefetch", "round-robin"], faults=[{"what": "restart broker", "after": 1}])
    assert disturbed.outcome == "inconclusive"
    assert replace(same, measured=None, obstacle="No.").outcome == "inconclusive"


@pytest.mark.realtime
def test_the_broker_confirms_a_clear_recommendation(lab):
    workload = tasks.read([{"arrived": second, "took_s": took} for second, took in enumerate([600, 60] * 5)])
    result = plan(workload, 2, strategies=["round-robin", "prefetch"], wait="95% < 30 min")
    outcome = check(result, lab, seconds=3)
    assert outcome.stretch.is_whole and outcome.stretch.speed_up == 1000
    assert [race.name for race in outcome.measured] == ["prefetch 1", "round-robin"]
    assert outcome.predicted.simulated and not outcome.measured.simulated
    assert [race.done for race in outcome.measured] == [10, 10]
    assert outcome.measured[0].waiting_95 < outcome.measured[1].waiting_95
    assert len(outcome.readings) == 8
