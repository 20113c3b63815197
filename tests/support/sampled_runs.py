"""Runs that consist of nothing but the management API's samples, one per second."""

from labkit.ledger import Ledger
from labkit.loads import Load, Loads, Sample
from labkit.loads.loads import Depth
from labkit.management.api_objects import FRESH_AGE
from labkit.results.run import Run

SILENT = "silent"  # listed by the API, but without statistics
GONE = "gone"
READY_OVER_AMQP = 999  # which the chart must not use


def sampled(name="", *, ready=None, final=(), age=FRESH_AGE, **held):
    """Return a run in which each worker holds these numbers of messages, and the queue has ``ready``."""
    samples = []
    for second, numbers in enumerate(zip(*held.values(), strict=True)):
        loads = tuple(map(_load, held, numbers))
        unacknowledged = sum(load.unacknowledged for load in loads)
        in_queue = ready[second] if ready else 0
        depth = None if in_queue == SILENT else Depth(in_queue, unacknowledged)
        samples.append(Sample(second, loads, READY_OVER_AMQP, unacknowledged, api_depth=depth))
    totals = {load.worker: load for load in final or [Load(worker, 8, 8) for worker in held]}
    return Run(name, Ledger(), Loads(totals, samples, statistics_age=age))


def _load(worker, number):
    if number in (SILENT, GONE):
        return Load(worker, late=number == SILENT, stale=number == GONE)
    return Load(worker, unacknowledged=number)


def no_limit():
    return sampled("no limit", Ada=[0, 0, 8, 7, 6, 5, 4, 3, 2, 0], Ben=[0, 0, 4, 0, 0, 0, 0, 0, 0, 0])


def prefetch_one():
    return sampled("prefetch 1", Ada=[0, 0, 1, 1, 1, 0], Ben=[0, 0, 1, 1, 1, 0], ready=[0, 0, 13, 9, 5, 0])


def automatic():
    final = [Load("Ben", 10, automatic=10, stale=True)]
    return sampled(Ben=[SILENT, SILENT, 0, 0, 0, 0, GONE], ready=[10, 10, 10, 0, 0, 0, 0], final=final)


def crash():
    final = [Load("Ada", 10, 10, 4), Load("Ben", 6, 2, stale=True)]
    return sampled(Ada=[0, 6, 5, 4, 8, 6, 4, 2, 1, 0], Ben=[0, 6, 5, 4, *[GONE] * 6], final=final)


def crowd(workers, name="worker"):
    return sampled(**{f"{name}-{number}": [0, number, number, 3, 2, 1, 0] for number in range(workers)})
