"""Runs that consist of the management API's samples, one at the end of each second since the first task."""

from dataclasses import replace

from labkit.ledger import Kind, Ledger
from labkit.loads import Load, Loads, Sample, total
from labkit.loads.load import Balance
from labkit.loads.loads import Depth, QueueSample
from labkit.management.api_objects import FRESH_AGE
from labkit.results.one_run.run import Run

SILENT = "silent"  # listed by the API, but without statistics
GONE = "gone"
READY_OVER_AMQP = 999  # which the chart must not use


def sampled(name="", *, ready=None, own=None, final=(), age=FRESH_AGE, prefetch=0, **held):
    """Return a run in which each worker holds these numbers of messages, and the shared queue has ``ready``.

    ``own`` has the ready messages in workers' own queues. Those workers don't consume from the shared one.
    """
    own = own or {}
    samples = []
    courses = [list(_loads(worker, numbers, prefetch)) for worker, numbers in held.items()]
    for second, loads in enumerate(zip(*courses, strict=True)):
        unacknowledged = sum(load.unacknowledged for load in loads)
        in_queue = ready[second] if ready else 0
        queues = [
            _queue(load.worker, own[load.worker][second], [load]) for load in loads if load.worker in own
        ]
        if sharing := [load for load in loads if load.worker not in own]:
            queues.append(_queue("tasks", in_queue, sharing))
        depths = [queue.depth for queue in queues]
        depth = None if None in depths else Depth(sum(each.ready for each in depths), unacknowledged)
        samples.append(
            Sample(second + 1, loads, READY_OVER_AMQP, unacknowledged, api_depth=depth, queues=tuple(queues))
        )
    totals = {load.worker: load for load in final or samples[-1].loads}
    ledger = Ledger.from_events([(0.0, Kind.PUBLISHED, "task-1", None, None)])
    return Run(name, ledger, Loads(totals, samples, total(totals.values()), statistics_age=age))


def _queue(name, ready, loads):
    depth = None if ready == SILENT else Depth(ready, total(loads).unacknowledged)
    return QueueSample(name, depth, tuple(load.worker for load in loads if not load.stale))


def _loads(worker, numbers, prefetch):
    """Yield a worker's load in each second. It receives tasks when the number rises, and acks them when it falls."""
    load = Load(worker, prefetch=prefetch)
    for number in numbers:
        if number in (SILENT, GONE):
            load = replace(load, unacknowledged=0, balance=None)
            yield replace(load, late=number == SILENT, stale=number == GONE)
        else:
            change = number - load.unacknowledged
            load += Load("", delivered=max(change, 0), acknowledged=max(-change, 0), unacknowledged=change)
            load = replace(load, balance=Balance(number, prefetch))
            yield load


def no_limit():
    return sampled("no limit", Ada=[0, 0, 8, 7, 6, 5, 4, 3, 2, 0], Ben=[0, 0, 8, 0, 0, 0, 0, 0, 0, 0])


def prefetch_one():
    return sampled(
        "prefetch 1", Ada=[0, 0, 1, 1, 1, 0], Ben=[0, 0, 1, 1, 1, 0], ready=[0, 0, 13, 9, 5, 0], prefetch=1
    )


def swamped():
    own = {"Ada": [2, 4, 6, 8, 6, 4], "Ben": [0] * 6}
    return sampled("random", Ada=[1] * 6, Ben=[1, 1, 1, 0, 0, 0], own=own, prefetch=1)


def automatic():
    final = [Load("Ben", 10, automatic=10, stale=True)]
    return sampled(Ben=[SILENT, SILENT, 0, 0, 0, 0, GONE], ready=[10, 10, 10, 0, 0, 0, 0], final=final)


def crash():
    final = [Load("Ada", 10, 10, 4), Load("Ben", 6, 2, stale=True)]
    return sampled(Ada=[0, 6, 5, 4, 8, 6, 4, 2, 1, 0], Ben=[0, 6, 5, 4, *[GONE] * 6], final=final)


def crowd(workers, name="worker"):
    return sampled(**{f"{name}-{number}": [0, number, number, 3, 2, 1, 0] for number in range(workers)})
