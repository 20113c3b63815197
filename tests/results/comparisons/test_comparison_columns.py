"""What a comparison hands to programs: its attributes, the columns of its DataFrame, and its saved folder."""

import copy
from dataclasses import replace

import pytest
from IPython.lib.pretty import pretty
from support.results.simulated_runs import scripted, simulated, took, workload

from labkit.errors import SavedRunError
from labkit.ledger import Kind
from labkit.results.comparisons.comparison import Comparison
from labkit.results.comparisons.comparison_folder import listed_runs, run_file
from labkit.results.comparisons.comparison_records import columns_of

pytestmark = pytest.mark.quick


def record(result):
    columns = columns_of(Comparison((result,)).verdict)
    return {name: column(result) for name, column in columns.items()}


def with_keys(*specs, focus="time"):
    tasks = workload(*({"key": key, "cost": cost} for key, cost in specs))
    return simulated("a", tasks, 1, about={"focus": focus})


@pytest.mark.parametrize(
    ("comparison", "text"),
    [
        (Comparison(()), "<Comparison of nothing>"),
        (took(1.0, 2.0, 3.0), "<Comparison of 'a', 'b' and 'c'>"),
        (took(1.0, 2.0, 3.0, 4.0), "<Comparison of 'a', 'b' and 2 more>"),
        (took(1.0, about={"simulated": True}), "<Comparison of 'a', simulated>"),
    ],
)
def test_a_comparison_is_represented_by_its_first_names(comparison, text):
    assert repr(comparison) == text


def test_ipython_prints_the_summary_unless_the_comparison_is_inside_something_else():
    comparison = took(2.0, 3.0)
    assert pretty(comparison) == str(comparison)
    assert pretty([comparison]) == repr([comparison])


def test_a_comparison_knows_how_it_ran_and_cannot_be_changed():
    comparison = took(2.0, 3.0, about={"in_turn": "They share a port.", "speed_up": 4})
    assert (len(comparison), comparison.in_turn, comparison.speed_up) == (2, "They share a port.", 4)
    assert comparison.baseline is comparison[0]
    with pytest.raises(AttributeError):
        comparison.results = ()


def test_a_copy_works_out_its_own_verdict():
    comparison = took(2.0, 3.0)
    verdict = comparison.verdict
    assert copy.copy(comparison).verdict is not verdict
    assert copy.copy(comparison).winners == comparison.winners


def test_an_empty_comparison_says_that_it_has_no_strategy():
    with pytest.raises(KeyError, match=r"There is no strategy named 'a'\. This comparison has none\."):
        Comparison(())["a"]


def test_counts_are_integers_and_flags_are_booleans():
    frame = took(2.0, about={"simulated": True}).to_dataframe()
    assert set(frame.select_dtypes("integer")) == {
        *("done", "published", "lost", "stranded", "redelivered", "done_twice", "out_of_order"),
        *("workers", "peak_workers", "interrupted", "missing", "dead_lettered", "failed_attempts", "looping"),
    }
    assert set(frame.select_dtypes("bool")) == {"winner", "simulated"}
    assert set(frame.select_dtypes(exclude=["integer", "bool", "float64"])) == {"strategy", "workload"}
    assert frame.loc[0, ["simulated", "workload"]].tolist() == [True, "6 tasks"]


def test_a_frame_of_tasks_starts_with_the_strategy_and_ends_with_the_speed_up():
    frame = took(2.0, 3.0, name="twin", about={"speed_up": 4}).to_dataframe("task")
    assert (frame.columns[0], frame.columns[-1]) == ("strategy", "speed_up")
    assert frame.groupby("strategy").size().tolist() == [6, 6]
    assert (frame["speed_up"].dtype, set(frame["speed_up"])) == ("float64", {4})


def test_an_unknown_kind_of_row_is_refused():
    with pytest.raises(ValueError, match=r"^per can't be 'worker'\.\n.*: strategy, task, delivery"):
        took(2.0).to_dataframe("worker")


def test_the_csv_file_is_utf_8_without_blank_lines(tmp_path):
    path = took(2.0, name="café").to_csv(str(tmp_path / "table.csv"))
    _, row, end = path.read_bytes().split(b"\r\n")
    assert (row.split(b",")[0], end) == ("café".encode(), b"")


def test_every_statistic_has_a_column_for_waiting_and_one_for_finishing():
    row = record(simulated("a", workload(*[1] * 99, 101), 1))
    statistics = ("mean", "median", "95_percent", "99_percent", "longest")
    assert [row[f"waiting_{name}_seconds"] for name in statistics] == [49.5, 49.5, 94, 98, 99]
    assert [row[f"finish_{name}_seconds"] for name in statistics] == [51.5, 50.5, 95, 99, 200]
    assert list(row.items())[-7:-4] == [("worker_seconds", 200), ("peak_workers", 1), ("interrupted", 0)]
    assert row["workload"] == ""
    assert "simulated" not in row


