"""Numbers are put into words with the unit that suits them, and users' text stays text in a spreadsheet."""

import csv

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from support.commands.terminal import ROOT

from labkit.base import words
from labkit.tools.diagnosis.sample_file import SampleFile

UNITS = {"ms": 0.001, "s": 1, "min": 60, "h": 3600, "days": 86_400}


@pytest.mark.parametrize(
    ("seconds", "text"),
    [
        (0, "0 s"), (0.0004, "0 s"), (0.035, "35 ms"), (0.0996, "0.10 s"), (0.55, "0.55 s"), (0.996, "1.0 s"),
        (4.2, "4.2 s"), (4, "4 s"), (13.44, "13.4 s"), (30.0, "30 s"), (99.96, "100 s"), (150.4, "150 s"),
        (630, "10.5 min"), (1800, "30.0 min"), (11_160, "3.1 h"), (48 * 3600, "2.0 days"),
        (4000 * 86_400, "4,000.0 days"),
    ],
)  # fmt: skip
def test_a_duration_has_the_unit_that_suits_it(seconds, text):
    assert words.duration(seconds) == text


def test_a_precise_duration_has_two_decimals_as_long_as_it_is_in_seconds():
    texts = [words.duration(seconds, precise=True) for seconds in (0.02, 0.55, 16.606, 630)]
    assert texts == ["20 ms", "0.55 s", "16.61 s", "10.5 min"]


@settings(derandomize=True)
@given(st.floats(0.01, 1e9))
def test_a_duration_is_within_five_percent_of_its_value(seconds):
    number, unit = words.duration(seconds).split()
    assert float(number.replace(",", "")) * UNITS[unit] == pytest.approx(seconds, rel=0.051)


@pytest.mark.parametrize("text", ["=1+1", "+1", "-1", "@x", "\tx", "\rx", " =1+1", "\n=1", "\t=1", "＝1"])
def test_a_watchs_samples_contain_no_formula(text, tmp_path):
    SampleFile(tmp_path / "samples.csv").add_gap(1, text)
    with (tmp_path / "samples.csv").open(encoding="utf-8", newline="") as file:
        assert [row["problem"] for row in csv.DictReader(file)] == [f"'{text}"]


@pytest.mark.parametrize("text", ["", "Ada", "a=b", " Ada", "1-2"])
def test_other_text_is_written_unchanged(text):
    assert words.csv_text(text) == text


def test_only_one_module_guards_against_formulas():
    sources = {path.name: path.read_text(encoding="utf-8") for path in (ROOT / "labkit").rglob("*.py")}
    assert [name for name, source in sources.items() if '"=", "+", "-", "@"' in source] == ["words.py"]
