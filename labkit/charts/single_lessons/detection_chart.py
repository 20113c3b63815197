"""``detection``: show for each failure when it happened, when a metric showed it, and when the alert was raised."""

from collections.abc import Sequence

from matplotlib.ticker import MaxNLocator

from labkit.alerts import Detection
from labkit.base import checks
from labkit.base.words import duration
from labkit.charts.drawing.chart import Chart, Style
from labkit.charts.drawing.colours import FAINT, NEUTRAL, SHADE, TROUBLE
from labkit.charts.drawing.look import own_style

NOT_VISIBLE = Style("not yet visible in the metrics", SHADE, "\\\\")
VISIBLE = Style("visible, alert pending", NEUTRAL)
ROW_HEIGHT = 0.42  # inches
WIDEST_NAME = 3.2  # inches of a failure's name
ALERT_MARK = 0.22  # inches between an alert's mark and its label


@own_style()
def detection(detections: Sequence[Detection]) -> Chart:
    """Draw how long each failure took to show up in the metrics and to trigger its alert.

    Args:
        detections: One ``labkit.alerts.Detection`` per failure.

    Raises:
        UsageError: If the list is empty or contains anything else.
    """
    given = list(detections)
    if not given or not all(isinstance(timing, Detection) for timing in given):
        raise checks.refused("detections", detections, "Use a list of labkit.alerts.Detection objects.")
    last = max(given, key=lambda timing: timing.alert_delay)
    text = " ".join(
        f"With {timing.failure}, the metrics showed the problem after {duration(timing.metric_delay)},"
        f" and {timing.alert} fired after {duration(timing.alert_delay)}."
        for timing in given
    )
    title = f"The slowest alert, for {last.failure}, took {duration(last.alert_delay)} to fire"
    if len(given) == 1:
        title = f"The alert for {last.failure} took {duration(last.alert_delay)} to fire"
    chart = Chart(title, text)
    (panel,) = chart.panels()
    panel.rows([timing.failure for timing in given], last.alert_delay, width=WIDEST_NAME)
    for row, timing in enumerate(given):
        panel.barh(row, timing.metric_delay, 0.67, **NOT_VISIBLE.patch_style())
        panel.barh(
            row, timing.alert_delay - timing.metric_delay, 0.67, timing.metric_delay, **VISIBLE.patch_style()
        )
        panel.plot([timing.alert_delay], [row], "D", color=TROUBLE, markersize=11, clip_on=False, zorder=3)
        panel.write(
            timing.alert_delay,
            row,
            f"{duration(timing.alert_delay)} {timing.alert}",
            right=ALERT_MARK,
            weight="bold",
        )
    panel.xaxis.set_major_locator(MaxNLocator(nbins=5, integer=True))
    panel.spines["bottom"].set_visible(True)
    panel.grid(axis="x", color=FAINT)
    panel.foot("Seconds since the failure")
    chart.key([NOT_VISIBLE, VISIBLE])
    return chart.arrange(ROW_HEIGHT * len(given))
