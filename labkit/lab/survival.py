"""Measure which messages survive a restart or a kill of the broker.

Fill some queues, ``count`` their messages, restart the broker, and ask for the ``survivors``::

    before = survival.count(lab, ["tasks"])
    lab.restart_broker()
    charts.survival(survival.survivors(lab, before))

``Survival`` does all of this for every kind of queue and message. If the lab can't restart the broker, you get a
prerecorded result that is labeled as such.
"""

import threading
import time
from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from itertools import product
from typing import Any

import pika
from pika.adapters.blocking_connection import BlockingChannel
from pika.exceptions import AMQPError

from labkit.base.log import ignoring, logger
from labkit.base.waiting import becomes_true
from labkit.brokers.connection_errors import translating_early_reset
from labkit.clients.producer import Producer
from labkit.errors import (
    BrokerError,
    FeatureRefusedError,
    ManagementError,
    QueueMissingError,
    WaitTimeoutError,
)
from labkit.lab.lab import Lab
from labkit.ledger import Ledger
from labkit.results.one_run.survival_result import OUTCOMES as OUTCOMES
from labkit.results.one_run.survival_result import Cell, SurvivalMatrix, SurvivalResult

__all__ = [
    "SurvivalResult",
    "SurvivalMatrix",
    "Survival",
    "Census",
    "combinations",
    "count",
    "interrupt",
    "survivors",
    "survivors_of_kill",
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
REQUEUE_TIMEOUT = 5.0  # seconds for the broker to put back the messages that were only looked at
RETRY_INTERVAL = 0.3  # seconds between two attempts to read a queue

#: The arguments to ``Lab.queue`` for each kind of queue.
QUEUES: dict[str, dict[str, Any]] = {
    "non-durable classic": {"durable": False, "type": "classic"},
    "durable classic": {"durable": True, "type": "classic"},
    "quorum": {"durable": True, "type": "quorum"},
}
#: The delivery mode for each kind of message.
MESSAGES = {"transient": pika.DeliveryMode.Transient, "persistent": pika.DeliveryMode.Persistent}


CONFIRMED = "confirmed"
EARLIER, LAST = f"not confirmed,\n{UNCONFIRMED_AGE:g} s before", "not confirmed,\nthe last ones"
KILLED = ("durable classic", "quorum")  # the queues for which a kill differs from a restart

# The results that are shown for a broker that the lab cannot restart.
RECORDED_ON = "RabbitMQ 4.3.6"
RECORDED_NOTE = f"The lab can't restart this broker, so the result you see was recorded on {RECORDED_ON}."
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


def combinations(
    lab: Lab, *, durable: Iterable[bool], delivery_mode: Iterable[int]
) -> dict[str, tuple[bool, int]]:
    """Begin a new experiment, and return every combination of the two settings, each under its own queue name.

    None of these queues exists yet, and the lab deletes the ones that you declare when it closes.
    Non-durable queues are left out, with a printed note, if this RabbitMQ refuses them, as 4.3 does by default.
    """
    lab.begin()
    settings = list(durable)
    if not all(settings) and not _allows_non_durable_queues(lab):
        print("This broker doesn't allow non-durable queues, so the experiment leaves them out.")
        settings = [setting for setting in settings if setting]
    queues = {f"emails-{number}": pair for number, pair in enumerate(product(settings, delivery_mode), 1)}
    for queue in queues:
        # An earlier run may have left the queue with messages, or with other settings.
        lab.delete(lab.name(queue))
    return queues


def _allows_non_durable_queues(lab: Lab) -> bool:
    queue = lab.name("non-durable-probe")
    try:
        with lab.channel("probe") as channel:
            channel.queue_declare(queue, durable=False, arguments={"x-queue-type": "classic"})
            channel.queue_delete(queue)
    except FeatureRefusedError:
        return False
    return True


def _durability(durable: bool) -> str:
    return "durable" if durable else "non-durable"


def _persistence(delivery_mode: int | None) -> str:
    return "persistent" if delivery_mode == pika.DeliveryMode.Persistent.value else "transient"


@dataclass(frozen=True)
class Census:
    """What some queues held at one moment, according to the broker.

    Attributes:
        kinds: The kind of each queue (a key of ``QUEUES``), by queue name.
        messages: The number of persistent and transient messages in each queue, by queue name.
        ledger: The experiment's ledger, which records whether the broker goes down.
    """

    kinds: Mapping[str, str]  # a key of QUEUES
    messages: Mapping[str, Counter[str]]  # how many of each kind in MESSAGES
    ledger: Ledger  # of the experiment: it records whether the broker goes down


def count(lab: Lab, queues: Iterable[str]) -> Census:
    """Count the persistent and the transient messages in these queues, and leave the messages there.

    Raises QueueMissingError if one of the queues doesn't exist.
    """
    kinds = {}
    messages = {}
    for name in queues:
        queue = lab.management.queue(name)
        # If a program has declared the queue, ``Lab.finish`` wouldn't otherwise count it.
        lab.workspace.experiment.use(name)
        kinds[name] = "quorum" if queue.type == "quorum" else f"{_durability(queue.durable)} classic"
        messages[name] = _count_by_kind(lab, name) or Counter()
    return Census(kinds, messages, lab.ledger)


def _count_by_kind(lab: Lab, queue: str) -> Counter[str] | None:
    """Return how many persistent and transient messages the queue holds; None if it doesn't exist."""
    found = fetch(lab, queue, remove=False)
    if found is None:
        return None
    becomes_true(lambda: lab.depth(queue)[0] >= len(found), REQUEUE_TIMEOUT)
    return Counter(_persistence(message.delivery_mode) for message in found)


def survivors(lab: Lab, before: Census) -> SurvivalMatrix:
    """Count the same queues again, and return what is left of each kind of message in each kind of queue.

    If the broker wasn't restarted because the lab can't restart it, the result is prerecorded.
    """
    restarted = bool(before.ledger.downtimes())
    recorded = not restarted and not lab.broker.can_restart
    published: Counter[Cell] = Counter()
    kept: dict[Cell, int] = {}  # has no entry if the queue is gone
    for queue, queue_kind in before.kinds.items():
        left = _count_by_kind(lab, queue)
        for message_kind, number in before.messages[queue].items():
            cell = queue_kind, message_kind
            published[cell] += number
            if left is not None:
                kept[cell] = kept.get(cell, 0) + min(number, left[message_kind])
    measured = {cell: SurvivalResult(number, kept.get(cell)) for cell, number in published.items()}
    results = {}
    for (queue_kind, message_kind), result in measured.items():
        row = queue_kind
        # "Classic" only means something next to another type of queue.
        if "quorum" not in before.kinds.values():
            row = queue_kind.removesuffix(" classic")
        shown = RESTART[queue_kind, message_kind] if recorded else result
        results[f"{row} queue", f"{message_kind} messages"] = shown
    if recorded:
        return SurvivalMatrix(f"After a restart (recorded on {RECORDED_ON})", results, recorded=True)
    return SurvivalMatrix("After the restart" if restarted else "Without a restart", results)


def survivors_of_kill(lab: Lab, producers: Iterable[Producer]) -> SurvivalMatrix:
    """Stop producers that were publishing when the broker went down, and return how many of their messages are left.

    Each producer needs its own queue, which this call empties. For a producer that uses confirms, only the confirmed
    messages count. If the broker wasn't killed because the lab can't kill it, the result is prerecorded.
    """
    went_down = bool(lab.ledger.downtimes())
    recorded = not went_down and not lab.broker.can_restart
    results = {}
    for producer in producers:
        producer.stop()
        found = fetch(lab, producer.queue)
        is_quorum = found is not None and lab.management.queue(producer.queue).type == "quorum"
        row = "quorum queue" if is_quorum else "classic queue"
        column = "confirmed messages" if producer.confirms else "unconfirmed messages"
        published = {task.id for task in producer.workload[: producer.published]}
        if recorded:
            result = KILL[
                "quorum" if is_quorum else "durable classic", CONFIRMED if producer.confirms else LAST
            ]
        elif found is None:
            result = SurvivalResult(len(published), None)
        else:
            kept = {message.id: message for message in found if message.id in published}.values()
            result = SurvivalResult(len(published), len(kept), sum(message.redelivered for message in kept))
        results[row, column] = result
    if recorded:
        return SurvivalMatrix(f"After kill -9 (recorded on {RECORDED_ON})", results, recorded=True)
    return SurvivalMatrix("After the outage" if went_down else "Without an outage", results)


class Survival:
    """Fill one queue for each kind of queue and message, then count what is left after a restart or a kill.

    If the broker is killed less than about three seconds after a quorum queue was declared, that queue can come back
    empty even though its messages were confirmed.

    Args:
        lab: The lab to use.
        count: How many messages to publish to each queue.
        shared: If the lab can't restart the broker itself, as in a classroom, ask for a restart and wait for it.

    Attributes:
        refused: The kinds of queue that this broker doesn't allow. RabbitMQ 4.3 and later refuse non-durable queues.
    """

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
        """Fill the queues using confirms, restart the broker, and count what is left.

        Raises:
            WaitTimeoutError: The queues still can't be read a minute after the broker is back.
        """
        if not self.restarts:
            return self._recorded("After a restart", RESTART)
        cells = [(queue, message) for queue in QUEUES for message in MESSAGES]
        sent = self._fill(self.cells)
        self._report_downtime(self.lab.restart_broker())
        return SurvivalMatrix(
            "After a graceful restart", {cell: self._count_left(cell, sent.get(cell)) for cell in cells}
        )

    def kill(self) -> SurvivalMatrix:
        """Publish persistent messages with and without confirms, kill the broker, and count what is left.

        Some unconfirmed messages are published a few seconds before the kill, and others right up to it.

        Raises:
            WaitTimeoutError: The queues still can't be read a minute after the broker is back.
        """
        if not self.restarts:
            return self._recorded("After kill -9", KILL)
        sent = self._fill([(queue, CONFIRMED) for queue in KILLED])
        publishers = [self._publisher(EARLIER)]
        time.sleep(UNCONFIRMED_AGE)
        publishers.append(self._publisher(LAST))
        self._report_downtime(self.lab.kill_broker())
        for publisher in publishers:
            publisher.stop()
            sent |= publisher.sent
        return SurvivalMatrix(
            "After kill -9", {cell: self._count_left(cell, sent[cell]) for cell in _KILLED_CELLS}
        )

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
            f"{self.count_each} messages to be published to every queue without confirms",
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
        print(f"RabbitMQ was down for {away:.1f} seconds.")

    def _recorded(self, what: str, results: Mapping[Cell, SurvivalResult]) -> SurvivalMatrix:
        print(RECORDED_NOTE)
        return SurvivalMatrix(f"{what} (recorded on {RECORDED_ON})", results, recorded=True)


_KILLED_CELLS: list[Cell] = [(queue, when) for queue in KILLED for when in (CONFIRMED, EARLIER, LAST)]


def interrupt(lab: Lab) -> None:
    """Restart the broker. If the lab can't, print a note and cut all connections through its taps instead."""
    if lab.broker.can_restart:
        lab.restart_broker()
        return
    print("The lab can't restart this broker, so it cuts the connections instead.")
    for tap in lab.taps:
        tap.cut()


@dataclass(frozen=True)
class Fetched:
    """A message that was fetched from a queue."""

    id: str | None
    body: bytes
    redelivered: bool
    delivery_mode: int | None = None


def fetch(
    lab: Lab, queue: str, timeout: float = FETCH_TIMEOUT, *, remove: bool = True
) -> list[Fetched] | None:
    """Fetch and delete all messages in a queue. Return None if the queue doesn't exist.

    With ``remove=False``, the messages go back into the queue, marked as redelivered.

    Raises:
        ForeignQueueError: The lab didn't create the queue.
        WaitTimeoutError: The queue couldn't be read within ``timeout`` seconds, for example because it has no leader.
    """
    lab.workspace.session.check_ours(queue)
    found: list[Fetched] = []
    deadline = time.monotonic() + timeout
    while True:
        if not remove:
            found.clear()  # what a failed attempt has fetched is back in the queue
        try:
            with lab.channel("counts") as channel:
                while True:
                    method, properties, body = channel.basic_get(queue, auto_ack=remove)
                    if method is None or properties is None:
                        return found
                    found.append(
                        Fetched(
                            properties.message_id, body or b"", method.redelivered, properties.delivery_mode
                        )
                    )
        except BrokerError as error:
            if isinstance(error, QueueMissingError) and _is_missing(lab, queue):
                return None
            if time.monotonic() > deadline:
                raise WaitTimeoutError(
                    f"Timed out after {timeout:g} s trying to read the queue {queue!r}.", do=error.what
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
    except BrokerError, ManagementError:  # the next attempt asks again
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
        with ignoring(AMQPError, OSError), translating_early_reset():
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
