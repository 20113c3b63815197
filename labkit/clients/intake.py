"""Keep track of how a worker receives messages: it subscribes to its queues, or it polls them.

An intake belongs to one channel, and all of its methods are called in that connection's event loop.
https://www.rabbitmq.com/docs/consumers#subscribing, https://www.rabbitmq.com/docs/consumers#polling
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from itertools import cycle
from typing import Any

from pika.channel import Channel
from pika.spec import Basic, BasicProperties

from labkit.base import checks
from labkit.clients.link import Callback
from labkit.errors import LabError

OnMessage = Callable[[Channel, Any, BasicProperties, bytes], None]
Arrival = Basic.Deliver | Basic.GetOk  # the method frame that comes with a message


class SubscriptionCancelledError(LabError):
    """The broker has ended a subscription, for example because the queue was deleted."""


def queue_names(queue: str | Sequence[str]) -> tuple[str, ...]:
    """Return one queue name, or a list of them, as a tuple; UsageError if it is empty or repeats a name."""
    if isinstance(queue, str | bytes) or not isinstance(queue, Sequence):
        return (checks.text("queue", queue),)
    names = tuple(checks.text("queue", name) for name in queue)
    if not names:
        raise checks.refused("queue", queue, "Use a queue name, or a list with at least one name.")
    if len(set(names)) < len(names):
        raise checks.refused("queue", queue, "List each queue only once.")
    return names


def consumer_tags(name: str, count: int) -> tuple[str, ...]:
    """Return a consumer tag for each of a client's ``count`` queues: "ada", "ada#2", "ada#3"."""
    tags = [name]
    for number in range(2, count + 1):
        suffix = f"#{number}"
        room = checks.LONGEST_NAME - len(suffix)
        tag = name.encode()[:room].decode(errors="ignore") + suffix
        # A name of the maximum length may end with this very suffix.
        tags.append(tag if tag != name else suffix)
    return tuple(tags)


def check_queues(channel: Channel, queues: Sequence[str], then: Callback) -> None:
    """Call ``then`` once all queues are known to exist; RabbitMQ closes the channel if one doesn't."""
    for queue in queues[:-1]:
        channel.queue_declare(queue, passive=True, callback=lambda _: None)
    channel.queue_declare(queues[-1], passive=True, callback=lambda _: then())


class Intake(ABC):
    """The flow of messages to a worker on one channel."""

    def __init__(self, channel: Channel) -> None:
        self.channel = channel
        self.stopping = False
        self._has_stopped = False
        self._on_stopped: Callback | None = None

    @abstractmethod
    def start(self) -> None:
        """Start to receive from all queues, or from none if one of them is missing."""

    @abstractmethod
    def queue_of(self, method: Any) -> str:
        """Return the queue of the message that has just arrived."""

    @abstractmethod
    def _request_stop(self) -> None:
        """Stop the flow, and call ``_stopped`` when no more messages can arrive."""

    def stop(self, then: Callback | None = None) -> None:
        """Take no more messages, and call ``then`` when none can arrive. Earlier ones can still be acknowledged."""
        self._on_stopped = then or self._on_stopped
        if self._has_stopped or not self.channel.is_open:
            self._stopped()
        elif not self.stopping:
            self.stopping = True
            self._request_stop()

    def _stopped(self) -> None:
        self._has_stopped = True
        if self._on_stopped is not None:
            self._on_stopped()


