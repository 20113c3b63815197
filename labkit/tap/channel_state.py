"""Keep the state of one AMQP channel, and turn the methods that pass on it into events.

Delivery tags and confirms are counted per channel, as AMQP does.
"""

import time
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from itertools import takewhile
from typing import Any

from pika import spec

from labkit.base.words import as_text as text
from labkit.management.api_objects import Binding, Queue
from labkit.tap import amqp_events
from labkit.tap.amqp_events import Answered, Delivered, Message, Published, Requeued, Subscribed

MOST_UNREAD = 200  # methods that are remembered until the broker shows that it has read them
MAX_LEAVING = 100  # consumers that are remembered after a cancellation that the broker doesn't confirm
ROUND_TRIP = 0.5  # seconds within which the broker closes a channel after the method that it refuses
_B, _Q = spec.Basic, spec.Queue
# What the client has asked for, by the broker's answer.
_REQUESTS = {
    _Q.DeclareOk: _Q.Declare,
    _Q.PurgeOk: _Q.Purge,
    _Q.DeleteOk: _Q.Delete,
    _B.ConsumeOk: _B.Consume,
    _B.GetEmpty: _B.Get,
}


class ChannelState:
    """What later methods on a channel depend on. Most methods here take one of AMQP's, and return its events."""

    def __init__(self, number: int) -> None:
        self.number = number
        self.closed = False  # by the broker, or about to be: it ignores the client here until close-ok
        self.complete = True  # every frame was decoded so far
        self.consumers: dict[str, Subscribed] = {}  # by consumer tag
        self.fetches = False  # it has sent basic.get
        self.transaction: list[Any] | None = None  # what counts at the next commit; None without tx.select
        self._requests: list[Any] = []  # that the broker has not answered yet
        self._last_queue = ""  # the queue that was declared last: what an empty name means
        self._prefetch = self._shared_prefetch = 0  # of each new consumer, and (global) of all together
        self._has_limits = False  # it has had a consumer or a prefetch count
        self._leaving: deque[Subscribed] = deque(maxlen=MAX_LEAVING)  # canceled, with deliveries in flight
        self._held: dict[int, None] = {}  # delivery tags that wait for an answer
        self._confirms, self._publish_number = False, 0
        self._unconfirmed: dict[int, None] = {}  # publish numbers
        # What the client has sent and the broker may not have read: when, and a publish's exchange or an answer's tags
        self._unread: deque[tuple[float, str | list[int]]] = deque(maxlen=MOST_UNREAD)

    # --- messages ----------------------------------------------------------------------------

    def published(self, method: Any, message: Message) -> Published:
        exchange = method.exchange or ""
        self._unread.append((time.monotonic(), exchange))
        if self._confirms:
            self._publish_number += 1
            self._unconfirmed[self._publish_number] = None
        return Published(self.number, self._publish_number, exchange, method.routing_key or "", message)

    def returned(self, method: Any, message: Message) -> amqp_events.Returned:
        return amqp_events.Returned(method.exchange or "", method.routing_key or "", message)

    def delivered(self, deliver: tuple[str, int, bool], message: Message) -> Delivered:
        name, tag, redelivered = deliver
        consumer = self.consumers.get(name) or self._expected_consumer(name)
        if not consumer.automatic:
            self._held[tag] = None
            if len(self._held) == consumer.prefetch and len(self.consumers) == 1:
                self._unread.clear()  # the broker has read every answer, or it could not deliver this one
        return Delivered(self.number, tag, name, consumer.queue, consumer.automatic, redelivered, message)

    def fetched(self, method: Any, message: Message) -> Delivered:
        get, tag = self._take_request(_B.Get), method.delivery_tag
        queue, automatic = (get.queue or self._last_queue, bool(get.no_ack)) if get else ("", False)
        if not automatic:
            self._held[tag] = None
        return Delivered(self.number, tag, "", queue, automatic, bool(method.redelivered), message)

    # --- requests and what the broker answers ------------------------------------------------

    def requested(self, method: Any) -> Iterable[Any]:
        """Take a request; one with ``nowait`` gets no answer."""
        if getattr(method, "nowait", False):
            return self._carried_out(method, method)
        self.fetches = self.fetches or isinstance(method, _B.Get)
        self._requests.append(method)
        return ()

    def carried_out(self, answer: Any) -> Iterable[Any]:
        """Take the broker's answer to a request: it has read everything before that."""
        self._unread.clear()
        request = self._take_request(_REQUESTS[type(answer)])
        return () if request is None else self._carried_out(request, answer)

    def _take_request(self, kind: type) -> Any:
        request = next((one for one in self._requests if isinstance(one, kind)), None)
        if request is not None:
            self._requests.remove(request)
        return request

    def _carried_out(self, request: Any, answer: Any) -> Iterator[Any]:
        """Yield the events of a request; its own fields stand for an ``answer`` with ``nowait``."""
        count = getattr(answer, "message_count", None)
        if isinstance(request, _Q.Declare):
            self._last_queue = answer.queue or ""
            if not request.passive:
                yield _queue_declared(request, self._last_queue, count or 0)
            return
        queue = text(request.queue) or self._last_queue
        if isinstance(request, _B.Consume):
            self.consumers[answer.consumer_tag] = self._subscription(request, answer.consumer_tag)
            yield self.consumers[answer.consumer_tag]
        elif isinstance(request, _B.Get):
            yield amqp_events.GetEmpty(self.number, queue)
        else:
            yield amqp_events.QueueEmptied(queue, isinstance(request, _Q.Delete), count)

    def bound(self, method: Any) -> Sequence[Any]:
        """Take a queue.bind or queue.unbind."""
        return [routes_changed(method, method.exchange, method.queue or self._last_queue)]

    # --- consumers ---------------------------------------------------------------------------

    def limited(self, method: Any) -> Sequence[Any]:
        """Take a basic.qos with RabbitMQ's own meaning: for each new consumer, or (global) for all together."""
        if method.global_qos:
            self._shared_prefetch = method.prefetch_count or 0
        else:
            self._prefetch = method.prefetch_count or 0
            self._shared_prefetch = 0
        self._has_limits = True
        return [amqp_events.QosSet(self.number, method.prefetch_count or 0, bool(method.global_qos))]

    def _subscription(self, consume: Any, tag: str) -> Subscribed:
        queue = text(consume.queue) or self._last_queue
        prefetch = min(self._prefetch, self._shared_prefetch) or self._prefetch or self._shared_prefetch
        self._has_limits = True
        return Subscribed(self.number, tag, queue, bool(consume.no_ack), prefetch)

    def _expected_consumer(self, tag: str) -> Subscribed:
        """Return the consumer with this tag, whose first delivery comes before its consume-ok."""
        for request in self._requests:
            if isinstance(request, _B.Consume) and request.consumer_tag in (tag, "", None):
                return self._subscription(request, tag)
        for consumer in reversed(self._leaving):
            if consumer.tag == tag:
                return consumer
        # With nowait the client need not name a tag.
        return self.consumers.get("") or Subscribed(self.number, tag, "", False, 0)

    def cancelled(self, method: Any) -> Iterator[Any]:
        """Take a basic.cancel of the broker's."""
        if consumer := self.consumers.get(method.consumer_tag):
            yield amqp_events.ConsumerCancelled(self.number, method.consumer_tag, consumer.queue)
        yield from self.unsubscribed(method)

    def cancel_requested(self, method: Any) -> Iterator[Any]:
        """Take a basic.cancel of the client's. With ``nowait``, it gets no answer."""
        if method.nowait and method.consumer_tag in self.consumers:
            self._leaving.append(self.consumers[method.consumer_tag])
            yield from self.unsubscribed(method)

    def unsubscribed(self, method: Any) -> Iterator[Any]:
        if self.consumers.pop(method.consumer_tag, None):
            yield amqp_events.Unsubscribed(self.number, method.consumer_tag)

    # --- answers and confirms ----------------------------------------------------------------

    def acked(self, ack: tuple[int, bool]) -> Sequence[Any]:
        return self._answered(*ack, "ack")

    def refused(self, method: Any) -> Sequence[Any]:
        """Take a client's basic.nack or basic.reject."""
        verdict = "requeue" if method.requeue else "reject"
        return self._answered(method.delivery_tag, getattr(method, "multiple", False), verdict)

    def _answered(self, tag: int, multiple: bool, verdict: str) -> Sequence[Any]:
        """The client answers one delivery, or (multiple) all up to it; 0 is all."""
        if self.complete and tag not in self._held and (tag or not multiple):
            self.closed = True  # an unknown delivery: the broker will close the channel for it
            return ()
        tags = _take_answered(self._held, tag, multiple)
        if self._unread:  # an answer matters only after a publish: see ``ignored_by_broker``
            self._unread.append((time.monotonic(), tags))
        return [Answered(self.number, each, verdict) for each in tags]

    def recovered(self, _: Any) -> Sequence[Any]:
        held, self._held = self._held, {}
        return [Requeued(self.number, tag) for tag in held]

    def numbers_publishes(self, _: Any) -> Sequence[Any]:
        """Take a confirm.select."""
        self._confirms = True
        return ()

    def confirmed(self, ack: tuple[int, bool], acked: bool = True) -> Sequence[Any]:
        if self._unread and len(self._unconfirmed) == 1:  # the broker has read all up to the last publish
            self._unread.clear()
        numbers = _take_answered(self._unconfirmed, *ack)
        return [amqp_events.Confirmed(self.number, number, acked) for number in numbers]

    # --- transactions ------------------------------------------------------------------------

    def began_transactions(self, _: Any) -> Sequence[Any]:
        self.transaction = []
        return ()

    def in_transaction(self, events: Iterable[Any]) -> list[Any]:
        """Return the events that count now: not what the client published and answered since its last commit."""
        if self.transaction is None:
            return list(events)
        events = list(events)
        self.transaction += [event for event in events if isinstance(event, Published | Answered)]
        return [event for event in events if not isinstance(event, Published | Answered)]

    def committed(self, _: Any) -> list[Any]:
        """Return what was published and answered since the last commit: it counts now."""
        events, self.transaction = self.transaction or [], []
        self._unread.clear()
        return events

    def rolled_back(self, _: Any = None) -> Sequence[Any]:
        """Forget what was published and answered since the last commit; the client holds those deliveries again."""
        if answered := [one.delivery_tag for one in self.transaction or () if isinstance(one, Answered)]:
            self._held = dict.fromkeys(sorted([*self._held, *answered]))
        self.transaction = None if self.transaction is None else []
        return ()

    # --- the end -----------------------------------------------------------------------------

    def ended(self, reason: str = "") -> Iterator[Any]:
        """Yield what follows from the channel's end: the broker requeues what was held on it."""
        self.rolled_back()
        if self._has_limits:
            yield amqp_events.ChannelEnded(self.number)
        yield from [Requeued(self.number, tag, reason) for tag in self._held]
        yield from [amqp_events.Unsubscribed(self.number, tag) for tag in self.consumers]

    def ignored_by_broker(self, close: Any) -> Iterator[amqp_events.IgnoredByBroker]:
        """Yield what the client sent after a publish for which the broker closes the channel, if it was for that.

        The broker names the method, and an exchange that does not exist. https://www.rabbitmq.com/docs/channels
        """
        refused, reason = (close.class_id or 0) << 16 | (close.method_id or 0), text(close.reply_text)
        unread = list(self._unread)
        publishes = [at for at, (_, about) in enumerate(unread) if isinstance(about, str)]
        if refused != _B.Publish.INDEX or not publishes or self.transaction is not None:
            return
        candidates = [at for at in publishes if unread[at][1] and f"'{unread[at][1]}'" in reason] or publishes
        recently = time.monotonic() - ROUND_TRIP
        first = next((at for at in candidates if unread[at][0] >= recently), candidates[-1])
        tags = [tag for _, about in unread[first:] if isinstance(about, list) for tag in about]
        yield amqp_events.IgnoredByBroker(self.number, tuple(tags), sum(at >= first for at in publishes))


