"""The load chart gives its data the room, on its own figure and on the caller's axes."""

import io

import matplotlib.style
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from matplotlib.colors import to_hex
from matplotlib.figure import Figure
from support.charts.chart_text import words
from support.charts.load_picture import axes_share, baselines, drawn_at, labels, row_of, task_pixels
from support.loads.sampled_runs import automatic, crash, crowd, no_limit, prefetch_one, sampled, swamped

from labkit import charts
from labkit.charts.worker_loads.loads_content import UNSEEN
from labkit.charts.worker_loads.loads_scale import RowNeed, common_scale
from labkit.errors import UsageError
from labkit.loads import Load, Loads

STRATEGIES = [
    "round-robin",
    "prefetch 1",
    "random",
    "two choices",
    "shortest queue",
    "single active consumer",
]


def six():
    return dict(zip(STRATEGIES, [no_limit(), prefetch_one(), *[swamped()] * 4], strict=True))


@pytest.mark.parametrize("compact", [False, True])
@pytest.mark.parametrize("runs", [crash, automatic, lambda: [no_limit(), prefetch_one()], lambda: crowd(50)])
def test_the_axes_take_at_least_half_of_the_figure(runs, compact):
    assert axes_share(charts.loads(runs(), compact=compact)) >= 0.5


def test_a_backlog_at_the_workers_and_one_in_the_queue_have_the_same_rows():
    chart = charts.loads([no_limit(), prefetch_one()])
    left, right = chart.axes
    assert (left.get_xlim(), left.get_ylim()) == (right.get_xlim(), right.get_ylim())
    assert left.bbox.intervaly == pytest.approx(right.bbox.intervaly)
    assert [drawn_at(panel, 2.5) for panel in chart.axes] == [[0, 8, 8], [13, 1, 1]]
    assert not right.get_yticklabels(minor=True), "the names on the left serve both panels"
    assert task_pixels(chart) >= 9


def test_six_strategies_keep_their_names_and_share_one_numbered_axis():
    chart = charts.loads(six(), style="areas")
    first, *others = chart.axes
    assert [" ".join(panel.get_title("left").split()) for panel in chart.axes] == STRATEGIES
    assert all(panel.bbox.y0 == first.bbox.y0 and not panel.get_yticklabels() for panel in others)
    assert axes_share(chart) >= 0.5
    ticks = zip(first.get_yticks(), first.get_yticklabels(), strict=True)
    of_ada = {
        int(label.get_text()): y - baselines(first)["Ada"] for y, label in ticks if row_of(first, y) == "Ada"
    }
    assert 9 in of_ada
    assert list(of_ada) == pytest.approx(list(of_ada.values()))


def test_areas_have_one_scale_and_a_row_for_every_worker_if_they_are_asked_for():
    (panel,) = charts.loads(crowd(30), style="areas").axes
    assert drawn_at(panel, 2.5)[6:] == list(range(5, 30)), "lower loads get the minimum thickness"
    (panel,) = charts.loads(sampled(Ada=[500] * 8, ready=[10_000] * 8), style="areas").axes
    assert drawn_at(panel, 3.5) == [10_000, 500]


def test_one_message_is_visible_next_to_a_thousand_without_going_below_zero():
    (panel,) = charts.loads(sampled(Ada=[1000] * 6, Ben=[1] * 6)).axes
    (areas,) = [each for each in panel.collections if each.get_label() == "unacknowledged"]
    assert drawn_at(panel, 3.5)[:2] == [0, 1000]
    bottoms = [path.get_extents().y0 for path in areas.get_paths()]
    assert bottoms == pytest.approx([baselines(panel)["Ada"], baselines(panel)["Ben"]])
    assert min(path.get_extents(panel.transData).height for path in areas.get_paths()) >= 3


def test_a_title_gives_no_peak_for_a_load_that_the_api_cannot_see():
    final = [Load("Ada", 20, automatic=20), Load("Ben", 1, 1)]
    mixed = sampled(Ada=[0] * 6, Ben=[1] * 6, final=final)
    assert "can't see the load of Ada" in charts.loads(mixed).title
    for hidden in (mixed, automatic()):
        assert UNSEEN in " ".join(words(charts.loads({"auto": hidden, "fair": prefetch_one()})))


@settings(max_examples=150, derandomize=True, deadline=None)
@given(st.lists(st.integers(0, 10**7), min_size=1, max_size=12), st.floats(0.5, 8))
def test_every_peak_fits_into_its_row_and_all_rows_have_one_scale(peaks, height):
    scale = common_scale([RowNeed(peak) for peak in peaks], height, line=0.22)
    assert sum(band.height for band in scale.bands) == pytest.approx(height)
    for peak, band in zip(peaks, scale.bands, strict=True):
        assert peak * band.unit < band.height
        assert band.unit == scale.unit
    highest = max(band.top * band.unit for band in scale.bands)
    assert highest > height / 100 or not any(peaks)


def test_it_draws_on_the_callers_axes_in_the_callers_style():
    with matplotlib.style.context("dark_background"):
        mine, other = Figure(figsize=(9, 4)).subplots(1, 2)
        place = mine.get_position().bounds
        assert charts.loads(swamped(), ax=mine) is mine
    assert drawn_at(mine, 3.5) == [9, 0]
    assert {to_hex(label.get_color()) for label in mine.get_yticklabels(minor=True)} == {"#ffffff"}
    assert mine.get_position().bounds == place
    assert not other.collections


def test_the_legend_and_the_totals_stay_inside_the_callers_axes():
    panel = charts.loads(crash(), ax=Figure().subplots())
    assert "requeued" in labels(panel, "Ben")[-1]
    for artist in (panel.get_legend(), *panel.texts):
        assert all(panel.bbox.padded(4).contains(*corner) for corner in artist.get_window_extent().corners())


@pytest.mark.parametrize("shared", [False, True])
def test_several_runs_take_one_of_the_callers_axes_each(shared):
    figure = Figure(figsize=(10, 8), layout="constrained")
    panels = charts.loads([no_limit(), prefetch_one()], ax=figure.subplots(1, 2, sharey=shared))
    figure.savefig(io.BytesIO())
    assert [drawn_at(panel, 2.5) for panel in panels] == [[0, 8, 8], [13, 1, 1]]


def test_without_samples_the_callers_axes_are_hatched_and_have_the_totals():
    panel = charts.loads(Loads({"Ada": Load("Ada", 9, 9)}), ax=Figure().subplots())
    assert drawn_at(panel, 0.5) == [None, None]
    assert labels(panel, "Ada") == ["9 delivered"]


@pytest.mark.parametrize("ax", [lambda: "left", Figure, lambda: Figure().subplots(), list])
def test_anything_but_axes_for_each_run_is_refused(ax):
    with pytest.raises(UsageError) as caught:
        charts.loads([no_limit(), prefetch_one()], ax=ax())
    assert caught.value.field == "ax"
