"""Charts take ``ax``, ``title`` and ``figsize``, cope with any style, and can be shown from a script."""

import copy
import io
from functools import cache

import matplotlib.style
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from matplotlib import pyplot, rcParams
from matplotlib.colors import to_hex
from matplotlib.figure import Figure
from support.charts.chart_text import words, written
from support.loads import sampled_runs
from support.results import simulated_runs

from labkit import charts
from labkit.charts.drawing.colours import GREY, INK
from labkit.charts.drawing.text_metrics import width_of, wrap
from labkit.compare import study
from labkit.errors import UsageError
from labkit.loads import Loads

TITLE = r"Between $5 and $\oops, " * 6 + "the end"


@cache
def studied():
    vary = {"utilization": [0.3, 0.6, 0.8]}
    return study(["round-robin", "prefetch=1"], "poisson:count=100", 2, vary=vary, seeds=2)


def with_means(*lines):
    """Return a study with these means in seconds, a list for each strategy."""
    column = studied().quantity.column

    def changed(point, mean):
        estimate = point.estimates[column]._make([mean] * 3)
        return point._replace(estimates={**point.estimates, column: estimate}, settles=True)

    rows = zip(studied().points, zip(*lines, strict=True), strict=True)
    result = copy.copy(studied())
    vars(result)["points"] = tuple(tuple(map(changed, *row, strict=False)) for row in rows)
    return result


ON_AXES = {
    "loads": lambda **options: charts.loads(sampled_runs.crash(), **options),
    "backlog": lambda **options: charts.backlog(sampled_runs.prefetch_one(), **options),
    "timeline": lambda **options: charts.timeline(simulated_runs.crash()[0].run, **options),
    "bands": lambda **options: charts.timeline(simulated_runs.crash(), **options),
    "curves": lambda **options: charts.curves(studied(), **options),
}
ALL = {
    **ON_AXES,
    "comparison": lambda **options: charts.comparison(simulated_runs.crash(), **options),
    "empty": lambda **options: charts.loads(Loads(), **options),
}


def cut_off(figure):
    figure.draw_without_rendering()
    page = figure.bbox.padded(2)
    return [text for text in written(figure) if page.count_contains(text.get_window_extent().corners()) < 4]


@pytest.mark.parametrize("name", ON_AXES)
def test_a_chart_on_the_callers_axes_follows_the_style_and_changes_nothing_else(name):
    with matplotlib.style.context(["dark_background", {"font.family": "serif", "font.size": 8}]):
        figure = Figure(figsize=(7, 3), layout="constrained")
        mine, other = figure.subplots(1, 2)
        mine.set_title("Mine")
        before = (rcParams.copy(), other.get_children(), figure.get_children(), other.bbox.bounds)
        assert ON_AXES[name](ax=mine) is mine
        assert before == (rcParams.copy(), other.get_children(), figure.get_children(), other.bbox.bounds)
        assert cut_off(figure) == []
        texts = written(figure)
        assert {text.get_fontname() for text in texts} == {"DejaVu Serif"}
    assert max(text.get_fontsize() for text in texts if text is not mine.title) == pytest.approx(8)
    assert not {to_hex(text.get_color()) for text in texts} & {INK, GREY, "#000000"}
    assert mine.get_legend() and mine.get_xlabel()
    assert mine.get_title() == "Mine"


@pytest.mark.parametrize("name", ALL)
def test_a_chart_has_exactly_the_size_and_the_title_that_were_asked_for(name):
    chart = ALL[name](title=TITLE, figsize=(5, 3))
    assert tuple(chart.get_size_inches()) == (5, 3)
    assert chart.get_suptitle().split() == TITLE.split()
    assert cut_off(chart) == []


def test_a_studys_own_title_is_the_default():
    named = study(workload="poisson:count=50", seeds=2, title="Wartezeit")
    assert charts.curves(named).get_suptitle() == "Wartezeit"
    assert charts.curves(named, title="", ax=Figure().subplots()).get_title() == ""


def test_an_empty_title_leaves_its_room_to_the_data():
    titled, bare = (ALL["loads"](title=title, figsize=(7, 3)) for title in (None, ""))
    assert bare.get_suptitle() == ""
    assert bare.axes[0].bbox.height > titled.axes[0].bbox.height


@settings(max_examples=25, derandomize=True, deadline=None)
@given(st.text("W$1 s\n", max_size=40))
def test_wrapping_loses_no_character(text):
    lines = wrap(text, 0.6)
    assert "".join("".join(lines).split()) == "".join(text.split())
    assert all(width_of(line) <= 0.6 for line in lines)


