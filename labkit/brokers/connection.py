"""Open and close connections to the broker."""

import contextlib
import logging
import os
import socket
import time
import warnings
from collections.abc import Callable, Iterator

import pika
import pika.exceptions
from pika.adapters.utils.connection_workflow import AMQPConnectorException

from labkit.base import checks
from labkit.base.log import ignoring
from labkit.base.open_files import raise_file_limit
from labkit.brokers.connection_errors import explain as explain
from labkit.brokers.connection_errors import translating_early_reset
from labkit.brokers.greeting import first_bytes as first_bytes
from labkit.errors import BrokerDownError

# The lab keeps using it behind ``connect``; learners shall not see the warning in their own cells.
warnings.filterwarnings("ignore", "BlockingConnection is deprecated", DeprecationWarning, r"labkit\.")


class NodeParameters(pika.ConnectionParameters):
    """The pika connection parameters for one node, plus those for the rest of its cluster.

    To try every node in turn, use ``pika.BlockingConnection(parameters.nodes)``.

    Attributes:
        others: The parameters for the other nodes, in failover order.
    """

    others: tuple[pika.ConnectionParameters, ...] = ()

    @property
    def nodes(self) -> list[pika.ConnectionParameters]:
        """The parameters for every node, starting with this one."""
        return [self, *self.others]


def every_node(parameters: pika.connection.Parameters) -> list[pika.connection.Parameters]:
    """Return the parameters for every node of a cluster, in the order of failover; for one broker, only its own."""
    return [*parameters.nodes] if isinstance(parameters, NodeParameters) else [parameters]


def connect(parameters: pika.connection.Parameters) -> pika.BlockingConnection:
    """Open a blocking pika connection. In a cluster, connect to the first node that accepts it.

    Args:
        parameters: Connection parameters, usually from :meth:`Broker.parameters`.

    Raises:
        BrokerDownError: No broker responds at that address, or the TLS settings don't match.
        PortTakenError: Another program is listening at that address.
        AccessRefusedError: The username or password is wrong.
        VirtualHostError: The virtual host doesn't exist, or the user doesn't have access to it.
        ResourceAlarmError: The broker is low on disk space or memory.
    """
    quiet_pika()
    raise_file_limit()
    try:
        with translating_early_reset():
            return pika.BlockingConnection(every_node(parameters))
    except (pika.exceptions.AMQPError, AMQPConnectorException, OSError, UnicodeError) as error:
        raise explain(error, parameters) from error


def cut(connection: pika.BlockingConnection) -> None:
    """Close the socket without the AMQP handshake, as is needed after an interrupt.

    The interrupt may have stopped pika in the middle of a frame. The broker would never answer a close that follows.
    """
    # The broker has closed it already; or a later version of pika has no such names, and it stays open a while.
    with ignoring(OSError, AttributeError):
        if connection.is_open:
            connection._impl._transport._sock.shutdown(socket.SHUT_RDWR)  # type: ignore[attr-defined]


@contextlib.contextmanager
def closing(connection: pika.BlockingConnection) -> Iterator[None]:
    """Close the connection at the end of the block, also after an error or an interrupt."""
    close: Callable[[pika.BlockingConnection], None] = pika.BlockingConnection.close
    try:
        yield
    except KeyboardInterrupt:
        close = cut
        raise
    finally:
        with ignoring(pika.exceptions.AMQPError):  # it may be closed already
            close(connection)


def quiet_pika() -> None:
    """Silence pika's log, which repeats with long tracebacks what is raised as an error.

    If the user has set a level for the logger ``pika``, that stays.
    """
    logger = logging.getLogger("pika")
    if logger.level == logging.NOTSET:
        logger.setLevel(logging.CRITICAL)


def check_publishing(connection: pika.BlockingConnection) -> None:
    """Raise ResourceAlarmError if the broker blocks publishers.

    This publishes a message in a transaction that is never committed, so the broker doesn't count it as unroutable.
    It waits for as many seconds as the connection's ``blocked_connection_timeout``.
    """
    try:
        channel = connection.channel()
        channel.tx_select()
        # With an alarm, the broker reads the first message and nothing after it, not even the close of the channel.
        channel.basic_publish("", f"labkit-nowhere-{os.getpid()}", b"")
        channel.close()
    except pika.exceptions.AMQPError as error:
        raise explain(error) from error


def wait_until_closed(parameters: pika.connection.Parameters, deadline: float) -> bool:
    """Hold a connection open until the broker closes it. Return False at the ``deadline`` (monotonic seconds)."""
    try:
        connection = connect(parameters)
    except BrokerDownError:
        return True
    try:
        while time.monotonic() < deadline:
            connection.process_data_events(time_limit=0.2)
    except pika.exceptions.AMQPError:
        return True
    with ignoring(pika.exceptions.AMQPError):
        connection.close()
    return False


def check_parameters(value: object) -> pika.connection.Parameters:
    """Return ``value`` if pika can connect with it. Raises UsageError otherwise."""
    if not isinstance(value, pika.connection.Parameters):
        raise checks.refused("parameters", value, "Use lab.parameters(name).")
    return value
