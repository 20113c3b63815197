"""A comparison as a table in a terminal, in a notebook and in a CSV file."""

import csv
from dataclasses import replace

import pytest
from bs4 import BeautifulSoup
from support.project.releases import ROOT
from support.results import simulated_runs
from support.results.simulated_runs import scripted, simulated, took, workload

from labkit.ledger import Kind
from labkit.results.comparisons.comparison import Comparison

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


def test_an_incomplete_run_has_the_total_time_and_throughput_of_its_finished_tasks():
    comparison = simulated_runs.crash()
    table = cells(comparison)
    assert table["Lost"] == ("10", "0", "0")
    assert table["Stranded"] == ("0", "0", "5")
    assert table["Total time"] == ("4.00 s", "6.00 s", "5.00 s")
    values = {row.heading: row.values for row in comparison.rows}
    assert values["Total time"] == (4.0, 6.0, 5.0)
    assert values["Throughput"] == (14 / 4, 24 / 6, 19 / 5)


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
    assert "\x1b" not in f"{comparison} {comparison!r}"
    assert "<b>Total time</b>: " in page.split("<details>")[1]


@pytest.mark.parametrize("count", [1, 2, 4, 9])
@pytest.mark.parametrize("width", [80, 110])
def test_the_table_is_never_wider_than_the_terminal(count, width):
    named = replace(took(2.0)[0], name="prefetch 100, automatic ack, published first")
    comparison = Comparison((named,) * count)
    lines = comparison.table(width).splitlines()
    assert max(map(len, lines)) <= width
    assert sum(line.count("6 of 6") for line in lines) == count
    assert " ".join(filter(None, lines)).startswith(comparison.text)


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


@pytest.mark.parametrize("start", [*"=+-@\t\r", " ="])
def test_a_name_in_the_csv_file_is_never_a_formula(start, tmp_path):
    comparison = Comparison((replace(took(2.0)[0], name=f"{start}1+1"),))
    assert csv_rows(comparison, tmp_path)[0]["strategy"] == f"'{start}1+1"


def test_every_row_of_the_table_has_its_number_and_its_meaning():
    comparison = simulated_runs.uneven()
    assert {row.heading: (row.texts[0], round(row.values[0], 3)) for row in comparison.rows} == {
        "Done": ("16 of 16", 16),
        "Lost": ("0", 0),
        "Total time": ("8.00 s", 8),
        "Median wait": ("1.0 s", 1),
        "p95 wait": ("6.0 s", 6),
        "Longest wait": ("6.0 s", 6),
        "Average time to finish": ("3.0 s", 3),
        "p95 time to finish": ("8.0 s", 8),
        "Worker-seconds": ("32", 32),
        "Peak workers": ("4", 4),
        "Interrupted": ("0", 0),
        "Tasks per worker": ("4/4/4/4", 4),
        "Load balance": ("0.69", 0.692),
        "Redelivered": ("0", 0),
        "Done twice": ("0", 0),
        "Throughput": ("2.0/s", 2),
    }
    assert cells(comparison).keys() - comparison.meanings.keys() == {"Lost", "Redelivered"}


def test_the_meanings_are_those_in_the_manual():
    manual = " ".join((ROOT / "docs" / "reference" / "results.md").read_text("utf-8").split())
    burst = workload(1.0, 1.0, {"cost": 1.0, "delay": 20.0}, 1.0)
    handed_over = scripted("a", workload(1.0), [], [(0, Kind.HANDED_OVER, 1, None)])
    comparisons = [simulated_runs.crash(), simulated_runs.order(), Comparison((handed_over,))]
    comparisons.append(Comparison((simulated("a", burst, 1, speeds=[1]),)))
    meanings = {
        heading: meaning for comparison in comparisons for heading, meaning in comparison.meanings.items()
    }
    assert meanings.keys() > {"Stranded", "Unknown", "Out of order", "Time per burst", "Over the ideal"}
    for heading, meaning in meanings.items():
        assert f"| {heading} | {meaning[0].upper()}{meaning[1:]}." in manual


@pytest.mark.parametrize(
    ("tasks", "workers", "text"), [(11, 5, "3/2/2/2/2"), (12, 6, "2 each"), (13, 6, "2 to 3")]
)
def test_large_teams_are_summarized(tasks, workers, text):
    costs = workload(*[1.0] * tasks)
    table = cells(Comparison((simulated("a", costs, workers), simulated("b", costs, 1))))
    assert table["Tasks per worker"][0] == text
    assert table["Workers"] == (str(workers), "1")


@pytest.mark.parametrize(
    ("seconds", "speed_up", "total", "throughput"),
    [
        (0.06, 1, "60 ms", "100/s"),
        (60, 1, "60.00 s", "0.1/s"),
        (3, 2, "6.00 s", "1.0/s"),
        (6, 2, "12.00 s", "30.0/min"),
        (6, 100, "10.0 min", "36.0/h"),
    ],
)
def test_totals_and_rates_use_units_that_suit_the_workload(seconds, speed_up, total, throughput):
    table = cells(took(seconds, about={"speed_up": speed_up}))
    assert table["Total time"] == (total,)
    assert table["Throughput"] == (throughput,)


