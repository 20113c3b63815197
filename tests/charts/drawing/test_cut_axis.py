"""An axis is cut only where a few values dwarf the rest, and the cut is marked."""

import math

import pytest
from hypothesis import given
from hypothesis import strategies as st

from labkit.charts.drawing.chart import Chart
from labkit.charts.drawing.cut_axis import axis_limit, mark_cut

amounts = st.just(0.0) | st.floats(1e-3, 1e6) | st.floats(1, 30)


@pytest.mark.parametrize(
    ("values", "cut"),
    [
        ([], []),
        ([7], []),
        ([1, 12], []),
        ([1, 300], [300]),
        ([0, 0, 5], []),
        ([1, 1.2, 3], []),
        ([1, 1.2, 6], [6]),
        ([1, 1.1, 1.2, 1.3, 6, 70], [6, 70]),
        ([1, 9, 10, 11], []),
        ([1, 2, math.nan, 3], []),
    ],
)
def test_only_values_that_dwarf_the_rest_are_cut(values, cut):
    assert [value for value in values if value > axis_limit(values)] == cut


@given(st.lists(amounts, min_size=1, max_size=8), amounts)
def test_a_cut_keeps_half_of_the_values_whole_and_respects_the_floor(values, floor):
    limit = axis_limit(values, floor)
    cut = [value for value in values if value > limit]
    assert min(floor, max(values)) <= limit <= max(values)
    assert len(cut) <= len(values) / 2
    assert all(value >= 1.2 * limit for value in cut)
    assert limit == axis_limit(reversed(values), floor)


@given(
    st.lists(st.floats(1, 3), min_size=2, max_size=5), st.lists(st.floats(13, 1e6), min_size=1, max_size=2)
)
def test_the_rest_gets_half_of_the_axis_however_large_the_outliers_are(rest, outliers):
    assert 0.5 <= max(rest) / axis_limit(rest + outliers) < 0.8


@pytest.mark.parametrize(("axis", "arrow"), [("x", ">"), ("y", "^")])
def test_the_mark_gives_the_true_value_and_leaves_the_limits_alone(axis, arrow):
    (panel,) = Chart("", "").panels()
    before = panel.axis()
    mark_cut(panel, 5, 7, "48 s", axis=axis, thickness=0.6)
    assert panel.axis() == before
    assert [(text.get_text(), text.get_position()) for text in panel.texts] == [("48 s", (5, 7))]
    assert panel.lines[-1].get_marker() == arrow
