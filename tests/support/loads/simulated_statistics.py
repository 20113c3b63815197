"""Simulate a random run, its record, and what the management API reports about it with both of its delays."""

import heapq
import itertools
import math
import random
from collections import deque
from dataclasses import dataclass, field, replace

from labkit.ledger import Kind, Ledger
from labkit.loads import Load, Loads, Sample, total
from labkit.loads.load import Balance
from labkit.loads.loads import Depth, QueueSample
from labkit.management.api_objects import FRESH_AGE
from labkit.results.one_run.run import Run

FIRST_TASK = 3.0  # seconds
NOTHING = Load("")


@dataclass
class Worker:
    name: str
    prefetch: int
    speed: float
    joins_at: float
    leaves_at: float
    timer: float  # the phase of its channel's reports, in seconds
    held: deque = field(default_factory=deque)
    counts: Load = NOTHING
    history: list = field(default_factory=list)

    def count(self, time, **more):
        self.counts = replace(self.counts + Load("", **more), unacknowledged=len(self.held))
        self.history.append((time, self.counts))

    def at(self, time):
        return next((counts for since, counts in reversed(self.history) if since <= time), NOTHING)


def simulated_run(seed):
    chance = random.Random(seed)
    prefetch = chance.choice([0, 0, 0, 1, 2, 5])
    workers = [
        Worker(
            name,
            prefetch,
            speed=chance.choice([1, 1, 0.6, 3]),
            joins_at=chance.uniform(0, chance.choice([2.9, 2.9, 6])),
            leaves_at=chance.uniform(6.5, 9) if number and chance.random() < 0.25 else math.inf,
            timer=chance.random(),
        )
        for number, name in enumerate(["Ada", "Ben", "Cleo", "Dev"][: chance.randint(1, 4)])
    ]
    costs = chance.choice([[0.3, 1.0], [1.0], [0.05], [2.0, 0.5], [0.1, 0.1, 1.5], [0.02, 0.7]])
    count = min(80, max(2, round(chance.choice([2, 6, 10]) * len(workers) * len(costs) / sum(costs))))
    gap = chance.choice([0.001, 0.001, 0.2])
    rejected = chance.choice([0, 0, 0, 0.05, 0.5])
    tasks = [
        (f"task-{number}", FIRST_TASK + number * gap, cost, chance.random() < rejected)
        for number, cost in zip(range(count), itertools.cycle(costs))
    ]
    events, depths = _dispatch(workers, tasks)
    samples = _samples(workers, depths, events[-1][0], chance)
    return Run(f"seed {seed}", Ledger.from_events(events), _loads(workers, samples))


def _dispatch(workers, tasks):
    """Return the events of round-robin dispatch, and the queue's depth over time."""
    order = itertools.count()
    agenda = [(task[1], next(order), "publish", task) for task in tasks]
    agenda += [(worker.joins_at, next(order), "join", worker) for worker in workers]
    agenda += [(one.leaves_at, next(order), "leave", one) for one in workers if one.leaves_at < math.inf]
    heapq.heapify(agenda)
    events = []
    depths = [(0.0, Depth(0, 0))]
    ready = deque()
    turns = []
    seen = set()

    def start(worker, time):
        heapq.heappush(agenda, (time + worker.held[0][2] / worker.speed, next(order), "finish", worker))

    while agenda:
        time, _, action, subject = heapq.heappop(agenda)
        if action == "publish":
            ready.append(subject)
            events.append((time, Kind.PUBLISHED, subject[0], None, None))
        elif action == "join":
            turns.append(subject)
            events.append((time, Kind.CONNECTED, None, subject.name, "manual"))
        elif action == "leave":
            turns.remove(subject)
            ready.extendleft(reversed(subject.held))
            subject.held.clear()
            events.append((time, Kind.CRASHED, None, subject.name, None))
        elif subject.held:
            task_id, _, _, is_rejected = subject.held.popleft()
            subject.count(time, acknowledged=not is_rejected)
            answer = Kind.REJECTED if is_rejected else Kind.ACKNOWLEDGED
            events.append((time, answer, task_id, subject.name, None))
            if subject.held:
                start(subject, time)
        while ready and (free := [one for one in turns if not one.prefetch or len(one.held) < one.prefetch]):
            worker = free[0]
            task = ready.popleft()
            turns.append(turns.pop(turns.index(worker)))
            worker.held.append(task)
            worker.count(time, delivered=1, redelivered=task in seen)
            delivery = Kind.REDELIVERED if task in seen else Kind.DELIVERED
            events.append((time, delivery, task[0], worker.name, None))
            seen.add(task)
            if len(worker.held) == 1:
                start(worker, time)
        depths.append((time, Depth(len(ready), sum(len(worker.held) for worker in workers))))
    return events, depths


def _samples(workers, depths, end, chance):
    collector = chance.random()
    queue_timer = chance.random()
    samples = []
    latest = {}
    for time in itertools.takewhile(lambda time: time < end + 2.6, itertools.count(0.0, 0.52)):
        collected = _last_tick(time, collector)
        for worker in workers:
            if worker.joins_at < collected and time < worker.leaves_at:
                latest[worker.name] = _load(worker, collected)
            elif worker.name in latest:  # the sampler keeps what it last saw of a closed channel
                latest[worker.name] = replace(latest[worker.name], unacknowledged=0, stale=True, balance=None)
        reported = _last_tick(collected, queue_timer)
        depth = next((depth for since, depth in reversed(depths) if since <= reported), None)
        loads = tuple(latest.values())
        queues = (QueueSample("tasks", depth, tuple(load.worker for load in loads if not load.stale)),)
        samples.append(Sample(time, loads, 0, total(loads).unacknowledged, api_depth=depth, queues=queues))
    return samples


def _last_tick(time, phase):
    return time - (time - phase) % 1


def _load(worker, collected):
    counters = replace(worker.at(collected), worker=worker.name, prefetch=worker.prefetch)
    reported = _last_tick(collected, worker.timer)
    outstanding = counters.delivered - counters.acknowledged
    all_settled = counters.delivered > 0 and not outstanding
    late = reported < worker.joins_at and not all_settled
    gauge = 0 if late or all_settled else worker.at(reported).unacknowledged
    return replace(counters, unacknowledged=gauge, late=late, balance=Balance(outstanding, worker.prefetch))


def _loads(workers, samples):
    """Return the final counts. The queue's totals make up for one closed channel, but not for two."""
    final = {load.worker: replace(load, late=False) for load in samples[-1].loads}
    closed = [worker for worker in workers if worker.leaves_at < math.inf]
    for worker in closed:
        if len(closed) == 1:
            final[worker.name] = replace(worker.counts, worker=worker.name, unacknowledged=0, stale=True)
        final.setdefault(worker.name, Load(worker.name, late=True))
    queues = replace(total(worker.counts for worker in workers), unacknowledged=0)
    return Loads(final, samples, queues, statistics_age=FRESH_AGE)
