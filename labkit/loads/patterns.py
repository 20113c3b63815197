"""Find the patterns in a run's load that the API's numbers prove, however late and however coarse they are."""

from __future__ import annotations

import bisect
from collections.abc import Sequence
from typing import NamedTuple

from labkit.loads.curve import summed
from labkit.loads.series import LoadSeries


class Imbalance(NamedTuple):
    """From ``start`` to ``end``, in seconds, ``busiest`` held ``at_least`` tasks while ``idlest`` held ``at_most``."""

    busiest: str
    at_least: int
    idlest: str
    at_most: int
    start: float
    end: float


def imbalance(series: LoadSeries) -> Imbalance | None:
    """Return the widest gap between two workers' loads that lasted for longer than the API's lag."""
    # A gauge can be so old that it describes the time before the period; then the period has to be longer.
    length = series.lag.gauges + (0 if series.is_counted else series.lag.counters)
    widest: Imbalance | None = None
    difference = 1  # one task more or less is no imbalance
    for first, start in enumerate(series.times):
        end = bisect.bisect_left(series.times, start + length)
        if end == len(series.times):
            break
        period = slice(first + 1, end + 1)
        floors = {name: _known(curve.values[period]) for name, curve in series.workers.items()}
        ceilings = {name: _known(curve.ceilings[period]) for name, curve in series.workers.items()}
        at_least = {name: min(values) for name, values in floors.items() if values}
        at_most = {name: max(values) for name, values in ceilings.items() if values}
        if not at_least or not at_most or series.times[end] - start > 2 * length:  # samples are missing
            continue
        busiest = max(at_least, key=at_least.__getitem__)
        idlest = min(at_most, key=at_most.__getitem__)
        if at_least[busiest] - at_most[idlest] > difference and at_least[busiest] >= 2 * at_most[idlest]:
            difference = at_least[busiest] - at_most[idlest]
            widest = Imbalance(busiest, at_least[busiest], idlest, at_most[idlest], start, series.times[end])
    return widest


def _known(values: Sequence[int | None]) -> list[int]:
    """Return the values if all of them are known, and otherwise none."""
    known = [value for value in values if value is not None]
    return known if len(known) == len(values) else []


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
