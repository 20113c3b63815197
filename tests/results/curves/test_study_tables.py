"""A study's numbers as a table for the terminal, as CSV and as DataFrames, for made-up samples."""

import csv
import math
import re
from dataclasses import replace

import numpy as np
import pytest

from labkit.results.curves import tables
from labkit.results.curves.curves import (
    AVERAGE_FINISH,
    AVERAGE_WAIT,
    LOAD,
    OUT_OF_ORDER,
    P95_WAIT,
    TOTAL_TIME,
    TREND,
    WORK,
    Axis,
    Curves,
)

pytestmark = pytest.mark.quick

WAIT = "waiting_mean_seconds"


def study_of(waits, *, labels="ABCD", axis=None, measures=()):
    """Return a study with these waits by value, strategy and perhaps seed. The other ``measures`` are all 0."""
    waits = np.atleast_3d(np.array(waits, dtype=float))
    samples = {name: np.zeros(waits.shape) for name in (*measures, "missing", LOAD, WORK, *TREND)}
    axis = axis or Axis("workers", tuple(range(1, len(waits) + 1)))
    return Curves(axis, tuple(labels[: waits.shape[1]]), AVERAGE_WAIT, {WAIT: waits, **samples})


def cells(study, quantity=AVERAGE_WAIT):
    """Return the cells of each line of the study's table, without the rules."""
    lines = tables.table(study, quantity, 100).splitlines()
    return [re.split(" {2,}", line.strip()) for line in lines if not line.startswith("--")]


def csv_rows(study):
    return list(csv.DictReader(tables.as_csv(study).splitlines()))


@pytest.mark.parametrize(
    ("quantity", "value", "heading", "size"),
    [
        (AVERAGE_WAIT, 0, "Average wait in milliseconds", 0.001),
        (AVERAGE_WAIT, 4.9, "Average wait in milliseconds", 0.001),
        (P95_WAIT, 5, "95th-percentile wait in seconds", 1),
        (AVERAGE_FINISH, 299, "Average time to finish in seconds", 1),
        (TOTAL_TIME, 300, "Total time in minutes", 60),
        (TOTAL_TIME, 17_999, "Total time in minutes", 60),
        (TOTAL_TIME, 18_000, "Total time in hours", 3600),
        (OUT_OF_ORDER, 18_000, "Number of tasks out of order", 1),
    ],
)
def test_a_unit_is_used_from_five_of_it_upward(quantity, value, heading, size):
    assert tables.unit_for(quantity, value) == (heading, size)


def test_the_table_has_a_row_for_each_value_and_uses_the_unit_of_the_median():
    assert cells(study_of([[6, 600], [1200, 900], [math.nan, math.nan]])) == [
        ["Average wait in minutes:"],
        ["Workers", "A", "B"],
        ["1", "0.100*", "10.0"],
        ["2", "20.0", "15.0*"],
        ["3", "–", "–"],
        ["* wins"],
    ]


def test_a_table_without_any_values_or_marks_has_no_legend():
    table = tables.table(study_of([[math.nan]]), AVERAGE_WAIT, 100)
    assert table.startswith("Average wait in milliseconds:\n")
    assert table.endswith("–")


@pytest.mark.parametrize(
    ("seconds", "shown"),
    [(0, "0"), (0.01234, "0.012"), (1, "1.00"), (10.26, "10.3"), (100, "100"), (1234.4, "1,234")],
)
def test_a_number_has_about_three_digits(seconds, shown):
    assert cells(study_of([[seconds], [20], [20]]))[2] == ["1", shown]


def test_several_seeds_add_an_interval_unless_they_all_agree():
    heading, _, row, _ = cells(study_of([[[99, 101], [20, 20]]]))
    assert heading == ["Average wait in seconds, with 95% confidence intervals:"]
    assert row == ["1", "100 (88.1–114)", "20.0*"]


def test_the_legend_explains_each_mark_and_only_the_deciding_measure_has_a_winner():
    study = study_of([[10, 20, 30, 40]], measures=["out_of_order"])
    study.samples[LOAD][0, [1, 3]] = 1
    study.samples["missing"][0, 2:] = 1
    assert cells(study)[2:] == [
        ["1", "10.0*", "20.0+", "30.0!", "40.0+!"],
        ["* wins", "+ backlog still growing", "! some tasks weren't done"],
    ]
    assert cells(study, OUT_OF_ORDER)[2] == ["1", "0", "0+", "0!", "0+!"]


def test_without_a_varied_setting_each_strategy_gets_a_line():
    study = study_of([[10, 20]], labels=["two\nlines", "B"], axis=Axis())
    assert tables.table(study, AVERAGE_WAIT, 100).splitlines()[1:] == [
        "two lines  10.0*",
        "B          20.0",
        "* wins",
    ]


