"""Put the panels of a load chart side by side, on a chart of the lab's or on the caller's axes. Lengths are in inches.

The chart is laid out by hand, because the rows depend on the room that is left, and because a layout engine would take
longer than drawing does.
"""

import math
from collections.abc import Sequence
from typing import Any

from matplotlib.axes import Axes

from labkit.base.words import duration
from labkit.charts.drawing.caller_axes import CallerAxes
from labkit.charts.drawing.caption import SEPARATOR, caption_lines
from labkit.charts.drawing.chart import PAD, Chart, Panel, Size, Style
from labkit.charts.drawing.colours import ALARM, GREY, INK
from labkit.charts.drawing.cut_axis import mark_cut
from labkit.charts.drawing.look import Look
from labkit.charts.drawing.text_metrics import fit, names_in, width_of
from labkit.charts.worker_loads.loads_areas import Areas, suits_areas
from labkit.charts.worker_loads.loads_content import MAX_COLUMNS, Content, Form
from labkit.charts.worker_loads.loads_heatmap import HeatMap
from labkit.charts.worker_loads.loads_marks import mark_failing

FORMS: dict[str, type[Areas | HeatMap]] = {"areas": Areas, "heatmap": HeatMap}
MIN_AXES_SHARE = 0.505  # of the figure; the chart grows to reach it
MIN_PANEL_WIDTH = 0.9
MAX_GROWTH = 1.04  # which brings a comparison's compact chart to 400 pixels
SCREEN_HEIGHT = 5.8  # a taller chart wouldn't fit in a notebook on a 720-pixel screen
LEGEND: dict[str, Any] = {
    "frameon": False, "borderpad": 0, "borderaxespad": 0, "handlelength": 1.0, "handleheight": 0.9,
    "handletextpad": 0.35, "columnspacing": 0.8, "labelspacing": 0.1,
}  # fmt: skip
LEGEND_LINE = 1.12  # lines of text
HEADING_PAD = 0.07
COLUMN_GAP = 0.14
LINE_GAP = 0.06
NARROW_PANEL = 3.2  # narrower panels name the unit of time once, which leaves room for more ticks
BARE_TICK_GAIN = 1.9  # how many times as close together ticks can be without their unit
WIDEST_TIME_LABEL = "time (min)"
CUT_LABEL_MARGIN = 0.45  # for the arrowhead, and half of the nearest tick's label


class LoadChart(Chart):
    """A chart that gives its panels all the room between the title and the lines for the legend and the caption."""

    _max_large_lines = 1

    def fill(
        self,
        content: Content,
        headings: Sequence[str],
        *,
        style: str | None = None,
        workload: str = "",
        warning: str = "",
    ) -> Chart:
        """Draw the runs below these ``headings``, in the given ``style`` or else the one that suits them."""
        self.set_layout_engine("none")
        look = self.look
        form = FORMS[style or _suitable_style(content)](content, look, compact=self.compact)
        # The text beside a compact chart gives the setup.
        caption = (
            content.sources(form) if self.compact else [workload, *content.setup(), *content.sources(form)]
        )
        footer = self._add_footer(form, caption, warning)
        header = LINE_GAP
        if self.get_suptitle():
            lines = self._heading.get_text().count("\n") + 1
            header = PAD + LINE_GAP + lines * 1.2 * float(self._heading.get_fontsize()) / 72
        grid = _Grid(form, look, headings, self.get_figwidth())
        grid.fit_height(header + footer, self._max_height, self._figsize)
        self.require_room(grid.has_room)
        self.set_figheight(grid.figure_height)
        if self.get_suptitle():
            self._heading.set_y(1 - 0.7 * PAD / grid.figure_height)
        for index, heading in enumerate(grid.headings):
            axes = self._add_panel(grid.place(index, footer))
            has_y_axis = index % grid.columns == 0
            if len(headings) > 1 and grid.width < NARROW_PANEL * look.zoom:
                _set_narrow_time_axis(axes, content, grid.width, has_label=has_y_axis)
            else:
                _set_time_axis(axes, content, grid.width, 0, look)
            form.draw(axes, index, grid.width, has_y_axis=has_y_axis)
            mark_failing(axes, content.failing(index))
            _mark_outlier(axes, content, index, grid.width)
            if not has_y_axis:
                axes.set_yticks([])
            # With fixed positions, matplotlib doesn't measure every tick to place these.
            heading_style = look.tight_text_style(weight=grid.heading_weight)
            axes.set_title(heading, loc="left", y=1, pad=72 * grid.heading_pad, **heading_style)
            axes.xaxis.set_label_coords(0.5, -0.1)
            axes.yaxis.set_label_coords((PAD / 2 + look.line - grid.left) / grid.width, 0.5)
        self.axes[0].set_ylabel(form.unit, **look.tight_text_style(color=GREY))
        return self

    def _add_panel(self, place: tuple[float, float, float, float]) -> Panel:
        axes = Panel(self, place, facecolor="none", look=self.look)
        self.add_axes(axes)
        axes.spines[:].set_visible(False)
        axes.tick_params(axis="x", length=3, pad=2, labelsize=self.look.size, colors=GREY)
        axes.tick_params(axis="x", labelfontfamily=list(self.look.font))
        return axes

    def _add_footer(self, form: Form, caption: Sequence[str], warning: str) -> float:
        """Add the legend above the caption, or beside it if both fit on one line, and return their height."""
        look = self.look
        room = self.get_figwidth() - 2 * PAD
        heading = [Style(f"{form.scale_name}:", "none", edge="none")] if form.scale_name else []
        legend_lines = _legend_lines([*heading, *form.scale, *form.legend], room, look)
        if len(legend_lines) > 1 and heading and not self.compact:
            # The scale and the marks are easier to tell apart on separate lines.
            legend_lines = _legend_lines([*heading, *form.scale], room, look)
            legend_lines += _legend_lines(form.legend, room, look)
        text_lines = caption_lines(caption, room / look.zoom)
        style = look.tight_text_style(color=GREY, va="bottom", transform=self.dpi_scale_trans)
        bottom = LINE_GAP
        for text in reversed(fit(warning, room / look.zoom)) if warning else ():
            self.text(PAD, bottom, text, **{**style, "color": ALARM})
            bottom += look.line
        taken = _legend_width(legend_lines[-1], look) + 2 * PAD if legend_lines else 0.0
        may_share_line = len(text_lines) == 1 and (self.compact or len(legend_lines) == 1)
        if legend_lines and may_share_line and taken + width_of(text_lines[0], look.size) <= room:
            self.text(PAD + room, bottom, text_lines[0], ha="right", **style)
        else:
            for text in reversed(text_lines):
                self.text(PAD, bottom, text, **style)
                bottom += look.line
            bottom += 1.5 * LINE_GAP
        for styles in reversed(legend_lines):
            # An entry without a mark heads the line, and starts where the other lines do.
            indent = (LEGEND["handlelength"] + LEGEND["handletextpad"]) * look.size / 72
            self.legend(
                handles=[style.in_key() for style in styles],
                ncols=len(styles),
                loc="lower left",
                bbox_to_anchor=(PAD - indent if styles[0] in heading else PAD, bottom),
                bbox_transform=self.dpi_scale_trans,
                labelcolor=INK,
                prop={"family": list(look.font), "size": look.size},
                **LEGEND,
            )
            bottom += LEGEND_LINE * look.line
        return bottom + LINE_GAP / 2


