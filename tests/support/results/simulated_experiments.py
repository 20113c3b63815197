"""Simulate random lesson experiments, and keep what really happened and why, apart from the ledger."""

import heapq
import itertools
import random
from collections import Counter, defaultdict
from dataclasses import dataclass, field

from labkit.ledger import Kind, Ledger
from labkit.ledger.lab_actions import Action, LabAction
from labkit.ledger.limits import ChannelLimits, ConsumerLimit, Limits
from labkit.ledger.routing import QueueSettings, Subscription
from labkit.tasks import Task
from support.results.teams import run_with_team

NAMES = ("Ada", "Ben", "Cleo", "Dev", "w-5", "w-6")
TICK = 1e-5  # seconds between any two events
EXITS = {
    "killed": (Action.KILL, Kind.CRASHED),
    "stopped": (Action.STOP, Kind.STOPPED),
    "cut": (Action.CUT, Kind.DISCONNECTED),
    "crashed": (None, Kind.CRASHED),
}


@dataclass(eq=False)
class SimulatedWorker:
    name: str
    ack: str
    prefetch: int
    speed: float
    connected: bool = False
    current: int | None = None
    buffer: list = field(default_factory=list)
    unacked: list = field(default_factory=list)
    first_received: list = field(default_factory=list)
    received: int = 0
    started: int = 0
    acks: int = 0
    busy: float = 0.0
    missed: int = 0
    exit: str = ""

    @property
    def limit(self):
        return 0 if self.ack == "automatic" else self.prefetch

    @property
    def is_full(self):
        return 0 < self.limit <= len(self.unacked)


