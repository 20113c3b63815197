"""Generate comparisons of any size from a seed, each with a record and with the management API's samples."""

import random
from collections import Counter
from itertools import accumulate

from labkit.ledger import Kind, Ledger
from labkit.loads import Load, Loads, Sample, total
from labkit.loads.load import Balance
from labkit.loads.loads import Depth, QueueSample
from labkit.management.api_objects import FRESH_AGE
from labkit.results.comparisons.comparison import Comparison, Result
from labkit.tasks import Task
from support.results.teams import run_with_team

NAMES = (
    "round-robin", "prefetch 1", "prefetch 10", "random", "two choices", "shortest queue", "prefetch 100",
    "round-robin, auto-ack", "consumer priorities", "prefetch 1, acknowledging before the work", "a",
)  # fmt: skip
# The numbers of strategies and workers: the corners, and sizes in between
SIZES = ((1, 1), (2, 2), (8, 1), (1, 64), (3, 5), (4, 8), (6, 16), (7, 33), (8, 64))
API_LAG = 1.0  # seconds before the API has numbers


def generated(seed, strategies=None, workers=None):
    """Return a comparison. Its sizes, speeds, latency, classes, customers and crash are random unless given."""
    dice = random.Random(seed)
    strategies = strategies or dice.randint(1, 8)
    workers = workers or dice.randint(1, 64)
    team = [f"worker-{number}" for number in range(1, workers + 1)]
    is_mixed = dice.random() < 0.5
    speeds = {name: dice.choice([0.5, 1, 1, 2]) if is_mixed else 1 for name in team}
    tasks = _tasks(dice, workers)
    about = {"seconds_per_dot": 1.0, "speeds": speeds, "latency": dice.choice([0, 0, 0.025])}
    about["title"] = dice.choice(["", "Thumbnails", "A workload whose name goes on for quite a while"])
    crash = (dice.choice(team), dice.uniform(2, 4)) if workers > 1 and dice.random() < 0.35 else None
    if crash:
        about["faults"] = [{"what": "crash", "worker": crash[0], "after": crash[1]}]
    runs = [_run(name, tasks, speeds, crash, about, dice) for name in dice.sample(NAMES, strategies)]
    return Comparison(tuple(map(Result.from_run, runs)))


def _tasks(dice, workers):
    count = workers * dice.randint(6, 10)
    gap = dice.choice([0, 1.1 / workers])
    grouping = dice.choice(["", "", "task_class", "key"])
    tasks = []
    for number in range(count):
        fields = {
            "cost": min(dice.lognormvariate(-0.2, 0.7), 5),
            "delay": gap * dice.expovariate(1) * bool(number),
        }
        if grouping == "task_class":
            fields[grouping] = "short" if fields["cost"] < 0.7 else "long"
        elif grouping:
            fields[grouping] = "BigCorp" if dice.random() < 0.8 else dice.choice(["cafe", "gym"])
        tasks.append(Task(f"t-{number + 1}", b"", **fields))
    return tasks


def _run(name, tasks, speeds, crash, about, dice):
    """Return a run in which tasks either wait in the queue, or are pushed to a worker as soon as they arrive."""
    is_automatic = "auto-ack" in name
    is_pulled = name.startswith("prefetch 1") and "10" not in name
    team = list(speeds)
    free = dict.fromkeys(team, 0.0)
    victim, crashed_at = crash or ("", float("inf"))
    events = [
        (0.0, Kind.CONNECTED, None, worker, "automatic" if is_automatic else "manual") for worker in team
    ]
    holdings = []
    queued = []
    for index, (task, arrival) in enumerate(
        zip(tasks, accumulate(task.delay for task in tasks), strict=True)
    ):
        events.append((arrival, Kind.PUBLISHED, task.id, None, None))
        kind = Kind.DELIVERED
        alive = team
        while True:
            worker = alive[index % len(alive)] if "round-robin" in name else dice.choice(alive)
            worker = min(alive, key=free.get) if is_pulled else worker
            start = max(free[worker], arrival)
            delivered = start if is_pulled else arrival
            end = start + task.cost / speeds[worker]
            alive = [other for other in team if other != victim]
            if worker == victim and delivered >= crashed_at:
                continue
            free[worker] = end
            queued.append((arrival, delivered))
            is_cut = worker == victim and end > crashed_at
            holdings.append((worker, delivered, crashed_at if is_cut else end, is_cut, kind))
            steps = [(delivered, kind), (start, Kind.STARTED), (end, Kind.FINISHED)]
            steps += [] if is_automatic else [(end, Kind.ACKNOWLEDGED)]
            events += [
                (time, step, task.id, worker, None) for time, step in steps if not is_cut or time < crashed_at
            ]
            if not is_cut or is_automatic:
                break
            arrival = crashed_at + 0.001
            kind = Kind.REDELIVERED
    if crash:
        events.append((crashed_at, Kind.CRASHED, None, victim, None))
    ledger = Ledger.from_events(sorted(events, key=lambda event: event[0]))
    ledger.add(tasks)
    return run_with_team(
        name, ledger, _sampled(team, holdings, queued, is_automatic, victim, crashed_at), dict(about)
    )


def _sampled(team, holdings, queued, is_automatic, victim, crashed_at):
    """Return what the management API would have reported every half second, until 2 s after the last task."""
    samples = []
    for time in (step / 2 + 0.01 for step in range(int(2 * max(end for _, _, end, *_ in holdings)) + 5)):
        delivered = Counter(worker for worker, start, *_ in holdings if start <= time)
        again = Counter(
            worker for worker, start, *_, kind in holdings if start <= time and kind is Kind.REDELIVERED
        )
        acked = Counter(worker for worker, _, end, is_cut, _ in holdings if end <= time and not is_cut)
        loads = []
        for name in team:
            is_gone = name == victim and time > crashed_at
            held = 0 if is_automatic or is_gone else delivered[name] - acked[name]
            counts = {"automatic": delivered[name]} if is_automatic else {"acknowledged": acked[name]}
            balance = None if is_gone else Balance(held, 0)
            load = Load(
                name,
                delivered[name],
                redelivered=again[name],
                unacknowledged=held,
                stale=is_gone,
                balance=balance,
                **counts,
            )
            loads.append(Load(name, late=True) if time < API_LAG else load)
        ready = sum(arrival <= time < start for arrival, start in queued)
        depth = None if time < API_LAG else Depth(ready, total(loads).unacknowledged)
        queues = (QueueSample("tasks", depth, tuple(load.worker for load in loads if not load.stale)),)
        samples.append(
            Sample(time, tuple(loads), ready, total(loads).unacknowledged, api_depth=depth, queues=queues)
        )
    final = {load.worker: load for load in samples[-1].loads}
    return Loads(final, samples, total(final.values()), statistics_age=FRESH_AGE, origin=0.0)