def routes_changed(method: Any, source: str | None, destination: str | None) -> amqp_events.RoutesChanged:
    """Return the event of a bind or unbind; ``Exchange.Bind`` leads to another exchange."""
    what, _, change = method.NAME.partition(".")
    arguments = method.arguments or {}
    binding = Binding(
        source or "", method.routing_key or "", destination or "", what == "Exchange", arguments
    )
    return amqp_events.RoutesChanged(change.lower(), binding)


def _queue_declared(method: Any, queue: str, ready: int) -> amqp_events.QueueDeclared:
    """Return the event of a queue.declare; ``queue`` is the name that the broker has given it."""
    arguments = method.arguments or {}
    settings = Queue(
        queue,
        text(arguments.get("x-queue-type")) or "classic",
        bool(method.durable),
        arguments,
        ready,
        exclusive=bool(method.exclusive),
        auto_delete=bool(method.auto_delete),
    )
    return amqp_events.QueueDeclared(queue, settings)


def _take_answered(waiting: dict[int, None], number: int, multiple: bool) -> list[int]:
    """Remove and return the numbers that an answer is for: this one or, with ``multiple``, all up to it; 0 is all."""
    if multiple:
        found = list(takewhile(lambda each: each <= number or not number, waiting))
    else:
        found = [number] if number in waiting else []
    for each in found:
        del waiting[each]
    return found
