"""Make the tasks that a program is tried with: the judge's own. ``user_tasks`` has those of the user."""

import itertools
import json
from dataclasses import dataclass, field, replace
from typing import Literal

import pika

from labkit.base.words import as_text as text
from labkit.base.words import called, plain
from labkit.tasks import JSON, TEXT, fresh_id
from labkit.tools.judge.failing_work.sitecustomize import IMPOSSIBLE_OPERATION

PERSISTENT: Literal[2] = 2  # delivery mode
SHORTEST, LONGEST = 0.2, 1.0  # seconds of the judge's own tasks, unless a trial needs a long one
MAX_DOTS_IN_ID = 200  # AMQP's ids hold 255 bytes
FILLER_SECONDS = 0.1  # of a task that is only published to complete a batch


@dataclass(frozen=True)
class Batch:
    """How many tasks a worker acknowledges at a time; None if it goes by the clock."""

    size: int | None


@dataclass(frozen=True, eq=False)
class SampleTask:
    """A message, and the seconds that the work on it takes; None if that is not known.

    ``fails`` is True for one that cannot be done, ``repeated`` for one that the judge has published before: a program
    may remember it. The seconds of one ``from_user`` may be wrong.
    """

    body: bytes
    seconds: float | None = None
    properties: pika.BasicProperties = field(default_factory=pika.BasicProperties)
    fails: bool = False
    repeated: bool = False
    from_user: bool = False

    @property
    def summary(self) -> str:
        """The body as printable text, shortened to fit in a sentence."""
        return called(plain(text(self.body)), 80)

    def __str__(self) -> str:
        return f"the task {self.summary}"

    def for_queue(self, queue: str) -> SampleTask:
        """Fill in {queue}: some frameworks want the queue's name in each message."""
        return replace(self, body=self.body.replace(b"{queue}", queue.encode()))


class TaskSource:
    """Makes tasks that the judged program understands, for all trials: any thread may call it.

    They are ``{"job_id": "1-5f0c", "operation": "sleep", "payload": {"seconds": 0.3}}``; with ``texts`` they are like
    "job 1 ..", as in RabbitMQ's second tutorial, where a dot is a second.

    A JSON task also contains one dot per tenth of a second, for workers that count dots as the lessons' workers do.
    """

    from_user = False  # True if the user has given the tasks

    def __init__(self, *, texts: bool = False) -> None:
        self._texts, self._numbers = texts, itertools.count(1)
        self.dots_per_second = 10.0  # for programs that count dots, as in the lessons
        self.batch: Batch | None = None  # for programs that acknowledge in batches

    @property
    def adjustable(self) -> bool:
        """True if the source makes new tasks of any duration."""
        return True

    def make(
        self, count: int, seconds: float, *, equal: bool = False, measure: bool = False
    ) -> list[SampleTask]:
        """Return new tasks that take about this many ``seconds`` each.

        They are ``count``, or fewer if there are not as many different ones and two ``equal`` ones will not do. With
        ``measure`` all of them take the same time, and longer ones are longer for sure.
        """
        return [self._new(seconds) for _ in range(count)]

    def all(self) -> list[SampleTask]:
        return self.make(4, 0.4)

    def _new(self, seconds: float, job_id: str = "", message_id: str = "") -> SampleTask:
        number = next(self._numbers)
        if self._texts:
            seconds = max(1.0, float(round(seconds)))
            body = f"job {number} {'.' * int(seconds)}"
            return _message(body, seconds, job_id or f"{number}-{fresh_id()}", message_id)
        # A program that counts dots does it, too. There is one in the number of seconds.
        dots = "." * (round(seconds * self.dots_per_second) - 1)
        if len(dots) > MAX_DOTS_IN_ID:
            job_id = f"{number}-{fresh_id()}"
            return _message(_job(job_id + dots, "sleep", seconds=float(seconds)), seconds, job_id)
        job_id = job_id or f"{number}-{fresh_id()}{dots}"
        return _message(_job(job_id, "sleep", seconds=float(seconds)), seconds, job_id, message_id)

    def with_known_ids(self, task: SampleTask, *, same_message_id: bool) -> SampleTask:
        """Return a new task with the ids of another one; with its ``message_id`` only if that is asked for."""
        known = text(task.properties.correlation_id)
        # Its content shows that it is new.
        longer = round((task.seconds or 0.0) + (0.2 if same_message_id else 0.1), 3)
        return self._new(longer, known, known if same_message_id else fresh_id())

    def impossible(self) -> SampleTask:
        """Return a task that no program can do: an operation that does not exist, or bytes that are no text."""
        job_id = f"impossible-{fresh_id()}"
        return not_text() if self._texts else _message(_job(job_id, IMPOSSIBLE_OPERATION), 0.0, job_id)

    def how_to_add(self, seconds: float) -> str:
        """Return how to supply a task of this duration; "" if the source can make one."""
        return ""

    def advice_on_tasks(self) -> str:
        """Return how to give the worker tasks by which it can be judged; "" if these tasks lack nothing."""
        return (
            "Record tasks from your own producer with --sender, or list them in a file with --tasks. The judge's"
            " built-in tasks specify their duration in payload.seconds or, with --texts, as one dot per second."
        )


def not_text() -> SampleTask:
    """Return a message that is neither text nor JSON."""
    return replace(_message("", 0.0, f"impossible-{fresh_id()}"), body=b"\xff\xfe\x00", fails=True)


def _job(job_id: str, operation: str, **payload: float) -> str:
    return json.dumps({"job_id": job_id, "operation": operation, "payload": payload})


def _message(body: str, seconds: float, job_id: str, message_id: str = "") -> SampleTask:
    properties = pika.BasicProperties(
        message_id=message_id or job_id,
        correlation_id=job_id,
        content_type=JSON if body.startswith("{") else TEXT,
        delivery_mode=PERSISTENT,
    )
    return SampleTask(body.encode(), seconds, properties)
