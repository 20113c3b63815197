"""Simulate comparisons without a broker, so that every time in them is exact."""

import random
from dataclasses import replace
from itertools import accumulate

from labkit.ledger import Kind, Ledger
from labkit.loads import Load, Loads, Sample
from labkit.loads.loads import Depth, QueueSample
from labkit.management.api_objects import FRESH_AGE
from labkit.results.comparisons.comparison import Comparison, Result
from labkit.tasks import Task
from support.results.teams import run_with_team

API_LAG = 1.5  # seconds before the simulated management API has numbers


def workload(*specs):
    """Return tasks from their seconds of work, or from dictionaries of a Task's fields."""
    fields = [spec if isinstance(spec, dict) else {"cost": spec} for spec in specs]
    return [Task(f"t-{number}", b"", **spec) for number, spec in enumerate(fields, start=1)]


def simulated(
    name,
    tasks,
    workers=4,
    *,
    assign=None,
    prefer=None,
    lost=0,
    stranded=0,
    about=None,
    speeds=None,
    fetch=0.0,
    overrun=0.0,
    head_start=0.0,
):
    """Return the result of workers that each take the next task when they are free.

    ``assign(index, task)`` pins a task to a worker's index in advance, and ``prefer(task)`` is its priority. The last
    tasks are ``lost``, and the ones before them ``stranded``. A free worker needs ``fetch`` seconds to get a task, each
    task takes ``overrun`` seconds too long, and the workers connect ``head_start`` seconds after the first task.
    """
    names = [f"worker-{number + 1}" for number in range(workers)] if isinstance(workers, int) else workers
    arrivals = dict(zip(tasks, accumulate(task.delay for task in tasks), strict=True))
    pinned = {task: assign(index, task) for index, task in enumerate(tasks)} if assign else {}
    connected = head_start and head_start + tasks[0].delay
    events = [(connected, Kind.CONNECTED, None, worker, "manual") for worker in names]
    events += [(time, Kind.PUBLISHED, task.id, None, None) for task, time in arrivals.items()]
    events += [(arrivals[task], Kind.LOST, task.id, None, None) for task in tasks[len(tasks) - lost :]]
    pending = tasks[: len(tasks) - lost - stranded]
    free = [connected] * len(names)
    holdings = []
    while pending:
        start, _, _, worker, task = min(
            (max(free[worker], arrivals[task]), -prefer(task) if prefer else 0, index, worker, task)
            for index, task in enumerate(pending)
            for worker in ([pinned[task]] if assign else range(len(names)))
        )
        pending.remove(task)
        start += fetch
        end = start + task.cost / (speeds[worker] if speeds else 1) + overrun
        free[worker] = end
        delivered = max(connected, arrivals[task]) if assign else start
        holdings.append((names[worker], arrivals[task], delivered, end))
        steps = {Kind.DELIVERED: delivered, Kind.STARTED: start, Kind.FINISHED: end, Kind.ACKNOWLEDGED: end}
        events += [(time, kind, task.id, names[worker], None) for kind, time in steps.items()]
    ledger = Ledger.from_events(sorted(events, key=lambda event: event[0]))
    ledger.add(tasks)
    planned = {"seconds_per_dot": 1.0, "speeds": dict(zip(names, speeds, strict=True))} if speeds else {}
    return Result.from_run(
        run_with_team(name, ledger, _sampled(names, holdings, max(free)), {**planned, **(about or {})})
    )


def scripted(name, tasks, attempts, events=(), *, modes=None, late=None, **about):
    """Return the result of these attempts, each a tuple of task number, worker, delivery, start and end.

    An attempt is finished and acknowledged, unless it has a sixth item with the kinds of events that end it. A second
    attempt is a redelivery. ``events`` are tuples of time, kind, task number and worker. Workers connect at 0 in the
    mode "manual", unless ``late`` or ``modes`` says otherwise.
    """
    late = late or {}
    modes = modes or {}
    workers = dict.fromkeys([*(attempt[1] for attempt in attempts), *modes, *late])
    rows = [
        (late.get(worker, 0.0), Kind.CONNECTED, None, worker, modes.get(worker, "manual"))
        for worker in workers
    ]
    for task, time in zip(tasks, accumulate(task.delay for task in tasks), strict=True):
        rows.append((time, Kind.PUBLISHED, task.id, None, None))
    delivered_before = set()
    for number, worker, delivered, started, ended, *ending in attempts:
        steps = [(delivered, Kind.REDELIVERED if number in delivered_before else Kind.DELIVERED)]
        delivered_before.add(number)
        if started is not None:
            steps.append((started, Kind.STARTED))
        steps += [(ended, kind) for kind in (ending[0] if ending else (Kind.FINISHED, Kind.ACKNOWLEDGED))]
        rows += [(time, kind, tasks[number - 1].id, worker, None) for time, kind in steps]
    for time, kind, number, worker in events:
        rows.append(
            (
                time,
                kind,
                number and tasks[number - 1].id,
                worker,
                "manual" if kind is Kind.CONNECTED else None,
            )
        )
    ledger = Ledger.from_events(sorted(rows, key=lambda row: row[0]))
    ledger.add(tasks)
    return Result.from_run(run_with_team(name, ledger, about=about))


