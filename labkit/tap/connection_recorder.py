"""Record one connection through a tap: what its client publishes, consumes and answers, as tasks of the ledger.

Each copy that an exchange routes to a queue is a separate task, labeled by its ``message_id``, ``id`` header or
``job_id``. Whatever happens inside a transaction counts only when the transaction commits.
"""

import itertools
import time
from collections import deque
from collections.abc import Callable, Iterable
from typing import Any

from labkit.ledger import Kind, Ledger
from labkit.ledger.events import INTO_ITSELF, RELEASED
from labkit.ledger.evidence import (
    FOREIGN,
    FOREIGN_AUTO_ACK,
    MOST_PARALLEL,
    PROBED,
    PROBED_AUTO_ACK,
    foreign_mode,
    mode_of,
)
from labkit.ledger.notices import NoticeKind
from labkit.ledger.worker_setup import Subscription, WorkerSetup
from labkit.tap import amqp_events
from labkit.tap.attempts import attempt_in
from labkit.tap.limit_tracker import ConnectionLimits, joint_limits
from labkit.tap.retries import Copy, Original, Publish, Tag
from labkit.tap.task_queues import is_dramatiq_delay_queue
from labkit.tap.traffic_recorder import HeldDelivery, TrafficRecorder, WorkWatcher, routing_keys

MOST_REVOCABLE = 200  # answers, and publishes, that the broker may turn out not to have read
NOT_DUE = "the broker requeued it before it was due"
SIBLING_ENDED = "the broker requeued it when one of the worker's connections closed"


