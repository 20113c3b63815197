"""Lay out the management API's samples as a table, with the same numbers and gaps as the load chart."""

from collections.abc import Iterator
from dataclasses import replace
from operator import attrgetter
from typing import Any

lazy from pandas import DataFrame

from labkit.base.frames import frame_of_rows
from labkit.loads.load import COUNTED
from labkit.loads.samples import Sample, SampledLoads
from labkit.loads.series import LoadSeries

COUNTS = (
    "unacknowledged",
    "own_ready",
    "ready",
    "total_unacknowledged",
    *COUNTED,
    "raw_unacknowledged",
    "direct_ready",
)
DTYPES = {"seconds": "float64", "worker": "str", **dict.fromkeys(COUNTS, "Int64"), "at_least": "boolean"}


def loads_frame(loads: SampledLoads) -> DataFrame:
    """Return a row for each sample and worker."""
    samples = sorted(loads.samples, key=attrgetter("time"))
    origin = samples[0].time if loads.origin is None and samples else loads.origin or 0.0
    # The chart starts at the origin, so the samples before it need a series of their own.
    earlier = [sample for sample in samples if sample.time < origin]
    series = LoadSeries(loads, loads.origin)
    earlier_series = LoadSeries(replace(loads, samples=earlier))
    rows = [
        *_rows(earlier, earlier_series, list(series.workers), origin),
        *_rows(samples[len(earlier) :], series, list(series.workers), origin),
    ]
    undercounted = _undercounted(loads, samples)
    for row in rows:
        if "delivered" in row:
            row["at_least"] = row["worker"] in undercounted
    return frame_of_rows(rows, DTYPES)


def _undercounted(loads: SampledLoads, samples: list[Sample]) -> set[str]:
    """Return the workers whose last sample may fall short of their totals."""
    workers = set()
    for last in samples[-1].loads if samples else ():
        final = loads.final.get(last.worker, last)
        if final.at_least or last.is_behind(final) or (final.stale and loads.origin is None):
            workers.add(last.worker)
    return workers


def _rows(
    samples: list[Sample], series: LoadSeries, workers: list[str], origin: float
) -> Iterator[dict[str, Any]]:
    for index, sample in enumerate(samples):
        ready = series.ready.values[index]
        queues: dict[str, Any] = {"seconds": sample.time - origin, "ready": ready}
        if sample.api_depth is not None and ready is not None:
            queues["total_unacknowledged"] = sample.api_depth.unacknowledged
        if series.loads.origin is not None:  # a watch has only the API
            queues["direct_ready"] = sample.ready
        if not workers:
            yield queues
        reported = {load.worker: load for load in sample.loads if not load.late or load.delivered}
        for worker in workers:
            row = {**queues, "worker": worker}
            if worker in series.workers:
                row["unacknowledged"] = series.workers[worker].values[index]
            if series.queues:
                row["own_ready"] = series.own[worker].values[index] if worker in series.own else 0
            if load := reported.get(worker):
                row |= {name: getattr(load, name) for name in COUNTED}
                row["raw_unacknowledged"] = load.unacknowledged
            yield row
