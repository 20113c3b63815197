"""Draw a chart's frame: its title, its panels, its key, and the sentence that says everything in words.

matplotlib's constrained layout finds the room for names, labels and keys. A chart is made for a projector: 10 inches
wide, no letter smaller than 14 points. Only ``show`` uses pyplot, so a chart doesn't affect the user's own figures.
"""

import base64
import copy
import html
import io
import warnings
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from matplotlib.artist import Artist
from matplotlib.axes import Axes
from matplotlib.backend_bases import FigureManagerBase
from matplotlib.backends.backend_agg import FigureCanvasAgg
from matplotlib.figure import Figure
from matplotlib.layout_engine import ConstrainedLayoutEngine
from matplotlib.lines import Line2D
from matplotlib.patches import Patch
from matplotlib.transforms import ScaledTranslation
from PIL import Image
lazy from matplotlib import pyplot

from labkit.base import checks
from labkit.base.notebook import in_notebook
from labkit.charts.drawing.colours import CHALK, FAINT, GREY, INK, PALE, PAPER, SHADE, darkened
from labkit.charts.drawing.look import Look, own_style
from labkit.charts.drawing.text_metrics import (
    LARGE,
    NORMAL,
    SMALL,
    fit,
    names_in,
    without_glyph_warnings,
    wrap,
)

WIDTH = 10.0  # inches
MAX_HEIGHT = 4.9  # inches: 470 pixels, which leaves room for the lines below a chart on a 720-pixel screen
# A compact chart has no title, and is meant to be shown about 560 pixels wide next to a text that states the result.
COMPACT_WIDTH = 7.5  # inches
COMPACT_MAX_HEIGHT = 2.6  # inches
PAD = 0.12  # inches around everything
NAME_WIDTH = 2.4  # inches that a name may take on the left
HEAD_WIDTH = WIDTH - NAME_WIDTH - 0.5  # inches of a line above or below a panel, which has names on the left
LABEL_GAP = 0.1  # inches between a bar and its label
NO_LABEL_AT = {"x": (0.5, -0.15), "y": (-0.08, 0.5)}  # beside a panel, in case a user adds one
LONG_TITLE_SIZE = 17  # points
FOOTER_LINE = 0.25  # inches
MIN_HEIGHT_SHARE = 0.5  # of their usual height, which panels need in a figure of a given size
DPI = 144  # sharp on a high-density screen
PNG_COLOURS = 128
FORMATS = ("png", "svg")
# Show the picture for the page's theme; without these rules (in an untrusted notebook, a mail) it is the light one.
_THEMES = "".join(
    f"{chart} .lk-light{{display:none!important}}{chart} .lk-dark{{display:block!important}}"
    for chart in (
        '[data-jp-theme-light="false"] .lk-chart',
        # VS Code shows widgets on white in every theme.
        ".vscode-dark .lk-chart:not(.cell-output-ipywidget-background *)",
    )
)
BROKER_DOWN: dict[str, Any] = {"facecolor": FAINT, "edgecolor": SHADE, "hatch": "\\\\", "linewidth": 0}


type Size = tuple[float, float]  # a width and a height in inches


class Format(NamedTuple):
    """The caller's own ``title`` and ``figsize``, if any, and the size of ordinary text in points."""

    title: str | None = None
    figsize: Size | None = None
    font_size: float = SMALL


class NoRoomError(Exception):
    """The text leaves too little room for the data in a figure of the given size."""


@dataclass(frozen=True)
class Style:
    """The name, colour and hatch of one thing, the same in every chart."""

    label: str
    colour: str
    hatch: str = ""
    edge: str = ""  # colour of the border and the hatch; white is seen best on strong colours
    thin: bool = False  # a mark instead of a bar
    marker: str = ""  # a matplotlib marker instead of a bar
    key_box: float = 0.42  # inches: the width of its box in a key that is placed by hand

    def patch_style(self) -> dict[str, Any]:
        """Return the keyword arguments of a matplotlib patch, or of a collection."""
        edge = self.edge or (CHALK if self.hatch else PAPER)
        linewidth = 1.6 if self.edge else 0.8
        return {"facecolor": self.colour, "edgecolor": edge, "hatch": self.hatch, "linewidth": linewidth}

    def in_key(self) -> Artist:
        """Return what a key shows of it."""
        if self.marker:
            return Line2D(
                [], [], color=self.colour, label=self.label, marker=self.marker, markersize=12, linestyle=""
            )
        if self.thin:
            mark: dict[str, Any] = {"marker": "|", "markersize": 16, "markeredgewidth": 4, "linestyle": ""}
            return Line2D([], [], color=self.colour, label=self.label, **mark)
        return Patch(label=self.label, **self.patch_style())


