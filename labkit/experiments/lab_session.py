"""A lab's session with its broker: connections, the names of its queues, and their deletion at the end."""

import contextlib
import re
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from typing import Any

import pika
from pika.adapters.blocking_connection import BlockingChannel
from pika.exceptions import AMQPError

from labkit import brokers, management
from labkit.base import checks
from labkit.base.log import ignoring
from labkit.base.waiting import wait_until
from labkit.brokers.connection import connect, cut, explain
from labkit.brokers.ownership import foreign_queue
from labkit.errors import (
    AccessRefusedError,
    BrokerDownError,
    BrokerError,
    CancelledError,
    ForeignQueueError,
    ManagementError,
    QueueMissingError,
    UsageError,
    VirtualHostError,
)
from labkit.experiments import virtual_host
from labkit.ledger.task_identity import MessageIds

DELETE_TIMEOUT = 15.0  # seconds that a queue without a leader has for electing one
DELETE_RETRY_INTERVAL = 0.3  # seconds between two attempts to delete a queue
PERMANENT_ERRORS = (AccessRefusedError, BrokerDownError, VirtualHostError)  # trying again does not help


class LabSession:
    """Starts the broker and connects a lab to it. ``say`` is called with a sentence when something takes long."""

    prefix = ""  # in a lane, what the names of its queues, exchanges and connections begin with

    def __init__(self, lesson: str, broker: brokers.Broker, say: Callable[[str], object]) -> None:
        self.lesson, self.say = lesson, say
        broker.start(on_progress=say)
        with management.of(broker) as api:
            self.overview = api.overview()  # ManagementError if it is not RabbitMQ's
        self._use_vhost(virtual_host.open_vhost(broker, lesson))
        if self.vhost.is_own:
            try:
                self.delete_all()  # what a killed process has left in one that is used again
            except BaseException:
                # A notebook keeps the traceback, which would keep the virtual host reserved.
                self.close()
                raise

    def _use_vhost(self, vhost: virtual_host.SharedVirtualHost) -> None:
        """Start out in this virtual host, with nothing declared."""
        self.vhost = vhost
        self.broker = vhost.broker
        self.ownership = vhost.ownership
        self.management = management.of(self.broker)
        self.message_ids = MessageIds()
        self.declared: dict[str, float] = {}  # the lab's queues, and when each was declared (monotonic)
        self._exchanges: set[str] = set()
        self._policies: set[str] = set()
        self._cancelled = threading.Event()
        self._thread = threading.local()  # ``connections``: those that this thread reuses

    # --- connections ------------------------------------------------------------------------

    @property
    def version(self) -> tuple[int, ...]:
        version = self.overview.rabbitmq_version.split("-")[0]
        return tuple(int(part) for part in version.split(".") if part.isdigit())

    @property
    def amqp_url(self) -> str:
        """The broker's URL with the password, without heartbeats."""
        self.vhost.reopen()  # notebooks go on after their last cell
        url = self.broker.amqp_url
        return url if "heartbeat=" in url else f"{url}{'&' if '?' in url else '?'}heartbeat=0"

    def parameters(self, name: str, **more: Any) -> pika.ConnectionParameters:
        """Return connection parameters for pika; the management page shows ``name``."""
        self.vhost.reopen()  # notebooks go on after their last cell
        return self.broker.parameters(name, **more)

    @contextlib.contextmanager
    def channel(self, name: str = "lab", *, reuse: bool = True) -> Iterator[BlockingChannel]:
        """Open a channel, and close it at the end. pika's errors become the lab's.

        Without ``reuse`` it always has a connection of its own. Code that consumes needs that, because pika's
        ``process_data_events`` raises the errors of a connection's earlier channels.
        """
        parameters = None  # those of a cluster cost a request to each node
        reusable = self._reusable_connections() if reuse else None
        connection = reusable.pop(name, None) if reusable else None
        channel = None
        try:
            if (channel := _channel_of(connection)) is None:
                parameters = self.parameters(f"lab {self.lesson} {name}")
                connection = connect(parameters)
                channel = connection.channel()
            yield channel
        except AMQPError as error:
            raise explain(error, parameters or self.parameters(name)) from error
        except KeyboardInterrupt:
            if connection is not None:
                cut(connection)
                connection = None
            raise
        finally:
            if reusable is None or connection is None:
                close_quietly(connection)
            else:
                close_quietly(channel)
                self._keep(name, connection)

    def _reusable_connections(self) -> dict[str, pika.BlockingConnection] | None:
        """Return the idle connections by name; None if connections aren't kept at the moment."""
        return getattr(self._thread, "connections", None)

    def _keep(self, name: str, connection: pika.BlockingConnection) -> None:
        """Keep the connection for the next channel, or close it if it isn't needed."""
        reusable = self._reusable_connections()
        if reusable is None or reusable.setdefault(name, connection) is not connection:
            close_quietly(connection)

    @contextlib.contextmanager
    def reuse_connections(self) -> Iterator[None]:
        """Let ``channel`` keep its connections open within this block: polling opens fifty channels a second."""
        if hasattr(self._thread, "connections"):
            yield
            return
        self._thread.connections = connections = dict[str, pika.BlockingConnection]()
        try:
            yield
        finally:
            del self._thread.connections
            for connection in connections.values():
                close_quietly(connection)

    def vhosts_for(self, vhost: str) -> dict[str, str]:
        """Return the virtual hosts that programs ask for if they know nothing of the lab's, with what they get."""
        return dict.fromkeys(("/", self.broker.default_vhost), vhost)

    # --- waiting ----------------------------------------------------------------------------

    def wait_until(
        self,
        condition: Callable[[], object],
        what: str,
        timeout: float,
        advice: Callable[[], str] = str,
        on_wait: Callable[[], object] = lambda: None,
    ) -> None:
        """Wait as ``labkit.base.waiting.wait_until`` does; CancelledError once another thread has called ``cancel``.

        ``on_wait`` is called whenever the condition doesn't hold, and can end the wait by raising an error.
        """

        def holds() -> bool:
            result = condition()
            if any(True for _ in result) if isinstance(result, Iterator) else result:
                return True
            self.raise_if_cancelled()
            on_wait()
            return False

        with self.reuse_connections():
            wait_until(holds, what, timeout, advice=advice)

    def cancel(self) -> None:
        """Raise CancelledError in the thread that waits, now or at its next step."""
        self._cancelled.set()

    def raise_if_cancelled(self) -> None:
        if self._cancelled.is_set():
            raise CancelledError("This experiment was stopped before it finished.")

    # --- queues -----------------------------------------------------------------------------

    def reserve(self, name: str) -> str:
        """Return the name, and count what a program declares by it as the lab's own."""
        self.ownership.claim_queue(self.broker.vhost, valid_queue_name(name))
        self.declared.setdefault(name, time.monotonic())
        with ignoring(ForeignQueueError):  # a queue may have the same name as somebody else's exchange
            self._claim_exchange(name)
        if not self.vhost.is_own:
            with ignoring(AccessRefusedError):  # this user can't make one
                self._claim_policy(name)
        return name

    def _claim_exchange(self, name: str) -> None:
        self.ownership.claim_exchange(self.broker.vhost, name)
        self._exchanges.add(name)

    def _claim_policy(self, name: str) -> None:
        if name not in self._policies and name in self.management.policies():
            raise UsageError(f"A policy named {name!r} already exists.", do="Choose another name.")
        self._policies.add(name)

    def full_name(self, short: str) -> str:
        """Return the name that a queue or an exchange has at the broker."""
        return valid_queue_name(self.prefix + valid_queue_name(short))

    def declare(self, queue: str, arguments: Mapping[str, Any], *, durable: bool = True) -> None:
        """Declare an empty queue; one of this name that the lab has declared is deleted first."""
        with self.reuse_connections():
            self.delete(valid_queue_name(queue))
            self.ownership.claim_queue(self.broker.vhost, queue, arguments)
            # The queue is the lab's even if an interrupt comes before the broker's reply.
            self.declared[queue] = time.monotonic()
            with self.channel() as channel:
                channel.queue_declare(queue, durable=durable, arguments=dict(arguments))
        self.declared[queue] = time.monotonic()

    def declare_exchange(self, exchange: str, exchange_type: str) -> None:
        """Declare a durable exchange without bindings; one of this name that the lab has declared is deleted first."""
        self._claim_exchange(exchange)
        with self.channel() as channel:
            channel.exchange_delete(exchange)
            channel.exchange_declare(exchange, exchange_type, durable=True)

    def check_ours(self, *queues: str) -> None:
        """Raise ForeignQueueError if another program may need one of these queues, or its messages."""
        for queue in queues:
            self.ownership.check_queue(self.broker.vhost, queue)

    def _refuse_foreign(self, queue: str) -> None:
        """Raise ForeignQueueError if the queue exists and the lab has not declared it."""
        if queue in self.declared:
            return
        with ignoring(QueueMissingError):
            self.depth(queue)
            raise foreign_queue(queue)

    def set_policy(self, name: str, queue: str, definition: Mapping[str, object]) -> str:
        """Apply a policy to one queue and return its name. It takes effect a moment later."""
        pattern = f"^{re.escape(valid_queue_name(queue))}$"
        checks.text("The policy name", name)
        checks.mapping("definition", definition)
        self.depth(queue)  # QueueMissingError if there is no such queue
        self.check_ours(queue)
        self.ownership.check_passing_on(self.broker.vhost, "queue", queue, definition)
        self._claim_policy(name)
        self.management.set_policy(name, pattern, definition)
        return name

    def depth(self, queue: str) -> tuple[int, int]:
        """Return (ready messages, consumers), asked over AMQP. QueueMissingError if the queue does not exist."""
        valid_queue_name(queue)
        with self.channel() as channel:
            found = channel.queue_declare(queue, passive=True).method
            return found.message_count, found.consumer_count

    def purge(self, queues: list[str]) -> None:
        """Delete the messages in those of the queues that this lab declared."""
        with self.reuse_connections():
            for queue in self.declared.keys() & queues:
                # A channel for each: the broker closes it if the queue is missing.
                with ignoring(QueueMissingError), self.channel() as channel:
                    channel.queue_purge(queue)
                self.message_ids.emptied(queue)

    def delete(self, queue: str) -> None:
        """Delete the queue. After a crash of the broker a quorum queue refuses it until it has a leader.

        ForeignQueueError if the lab has not declared it.
        """
        self._refuse_foreign(queue)
        deadline = time.monotonic() + DELETE_TIMEOUT
        while True:
            try:
                with self.channel() as channel:
                    channel.queue_delete(queue)
                break
            except BrokerError as error:
                if isinstance(error, PERMANENT_ERRORS) or time.monotonic() > deadline:
                    raise
            time.sleep(DELETE_RETRY_INTERVAL)
        self.message_ids.emptied(queue)

    def delete_all(self) -> None:
        """Delete the lab's queues, exchanges and policies, whichever program has declared them."""
        if self.vhost.is_own:
            self.declared |= {queue.name: 0.0 for queue in self.management.queues()}
            self._exchanges |= virtual_host.declared_exchanges(self.management)
            with ignoring(AccessRefusedError):  # this user can have made none
                self._policies.update(self.management.policies())
        self._delete_declared()
        self.ownership.delete_created()

    def _delete_declared(self) -> None:
        """Delete the queues, exchanges and policies that this session has declared or reserved."""
        vhost = self.broker.vhost
        with self.reuse_connections():
            for queue in list(self.declared):
                self.delete(queue)
                del self.declared[queue]
                self.ownership.queues.discard((vhost, queue))
        for exchange in self._exchanges:
            self.management.delete_exchange(exchange)
            self.ownership.exchanges.discard((vhost, exchange))
        for policy in self._policies:
            with ignoring(AccessRefusedError):  # the name was only reserved, by a user who can't set policies
                self.management.delete_policy(policy)
        self._forget_declarations()

    def _forget_declarations(self) -> None:
        self.declared.clear()
        self._exchanges.clear()
        self._policies.clear()

    def adopt(self, lane: LabSession) -> None:
        """Take over what a lane couldn't delete."""
        self.declared |= lane.declared
        self._exchanges |= lane._exchanges
        self._policies |= lane._policies
        lane._forget_declarations()

    def close(self) -> None:
        """Delete the lab's virtual host, or what the lab has declared in another one.

        If the broker is down, the next lab deletes the virtual host.
        """
        self._cancelled.clear()
        with ignoring(BrokerError, ManagementError):
            self.vhost.close(self.delete_all)
            self._forget_declarations()
            self.ownership.delete_created()  # by programs, in other virtual hosts
        self.management.close()


def _channel_of(connection: pika.BlockingConnection | None) -> BlockingChannel | None:
    """Open another channel on a kept connection; None if there is none or the broker has closed it."""
    with ignoring(AMQPError):
        return None if connection is None else connection.channel()
    return None


def close_quietly(closable: pika.BlockingConnection | BlockingChannel | None) -> None:
    """Close a connection or a channel, which the broker may have closed already."""
    with ignoring(AMQPError):
        if closable is not None:
            closable.close()


def check_lesson_name(lesson: object) -> None:
    """Raise UsageError unless the name can be part of the name of a virtual host."""
    if not isinstance(lesson, str) or not lesson.replace("-", "").replace("_", "").isalnum():
        do = "Use letters, digits, hyphens and underscores, for example Lab('01')."
        raise checks.refused("The lesson name", lesson, do)
    checks.text("The lesson name", lesson)


def valid_queue_name(value: object) -> str:
    """Return ``value`` if AMQP allows it as the name of a queue; UsageError otherwise."""
    name = checks.text("The queue name", value)
    try:
        name.encode()
    except UnicodeEncodeError as error:
        raise UsageError(
            f"The queue name can't be {name!r}.", do="Use a string that can be encoded as UTF-8."
        ) from error
    return name
