"""Measure which messages survive a restart or a kill of the broker.

Queues of every kind are filled, the broker is restarted or killed, and the messages that are left are fetched and
counted. A broker that the lab cannot restart is left alone; the result is then a recorded one.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

import pika
from pika.adapters.blocking_connection import BlockingChannel
from pika.exceptions import AMQPError

from labkit.errors import (
    BrokerError,
    FeatureRefusedError,
    ManagementError,
    QueueMissingError,
    WaitTimeoutError,
)
from labkit.lab.lab import Lab
from labkit.log import ignoring, logger
from labkit.results.survival_result import OUTCOMES, Cell, SurvivalMatrix, SurvivalResult

__all__ = [
    "MESSAGES",
    "OUTCOMES",
    "QUEUES",
    "SurvivalResult",
    "SurvivalMatrix",
    "Fetched",
    "Survival",
    "fetch",
    "interrupt",
]

MESSAGES_OF_EACH_KIND = 100
PUBLISH_INTERVAL = 0.005  # seconds between two rounds of a publisher that does not wait for confirms
# The same, once ``count`` are sent: a person may take minutes to kill a remote broker
SLOW_PUBLISH_INTERVAL = 0.2
UNCONFIRMED = " unconfirmed"  # added to the kind of message, for queues of its own
UNCONFIRMED_AGE = 4.0  # seconds between the earlier unconfirmed messages and the kill
# Right after a start AMQP answers before quorum queues have elected a leader; a busy machine needs longer.
FETCH_TIMEOUT = 60.0  # seconds
IDLE_INTERVAL = 0.1  # seconds in which an idle publisher serves its connection
RETRY_INTERVAL = 0.3  # seconds between two attempts to read a queue

QUEUES: dict[str, dict[str, Any]] = {
    "non-durable classic": {"durable": False, "type": "classic"},
    "durable classic": {"durable": True, "type": "classic"},
    "quorum": {"durable": True, "type": "quorum"},
}
MESSAGES = {"transient": pika.DeliveryMode.Transient, "persistent": pika.DeliveryMode.Persistent}


CONFIRMED = "confirmed"
EARLIER, LAST = f"not confirmed,\n{UNCONFIRMED_AGE:g} s before", "not confirmed,\nthe last ones"
KILLED = ("durable classic", "quorum")  # the queues for which a kill differs from a restart

# The results on RabbitMQ 4.3.6, shown for a broker that the lab cannot restart.
_KEPT, _LOST, _GONE = SurvivalResult(100, 100), SurvivalResult(100, 0), SurvivalResult(100, None)
RESTART = {
    ("non-durable classic", "transient"): _GONE,
    ("non-durable classic", "persistent"): _GONE,
    ("durable classic", "transient"): _LOST,
    ("durable classic", "persistent"): _KEPT,
    ("quorum", "transient"): _KEPT,
    ("quorum", "persistent"): _KEPT,
}
KILL = {
    ("durable classic", CONFIRMED): SurvivalResult(100, 100, redelivered=100),
    ("durable classic", EARLIER): SurvivalResult(100, 100, redelivered=100),
    ("durable classic", LAST): SurvivalResult(216, 0),
    ("quorum", CONFIRMED): _KEPT,
    ("quorum", EARLIER): _KEPT,
    ("quorum", LAST): SurvivalResult(215, 214),
}


class Survival:
    """Fills a queue for each kind of queue and message, and counts what is left after a restart or a kill.

    ``refused`` has the kinds of queue that this RabbitMQ does not allow (non-durable ones, from 4.3). With ``shared``,
    the lab asks for the restart of a broker that it cannot restart itself, as in a class, and waits for it. A quorum
    queue that is younger than about three seconds when its broker is killed can be empty afterwards, even if its
    messages were confirmed.
    """

    _confirmed: Mapping[Cell, int] = {}
    _unconfirmed: _Publisher | None = None

    def __init__(self, lab: Lab, count: int = MESSAGES_OF_EACH_KIND, *, shared: bool = False) -> None:
        self.lab, self.count_each = lab, count
        self.restarts = lab.broker.can_restart or shared
        self.refused: dict[str, FeatureRefusedError] = {}
        lab.begin()
        for queue, message in [*((q, m) for q in QUEUES for m in MESSAGES), *_KILLED_CELLS]:
            if queue not in self.refused:
                try:
                    lab.queue(_short(queue, message), **QUEUES[queue])
                except FeatureRefusedError as error:
                    self.refused[queue] = error
        self.cells = [
            (queue, message) for queue in QUEUES if queue not in self.refused for message in MESSAGES
        ]
        lab.begin()

    def restart(self) -> SurvivalMatrix:
        """Fill a queue for each kind, with confirms; restart the broker; count what is left.

        WaitTimeoutError when the queues cannot be read a minute after the broker is back.
        """
        if not self.restarts:
            return self._recorded("A graceful restart", RESTART)
        cells = [(queue, message) for queue in QUEUES for message in MESSAGES]
        sent = self._fill(self.cells)
        self._report_downtime(self.lab.restart_broker())
        return SurvivalMatrix(
            "After a graceful restart", {cell: self._count_left(cell, sent.get(cell)) for cell in cells}
        )

    def kill(self) -> SurvivalMatrix:
        """Publish persistent messages, with confirms and without; kill the broker; count what is left.

        Messages without confirms are published some seconds before the kill, and up to its moment. WaitTimeoutError as
        in ``restart``.
        """
        if not self.restarts:
            return self._recorded("A kill", KILL)
        sent = self._fill([(queue, CONFIRMED) for queue in KILLED])
        publishers = [self._publisher(EARLIER)]
        time.sleep(UNCONFIRMED_AGE)
        publishers.append(self._publisher(LAST))
        self._report_downtime(self.lab.kill_broker())
        for publisher in publishers:
            publisher.stop()
            sent |= publisher.sent
        return SurvivalMatrix(
            "After a kill", {cell: self._count_left(cell, sent[cell]) for cell in _KILLED_CELLS}
        )

    # For notebooks of the first release, which restart or kill the broker between these calls.

    def fill(self) -> None:
        """Publish messages of every kind, each confirmed before the next."""
        self._confirmed = self._fill(self.cells)

    def publish_unconfirmed(self, pause: float = 0, timeout: float = 60) -> None:
        """Publish messages of every kind to other queues, without confirms; return ``pause`` seconds after the last.

        Without a pause it continues until its connection breaks. WaitTimeoutError after ``timeout`` seconds.
        """
        cells = [(queue, message + UNCONFIRMED) for queue, message in self.cells]
        self._unconfirmed = self._publish_to(cells, until_cut=not pause, timeout=timeout)
        time.sleep(pause)

    def count(self, name: str) -> tuple[SurvivalMatrix, SurvivalMatrix]:
        """Fetch what is left, and return the results for the confirmed and for the unconfirmed messages."""

        def results(sent: Mapping[Cell, int]) -> dict[Cell, SurvivalResult]:
            refused = [(queue, message) for queue in self.refused for message in MESSAGES if sent]
            found = {cell: self._count_left(cell, None) for cell in refused}
            for (queue, message), n in sent.items():
                found[queue, message.removesuffix(UNCONFIRMED)] = self._count_left((queue, message), n)
            return found

        confirmed, publisher = self._confirmed, self._unconfirmed
        self._confirmed, self._unconfirmed = {}, None
        if publisher is not None:
            publisher.stop()
        unconfirmed = {} if publisher is None else publisher.sent
        return SurvivalMatrix(name, results(confirmed)), SurvivalMatrix(name, results(unconfirmed))

    def _fill(self, cells: list[Cell]) -> dict[Cell, int]:
        """Publish ``count`` messages of each kind, each confirmed before the next."""
        with self.lab.channel("fills the queues") as channel:
            channel.confirm_delivery()
            for cell in cells:
                name = self._declare(channel, cell)
                for number in range(self.count_each):
                    channel.basic_publish("", name, b"message", _properties(number, cell))
        return dict.fromkeys(cells, self.count_each)  # no exception: the broker has confirmed it

    def _publisher(self, when: str) -> _Publisher:
        return self._publish_to([(queue, when) for queue in KILLED], until_cut=when == LAST)

    def _publish_to(self, cells: list[Cell], *, until_cut: bool, timeout: float = 60) -> _Publisher:
        """Start a publisher; return it once it has sent ``count`` messages to each queue, without confirms."""
        with self.lab.channel("declares") as channel:
            names = {cell: self._declare(channel, cell) for cell in cells}
        publisher = _Publisher(self.lab, names, self.count_each, until_cut)
        self.lab.at_end(publisher.stop)
        publisher.start()
        self.lab.wait(
            lambda: publisher.rounds >= self.count_each or not publisher.is_alive(),
            f"{self.count_each} messages in every queue, without confirms",
            timeout,
        )
        return publisher

    def _declare(self, channel: BlockingChannel, cell: Cell) -> str:
        settings = QUEUES[cell[0]]
        name = self.lab.name(_short(*cell))
        channel.queue_declare(name, durable=settings["durable"], arguments={"x-queue-type": settings["type"]})
        return name

    def _count_left(self, cell: Cell, sent: int | None) -> SurvivalResult:
        if sent is None:
            return SurvivalResult(0, 0, refused=True)
        found = fetch(self.lab, self.lab.name(_short(*cell)))
        if found is None:
            return SurvivalResult(sent, None)
        different = {message.id: message for message in found}.values()
        return SurvivalResult(sent, len(different), sum(message.redelivered for message in different))

    def _report_downtime(self, away: float) -> None:
        print(f"For {away:.1f} seconds nobody could connect.")

    def _recorded(self, what: str, results: Mapping[Cell, SurvivalResult]) -> SurvivalMatrix:
        print(
            "This broker is somebody else's: the lab leaves it alone. What you see was recorded on RabbitMQ 4.3.6."
        )
        return SurvivalMatrix(f"{what}, as recorded", results, recorded=True)


_KILLED_CELLS: list[Cell] = [(queue, when) for queue in KILLED for when in (CONFIRMED, EARLIER, LAST)]


def interrupt(lab: Lab) -> None:
    """Restart the broker. If the lab cannot, cut all connections through its taps instead, and say so."""
    if lab.broker.can_restart:
        lab.restart_broker()
        return
    print("This broker is somebody else's: the lab does not restart it, and cuts the connections instead.")
    for tap in lab.taps:
        tap.cut()


@dataclass(frozen=True)
class Fetched:
    """A message that was fetched from a queue."""

    id: str | None
    body: bytes
    redelivered: bool


def fetch(lab: Lab, queue: str, timeout: float = FETCH_TIMEOUT) -> list[Fetched] | None:
    """Fetch and delete all messages in the queue; None if it does not exist.

    Tries again while the queue has no leader yet; WaitTimeoutError after ``timeout`` seconds.
    """
    found: list[Fetched] = []
    deadline = time.monotonic() + timeout
    while True:
        try:
            with lab.channel("counts") as channel:
                while True:
                    method, properties, body = channel.basic_get(queue, auto_ack=True)
                    if method is None or properties is None:
                        return found
                    found.append(Fetched(properties.message_id, body or b"", method.redelivered))
        except BrokerError as error:
            if isinstance(error, QueueMissingError) and _is_missing(lab, queue):
                return None
            if time.monotonic() > deadline:
                raise WaitTimeoutError(
                    f"The queue {queue} could not be read for {timeout:g} s.", do=error.what
                ) from error
        time.sleep(RETRY_INTERVAL)


def bodies(lab: Lab, queue: str) -> list[bytes]:
    return [message.body for message in fetch(lab, queue) or ()]


def _is_missing(lab: Lab, queue: str) -> bool:
    """Return True if the queue does not exist. AMQP's 404 can also mean that its process has not started yet."""
    try:
        lab.management.queue(queue)
    except QueueMissingError:
        return True
    except (BrokerError, ManagementError):  # the next attempt asks again
        logger.debug("The broker is not answering yet", exc_info=True)
        return False
    return False