def draw_on(surface: CallerAxes, content: Content, headings: Sequence[str], style: str | None) -> CallerAxes:
    """Draw each run on one of the caller's axes."""
    surface.require_own_rows(are_alike=True)
    look = surface.look
    panels = surface.panels()
    form: Form = FORMS[style or _suitable_style(content)](content, look)
    surface.footnote(f"{SEPARATOR.join(content.sources(form))}.")
    surface.footnote(form.scale_name and f"Color: {form.scale_name.lower()}.")
    surface.key([*form.scale, *form.legend])
    panels[0].name_y(form.unit.capitalize())
    for panel, heading in zip(panels, headings, strict=True):
        panel.head(heading)
        panel.foot("Time")
        # This label reserves the room for the real ones, which depend on the height that is left.
        panel.name_rows([0], ["0" * math.ceil(form.names_width / width_of("0", look.size))])
    surface.arrange()
    form.lay_out(*(look.zoom * min(panel.inches[side] for panel in panels) for side in (1, 0)))
    for index, panel in enumerate(panels):
        width = look.zoom * panel.inches[0] - form.totals_width
        _set_time_axis(panel, content, width, form.totals_width, look)
        form.draw(panel, index, width, has_y_axis=True)
        mark_failing(panel, content.failing(index))
        _mark_outlier(panel, content, index, width)
    return surface


def _mark_outlier(panel: Panel, content: Content, index: int, width: float) -> None:
    """If this run goes on beyond the time axis, say for how long, in place of the last ticks."""
    if not content.is_cut(index):
        return
    look = panel.look
    text = f"until {duration(content.lengths[index] * content.time_scale.factor)}"
    taken = (width_of(text, look.size, bold=True) + CUT_LABEL_MARGIN * look.zoom) / width
    ticks = zip(panel.get_xticks(), panel.get_xticklabels(), strict=True)
    kept = {time: label.get_text() for time, label in ticks if time <= (1 - taken) * content.seconds}
    panel.set_xticks(list(kept), kept.values())
    bottom, _ = panel.get_ylim()
    mark_cut(panel, content.seconds, bottom, text, weight="bold", up=-0.75 * look.line / look.zoom, bbox=None)


def _suitable_style(content: Content) -> str:
    return "areas" if suits_areas(content) else "heatmap"


def _set_time_axis(axes: Axes, content: Content, width: float, inset: float, look: Look) -> None:
    """Make the time axis ``width`` long, and leave ``inset`` free at its right."""
    content.time_scale.set_spaced_ticks(axes, content.seconds, width, look.size)
    axes.set_xlim(0, content.seconds * (1 + inset / width))