def in_turns(count):
    """Return an ``assign`` function that deals the tasks out to this many workers in turn."""
    return lambda index, task: index % count


def fault(what, worker=None, after=1.0):
    """Return a fault as a run's ``about`` lists it."""
    return {"what": what, "worker": worker, "after": after}


def _sampled(names, holdings, end):
    """Return what the management API would have reported every half second."""
    samples = []
    for time in (step / 2 for step in range(int(2 * end) + 2)):
        held = [worker for worker, _, delivered, done in holdings if delivered <= time < done]
        ready = sum(arrived <= time < delivered for _, arrived, delivered, _ in holdings)
        late = time < API_LAG
        loads = tuple(Load(name, unacknowledged=0 if late else held.count(name), late=late) for name in names)
        depth = None if late else Depth(ready, len(held))
        queues = (QueueSample("tasks", depth, tuple(names)),)
        samples.append(Sample(time, loads, ready, len(held), api_depth=depth, queues=queues))
    totals = {name: sum(worker == name for worker, *_ in holdings) for name in names}
    final = {name: Load(name, total, total) for name, total in totals.items()}
    return Loads(final, samples, statistics_age=FRESH_AGE)


def took(*times, about=None, **changes):
    """Return a comparison of the strategies "a", "b" and so on, which took these seconds for six tasks."""
    about = {"speeds": None, **(about or {})}
    tasks = workload(*[1.0] * 6)
    results = [
        simulated(name, tasks, 3, speeds=[2 / time] * 3, about=about)
        for name, time in zip("abcdefghi", times, strict=False)
    ]
    return Comparison(tuple(replace(result, **changes) for result in results))


def uneven():
    tasks = workload(*[2.0, 0.4] * 8)
    about = {"title": "Uneven tasks"}
    round_robin = simulated("round-robin", tasks, assign=lambda index, task: index % 4, about=about)
    return Comparison((round_robin, simulated("prefetch 1", tasks, about=about)))


def short_behind_long(short="short", long="long"):
    tasks = workload(
        *[{"cost": 1.0, "task_class": long}] * 12, *[{"cost": 0.02, "task_class": short, "delay": 0.05}] * 60
    )
    about = {"title": "Short tasks behind long ones"}

    def reserved(index, task):
        return 3 if task.task_class == short else index % 3

    return Comparison(
        (
            simulated("prefetch 1", tasks, about=about),
            simulated("priority queue", tasks, prefer=lambda task: task.task_class == short, about=about),
            simulated("reserved workers", tasks, assign=reserved, about=about),
        )
    )


def flood(small=("bakery", "florist")):
    others = [{"cost": 0.1, "key": small[number % len(small)], "delay": 0.1} for number in range(20)]
    tasks = workload(*[{"cost": 0.2, "key": "megacorp"}] * 50, *others)
    about = {"title": "One customer floods the queue"}
    fair = simulated("queue per customer", tasks, prefer=lambda task: task.key != "megacorp", about=about)
    return Comparison((simulated("prefetch 1", tasks, about=about), fair))


def order():
    dice = random.Random(1)
    specs = [{"cost": dice.uniform(0.02, 0.2), "key": str(max(0, dice.randint(-3, 11)))} for _ in range(60)]
    tasks = workload(*specs)
    about = {"title": "Order per account"}
    return Comparison(
        (
            simulated("prefetch 1", tasks, about=about),
            simulated("single active consumer", tasks, assign=lambda index, task: 0, about=about),
            simulated("queue per worker", tasks, assign=lambda index, task: int(task.key) % 4, about=about),
        )
    )


def crash():
    tasks = workload(*[1.0] * 24)
    about = {"title": "A worker crashes", "faults": [{"what": "crash", "worker": "worker-1", "after": 1.0}]}
    return Comparison(
        (
            simulated("auto-ack", tasks, lost=10, about=about),
            simulated("prefetch 1", tasks, about=about),
            simulated("queue per worker", tasks, stranded=5, about=about),
        )
    )
