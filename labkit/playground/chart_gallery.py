"""Draw the charts of a comparison for the page, and turn them into files to download."""

import html
import re
from typing import NamedTuple

from labkit import charts
from labkit.base.log import logger
from labkit.compare import Comparison
from labkit.compare.saving import TOTALS_CHART

MEDIA_TYPES = {"png": "image/png", "svg": "image/svg+xml"}
MAX_FILE_STEM = 80  # characters
POINTS_PER_INCH = 72


class Drawing(NamedTuple):
    """A chart as HTML, its title, which states the finding, and its height in multiples of its font size."""

    markup: str
    finding: str
    height: float = 0.0


class Download(NamedTuple):
    """A file for the browser to save."""

    name: str
    media_type: str
    content: bytes


class ChartGallery:
    """The charts of these ``results``, by their tab's title; ``drawn`` has those that are ready."""

    def __init__(self, results: Comparison) -> None:
        self.results = results
        self.drawn: dict[str, Drawing] = {}
        self._compact = charts.comparison_charts(results, compact=True)
        self.titles = [title for title in self._compact if title != TOTALS_CHART]

    def draw(self, title: str) -> None:
        """Draw a chart for the page, unless it is ready. This takes a moment."""
        if title in self.drawn:
            return
        try:
            chart = self._compact[title]()
            height = chart.get_figheight() * POINTS_PER_INCH / chart.look.size
            self.drawn[title] = Drawing(chart._repr_mimebundle_()["text/html"], chart.title, height)
        except Exception as error:  # the other charts are still worth showing
            logger.debug("Could not draw the chart %r", title, exc_info=True)
            self.drawn[title] = Drawing(f"<p>This chart couldn't be drawn: {html.escape(str(error))}</p>", "")

    def download(self, title: str, extension: str) -> Download:
        """Return the full-size chart, with its title and the workload's name, as a "png" or "svg" file."""
        chart = charts.comparison_charts(self.results)[title]()
        words = re.findall(r"\w+", f"{self.results.title[:MAX_FILE_STEM]} {title}".lower())
        return Download(
            f"{'-'.join(words)}.{extension}", MEDIA_TYPES[extension], charts.to_bytes(chart, extension)
        )
