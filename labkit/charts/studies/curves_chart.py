"""``curves``: show when each strategy wins, with one line per strategy across the values of a setting."""

import math
from collections.abc import Iterator, Sequence
from functools import partial
from typing import Any, overload

import numpy as np
from matplotlib.lines import Line2D
from matplotlib.ticker import LogLocator, MaxNLocator, NullLocator

from labkit.base.words import listed
from labkit.charts.drawing.caller_axes import CallerAxes
from labkit.charts.drawing.chart import MAX_HEIGHT, WIDTH, Chart, Panel, Size
from labkit.charts.drawing.colours import INK, NEUTRAL, PALE, PAPER
from labkit.charts.drawing.line_labels import LabelColumn, LineLabel
from labkit.charts.drawing.strategy_lines import LineStyle, line_styles
from labkit.charts.drawing.target import AnyAxes, Surface, Target, render
from labkit.charts.drawing.text_metrics import width_of
from labkit.errors import UsageError
from labkit.results.curves import tables, text
from labkit.results.curves.chance import Samples
from labkit.results.curves.curves import Curves
from labkit.results.phrases import one_line, quoted

MAX_MARKERS = 12  # on one line
BAND_OPACITY = 0.18
ALL_BANDS_OPACITY = 0.54  # so that many overlapping bands don't hide the lines
MIN_BAND_OPACITY = 0.12  # the reduced palette of a PNG image turns a paler band white
HEIGHT = 3.6  # inches of the panel
MIN_HEIGHT = 2.7
MIN_SIZED_HEIGHT = 2.0  # in a figure of a given size
MAX_NOTES = 2  # below the chart; its description has them all
RAISE_COUNT = " Raise count."
LOG_FROM = 40  # the ratio of the largest to the smallest value from which the setting's axis is logarithmic
DWARFING = 12  # a line that gets this many times as high as another would flatten it on a linear axis
MAX_DECADES = 6  # of a logarithmic axis that includes zero
ROUNDING_ERROR = 1e-9  # of the highest value; anything lower is placed like a zero
MARKS: dict[str, dict[str, Any]] = {
    "backlog still growing": {
        "marker": "^",
        "markersize": 12,
        "markerfacecolor": PAPER,
        "markeredgewidth": 2,
    },
    "some tasks not done": {"marker": "x", "markersize": 12, "markeredgewidth": 3},
    "short race on RabbitMQ": {"marker": "o", "markersize": 9, "markeredgecolor": INK},
    "model on the race's tasks": {"marker": "_", "markersize": 18, "markeredgewidth": 2},
}
UNSETTLED, INCOMPLETE, MEASURED, PREDICTED = MARKS


@overload
def curves(
    study: Curves,
    *,
    compact: bool = False,
    ax: None = None,
    title: str | None = None,
    figsize: Size | None = None,
) -> Chart: ...
@overload
def curves(study: Curves, *, compact: bool = False, ax: AnyAxes, title: str | None = None) -> AnyAxes: ...
def curves(
    study: Curves,
    *,
    compact: bool = False,
    ax: object = None,
    title: str | None = None,
    figsize: Size | None = None,
) -> object:
    """Draw the result of ``labkit.compare.study``: each strategy's line with its 95% confidence band.

    If the study has only one value, each strategy gets a bar instead.

    Args:
        study: The study.
        compact: If True, the chart leaves its title, the workload and the notes to the page around it.
        ax: The matplotlib axes to draw on, in your own style. On them, times are always in seconds.
        title: Your own title, or "" for none. The default is the study's title, if you gave it one.
        figsize: The chart's width and height, in inches.

    Returns:
        The chart, or ``ax`` if you passed it.

    Raises:
        UsageError: If an argument is invalid, or if you pass both ``ax`` and ``figsize``.
    """
    if not isinstance(study, Curves):
        what = f"Expected a study to draw, got {type(study).__name__}."
        raise UsageError(what, do="Pass the result of labkit.compare.study().", field="study")
    if title is None and not compact:
        title = study.title or None
    return render(partial(_draw, study), compact=compact, ax=ax, title=title, figsize=figsize)


