"""Without overhead, studies match queueing theory, for every measure, spread and number of choices."""

import math
from collections import Counter
from random import Random

import numpy as np
import pytest

from labkit import Strategy, tasks
from labkit.compare import STRATEGIES, simulate, study
from labkit.compare.studies.quantities import MEASURES
from labkit.errors import UsageError

# The usual overhead would make each of these tasks 16% longer.
MEAN = 0.005
SHORT_TASKS = "poisson:mean=5ms,utilization=0.6,count=10000"
LOAD = 0.6


def textbook(strategy, workload=SHORT_TASKS, workers=1, **settings):
    return study([strategy], workload, workers, overhead=0, **settings).to_dataframe()


@pytest.mark.parametrize(
    "durations, spreads", [("exponential", [0, 0.5, 1, 2]), ("lognormal", [0.5, 1]), ("pareto", [0.3])]
)
def test_the_average_wait_follows_pollaczek_khinchine(durations, spreads):
    frame = textbook("prefetch", f"{SHORT_TASKS},durations={durations}", vary={"spread": spreads})
    expected = [MEAN * LOAD / (1 - LOAD) * (1 + spread**2) / 2 for spread in spreads]
    assert frame.waiting_mean_seconds.tolist() == pytest.approx(expected, rel=0.05)


def test_the_percentiles_are_those_of_m_m_1():
    point = textbook("prefetch", seeds=20).iloc[0]
    scale = MEAN / (1 - LOAD)
    for name, tail in {"median": 0.5, "95_percent": 0.05, "99_percent": 0.01}.items():
        assert point[f"waiting_{name}_seconds"] == pytest.approx(scale * math.log(LOAD / tail), rel=0.05)
        assert point[f"finish_{name}_seconds"] == pytest.approx(scale * math.log(1 / tail), rel=0.05)


def test_two_priority_classes_follow_cobham_s_formula():
    point = textbook("priority-queue").iloc[0]
    short_load = LOAD * (1 - 2 / math.e)  # of exponential durations below their mean
    short_wait = LOAD * MEAN / (1 - short_load)
    assert point.class_short_waiting_mean_seconds == pytest.approx(short_wait, rel=0.05)
    assert point.class_long_waiting_mean_seconds == pytest.approx(short_wait / (1 - LOAD), rel=0.05)


def test_one_fast_worker_beats_four_slow_ones_unless_the_overhead_counts():
    teams = ["prefetch=1,speeds=4", "prefetch=1,speeds=1/1/1/1"]
    ideal, usual = (study(teams, "poisson:utilization=0.95", overhead=overhead) for overhead in (0, None))
    assert (ideal.leaders, usual.leaders) == ([[0]], [[1]])
    assert "0.8 ms" in str(usual) and "3%" in " ".join(usual.caveats) and "0.8 ms" not in str(ideal)


@pytest.mark.parametrize("overhead, stated", [(0, "no overhead"), (0.0008, "0.8 ms"), (0.25, "250 ms")])
def test_the_stated_overhead_is_what_each_delivery_costs(overhead, stated):
    comparison = simulate(["prefetch"], [10] * 3, 1, overhead=overhead)
    starts = comparison.to_dataframe("task").started
    assert starts.tolist() == pytest.approx([overhead / 2 + number * (1 + overhead) for number in range(3)])
    assert stated in comparison.table()


def test_every_strategy_runs_without_overhead():
    comparison = simulate([*STRATEGIES], scenario="short-behind-long", overhead=0)
    frame = comparison.to_dataframe("task")
    assert (frame.started >= frame.published).all() and frame.duration.min() == pytest.approx(0.2)


@pytest.mark.parametrize("measure", MEASURES)
@pytest.mark.parametrize("label", ["", "long"])
def test_a_curve_shows_the_measure_that_was_asked_for(measure, label):
    workload = list(tasks.random(300, seed=1))
    result = study(["prefetch"], workload, measure=f"{measure}:{label}".rstrip(":"))
    frame = simulate(["prefetch"], workload).to_dataframe("task")
    time, statistic = measure.split("-")
    seconds = frame["wait" if time == "wait" else "time_to_finish"][
        frame.cost >= frame.cost.mean() * bool(label)
    ]
    if statistic.startswith("p"):
        expected = np.percentile(seconds, int(statistic[1:]), method="inverted_cdf")
    else:
        expected = seconds.agg(statistic)
    assert result.points[0][0].estimates[result.quantity.column].mean == pytest.approx(expected)


