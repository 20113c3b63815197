"""Find the patterns in a run's load that the API's numbers prove, however late and however coarse they are."""

from __future__ import annotations

from labkit.loads.curve import summed
from labkit.loads.series import LoadSeries


def backlog_stayed_in_queue(series: LoadSeries) -> bool:
    """Return True if more tasks waited in shared queues than the workers held, for most of their working time."""
    curves = list(series.workers.values())
    held = sum(curve.real_peak.at_least for curve in curves)
    shared = summed(list(series.shared.values()))
    if not held or shared.peak <= held + sum(curve.peak for curve in series.own.values()):
        return False
    working = 0.0
    waiting = 0.0
    for index in range(1, len(series.times)):
        ready = shared.values[index]
        has_work = any(curve.values[index] or curve.ceilings[index] for curve in curves)
        if ready is not None and has_work:
            seconds = series.times[index] - series.times[index - 1]
            working += seconds
            waiting += seconds if ready else 0.0
    # For a moment, the queue may still report tasks that the workers have taken.
    return waiting > series.lag.gauges and waiting >= working / 2