class Panel(Axes):
    """Axes with a line only at the bottom, and texts that are never read as formulas."""

    def __init__(self, *args: Any, look: Look | None = None, **options: Any) -> None:
        super().__init__(*args, **options)
        look = look or Look()
        self.look = look
        self.tick_params(
            labelsize=look.size, labelfontfamily=list(look.font), length=0, pad=7 * look.zoom, colors=INK
        )
        self.spines[["top", "right", "left"]].set_visible(False)
        self.spines["bottom"].set_color(GREY)
        self.spines[:].set_in_layout(False)  # they need no room, and measuring them is slow
        self.set_axisbelow(True)

    def rows(self, names: Sequence[str], longest: float, *, width: float = NAME_WIDTH, **style: Any) -> None:
        """Make a row for each name, from top to bottom, and room for a bar as long as ``longest``.

        The middle of a row is its number. Names are shortened to ``width`` inches, unless they have several lines.
        """
        if not any("\n" in name for name in names):
            names = names_in(names, width)
        self.set_xlim(0, longest or 1.0)
        self.set_ylim(len(names) - 0.5, -0.5)
        self.name_rows(range(len(names)), names, **style)
        self.set_xticks([])
        self.frame("left")

    def frame(self, side: str) -> None:
        """Draw a line along this side only."""
        self.spines[:].set_visible(False)
        self.spines[side].set(visible=True, color=GREY)

    def name_rows(self, middles: Sequence[float], names: Sequence[str], **style: Any) -> None:
        """Write names on the left."""
        self.set_yticks(middles, names, parse_math=False, **style)

    def cells(self, rows: Sequence[str], columns: Sequence[str], *, centred: bool = False) -> None:
        """Make a cell for each pair, 1 wide and 1 high; the whole numbers are its left edge and its middle."""
        self.set_xlim(0, len(columns))
        self.set_ylim(len(rows) - 0.5, -0.5)
        self.name_rows(range(len(rows)), rows, weight="bold")
        self.xaxis.tick_top()
        places = [column + 0.5 * centred for column in range(len(columns))]
        weight = "normal" if centred else "bold"
        self.set_xticks(places, columns, ha="center" if centred else "left", weight=weight, parse_math=False)
        self.spines["bottom"].set_visible(False)
        if not centred:
            self.hlines([row - 0.5 for row in range(len(rows) + 1)], 0, len(columns), PALE, linewidth=1.5)

    def write(self, x: float, y: float, text: str, right: float = 0.0, up: float = 0.0, **style: Any) -> None:
        """Write a text, ``right`` and ``up`` inches from this point; ``y`` is the middle of its height."""
        zoom = self.look.zoom
        place = self.transData + ScaledTranslation(right * zoom, up * zoom, self.figure.dpi_scale_trans)
        style = self.look.text_style(**{"va": "center_baseline", **style})
        self.text(x, y, text, transform=place, **style)

    def label(self, x: float, y: float, text: str, **style: Any) -> None:
        """Write a text behind the end of a bar."""
        self.write(x, y, text, right=LABEL_GAP, **style)

    def head(self, text: str, width: float | None = None, pad: float = 6, **style: Any) -> None:
        """Write a heading ``pad`` points above the panel."""
        style = {"fontsize": NORMAL, "weight": "bold", **style}
        lines = fit(text, width or self._line_width, style["fontsize"], bold=style["weight"] == "bold")
        self.set_title(
            "\n".join(lines), loc="left", pad=pad * self.look.zoom, **self.look.text_style(**style)
        )

    def foot(self, text: str, width: float | None = None) -> None:
        """Write below the panel what it shows."""
        lines = "\n".join(fit(text, width or self._line_width)[:2])
        self.set_xlabel(lines, loc="left", **self.look.text_style(color=GREY))

    def name_x(self, text: str) -> None:
        """Label the x-axis."""
        self.set_xlabel(text, **self.look.text_style())

    def name_y(self, text: str) -> None:
        """Label the y-axis, horizontally and above the panel."""
        self.head(text, weight="normal")

    @property
    def _line_width(self) -> float:
        return self.figure.bbox.width / self.figure.dpi / self.look.zoom - (WIDTH - HEAD_WIDTH)

    @property
    def inches(self) -> tuple[float, float]:
        """The width and the height in inches of the design, once the chart is arranged."""
        place = self.get_position()
        whole = self.figure.bbox
        pixels = self.figure.dpi * self.look.zoom
        return place.width * whole.width / pixels, place.height * whole.height / pixels