def _draw(study: Curves, target: Target) -> Surface:
    chart = target.surface(text.headline(study), _description(study), compact_size=(WIDTH, MAX_HEIGHT))
    # By strategy, value, and then the mean and its bounds
    numbers = np.array([[point.estimates[study.quantity.column] for point in row] for row in study.points])
    # The caller's axes always get seconds, so that an overlay doesn't depend on how large the results are.
    magnitude = tables.MIN_UNITS if target.axes else float(np.nanmax(numbers[:, :, 0], initial=0.0))
    heading, unit = tables.unit_for(study.quantity, magnitude)
    numbers = numbers.transpose(1, 0, 2) / unit
    (panel,) = chart.panels()
    has_lines = len(study.axis.values) > 1
    styles = line_styles(study.kinds or study.labels, study.labels)
    for line, label in zip(styles, study.labels, strict=True):
        line.update(label=one_line(label), linewidth=2.6)
    marks = list(_marks(study, numbers[:, :, 0], unit))
    for meaning, position, strategy, height in marks:
        place = (study.axis.values[position], height) if has_lines else (height, strategy)
        style = {"color": styles[strategy]["color"] if has_lines else INK, **_mark_style(meaning, has_lines)}
        panel.plot(*place, clip_on=False, zorder=4, **style)
    top = np.nanmax([*numbers[:, :, 0].flat, *(height for *_, height in marks)], initial=0.0) or 1.0
    intervals = (
        f"; {'bands' if has_lines else 'whiskers'} are 95% confidence intervals" if study.seeds > 1 else ""
    )
    if text.has_overlapping_winner(study):
        intervals += ", but strategies are compared on the same tasks, seed by seed"
    source = f"{text.source(study)}{intervals}."
    chart.footnote(_caption(study, source, target))
    meanings = [meaning for meaning in MARKS if any(mark[0] == meaning for mark in marks)]
    key = [Line2D([], [], color=INK, label=name, **_mark_style(name, has_lines)) for name in meanings]
    if isinstance(chart, CallerAxes):
        # These empty lines keep the marks explained if the caller rebuilds the legend.
        for name in meanings:
            panel.plot([], [], color=INK, label=name, **_mark_style(name, has_lines))
        if not has_lines:
            chart.require_own_rows(are_alike=False)
        lines = [Line2D([], [], **line) for line in styles if has_lines]
        chart.key([*lines, *key], floating=has_lines)
    else:
        chart.key(key)
    if not has_lines:
        _draw_bars(panel, study, numbers[:, 0], top)
        panel.foot(heading)
        return chart.arrange(max(1.0, 0.5 * len(study.labels)))
    _draw_lines(panel, study, styles, numbers)
    panel.name_y(heading + _scale_heights(panel, study, numbers, top))
    if target.axes:
        _scale_values(panel, study, panel.inches[0])
        return chart.arrange(HEIGHT)
    min_height = MIN_SIZED_HEIGHT if target.format.figsize else MIN_HEIGHT
    ends = numbers[:, -1, 0]
    labels = [LineLabel(line["label"], line, end) for line, end in zip(styles, ends, strict=True)]
    column = LabelColumn(panel, labels, min_height)
    _scale_values(panel, study, chart.width - 1 - column.width)
    chart.arrange(max(HEIGHT, column.height), max(min_height, column.height))
    column.place()
    return chart


def _mark_style(meaning: str, has_lines: bool) -> dict[str, Any]:
    upright = {"marker": "|"} if meaning == PREDICTED and not has_lines else {}
    return {**MARKS[meaning], "linestyle": "", **upright}


def _marks(study: Curves, means: Samples, unit: float) -> Iterator[tuple[str, int, int, float]]:
    """Yield the meaning, position, strategy and height of everything that is drawn on top of the lines."""
    for position, points in enumerate(study.points):
        for strategy, point in enumerate(points):
            if not point.settles:
                yield UNSETTLED, position, strategy, means[strategy, position]
            if not point.complete:
                yield INCOMPLETE, position, strategy, means[strategy, position]
    for dot in study.dots:
        if dot.is_comparable:
            yield PREDICTED, dot.position, dot.strategy, dot.predicted / unit
            yield MEASURED, dot.position, dot.strategy, dot.measured / unit


def _draw_bars(panel: Panel, study: Curves, numbers: Samples, top: float) -> None:
    means, lows, highs = numbers.T
    panel.rows(
        [one_line(label) for label in study.labels], 1.03 * np.nanmax([top, *np.minimum(highs, 3 * top)])
    )
    panel.barh(range(len(means)), means, 0.7, color=NEUTRAL)
    panel.hlines(range(len(means)), lows, highs, INK, linewidth=2)
    panel.xaxis.set_major_locator(MaxNLocator(min(6, math.ceil(panel.inches[0]))))
    panel.xaxis.set_major_formatter("{x:,g}")
    panel.grid(axis="x", color=PALE)


