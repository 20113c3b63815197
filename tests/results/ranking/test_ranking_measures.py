"""Which measures rank a comparison, how each one is worded, and where its noise ends."""

from dataclasses import replace

import pytest
from support.results.simulated_runs import scripted, simulated, took, workload

from labkit.results.ranking.focus import class_groups
from labkit.results.ranking.measures import (
    BURST_TIME,
    DROPPED,
    DUPLICATES,
    FINISH_95,
    FINISH_MEAN,
    FINISH_TIE_BREAKERS,
    LONGEST_WAIT,
    OUT_OF_ORDER,
    SWEEP_TIME,
    THROUGHPUT,
    TOTAL_TIME,
    WAIT_95,
    WORKER_SECONDS,
    group_measure,
    largest_cost,
    measures_of,
    task_measure,
    tie_breakers_of,
)

pytestmark = pytest.mark.quick

TWO_BURSTS = workload(1.0, 1.0, {"cost": 1.0, "delay": 20.0}, 3.0)
TRICKLE = workload(*[{"cost": 1.0, "delay": 2.0}] * 3)


def headings(chosen):
    return [measure.heading for measure in chosen]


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
        (BURST_TIME, 20, 21, 21.01),
        (WORKER_SECONDS, 20, 21, 21.01),
        (SWEEP_TIME, 20, 22, 22.01),
        (WAIT_95, 20, 22, 22.01),
        (TOTAL_TIME, 1.051, 1.149, 1.151),
        (THROUGHPUT, 20, 22, 22.01),
        (THROUGHPUT, 0.01, 0.0109, 0.0111),
        (OUT_OF_ORDER, 4, 12, 13),
        (DUPLICATES, 1, 3, 4),
        (DROPPED, 100, 100, 101),
    ],
)
def test_a_difference_counts_only_beyond_the_noise_of_its_measure(measure, low, tie, difference):
    assert measure.is_noise(low, tie)
    assert not measure.is_noise(low, difference)


def test_none_differs_from_one():
    assert not OUT_OF_ORDER.is_noise(0, 1)


@pytest.mark.parametrize(
    ("measure", "noun", "clause"),
    [
        (TOTAL_TIME, "the total time", "took 24 s"),
        (BURST_TIME, "the time per burst", "took 3.0 s per burst"),
        (THROUGHPUT, "the throughput", "finished 0.17 tasks per second"),
        (WORKER_SECONDS, "the cost", "used 24 worker-seconds"),
        (WAIT_95, "the 95th-percentile wait", "had a 95th-percentile wait of 1.0 s"),
        (LONGEST_WAIT, "the longest wait", "had a longest wait of 1.0 s"),
        (task_measure("mean", "wait"), "the average wait", "had an average wait of 0.50 s"),
        (
            task_measure("median", "finish"),
            "the median time from publishing to finishing",
            "had a median time from publishing to finishing of 1.5 s",
        ),
        (OUT_OF_ORDER, "the number of tasks out of order", "kept every task in order"),
        (DUPLICATES, "the number of duplicates", "had no duplicates"),
        (DROPPED, "the number of dropped tasks", "dropped no tasks"),
    ],
)
def test_a_measure_has_a_noun_and_says_what_a_strategy_did(measure, noun, clause):
    assert (measure.noun, measure.clause(simulated("a", TWO_BURSTS, 1))) == (noun, clause)


def test_a_count_says_how_many_tasks_it_hit():
    tasks = workload({"cost": 2, "key": "a"}, {"cost": 1, "key": "a"})
    result = replace(simulated("a", tasks), done_twice=2, published=1202)
    assert [count.clause(result) for count in (OUT_OF_ORDER, DUPLICATES, DROPPED)] == [
        "finished 1 task out of order",
        "processed 2 tasks twice",
        "dropped 1,200 tasks",
    ]
    assert DROPPED.text(result) == "1,200"


def test_the_measure_of_a_group_names_the_group_and_times_only_its_tasks():
    result = timed((1, 2), (5, 7), classes=["{}", "y"])
    measure = task_measure("median", "finish", class_groups([result])[0])
    assert measure.noun == "the median time from publishing to finishing for {} tasks"
    assert measure.clause(result) == "had a median time from publishing to finishing of 2.0 s for {} tasks"
    assert measure.heading == "Median time to finish, {} tasks"