class Experiment:
    """One queue and its workers. ``log`` lists the (task, worker) pairs that each cause applied to."""

    def __init__(self, seed):
        dice = random.Random(seed)
        self.tapped = dice.random() < 0.3
        acks = ["after"] if self.tapped else ["after"] * 4 + ["automatic", "before", "never"]
        prefetches = [0, 0, 0, 1, 1, 2, 3, 30]
        if dice.random() < 0.8:
            acks = [dice.choice(acks)]
            prefetches = [dice.choice(prefetches)]
        self.workers = {
            name: SimulatedWorker(
                name, dice.choice(acks), dice.choice(prefetches), dice.choice([1, 1, 1, 0.5])
            )
            for name in NAMES[: dice.choice([0, 1, 1, 1, 2, 2, 2, 2, 2, 3, 3, 4, 6])]
        }
        costs = itertools.cycle(dice.choice([[1.0], [2.1, 0.4], [0.3, 0.7, 1.9]]))
        self.costs = {task: next(costs) for task in range(1, dice.choice([1, 2, 3, 6, 9, 20]) + 1)}
        self.queue = dice.choice(
            [
                QueueSettings(),
                QueueSettings(),
                QueueSettings(durable=False),
                QueueSettings("quorum", True, dice.randrange(3)),
            ]
        )
        self.persistent = dice.random() < 0.5
        self.has_exchange = dice.random() < 0.5
        self.on_error = dice.choice(
            ["requeue", "requeue", "reject", "retry", "reject" if self.tapped else "ack"]
        )
        failing = dice.random() < 0.35 and acks == ["after"]
        self.failures = Counter(
            {task: dice.randint(1, 4) for task in self.costs if failing and dice.random() < 0.3}
        )
        # As in lesson 06, a task keeps being requeued until its workers have left.
        self.poisoned = failing and self.on_error == "requeue" and dice.random() < 0.5
        if self.poisoned:
            self.failures[1] = 99
        self.restarts = dice.random() < 0.15
        self.now = 0.0
        self.last_finish = 0.0
        self.events = []
        self.actions = []
        self.log = defaultdict(list)
        self.fates = {}
        self.finished = Counter()
        self.deliveries = Counter()
        self.returns = Counter()
        self.ready = []
        self.backlog = None
        self.skipped_a_turn = False
        self._rotation = []
        self._orphans = set()
        self._agenda = []
        self._order = itertools.count()
        self._plan(dice)
        while self._agenda:
            time, _, step, arguments = heapq.heappop(self._agenda)
            self.now = max(self.now, time)
            step(*arguments)
            self._dispatch()

    def _plan(self, dice):
        gap = dice.choice([0, 0, 0.13])
        for task in self.costs:
            self._at(1 + gap * (task - 1), self._publish, task)
        if self.restarts:
            self._at(4, self._restart)
        begin = 6 if self.restarts else dice.choice([0, 0, 0, 2])
        stagger = dice.choice([0.01, 0.01, 1.37])
        for number, worker in enumerate(self.workers.values()):
            joins = begin + number * stagger
            self._at(joins, self._subscribe, worker)
            if self.poisoned or dice.random() < 0.22:
                self._at(max(joins, 1) + dice.uniform(0.05, 4), self._leave, worker, dice.choice(list(EXITS)))

    def _at(self, time, step, *arguments):
        heapq.heappush(self._agenda, (time, next(self._order), step, arguments))

    def _record(self, kind, task=None, worker=None, note=None):
        self.now += TICK
        if not (self.tapped and kind in (Kind.STARTED, Kind.FINISHED, Kind.FAILED)):
            self.events.append((self.now, kind, task and f"t-{task}", worker and worker.name, note))

    def _publish(self, task):
        self._record(Kind.PUBLISHED, task)
        self.ready.append(task)

    def _restart(self):
        self.actions.append(LabAction(self.now, Action.RESTART_BROKER))
        self._record(Kind.BROKER_DOWN)
        self.now += 1
        self._record(Kind.BROKER_UP)
        if self.queue.type == "quorum" or (self.queue.durable and self.persistent):
            self.log[f"kept by {self.queue.type}"] = [(task, None) for task in self.ready]
            return
        for task in self.ready:
            self._record(Kind.LOST, task)
            self._remove(task, None, "transient" if self.queue.durable else "non-durable")
        self.ready = []

    def _remove(self, task, worker, cause, fate="lost"):
        if fate == "dead-lettered" or not self.finished[task]:
            self.fates[task] = fate
            self.log[cause].append((task, worker and worker.name))

    def _subscribe(self, worker):
        mode = {"automatic": "automatic", "never": "forgotten"}.get(worker.ack, "manual")
        self._record(Kind.CONNECTED, None, worker, "foreign 1" if self.tapped else mode)
        worker.connected = True
        worker.missed = len(self.deliveries)
        if self.backlog is None:
            self.backlog = list(self.ready)
        self._rotation.append(worker)

    def _dispatch(self):
        while self.ready and self._rotation:
            self.skipped_a_turn |= self._rotation[0].is_full
            worker = next((worker for worker in self._rotation if not worker.is_full), None)
            if worker is None:
                break
            self._rotation.remove(worker)
            self._rotation.append(worker)
            self._deliver(self.ready.pop(0), worker)
        for worker in self._rotation:
            if worker.current is None and worker.buffer:
                self._start(worker)

    def _deliver(self, task, worker):
        self._record(Kind.REDELIVERED if self.deliveries[task] else Kind.DELIVERED, task, worker)
        if not self.deliveries[task]:
            worker.first_received.append(task)
        if task in self._orphans:
            self._orphans.remove(task)
            self.log["inherited"].append((task, worker.name))
        self.deliveries[task] += 1
        worker.received += 1
        worker.buffer.append(task)
        if worker.ack != "automatic":
            worker.unacked.append(task)

    def _start(self, worker):
        task = worker.current = worker.buffer.pop(0)
        worker.started += 1
        self._record(Kind.STARTED, task, worker)
        if worker.ack == "before":
            self._answer(Kind.ACKNOWLEDGED, task, worker)
            self._at(self.now, self._dispatch)
        self._at(self.now + self.costs[task] / worker.speed, self._finish, task, worker)

    def _answer(self, kind, task, worker):
        self._record(kind, task, worker)
        worker.unacked.remove(task)
        worker.acks += kind is Kind.ACKNOWLEDGED

    def _finish(self, task, worker):
        if not worker.connected:
            return
        worker.current = None
        worker.busy += self.costs[task] / worker.speed
        if self.failures[task]:
            self.failures[task] -= 1
            self._fail(task, worker)
            return
        self._record(Kind.FINISHED, task, worker)
        self.finished[task] += 1
        self.last_finish = self.now
        self.log["finished"].append((task, worker.name))
        if worker.ack == "after":
            self._answer(Kind.ACKNOWLEDGED, task, worker)

    def _fail(self, task, worker):
        self._record(Kind.FAILED, task, worker)
        if self.on_error == "requeue":
            self._answer(Kind.REQUEUED, task, worker)
            self._requeue(task, worker, "requeued")
        elif self.on_error == "retry" and self.queue.type == "classic":
            self._answer(Kind.DELAYED, task, worker)
            self.log["republished"].append((task, worker.name))
            self._at(self.now + 0.5, self.ready.append, task)
        elif self.on_error == "ack":
            self._answer(Kind.ACKNOWLEDGED, task, worker)
            self._remove(task, worker, "acked a failure")
        elif self.has_exchange:
            self._answer(Kind.DEAD_LETTERED, task, worker)
            self._remove(task, worker, "dead-lettered", "dead-lettered")
        else:
            self._answer(Kind.REJECTED, task, worker)
            self._remove(task, worker, "discarded")

    def _requeue(self, task, worker, cause):
        self.returns[task] += 1
        self.log[cause].append((task, worker.name))
        if self.queue.type == "quorum" and self.returns[task] > self.queue.delivery_limit:
            self._record(Kind.DEAD_LETTERED if self.has_exchange else Kind.LOST, task)
            self._remove(task, None, "limit", "dead-lettered" if self.has_exchange else "lost")
        else:
            self.ready.append(task)
            self.ready.sort()

    def _leave(self, worker, how):
        action, kind = EXITS[how]
        if action:
            self.actions.append(LabAction(self.now, action, worker.name))
        self._record(kind, None, worker)
        worker.exit = how
        worker.connected = False
        self._rotation.remove(worker)
        for task in filter(None, [worker.current, *worker.buffer]):
            if task not in worker.unacked:
                self._remove(task, worker, f"acked {worker.ack}")
        for task in worker.unacked:
            self._orphans.add(task)
            self._requeue(task, worker, "returned")

    def held(self):
        """Return the (task, worker) pairs that are unacknowledged at the end."""
        return [(task, worker.name) for worker in self._rotation for task in worker.unacked]

    def run(self):
        """Return the run as the lab would have recorded it."""
        ledger = Ledger.from_events(self.events)
        ledger.add(Task(f"t-{task}", b"", cost) for task, cost in self.costs.items())
        ledger.actions = tuple(self.actions)
        ledger.routing.queues["tasks"] = self.queue
        for task in self.costs:
            ledger.routing.add_task(f"t-{task}", "tasks", self.persistent)
        for worker in self.workers.values():
            ledger.routing.roster.amend(worker.name, subscription=Subscription("tasks", worker.prefetch))
            if self.tapped:
                consumer = ConsumerLimit("tasks", worker.prefetch, worker.ack == "automatic")
                ledger.routing.roster.amend(worker.name, limits=(Limits(0.0, (ChannelLimits((consumer,)),)),))
        ledger.record_depths({"tasks": len(self.ready)})
        settings = [{"name": worker.name, "speed": worker.speed} for worker in self.workers.values()]
        return run_with_team("simulated", ledger, about={"workers": [] if self.tapped else settings})
