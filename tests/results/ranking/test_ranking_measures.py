"""How each measure is read and worded, and where its noise ends."""

from dataclasses import replace

import pytest
from support.results.simulated_runs import scripted, simulated, workload

from labkit.results.ranking.focus import class_groups
from labkit.results.ranking.measures import (
    DUPLICATES,
    FINISH_MEAN,
    LONGEST_WAIT,
    OUT_OF_ORDER,
    TOTAL_TIME,
    UNDONE,
    WAIT_95,
    WORKER_SECONDS,
    late_share,
    task_measure,
)

pytestmark = pytest.mark.quick

TWO_BURSTS = workload(1.0, 1.0, {"cost": 1.0, "delay": 20.0}, 3.0)


def one_task(planned, overrun=0.0, **about):
    """Return the result of one task, whose total time includes ``overrun`` seconds of overhead."""
    return simulated("a", workload(planned), 1, speeds=[1], overrun=overrun, about=about)


def timed(*periods, classes="", **about):
    """Return a result in which each task has a worker of its own, which starts and finishes it at these times."""
    labels = classes or [""] * len(periods)
    tasks = workload(*({"cost": 1.0, "task_class": label} for label in labels))
    attempts = [(number, f"w{number}", 0, *period) for number, period in enumerate(periods, 1)]
    return scripted("a", tasks, attempts, **about)


@pytest.mark.parametrize(
    ("measure", "low", "tie", "difference"),
    [
        (TOTAL_TIME, 0, 0.05, 0.051),
        (TOTAL_TIME, 20, 21, 21.01),
        (WORKER_SECONDS, 20, 21, 21.01),
        (WAIT_95, 20, 22, 22.01),
        (OUT_OF_ORDER, 4, 12, 13),
        (OUT_OF_ORDER, 0, 0, 1),
        (DUPLICATES, 1, 3, 4),
        (UNDONE, 100, 100, 101),
    ],
)
def test_a_difference_counts_only_beyond_the_noise_of_its_measure(measure, low, tie, difference):
    assert measure.is_noise(low, tie)
    assert not measure.is_noise(low, difference)


@pytest.mark.parametrize(
    ("measure", "phrase"),
    [
        (TOTAL_TIME, "a total time of 24 s"),
        (WORKER_SECONDS, "24 worker-seconds"),
        (LONGEST_WAIT, "a longest wait of 1.0 s"),
        (FINISH_MEAN, "an average time to finish of 2.0 s"),
        (late_share(2), "75% of the tasks done within 2 s"),
    ],
)
def test_a_measure_says_what_a_strategy_achieved(measure, phrase):
    assert measure.phrase(measure.text(simulated("a", TWO_BURSTS, 1))) == phrase


@pytest.mark.parametrize(("count", "words"), [(0, "no tasks"), (1, "1 task"), (1200, "1,200 tasks")])
def test_a_count_says_how_many_tasks_it_hit(count, words):
    result = replace(one_task(1), done_twice=count)
    assert DUPLICATES.phrase(DUPLICATES.text(result)) == f"{words} done twice"


def test_a_share_is_rounded_down():
    assert late_share(2).text(timed((0, 1), (0, 1), (0, 3))) == "66.6%"


def test_the_measure_of_a_group_names_the_group_and_times_only_its_tasks():
    result = timed((1, 2), (5, 7), classes=["{}", "y"])
    measure = task_measure("median", "finish", class_groups([result])[0])
    assert measure.phrase(measure.text(result)) == "a median time to finish of 2.0 s for {} tasks"
    assert measure.heading == "Median time to finish, {} tasks"


@pytest.mark.parametrize(("number", "text"), [(9.44, "9.4"), (10.4, "10"), (1234.4, "1,234")])
def test_a_cost_is_in_the_workloads_own_time_and_has_decimals_only_below_ten(number, text):
    assert WORKER_SECONDS.text(one_task(number / 4, speed_up=4)) == text


@pytest.mark.parametrize(("measure", "value"), [(TOTAL_TIME, 24), (FINISH_MEAN, 2)])
def test_a_measure_can_be_taken_of_the_times_without_overhead(measure, value):
    result = simulated("a", TWO_BURSTS, 1, speeds=[1], overrun=1)
    assert measure.of_times(result, result.facts.times_without_overhead) == value < measure.value(result)
