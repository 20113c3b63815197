"""Work out when each task is delivered, started and finished, by RabbitMQ's rules.

- A queue delivers its highest-priority message first, and otherwise its oldest.
- It keeps its consumers in a line, one line per consumer priority. The first consumer of the highest line gets the
  message and goes to the back.
- A consumer at its prefetch limit leaves the line, and its next acknowledgement puts it at the back. A classic queue
  notices the limit only when it's that consumer's turn, while a quorum queue notices immediately.
- A worker starts its tasks in order of delivery, each in the first slot that is free.

The last rule fixes a task's start and end at the moment of its delivery. So besides the arrivals, the only events are
the acknowledgements that put a consumer back in line, polls, and requeued messages.
https://www.rabbitmq.com/docs/consumer-prefetch

The prefetch limit applies to each consumer, so a worker can hold that many tasks from each of its queues. Slots don't
compete for a CPU. A polling worker asks for a task whenever a slot is free, and sleeps when all its queues are empty. A
delivery or an acknowledgement takes ``BROKER_DELAY``, plus any latency.
"""

import math
from collections import defaultdict, deque
from collections.abc import Iterator
from heapq import heappop, heappush, heapreplace
from itertools import repeat
from random import Random

import numpy as np

from labkit.compare.model.routing import Router
from labkit.compare.model.shortcuts import shortcut
from labkit.compare.model.sleepers import Sleepers
from labkit.compare.model.topology import NO_LIMIT, Consumer, ModelQueue, ModelTopology
from labkit.results.one_run.simulated import Replayed, Seconds

# Seconds that a delivery or an acknowledgement takes between a worker and a broker on the same machine
BROKER_DELAY = 0.0004
OVERHEAD = 2 * BROKER_DELAY  # per delivery, with its acknowledgement
STAGGER = 1e-6  # seconds between the first polls, or the subscriptions, of two workers
# The kinds of events. At the same moment, a message is requeued before its consumer gets the next one.
REQUEUE = 0
REJOIN = 1
POLL = 2


def dispatch(
    topology: ModelTopology,
    arrivals: Seconds,
    seconds: Seconds,
    *,
    latency: float = BROKER_DELAY,
    redelivered: float = 0.0,
    subscribe_last: bool = False,
    seed: int = 1,
    router: Router | None = None,
) -> Replayed:
    """Replay a workload.

    Args:
        topology: The queues and the workers. Every queue that gets a task must have a worker.
        arrivals: When each task is published, in ascending order.
        seconds: How long each task takes at speed 1.
        latency: The seconds that a message takes between the broker and a worker, in either direction.
        redelivered: The share of deliveries that fail and are requeued. The result describes each task's last one.
        subscribe_last: Whether the consumers subscribe one after another once all tasks have been published.
        seed: The seed that decides which deliveries fail.
        router: What chooses each task's queue on arrival, in place of the topology's routes.
    """
    is_plain = not redelivered and not subscribe_last
    if is_plain and (replayed := shortcut(topology, arrivals, seconds, latency, router)):
        return replayed
    simulation = _Simulation(topology, seconds, latency, redelivered, seed)
    return simulation.run(arrivals, subscribe_last, router)


class _Queue:
    """The state of a queue during a replay."""

    __slots__ = ("acks", "is_quorum", "lines", "number", "numbered_lines", "sleepers", "waiting")

    def __init__(self, number: int, queue: ModelQueue) -> None:
        self.number = number
        self.is_quorum = queue.is_quorum
        # A heap of places in the order of delivery; see ``_Simulation.places``.
        self.waiting: list[int] = []
        # A heap of the times at which each worker's outstanding acknowledgements reach the broker
        self.acks: defaultdict[int, list[float]] = defaultdict(list)
        self.sleepers: list[Sleepers] = []
        lines: dict[int, deque[Consumer]] = {}
        for group in sorted(queue.consumers, key=lambda group: -group.priority):
            lines.setdefault(group.priority, deque()).extend(group.members)
        self.lines = list(lines.values())
        self.numbered_lines = list(enumerate(self.lines))