@pytest.mark.parametrize(("number", "text"), [(9.44, "9.4"), (10.4, "10"), (1234.4, "1,234")])
def test_a_rate_and_a_cost_are_in_the_workloads_own_time_and_have_decimals_only_below_ten(number, text):
    result = one_task(number / 4, speed_up=4)
    assert WORKER_SECONDS.text(result) == text
    assert THROUGHPUT.text(replace(result, throughput=number * 4)) == text


@pytest.mark.parametrize(("measure", "value"), [(TOTAL_TIME, 24), (BURST_TIME, 3), (FINISH_MEAN, 2)])
def test_a_measure_can_be_taken_of_other_times(measure, value):
    result = simulated("a", TWO_BURSTS, 1, speeds=[1], overrun=1)
    assert measure.of_times(result, simulated("a", TWO_BURSTS, 1).facts.times) == value
    assert measure.without_overhead(result) == value


def test_the_time_per_burst_is_zero_if_no_burst_finished():
    assert BURST_TIME.value(scripted("a", TWO_BURSTS, [])) == 0


@pytest.mark.parametrize("measure", [TOTAL_TIME, THROUGHPUT, FINISH_MEAN])
def test_overhead_widens_a_measure_only_if_the_run_is_distorted(measure):
    assert measure.bounds(one_task(10, 1)) == (11, 11)
    assert measure.bounds(one_task(10, 1, busy=True)) == (10, 11)


@pytest.mark.parametrize("measure", FINISH_TIE_BREAKERS)
def test_a_tie_breaker_never_counts_overhead_against_a_strategy(measure):
    assert measure.bounds(one_task(10, 1)) == (10, 11)


def test_a_hiccup_in_a_delivery_does_not_count_toward_the_longest_wait():
    assert LONGEST_WAIT.bounds(simulated("a", workload(10), 1, speeds=[1], fetch=1)) == (0, 1)


@pytest.mark.parametrize(("planned", "beats"), [(21, False), (21.1, True)])
def test_a_winners_worst_case_must_beat_the_losers_best_case(planned, beats):
    fast = one_task(18, 2, busy=True)
    slow = one_task(planned, 5, busy=True)
    assert TOTAL_TIME.seems_to_beat(fast, slow)
    assert TOTAL_TIME.beats(fast, slow) is beats
    assert TOTAL_TIME.is_unclear(fast, slow) is not beats
    assert TOTAL_TIME.is_unclear(slow, fast) is not beats


def test_times_that_look_the_same_in_the_workloads_own_units_tie():
    assert TOTAL_TIME.seems_to_beat(one_task(2.12), one_task(2.4))
    assert not TOTAL_TIME.seems_to_beat(one_task(2.12, speed_up=0.001), one_task(2.4, speed_up=0.001))


@pytest.mark.parametrize(
    ("planned", "overrun", "speed_up", "is_unclear"),
    [
        (20, 1, 1, False),
        (20, 1.01, 1, True),
        (0.1, 0.049, 1, False),
        (0.1, 0.051, 1, True),
        (0.1, 0.049, 0.5, False),
        (0.1, 0.051, 0.5, True),
        (0.1, 0.024, 2, False),
        (0.1, 0.026, 2, True),
    ],
)
def test_a_tie_is_unclear_if_the_overhead_of_either_run_exceeds_the_noise(
    planned, overrun, speed_up, is_unclear
):
    exact = one_task(planned, speed_up=speed_up)
    delayed = one_task(planned, overrun, speed_up=speed_up, busy=True)
    assert TOTAL_TIME.is_unclear(exact, delayed) is is_unclear
    assert TOTAL_TIME.is_unclear(delayed, exact) is is_unclear
    assert not WORKER_SECONDS.is_unclear(exact, delayed)


def test_the_resolution_is_the_largest_overhead_or_else_the_noise():
    results = [one_task(10, overrun, busy=True) for overrun in (0, 2, 1)]
    assert TOTAL_TIME.resolution(results) == 2
    assert TOTAL_TIME.resolution(results[:1]) == 0.05


