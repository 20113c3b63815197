"""Record one connection through a tap: what its client publishes, consumes and answers, as tasks of the ledger."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from typing import Any

from labkit.ledger import Kind, Ledger
from labkit.ledger.events import INTO_ITSELF
from labkit.ledger.evidence import FOREIGN, FOREIGN_AUTO_ACK, foreign_mode, mode_of
from labkit.ledger.routing import Subscription
from labkit.tap import amqp_events
from labkit.tap.traffic_recorder import HeldDelivery, Tag, TrafficRecorder, routing_keys

MOST_REVOCABLE = 200  # answers, and publishes, that the broker may turn out not to have read


class ConnectionRecorder:
    """One connection in the ledger; it is a worker there once it consumes."""

    def __init__(
        self, recorder: TrafficRecorder, name: str, parallel: int | None = None, at_once: int | None = None
    ) -> None:
        """``name`` may get a number; ``parallel`` is how many tasks the client says that it does in parallel.

        ``at_once`` is the same, if only the lab says so.
        """
        self.recorder, self.name = recorder, recorder.add_connection(name, self)
        self.session = recorder.ledger.session(self.name, recorder.record)
        self._parallel, self._declared = recorder.parallel or parallel or at_once, parallel is not None
        self.delivered = self.acknowledged = self.redelivered = self.published = 0
        self.blocked = False  # by a resource alarm: the broker has not read what it published last
        self.consumers: dict[tuple[int, str], amqp_events.Subscribed] = {}  # by channel and consumer tag
        self.held: dict[Tag, HeldDelivery] = {}
        self._delivery_number = 0
        self._held_tags: dict[bytes, Tag] = {}  # by the fingerprints of the messages that it holds
        # Held, and published again: the queue; True to give it up
        self._republished: dict[Tag, tuple[str, bool]] = {}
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
    def prefetch(self) -> int | None:
        """The largest prefetch count of its consumers; None for no limit, or no consumer."""
        counts = [one.prefetch for one in self.consumers.values() if not one.automatic]
        return max(counts, default=0) or None if all(counts) else None

    def disconnected(self, kind: Kind, reason: str | None = None) -> None:
        """Record the end: STOPPED in due form, CRASHED without a close, DISCONNECTED by the broker or the tap."""
        for held in self.held.values():
            self._requeue(held)
        self.consumers.clear()
        self.held.clear()
        self._held_tags.clear()
        if self.is_worker:
            self.session.closed(kind, reason)
        self.recorder.remove_connection(self.name)

    def continue_in(self, ledger: Ledger) -> None:
        """Record in another ledger from now on, which gets what the worker holds."""
        mode, self.session = self.session.mode, ledger.session(self.name, self.recorder.record)
        if mode:
            self.session.change_mode(mode)
        if self.consumers:
            self._record_subscription()
        held, self.held, self._delivery_number = self.held, {}, 0
        for tag, one in held.items():
            self.recorder.add_task(one.task_id, one.event.message)
            self._record_delivery(tag, one.task_id, one.event)

    # --- consuming ---------------------------------------------------------------------------

    def _subscribed(self, event: amqp_events.Subscribed) -> None:
        if self.recorder.queues.holds_tasks(event.queue):
            self.consumers[event.channel, event.tag] = event
            self.recorder.remember_consumer(event.tag, self)
            self._record_subscription()
            if not self.recorder.queues.dead_letters(event.queue):  # a policy may say so
                self.recorder.request_topology()
            self._update_mode()

    def _record_subscription(self) -> None:
        queues = tuple(dict.fromkeys(consumer.queue for consumer in self.consumers.values()))
        subscription = Subscription(queues[0], self.prefetch or 0, queues)
        self.recorder.ledger.routing.subscriptions[self.name] = subscription

    def _unsubscribed(self, event: amqp_events.Unsubscribed) -> None:
        self.consumers.pop((event.channel, event.tag), None)

    def _update_mode(self) -> None:
        """Record how many tasks the client does in parallel: one, if its only consumer has a prefetch count of 1.

        Several consumers may take turns or work in parallel, which is not seen.
        """
        manual = [one for one in self.consumers.values() if not one.automatic]
        if not manual:
            if not self.is_worker:
                self.session.change_mode(self.recorder.auto_ack_mode)
            return
        one_by_one = len(manual) == 1 and manual[0].prefetch == 1
        if self.session.mode != FOREIGN or not (self.held or len(self.consumers) > 1):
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
        if not event.tag or not self.session.mode:
            self._update_mode_of_fetching(event.automatic)
        task_id = recorder.ids.delivered(
            event.queue, message.fingerprint, event.redelivered, message.id, message.dead_lettered_from
        )
        if recorder.republished and (original := recorder.republished.pop(task_id, None)) is not None:
            client, tag = original
            client.copy_delivered(tag)
        if task_id not in recorder.added:
            recorder.add_task(task_id, message)
        self.delivered += 1
        self.redelivered += event.redelivered
        self._record_delivery((event.channel, event.delivery_tag), task_id, event)

    def _record_delivery(self, tag: Tag, task_id: str, event: amqp_events.Delivered) -> None:
        """Record a delivery; one with automatic acknowledgement is handed over, and not held."""
        self._delivery_number = number = self._delivery_number + 1
        note = event.message.death_history
        self.session.delivered(task_id, number, redelivered=event.redelivered, note=note)
        if not event.automatic:
            self.held[tag] = HeldDelivery(task_id, number, event)
            self._held_tags[event.message.fingerprint] = tag
        elif not mode_of(self.session.mode).auto_ack:
            self.session.handed_over(task_id, number)

    # --- answers -----------------------------------------------------------------------------

    def _take_held(self, tag: Tag) -> HeldDelivery | None:
        """Remove and return the delivery with this tag; None if the client does not hold it."""
        if (held := self.held.pop(tag, None)) is not None:
            fingerprint = held.event.message.fingerprint
            if self._held_tags.get(fingerprint) == tag:
                del self._held_tags[fingerprint]
        return held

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
        task_id, number, delivery = held
        republished = self._take_republished(tag, task_id) if self._republished else None
        if event.verdict == "ack":
            if republished is None:
                self.session.ack(task_id, number)
                self._recent_acks.append((tag, held))
            else:
                self._record_republished(held, *republished)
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
            else:
                self.recorder.request_topology()  # a policy may be new
            self.session.reject(task_id, number, dead_lettered=dead_lettered)

    def _take_republished(self, tag: Tag, task_id: str) -> tuple[str, bool] | None:
        self.recorder.republished.pop(task_id, None)
        return self._republished.pop(tag, None)

    def _record_republished(self, held: HeldDelivery, queue: str, given_up: bool) -> None:
        note = f"published to {queue}"
        self.session.republished(held.task_id, held.number, dead_lettered=given_up, note=note)

    def copy_delivered(self, tag: Tag) -> None:
        """Record that a message was delivered that is a copy of this one: from now on the copy is the task."""
        if (republished := self._republished.pop(tag, None)) and (held := self._take_held(tag)) is not None:
            self._copied.add(tag)
            self._record_republished(held, *republished)

    def requeued_by_broker(self, tag: Tag, reason: str) -> None:
        """Record that the broker requeued a delivery that the client still holds; it will ignore its answer."""
        if (held := self._take_held(tag)) is not None:
            if self.recorder.of_cancelled_consumers.pop(held.task_id, None):
                reason = "the broker cancelled its consumer"
            self._take_republished(tag, held.task_id)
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
        for queue in queues:
            if self._held_tags and (task_id := self._republished_task(queue, event)):
                recorder.ids.moved(message.fingerprint, task_id, to=queue)
            else:
                task_id = recorder.ids.published(queue, message.fingerprint, message.id, message.body)
                if task_id not in recorder.added:  # a task of the lab's may be published twice
                    recorder.add_task(task_id, message)
                recorder.ledger.routing.add_task(task_id, queue, message.persistent)
                recorder.record(Kind.PUBLISHED, task_id)
            task_ids.append(task_id)
        self.published += bool(task_ids)
        self._recent_publishes.append((event.channel, queues, task_ids, message.fingerprint))
        if event.number and task_ids:
            self._unconfirmed[event.channel, event.number] = task_ids

    def _republished_task(self, queue: str, event: amqp_events.Published) -> str | None:
        """Return the task that the client holds and publishes again, to retry it or to give it up; None for a new one.

        It is the same message, on a way back to its queue, or with a header that counts attempts or has an error. A
        task of the lab's own stays one task wherever it is published.
        """
        message = event.message
        if (tag := self._held_tags.get(message.fingerprint)) is None:
            return None
        held, queues = self.held[tag], self.recorder.queues
        returns = queues.topology.returns_to(held.event.queue, queue, routing_keys(event))
        if not (returns or message.has_retry_header or self.recorder.ids.is_lab_task(held.task_id)):
            return None
        given_up = not returns and not self.recorder.has_consumer(queue) and not queues.dead_letters(queue)
        self._republished[tag] = queue, given_up
        self.recorder.republished[held.task_id] = self, tag
        return held.task_id

    def _confirmed(self, event: amqp_events.Confirmed) -> None:
        for task_id in self._unconfirmed.pop((event.channel, event.number), ()):
            if task_id in self._returned_tasks:
                self._returned_tasks.discard(task_id)
            else:
                self.recorder.record(Kind.CONFIRMED if event.acked else Kind.NACKED, task_id)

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


# How a connection's events are recorded; the ledger does not need the others.
HANDLERS: dict[type, Callable[[ConnectionRecorder, Any], None]] = {
    amqp_events.QueueDeclared: lambda client, event: client.recorder.queue_declared(event),
    amqp_events.QueueEmptied: lambda client, event: client.recorder.queue_emptied(event),
    amqp_events.RoutesChanged: lambda client, event: client.recorder.routes_changed(event),
    amqp_events.Published: ConnectionRecorder._published,
    amqp_events.Confirmed: ConnectionRecorder._confirmed,
    amqp_events.Returned: ConnectionRecorder._returned,
    amqp_events.Subscribed: ConnectionRecorder._subscribed,
    amqp_events.Unsubscribed: ConnectionRecorder._unsubscribed,
    amqp_events.Delivered: ConnectionRecorder._delivered,
    amqp_events.Answered: ConnectionRecorder._answered,
    amqp_events.Requeued: lambda client, event: client.requeued_by_broker(event[:2], event.reason),
    amqp_events.IgnoredByBroker: ConnectionRecorder._ignored_by_broker,
    amqp_events.ConnectionBlocked: lambda client, event: setattr(client, "blocked", event.blocked),
    amqp_events.ChannelClosed: ConnectionRecorder._channel_closed,
    amqp_events.ConsumerCancelled: ConnectionRecorder._consumer_cancelled,
}
