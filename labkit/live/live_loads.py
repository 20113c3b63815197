"""Show the load chart live: it scrolls as the management API reports. ``front/loads_chart.js`` draws it."""

import functools
import itertools
import json
import statistics
import threading
import time
from collections.abc import Mapping, Sequence
from typing import Any

lazy import anywidget
lazy import traitlets

from labkit.base import checks
from labkit.base.words import natural
from labkit.live import front_end
from labkit.loads import Loads
from labkit.loads.curve import MIN_GAP, Step
from labkit.loads.levels import level_labels, level_limits, level_shades
from labkit.loads.rows import Row, queue_rows, worker_row
from labkit.loads.series import LoadSeries

WINDOW = 30.0  # seconds
MAX_WORKER_LANES = 8
TITLE = "Load per worker"
MIN_TOP = 2  # messages at the top of a lane, so that a single message doesn't fill it
# A queue that is longer than both of these would flatten the workers' areas, so the chart becomes a heat map.
MAX_SHARED_TOP = 20  # messages
MAX_SCALE_RATIO = 4  # times the highest load of a worker
HEAT_MAP_HOLD = (
    10.0  # seconds for which a heat map stays after it was last needed, so that the form doesn't flicker
)

Frame = dict[str, Any]


@functools.cache
def _widget_class() -> Any:
    """Return the widget's class. It is defined on first use, because importing anywidget is slow."""

    class LoadsView(anywidget.AnyWidget):
        """Each frame replaces the previous one, so neither the kernel nor the browser keeps a history."""

        _esm = front_end.script("loads_widget.js")
        _css = front_end.style() + front_end.read("loads_chart.css")
        frame = traitlets.Unicode("{}").tag(sync=True)

    return LoadsView


class LiveLoads:
    """A load chart that scrolls, with a lane for the queue's ready messages and one for each worker.

    Args:
        window: How much time the chart shows, in seconds.
        title: The heading above the lanes.
        max_lanes: The number of workers that are drawn as areas on the queue's scale. With more workers, or with a
            queue that would flatten the areas, the chart becomes a heat map with a row for every worker.
        height: The chart's height in pixels. By default, it depends on the number of lanes.

    Attributes:
        widget: The chart, to display or to put inside another widget.
        frame: What the chart currently shows, as plain data.

    Raises:
        UsageError: If ``window`` or ``max_lanes`` isn't positive.
    """

    def __init__(
        self,
        window: float = WINDOW,
        *,
        title: str = TITLE,
        max_lanes: int = MAX_WORKER_LANES,
        height: int | None = None,
    ) -> None:
        if not 0 < window < float("inf"):
            raise checks.refused("window", window, "Use a positive number of seconds.")
        if max_lanes < 1:
            raise checks.refused("max_lanes", max_lanes, "Use 1 or more.")
        self.window = window
        self.title = title
        self.frame: Frame = {}
        self.widget = _widget_class()()
        self.widget.layout.width = "100%"
        self._max_lanes = max_lanes
        self._height = height
        self._lock = threading.Lock()
        self._closed = False
        self._latest_arrived = time.monotonic()
        self.update(Loads())

    def update(self, loads: Loads, *, final: bool = False) -> None:
        """Show the end of these samples. You can call this from any thread, and it does nothing after ``close()``.

        The chart keeps scrolling between updates, and hatches the time for which a sample is overdue. With
        ``final=True``, it stops at the last sample instead.
        """
        with self._lock:
            if self._closed:
                return
            frame = loads_frame(loads, self.window, self._max_lanes, self.frame.get("crowded_at"))
            if frame["latest"] != self.frame.get("latest"):
                self._latest_arrived = time.monotonic()
            age = round(time.monotonic() - self._latest_arrived, 2)
            self.frame = {**frame, "title": self.title, "height": self._height, "age": age, "final": final}
            self.widget.frame = json.dumps(self.frame)

    def close(self) -> None:
        """Remove the chart from the page. It is safe to call this again."""
        with self._lock:
            if not self._closed:
                self._closed = True
                self.widget.layout.close()
                self.widget.close()


