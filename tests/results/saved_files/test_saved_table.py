"""The table of a saved comparison is read as a spreadsheet saves it, or refused with the reason."""

import math

import pytest
from support.base.error_messages import explains
from support.results.simulated_runs import simulated, workload

from labkit.compare import Comparison
from labkit.errors import SavedRunError
from labkit.results.comparisons.comparison_folder import listed_runs, run_file
from labkit.results.saved_files.saved_table import number, read_rows

pytestmark = pytest.mark.quick


@pytest.mark.parametrize("separator", [",", ";", "\t"])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "cp1252"])
def test_separators_encodings_blank_lines_and_protected_formulas(separator, encoding, tmp_path):
    path = tmp_path / "table.csv"
    text = 'strategy|done\r\n\r\ncafé €|1\r\n\'=1+1|2\r\n"a\r\n,,,;;;b"|3\r\n'.replace("|", separator)
    path.write_bytes(text.encode(encoding))
    rows = read_rows(path, "study")
    assert [(row["strategy"], row["done"]) for row in rows] == [
        ("café €", "1"),
        ("=1+1", "2"),
        ("a\r\n,,,;;;b", "3"),
    ]


def test_a_number_may_have_a_decimal_comma_or_be_missing():
    assert (number("1,5"), number("2.25")) == (1.5, 2.25)
    assert math.isnan(number(""))


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("strategy,done\n", "is damaged: it doesn't list any strategies."),
        ("name,done\na,1\n", "is damaged: it doesn't list any strategies."),
        ("strategy,done\na,1\nb\n", "is damaged: row 3 doesn't have 2 columns."),
        ("strategy\n" + "x" * 1_000_000, "is damaged: field larger than field limit"),
        (None, "has no table.csv."),
    ],
    ids=["empty", "other columns", "short row", "not a table", "missing"],
)
def test_a_table_that_cannot_be_read_is_refused_with_the_reason(text, problem, tmp_path):
    path = tmp_path / "table.csv"
    if text is not None:
        path.write_text(text, "utf-8")
    with pytest.raises(SavedRunError) as caught:
        read_rows(path, "study")
    assert explains(caught.value)
    assert caught.value.what.startswith(f"{path if text else tmp_path} {problem}")
    assert "study" in caught.value.do


def test_a_folder_that_does_not_exist_is_named(tmp_path):
    with pytest.raises(SavedRunError, match="typo isn't a folder"):
        read_rows(tmp_path / "typo" / "table.csv", "study")
    assert listed_runs(tmp_path / "typo") == []


@pytest.mark.parametrize(
    ("label", "name"),
    [
        ("Prefetch 1, Quorum!", "2-prefetch-1-quorum.jsonl"),
        ("日本", "2-run.jsonl"),
        ("x" * 81, f"2-{'x' * 80}.jsonl"),
    ],
)
def test_a_runs_file_is_named_after_its_strategy(label, name):
    assert run_file(2, label) == name


@pytest.mark.parametrize(("length", "is_found"), [(80, False), (81, True)])
def test_only_a_shortened_name_may_stand_for_a_longer_file_name(length, is_found, tmp_path):
    (tmp_path / "comparison.csv").write_text(f"strategy\n{'x' * length}\n", "utf-8")
    path = tmp_path / f"1-{'x' * 81}.jsonl"
    path.touch()
    assert listed_runs(tmp_path) == ([path] if is_found else [])


def test_a_run_without_its_workers_speeds_gets_its_ideal_times_from_the_table(tmp_path):
    simulated("a", workload(1, 2), 1).run.save(tmp_path / "1-a.jsonl")
    table = tmp_path / "comparison.csv"
    table.write_text("strategy,ratio_to_greedy,ratio_to_lower_bound\na,1.5,\n", "utf-8")
    (result,) = Comparison.load(tmp_path)
    assert (result.greedy, result.bound) == (2, 0)

    table.write_text("strategy,ratio_to_greedy\na,fast\n", "utf-8")
    with pytest.raises(SavedRunError, match=r"comparison\.csv is damaged.*'fast'") as caught:
        Comparison.load(tmp_path)
    assert "save the comparison again" in caught.value.do
