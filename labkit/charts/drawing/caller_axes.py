"""Let a chart draw on the caller's axes as it would on a ``Chart``, but in the caller's style.

The legend and the notes go inside the axes, above the data. The room around the axes is the caller's, and a caveat that
was placed there could be cut off.
"""

from collections.abc import Iterable, Sequence
from itertools import product
from typing import Any, cast

import numpy as np
from matplotlib import rcParams
from matplotlib.artist import Artist
from matplotlib.axes import Axes
from matplotlib.font_manager import FontProperties
from matplotlib.offsetbox import AnchoredText
from matplotlib.text import Text
from matplotlib.transforms import Affine2D, Bbox, ScaledTranslation, TransformedBbox

from labkit.charts.drawing.chart import Panel, Style
from labkit.charts.drawing.colours import GREY, palette_for, recolor
from labkit.charts.drawing.look import Look
from labkit.charts.drawing.text_metrics import SMALL, width_of, without_glyph_warnings, wrap
from labkit.errors import UsageError

# Multiples of the caller's font size. Text shrinks until it fits into its share of the height of the axes.
NOTE_SCALES = (0.8, 0.7, 0.6, 0.5)
LEGEND_SCALES = (1.0, 0.85, 0.7, 0.6)
NOTES_SHARE = 0.25
STRIP_SHARE = 0.25
FLOATING_SHARE = 0.4
MAX_HEADROOM = 0.6
OVERHANG = 0.03  # of the axes, so that a marker on their edge stays whole
MARGIN = 0.05  # inches
STRIP: dict[str, Any] = {
    "loc": "upper left", "frameon": False, "borderpad": 0, "borderaxespad": 0.3, "handlelength": 1.2,
    "handletextpad": 0.35, "columnspacing": 0.8, "labelspacing": 0.2,
}  # fmt: skip


class CallerPanel:
    """The caller's axes, with the methods of a ``Panel``. Everything else is passed on to the axes."""

    write = Panel.write
    label = Panel.label
    rows = Panel.rows

    def __init__(self, axes: Axes, look: Look) -> None:
        self.axes = axes
        self.look = look
        self.heading = ""
        self.pad = 0.0  # real inches that the chart needs for labels above its data
        width, height = self.room()
        self.inches = (width / look.zoom, height / look.zoom)
        self.earlier_artists = set(axes.get_children())
        self.earlier_handles = axes.get_legend_handles_labels()[0]
        self._earlier_limits = {}
        for name, group in (("x", axes.get_shared_x_axes()), ("y", axes.get_shared_y_axes())):
            if any(sibling.has_data() for sibling in group.get_siblings(axes)):
                self._earlier_limits[name] = getattr(axes, f"get_{name}lim")()

    def __getattr__(self, name: str) -> Any:
        return getattr(self.axes, name)

    def grid(self, **style: Any) -> None:
        """Leave the grid to the caller's style."""

    def frame(self, side: str) -> None:
        """Leave the spines to the caller's style."""

    def name_rows(self, middles: Sequence[float], names: Sequence[str], **style: Any) -> None:
        """Write names on the left."""
        self.axes.set_yticks(middles, names, parse_math=False, usetex=False, **style)
        self.axes.grid(False, axis="y", which="both")

    def head(self, text: str, width: float = 0, pad: float = 0) -> None:
        """Set the heading, and keep ``pad`` points free above the data."""
        self.heading = text
        self.pad = pad * self.look.zoom / 72

    def foot(self, text: str) -> None:
        """Label the x-axis."""
        _fill(self.axes.set_xlabel(""), text, self.room()[0])

    name_x = foot

    def name_y(self, text: str) -> None:
        """Label the y-axis."""
        _fill(self.axes.set_ylabel(""), text, self.room()[1])

    def room(self) -> tuple[float, float]:
        """Return the real inches that the axes will still have once a layout has made room for their labels."""
        axes = self.axes
        dpi = axes.figure.dpi
        size = np.array(axes.bbox.size)
        if place := axes.get_subplotspec():
            grid = place.get_gridspec()
            widths = np.array(grid.get_width_ratios())
            heights = np.array(grid.get_height_ratios())
            shares = [
                widths[place.colspan].sum() / widths.sum(),
                heights[place.rowspan].sum() / heights.sum(),
            ]
            with without_glyph_warnings():
                whole = axes.get_tightbbox(bbox_extra_artists=[], for_layout_only=True) or axes.bbox
            labels = whole.size - size + 3 * MARGIN * dpi
            size = np.clip(np.multiply(axes.figure.bbox.size, shares) - labels, size / 2, size)
        return size[0] / dpi, size[1] / dpi

    def confine(self, artist: Artist, headroom: float) -> None:
        """Keep an artist within the axes. One that spans their height leaves this share free at the top."""
        axes = self.axes
        place = Artist.get_transform(artist)
        if place is axes.get_xaxis_transform():
            artist.set_transform(Affine2D().scale(1, 1 - headroom) + place)
        if isinstance(artist, Text) and place is not axes.transAxes:
            room = self.inches[0] * self.look.zoom
            width = max(
                width_of(line, self.look.size, artist.get_fontweight() == "bold")
                for line in artist.get_text().split("\n")
            )
            anchor = axes.transAxes.inverted().transform(place.transform(artist.get_position()))[0]
            left = (
                anchor * room
                - width * {"left": 0, "center": 0.5, "right": 1}[artist.get_horizontalalignment()]
            )
            shift = max(-left, min(0, room - left - width))
            artist.set_transform(place + ScaledTranslation(shift, 0, axes.figure.dpi_scale_trans))
        artist.set_in_layout(False)
        # Otherwise, zooming in with set_xlim would spill the rest of the chart over the whole figure.
        if not artist.get_clip_on():
            artist.set(clip_on=True, clip_box=TransformedBbox(Bbox.unit().padded(OVERHANG), axes.transAxes))

    def keep_earlier_data(self) -> None:
        """Widen the limits, so that they don't cut off what these axes, or any that share them, already showed."""
        for name, earlier in self._earlier_limits.items():
            axis = getattr(self.axes, f"{name}axis")
            limits = [*earlier, *axis.get_view_interval()]
            if axis.get_scale() == "log":
                limits = [limit for limit in limits if limit > 0]
            getattr(self.axes, f"set_{name}bound")(min(limits), max(limits))