class Chart(Figure):
    """A matplotlib figure with a title that states the finding and a full description in words.

    In a notebook, the chart follows the light or dark theme. The description serves as the image's alt text, and can
    be expanded below the chart. ``print(chart)`` shows the title and the description, and ``savefig`` always saves the
    light version.

    Args:
        title: The title.
        sentence: The description.
        body: For a chart that is laid out manually, the height below the title, in inches.
        compact: If True, the chart is smaller and its title isn't drawn.
        compact_size: The width and the maximum height of a compact chart, in inches.
        format: The ``title`` and ``figsize`` that were passed to a chart function.

    Attributes:
        title: The title. Use ``titled`` to change it.
        sentence: The description, which includes the chart's numbers.
    """

    _max_large_lines = 2  # a title that needs more gets smaller letters

    def __init__(
        self,
        title: str,
        sentence: str,
        *,
        compact: bool = False,
        compact_size: tuple[float, float] = (COMPACT_WIDTH, COMPACT_MAX_HEIGHT),
        format: Format | None = None,
    ) -> None:
        self.compact = compact
        width, self._max_height = compact_size if compact else (WIDTH, MAX_HEIGHT)
        format = format or Format()
        self.look = Look(format.font_size)
        self._figsize = format.figsize
        self._footer_height = 0.0  # real inches
        self._pad = PAD * self.look.zoom
        h_pad = self._pad / 2 if compact else self._pad
        self._engine = ConstrainedLayoutEngine(w_pad=self._pad, h_pad=h_pad, wspace=0.02, hspace=0.0)
        super().__init__(
            figsize=self._figsize or (width, 2 * WIDTH), dpi=DPI, facecolor=PAPER, layout=self._engine
        )
        FigureCanvasAgg(self)
        self.sentence = sentence
        self.below = ""  # HTML to put below the picture, see results.task_popups
        self.playable_runs: Sequence[Any] = ()  # a report and the website can play them below the picture
        self.title = title if format.title is None else format.title
        if format.title:
            self._write_title(wrap)
        elif format.title is None and not compact:
            self._write_title(fit)

    @property
    def width(self) -> float:
        """The width in inches, as if the text had its usual size."""
        return self.get_figwidth() / self.look.zoom

    def __getstate__(self) -> dict[str, Any]:
        return {**super().__getstate__(), "playable_runs": ()}  # type: ignore[dict-item]  # a ledger has locks

    def titled(self, title: str) -> Chart:
        """Replace the title and return the chart, for example to ask a question without giving away the answer."""
        self.title = title
        if not self.compact:
            self._write_title(wrap)
        return self

    def _write_title(self, to_lines: Callable[[str, float, float, bool], list[str]]) -> None:
        room = self.width - 3 * PAD
        is_long = len(to_lines(self.title, room, LARGE, True)) > self._max_large_lines
        size = LONG_TITLE_SIZE if is_long else LARGE
        lines = "\n".join(to_lines(self.title, room, size, True))
        style = self.look.text_style(size, weight="bold", ha="left")
        self._heading = self.suptitle(lines, x=PAD / self.width, **style)

    @own_style()
    def panels(self, rows: int = 1, columns: int = 1, **grid: Any) -> list[Panel]:
        """Add a grid of panels and return them row by row. Other keyword arguments go to ``Figure.subplots``."""
        made = self.subplots(
            rows, columns, squeeze=False, subplot_kw={"axes_class": Panel, "look": self.look}, **grid
        )
        return list(made.flat)

    def footnote(self, text: str, colour: str = GREY) -> None:
        """Add a note at the bottom, above any earlier notes. Call ``key`` afterward to put the legend above them."""
        self._footer_height = self._footer_height or self._pad / 2
        style = self.look.text_style(color=colour)
        for line in reversed(fit(text, self.width - 3 * PAD)):
            self.text(
                self._pad, self._footer_height, line, transform=self.dpi_scale_trans, va="bottom", **style
            )
            self._footer_height += FOOTER_LINE * self.look.zoom

    def caveat(self, text: str, colour: str = INK) -> None:
        """Add a footnote that is also part of the description. An empty text adds nothing."""
        if text:
            self.footnote(text, colour)
            self.sentence += f" {text}"

    def key(self, entries: Iterable[Style | Artist]) -> None:
        """Add a legend below the panels, using as few lines as possible.

        Args:
            entries: The styles or matplotlib artists to explain.
            left: For a chart that is laid out manually, the legend's distance from the left edge, in inches.
            bottom: For such a chart, the legend's distance from the bottom, in inches.
        """
        handles = [entry.in_key() if isinstance(entry, Style) else entry for entry in entries]
        style: dict[str, Any] = {
            "loc": "outside lower left", "frameon": False, "labelcolor": INK, "borderpad": 0.2, "handleheight": 1.0,
            "columnspacing": 1.6, "handletextpad": 0.5,
            "prop": {"family": list(self.look.font), "size": self.look.size},
        }  # fmt: skip
        if self._footer_height:
            style.update(
                loc="lower left", borderaxespad=0, borderpad=0.1, labelspacing=0.2, columnspacing=1.1
            )
            style.update(bbox_to_anchor=(self._pad, self._footer_height), bbox_transform=self.dpi_scale_trans)
        for columns in range(len(handles), 0, -1):
            legend = self.legend(handles=handles, ncols=columns, **style)
            for text in legend.get_texts():
                text.set_parse_math(False)
            with without_glyph_warnings():
                extent = legend.get_window_extent()
            if columns == 1 or extent.width < self.bbox.width - 2 * self._pad * DPI:
                if self._footer_height:
                    self._footer_height += extent.height / DPI
                return
            legend.remove()

    def arrange(self, height: float, min_height: float | None = None) -> Chart:
        """Lay out the panels and the text around them, and return the chart.

        Args:
            height: The combined height of the panels, in inches.
            min_height: How far the panels may shrink so that the chart fits on a screen, in inches. By default, they
                don't shrink.
        """
        for axis in (axis for axes in self.axes for axis in (axes.xaxis, axes.yaxis)):
            if (
                not axis.get_label_text()
            ):  # else matplotlib measures all ticks again and again, to place no label
                axis.set_label_coords(*NO_LABEL_AT[axis.axis_name])
        with without_glyph_warnings():
            if self._figsize:
                self.set_figheight(self._figsize[1] + 2 * WIDTH)  # the layout fails if the text doesn't fit
            self._lay_out()
            rows = {round(place.y0, 4): place.height for place in (axes.get_position() for axes in self.axes)}
            frame = self.get_figheight() * (1 - sum(rows.values()))
            if self._figsize:
                needed = MIN_HEIGHT_SHARE * height if min_height is None else min(height, min_height)
                self.require_room(self._figsize[1] - frame >= needed * self.look.zoom)
            elif min_height is not None:
                room = self._max_height - frame
                height = min(height, max(room, min_height))
            self.set_figheight(self._figsize[1] if self._figsize else frame + height)
            self._lay_out()
        self.set_layout_engine("none")  # so that drawing it again moves nothing
        return self

    def require_room(self, fits: bool) -> None:
        """Give up on a chart with a ``figsize`` unless its content ``fits``, to redraw it with smaller text."""
        if self._figsize and not fits:
            raise NoRoomError

    def _lay_out(self) -> None:
        footer = self._footer_height / self.get_figheight()
        self._engine.set(rect=(0, footer, 1, 1 - footer))
        self._engine.execute(self)

    def draw(self, renderer: Any) -> None:
        """Render the chart. matplotlib creates some ticks only now, and they mustn't take on the user's style."""
        with own_style(is_resized=bool(self._figsize)):
            super().draw(renderer)

    def savefig(self, *args: Any, **options: Any) -> None:
        """Save the light version of the chart. This takes the same arguments as matplotlib's ``savefig``."""
        with own_style():
            super().savefig(*args, **options)

    def show(self, warn: bool = True, *, block: bool | None = None) -> None:
        """Display the chart in a notebook, or else open a window as ``plt.show()`` does.

        Args:
            warn: If False, don't warn when matplotlib's backend can't open windows.
            block: Whether to wait until all windows are closed. By default, it waits unless pyplot is interactive.
        """
        if in_notebook():
            from IPython.display import display

            display(self)
            return
        # The window gets a copy, so that resizing or zooming doesn't change what savefig writes.
        shown = copy.deepcopy(self)
        shown.set_dpi(pyplot.rcParams["figure.dpi"])
        vars(shown).pop("_original_dpi", None)  # or else a scaled screen would bring back the old resolution
        pyplot.figure(shown)
        with warnings.catch_warnings():
            if not warn:
                warnings.filterwarnings("ignore", message=".*non-interactive")
            pyplot.show(block=block)
        if type(shown.canvas.manager) is FigureManagerBase:
            pyplot.close(shown)  # there is no window for the user to close

    def png(self) -> bytes:
        """Return the chart as a PNG image, with a reduced palette to keep it small."""
        # The same canvas again, because it remembers the sizes of texts.
        canvas = self.canvas if isinstance(self.canvas, FigureCanvasAgg) else FigureCanvasAgg(self)
        with without_glyph_warnings():
            drawn, size = canvas.print_to_buffer()
        picture = Image.frombytes("RGB", size, drawn, "raw", "RGBX")
        # It has a third of the bytes and looks the same; the other methods take five times as long.
        picture.quantize(PNG_COLOURS, Image.Quantize.FASTOCTREE).save(small := io.BytesIO(), "PNG")
        return small.getvalue()

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> dict[str, str]:
        light = self.png()
        with darkened(self):
            pictures = [base64.b64encode(png).decode("ascii") for png in (light, self.png())]
        below = "" if self.compact else self.below + _in_words(self.sentence)
        return {
            "text/html": _markup(pictures, self.sentence, self.get_figwidth(), below),
            "image/png": pictures[0],
            "text/plain": str(self),
        }

    def __str__(self) -> str:
        return f"{self.title}\n{self.sentence}"

    def __repr__(self) -> str:
        return f"<Chart {self.title!r}>"