def test_an_incomplete_run_has_the_times_of_its_finished_tasks():
    row = record(simulated("a", workload(1, 1, 1), 1, speeds=[1], lost=1))
    assert (row["missing"], row["makespan_seconds"], row["waiting_median_seconds"]) == (1, 2, 0.5)
    assert (row["finish_mean_seconds"], row["finish_95_percent_seconds"]) == (1.5, 2)
    assert row["ratio_to_greedy"] is None


def test_waits_are_missing_if_no_task_started_or_if_the_starts_are_hidden():
    attempts = [(number, "Ada", 0, None, 2 * number, [Kind.ACKNOWLEDGED]) for number in (1, 2)]
    hidden = record(scripted("a", workload(1, 1), attempts, modes={"Ada": "foreign"}))
    for row in (hidden, record(scripted("a", workload(1), []))):
        assert {value for name, value in row.items() if name.startswith("waiting_")} == {None}
    assert hidden["finish_mean_seconds"] == 3


def test_a_class_that_was_dropped_has_no_times():
    tasks = workload({"cost": 2, "task_class": "x"}, {"cost": 3, "task_class": "y"})
    row = record(simulated("a", tasks, lost=1, about={"queue_arguments": {"jobs": {"x-max-length": 1}}}))
    assert (row["class_x_finish_mean_seconds"], row["class_y_finish_mean_seconds"]) == (2, None)


def test_only_the_first_fifty_classes_have_columns():
    result = scripted("a", workload(*({"task_class": str(number)} for number in range(1, 52))), [])
    row = record(result)
    assert "class_50_waiting_mean_seconds" in row
    assert "class_51_waiting_mean_seconds" not in row


@pytest.mark.parametrize(
    ("result", "busiest", "others"),
    [
        (with_keys(("a", 1), ("a", 1), ("b", 3)), 5, 2),
        (with_keys(("a", 1), ("a", 1), ("b", 3), focus="key"), 2, 5),
        (with_keys(("a", 2), ("b", 1), ("b", 1)), 4, 2),
    ],
    ids=["most work", "as in the verdict", "most tasks in a tie"],
)
def test_the_busiest_key_has_the_most_work_unless_the_verdict_is_about_keys(result, busiest, others):
    row = record(result)
    assert (row["busiest_key_finish_longest_seconds"], row["other_keys_finish_longest_seconds"]) == (
        busiest,
        others,
    )


def test_a_single_key_or_no_result_has_no_columns_for_keys():
    for columns in (record(with_keys(("a", 1))), columns_of(Comparison(()).verdict)):
        assert not [name for name in columns if "key" in name]


def saved(folder, *results, ratios="0.5,2"):
    rows = [f"{result.name},{ratios}" for result in results]
    table = "\n".join(["strategy,ratio_to_greedy,ratio_to_lower_bound", *rows])
    (folder / "comparison.csv").write_text(table, "utf-8")
    for position, result in enumerate(results, 1):
        result.run.save(folder / run_file(position, result.name))
    return folder


def test_a_saved_comparison_takes_its_names_from_the_table(tmp_path):
    first, second = took(2.0, 3.0)
    loaded = Comparison.load(str(saved(tmp_path, replace(first, name="Fair!"), second)))
    assert [(result.name, result.makespan) for result in loaded] == [("Fair!", 2), ("b", 3)]
    assert [path.name for path in listed_runs(tmp_path)] == ["1-fair.jsonl", "2-b.jsonl"]


@pytest.mark.parametrize(
    ("speeds", "ratios", "ideal"), [(None, "0.5,2", (8, 2)), (None, "0,0", (0, 0)), ([1], "0.5,2", (4, 4))]
)
def test_the_ideal_times_come_from_the_table_only_if_the_run_has_none(speeds, ratios, ideal, tmp_path):
    (result,) = Comparison.load(saved(tmp_path, simulated("a", workload(4), 1, speeds=speeds), ratios=ratios))
    assert (result.greedy, result.bound) == ideal


def test_a_run_from_the_first_playground_is_found_by_its_position(tmp_path):
    saved(tmp_path, *took(2.0))
    path = (tmp_path / "1-a.jsonl").rename(tmp_path / "1.jsonl")
    assert listed_runs(tmp_path) == [path]


def test_a_missing_run_or_table_is_named(tmp_path):
    with pytest.raises(SavedRunError, match=r"has no comparison\.csv") as caught:
        Comparison.load(tmp_path)
    assert "comparison" in caught.value.do

    path = saved(tmp_path, *took(2.0)) / "1-a.jsonl"
    path.unlink()
    with pytest.raises(SavedRunError) as caught:
        Comparison.load(tmp_path)
    assert caught.value.what == f"{path} is missing, although comparison.csv lists its strategy."
    assert caught.value.do == "Restore the file, or open the remaining runs with Run.load()."
    assert listed_runs(tmp_path) == []
