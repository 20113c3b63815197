"""Print what a worker in a terminal does."""

import math
import os
import sys
import time

from labkit.base.progress import say
from labkit.brokers import Broker
from labkit.clients.worker_listener import Listener
from labkit.commands.send_and_worker import queue_declaration
from labkit.errors import LabError
from labkit.management.api_objects import Queue
from labkit.tasks import Task

MAX_LENGTH = 200  # characters of a message or a result that are printed
CACHE_TIME = 2.0  # seconds for which the queue's dead-letter exchange is remembered
UNREACHABLE_TIME = (
    600.0  # seconds without a question to a management API that gave no answer: it may never give one
)
ON_ERROR_HINT = "(use --on-error to change this)"


class PrintedLines(Listener):
    """Prints a line for each event, and where the message of a failed task goes."""

    def __init__(self, broker: Broker, queue: str, *, auto_ack: bool, dead_letter_queue: str | None) -> None:
        self._broker, self._queue = broker, queue
        self._auto_ack, self._dead_letter_queue = auto_ack, dead_letter_queue
        self._found: tuple[Queue, bool] | None = None  # by ``queue_declaration.look_up``
        self._ask_again = -math.inf  # when the broker is asked for it again (monotonic)

    def received(self, task: Task, redelivered: bool) -> None:
        self._say(f" [x] Received {message(task.body)}{' (redelivered)' if redelivered else ''}")

    def done(self, task: Task, result: object) -> None:
        self._say(f" [x] Done {message(task.body)}" + ("" if result is None else f" = {shown(result)}"))

    def failed(self, body: bytes, error: BaseException, verdict: str) -> None:
        what, do = (error.what, error.do) if isinstance(error, LabError) else (repr(error), "")
        self._say(f" [!] Failed: {what}")
        if do:
            self._say(f"     → {do}")
        self._say(f"     {message(body)} {self._destination(verdict)}")

    def reconnecting(self, error: LabError) -> None:
        self._say(f" [!] {error.what} Trying again…")

    def _destination(self, verdict: str) -> str:
        """Say what happened to the message of a failed task."""
        if verdict == "rejected":
            return f"was rejected {self._dead_letter_destination()}"
        if verdict == "requeued":
            return "was requeued and will be redelivered"
        if verdict == "acknowledged":
            return "was acknowledged, so it won't be redelivered"
        if verdict == "dead-lettered":
            return f"was moved to the queue {self._dead_letter_queue}"
        if self._auto_ack:
            return "was acknowledged on delivery, so it won't be redelivered"
        return "will be requeued, because the connection was closed"

    def _dead_letter_destination(self) -> str:
        """Say where RabbitMQ moves a rejected message. https://www.rabbitmq.com/docs/dlx"""
        if (asked := time.monotonic()) > self._ask_again:
            self._found = queue_declaration.look_up(self._broker, self._queue)
            answered = time.monotonic()
            silent = self._found is None and answered - asked > queue_declaration.LOOK_UP_TIMEOUT
            self._ask_again = answered + (UNREACHABLE_TIME if silent else CACHE_TIME)
        if self._found is None:
            return f"and dead-lettered, or discarded if the queue has no dead-letter exchange {ON_ERROR_HINT}"
        queue, exists = self._found
        if queue.dead_letter_exchange is None:
            return f"and discarded, so it won't be redelivered {ON_ERROR_HINT}"
        exchange, key = queue.dead_letter_exchange or "(default)", queue.dead_letter_routing_key
        if not exists:
            return f"and discarded, because the dead-letter exchange {exchange} doesn't exist {ON_ERROR_HINT}"
        return f"and sent to the dead-letter exchange {exchange}{key and f' with the routing key {key}'}"

    @staticmethod
    def _say(line: str) -> None:
        try:
            say(line)
        except BrokenPipeError:  # the reader of the pipe has ended; the worker continues
            sys.stdout = open(os.devnull, "w", encoding="utf-8")  # noqa: SIM115, PTH123


def message(body: bytes) -> str:
    """Return a message for printing: quoted and shortened."""
    return _shortened(repr(body[: 4 * MAX_LENGTH].decode("utf-8", "replace")))


def shown(result: object) -> str:
    """Return a result for printing. A huge number is rounded, because converting all its digits takes too long."""
    if isinstance(result, int) and result.bit_length() > 3 * MAX_LENGTH:
        exponent = math.log10(abs(result))
        return f"about {'-' * (result < 0)}{10 ** (exponent % 1):.4f}e+{int(exponent)}"
    try:
        return _shortened(str(result))
    except ValueError:  # a huge number somewhere in it
        return f"a {type(result).__name__} that is too long to show"


def _shortened(text: str) -> str:
    return text if len(text) <= MAX_LENGTH else f"{text[: MAX_LENGTH - 1]}…"
