"""Which rows a comparison's table has, and which of them its summary picks."""

from dataclasses import replace

import pytest
from support.results import simulated_runs
from support.results.made_up_shifts import graceful, returning
from support.results.simulated_runs import in_turns, scripted, simulated, took, workload

from labkit.ledger import Kind
from labkit.results.comparisons.comparison import Comparison, Result
from labkit.results.comparisons.comparison_summary import key_rows

pytestmark = pytest.mark.quick

TWO_BURSTS = workload(1.0, 1.0, {"cost": 1.0, "delay": 20.0}, 3.0)


def compared(*results):
    return Comparison(results)


def picked(comparison):
    return [row.heading for row in key_rows(comparison.verdict)]


def table(comparison):
    return {row.heading: row for row in comparison.rows}


def cells(comparison, heading):
    row = table(comparison)[heading]
    return list(zip(row.texts, row.values, strict=True))


def handed_over(lost=0):
    """Return a run in which the second task vanished into a program, and ``lost`` further tasks were lost."""
    events = [(1, Kind.HANDED_OVER, 2, None), *((1, Kind.LOST, 3 + index, None) for index in range(lost))]
    return scripted("vanished", workload(*[1.0] * (2 + lost)), [(1, "Ada", 0, 0, 1)], events)


def pool(slots):
    return simulated(f"{slots} slots", workload(1, 1), 2, speeds=[1, 1], about={"slots": {"worker-1": slots}})


@pytest.mark.parametrize(
    ("make", "headings"),
    [
        (simulated_runs.uneven, ["Total time", "Tasks per worker"]),
        (simulated_runs.order, ["Total time", "Out of order", "Tasks per worker"]),
        (simulated_runs.crash, ["Lost", "Stranded", "Done twice", "Total time", "Done", "Tasks per worker"]),
        (
            simulated_runs.short_behind_long,
            [
                "p95 time to finish, short tasks",
                "Average time to finish, long tasks",
                "Total time",
                "Tasks per worker",
            ],
        ),
    ],
)
def test_a_summary_starts_with_harm_and_what_decides_and_goes_on_with_the_price(make, headings):
    assert picked(make()) == headings


def test_harm_is_shown_even_if_it_is_the_same_for_every_strategy():
    assert picked(took(2.0, 2.0, done_twice=1, lost=1)) == ["Lost", "Done twice", "Total time"]
    assert picked(compared(handed_over())) == ["Lost", "Unknown", "Total time", "Done"]


def test_the_ideal_is_picked_only_for_teams_of_the_same_size():
    first, second = took(2.0, 3.0, bound=2.0)
    assert picked(compared(first, second)) == ["Total time", "Over the ideal"]
    assert picked(compared(first, replace(second, workers=2))) == ["Total time", "Worker-seconds", "Workers"]


def test_a_scaler_and_a_fixed_team_are_compared_on_cost_and_interruptions():
    comparison = compared(Result.from_run(returning()), simulated("fixed", workload(1, 1), 2))
    assert picked(comparison) == ["Total time", "Worker-seconds", "Peak workers", "Interrupted"]
    assert "Workers" not in table(comparison)
    assert cells(comparison, "Peak workers") == [("3", 3), ("2", 2)]
    assert cells(comparison, "Interrupted") == [("1", 1), ("0", 0)]


def test_a_scalers_rows_are_left_out_if_they_do_not_differ():
    scaled = Result.from_run(graceful())
    assert picked(compared(scaled, scaled)) == ["Total time", "Worker-seconds"]


def test_slots_are_shown_only_if_some_worker_has_a_pool_and_the_totals_differ():
    comparison = compared(pool(1), pool(3))
    assert cells(comparison, "Slots") == [("2", 2), ("4", 4)]
    assert "Slots" in picked(comparison)
    assert "Slots" in picked(compared(pool(3), simulated("alone", workload(1, 1), 1)))
    assert "Slots" not in table(compared(pool(3), pool(3)))
    assert "Slots" not in table(compared(pool(1), simulated("alone", workload(1, 1), 1)))


def test_stranded_tasks_have_a_row_if_there_are_any_or_if_safety_is_the_focus():
    assert cells(compared(simulated("a", workload(1, 1, 1), stranded=2)), "Stranded") == [("2", 2)]
    assert cells(took(2.0, about={"focus": "safety"}), "Stranded") == [("0", 0)]


@pytest.mark.parametrize(("lost", "cell"), [(0, ("unknown", None)), (2, ("2", 2))])
def test_a_task_with_an_unknown_fate_rules_out_saying_that_none_was_lost(lost, cell):
    comparison = compared(handed_over(lost))
    assert cells(comparison, "Lost") == [cell]
    assert cells(comparison, "Unknown") == [("1", 1)]


def test_a_command_that_acknowledges_before_its_work_has_only_counts():
    tasks = workload(1, 1, 1, 1)
    attempts = [(number, "Ada", number, None, number + 0.001, [Kind.ACKNOWLEDGED]) for number in range(1, 5)]
    early = scripted("early", tasks, attempts, modes={"Ada": "foreign 1"}, command="worker.py")
    events = [(1, Kind.HANDED_OVER, 1, None)]
    comparison = compared(early, scripted("other", tasks, [], events, late={"Ada": 0, "Ben": 0}))
    known = {row.heading: row.values[0] for row in comparison.rows if row.texts[0] != "unknown"}
    assert known == {
        "Done": 4,
        "Stranded": 0,
        "Unknown": 0,
        "Workers": 1,
        "Peak workers": 1,
        "Tasks per worker": 4,
        "Redelivered": 0,
    }
    assert cells(comparison, "Total time")[0] == ("unknown", None)
    assert "Done" in picked(compared(early))


