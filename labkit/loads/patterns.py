"""Find the patterns in a run's load that the API's numbers prove, however late and however coarse they are."""

from typing import NamedTuple

from labkit.loads.curve import summed
from labkit.loads.series import LoadSeries

MIN_HEAD_START = 0.25  # of the run


class EarlyFinish(NamedTuple):
    """The ``first`` worker ran out of tasks this many ``seconds`` before the ``last`` one."""

    first: str
    last: str
    seconds: float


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


def early_finish(series: LoadSeries) -> EarlyFinish | None:
    """Return the worker that was the first to run out of tasks for good, if the last one still had several then."""
    curves = {name: series.load_of(name) for name, held in series.workers.items() if held.gone_at is None}
    emptied = {}
    for name, curve in curves.items():
        # A zero at the very end shows that the worker was still there.
        if curve.peak and curve.values[-1] is not None:
            ends = [step.end for step in curve.steps if step.value]
            emptied[name] = max(ends + [end for _, end in series.workers[name].brief])
    if len(emptied) < 2:
        return None
    first = min(emptied, key=lambda name: emptied[name])
    last = max(emptied, key=lambda name: emptied[name])
    seconds = emptied[last] - emptied[first]
    remaining = max((step.value for step in curves[last].steps if step.end > emptied[first]), default=0)
    # Only a run has a last task. In a watch, either worker may be about to get more.
    if (
        remaining < 2
        or not series.has_origin
        or seconds <= max(series.lag.gauges, MIN_HEAD_START * series.duration)
    ):
        return None
    return EarlyFinish(first, last, seconds)
