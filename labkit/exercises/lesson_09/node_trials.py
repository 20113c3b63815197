"""Check a function that connects to any node, on nodes that are running, stopped or frozen."""

import contextlib
import select
import socket
import ssl

import pika

from labkit import brokers
from labkit.base.log import ignoring
from labkit.base.ports import LOOPBACK
from labkit.base.words import brief
from labkit.exercises.shared.call_answer import call_function
from labkit.exercises.shared.closed_port import closed_port
from labkit.exercises.shared.exercise import Function, Wrong, expect
from labkit.exercises.shared.outages import watching_for_outage

CALL_TIMEOUT = 30  # seconds, enough for an answer that sets its own timeouts or tries several rounds
FROZEN_TIMEOUT = 0.3  # seconds that pika waits for a frozen node
FROZEN_NODES = 2
AMQP_HEADER = b"AMQP"
BUGS = (NameError, TypeError, AttributeError)


def check_reach(answer: Function) -> str:
    """Return the feedback for a function that reaches whichever node is running. Raises Wrong for any other."""
    running = brokers.find().parameters("exercise reach")
    with watching_for_outage(running), closed_port() as port:
        # These come first because their verdict doesn't depend on the order in which the answer tries the nodes.
        _expect_all_tried(answer, tls=False)
        _expect_all_tried(answer, tls=True)
        stopped = [pika.ConnectionParameters(LOOPBACK, port) for _ in range(2)]
        _expect_failure(answer, stopped)
        for position in range(len(stopped) + 1):
            connection = _expect_connection(answer, stopped, running, position)
    feedback = "Your function connects to whichever node is running, and raises an error if they're all down."
    if isinstance(connection, pika.BlockingConnection):
        feedback += (
            " It returns a BlockingConnection, though. For steady.py, return a pika.Connection instead."
        )
    return feedback


def _expect_all_tried(answer: Function, *, tls: bool) -> None:
    """Raise Wrong unless the answer tries every frozen node. pika raises a different error if the node uses TLS."""
    with contextlib.ExitStack() as stack:
        # As with a frozen process, the operating system accepts connections that nobody answers.
        listeners = [stack.enter_context(socket.create_server((LOOPBACK, 0))) for _ in range(FROZEN_NODES)]
        nodes = []
        for listener in listeners:
            node = pika.ConnectionParameters(
                LOOPBACK, listener.getsockname()[1], stack_timeout=FROZEN_TIMEOUT
            )
            if tls:
                node.ssl_options = pika.SSLOptions(ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT))
            nodes.append(node)
        failure = _expect_failure(answer, nodes)
        tried, _, _ = select.select(listeners, [], [], 0)
        expect(
            not (tls and any(map(_is_unencrypted, tried))),
            "Your function connected without TLS to a node that uses it, so it would send the password unencrypted to"
            " anyone who answers. Keep each node's ssl_options.",
        )
    kind = "frozen nodes that use TLS" if tls else "frozen nodes"
    expect(
        len(tried) == len(nodes),
        f"Given {len(nodes)} {kind}, your function gave up after trying {len(tried) or 'none'} of them, although"
        f" another node might have been running. {failure}",
    )


def _is_unencrypted(listener: socket.socket) -> bool:
    """Return True if the listener's waiting client began with AMQP's header instead of a TLS handshake."""
    with ignoring(OSError), listener.accept()[0] as client:
        client.settimeout(FROZEN_TIMEOUT)
        return client.recv(len(AMQP_HEADER)) == AMQP_HEADER
    return False


def _expect_failure(answer: Function, nodes: list[pika.ConnectionParameters]) -> Wrong:
    """Return the description of the error that the answer raises for these nodes. Raises Wrong if there is none."""
    try:
        result = call_function(answer, list(nodes), timeout=CALL_TIMEOUT)
    except Wrong as failure:
        if isinstance(failure.__cause__, Exception) and not isinstance(failure.__cause__, BUGS):
            return failure
        raise Wrong(
            f"When every node is down, your function should raise a connection error. {failure}"
        ) from None
    raise Wrong(
        f"When every node was down, your function returned {brief(result)} instead of raising an error. Its caller"
        " would think it was connected."
    )


def _expect_connection(
    answer: Function,
    stopped: list[pika.ConnectionParameters],
    running: pika.ConnectionParameters,
    position: int,
) -> pika.Connection | pika.BlockingConnection:
    """Close and return the connection that the answer opens if only the node at ``position`` is running."""
    nodes = [*stopped[:position], running, *stopped[position:]]
    situation = f"When node {position + 1} of {len(nodes)} was the only one running"
    try:
        connection = call_function(answer, nodes, timeout=CALL_TIMEOUT)
    except Wrong as failure:
        raise Wrong(f"{situation}, {failure}") from None
    if not isinstance(connection, pika.Connection | pika.BlockingConnection) or not connection.is_open:
        raise Wrong(f"{situation}, your function returned {brief(connection)} instead of an open connection.")
    connection.close()
    return connection