def _short(queue: str, message: str) -> str:
    return f"{queue} {message}".replace(",\n", " ").replace(" ", "-")


def _properties(number: int, cell: Cell) -> pika.BasicProperties:
    return pika.BasicProperties(
        message_id=str(number), delivery_mode=MESSAGES.get(cell[1].split()[0], MESSAGES["persistent"])
    )


class _Publisher(threading.Thread):
    """Publishes a message to each queue, without confirms, for ``count`` rounds or until the connection breaks."""

    def __init__(self, lab: Lab, names: Mapping[Cell, str], count: int, until_cut: bool) -> None:
        super().__init__(name="publisher without confirms", daemon=True)
        self.sent = dict.fromkeys(names, 0)
        self.rounds = 0
        self._names, self._limit = names, None if until_cut else count
        self._slow_from = None if lab.broker.can_restart else count
        self._parameters = lab.parameters(f"lab {lab.lesson} without confirms")
        self._ended = threading.Event()

    def stop(self, timeout: float = 10) -> None:
        self._ended.set()
        self.join(timeout)

    def run(self) -> None:
        with ignoring(AMQPError, OSError):
            connection = pika.BlockingConnection(self._parameters)
            channel = connection.channel()
            while not self._ended.is_set():
                if self.rounds == self._limit:
                    connection.process_data_events(IDLE_INTERVAL)
                    continue
                for cell, name in self._names.items():
                    channel.basic_publish("", name, b"message", _properties(self.rounds, cell))
                    self.sent[cell] += 1
                self.rounds += 1
                slow = self._slow_from is not None and self.rounds > self._slow_from
                connection.process_data_events(SLOW_PUBLISH_INTERVAL if slow else PUBLISH_INTERVAL)
            connection.close()


# Names from an earlier release.
Fate = SurvivalResult
Matrix = SurvivalMatrix