def loads_frame(loads: Loads, window: float, max_lanes: int, crowded_at: float | None = None) -> Frame:
    """Return the last ``window`` seconds of the samples as plain data, with times on the samples' clock.

    The frame has ``levels`` if it is a heat map. ``crowded_at`` is when areas last didn't fit, from the previous frame.
    """
    times = [sample.time for sample in loads.samples]
    latest = max(times, default=0.0)
    recent = sorted(moment for moment in times if moment >= latest - window)
    intervals = [later - earlier for earlier, later in itertools.pairwise(recent)]
    interval = statistics.median(intervals or [0.5])
    # The chart trails the latest sample by one interval, so its left edge needs the samples just before the window.
    origin = max(min(times, default=0.0), latest - window - 2 * interval)
    series = LoadSeries(loads, origin, scrolls=True)
    peaks = {
        name: series.load_of(name).peak
        for name, curve in series.workers.items()
        if curve.gone_at is None
        or origin + curve.gone_at > latest - window
        or (name in series.own and series.own[name].peak)
    }
    workers = [worker_row(series, name) for name in sorted(peaks, key=natural)]
    (queues,) = queue_rows([series]) if series.queues else ([Row("queue", "queue", ready=[series.ready])],)
    worker_peak = max(peaks.values(), default=0)
    queue_peak = max((row.total.peak for row in queues), default=0)
    flattens_workers = bool(workers) and queue_peak > max(MAX_SHARED_TOP, MAX_SCALE_RATIO * worker_peak)
    if len(workers) > max_lanes or flattens_workers:
        crowded_at = latest
    elif crowded_at is not None and not 0 <= latest - crowded_at < HEAT_MAP_HOLD:
        crowded_at = None
    if crowded_at is None:
        top = max(MIN_TOP, queue_peak, worker_peak)
        levels = []
    else:
        top = max(MIN_TOP, queue_peak)
        levels = _levels(worker_peak)
    automatic = _last_automatic_deliveries(loads, origin)
    return {
        "latest": round(latest, 2) if times else None,
        "window": window,
        "interval": round(interval, 2),
        "overdue": round(max(MIN_GAP, 3 * interval), 2),
        "crowded_at": crowded_at,
        "top": top,
        "levels": levels,
        "queues": [_lane(row, origin, {}) for row in queues],
        "workers": [_lane(row, origin, automatic) for row in workers],
        "note": _source(series) if times else "Waiting for RabbitMQ's management API…",
    }


def _levels(peak: int) -> list[Frame]:
    """Return the heat map's color scale: the highest load, the label and the shade of each level above zero."""
    limits = level_limits(peak)
    levels = zip(limits, level_labels(limits), level_shades(limits), strict=True)
    return [{"limit": limit, "label": label, "shade": shade} for limit, label, shade in levels]


def _lane(row: Row, origin: float, automatic: Mapping[str, float]) -> Frame:
    def moment(seconds: float) -> float:
        return round(origin + seconds, 2)

    def moved(steps: Sequence[Step]) -> list[list[float]]:
        return [[moment(step.start), moment(step.end), step.value] for step in steps]

    certain = row.certain_steps
    gone_at = row.unacknowledged.gone_at if row.kind == "worker" else None
    zero = "no load" if row.held else "empty"
    return {
        "name": row.name,
        "kind": row.kind,
        "steps": moved(row.total.steps),
        "unacked": moved(row.unacknowledged.steps),
        "certain": moved(certain),
        "has_ready": any(curve.peak for curve in row.ready),
        "zero": "" if row.name in automatic else zero,
        "gaps": [[moment(start), moment(end)] for start, end in row.gaps],
        "brief": [[moment(start), moment(end)] for start, end in row.brief],
        "absences": [[moment(start), moment(end)] for curve in row.held for start, end in curve.absences],
        "automatic": automatic.get(row.name),
        "gone": None if gone_at is None else moment(gone_at),
        "current": certain[-1].value if certain and certain[-1].end >= row.total.times[-1] else None,
    }


def _last_automatic_deliveries(loads: Loads, origin: float) -> dict[str, float]:
    """Return when each worker last received a message with automatic acknowledgement, which never shows as load."""
    counts: dict[str, int] = {}
    latest: dict[str, float] = {}
    for sample in loads.samples:
        for load in sample.loads:
            if sample.time >= origin and load.automatic > counts.get(load.worker, load.automatic):
                latest[load.worker] = round(sample.time, 2)
            counts[load.worker] = load.automatic
    return latest


def _source(series: LoadSeries) -> str:
    return f"Source: management API, lag up to {series.lag.gauges:.0f}\N{NO-BREAK SPACE}s"