class ConnectionRecorder:
    """One connection in the ledger; it is a worker there, or part of one, once it consumes."""

    def __init__(
        self,
        recorder: TrafficRecorder,
        name: str,
        parallel: int | None = None,
        concurrency: int | None = None,
        pid: int | None = None,
    ) -> None:
        """``name`` may get a number; ``parallel`` is how many tasks the client says that it does in parallel.

        ``concurrency`` is the same, if only the lab says so. ``pid`` is the client's process, if that is known.
        """
        self.recorder, self.name = recorder, recorder.add_connection(name, self)
        self.program = name
        self.pid = pid
        # The connections of one worker, including this one, share its name, its session and its delivery numbers.
        self.siblings = [self]
        self.session = recorder.ledger.session(self.name, recorder.record)
        self._delivery_numbers = itertools.count(1)
        self._watcher: WorkWatcher | None = None  # if that sees the work of its first consumer
        self._parallel, self._declared = recorder.parallel or parallel or concurrency, parallel is not None
        self.delivered = self.acknowledged = self.redelivered = self.published = 0
        self.blocked = False  # by a resource alarm: the broker has not read what it published last
        self.consumers: dict[tuple[int, str], amqp_events.Subscribed] = {}  # by channel and consumer tag
        self.limits = ConnectionLimits(trusts_shared=recorder.trusts_shared_limits)
        self._only_kept_changed = False  # in the latest record of its limits
        self.held: dict[Tag, HeldDelivery] = {}
        self.due_times: dict[
            Tag, float
        ] = {}  # of the delayed tasks that it holds, in seconds since the epoch
        self.last_acknowledged: Original | None = None
        self._held_tags: dict[bytes, Tag] = {}  # by the fingerprints of the messages that it holds
        self._copied: set[Tag] = set()  # not answered yet, but a copy of the message was delivered
        self._unconfirmed: dict[tuple[int, int], list[str]] = {}  # by channel and publish number
        self._returned_tasks: set[str] = set()
        self._recent_acks: deque[tuple[Tag, HeldDelivery]] = deque(maxlen=MOST_REVOCABLE)
        self._recent_publishes: deque[tuple[int, list[str], list[str], bytes]] = deque(maxlen=MOST_REVOCABLE)

    @property
    def is_worker(self) -> bool:
        """True if it consumes, or has consumed."""
        return bool(self.session.mode)

    @property
    def worker_consumers(self) -> list[amqp_events.Subscribed]:
        """The consumers on all connections of its worker."""
        return [consumer for sibling in self.siblings for consumer in sibling.consumers.values()]

    @property
    def prefetch(self) -> int | None:
        """The largest prefetch count of its consumers; None for no limit, or no consumer."""
        return _largest_prefetch(self.consumers.values())

    def disconnected(self, kind: Kind, reason: str | None = None) -> None:
        """Record the end: STOPPED in due form, CRASHED without a close, DISCONNECTED by the broker or the tap."""
        if (watcher := self.recorder.watcher) is not None:
            watcher.catch_up(self.recorder.locked.moment)
            if kind is Kind.CRASHED:
                watcher.dropped(self.session, self.recorder.locked.moment)
                kind, reason = watcher.departure(self.name, self.pid)
        self.siblings.remove(self)
        self.limits.clear()
        if self.siblings:
            self.siblings[0]._record_limits()
        for tag, held in list(self.held.items()):
            not_due = self.due_times.get(tag, 0.0) > time.time()
            self._take_held(tag)
            self._requeue(held)
            if not_due:  # it wasn't stuck, and no work was interrupted
                self.session.nack(held.task_id, held.number, NOT_DUE)
            elif self.siblings:
                self.session.nack(held.task_id, held.number, SIBLING_ENDED)
        self.consumers.clear()
        if self.is_worker and not self.siblings:
            self.session.closed(kind, reason)
        self.recorder.remove_connection(self)

    def continue_in(self, ledger: Ledger) -> None:
        """Record all of the worker's connections in another ledger from now on, which gets what they hold."""
        session = ledger.session(self.name, self.recorder.record)
        modes = {
            PROBED: self._foreign_mode(False),
            PROBED_AUTO_ACK: FOREIGN_AUTO_ACK,
        }  # a watcher has one ledger
        self._watcher = None
        if self.session.mode:
            session.change_mode(modes.get(self.session.mode, self.session.mode))
        if self.worker_consumers:
            self._record_subscription()
            self._record_limits()
        numbers = itertools.count(1)
        for sibling in self.siblings:
            sibling.session = session
            sibling._delivery_numbers = numbers
            for tag, held in sibling.held.items():
                number = next(numbers)
                sibling.held[tag] = held._replace(number=number)
                self.recorder.add_task(held.task_id, held.event.message)
                note = held.event.message.death_history
                session.delivered(held.task_id, number, redelivered=held.event.redelivered, note=note)

    # --- consuming ---------------------------------------------------------------------------

    def _subscribed(self, event: amqp_events.Subscribed) -> None:
        if self.recorder.queues.holds_tasks(event.queue):
            if not self.is_worker and (worker := self.recorder.worker_to_join(self, event.queue)):
                self._join(worker)
            self.consumers[event.channel, event.tag] = event
            self.limits[event.channel].subscribed(event)
            self.recorder.remember_consumer(event.tag, self)
            self._record_subscription()
            self._record_limits()
            if not self.recorder.queues.dead_letters(event.queue):  # a policy may say so
                self.recorder.request_topology()
            if not self._is_watched(event.tag, event.automatic):
                self._update_mode()
            elif sum(consumer.queue == event.queue for consumer in self.consumers.values()) > 1:
                self.recorder.ledger.record_notice(NoticeKind.SECOND_SUBSCRIPTION, self.name, event.queue)
        else:
            self.limits[event.channel].mark_as_used()

    def _is_watched(self, consumer: str, automatic: bool) -> bool:
        """Return True if a probe shows this client's work, and if so, record how the client acknowledges."""
        watcher = self.recorder.watcher
        if watcher is None or (self.is_worker and self._watcher is None):
            return False
        if watcher.watches(self.name, consumer, self.pid, self._stop_watching):
            self._watcher = watcher
            if not (automatic and self.is_worker):
                self.session.change_mode(PROBED_AUTO_ACK if automatic else PROBED)
        else:
            self._stop_watching()
        return self._watcher is not None

    def _stop_watching(self) -> None:
        """Go by this client's traffic from now on, because the probe doesn't see all of its work."""
        watcher = self._watcher
        if watcher is None or self not in self.siblings:
            return
        self._watcher = None
        last_number, automatic = watcher.forget(self.session)
        self._delivery_numbers = itertools.count(last_number + 1)
        is_automatic = self.session.mode == PROBED_AUTO_ACK
        self.session.change_mode(self._foreign_mode(self.prefetch == 1 and len(self.consumers) == 1))
        for task_id, number in automatic:
            self.session.handed_over(task_id, number)
        if is_automatic:
            self.session.change_mode(FOREIGN_AUTO_ACK)

    def _join(self, worker: ConnectionRecorder) -> None:
        """Become another connection of this worker."""
        self.name = worker.name
        self.session = worker.session
        self._delivery_numbers = worker._delivery_numbers
        self.siblings = worker.siblings
        self.siblings.append(self)

    def _record_subscription(self) -> None:
        consumers = self.worker_consumers
        consumers = [
            consumer for consumer in consumers if not is_dramatiq_delay_queue(consumer.queue)
        ] or consumers
        queues = tuple(dict.fromkeys(consumer.queue for consumer in consumers))
        slots = min(self._parallel or 1, MOST_PARALLEL)
        prefetch = _largest_prefetch(consumers) or 0
        automatic = all(consumer.automatic for consumer in consumers)
        if automatic:  # the count has no effect, but an explanation says so
            prefetch = max(consumer.prefetch for consumer in consumers)
        self._record_setup(Subscription(queues[0], prefetch, queues, concurrency=slots), automatic)

    def _record_setup(self, subscription: Subscription | None, automatic: bool) -> None:
        ack = "automatic" if automatic else "manual"
        seen = WorkerSetup(self.name, kind="program", subscription=subscription, ack=ack)
        ledger = self.recorder.ledger
        ledger.routing.roster.record_consumer(seen, self.pid, ledger.now(), reconnected=not self.is_worker)

    def _unsubscribed(self, event: amqp_events.Unsubscribed) -> None:
        self.consumers.pop((event.channel, event.tag), None)
        if event.channel in self.limits:
            self.limits[event.channel].unsubscribed(event.tag)
            self._record_limits()

    def _qos_set(self, event: amqp_events.QosSet) -> None:
        tracker = self.limits[event.channel]
        tracker.qos_set(event)
        before = self.consumers.copy()
        for (channel, tag), consumer in before.items():
            if channel == event.channel and (prefetch := tracker.prefetch_of(tag)) is not None:
                self.consumers[channel, tag] = consumer._replace(prefetch=prefetch)
        if self.consumers != before:
            self._record_subscription()
            if self._watcher is None:
                self._update_mode()
        self._record_limits()

    def _channel_ended(self, event: amqp_events.ChannelEnded) -> None:
        if self.limits.pop(event.channel, None) is not None:
            self._record_limits()

    def _record_limits(self, *, only_kept: bool = False) -> None:
        """Record the limits of all of the worker's connections, once it has subscribed.

        Of several changes in a row to ``only_kept`` messages, just the latest stays in the record.
        """
        if not (self.is_worker or self.consumers):
            return
        first = self.siblings[0]
        limits = joint_limits([sibling.limits for sibling in self.siblings], self.recorder.locked.time)
        replaces_last = only_kept and first._only_kept_changed
        self.recorder.ledger.routing.roster.record_limits(self.name, limits, replaces_last=replaces_last)
        first._only_kept_changed = only_kept

    def _update_mode(self) -> None:
        """Record how many tasks the client does in parallel: one, if its only consumer has a prefetch count of 1.

        Several consumers may take turns or work in parallel, which is not seen.
        """
        consumers = self.worker_consumers
        manual = [consumer for consumer in consumers if not consumer.automatic]
        if not manual:
            if not self.is_worker:
                self.session.change_mode(FOREIGN_AUTO_ACK)
            return
        one_by_one = len(manual) == 1 and manual[0].prefetch == 1 and len(self.held) <= 1
        if self.session.mode != FOREIGN or not (self.held or len(consumers) > 1):
            self.session.change_mode(self._foreign_mode(one_by_one))

    def _foreign_mode(self, one_by_one: bool) -> str:
        return foreign_mode(self._parallel or (1 if one_by_one else None), declared=self._declared)

    def _update_mode_of_fetching(self, automatic: bool) -> None:
        """Record the same for a client that fetches: one task, unless it fetches another before it has answered."""
        session, one_by_one = self.session, not self.held and not self.consumers
        if automatic:
            if not session.mode:
                session.change_mode(FOREIGN_AUTO_ACK)
        elif session.mode in ("", FOREIGN_AUTO_ACK) or (not one_by_one and session.mode != FOREIGN):
            session.change_mode(self._foreign_mode(one_by_one))

    def _delivered(self, event: amqp_events.Delivered) -> None:
        recorder, message = self.recorder, event.message
        if not recorder.queues.holds_tasks(event.queue):
            return
        if event.redelivered:
            recorder.requeue_held(event.queue, message.fingerprint)
        if not (event.tag or self.is_worker):  # it fetches with basic_get
            self._record_setup(None, event.automatic)
        if not (event.tag and self.session.mode) and not self._is_watched(event.tag, event.automatic):
            self._update_mode_of_fetching(event.automatic)
        task_id = recorder.ids.delivered(
            event.queue, message.fingerprint, event.redelivered, message.id, message.dead_lettered_from
        )
        if recorder.republished and (original := recorder.republished.pop(task_id, None)) is not None:
            original.client.copy_delivered(original.tag)
        if task_id not in recorder.added:
            recorder.add_task(task_id, message)
        self.delivered += 1
        self.redelivered += event.redelivered
        self._record_delivery((event.channel, event.delivery_tag), task_id, event)

    def _record_delivery(self, tag: Tag, task_id: str, event: amqp_events.Delivered) -> None:
        """Record a delivery; one with automatic acknowledgement is handed over, and not held."""
        if self._watcher is None:
            number = next(self._delivery_numbers)
        else:
            number = self._watcher.delivered(self.session, task_id, event)
        message = event.message
        self.session.delivered(task_id, number, redelivered=event.redelivered, note=message.death_history)
        attempt = attempt_in(message)
        original = Original(
            self, tag, task_id, event.queue, message.fingerprint, message.has_retry_header, attempt
        )
        if not event.automatic:
            self.held[tag] = HeldDelivery(task_id, number, event, original)
            self._held_tags[message.fingerprint] = tag
            if self.limits[event.channel].delivered(event) and self.consumers:
                self._record_limits(only_kept=True)
            self.recorder.retries.delivered(original)
            if attempt.due:
                self.due_times[tag] = attempt.due
            return
        if not mode_of(self.session.mode).auto_ack:
            self.session.handed_over(task_id, number)
        self.last_acknowledged = original
        self.recorder.retries.acknowledged(original)

    # --- answers -----------------------------------------------------------------------------

    def _take_held(self, tag: Tag) -> HeldDelivery | None:
        """Remove and return the delivery with this tag; None if the client does not hold it."""
        if (held := self.held.pop(tag, None)) is not None:
            if self._watcher is not None:
                retried = held.original.copy is not None
                self._watcher.released(held.number, retried=retried, moment=self.recorder.locked.moment)
            if tag[0] in self.limits and self.limits[tag[0]].released(tag[1]) and self.consumers:
                self._record_limits(only_kept=True)
            fingerprint = held.event.message.fingerprint
            if self._held_tags.get(fingerprint) == tag:
                del self._held_tags[fingerprint]
            self.due_times.pop(tag, None)
            self.recorder.retries.released(held.original)
            if (
                held.original.copy is not None
                and self.recorder.republished.get(held.task_id) is held.original
            ):
                del self.recorder.republished[held.task_id]
        return held

    def original_of(self, fingerprint: bytes) -> Original | None:
        """Return the latest delivery with this fingerprint that the client holds; None if it holds none."""
        tag = self._held_tags.get(fingerprint)
        return None if tag is None else self.held[tag].original

    def held_tag(self, queue: str, fingerprint: bytes) -> Tag | None:
        """Return the tag of a message from this queue that the client holds; None if it holds none like that."""
        tag = self._held_tags.get(fingerprint)
        return None if tag is None or self.held[tag].event.queue != queue else tag

    def _answered(self, event: amqp_events.Answered) -> None:
        tag = event.channel, event.delivery_tag
        if (held := self._take_held(tag)) is None and tag not in self._copied:
            return
        self.acknowledged += event.verdict == "ack"
        if held is None:
            self._copied.discard(tag)
            return
        task_id, number, delivery, original = held
        if original.copy is not None and (
            event.verdict == "ack"
            or (event.verdict == "reject" and not self.recorder.queues.dead_letters(delivery.queue))
        ):
            self._record_republished(held, original.copy)
        elif event.verdict == "ack":
            self.session.ack(task_id, number)
            self._recent_acks.append((tag, held))
            self.last_acknowledged = original
            self.recorder.retries.acknowledged(original)
        elif event.verdict == "requeue":
            self._requeue(held)
            self.session.nack(task_id, number)
        elif delivery.message.dead_lettered_from[:1] == (delivery.queue,):  # and so it will come again
            self.recorder.ids.moved(delivery.message.fingerprint, task_id)
            self.session.nack(task_id, number, f"{delivery.queue}{INTO_ITSELF}")
        else:
            dead_lettered = self.recorder.queues.dead_letters(delivery.queue)
            if dead_lettered:
                self.recorder.ids.moved(delivery.message.fingerprint, task_id)
            # A policy may be new, or the dead-letter queue may be missing.
            self.recorder.request_topology()
            self.session.reject(task_id, number, dead_lettered=dead_lettered)

    def _record_republished(self, held: HeldDelivery, copy: Copy) -> None:
        note = f"published to {copy.queue}"
        if copy.kind is Kind.DUE:
            self.session.came_due(held.task_id, held.number, note)
        else:
            dead_lettered = copy.kind is Kind.DEAD_LETTERED
            self.session.republished(held.task_id, held.number, dead_lettered=dead_lettered, note=note)

    def copy_delivered(self, tag: Tag) -> None:
        """Record that a message was delivered that is a copy of this one: from now on the copy is the task."""
        if (held := self._take_held(tag)) is not None and held.original.copy is not None:
            self._copied.add(tag)
            self._record_republished(held, held.original.copy)

    def requeued_by_broker(self, tag: Tag, reason: str) -> None:
        """Record that the broker requeued a delivery that the client still holds; it will ignore its answer."""
        if (held := self._take_held(tag)) is not None:
            if self.recorder.of_cancelled_consumers.pop(held.task_id, None):
                reason = "the broker canceled its consumer"
            self._requeue(held)
            self.session.nack(held.task_id, held.number, reason or None)

    def _requeue(self, held: HeldDelivery) -> None:
        """Expect the message to be redelivered."""
        self.recorder.ids.requeued(held.event.queue, held.event.message.fingerprint, held.task_id)

    def _ignored_by_broker(self, event: amqp_events.IgnoredByBroker) -> None:
        """Take back the answers and publishes that the broker had not read when it closed the channel."""
        for tag, held in [pair for pair in self._recent_acks if pair[0][0] == event.channel]:
            if tag[1] in event.tags:
                self._recent_acks.remove((tag, held))
                self.acknowledged -= 1
                self._requeue(held)
                self.session.ack_ignored(held.task_id, held.number)
        mine = [one for one in self._recent_publishes if one[0] == event.channel]
        for one in mine[len(mine) - event.publishes :] if event.publishes else ():
            self._recent_publishes.remove(one)
            _, queues, task_ids, fingerprint = one
            for queue, task_id in zip(queues, task_ids, strict=True):
                self.recorder.ids.returned(queue, fingerprint, [task_id])
                self.recorder.record(Kind.NACKED, task_id, note="the broker had closed the channel")

    # --- publishing --------------------------------------------------------------------------

    def _published(self, event: amqp_events.Published) -> None:
        message, recorder = event.message, self.recorder
        if message.reply_to:
            recorder.queues.add_reply_queue(message.reply_to)
        task_ids: list[str] = []
        queues = recorder.task_queues_of(event)
        watcher = recorder.watcher
        if watcher is not None:
            watcher.publishes[self.pid] += 1
        for queue in queues.copy():
            if (task_id := self._republished_task(queue, event)) is None:
                if watcher is not None and self.delivered and recorder.collects_results(queue):
                    watcher.results[queue] += 1
                    queues.remove(queue)
                    continue
                task_id = recorder.ids.published(queue, message.fingerprint, message.id, message.body)
                if task_id not in recorder.added:  # a task of the lab's may be published twice
                    recorder.add_task(task_id, message)
                recorder.ledger.routing.add_task(task_id, queue, message.persistent)
                recorder.record(Kind.PUBLISHED, task_id)
            task_ids.append(task_id)
        # A retry stays the same task even if its delay queue isn't among the queues that count.
        for queue in [] if queues else recorder.unnamed_queues_of(event):
            if (task_id := self._republished_task(queue, event)) is not None:
                queues.append(queue)
                task_ids.append(task_id)
        self.published += bool(task_ids)
        self._recent_publishes.append((event.channel, queues, task_ids, message.fingerprint))
        if event.number and task_ids:
            self._unconfirmed[event.channel, event.number] = task_ids

    def _republished_task(self, queue: str, event: amqp_events.Published) -> str | None:
        """Record a message that is a copy of a delivered task, and return that task; None for a new task."""
        recorder = self.recorder
        match = recorder.retries.match(Publish(self, event.message, queue, routing_keys(event)))
        if match is None:
            return None
        original, copy = match
        original.copy = copy
        task_id = original.task_id
        recorder.ids.moved(event.message.fingerprint, task_id, to=queue)
        if original.held:
            recorder.republished[task_id] = original
        else:
            original.client.session.retried(task_id, f"published to {queue}")
            if copy.kind is Kind.DEAD_LETTERED:
                recorder.record(Kind.DEAD_LETTERED, task_id)
        return task_id

    def _confirmed(self, event: amqp_events.Confirmed) -> None:
        for task_id in self._unconfirmed.pop((event.channel, event.number), ()):
            if task_id in self._returned_tasks:
                self._returned_tasks.discard(task_id)
            else:
                self.recorder.record(Kind.CONFIRMED if event.acked else Kind.NACKED, task_id)
                if not event.acked:
                    self.recorder.ids.refused(task_id)

    def _returned(self, event: amqp_events.Returned) -> None:
        unconfirmed = [task_id for task_ids in self._unconfirmed.values() for task_id in task_ids]
        for queue in self.recorder.task_queues_of(event):
            task_id = self.recorder.ids.returned(queue, event.message.fingerprint, unconfirmed)
            if task_id is not None:
                self.recorder.record(Kind.RETURNED, task_id)
                if task_id in unconfirmed:  # the broker confirms it all the same
                    self._returned_tasks.add(task_id)

    # --- closures ----------------------------------------------------------------------------

    def _channel_closed(self, event: amqp_events.ChannelClosed) -> None:
        self.recorder.record_closure(self, "channel", event.code, event.text, event.channel)

    def _consumer_cancelled(self, event: amqp_events.ConsumerCancelled) -> None:
        """Record it. Its queue was deleted, or (RabbitMQ 4.3) it took too long and what it holds was requeued."""
        held = {
            one.task_id: tag
            for tag, one in self.held.items()
            if (tag[0], one.event.tag) == (event.channel, event.tag)
        }
        self.recorder.of_cancelled_consumers |= {task_id: (self, tag) for task_id, tag in held.items()}
        self.recorder.cancelled(self, event, holds=bool(held))


