"""Put the panels of a load chart side by side, on a chart of the lab's or on the caller's axes. Lengths are in inches.

The chart is laid out by hand, because the rows depend on the room that is left, and because a layout engine would take
longer than drawing does.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from labkit.charts.caller_axes import CallerAxes
from labkit.charts.chart import PAD, Chart, Size, Style
from labkit.charts.chart_input import ChartInput
from labkit.charts.colours import GREY, INK
from labkit.charts.loads_content import Content, RowLayout
from labkit.charts.loads_panel import BRIEF, OWN, UNACKED, numbers_width
from labkit.charts.look import Look
from labkit.charts.text_metrics import fit, names_in, width_of
from labkit.loads.series import LoadSeries

MAX_COLUMNS = 6
MIN_WORKER_ROWS = 4  # the chart grows rather than show fewer
MIN_SCALED_ROWS = 6  # the same with a scaler, whose later workers would vanish in a sum
MIN_AXES_SHARE = 0.505  # of the figure; the chart grows to reach it
MIN_PANEL_WIDTH = 1.0
MAX_GROWTH = 1.0
SCREEN_HEIGHT = 5.8  # a taller chart wouldn't fit in a notebook on a 720-pixel screen
UNIT = "messages"
SHORT_LABELS = {UNACKED: "unacked", OWN: "own queue", BRIEF: "brief tasks"}
LEGEND: dict[str, Any] = {
    "frameon": False, "borderpad": 0, "borderaxespad": 0, "handlelength": 1.0, "handleheight": 0.9,
    "handletextpad": 0.35, "columnspacing": 0.8, "labelspacing": 0.1,
}  # fmt: skip

COLUMN_GAP = 0.14
LINE_GAP = 0.06


class LoadChart(Chart):
    """A chart that gives its panels all the room between the title and one line for the legend and the source."""

    _max_large_lines = 1

    def fill(
        self, runs: Sequence[ChartInput], series: Sequence[LoadSeries], headings: Sequence[str]
    ) -> Chart:
        """Draw the runs, and return the chart."""
        self.set_layout_engine("none")
        content = Content(runs, series, self.look)
        if self.compact:
            content.totals = {}  # the text beside a compact chart states the result
        footer = self._add_footer(content)
        header = LINE_GAP
        if self.get_suptitle():
            lines = self._heading.get_text().count("\n") + 1
            header = PAD + lines * 1.2 * float(self._heading.get_fontsize()) / 72
        grid = _Grid(content, headings, self.get_figwidth(), self._max_height, header + footer, self._figsize)
        self.require_room(grid.has_room)
        if self.get_suptitle() and self._figsize:
            self._heading.set_y(1 - 0.7 * PAD / grid.figure_height)
        self.set_figheight(grid.figure_height)
        for index, heading in enumerate(grid.headings):
            axes = self.add_axes(grid.place(index, footer), facecolor="none")
            axes.spines[:].set_visible(False)
            axes.tick_params(axis="x", length=3, pad=2, labelsize=self.look.size, colors=GREY)
            axes.tick_params(axis="x", labelfontfamily=list(self.look.font))
            content.draw(axes, index, grid.layout, grid.width, has_y_axis=grid.has_y_axis(index))
            axes.tick_params(labelbottom=index >= len(runs) - grid.columns)
            if not grid.has_y_axis(index):
                axes.set_yticks([])
            # With fixed positions, matplotlib doesn't measure every tick to place these.
            axes.set_title(
                heading, loc="left", y=1, pad=3, **content.look.tight_text_style(weight=grid.heading_weight)
            )
            axes.xaxis.set_label_coords(0.5, -0.1)
            axes.yaxis.set_label_coords((PAD / 2 + content.look.line - grid.left) / grid.width, 0.5)
        self.axes[0].set_ylabel(UNIT, **content.look.tight_text_style(color=GREY))
        self.sentence = " ".join([self.sentence, *grid.layout.notes()])
        return self

    def _add_footer(self, content: Content) -> float:
        """Add the legend and the source, on one line if some wording fits, and return their height."""
        look = content.look
        room = self.get_figwidth() - 2 * PAD
        short = _shortened(content.styles)
        options = [(styles, source) for source in content.sources() for styles in (content.styles, short)]
        fitting = [
            pair for pair in options if _legend_width(pair[0], look) + width_of(pair[1], look.size) <= room
        ]
        styles, source = fitting[0] if fitting else options[-1]
        if content.teams and not fitting:
            # The legend and the source each have a line to themselves.
            styles = content.styles if _legend_width(content.styles, look) <= room else short
            source = next((text for text in content.sources() if width_of(text, look.size) <= room), source)
        bottom = LINE_GAP if fitting else LINE_GAP + look.line
        place = self.dpi_scale_trans
        style = look.tight_text_style(color=GREY, ha="right", va="bottom", transform=place)
        self.text(PAD + room, LINE_GAP, source, **style)
        legend_lines = 1 if _legend_width(styles, look) <= room or not content.teams else 2
        self.legend(
            handles=[style.in_key() for style in styles],
            ncols=max(math.ceil(len(styles) / legend_lines), 1),
            loc="lower left",
            bbox_to_anchor=(PAD, bottom),
            bbox_transform=place,
            labelcolor=INK,
            prop={"family": list(look.font), "size": look.size},
            **LEGEND,
        )
        return bottom + legend_lines * look.line + LINE_GAP / 2


def draw_on(
    surface: CallerAxes, runs: Sequence[ChartInput], series: Sequence[LoadSeries], headings: Sequence[str]
) -> CallerAxes:
    """Draw each run on one of the caller's axes."""
    surface.require_own_rows(are_alike=True)
    zoom = surface.look.zoom
    content = Content(runs, series, surface.look)
    surface.footnote(f"{content.sources()[-1]}.")
    surface.key(_shortened(content.styles))
    panels = surface.panels()
    panels[0].name_y(UNIT.capitalize())
    draft = RowLayout(content, zoom * panels[0].inches[1], is_aligned=True)
    for panel, heading in zip(panels, headings, strict=True):
        panel.head(heading)
        panel.foot("Time")
        # This label reserves the room for the real ones, which depend on the height that is left.
        panel.name_rows([0], ["000 " + max("\n".join(draft.names).splitlines(), key=width_of)])
    surface.arrange()
    layout = RowLayout(content, zoom * min(panel.inches[1] for panel in panels), is_aligned=True)
    for index, panel in enumerate(panels):
        width = zoom * panel.inches[0]
        if layout.totals_width > width / 2:
            layout.totals = {}
            layout.totals_width = 0.0
        content.draw(panel, index, layout, width, has_y_axis=True, inset=layout.totals_width)
    return surface