@pytest.mark.parametrize("draw", [ALL["backlog"], lambda: charts.amounts({"a": 1, "b": 2}, "s")])
def test_only_the_font_of_a_style_changes_one_of_the_labs_own_figures(draw):
    plain = charts.to_bytes(draw())
    with matplotlib.style.context(["ggplot", "dark_background", {"savefig.facecolor": "black"}]):
        assert charts.to_bytes(draw()) == plain
        assert rcParams["axes.facecolor"] == "black"
    with matplotlib.style.context({"font.family": "serif", "font.serif": ["STIXGeneral"]}):
        chart = draw()
    assert {text.get_fontname() for text in written(chart)} == {"STIXGeneral"}


@pytest.mark.parametrize("figsize", [7, "73", (7,), (7, 0), (7, float("nan")), (800, 600), (1, 1), (True, 3)])
def test_a_bad_size_is_refused(figsize):
    with pytest.raises(UsageError) as caught:
        ALL["backlog"](figsize=figsize)
    assert caught.value.field == "figsize"


def test_other_bad_arguments_are_refused_before_anything_is_drawn():
    axes = Figure().subplots(2, sharey=True)
    runs = simulated_runs.took(1, 2)
    for field, options in [
        ("title", {"ax": axes[0], "title": False}),
        ("figsize", {"ax": axes[0], "figsize": (7, 3)}),
        ("ax", {"ax": [axes[0], axes[0]]}),
        ("ax", {"ax": axes}),
    ]:
        with pytest.raises(UsageError) as caught:
            charts.timeline(runs, **options)
        assert caught.value.field == field
    assert not axes[0].has_data()


@pytest.mark.parametrize("name", ["loads", "timeline", "backlog"])
def test_each_strategy_of_a_comparison_gets_its_own_axes_on_one_time_scale(name):
    comparison = simulated_runs.uneven()
    axes = getattr(charts, name)(comparison, ax=Figure(figsize=(6, 9)).subplots(len(comparison)))
    assert [panel.get_title() for panel in axes] == [result.name for result in comparison]
    assert all(panel.has_data() for panel in axes)
    assert len({panel.get_xlim() for panel in axes}) == 1


def test_curves_are_in_seconds_and_keep_their_caveat_when_the_caller_adds_to_them():
    axes = Figure().subplots()
    axes.plot([0.1, 0.9], [0, 0.5], label="theory")
    charts.curves(with_means([0.01, 0.02, 0.03], [0.02, 0.03, 0.04]), ax=axes)
    axes.set_xlabel("Auslastung")
    lines, labels = axes.get_legend_handles_labels()
    assert labels == ["theory", *studied().labels]
    assert lines[1].get_xydata().tolist() == [[0.3, 0.01], [0.6, 0.02], [0.8, 0.03]]
    assert axes.get_ylim()[1] >= 0.5
    assert "Simulated" in " ".join(words(axes.figure))


def test_a_second_chart_does_not_cut_off_the_first_on_a_shared_axis():
    left, right = Figure().subplots(1, 2, sharey=True)
    charts.curves(with_means([1, 2, 9], [1, 2, 3]), ax=left)
    charts.curves(with_means([0.01, 0.02, 0.03], [0.1, 0.2, 1]), ax=right)
    assert left.get_ylim()[1] > 9


@pytest.mark.parametrize(
    ("low", "scale"), [([0, 0.01, 0.1], "symlog"), ([0.001, 0.01, 0.1], "log"), ([0, 0, 0], "linear")]
)
def test_every_point_of_a_curve_is_drawn_even_if_it_is_zero(low, scale):
    (panel,) = charts.curves(with_means(low, [1, 10, 50])).axes
    assert panel.get_yscale() == scale
    for line in panel.lines:
        assert panel.bbox.padded(1).count_contains(panel.transData.transform(line.get_xydata())) == 3


def test_show_hands_the_chart_to_pyplot_and_leaves_it_as_it_was(monkeypatch):
    shown = []

    def main_loop(block):
        shown.append(pyplot.gcf().get_suptitle())
        pyplot.gcf().set_size_inches(4, 4)
        pyplot.gcf().savefig(io.BytesIO())

    pyplot.switch_backend("agg")
    monkeypatch.setattr(pyplot, "show", main_loop)
    chart = ALL["loads"](title="Mine")
    before = (chart.png(), pyplot.get_fignums())
    chart.show(warn=False)
    assert shown == ["Mine"]
    assert (chart.png(), pyplot.get_fignums()) == before


def test_show_displays_a_chart_once_in_a_notebook(monkeypatch):
    shown = []
    monkeypatch.setattr("labkit.charts.drawing.chart.in_notebook", lambda: True)
    monkeypatch.setattr("IPython.display.display", shown.append)
    chart = ALL["empty"]()
    assert chart.show() is None
    assert shown == [chart]