def _largest_prefetch(consumers: Iterable[amqp_events.Subscribed]) -> int | None:
    counts = [consumer.prefetch for consumer in consumers if not consumer.automatic]
    return max(counts, default=0) or None if all(counts) else None


# How a connection's events are recorded; the ledger does not need the others.
HANDLERS: dict[type, Callable[[ConnectionRecorder, Any], None]] = {
    amqp_events.QueueDeclared: lambda client, event: client.recorder.queue_declared(event),
    amqp_events.QueueEmptied: lambda client, event: client.recorder.queue_emptied(event),
    amqp_events.RoutesChanged: lambda client, event: client.recorder.routes_changed(event),
    amqp_events.Published: ConnectionRecorder._published,
    amqp_events.Confirmed: ConnectionRecorder._confirmed,
    amqp_events.Returned: ConnectionRecorder._returned,
    amqp_events.QosSet: ConnectionRecorder._qos_set,
    amqp_events.ChannelEnded: ConnectionRecorder._channel_ended,
    amqp_events.Subscribed: ConnectionRecorder._subscribed,
    amqp_events.Unsubscribed: ConnectionRecorder._unsubscribed,
    amqp_events.Delivered: ConnectionRecorder._delivered,
    amqp_events.Answered: ConnectionRecorder._answered,
    amqp_events.Requeued: lambda client, event: client.requeued_by_broker(
        event[:2], event.reason or RELEASED
    ),
    amqp_events.IgnoredByBroker: ConnectionRecorder._ignored_by_broker,
    amqp_events.ConnectionBlocked: lambda client, event: setattr(client, "blocked", event.blocked),
    amqp_events.ChannelClosed: ConnectionRecorder._channel_closed,
    amqp_events.ConsumerCancelled: ConnectionRecorder._consumer_cancelled,
}