class Subscriber(Intake):
    """Follows a worker's subscriptions, one for each queue, from the request to the cancellation.

    ``queues``     by consumer tag
    ``consume``    subscribes to all queues; it gets the channel, and a callback for each of the broker's replies
    ``on_ready``   called when the broker has confirmed all subscriptions
    ``on_cancel``  called with a queue whose subscription the broker has ended
    """

    def __init__(
        self,
        channel: Channel,
        queues: Mapping[str, str],
        *,
        consume: Callable[[Channel, Callable[[Any], None]], None],
        on_ready: Callback,
        on_cancel: Callable[[str], None],
    ) -> None:
        super().__init__(channel)
        self._queues = queues
        self._consume = consume
        self._on_ready = on_ready
        self._on_cancel = on_cancel
        self._requested = False  # basic.consume has been called for all queues
        self._confirmed = 0  # subscriptions

    def start(self) -> None:
        self.channel.add_on_cancel_callback(self._cancelled_by_broker)
        if len(self._queues) == 1:
            self._subscribe()
        else:
            # Otherwise every failed attempt would take messages from the queues before the missing one.
            check_queues(self.channel, list(self._queues.values()), self._subscribe)

    def queue_of(self, method: Any) -> str:
        return self._queues[method.consumer_tag]

    def _request_stop(self) -> None:
        if not self._requested:
            self._stopped()
            return
        *tags, last_tag = self._queues
        for tag in tags:
            self.channel.basic_cancel(tag, callback=lambda _: None)
        # pika sends each request after the reply to the previous one.
        self.channel.basic_cancel(last_tag, callback=lambda _: self._stopped())

    def _subscribe(self) -> None:
        if not self.stopping and self.channel.is_open:
            self._requested = True
            self._consume(self.channel, self._subscribed)

    def _subscribed(self, _: Any) -> None:
        self._confirmed += 1
        if self._confirmed == len(self._queues) and not self.stopping:
            self._on_ready()

    def _cancelled_by_broker(self, frame: Any) -> None:
        self._on_cancel(self.queue_of(frame.method))


class Poller(Intake):
    """Fetches one message at a time with ``basic_get``, from each queue in turn.

    ``interval``  seconds to sleep after all queues were empty
    ``on_ready``  called at the broker's first reply
    ``on_idle``   called whenever it can fetch again; the client then calls ``fetch`` as soon as it is free
    """

    def __init__(
        self,
        channel: Channel,
        queues: Sequence[str],
        *,
        auto_ack: bool,
        interval: float,
        call_later: Callable[[Callback, float], None],
        on_message: OnMessage,
        on_ready: Callback,
        on_idle: Callback,
    ) -> None:
        super().__init__(channel)
        self._queues = queues
        self._auto_ack = auto_ack
        self._interval = interval
        self._call_later = call_later
        self._on_message = on_message
        self._on_ready = on_ready
        self._on_idle = on_idle
        self._rotation = cycle(queues)
        self._queue = ""  # of the latest request
        self._empty_replies = 0  # since the last message or sleep
        self._awake = False
        self._ready = False
        self._reply_pending = False

    def start(self) -> None:
        """Begin polling, unless a queue is missing."""
        self.channel.add_callback(self._got_nothing, [Basic.GetEmpty], one_shot=False)
        check_queues(self.channel, self._queues, self._wake_up)

    def fetch(self) -> None:
        """Ask the next queue for a message; do nothing while it sleeps or waits for a reply."""
        if self._awake and not self._reply_pending and not self.stopping and self.channel.is_open:
            self._reply_pending = True
            self._queue = next(self._rotation)
            self.channel.basic_get(self._queue, self._got_message, auto_ack=self._auto_ack)

    def queue_of(self, method: Any) -> str:
        """Return the queue from which the latest message came; basic.get-ok doesn't name it."""
        return self._queue

    def _request_stop(self) -> None:
        if not self._reply_pending:
            self._stopped()

    def _wake_up(self) -> None:
        self._awake = True
        self._empty_replies = 0
        self._on_idle()

    def _got_message(self, channel: Channel, method: Any, properties: BasicProperties, body: bytes) -> None:
        self._report_ready()
        self._empty_replies = 0
        self._on_message(channel, method, properties, body)
        self._reply_handled()

    def _got_nothing(self, _: Any) -> None:
        self._report_ready()
        self._empty_replies += 1
        if self._empty_replies == len(self._queues):
            self._awake = False
            self._call_later(self._wake_up, self._interval)
        self._reply_handled()

    def _report_ready(self) -> None:
        if not self._ready and not self.stopping:
            self._ready = True
            self._on_ready()

    def _reply_handled(self) -> None:
        self._reply_pending = False
        if self.stopping:
            self._stopped()
        else:
            self._on_idle()