def _set_narrow_time_axis(panel: Panel, content: Content, width: float, *, has_label: bool) -> None:
    """Label the ticks with plain numbers, and name their unit to the left of the panel if it ``has_label``."""
    look = panel.look
    _set_time_axis(panel, content, BARE_TICK_GAIN * width, 0, look)
    labels = [label.get_text().partition(" ") for label in panel.get_xticklabels()]
    panel.set_xticks(panel.get_xticks(), [number for number, _, _ in labels])
    if has_label:
        _, _, unit = labels[-1]
        style = look.tight_text_style(color=GREY, ha="right", va="top", annotation_clip=False)
        offset = (-72 * 1.5 * PAD, -5)
        panel.annotate(f"time ({unit})", (0, 0), offset, "axes fraction", "offset points", **style)


def _legend_lines(styles: Sequence[Style], room: float, look: Look) -> list[list[Style]]:
    lines: list[list[Style]] = []
    for style in styles:
        if not lines or _legend_width([*lines[-1], style], look) > room:
            lines.append([])
        lines[-1].append(style)
    return lines


def _legend_width(styles: Sequence[Style], look: Look) -> float:
    spacing: float = LEGEND["handlelength"] + LEGEND["handletextpad"] + LEGEND["columnspacing"]
    return sum(width_of(style.label, look.size) + spacing * look.size / 72 for style in styles)


def _wrapped(headings: Sequence[str], width: float) -> tuple[list[str], str, bool]:
    """Return the headings with line breaks, their font weight, and whether all are whole, which is preferred."""
    for weight, max_lines in (("bold", 2), ("normal", 4)):
        wrapped = [_heading_lines(heading, width, bold=weight == "bold") for heading in headings]
        whole = {" ".join(lines): "\n".join(lines) for lines in wrapped if len(lines) <= max_lines}
        if whole.keys() >= set(headings):
            return [whole[heading] for heading in headings], weight, True
    short = names_in(headings, width)
    return [whole.get(heading, other) for heading, other in zip(headings, short, strict=True)], weight, False


def _heading_lines(heading: str, width: float, *, bold: bool) -> list[str]:
    """Wrap a heading, if possible before a remark such as "(3 lost)", so that the remark stays together."""
    lines = fit(heading, width, bold=bold)
    name, _, remark = heading.rpartition(" (")
    if not name or len(lines) == 1:
        return lines
    return min([*fit(name, width, bold=bold), *fit(f"({remark}", width, bold=bold)], lines, key=len)


class _Grid:
    """The size and the places of the panels. They take a second tier if they'd be too narrow for their headings."""

    def __init__(self, form: Form, look: Look, headings: Sequence[str], figure_width: float) -> None:
        self._form = form
        self._look = look
        self._figure_width = figure_width
        labels_width = width_of(WIDEST_TIME_LABEL, look.size) + PAD if len(headings) > 1 else 0.0
        self.left = PAD + max(form.names_width + (look.line if form.unit else 0.0), labels_width)
        fewest = math.ceil(len(headings) / MAX_COLUMNS)
        for tiers in range(fewest, fewest + 1 + (len(headings) > 4)):
            self._tiers = tiers
            self.columns = math.ceil(len(headings) / tiers)
            self.width = (figure_width - self.left - PAD + COLUMN_GAP) / self.columns - COLUMN_GAP
            room = max(self.width, 0.1) / look.zoom
            self.headings, self.heading_weight, are_whole = _wrapped(headings, room)
            if are_whole:
                break
        self.heading_pad = HEADING_PAD * look.zoom
        self._above = look.line * max(len(heading.splitlines()) for heading in self.headings)
        self._below = look.line + LINE_GAP * (2 if tiers > 1 else 1)

    def fit_height(self, frame: float, max_height: float, figsize: Size | None) -> None:
        """Set the heights, in a figure whose title and footer take the height ``frame``."""
        form = self._form
        around = frame + self._tiers * (self._above + self._below)
        if figsize:
            self.height = max((figsize[1] - around) / self._tiers, self._look.line)
            self.figure_height = figsize[1]
            form.lay_out(self.height, self.width)
        else:
            room = (max_height - around) / self._tiers
            growth = min(MAX_GROWTH, SCREEN_HEIGHT - max_height) / self._tiers
            form.lay_out(max(room, form.usual_height), self.width)
            share = len(self.headings) * (self.width - form.totals_width) / self._figure_width
            for_share = around * MIN_AXES_SHARE / max(share - MIN_AXES_SHARE * self._tiers, 0.01)
            self.height = max(room, form.usual_height, min(max(for_share, form.ample_height), room + growth))
            self.figure_height = around + self._tiers * self.height
            form.lay_out(self.height, self.width)
        self.width -= form.totals_width
        self.has_room = self.height >= form.min_height and self.width >= MIN_PANEL_WIDTH * self._look.zoom

    def place(self, index: int, footer: float) -> tuple[float, float, float, float]:
        """Return a panel's left, bottom, width and height, as fractions of the figure."""
        tier, column = divmod(index, self.columns)
        left = self.left + column * (self.width + COLUMN_GAP)
        bottom = footer + self._below + (self._tiers - 1 - tier) * (self._above + self.height + self._below)
        width = self._figure_width
        return left / width, bottom / self.figure_height, self.width / width, self.height / self.figure_height
