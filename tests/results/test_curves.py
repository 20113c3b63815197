"""What a study's headline, table and chart say, for made-up samples."""

import re
from itertools import combinations

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from matplotlib.text import Text
from support.chart_text import words, written

from labkit.compare import Study
from labkit.results.curves.curves import AVERAGE_WAIT, LOAD, TREND, WORK, Axis, Dot


def made_up(levels, *, seeds=5, overloaded=(), incomplete=(), labels="ABCDEFGHIJKL", **settings):
    """Return a study of 1, 2, 3… workers whose waits are about these ``levels``, by value and strategy."""
    levels = np.array(levels, dtype=float)
    # Every strategy has the same luck with a seed.
    waits = levels[:, :, None] + np.linspace(0, 0.5, seeds)
    samples = {name: np.zeros(waits.shape) for name in (LOAD, WORK, "missing", "done_twice", *TREND)}
    for name, cells in ((LOAD, overloaded), ("missing", incomplete)):
        for cell in cells:
            samples[name][cell] = 1
    axis = Axis("workers", tuple(range(1, len(levels) + 1)))
    labels = tuple(labels[: levels.shape[1]])
    return Study(axis, labels, AVERAGE_WAIT, {AVERAGE_WAIT.column: waits, **samples}, **settings)


@st.composite
def studies(draw):
    values = draw(st.integers(1, 6))
    strategies = draw(st.integers(2, 4))
    row = st.lists(st.integers(1, 3), min_size=strategies, max_size=strategies)
    cells = st.sets(st.tuples(st.integers(0, values - 1), st.integers(0, strategies - 1)), max_size=4)
    levels = draw(st.lists(row, min_size=values, max_size=values))
    return np.array(levels), draw(cells), draw(cells)


def claims(headline):
    """Yield each strategy or pair that the headline praises, with the positions that it names."""
    for names, places in re.findall(r"(“.”(?: or “.”)?)[a-z ]*? with ([\d, tor]+) workers?", headline):
        ranges = [[*map(int, part.split(" to "))] for part in re.split(", | or ", places)]
        positions = [value - 1 for ends in ranges for value in range(ends[0], ends[-1] + 1)]
        yield ["ABCD".index(name) for name in re.findall("“(.)”", names)], positions


@settings(max_examples=200)
@given(studies())
def test_whatever_a_headline_claims_is_true(case):
    levels, overloaded, incomplete = case
    study = made_up(levels, overloaded=overloaded, incomplete=incomplete)
    is_about_a_loser = "falls behind" in study.headline
    for strategies, positions in claims(study.headline):
        for position in positions:
            complete = [other for other in range(levels.shape[1]) if (position, other) not in incomplete]
            best = [
                other for other in complete if levels[position, other] == levels[position, complete].min()
            ]
            if is_about_a_loser:
                assert strategies[0] not in best
                continue
            assert strategies == best
            if study.headline.startswith("Only"):
                assert strategies == complete
                continue
            assert overloaded.isdisjoint((position, strategy) for strategy in strategies)
            assert study.headline.startswith(("Of the", "The winner")) or len(complete) == levels.shape[1]
    winners = {point.strategy for points in study.points for point in points if point.wins}
    assert "winner changes" in study.headline or all(f"“{name}”" in study.headline for name in winners)
    assert max(map(len, study.table(60).splitlines())) <= 60


def test_the_headline_names_each_winner_with_its_range():
    assert list(claims(made_up([[1, 2], [1, 2], [2, 2], [3, 2]]).headline)) == [([0], [0, 1]), ([1], [3])]


def test_being_the_only_one_to_finish_is_stated_for_every_value_and_not_put_down_to_chance():
    study = made_up(
        [[1, 2], [1, 2]], seeds=1, incomplete=[(0, 0), (1, 0)], overloaded=[(1, 1)], may_be_chance=True
    )
    assert list(claims(study.headline)) == [([1], [0, 1])]
    assert not re.search("chance|seeds", study.table())


def test_a_large_lead_that_isn_t_significant_is_named_with_a_doubt():
    study = made_up([[1, 1]], seeds=3)
    study.samples[AVERAGE_WAIT.column][0, 0, :2] += 5
    assert study.leaders == [[0, 1]] and re.fullmatch("“B”.*may be chance", study.headline)


def test_the_comparison_is_paired_so_that_bands_may_overlap():
    ((first, second),) = made_up([[1, 1.1]]).points
    assert (
        first.wins and first.estimates[AVERAGE_WAIT.column].high > second.estimates[AVERAGE_WAIT.column].low
    )


def test_one_seed_with_a_huge_lead_doesn_t_hide_a_consistent_one():
    study = made_up([[1, 3]], seeds=10)
    study.samples[AVERAGE_WAIT.column][0, 1, 0] = 60
    assert study.leaders == [[0]]


def test_a_difference_too_small_to_matter_has_no_winner():
    assert made_up([[100, 101], [100, 103]]).leaders == [[0, 1], [0]]


def test_the_best_value_of_a_strategy_s_own_setting_is_named():
    (hint,) = made_up([[3, 9], [1, 9], [1, 9], [2, 9]], tuned=(0,)).caveats
    assert list(claims(hint)) == [([0], [1, 2])]


def test_more_seeds_are_suggested_only_for_a_lead_that_might_matter():
    study = made_up([[1, 1]])
    assert not study.has_open_leads
    study.samples[AVERAGE_WAIT.column][0, 1, 0] += 3
    assert study.has_open_leads and len(study.caveats) == 1


def test_the_broker_s_largest_distance_from_the_model_is_stated():
    dots = (Dot(0, 0, 1.2, 1.1, 50, True), Dot(1, 1, 4.0, 2.5, 50, True), Dot(1, 0, 1.0, 1.2, 50, True))
    (sentence,) = made_up([[1, 2], [1, 2]], dots=dots).caveats
    assert re.findall(r"[\d.]+ s\b|“.”", sentence) == ["0.20 s", "“B”", "4.0 s", "2.5 s"]


@pytest.mark.parametrize("count", [2, 12])
def test_every_line_has_a_band_and_a_label_of_its_own(count):
    labels = [f"$strategy$ {number}" for number in range(count)]
    dots = (Dot(1, 0, 2.5, 2.4, 50, True), Dot(0, 0, 1.5, 1.4, 50, False))
    study = made_up([[1] * count, [2] * count, [3] * count], labels=labels, overloaded=[(2, 1)], dots=dots)
    chart = study.chart()
    (panel,) = chart.axes
    chart.canvas.draw()
    boxes = [Text.get_window_extent(text) for text in written(chart) if text.get_text() in labels]
    assert len(boxes) == len(panel.collections) == count
    assert not any(box.padded(-1).overlaps(other.padded(-1)) for box, other in combinations(boxes, 2))
    assert all(box.x1 <= chart.bbox.x1 for box in boxes)
    marks = {
        line.get_marker(): line.get_xydata().tolist()
        for line in panel.lines
        if len(line.get_xdata()) == 1 and line.get_transform() is panel.transData
    }
    assert marks == {"^": [[3, 3250]], "o": [[2, 2500]], "_": [[2, 2400]]}
    assert chart.title == study.headline


def test_a_single_value_is_drawn_as_bars():
    chart = made_up([[10, 20]]).chart()
    assert [bar.get_width() for bar in chart.axes[0].patches] == [10.25, 20.25]
    assert {"A", "B"} <= set(words(chart))