def _draw_lines(panel: Panel, study: Curves, styles: Sequence[LineStyle], numbers: Samples) -> None:
    values = study.axis.values
    marker_step = math.ceil(len(values) / MAX_MARKERS)
    opacity = max(MIN_BAND_OPACITY, min(BAND_OPACITY, ALL_BANDS_OPACITY / len(numbers)))
    for strategy, line in enumerate(numbers):
        means, lows, highs = line.T
        colour = styles[strategy]["color"]
        panel.fill_between(values, lows, highs, color=colour, alpha=opacity, linewidth=0)
        panel.plot(values, means, markevery=marker_step, clip_on=False, **styles[strategy])
    panel.grid(color=PALE)


def _scale_heights(panel: Panel, study: Curves, numbers: Samples, top: float) -> str:
    """Set the vertical axis, and return what its label has to say about the scale."""
    means = numbers[:, :, 0]
    zero = ROUNDING_ERROR * top
    settled = np.nan_to_num(means.T[[[point.settles for point in points] for points in study.points]])
    peaks = np.append(np.nan_to_num(means).max(axis=1), settled.max(initial=0.0))
    # A line of zeros is flat on any scale.
    is_dwarfed = peaks.max() > DWARFING * peaks[peaks > zero].min(initial=np.inf)
    lowest = means[means > zero].min(initial=top)
    # Two or three seeds can give a band that would flatten every line.
    ceiling = 1.04 * np.nanmax([top, *np.minimum(numbers[:, :, 2], 1.5 * top).flat])
    siblings = panel.get_shared_y_axes().get_siblings(panel.axes)
    remark = ""
    if len(siblings) > 1 or panel.get_yscale() != "linear":
        # The caller chose the scale, or other panels depend on it.
        panel.set_ylim(lowest / 1.6 if panel.get_yscale() == "log" else 0, ceiling)
        return remark
    if not is_dwarfed:
        panel.set_ylim(0, ceiling)
        panel.yaxis.set_major_locator(MaxNLocator(5, steps=[1, 2, 5, 10]))
    elif (means <= zero).any():
        threshold = 10.0 ** math.floor(math.log10(max(lowest, top / 10**MAX_DECADES)))
        panel.set_yscale("symlog", linthresh=threshold)
        panel.set_ylim(0, 1.2 * ceiling)
        remark = f" (log scale above {threshold:,g})"
    else:
        panel.set_yscale("log")
        panel.set_ylim(lowest / 1.6, 1.2 * ceiling)
        panel.yaxis.set_major_locator(LogLocator(subs=(1, 3) if top < 300 * lowest else (1,)))
        remark = " (log scale)"
    if remark:
        panel.yaxis.set_minor_locator(NullLocator())
    panel.yaxis.set_major_formatter("{x:,g}")
    return remark


def _scale_values(panel: Panel, study: Curves, width: float) -> None:
    axis = study.axis
    values = np.array(axis.values, dtype=float)
    is_logarithmic = (
        values[0] > 0 and values[-1] >= LOG_FROM * values[0] and np.median(values) < values[-1] / 4
    )
    if is_logarithmic:
        panel.set_xscale("log")
        panel.xaxis.set_minor_locator(NullLocator())
    panel.margins(x=0.02)
    places = np.log(values) if is_logarithmic else values
    room = (max(width_of(axis.text(value)) for value in axis.values) + 0.12) / width
    shown = [0, len(values) - 1]
    for position in range(len(values) - 2, 0, -1):
        if np.abs(places[shown] - places[position]).min() >= room * np.ptp(places):
            shown.append(position)
    panel.set_xticks(values[shown], [axis.text(axis.values[position]) for position in shown])
    has_placeholder = any("N" in label.replace(",", " ").split() for label in study.labels)
    remarks = ", ".join(["N"] * has_placeholder + ["log scale"] * bool(is_logarithmic))
    heading = f"{axis.heading} ({remarks})" if remarks else axis.heading
    panel.name_x(heading)


def _caption(study: Curves, source: str, target: Target) -> str:
    """Return the setup, the source and the first notes. Only the printed verdict tells the reader what to do."""
    if target.compact:
        return source
    setup = "" if target.axes else study.description
    notes = [note.removesuffix(RAISE_COUNT) for note in study.notes[:MAX_NOTES]]
    return " ".join([setup, source, *notes])


def _description(study: Curves) -> str:
    sentences = [study.description, f"{text.source(study)}."]
    for points in study.points[:1] + study.points[1:][-1:]:
        values = [
            f"{text.amount(study, point.estimates[study.quantity.column].mean)} with {quoted(point.strategy)}"
            for point in points
        ]
        place = f"{study.axis.heading} {study.axis.text(points[0].value)}: the" if study.axis.name else "The"
        sentences.append(f"{place} {study.quantity.noun} is {listed(values)}.")
    return " ".join(filter(None, [*sentences, text.broker_check(study), *text.warnings(study), *study.notes]))