def test_bursts_are_shown_in_the_workloads_own_time_and_only_for_a_complete_run():
    about = {"speed_up": 2}
    comparison = compared(
        simulated("a", TWO_BURSTS, 1, about=about), simulated("b", TWO_BURSTS, 1, lost=1, about=about)
    )
    assert cells(comparison, "Time per burst") == [("4.0 s to 8.0 s", 3), ("–", None)]


def test_an_incomplete_run_counts_its_finished_tasks_that_were_out_of_order():
    tasks = workload(*({"cost": cost, "key": "a"} for cost in (3, 1, 1)))
    about = {"focus": "order"}
    comparison = compared(simulated("a", tasks, about=about), simulated("b", tasks, lost=1, about=about))
    assert cells(comparison, "Out of order") == [("1", 1), ("1", 1)]


def test_the_value_over_the_ideal_is_a_share():
    assert cells(took(3.0, 1.0, bound=2.0), "Over the ideal") == [("50%", 0.5), ("–", None)]
    assert "Over the ideal" not in table(took(3.0, bound=2.0, about={"focus": "finish"}))


def test_a_run_without_workers_has_no_tasks_per_worker():
    assert cells(compared(scripted("a", workload(1), [])), "Tasks per worker") == [("–", None)]


def test_tasks_per_worker_are_in_the_natural_order_of_the_names():
    attempts = [(1, "w10", 0, 0, 1), (2, "w9", 0, 0, 1), (3, "w9", 1, 1, 2)]
    assert cells(compared(scripted("a", workload(1, 1, 1), attempts)), "Tasks per worker") == [("2/1", 2)]


def test_each_class_has_its_median_its_percentile_and_its_average():
    tasks = workload(
        *({"cost": cost, "task_class": label} for cost, label in zip((1, 2, 3, 9), "xxxy", strict=True))
    )
    rows = table(compared(simulated("a", tasks, 1)))
    waits = [rows[f"{statistic} wait, x tasks"] for statistic in ("Median", "p95", "Average")]
    assert [row.values[0] for row in waits] == pytest.approx([1, 3, 4 / 3])
    assert waits[2].meaning == "the average time from publishing until a task started"


def test_a_single_task_out_of_order_is_a_difference():
    tasks = workload({"cost": 2, "key": "a"}, {"cost": 1, "key": "a"})
    comparison = compared(simulated("a", tasks, 2), simulated("b", tasks, 2, assign=in_turns(1)))
    assert comparison.focus == "time"
    assert cells(comparison, "Out of order") == [("1", 1), ("0", 0)]


def test_the_order_has_no_row_if_the_user_chose_another_goal():
    tasks = workload({"cost": 2, "key": "a"}, {"cost": 1, "key": "a"})
    assert "Out of order" not in table(compared(simulated("a", tasks, 2)).with_goal("time"))


def test_failed_attempts_and_dead_lettered_tasks_have_rows_only_if_a_task_failed():
    failed = [Kind.FAILED, Kind.REQUEUED]
    attempts = [
        (1, "Ada", 0, 0, 1, failed),
        (1, "Ada", 1, 1, 2),
        (2, "Ada", 2, 2, 3, [Kind.FAILED, Kind.DEAD_LETTERED]),
    ]
    calm = simulated("calm", workload(1, 1), ["Ada"])
    comparison = compared(scripted("failing", workload(1, 1), attempts), calm)
    assert cells(comparison, "Failed attempts") == [("2", 2), ("0", 0)]
    assert cells(comparison, "Dead-lettered") == [("1", 1), ("0", 0)]
    assert picked(comparison)[:2] == ["Dead-lettered", "Failed attempts"]
    counts = comparison.to_dataframe()[["failed_attempts", "dead_lettered", "missing"]]
    assert counts.to_numpy().tolist() == [[2, 1, 1], [0, 0, 0]]
    assert not {"Failed attempts", "Dead-lettered"} & table(compared(calm)).keys()


def test_a_deadline_has_a_row_with_the_share_on_time():
    comparison = compared(simulated("a", workload(1, 1, 1), 1)).with_goal(deadline=2.5)
    assert picked(comparison)[0] == "Done within 2.5 s"
    assert cells(comparison, "Done within 2.5 s") == [("66.6%", pytest.approx(2 / 3))]


def test_a_run_that_sheds_load_has_times_except_for_a_class_that_never_started():
    tasks = workload({"cost": 2, "task_class": "x"}, {"cost": 3, "task_class": "y"})
    about = {"queue_arguments": {"jobs": {"x-max-length": 1}}}
    comparison = compared(simulated("a", tasks, lost=1, about=about))
    assert cells(comparison, "Total time") == [("2.00 s", 2)]
    assert cells(comparison, "Median wait, x tasks") == [("0 s", 0)]
    assert cells(comparison, "Median wait, y tasks") == [("–", None)]


def test_a_worker_that_holds_several_tasks_has_times_to_finish_but_no_waits():
    attempts = [(number, "Ada", 0, None, 2 * number, [Kind.ACKNOWLEDGED]) for number in (1, 2)]
    comparison = compared(scripted("a", workload(1, 1), attempts, modes={"Ada": "foreign"}))
    assert cells(comparison, "Median wait") == [("–", None)]
    assert cells(comparison, "Average time to finish") == [("3.0 s", 3)]


def test_a_fixed_teams_summary_has_no_rows_for_a_scaler():
    tasks = workload(1, 1)
    assert "Peak workers" not in picked(compared(simulated("a", tasks, 1), simulated("b", tasks, 2)))
