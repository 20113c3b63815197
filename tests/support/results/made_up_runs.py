"""Make up ledgers for the picture's tests, without a broker."""

import random

from labkit import tasks
from labkit.ledger import Kind, Ledger


def some_history(seed, ledger, moves=400, crew=4):
    """Record random events of a queue and its workers in the ledger; yield after each of them."""
    rng = random.Random(seed)
    queue, held, names = [], {}, [f"worker-{n}" for n in range(1, crew + 1)]
    published = tasks.random(moves, seed=seed)
    ledger.add(published)
    waiting = iter(published)
    for _ in range(moves):
        move, name = rng.random(), rng.choice(names)
        if name not in held:
            ledger.record(Kind.CONNECTED, None, name, rng.choice(["automatic", "manual"]))
            held[name] = []
        elif move < 0.3:
            task = next(waiting)
            ledger.record(Kind.PUBLISHED, task.id)
            ledger.record(Kind.CONFIRMED if move < 0.28 else Kind.RETURNED, task.id)
            if move < 0.28:
                queue.append(task.id)
        elif move < 0.6 and queue:
            held[name].append(queue.pop(0))
            ledger.record(rng.choice([Kind.DELIVERED, Kind.REDELIVERED]), held[name][-1], name)
        elif move < 0.9 and held[name]:
            task_id = held[name].pop(0)
            ledger.record(Kind.STARTED, task_id, name)
            ledger.record(Kind.FINISHED if move < 0.85 else Kind.FAILED, task_id, name)
            end = rng.choice([Kind.ACKNOWLEDGED, None, Kind.REQUEUED, Kind.DEAD_LETTERED, Kind.REJECTED])
            if end is not None and (move >= 0.85 or end == Kind.ACKNOWLEDGED):
                ledger.record(end, task_id, name)
        elif move < 0.93:
            ledger.record(rng.choice([Kind.CRASHED, Kind.STOPPED, Kind.DISCONNECTED]), None, name)
            del held[name]
        elif move < 0.95 and queue:
            ledger.record(Kind.LOST, queue.pop())
        yield


def ledger_of(workload, *events):
    """Return the ledger of published tasks and these events: (kind, number of the task or None, worker or None)."""
    ledger = Ledger()
    ledger.add(workload)
    for task in workload:
        ledger.record(Kind.PUBLISHED, task.id)
    for kind, number, worker in events:
        ledger.record(
            kind, number and workload[number - 1].id, worker, "manual" if kind is Kind.CONNECTED else None
        )
    return ledger


def done(worker, number, *more):
    """Return the events of a task that a worker does."""
    return [(kind, number, worker) for kind in (Kind.DELIVERED, Kind.STARTED, Kind.FINISHED, *more)]
