"""A comparison as a table in a terminal, in a notebook and in a CSV file."""

import csv
from dataclasses import replace

import pytest
from support import simulated_runs
from support.simulated_runs import took

from labkit.results.comparison import Comparison

pytestmark = pytest.mark.quick

RELEASED_COLUMNS = (
    "strategy,done,published,workers,makespan_seconds,ratio_to_greedy,ratio_to_lower_bound,burst_median_seconds,"
    "waiting_median_seconds,waiting_95_percent_seconds,spread_jain,redelivered,done_twice,lost,"
    "throughput_tasks_per_second,"
)


def cells(comparison):
    return {row.heading: row.texts for row in comparison.rows}


def csv_rows(comparison, folder):
    with comparison.to_csv(folder / "table.csv").open(newline="", encoding="utf-8") as file:
        return list(csv.DictReader(file))


def test_the_table_shows_what_the_comparison_is_about():
    classes = cells(simulated_runs.short_behind_long())
    assert classes["Median wait, short tasks"] == ("1.6 s", "0.53 s", "0 s")
    assert classes["p95 wait, long tasks"] == ("2.0 s", "2.2 s", "3.0 s")
    assert classes["Tasks per worker"][2] == "4/4/4/60"
    assert "Out of order" not in classes
    assert cells(simulated_runs.flood())["Median wait, other customers"] == ("1.7 s", "0 s")
    assert cells(simulated_runs.order())["Out of order"] == ("6", "0", "0")


def test_an_incomplete_run_has_no_total_time_wait_or_throughput():
    comparison = simulated_runs.crash()
    table = cells(comparison)
    assert table["Lost"] == ("10", "0", "0")
    assert table["Stranded"] == ("0", "0", "5")
    assert table["Total time"] == ("incomplete", "6.00 s", "incomplete")
    assert table["Median wait"] == ("–", "2.5 s", "–")
    values = {row.heading: row.values for row in comparison.rows}
    assert values["Total time"] == (None, 6.0, None)
    assert values["Throughput"] == (None, 4.0, None)


def test_the_ideal_is_left_out_if_a_run_beat_it_or_a_fault_changed_the_team():
    assert cells(took(3.0, 1.99, 1.0, bound=2.0))["Over the ideal"] == ("50%", "0%", "–")
    joined = took(3.0, bound=2.0)
    joined[0].run.about["faults"] = [{"what": "join", "worker": None, "after": 1.0}]
    assert "Over the ideal" not in cells(joined)


def test_names_and_classes_stay_text():
    first, *others = simulated_runs.short_behind_long(short="<i>{}")
    comparison = Comparison((replace(first, name="<b>fair & square\x1b[2J"), *others))
    page = comparison._repr_html_()
    assert "&lt;b&gt;fair &amp; square" in page
    assert "&lt;i&gt;{} tasks" in page
    assert "<i>" not in page
    assert "\x1b" not in repr(comparison)
    assert "<b>Total time</b>: " in page.split("<details>")[1]


@pytest.mark.parametrize("count", [1, 2, 4, 9])
@pytest.mark.parametrize("width", [80, 110])
def test_the_table_is_never_wider_than_the_terminal(count, width):
    named = replace(took(2.0)[0], name="prefetch 100, automatic ack, published first")
    comparison = Comparison((named,) * count)
    *lines, verdict = comparison.table(width).splitlines()
    assert max(map(len, lines)) <= width
    assert sum(line.count("6 of 6") for line in lines) == count
    assert verdict == comparison.text


def test_a_result_is_found_by_its_index_and_by_its_name():
    comparison = took(2.0, 3.0)
    assert comparison["b"] is comparison[1]
    assert [result.run for result in comparison] == comparison.runs
    with pytest.raises(KeyError, match="'a', 'b'"):
        comparison["prefetch 7"]


def test_the_csv_file_keeps_its_columns_and_adds_the_new_measures(tmp_path):
    rows = csv_rows(simulated_runs.short_behind_long(), tmp_path)
    assert ",".join(rows[0]).startswith(RELEASED_COLUMNS)
    assert [row["class_long_waiting_median_seconds"] for row in rows] == ["1.0", "1.1", "1.5"]
    assert rows[0]["workload"] == "Short tasks behind long ones"
    assert [row["out_of_order"] for row in csv_rows(simulated_runs.order(), tmp_path)] == ["6", "0", "0"]
    assert [row["winner"] for row in csv_rows(simulated_runs.crash(), tmp_path)] == ["0", "1", "0"]
    assert float(csv_rows(simulated_runs.flood(), tmp_path)[1]["other_keys_waiting_median_seconds"]) < 0.1


def test_a_name_in_the_csv_file_is_never_a_formula(tmp_path):
    comparison = Comparison((replace(took(2.0)[0], name="=1+1"),))
    assert csv_rows(comparison, tmp_path)[0]["strategy"] == "'=1+1"