def _markup(pictures: Sequence[str], sentence: str, width: float, below: str) -> str:
    """Return the HTML of both pictures, of which the page shows one, with more HTML ``below`` them."""
    words = html.escape(sentence, quote=True)
    images = "".join(
        f'<img class="lk-{theme}" alt="{words}" src="data:image/png;base64,{picture}"'
        f' style="width:{width * 96:.0f}px; max-width:100%; height:auto; display:{shown}">'
        for theme, picture, shown in zip(("light", "dark"), pictures, ("block", "none"), strict=True)
    )
    room = f"margin:0; width:100%; max-width:{width * 96:.0f}px"
    return (
        f'<figure class="lk-chart lk-clickable" style="{room}">'
        f"<style>{_THEMES}</style>{images}{below}</figure>"
    )


def _in_words(sentence: str) -> str:
    """Return the HTML of the sentence, folded."""
    return (
        '<details style="margin:.2em 0 .2em 22px; font-size:14px; max-width:58em">'
        f'<summary style="cursor:pointer; opacity:.8">Chart description</summary>'
        f"{html.escape(sentence)}</details>"
    )


def to_bytes(figure: Figure, format: str = "png") -> bytes:
    """Return a chart as the contents of an image file, in its light theme.

    Args:
        figure: A chart, or any other matplotlib figure.
        format: "png" or "svg".

    Raises:
        UsageError: If the format is anything else.
    """
    checks.one_of("format", format, FORMATS)
    file = io.BytesIO()
    with without_glyph_warnings():
        figure.savefig(file, format=format, dpi=figure.dpi)
    return file.getvalue()


def empty_chart(title: str, sentence: str, format: Format | None = None) -> Chart:
    """Return a chart that only says why there is nothing to draw."""
    chart = Chart(title, sentence, format=format)
    (panel,) = chart.panels()
    panel.set(facecolor=FAINT, xticks=[], yticks=[])
    return chart.arrange(0.8)