@pytest.mark.parametrize(("width", "groups"), [(33, ["ABCD"]), (32, ["ABC", "D"]), (21, ["AB", "CD"])])
def test_strategies_that_do_not_fit_continue_in_another_table(width, groups):
    text = tables.table(study_of([[10, 10, 10, 10]]), AVERAGE_WAIT, width)
    parts = text.partition(":\n")[2].split("\n\n")
    assert [part.splitlines()[0].split() for part in parts] == [["Workers", *group] for group in groups]


def test_a_narrow_terminal_gets_a_table_for_each_strategy_and_a_wrapped_heading_and_legend():
    study = study_of([[10, 20]])
    study.samples["missing"][0, 1] = 1
    lines = tables.table(study, AVERAGE_WAIT, 16).splitlines()
    assert max(map(len, lines)) <= 16
    assert [line.split()[1:] for line in lines if line.startswith("Workers")] == [["A"], ["B"]]


@pytest.mark.parametrize(
    ("label", "lines"),
    [
        ("random round-robin", ["random round-robin"]),
        ("shuffle round-robin", ["shuffle", "round-robin"]),
    ],
)
def test_a_long_name_wraps_between_words(label, lines):
    _, *heads, _ = cells(study_of([[10]], labels=[label]))
    assert [head[-1] for head in heads] == lines


def test_the_csv_has_the_cost_columns_last_and_the_varied_setting_only_once():
    costs = ["worker_seconds", "peak_workers", "interrupted"]
    (row,) = csv_rows(study_of([[1]], measures=[*costs, "workers"]))

    def with_bounds(*measures):
        return [name + suffix for name in measures for suffix in ("", "_low", "_high")]

    flags = ["winner", "settles", "seeds", "simulated"]
    assert list(row) == ["workers", "strategy", *with_bounds(WAIT, "missing"), *flags, *with_bounds(*costs)]


def test_the_csv_says_who_wins_and_leaves_out_what_is_unknown():
    study = replace(study_of([[1, 2, 3]], labels=["=1+1", "B", "C"], axis=Axis()), simulated=False)
    study.samples[LOAD][0, 1] = 1
    study.samples["missing"][0, 2] = 2
    assert tables.as_csv(study).splitlines()[1:] == [
        "'=1+1,1,,,0,,,1,1,1,0",
        "B,2,,,0,,,0,0,1,0",
        "C,3,,,2,,,0,,1,0",
    ]


def test_the_csv_rounds_measures_to_microseconds_but_keeps_the_setting_exact():
    (row,) = csv_rows(study_of([[1234.12345678]], axis=Axis("latency", (0.00012345678,))))
    assert (row["latency"], row[WAIT]) == ("0.00012345678", "1234.123457")


@pytest.mark.parametrize(
    ("axis", "dtype"), [(Axis("prefetch", (1, 2)), "int64"), (Axis("spread", (1, 1.5)), "float64")]
)
def test_the_frame_of_points_has_the_rows_of_the_csv(axis, dtype):
    study = study_of([[[1, 3], [2, 6]], [[8, 8], [4, 4]]], axis=axis)
    study.samples["missing"][0, 1] = 1
    frame = tables.point_frame(study)
    assert list(frame) == list(csv_rows(study)[0])
    assert frame[WAIT].tolist() == [2, 4, 8, 4]
    assert frame.winner.tolist() == [True, False, False, True]
    assert frame.settles.isna().tolist() == [False, True, False, False]
    columns = [axis.name, "strategy", WAIT, "winner", "settles", "seeds", "simulated"]
    dtypes = [dtype, "str", "float64", "bool", "boolean", "int64", "bool"]
    assert frame.dtypes[columns].astype(str).tolist() == dtypes


def test_the_frame_of_seeds_has_every_sample_and_whole_numbers_for_counts():
    study = study_of([[[1, 2], [3, 4]], [[5, 6], [7, 8]]], axis=Axis("prefetch", (10, 20)), measures=["lost"])
    frame = tables.seed_frame(study)
    assert frame.to_dict("list") == {
        "prefetch": [10] * 4 + [20] * 4,
        "strategy": list("AABBAABB"),
        "seed": [1, 2] * 4,
        WAIT: [1, 2, 3, 4, 5, 6, 7, 8],
        "lost": [0] * 8,
        "missing": [0] * 8,
    }
    assert frame.dtypes.astype(str).tolist() == ["int64", "str", "int64", "float64", "int64", "int64"]


def test_a_study_of_seeds_alone_has_no_column_for_a_setting():
    assert list(tables.seed_frame(study_of([[1]], axis=Axis()))) == ["strategy", "seed", WAIT, "missing"]


def test_a_single_point_has_a_frame_too():
    assert tables.point_frame(study_of([[2]]))[WAIT].tolist() == [2]
