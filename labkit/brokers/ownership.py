"""The record of what a lab has created on a broker. Anything else that exists there is somebody else's."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Mapping
from typing import Any

from pika.adapters.blocking_connection import BlockingChannel
from pika.exceptions import AMQPError, ChannelClosedByBroker
from pika.spec import NOT_FOUND

from labkit import management
from labkit.base.log import ignoring
from labkit.base.words import as_text
from labkit.brokers.broker import Broker
from labkit.brokers.connection import closing, connect, explain
from labkit.errors import ForeignQueueError, LabError
from labkit.management.topology import Topology

DIRECT_REPLY_TO = "amq.rabbitmq.reply-to"  # https://www.rabbitmq.com/docs/direct-reply-to
USE_ANOTHER_NAME = (
    "Use a name that doesn't exist yet, or unset LABKIT_AMQP_URL to use the lab's own broker. If the {kind} is left"
    " over from an earlier experiment, delete it in the management UI."
)


class Ownership:
    """What is the lab's on this ``broker``. Any thread may use it.

    The ``check_…`` and ``claim_…`` methods raise ForeignQueueError for something that exists and isn't recorded here,
    and another LabError if the broker can't be asked.
    """

    def __init__(self, broker: Broker) -> None:
        self.broker = broker
        self.vhosts: set[str] = set()  # everything in them is the lab's
        # In all other virtual hosts, as (virtual host, name)
        self.queues: set[tuple[str, str]] = set()
        self.exchanges: set[tuple[str, str]] = set()
        self._refusals: dict[str, LabError] = {}  # by text, because a program may try again and again

    # --- queues and exchanges ----------------------------------------------------------------

    def has_queue(self, vhost: str, queue: str) -> bool:
        """Return True if the queue is recorded as the lab's. This doesn't ask the broker."""
        # Direct reply-to has no queue: the name stands for a client's own channel.
        return vhost in self.vhosts or (vhost, queue) in self.queues or queue.startswith(DIRECT_REPLY_TO)

    def check_queue(self, vhost: str, queue: str) -> None:
        """Make sure that the queue is the lab's, or doesn't exist."""
        if self.has_queue(vhost, queue):
            return
        # Another thread may create it while the broker is being asked.
        if self._exists(vhost, "queue", queue) and not self.has_queue(vhost, queue):
            raise ForeignQueueError(
                f"The queue {queue!r} wasn't created by this lab, so the lab won't touch it.",
                do=USE_ANOTHER_NAME.format(kind="queue"),
                queue=queue,
            )

    def claim_queue(self, vhost: str, queue: str) -> None:
        """Record a queue that is about to be created."""
        if not self.has_queue(vhost, queue):
            self.check_queue(vhost, queue)
            self.queues.add((vhost, queue))

    def claim_exchange(self, vhost: str, exchange: str) -> None:
        """Record an exchange that is about to be created."""
        if self._has_exchange(vhost, exchange):
            return
        if self._exists(vhost, "exchange", exchange) and not self._has_exchange(vhost, exchange):
            raise ForeignQueueError(
                f"The exchange {exchange!r} wasn't created by this lab, so the lab won't touch it.",
                do=USE_ANOTHER_NAME.format(kind="exchange"),
            )
        self.exchanges.add((vhost, exchange))

    def check_route(self, vhost: str, exchange: str, routing_key: str = "") -> None:
        """Make sure that a message can't reach anybody else's queue.

        Routing keys only matter for the default exchange. Any other is off limits if it leads to such a queue at all.
        """
        if not exchange:
            if routing_key:
                self.check_queue(vhost, routing_key)
            return
        if self._has_exchange(vhost, exchange):
            return
        with management.of(self.broker.in_vhost(vhost)) as api:
            topology = Topology(exchanges=api.exchange_list(), bindings=api.bindings())
        for queue in sorted(topology.reachable_queues(exchange)):
            if not self.has_queue(vhost, queue):
                raise ForeignQueueError(
                    f"The exchange {exchange!r} leads to the queue {queue!r}, which wasn't created by this lab, so the"
                    " lab won't use it.",
                    do=USE_ANOTHER_NAME.format(kind="queue"),
                    queue=queue,
                )

    def check_arguments(self, vhost: str, arguments: Mapping[str, Any]) -> None:
        """Make sure that a queue or an exchange with these arguments passes nothing on to anybody else's queue."""
        for prefix in ("x-", ""):  # a policy has the same keys without the prefix
            if (exchange := arguments.get(f"{prefix}dead-letter-exchange")) is not None:
                key = arguments.get(f"{prefix}dead-letter-routing-key")
                self.check_route(vhost, as_text(exchange), as_text(key))
        self.check_route(vhost, as_text(arguments.get("alternate-exchange")))

    def delete_created(self) -> None:
        """Delete the recorded queues, and the recorded exchanges that nobody else uses. Errors are only logged."""
        for vhost, queue in self.queues.copy():
            with ignoring(LabError), self._channel(vhost) as channel:
                channel.queue_delete(queue)
                self.queues.discard((vhost, queue))
        for vhost, exchange in self.exchanges.copy():
            with ignoring(LabError), self._channel(vhost) as channel:
                channel.exchange_delete(exchange, if_unused=True)
                self.exchanges.discard((vhost, exchange))

    def _has_exchange(self, vhost: str, exchange: str) -> bool:
        return vhost in self.vhosts or (vhost, exchange) in self.exchanges

    def _exists(self, vhost: str, kind: str, name: str) -> bool:
        with self._channel(vhost) as channel:
            try:
                if kind == "queue":
                    channel.queue_declare(name, passive=True)
                else:
                    channel.exchange_declare(name, passive=True)
            except ChannelClosedByBroker as error:
                # Another code means that it's exclusive, or hidden from this user. A queue whose node is down is
                # "not found" as well, but with another text.
                return error.reply_code != NOT_FOUND or f"no {kind} '" not in error.reply_text
        return True

    @contextlib.contextmanager
    def _channel(self, vhost: str) -> Iterator[BlockingChannel]:
        connection = connect(self.broker.in_vhost(vhost).parameters("lab ownership"))
        try:
            with closing(connection):
                yield connection.channel()
        except AMQPError as error:
            raise explain(error) from error

    # --- what a tap has refused --------------------------------------------------------------

    def add_refusal(self, error: LabError) -> None:
        """Keep an error with which a tap has stopped a program, for the thread that runs the experiment."""
        self._refusals.setdefault(error.what, error)

    def raise_refusal(self) -> None:
        """Raise the first error that was added since the last call, if there is one."""
        refusals, self._refusals = self._refusals, {}
        for error in list(refusals.values()):
            raise error

    @contextlib.contextmanager
    def explaining_failures(self) -> Iterator[None]:
        """Raise a refusal at the end of the block, also in place of a LabError that it has probably caused."""
        try:
            yield
        except LabError:
            self.raise_refusal()
            raise
        self.raise_refusal()