class CallerAxes:
    """The caller's axes, with the methods that charts use to fill a ``Chart``. Call ``finish`` at the end."""

    def __init__(self, axes: Sequence[Axes], title: str | None) -> None:
        self.look = Look(rcParams["font.size"], palette=palette_for(axes[0], rcParams["text.color"]))
        self._panels = [CallerPanel(panel, self.look) for panel in axes]
        self.width = min(panel.inches[0] for panel in self._panels)
        self._title = title
        self._notes: list[str] = []
        self._handles: list[Any] = []
        self._is_key_floating = False
        self._headroom = 0.0  # the share of the height that is above the data

    def panels(self, rows: int = 1, **grid: Any) -> list[Panel]:
        """Return all the caller's axes, however they are arranged."""
        return cast("list[Panel]", self._panels)

    def require_own_rows(self, are_alike: bool) -> None:
        """Refuse a shared y-axis that would put the wrong names on rows. Panels that ``are_alike`` may share one."""
        given = [panel.axes for panel in self._panels]
        for axes in given:
            for other in set(axes.get_shared_y_axes().get_siblings(axes)) - {axes}:
                if other.has_data() or (other in given and not are_alike):
                    what = "ax shares its y-axis with another panel, but this chart needs rows of its own."
                    raise UsageError(what, do="Create the axes without sharey.", field="ax")

    def footnote(self, text: str, colour: str = GREY) -> None:
        """Add a note, unless the text is empty."""
        if text:
            self._notes.append(text)

    caveat = footnote

    def key(self, entries: Iterable[Style | Artist], *, floating: bool = False) -> None:
        """Set the legend's entries. A ``floating`` legend goes wherever matplotlib finds room among the data."""
        self._handles = [entry.in_key() if isinstance(entry, Style) else entry for entry in entries]
        self._is_key_floating = floating
        self._restyle(self._handles)

    def arrange(self, height: float = 0, min_height: float | None = None) -> CallerAxes:
        """Add the titles, the notes and the legend, and give the panels the room that is left."""
        first = self._panels[0]
        for panel in self._panels:
            lines = [self._title if panel is first else "", panel.heading]
            if title := "\n".join(filter(None, lines)):
                _fill(panel.axes.set_title(""), title, panel.room()[0])
        rooms = [panel.room() for panel in self._panels]
        with without_glyph_warnings():
            notes = self._add_notes(*rooms[-1])
            legend = self._add_legend(*rooms[0], below=notes if len(rooms) == 1 else 0.0)
        needed = max(notes, legend) + max(panel.pad for panel in self._panels)
        self._headroom = min(needed / min(height for _, height in rooms), MAX_HEADROOM)
        for panel, (width, height) in zip(self._panels, rooms, strict=True):
            panel.inches = (width / self.look.zoom, height * (1 - self._headroom) / self.look.zoom)
        return self

    def _add_notes(self, width: float, height: float) -> float:
        """Write the notes at the top of the last axes, and return their height."""
        if not self._notes:
            return 0.0
        for scale in NOTE_SCALES:
            lines = wrap(" ".join(self._notes), width - 2 * MARGIN, scale * self.look.size)
            needed = len(lines) * scale * self.look.line + MARGIN
            if needed <= NOTES_SHARE * height:
                break
        style = self.look.tight_text_style(fontsize=scale * SMALL, color=GREY)
        note = AnchoredText("\n".join(lines), "upper left", pad=0, borderpad=0.4, prop=style, frameon=False)
        self._panels[-1].axes.add_artist(note)
        return needed

    def _add_legend(self, width: float, height: float, below: float) -> float:
        """Add the legend to the first axes, ``below`` inches from the top, and return where the data may begin."""
        if not self._handles:
            return below
        panel = self._panels[0]
        axes = panel.axes
        dpi = axes.figure.dpi
        handles = [*self._handles, *panel.earlier_handles]
        lowered = axes.transAxes + ScaledTranslation(0, -below, axes.figure.dpi_scale_trans)
        place = {**STRIP, "bbox_to_anchor": (0, 1), "bbox_transform": lowered}
        max_columns = len(handles)
        share = STRIP_SHARE
        if self._is_key_floating:
            place = {"bbox_to_anchor": (0, 0, 1, 1 - min(below / height, MAX_HEADROOM)), "labelspacing": 0.25}
            max_columns = 1
            share = FLOATING_SHARE
        size = FontProperties(size=rcParams["legend.fontsize"]).get_size_in_points()
        for scale, columns in product(LEGEND_SCALES, range(max_columns, 0, -1)):
            font = {"family": list(self.look.font), "size": scale * size}
            legend = axes.legend(handles=handles, ncols=columns, prop=font, **place)
            legend.set_in_layout(False)
            for text in legend.get_texts()[: len(self._handles)]:
                text.set(parse_math=False, usetex=False)
            extent = legend.get_window_extent()
            if extent.width / dpi <= width - MARGIN and extent.height / dpi <= share * height:
                break
        return below if self._is_key_floating else below + extent.height / dpi + 1.5 * MARGIN

    def finish(self) -> None:
        """Adapt what the chart drew to the caller's style, and extend the y-axes to clear the legend and the notes."""
        # All tops are calculated before any is set, because the axes may share their limits.
        tops = []
        for panel in self._panels:
            axes = panel.axes
            added = set(axes.get_children()) - panel.earlier_artists - {axes.get_legend()}
            self._restyle([part for artist in added for part in artist.findobj()])
            for artist in added:
                panel.confine(artist, self._headroom)
            to_data = (axes.transScale + axes.transLimits).inverted()
            tops.append(to_data.transform((0, 1 / (1 - self._headroom)))[1])
        for panel, top in zip(self._panels, tops, strict=True):
            if self._headroom:
                panel.axes.set_ylim(top=top)
            panel.keep_earlier_data()

    def _restyle(self, artists: Sequence[Artist]) -> None:
        self.look.scale_strokes(artists)
        recolor(artists, self.look.palette)


def _fill(label: Text, text: str, width: float) -> None:
    """Give a label a literal text, wrapped to ``width`` inches."""
    lines = wrap(text, width, float(label.get_fontsize()), label.get_fontweight() == "bold")
    label.set(text="\n".join(lines), parse_math=False, usetex=False)
