"""Find out how RabbitMQ shared a queue's tasks among the workers, and which rule decided it."""

from bisect import bisect_left
from collections import Counter
from functools import cached_property
from math import inf

from labkit.ledger import Kind
from labkit.ledger.evidence import Evidence
from labkit.results.explanation.departures import deliveries_of
from labkit.results.explanation.trails import trails_of
from labkit.results.run_facts import worker_activity
from labkit.results.run_facts.facts import RunFacts
from labkit.results.run_facts.run_history import history_of
from labkit.results.run_facts.worker_windows import DELIVERIES, RELEASES, holdings_of, run_window


class Sharing:
    """Who received each task first. Get one with ``facts.once(Sharing)``.

    Attributes:
        workers: The workers, in the order in which they subscribed.
        subscribed: When each worker first subscribed, in the ledger's time.
        order: The first worker to receive each task, in the order of the tasks.
        received: How many tasks each worker was the first to receive.
        windows: What each worker could hold.
        backlog: The tasks that were published before any worker had subscribed, and delivered later.
    """

    def __init__(self, facts: RunFacts) -> None:
        self._facts = facts
        self._subscriptions = facts.ledger.routing.subscriptions.copy()
        # No single setting explains the share of a worker that was restarted with different ones.
        for setup in facts.ledger.routing.roster:
            latest = facts.ledger.routing.roster.named(setup.name)[-1]
            if (setup.subscription, setup.ack) != (latest.subscription, latest.ack):
                self._subscriptions.pop(setup.name, None)
        self._delivered = [trail for trail in facts.once(trails_of) if trail.deliveries]
        self.subscribed = dict.fromkeys(facts.workers, -inf)
        for worker, times in facts.ledger.connection_times().items():
            if worker in self.subscribed and times.connected:
                self.subscribed[worker] = times.connected[0][0]
        self.workers = sorted(self.subscribed, key=self.subscribed.__getitem__)
        self.windows = {worker: run_window(facts, worker) for worker in self.workers}
        names = facts.ledger.workers
        self.order = [names[trail.deliveries[0].worker] for trail in self._delivered]
        self.received = Counter(self.order)
        first_subscription = min(self.subscribed.values(), default=-inf)
        self.backlog = [trail for trail in self._delivered if trail.published < first_subscription]

    @cached_property
    def has_one_queue(self) -> bool:
        """True if all workers are known to have subscribed to the same single queue, with the same priority."""
        if not self._subscriptions.keys() >= set(self.workers):
            return False
        subscriptions = [self._subscriptions[worker] for worker in self.workers]
        kinds = {(subscription.queues, subscription.priority or 0) for subscription in subscriptions}
        return len(kinds) == 1 and all(len(own.queues) == 1 and not own.polls for own in subscriptions)

    @cached_property
    def common_prefetch(self) -> int:
        """The one prefetch count that gives what each worker could hold, or 0 if there is none."""
        counts = {window.steady.prefetch for window in self.windows.values()}
        return counts.pop() if len(counts) == 1 else 0

    def had_room(self, worker: str, count: int) -> bool:
        """Return True if a worker is known to have had room for so many tasks at once."""
        capacity = self.windows[worker].steady.capacity
        if capacity is None:
            return self._facts.once(holdings_of)[worker].peak >= count
        return capacity >= count

    @cached_property
    def took_turns(self) -> bool:
        """True if the tasks went to all workers in a fixed rotation that no prefetch limit shaped."""
        count = len(self.workers)
        if not self.has_one_queue or count < 2 or len(self.order) < 2 or self.backlog or self.latecomers:
            return False
        first_round = self.order[:count]
        rotates = len(set(first_round)) == len(first_round) and self.order[count:] == self.order[:-count]
        return rotates and all(self.had_room(worker, self.received[worker]) for worker in self.workers)

    @cached_property
    def first_took_backlog(self) -> bool:
        """True if the first of several workers received the whole backlog, and had room for all of it at once."""
        if not self.has_one_queue or len(self.workers) < 2 or len(self.backlog) < 2:
            return False
        first = self.workers[0]
        number = self._facts.ledger.workers.index(first)
        took_all = all(trail.deliveries[0].worker == number for trail in self.backlog)
        return took_all and self.had_room(first, len(self.backlog))

    @cached_property
    def too_late(self) -> list[str]:
        """The workers that received nothing, and that subscribed only after the last delivery."""
        deliveries = self._facts.once(deliveries_of)
        if not deliveries or self._facts.counts.waiting or not self.has_one_queue:
            return []
        return [worker for worker in self.workers if self.subscribed[worker] > deliveries[-1].delivered]

    @cached_property
    def latecomers(self) -> dict[str, int]:
        """For each worker that subscribed after the first delivery, how many tasks had been delivered by then."""
        first_deliveries = sorted(trail.deliveries[0].delivered for trail in self._delivered)
        missed = {worker: bisect_left(first_deliveries, self.subscribed[worker]) for worker in self.workers}
        return {worker: count for worker, count in missed.items() if count}

    @cached_property
    def shared_limit(self) -> int:
        """What each of the workers could hold, if tasks had to wait in the queue because of it. Otherwise 0."""
        limits = {window.steady.limit for window in self.windows.values()}
        if not self.has_one_queue or len(limits) != 1 or len(self.received) < len(self.workers):
            return 0
        (limit,) = limits
        published = {trail.task_id: trail.published for trail in self._delivered}
        held: Counter[str | None] = Counter()
        last_full: dict[str | None, float] = {}
        for event in self._facts.ledger.events({Kind.CONNECTED, *DELIVERIES, *RELEASES}):
            worker = event.worker
            if event.kind is Kind.CONNECTED:
                held[worker] = 0
            elif event.kind in RELEASES:
                if held[worker] == limit:
                    last_full[worker] = event.time
                held[worker] -= 1
            else:
                held[worker] += 1
                had_waited = published.get(event.task_id or "", inf) < last_full.get(worker, -inf)
                if event.kind is Kind.DELIVERED and had_waited:
                    return limit
        return 0

    @cached_property
    def shows_work(self) -> bool:
        """True if the record shows how long each worker was busy."""
        records = [self._facts.records[worker] for worker in self.workers]
        is_visible = all(record.evidence is Evidence.WORK or record.mode.parallel == 1 for record in records)
        return is_visible and not history_of(self._facts).early_acks

    @cached_property
    def with_long_tasks(self) -> list[str]:
        """The workers that received the long tasks, if there are tasks of exactly two lengths."""
        if len({task.cost for task in self._facts.tasks}) != 2:
            return []
        return worker_activity.workers_of(self._facts, worker_activity.long_tasks(self._facts))