@pytest.mark.parametrize(
    ("classes", "shown"), [("abcd", ["a", "other", "b", "c", "d"]), ("abcde", ["a", "other"])]
)
def test_many_classes_are_contrasted_with_the_favored_one(classes, shown):
    tasks = workload(*({"cost": cost, "task_class": label} for cost, label in enumerate(classes, 1)))
    headings = [
        heading
        for heading in cells(Comparison((simulated("a", tasks),)))
        if heading.startswith("Median wait,")
    ]
    assert headings == [f"Median wait, {label} tasks" for label in shown]


def test_every_column_of_the_csv_file_has_its_number(tmp_path):
    specs = [(2.0, "a", 0), (1.0, "a", 0), (1.0, "b", 20), (4.0, "a", 0)]
    tasks = workload(
        *({"cost": cost, "key": key, "task_class": "x", "delay": delay} for cost, key, delay in specs)
    )
    result = simulated("one", tasks, 2, speeds=[1, 1], assign=lambda index, task: int(index == 1))
    (row,) = csv_rows(Comparison((result,)), tmp_path)
    released = {
        "strategy": "one",
        "done": "4",
        "published": "4",
        "workers": "2",
        "makespan_seconds": "25.0",
        "ratio_to_greedy": "1.041667",
        "ratio_to_lower_bound": "1.041667",
        "burst_median_seconds": "3.5",
        "waiting_median_seconds": "0.0",
        "waiting_95_percent_seconds": "1.0",
        "spread_jain": "0.64",
        "redelivered": "0",
        "done_twice": "0",
        "lost": "0",
        "throughput_tasks_per_second": "0.16",
        "stranded": "0",
        "out_of_order": "1",
        "winner": "1",
        "class_x_waiting_median_seconds": "0.0",
        "class_x_waiting_95_percent_seconds": "1.0",
        "other_keys_waiting_median_seconds": "0.0",
        "other_keys_waiting_95_percent_seconds": "0.0",
        "busiest_key_waiting_median_seconds": "0.0",
        "busiest_key_waiting_95_percent_seconds": "1.0",
        "workload": "4 tasks",
        "waiting_longest_seconds": "1.0",
        "finish_95_percent_seconds": "5.0",
        "finish_mean_seconds": "2.25",
        "finish_longest_seconds": "5.0",
        "speed_up": "1.0",
    }
    assert [*row.items()][: len(released)] == [*released.items()]
    assert (row["waiting_mean_seconds"], row["busiest_key_finish_mean_seconds"]) == ("0.25", "2.666667")
    plain = csv_rows(took(2.0), tmp_path)[0]
    assert (plain["out_of_order"], plain["burst_median_seconds"], plain["ratio_to_greedy"]) == ("", "", "")


def test_a_table_lists_strategies_side_by_side_while_they_fit():
    comparison = took(2.0, 3.0, 4.0)
    whole = comparison.table(200).split("\n\n")[-1]
    header, rule, done = whole.splitlines()[:3]
    assert header.split() == ["Strategy", "a", "b", "c"]
    assert done.startswith("Done ")
    assert header.endswith("c") and len(header) == len(rule)
    assert comparison.table(len(rule)).endswith(whole)
    assert comparison.table().endswith(whole)
    headline, _, *tables = comparison.table(len(rule) - 1).split("\n\n")
    assert [table.splitlines()[0].split()[1:] for table in tables] == [["a", "b"], ["c"]]
    assert comparison.table(1).count("Strategy") == 3
    assert headline.split() == f"{comparison.headline}.".split()


def test_a_notebook_shows_the_same_table_verdict_and_meanings():
    comparison = took(2.0, 3.0)
    page = BeautifulSoup(comparison._repr_html_(), "html.parser")
    summary, full = (
        [[cell.text for cell in row.find_all(["th", "td"])] for row in table("tr")] for table in page("table")
    )
    assert summary == [["Strategy", "a", "b"], ["Total time", "2.00 s", "3.00 s"]]
    assert full == [["Strategy", "a", "b"], *([row.heading, *row.texts] for row in comparison.rows)]
    assert page.table.find_next_sibling().text == comparison.text
    meanings = [f"{heading}: {meaning}" for heading, meaning in comparison.meanings.items()]
    assert page.details.text == page.summary.text + page.details.table.text + "".join(meanings)


def test_an_empty_comparison_has_no_baseline():
    empty = Comparison(())
    assert (empty.baseline, empty.speed_up, empty.title, empty.focus, empty.winners) == (
        None,
        1,
        "0 tasks",
        "time",
        [],
    )


def test_all_strategies_share_one_unit_of_throughput():
    comparison = took(2.0, 6.0, about={"speed_up": 2})
    assert cells(comparison)["Throughput"] == ("90.0/min", "30.0/min")
    assert comparison.meanings["Throughput"] == "tasks finished per minute"
    assert cells(took(6.0, about={"speed_up": 7200}))["Throughput"] == ("0.5/h",)
