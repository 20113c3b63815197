"""Lesson 10: the shop that publishes an order, the authority that it trusts, and a stranger in RabbitMQ's place."""

import datetime
import ssl
import time
from collections.abc import Mapping
from typing import Any

import pika
import trustme

from labkit.base.log import ignoring
from labkit.lab import Lab
from labkit.ledger import Closure
from labkit.tap import TcpProxy

ORDER = b'{"cake": 1, "card": "4000 1234"}'
CLASSIC = {"x-queue-type": "classic"}
ATTEMPTS = {  # by what is tried: the method of a channel, or None to publish
    "publish an order": None,
    "get an order": "basic_get",
    "empty the queue": "queue_purge",
    "delete the queue": "queue_delete",
}
DAY = datetime.timedelta(days=1)
REFUSAL_TIMEOUT = 0.1  # seconds in which RabbitMQ refuses what a user may not do


def server_context(authority: trustme.CA, name: str, **more: Any) -> ssl.SSLContext:
    """Return the context of a server whose certificate for ``name`` this authority has signed."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    authority.issue_cert(name, **more).configure_cert(context)
    return context


def expired(authority: trustme.CA, name: str) -> ssl.SSLContext:
    """Return the context of a server whose certificate expired yesterday."""
    now = datetime.datetime.now(datetime.UTC)
    return server_context(authority, name, not_before=now - 90 * DAY, not_after=now - DAY)


class Authority:
    """An authority that has signed a certificate for ``name``: contexts for the ``server`` and for a ``client``.

    ``certificate`` is the authority's own certificate, in PEM format.
    """

    def __init__(self, name: str) -> None:
        authority = trustme.CA()
        self.server, self.expired = server_context(authority, name), expired(authority, name)
        self.certificate = authority.cert_pem.bytes().decode()
        self.client = ssl.create_default_context(cadata=self.certificate)


class Stranger:
    """Answers for RabbitMQ with a certificate that he has signed himself, and passes everything on; ``read`` has it."""

    def __init__(self, lab: Lab, name: str) -> None:
        self.read: list[bytes] = []
        forged = server_context(trustme.CA(), name)
        self._proxy = TcpProxy(lab.tap(on_bytes=self.read.append).parameters, certificate=forged)
        self.port = self._proxy.port
        lab.at_end(self._proxy.close)

    def parameters_to(self, login: pika.ConnectionParameters) -> pika.ConnectionParameters:
        """Return parameters with which a client logs in through him."""
        return self._proxy.parameters_to(login)


def order(lab: Lab, parameters: pika.ConnectionParameters) -> None:
    """Publish an order with a card's number as this user, and wait until RabbitMQ has it or refuses it."""
    with pika.Connection(lab.parameters("owner", virtual_host=parameters.virtual_host)) as owner:
        owner.channel().queue_declare("orders", durable=True, arguments=CLASSIC)
    with pika.Connection(parameters) as connection:
        channel, answers = connection.channel(), list[object]()
        channel.confirm_delivery(answers.append)
        channel.basic_publish("", "orders", ORDER)
        lab.wait(lambda: answers or channel.is_closed, "RabbitMQ's response")


def try_rights(
    lab: Lab, logins: Mapping[str, pika.ConnectionParameters]
) -> dict[tuple[str, str], Closure | str]:
    """Let each user publish, get, purge and delete; return "may", or RabbitMQ's refusal, by attempt and user."""

    tap, answers = lab.tap(), dict[tuple[str, str], Closure | str]()
    for what, method in ATTEMPTS.items():
        for name, login in logins.items():
            parameters, before = tap.parameters_to(login), len(lab.ledger.closures())
            with ignoring(pika.exceptions.AMQPChannelError):
                if method is None:
                    order(lab, parameters)
                else:
                    with pika.Connection(parameters) as connection:
                        getattr(connection.channel(), method)("orders")
            time.sleep(REFUSAL_TIMEOUT)
            refusals = lab.ledger.closures()[before:]
            answers[what, name] = refusals[0] if refusals else "may"
    return answers
