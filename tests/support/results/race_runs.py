"""Made-up runs of strategies, for tests of the race's picture."""

from labkit.ledger import Kind, Ledger
from labkit.ledger.routing import Subscription
from labkit.tasks import Task
from support.results.teams import run_with_team


def work(task, worker, start, end):
    """Return the events of a task that a worker processes and acknowledges."""
    kinds = [(start, Kind.DELIVERED), (start, Kind.STARTED), (end, Kind.FINISHED), (end, Kind.ACKNOWLEDGED)]
    return [(at, kind, task, worker, None) for at, kind in kinds]


def strategy_run(name, workload, workers, events, *, start=1.0, queue_of=None, priorities=None, **about):
    """Return a run whose tasks are all published at ``start``; the times of ``events`` count from there.

    ``workers`` has a Subscription for each name.
    """
    opening = [(0.0, Kind.CONNECTED, None, worker, "manual") for worker in workers]
    opening += [(start, Kind.PUBLISHED, task.id, None, None) for task in workload]
    later = sorted(((start + at, *rest) for at, *rest in events), key=lambda event: event[0])
    ledger = Ledger.from_events([*opening, *later])
    ledger.add(workload)
    for worker, subscription in workers.items():
        ledger.routing.roster.amend(worker, subscription=subscription)
    ledger.routing.add_tasks(
        queue_of or {task.id: "lane-1/tasks" for task in workload}, True, priorities or {}
    )
    return run_with_team(name, ledger, about={"strategy": {}, **about})


def team(count, *queues):
    subscription = Subscription("", 1, queues or ("lane-1/tasks",))
    return {f"worker-{number}": subscription for number in range(1, count + 1)}


def steady_run(name, seconds, *, count=2, workers=1, queues=1, start=1.0, **about):
    """Return a run in which the workers take turns, and each task takes ``seconds``."""
    workload = [Task(str(number + 1), b"", cost=1, key=f"key {number % queues}") for number in range(count)]
    events = []
    for number, task in enumerate(workload):
        turn, worker = divmod(number, workers)
        events += work(task.id, f"worker-{worker + 1}", turn * seconds, (turn + 1) * seconds)
    queue_of = {task.id: f"lane-1/{task.key}" for task in workload}
    crew = team(workers, *dict.fromkeys(queue_of.values()))
    return strategy_run(name, workload, crew, events, start=start, queue_of=queue_of, **about)
