"""After a speed-up, charts use the workload's own units and say so."""

import pytest
from support.charts.chart_text import words
from support.results.simulated_runs import simulated, workload

from labkit import charts
from labkit.results.comparisons.comparison import Comparison

pytestmark = pytest.mark.quick


def six_seconds(speed_up, name="a"):
    return simulated(name, workload(3.0, 3.0), 1, about={"speed_up": speed_up})


def ticks(chart):
    axes = chart.axes[0]
    return {label.get_text(): at for label, at in zip(axes.get_xticklabels(), axes.get_xticks(), strict=True)}


@pytest.mark.parametrize(
    ("speed_up", "label", "real_seconds"),
    [(1, "2 s", 2), (10, "20 s", 2), (600, "30 min", 3), (3600, "2 h", 2), (86_400, "1 day", 1)],
)
def test_a_time_axis_has_round_ticks_in_a_unit_that_suits_it(speed_up, label, real_seconds):
    chart = charts.timeline(six_seconds(speed_up).run)
    assert ticks(chart)[label] == pytest.approx(real_seconds)
    assert ("×" in " ".join(words(chart))) == (speed_up != 1)


@pytest.mark.parametrize("draw", [charts.timeline, charts.loads, charts.backlog])
def test_the_charts_of_a_run_are_converted(draw):
    chart = draw(six_seconds(3600).run)
    assert ticks(chart)["2 h"] == pytest.approx(2)
    assert "3,600×" in " ".join(words(chart))
    assert " s " not in chart.sentence


def test_the_charts_of_a_comparison_are_converted():
    comparison = Comparison((six_seconds(3600), six_seconds(3600, "b")))
    verdict, timeline, load, *rest = (draw() for draw in charts.comparison_charts(comparison, True).values())
    for chart in (verdict, timeline, load, *rest):
        assert "3,600×" in " ".join(words(chart))
    assert words(verdict).count("6.0 h") == words(timeline).count("6.0 h total") == 2
    assert ticks(timeline)["4 h"] == ticks(load)["4 h"] == pytest.approx(4)


def test_runs_with_different_speed_ups_share_an_axis_in_real_time():
    comparison = Comparison((six_seconds(1), six_seconds(10, "b")))
    timeline = charts.timeline(comparison)
    assert ticks(timeline)["6 s"] == pytest.approx(6)
    assert "real time" in " ".join(words(timeline))
    assert [bar.get_width() for bar in charts.comparison(comparison).axes[0].patches] == [6, 60]
