"""Made-up runs on one queue, with exact times and limits, for tests that need no broker."""

from labkit.ledger import Kind, Ledger, WorkerSetup
from labkit.ledger.limits import ChannelLimits, ConsumerLimit, Limits
from labkit.ledger.routing import QueueSettings, Subscription
from labkit.results import Run
from labkit.tasks import Task

STEPS = {
    "to": [Kind.DELIVERED],
    "again": [Kind.REDELIVERED],
    "ack": [Kind.ACKNOWLEDGED],
    "requeue": [Kind.REQUEUED],
    "start": [Kind.DELIVERED, Kind.STARTED],
    "done": [Kind.FINISHED, Kind.ACKNOWLEDGED],
}


def channel(*prefetches, queue="jobs", **more):
    return ChannelLimits(tuple(ConsumerLimit(queue, prefetch) for prefetch in prefetches), **more)


def thread(name, prefetch=0, concurrency=1, **more):
    subscription = Subscription("jobs", prefetch, concurrency=concurrency)
    return WorkerSetup(name, kind="thread", subscription=subscription, **more)


def program(name, *history, prefetch=1):
    """Return a tapped program. Its history has ``Limits``, or just a channel for one that it had from the start."""
    limits = tuple(entry if isinstance(entry, Limits) else Limits(0.0, (entry,)) for entry in history)
    return WorkerSetup(name, kind="program", subscription=Subscription("jobs", prefetch), limits=limits)


def run_of(setups, script, costs, *, published=1.0, joined=None, about=None, queue_type="classic"):
    """Return a run. Its script is like "2 Ada to 1, 3 Ada ack 1": a time, a worker, a step and a task's number."""
    workload = [Task(f"t-{number}", b"", cost=cost) for number, cost in enumerate(costs, 1)]
    rows = [(published, Kind.PUBLISHED, task.id, None, None) for task in workload]
    for setup in setups:
        mode = "foreign" if setup.kind == "program" else setup.ack or "manual"
        rows.append(((joined or {}).get(setup.name, 0.0), Kind.CONNECTED, None, setup.name, mode))
    for line in filter(None, script.split(",")):
        time, worker, step, number = line.split()
        if step == "crash":
            rows.append((float(time), Kind.CRASHED, None, worker, None))
        else:
            rows += [(float(time), kind, f"t-{number}", worker, None, int(number)) for kind in STEPS[step]]
    ledger = Ledger.from_events(sorted(rows, key=lambda row: row[0]))
    ledger.add(workload)
    ledger.routing.queues["jobs"] = QueueSettings(queue_type)
    ledger.routing.add_tasks({task.id: "jobs" for task in workload}, True, {})
    for setup in setups:
        ledger.routing.roster.enroll(setup, 0.0)
    return Run("made up", ledger, about=about or {})
