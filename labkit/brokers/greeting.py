"""What a server says before any login: whether it is RabbitMQ, and which version."""

import socket
import time
from typing import Any

import pika
import pika.exceptions
import pika.frame
import pika.spec

from labkit.base.log import logger

AMQP_HEADER = b"AMQP\x00\x00\x09\x01"
ANSWER_TIMEOUT = 3.0  # seconds for any server to accept a connection, or to answer
# Seconds. Without a configured cluster name, RabbitMQ first resolves its host name, which slow DNS delays by up to 8 s.
GREETING_TIMEOUT = 10.0


def first_bytes(
    parameters: pika.connection.Parameters, *, hello: bytes = AMQP_HEADER, timeout: float = ANSWER_TIMEOUT
) -> bytes | None:
    """Return the first bytes that a server answers to ``hello``: ``b""`` for none, None if nothing listens there."""
    deadline = time.monotonic() + timeout
    try:
        plain = socket.create_connection(
            (parameters.host, parameters.port), timeout=min(timeout, ANSWER_TIMEOUT)
        )
    except OSError, UnicodeError:
        logger.debug("Could not connect to read the broker's greeting", exc_info=True)
        return None
    answer = b""
    try:
        with _encrypted(plain, parameters) as connection:
            connection.sendall(hello)
            # An AMQP frame has its length in it. Of anything else the first bytes are enough.
            while len(answer) < 8 or (
                answer[:1] == b"\x01" and len(answer) < int.from_bytes(answer[3:7], "big") + 8
            ):
                connection.settimeout(max(0.01, deadline - time.monotonic()))
                more = connection.recv(65536)
                if not more:
                    break
                answer += more
    except OSError:
        logger.debug("The broker's greeting was cut off", exc_info=True)
    finally:
        plain.close()
    return answer


def greeting(
    parameters: pika.connection.Parameters, *, timeout: float = GREETING_TIMEOUT
) -> dict[str, Any] | None:
    """Return a broker's properties: product, version, platform, cluster_name.

    None if no AMQP server answers within ``timeout`` seconds.
    """
    answer = first_bytes(parameters, timeout=timeout)
    if not answer or not answer.startswith(b"\x01"):
        return None
    try:
        _, frame = pika.frame.decode_frame(answer)
    except pika.exceptions.AMQPError:
        logger.debug("Could not decode the broker's greeting", exc_info=True)
        return None
    method = getattr(frame, "method", None)
    if not isinstance(method, pika.spec.Connection.Start):
        return None
    return {
        name: value.decode(errors="replace") if isinstance(value, bytes) else value
        for name, value in (method.server_properties or {}).items()
    }


def _encrypted(plain: socket.socket, parameters: pika.connection.Parameters) -> socket.socket:
    options = parameters.ssl_options
    if options is None:
        return plain
    return options.context.wrap_socket(plain, server_hostname=options.server_hostname or parameters.host)