@pytest.mark.parametrize(
    ("focus", "count", "expected"),
    [
        ("class", 19, ["Median wait, x tasks", "Total time"]),
        ("class", 20, ["Median wait, x tasks", "p95 wait, x tasks", "Total time"]),
        ("finish", 18, ["Average time to finish", "Total time"]),
        ("finish", 19, ["Average time to finish", "p95 time to finish", "Total time"]),
        ("order", 1, ["Out of order", "Total time"]),
        ("safety", 1, ["Done twice", "Total time"]),
    ],
)
def test_each_focus_has_its_measures_and_a_percentile_needs_twenty_tasks(focus, count, expected):
    results = [scripted("a", workload(*[{"task_class": "x"}] * count, {"task_class": "y", "cost": 9}), [])]
    groups = class_groups(results) if focus == "class" else []
    assert headings(measures_of(results, focus, groups)) == expected


@pytest.mark.parametrize(
    ("tasks", "command", "last"),
    [
        (TWO_BURSTS, "", "Time per burst"),
        (TRICKLE, "", "p95 wait"),
        (TRICKLE, "worker.py", "p95 time to finish"),
    ],
)
def test_tasks_that_arrive_over_time_add_a_measure_that_leaves_out_the_pauses(tasks, command, last):
    results = [simulated("a", tasks, about={"command": command})]
    assert headings(measures_of(results, "time", [])) == ["Total time", last]


def test_the_longest_wait_breaks_no_tie_between_commands():
    to_finish = ["p95 time to finish", "Average time to finish", "Longest time to finish"]
    assert headings(tie_breakers_of(took(1.0))) == ["Longest wait", *to_finish]
    assert headings(tie_breakers_of([one_task(1, command="worker.py")])) == to_finish


@pytest.mark.parametrize(
    ("periods", "cost"),
    [
        ([(0, 10), (2, 10), (4, 10)], None),
        ([(0, 10), (2, 10), (4, 12)], "Total time"),
        ([(0, 10), (3, 10), (5.5, 10)], "Median wait"),
        ([(0, 10), (3, 10), (6.5, 10)], "Longest wait"),
    ],
)
def test_the_largest_cost_is_the_time_that_grows_by_the_largest_factor(periods, cost):
    rival = timed((0, 10), (2, 10), (4, 10), speeds={"unused": 1}, seconds_per_dot=1)
    result = timed(*periods, speeds={"unused": 1}, seconds_per_dot=1, latency=10)
    measure = largest_cost(result, rival, [])
    assert (measure and measure.heading) == cost


@pytest.mark.parametrize(("wait", "cost"), [(0.9, "Total time"), (1.1, "Longest wait")])
def test_a_wait_that_grows_from_nothing_is_measured_against_the_average_task(wait, cost):
    pace = {"speeds": {"unused": 1}, "seconds_per_dot": 2}
    assert largest_cost(timed((wait, 15), **pace), timed((0, 10), **pace), []).heading == cost


def test_the_largest_cost_may_be_the_wait_of_a_group():
    rival = timed((1, 10), (5, 10), (9, 10), classes="xyy")
    result = timed((4, 10), (5, 10), (9, 10), classes="xyy")
    assert largest_cost(result, rival, class_groups([rival])).heading == "Longest wait, x tasks"


def test_the_largest_cost_may_be_a_percentile_that_the_longest_wait_hides():
    rival = timed(*[(0, 10)] * 19, (9, 10))
    result = timed(*[(0, 10)] * 18, (8, 10), (9, 10))
    assert largest_cost(result, rival, []).heading == "p95 wait"


@pytest.mark.parametrize(
    ("quantity", "measures"),
    [
        ("total", [TOTAL_TIME, THROUGHPUT]),
        ("burst", [BURST_TIME]),
        ("wait", [WAIT_95, LONGEST_WAIT]),
        ("finish", [FINISH_MEAN, FINISH_95, *FINISH_TIE_BREAKERS]),
        ("count", [OUT_OF_ORDER, DUPLICATES, DROPPED]),
    ],
)
def test_a_measure_tells_charts_and_causes_what_it_times(quantity, measures):
    assert {measure.quantity for measure in measures} == {quantity}


@pytest.mark.parametrize(("command", "quantity"), [("", "wait"), ("worker.py", "finish")])
def test_a_commands_group_is_judged_by_its_times_to_finish(command, quantity):
    results = [timed((1, 2), (5, 7), classes="xy", command=command)]
    group = class_groups(results)[0]
    measure = group_measure("median", results, group)
    assert (measure.quantity, measure.group) == (quantity, group)


def test_nothing_breaks_a_tie_if_an_outage_was_scheduled_even_if_it_came_too_late():
    assert tie_breakers_of([one_task(1, scheduled_faults=["kill broker"])]) == []
