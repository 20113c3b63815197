"""The record of what a lab has created on a broker. Anything else that exists there is somebody else's."""

import contextlib
from collections.abc import Iterator, Mapping
from typing import Any
from urllib.parse import quote

from pika.adapters.blocking_connection import BlockingChannel
from pika.exceptions import AMQPError, ChannelClosedByBroker
from pika.spec import NOT_FOUND

from labkit import management
from labkit.base.log import ignoring
from labkit.base.words import as_text
from labkit.brokers.broker import Broker
from labkit.brokers.connection import closing, connect, explain
from labkit.errors import AccessRefusedError, ForeignQueueError, LabError, ManagementError
from labkit.management.policies import possible_definitions
from labkit.management.topology import Topology

GENERATED_NAME = "amq.gen-name"  # like those that the broker gives to queues
DIRECT_REPLY_TO = "amq.rabbitmq.reply-to"  # https://www.rabbitmq.com/docs/direct-reply-to
USE_OWN_SPACE = (
    "set LABKIT_VHOST to an empty virtual host, or unset LABKIT_AMQP_URL to use the lab's own broker"
)
USE_ANOTHER_NAME = (
    f"Use a name that doesn't exist yet, {USE_OWN_SPACE}. If an earlier experiment left it behind, delete it in the"
    " management UI."
)


def foreign_queue(queue: str) -> ForeignQueueError:
    """Return the error for a queue that exists, but that the lab didn't create."""
    what = f"The queue {queue!r} wasn't created by this lab, so the lab won't touch it."
    return ForeignQueueError(what, do=USE_ANOTHER_NAME, queue=queue)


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
            raise foreign_queue(queue)

    def claim_queue(self, vhost: str, queue: str, arguments: Mapping[str, Any] | None = None) -> None:
        """Record a queue that is about to be created with these arguments. "" stands for one that the broker names."""
        if vhost in self.vhosts:
            return
        if queue:
            self.check_queue(vhost, queue)
        self.check_passing_on(vhost, "queue", queue or GENERATED_NAME, arguments or {})
        if queue:
            self.queues.add((vhost, queue))

    def claim_exchange(self, vhost: str, exchange: str) -> None:
        """Record an exchange that is about to be created."""
        if self._has_exchange(vhost, exchange):
            return
        if self._exists(vhost, "exchange", exchange) and not self._has_exchange(vhost, exchange):
            raise ForeignQueueError(
                f"The exchange {exchange!r} wasn't created by this lab, so the lab won't touch it.",
                do=USE_ANOTHER_NAME,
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
        with self._api(vhost) as api:
            topology = Topology(exchanges=api.exchange_list(), bindings=api.bindings())
        for queue in sorted(topology.reachable_queues(exchange)):
            if not self.has_queue(vhost, queue):
                raise ForeignQueueError(
                    f"The exchange {exchange!r} leads to the queue {queue!r}, which wasn't created by this lab, so the"
                    " lab won't use it.",
                    do=USE_ANOTHER_NAME,
                    queue=queue,
                )

    def check_passing_on(self, vhost: str, kind: str, name: str, arguments: Mapping[str, Any]) -> None:
        """Make sure that a "queue" or an "exchange" passes no message on to anybody else's queue.

        Its ``arguments`` can make it do that, as can a policy that matches its name.
        """
        if vhost in self.vhosts:
            return
        given = {key.removeprefix("x-"): value for key, value in arguments.items()}
        self._check_settings(vhost, given)
        with self._api(vhost) as api:
            policies = api.get(f"policies/{quote(vhost, safe='')}")
        for definition in possible_definitions(kind, name, as_text(given.get("queue-type")), policies):
            try:
                self._check_settings(vhost, definition | given)  # an argument takes precedence
            except ForeignQueueError as error:
                raise ForeignQueueError(
                    f"A policy would pass messages from the {kind} {name!r} on to the queue {error.queue!r}, which"
                    " wasn't created by this lab.",
                    do=f"Use a name that the policy doesn't match, {USE_OWN_SPACE}.",
                    queue=error.queue,
                ) from error

    def _check_settings(self, vhost: str, settings: Mapping[str, Any]) -> None:
        if (exchange := settings.get("dead-letter-exchange")) is not None:
            self.check_route(vhost, as_text(exchange), as_text(settings.get("dead-letter-routing-key")))
        self.check_route(vhost, as_text(settings.get("alternate-exchange")))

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
    def _api(self, vhost: str) -> Iterator[management.Management]:
        try:
            with management.of(self.broker.in_vhost(vhost)) as api:
                yield api
        except (AccessRefusedError, ManagementError) as error:
            what = f"The lab can't check whether its messages would reach somebody else's queue. {error.what}"
            raise ManagementError(what, do=error.do) from error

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