def _shortened(styles: Sequence[Style]) -> list[Style]:
    return [replace(style, label=SHORT_LABELS.get(style, style.label)) for style in styles]


def _legend_width(styles: Sequence[Style], look: Look) -> float:
    spacing: float = LEGEND["handlelength"] + LEGEND["handletextpad"] + LEGEND["columnspacing"]
    return sum(width_of(style.label, look.size) + spacing * look.size / 72 for style in styles)


def _wrapped(headings: Sequence[str], width: float) -> tuple[list[str], str]:
    """Return the headings with line breaks, and their font weight. They are shortened only as a last resort."""
    for weight, max_lines in (("bold", 2), ("normal", 3)):
        wrapped = [fit(heading, width, bold=weight == "bold") for heading in headings]
        whole = {" ".join(lines): "\n".join(lines) for lines in wrapped if len(lines) <= max_lines}
        if whole.keys() >= set(headings):
            break
    short = names_in(headings, width)
    return [whole.get(heading, other) for heading, other in zip(headings, short, strict=True)], weight


class _Grid:
    """The size and the places of the panels, in a figure whose title and footer take the height ``frame``."""

    def __init__(
        self,
        content: Content,
        headings: Sequence[str],
        figure_width: float,
        max_height: float,
        frame: float,
        figsize: Size | None,
    ) -> None:
        self._content = content
        self._figure_width = figure_width
        self._tiers = math.ceil(len(headings) / MAX_COLUMNS)
        self.columns = math.ceil(len(headings) / self._tiers)
        line = content.look.line
        min_height = min(content.height_for(len(content.workers)), content.height_for(MIN_WORKER_ROWS))
        if content.teams and len(content.workers) <= MIN_SCALED_ROWS and not figsize:
            min_height = content.height_for(len(content.workers))
        self._ticks_height = line + LINE_GAP
        self._heading_height = line if any(headings) else 0.0
        growth = min(MAX_GROWTH, SCREEN_HEIGHT - max_height)
        needed = 0.0
        # The rows decide how wide the panels are, which decides how high the headings are, which affects the rows.
        for is_last in (False, False, True):
            around = frame + self._tiers * (self._heading_height + self._ticks_height)
            room = (max_height - around) / self._tiers
            self.height = max(room, min_height, min(needed * around, room + growth / self._tiers))
            self.figure_height = around + self._tiers * self.height
            if figsize:
                self.height = max((figsize[1] - around) / self._tiers, line)
                self.figure_height = figsize[1]
            self._fit_width()
            self.has_room = self.height >= min_height and self.width >= MIN_PANEL_WIDTH * content.look.zoom
            if is_last:
                break
            overhang = 0.0 if content.teams else COLUMN_GAP / 3
            self.headings, self.heading_weight = _wrapped(
                headings, (self.width + overhang) / content.look.zoom
            )
            self._heading_height = line * max(len(heading.splitlines()) for heading in self.headings)
            share = len(headings) * self.width / figure_width
            needed = MIN_AXES_SHARE / max(share - MIN_AXES_SHARE * self._tiers, 0.01)

    def _fit_width(self) -> None:
        look = self._content.look
        self.layout = RowLayout(self._content, self.height)
        names = max(width_of(line, look.size) for name in self.layout.names for line in name.split("\n"))
        y_axis = names + max(numbers_width(scale, look) for scale in self.layout.scales)
        self.left = PAD + look.line + y_axis
        self._gap = COLUMN_GAP + (0 if self.layout.is_aligned else y_axis)
        room = self._figure_width - self.left - PAD - self.layout.totals_width
        self.width = (room + self._gap) / self.columns - self._gap

    def has_y_axis(self, index: int) -> bool:
        """Return True unless this panel shares the y-axis of the one to its left."""
        return index % self.columns == 0 or not self.layout.is_aligned

    def place(self, index: int, footer: float) -> tuple[float, float, float, float]:
        """Return a panel's left, bottom, width and height, as fractions of the figure."""
        tier, column = divmod(index, self.columns)
        left = self.left + column * (self.width + self._gap)
        tier_height = self._heading_height + self.height + self._ticks_height
        bottom = footer + self._ticks_height + (self._tiers - 1 - tier) * tier_height
        width = self._figure_width
        return left / width, bottom / self.figure_height, self.width / width, self.height / self.figure_height
