"""``detection``: show for each failure when it happened, when a metric showed it, and when the alert was raised."""

from __future__ import annotations

from collections.abc import Sequence

from matplotlib.ticker import MaxNLocator

from labkit import checks
from labkit.alerts import Detection
from labkit.charts.chart import Chart, Style
from labkit.charts.colours import FAINT, ORANGE, SHADE, VERMILLION
from labkit.words import seconds

NOT_VISIBLE = Style("not yet visible in the metrics", SHADE, "\\\\")
VISIBLE = Style("visible, alert pending", ORANGE, "//")
ROW_HEIGHT = 0.42  # inches
WIDEST_NAME = 3.2  # inches of a failure's name
ALERT_MARK = 0.22  # inches between an alert's mark and its label


def detection(detections: Sequence[Detection]) -> Chart:
    """Draw a bar for each failure, from the moment at which it was true to its alert.

    UsageError for anything but a list of detections.
    """
    given = list(detections)
    if not given or not all(isinstance(one, Detection) for one in given):
        raise checks.refused("detections", detections, "Give a list of labkit.alerts.Detection.")
    last = max(given, key=lambda one: one.silent)
    text = " ".join(
        f"{one.failure[:1].upper()}{one.failure[1:]}: it showed up in the metrics after {seconds(one.unseen)},"
        f" and {one.alert} fired after {seconds(one.silent)}."
        for one in given
    )
    title = f"The slowest alert took {seconds(last.silent)} to fire: {last.failure}"
    if len(given) == 1:
        title = f"The alert took {seconds(last.silent)} to fire: {last.failure}"
    chart = Chart(title, text)
    (panel,) = chart.panels()
    panel.rows([one.failure for one in given], last.silent, width=WIDEST_NAME)
    for row, one in enumerate(given):
        panel.barh(row, one.unseen, 0.67, **NOT_VISIBLE.patch_style())
        panel.barh(row, one.silent - one.unseen, 0.67, one.unseen, **VISIBLE.patch_style())
        panel.plot([one.silent], [row], "D", color=VERMILLION, markersize=11, clip_on=False, zorder=3)
        panel.write(one.silent, row, f"{seconds(one.silent)} {one.alert}", right=ALERT_MARK, weight="bold")
    panel.xaxis.set_major_locator(MaxNLocator(nbins=5, integer=True))
    panel.spines["bottom"].set_visible(True)
    panel.grid(axis="x", color=FAINT)
    panel.foot("Seconds since the failure")
    chart.key([NOT_VISIBLE, VISIBLE])
    return chart.arrange(ROW_HEIGHT * len(given))
