"""A printed comparison gives up its least important rows, or turns its table around, to fit on one screen."""

from dataclasses import replace

import pytest
from bs4 import BeautifulSoup
from support.results import simulated_runs
from support.results.simulated_runs import took

from labkit.results.comparisons.comparison import Comparison
from labkit.results.comparisons.comparison_layout import summary

pytestmark = pytest.mark.quick


def named(comparison, name):
    """Return the comparison with this name, which has {} for a number, for each strategy."""
    return Comparison(
        tuple(replace(result, name=name.format(index)) for index, result in enumerate(comparison))
    )


def table_lines(text):
    return text.split("\n\n")[-1].splitlines()[:-1]


def headings(text):
    return [line.split("  ")[0] for line in table_lines(text)[2:]]


def with_warning(lines, *times):
    """Return a comparison with three key rows, whose verdict starts with a warning of this many lines."""
    warning = " ".join(["w" * 79] * lines)
    first, *others = took(*times, bound=2.0, about={"caveats": [warning]})
    return Comparison((replace(first, lost=1), *others))


def test_an_empty_comparison_is_only_a_headline():
    empty = Comparison(())
    assert str(empty) == f"{empty.headline}."


def test_a_summary_is_the_headline_the_details_the_table_and_a_hint():
    headline, details, table = summary(took(2.0, 30.0).verdict, hint="Add --all.").split("\n\n")
    assert f"{headline} {details}" == took(2.0, 30.0).text
    head, rule, total, hint = table.splitlines()
    assert head.split() == ["Strategy", "a", "b"]
    assert total.startswith("Total time ")
    assert head.index("b") == total.rindex("s") == len(rule) - 1
    assert hint == "Add --all."


@pytest.mark.parametrize(("strategies", "limit"), [(6, 30), (7, 32), (8, 34)])
def test_the_least_important_row_gives_way_when_the_screen_is_full(strategies, limit):
    times = range(2, 2 + strategies)
    full = str(with_warning(limit - 10, *times))
    overfull = str(with_warning(limit - 9, *times))
    assert len(full.splitlines()) == len(overfull.splitlines()) == limit
    assert headings(full) == ["Lost", "Total time", "Over the ideal"]
    assert headings(overfull) == ["Lost", "Total time"]


def test_the_most_important_row_stays_even_if_there_is_no_room():
    assert headings(str(with_warning(30, 2.0, 3.0))) == ["Lost"]


def test_a_wider_terminal_leaves_room_for_more_rows():
    verdict = with_warning(22, 2.0, 3.0).verdict
    assert headings(summary(verdict)) == ["Lost"]
    assert headings(summary(verdict, 160)) == ["Lost", "Total time", "Over the ideal"]


@pytest.mark.parametrize(("width", "text_width"), [(1, 20), (20, 20), (40, 40)])
def test_a_narrow_summary_keeps_every_row_and_continues_in_further_tables(width, text_width):
    comparison = named(simulated_runs.uneven(), "one-by-one {}")
    headline, details, *tables = summary(comparison.verdict, width, "x " * 50).split("\n\n")
    assert max(map(len, f"{headline}\n{details}".splitlines())) in range(text_width - 3, text_width + 1)
    assert f"{headline} {details}".split() == comparison.text.split()
    assert [table.count("Tasks per worker") for table in tables] == [1, 1]
    assert max(len(line) for line in tables[-1].splitlines() if line.startswith("x")) == text_width - 1


def test_the_full_table_wraps_its_notes_like_its_verdict():
    notes = [f"Setting {number} had no effect on any of the strategies." for number in range(3)]
    ending = took(2.0, about={"notes": notes}).table(30).split("\n\n")[-1]
    assert ending.splitlines() == ["Setting 2 had no effect on any", "of the strategies."]


@pytest.mark.parametrize(("name", "lines"), [("prefetch 1000", 1), ("prefetch 10000", 2)])
def test_a_long_name_above_a_column_is_folded(name, lines):
    assert len(table_lines(str(named(took(2.0), name)))) == lines + 2


def test_a_name_is_not_folded_at_a_hyphen():
    assert table_lines(str(named(took(2.0), "fair one-by-one")))[1].split() == ["one-by-one"]


@pytest.mark.parametrize(("name", "lines"), [("n" * 42 + " {}", 1), ("n" * 43 + " {}", 2)])
def test_a_strategy_with_a_line_of_its_own_has_room_for_a_long_name(name, lines):
    head, _, *rows = table_lines(str(named(took(2.0, 3.0, 4.0, 5.0, 6.0), name)))
    assert head.split() == ["Strategy", "Total", "time"]
    assert len(rows) == 5 * lines
    assert [row.split()[-2] for row in rows[::lines]] == ["2.00", "3.00", "4.00", "5.00", "6.00"]


def test_names_and_headings_are_folded_to_fit_several_measures_on_a_line():
    comparison = named(simulated_runs.flood(), "our workers with a pool of 8 and prefetch 16, v{}")
    lines = table_lines(str(Comparison(comparison.results * 2)))
    assert "busiest" in lines[2] and "customer" in lines[3]
    assert [line[:16].strip() for line in lines[5:8]] == [
        "our workers with",
        "a pool of 8 and",
        "prefetch 16, v0",
    ]
    assert "3.00 s" in lines[5]


def test_a_simulated_comparison_says_so_in_the_corner_of_each_table():
    comparison = took(2.0, about={"simulated": True})
    page = BeautifulSoup(comparison._repr_html_(), "html.parser")
    assert table_lines(str(comparison))[0].startswith("Strategy (simulated)  ")
    assert [table.th.text for table in page("table")] == ["Strategy (simulated)"] * 2


def test_a_notebook_folds_the_notes_away_but_puts_a_warning_above_the_table():
    notes = [f"Setting <{number}> had no effect." for number in range(4)]
    comparison = took(2.0, 3.0, about={"notes": notes, "caveats": ["It set no <prefetch>."]})
    page = BeautifulSoup(comparison._repr_html_(), "html.parser")
    assert page.table.find_previous_sibling().text == comparison.text
    assert page.summary.text == "The full table, and what its rows mean"
    assert page.details.text.count("".join(notes[2:])) == 1
    assert [paragraph.text for paragraph in page.details("p")] == notes[2:]