class _Simulation:
    """One replay. Its attributes are plain lists, because its methods run several times for every task."""

    def __init__(
        self, topology: ModelTopology, seconds: Seconds, latency: float, redelivered: float, seed: int
    ) -> None:
        self.topology = topology
        self.latency = latency
        self.redelivered = redelivered
        self.random = Random(seed).random
        self.count = len(seconds)
        self.seconds: list[float] = seconds.tolist()
        self.delivered = [0.0] * self.count
        self.started = [0.0] * self.count
        self.worker_of = [0] * self.count
        self.queues = [_Queue(number, queue) for number, queue in enumerate(topology.queues)]
        self.speeds = [worker.speed for worker in topology.workers]
        self.acks_early = [worker.acks_early for worker in topology.workers]
        # For each worker, a heap of the times at which its slots become free
        self.slots = [[0.0] * worker.slots for worker in topology.workers]
        # A heap of (time, kind, worker, queue, line or task, prefetch limit)
        self.events: list[tuple[float, int, int, int, int, int]] = []
        self.sleepers_of: dict[int, Sleepers] = {}
        self.next_polled = [0] * len(topology.workers)
        self.ends: list[tuple[float, int]] | None = None  # see ``Router.ends``
        self._put_pollers_to_sleep()

    def places(self) -> range | list[int]:
        """Return a number for each task that sorts in the order of delivery. Modulo ``count``, it is the task."""
        priorities = self.topology.priorities
        if priorities is None:
            return range(self.count)
        return [task - priority * self.count for task, priority in enumerate(priorities)]

    def run(self, arrivals: Seconds, subscribe_last: bool, router: Router | None) -> Replayed:
        if subscribe_last:
            self._subscribe_after(float(arrivals[-1]))
        routes = self.topology.routes if router is None else self._chosen_routes(router, arrivals)
        queues = repeat(self.queues[0]) if routes is None else map(self.queues.__getitem__, routes)
        events = self.events
        for now, place, queue in zip(arrivals.tolist(), self.places(), queues, strict=False):
            if events and events[0][0] <= now:
                self._advance(now)
            # If others are already waiting, no consumer is in line.
            had_backlog = bool(queue.waiting)
            heappush(queue.waiting, place)
            if not had_backlog:
                self._serve(queue, now)
                if queue.sleepers:
                    self._wake_pollers(queue, now)
        self._advance(math.inf)
        workers = np.array(self.worker_of, dtype=np.int64)
        started = np.array(self.started)
        finished = started + np.array(self.seconds) / np.array(self.speeds)[workers]
        return Replayed(np.array(self.delivered), started, finished, workers)

    def _chosen_routes(self, router: Router, arrivals: Seconds) -> Iterator[int]:
        self.ends = router.ends
        choices = router.choices(arrivals)
        for now in arrivals.tolist():
            self._advance(now)
            yield next(choices)

    def _subscribe_after(self, now: float) -> None:
        for queue in self.queues:
            for level, line in queue.numbered_lines:
                for worker, limit in line:
                    heappush(
                        self.events,
                        (now + (worker + 1) * STAGGER, REJOIN, worker, queue.number, level, limit),
                    )
                line.clear()

    def _advance(self, until: float) -> None:
        """Handle every event up to and including this time."""
        events = self.events
        while events and events[0][0] <= until:
            now, kind, worker, number, detail, limit = heappop(events)
            if kind == POLL:
                self._poll(worker, now)
                continue
            queue = self.queues[number]
            if kind == REJOIN:
                queue.lines[detail].append((worker, limit))
            else:
                heappush(queue.waiting, detail)
                self._wake_pollers(queue, now)
            if queue.waiting:
                self._serve(queue, now)

    def _serve(self, queue: _Queue, now: float) -> None:
        """Deliver the queue's messages until it is empty or no consumer is left in line."""
        waiting = queue.waiting
        events = self.events
        for level, line in queue.numbered_lines:
            while line:
                worker, limit = consumer = line.popleft()
                if limit == NO_LIMIT:
                    self._deliver(queue, worker, now)
                    line.append(consumer)
                else:
                    acks = queue.acks[worker]
                    while acks and acks[0] <= now:
                        heappop(acks)
                    has_room = len(acks) < limit
                    if has_room:
                        heappush(acks, self._deliver(queue, worker, now))
                    # A consumer that is alone in line would have its turn again right away.
                    is_checked = queue.is_quorum or (waiting and not line)
                    if has_room and not (is_checked and len(acks) == limit):
                        line.append(consumer)
                    else:
                        heappush(events, (acks[0], REJOIN, worker, queue.number, level, limit))
                if not waiting:
                    return
                if events and events[0][0] == now:
                    self._admit(queue, level, now)

    def _admit(self, queue: _Queue, level: int, now: float) -> None:
        """Put consumers back in this line if their acknowledgements arrive at the moment of its last delivery."""
        events = self.events
        while events and events[0][:2] == (now, REJOIN) and events[0][3:5] == (queue.number, level):
            _, _, worker, _, _, limit = heappop(events)
            queue.lines[level].append((worker, limit))

    def _deliver(self, queue: _Queue, worker: int, now: float) -> float:
        """Give the queue's first message to a worker, and return when the acknowledgement reaches the broker."""
        place = heappop(queue.waiting)
        task = place % self.count
        slots = self.slots[worker]
        start = self.delivered[task] = now + self.latency
        if slots[0] > start:
            start = slots[0]
        end = start + self.seconds[task] / self.speeds[worker]
        heapreplace(slots, end)
        self.started[task] = start
        self.worker_of[task] = worker
        if self.ends is not None:
            heappush(self.ends, (end, queue.number))
        ack = (start if self.acks_early[worker] else end) + self.latency
        if self.redelivered and self.random() < self.redelivered:
            heappush(self.events, (ack, REQUEUE, worker, queue.number, place, 0))
        return ack

    # --- polling -----------------------------------------------------------------------------

    def _put_pollers_to_sleep(self) -> None:
        """Start with every polling worker having just found its queues empty, as in a race."""
        groups: dict[tuple[tuple[int, ...], float], Sleepers] = {}
        for number, worker in enumerate(self.topology.workers):
            if not worker.polled_queues:
                continue
            role = (worker.polled_queues, worker.poll_interval)
            if role not in groups:
                round_trips = 2 * self.latency * len(worker.polled_queues)
                groups[role] = Sleepers(worker.polled_queues, worker.poll_interval + round_trips)
                for queue in worker.polled_queues:
                    self.queues[queue].sleepers.append(groups[role])
            self.sleepers_of[number] = groups[role]
            # No two workers ever poll at the very same moment, so none can miss its turn through rounding.
            groups[role].add(number, (number - len(self.topology.workers)) * STAGGER)

    def _wake_pollers(self, queue: _Queue, now: float) -> None:
        for sleepers in queue.sleepers if queue.waiting else ():
            self._wake_one(sleepers, now)

    def _wake_one(self, sleepers: Sleepers, now: float) -> None:
        if woken := sleepers.wake_next(now):
            time, worker = woken
            heappush(self.events, (time, POLL, worker, 0, 0, 0))

    def _poll(self, worker: int, now: float) -> None:
        """Ask each of the worker's queues in turn, and take the first message."""
        sleepers = self.sleepers_of[worker]
        polled = sleepers.queues
        if sleepers.awaited == worker:
            sleepers.awaited = None
        for misses in range(len(polled)):
            position = (self.next_polled[worker] + misses) % len(polled)
            queue = self.queues[polled[position]]
            if queue.waiting:
                break
        else:
            sleepers.add(worker, now)
            return
        self.next_polled[worker] = position + 1
        answered = now + 2 * self.latency * misses
        self._deliver(queue, worker, answered)
        is_free = max(answered + self.latency, self.slots[worker][0])
        heappush(self.events, (is_free + self.latency, POLL, worker, 0, 0, 0))
        if sleepers.awaited is None and any(self.queues[number].waiting for number in polled):
            self._wake_one(sleepers, now)