def test_the_measure_decides_who_wins():
    strategies = ["prefetch", "priority-queue"]
    results = [
        study(strategies, "poisson:count=500", measure=f"wait-mean:{label}") for label in ("short", "long")
    ]
    assert [result.leaders for result in results] == [[[1]], [[0]]]


@pytest.mark.parametrize(
    "settings, field",
    [
        ({"measure": "p99"}, "measure"),
        ({"measure": "wait-p99:urgent"}, "measure"),
        ({"measure": "wait-p99:long", "workload": "equal"}, "measure"),
        ({"overhead": -1}, "overhead"),
        ({"overhead": 0, "scenario": "crash"}, "overhead"),
        ({"vary": "spread=1,11"}, "spread"),
        ({"vary": "spread=0,1", "workload": "poisson:durations=constant"}, "spread"),
        ({"vary": "choices=0,1", "strategies": ["two-choices"]}, "choices"),
    ],
)
def test_an_invalid_setting_is_refused_by_name(settings, field):
    with pytest.raises(UsageError) as raised:
        study(**settings)
    assert raised.value.field == field


@pytest.mark.parametrize("choices", [1, 2, 3, 5, 9])
def test_the_producer_picks_the_shortest_of_that_many_different_queues(choices):
    strategy = Strategy.parse(f"choices={choices}")
    random = Random(1)
    picks = Counter(strategy.choose_queue(None, range(5), random) for _ in range(5000))
    drawn = min(choices, 5)
    expected = [math.comb(4 - rank, drawn - 1) / math.comb(5, drawn) for rank in range(5)]
    assert [picks[rank] / 5000 for rank in range(5)] == pytest.approx(expected, abs=0.02)
    assert Strategy.from_settings(strategy.settings()) == strategy
    assert choices == 2 or strategy.label.startswith(f"{choices} choice")


def test_more_choices_follow_the_supermarket_model():
    frame = textbook("two-choices", workers=50, vary="choices=1,2,3", seeds=4)
    expected = [
        MEAN * sum(LOAD ** sum(choices**power for power in range(1, length)) for length in range(1, 20))
        for choices in (1, 2, 3)
    ]
    assert frame.finish_mean_seconds.tolist() == pytest.approx(expected, rel=0.05)
    assert {*frame.strategy} == {"N choices"}


def test_a_study_s_rows_average_its_seeds():
    result = study(["random", "prefetch"], "poisson:count=200", vary="workers=2,3,4", seeds=5)
    seeds = result.to_dataframe("seed")
    averages = seeds.groupby(["workers", "strategy"], sort=False).waiting_99_percent_seconds.mean()
    points = result.to_dataframe().set_index(["workers", "strategy"])
    assert averages.to_dict() == pytest.approx(points.waiting_99_percent_seconds.to_dict())
    assert seeds.seed.tolist() == [1, 2, 3, 4, 5] * 6 and seeds.done.dtype == seeds.workers.dtype == "int64"


def test_a_scenario_is_long_enough_to_slow_down_under_load():
    frame = study(scenario="slow-worker", vary="utilization=0.3,0.9", seeds=2).to_dataframe()
    light, heavy = frame.pivot(
        index="utilization", columns="strategy", values="finish_mean_seconds"
    ).to_numpy()
    assert (heavy > 1.5 * light).all()


def test_values_that_only_tie_with_the_best_aren_t_all_called_the_lowest():
    result = study(["prefetch"], [10, 1] * 100, vary="prefetch=1,2,200")
    times = result.to_dataframe().makespan_seconds
    assert times[0] != times[1] and abs(times[0] / times[1] - 1) < 0.02
    assert "too close to call" in result.headline
