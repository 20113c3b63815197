"""A consumer: a client that receives from its queues, records its connections, and names messages without an id."""

from __future__ import annotations

import threading
from collections.abc import Sequence

import pika
from pika.channel import Channel
from pika.spec import Basic, BasicProperties

from labkit.base import checks
from labkit.clients.intake import Poller, Subscriber, consumer_tags
from labkit.clients.messages import fingerprint_of, id_of
from labkit.clients.reconnecting_client import ReconnectingClient
from labkit.clients.worker_settings import WorkerSettings
from labkit.errors import LabError
from labkit.ledger import Kind, Ledger
from labkit.ledger.routing import Subscription

Arrival = Basic.Deliver | Basic.GetOk  # the method frame that comes with a message


class SubscriptionCancelledError(LabError):
    """The broker has ended a subscription, for example because the queue was deleted."""


class ConsumingClient(ReconnectingClient):
    """Consumes from one queue or several, on one channel.

    Of the ``settings`` it uses ``ack``, ``prefetch``, ``priority``, ``queue_settings``, ``poll_interval`` and
    ``reconnect``. If the broker ends one of its subscriptions, it reconnects, and continues once all of its queues
    exist.
    https://www.rabbitmq.com/docs/consumers
    """

    def __init__(
        self,
        parameters: pika.connection.Parameters,
        queue: str | Sequence[str],
        *,
        name: str,
        ledger: Ledger | None,
        settings: WorkerSettings,
    ) -> None:
        checks.text("name", name)
        super().__init__(parameters, name=name, reconnect=settings.reconnect)
        self.queues = queue_names(queue)
        self.queue = self.queues[0]
        settings.check_queues(self.queues)
        self._consumers = {name: settings.consumer(name) for name in self.queues}
        self.polls = settings.poll_interval is not None
        self.consumer_tags = () if self.polls else consumer_tags(name, len(self.queues))
        self.settings = settings
        self.ack, self.prefetch, self.priority = settings.ack, settings.prefetch, settings.priority
        if ledger is not None and not isinstance(ledger, Ledger):
            raise checks.refused("ledger", ledger, "Use a labkit.ledger.Ledger, or leave it out.")
        self.ledger = ledger if ledger is not None else Ledger()
        self._session = self.ledger.session(name)
        self.subscribed = threading.Event()  # set once it has subscribed to all queues, or is polling
        self._label = name  # Thread's own ``name`` is slow, and this is read four times a task
        self._connection_recorded = self._consuming = False  # recorded in the ledger; subscribed
        self._intake: Subscriber | Poller | None = None  # of the current channel
        self._intake_stopped = False  # no more messages can arrive
        self._close_requested = False  # the connection is closed as soon as the intake has stopped
        # Unanswered messages without an id: queue, fingerprint and task id by delivery tag.
        # None: RabbitMQ requeues them.
        self._nameless: dict[int, tuple[str, bytes, str]] | None = None

    @property
    def consuming(self) -> bool:
        """Whether the worker is subscribed or polling. A busy worker notices a lost connection only after its task."""
        return self._consuming

    def _delivered(self, _: Channel, method: Arrival, properties: BasicProperties, body: bytes) -> None:
        """Called in the loop when a message has arrived."""
        raise NotImplementedError

    def _start_next(self) -> None:
        """Called in the loop when a polling client can fetch again; it calls ``_fetch()`` when it is free."""
        raise NotImplementedError

    def _fetch(self) -> None:
        if isinstance(self._intake, Poller):
            self._intake.fetch()

    def _use_channel(self, channel: Channel) -> None:
        self._nameless = {}
        self.ledger.routing.subscriptions[self._label] = self._subscription()
        self._session.connected(self.ack)
        self._connection_recorded = True
        self._intake = self._make_intake(channel)
        self._intake_stopped = self._close_requested = False
        self._intake.start()

    def _subscription(self) -> Subscription:
        consumers = self._consumers.values()
        return Subscription.of_consumers(
            self.queues,
            [0 if self.polls else consumer.prefetch or 0 for consumer in consumers],
            [consumer.priority for consumer in consumers],
            polls=self.polls,
            concurrency=self.settings.concurrency,
        )

    def _make_intake(self, channel: Channel) -> Subscriber | Poller:
        if self.settings.poll_interval is not None:
            return Poller(
                channel,
                self.queues,
                auto_ack=self.ack == "automatic",
                interval=self.settings.poll_interval,
                call_later=self._call_later,
                on_message=self._delivered,
                on_ready=self._intake_ready,
                on_idle=self._start_next,
            )
        return Subscriber(
            channel,
            dict(zip(self.consumer_tags, self.queues, strict=True)),
            auto_ack=self.ack == "automatic",
            consumers=self._consumers,
            on_message=self._delivered,
            on_ready=self._intake_ready,
            on_cancel=self._subscription_cancelled,
        )

    def _intake_ready(self) -> None:
        self._consuming = True
        self._mark_connected()
        self.subscribed.set()

    def _subscription_cancelled(self, queue: str) -> None:
        """Called when the broker has ended a subscription."""
        self._close_because(
            SubscriptionCancelledError(
                f"RabbitMQ canceled {self._label}'s subscription to the queue {queue!r}."
            )
        )

    def _handle_disconnect(self, error: LabError) -> bool:
        if self._connection_recorded:
            self._session.closed(Kind.DISCONNECTED, type(error.__cause__ or error).__name__)
        self._forget_deliveries()
        return True

    def _forget_deliveries(self) -> None:
        """Forget the deliveries of a closed connection: RabbitMQ requeues them."""
        self._connection_recorded = self._consuming = False
        self._intake = None
        self._return_nameless()

    def _close_connection(self) -> None:
        """Stop the intake first, and close the connection when no more messages can arrive.

        Everything that the broker sent until then counts as delivered, and pika drops it on a closing channel.
        """
        self._return_nameless()
        channel = self._channel
        if channel is None or not channel.is_open or self._intake is None or self._intake_stopped:
            super()._close_connection()
        elif not self._close_requested:
            self._close_requested = True
            self._stop_intake()
            self._cut_when_silent(self._bytes_received())

    def _stop_intake(self) -> None:
        """Take no more messages. Those that have been delivered can still be acknowledged."""
        is_open = self._channel is not None and self._channel.is_open
        if is_open and self._intake is not None and not self._intake.stopping:
            self._intake.stop(self._intake_has_stopped)

    def _intake_has_stopped(self) -> None:
        self._intake_stopped = True
        if self._close_requested:
            super()._close_connection()

    def _channel_closed(self, channel: Channel, reason: Exception) -> None:
        super()._channel_closed(channel, reason)
        if self._intake is not None and self._intake.stopping:
            # The reply that the intake is waiting for won't come.
            super()._close_connection()

    # --- messages without an id of their own --------------------------------------------------

    def _name_message(self, method: Arrival, properties: BasicProperties, body: bytes) -> str:
        """Return an id for a message whose own id is missing or not unique, the same at each delivery."""
        message_ids, own_id = self.ledger.message_ids, id_of(properties, body)
        if own_id and not message_ids.tapped and own_id not in message_ids.shared:
            return own_id
        fingerprint = fingerprint_of(own_id, properties, body)
        assert self._intake is not None and method.delivery_tag is not None  # a message has just arrived
        queue = self._intake.queue_of(method)
        with message_ids.lock:
            task_id = message_ids.delivered(queue, fingerprint, method.redelivered)
            if self.ack != "automatic":
                if self._nameless is None:
                    message_ids.requeued(queue, fingerprint, task_id)
                else:
                    self._nameless[method.delivery_tag] = queue, fingerprint, task_id
            return task_id

    def _return_nameless(self) -> None:
        """Note that those that are unanswered return to the queue, before another consumer gets them."""
        message_ids = self.ledger.message_ids
        with message_ids.lock:
            for queue, fingerprint, task_id in (self._nameless or {}).values():
                message_ids.requeued(queue, fingerprint, task_id)
            self._nameless = None

    def _nameless_answered(self, tag: int, recorded_as: int) -> None:
        """Note where a message goes that is answered with this Kind of event."""
        if self._nameless and (known := self._nameless.pop(tag, None)):
            queue, fingerprint, task_id = known
            if recorded_as == Kind.REQUEUED:
                self.ledger.message_ids.requeued(queue, fingerprint, task_id)
            elif recorded_as in (Kind.DEAD_LETTERED, Kind.DELAYED):
                self.ledger.message_ids.moved(fingerprint, task_id)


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
