"""Lesson 00: exercises on the worker's function, publishing and fetching."""

import contextlib
import functools
import io
from collections.abc import Iterable
from typing import Any

from labkit.exercises.shared.exercise import Function, expect
from labkit.exercises.shared.harness import FunctionTrial
from labkit.exercises.shared.texts import Texts
from labkit.exercises.shared.worker_trial import try_worker
from labkit.lab import Lab
from labkit.tap import amqp_events

texts = Texts("lesson_00")
(pager,) = texts.questions("pager")


def queue_lengths(lab: Lab, queues: Iterable[str]) -> dict[str, int]:
    """Return how many messages are ready in each queue."""
    return {queue: lab.depth(queue)[0] for queue in queues}


@texts.exercise
def work(answer: Function) -> str:
    emails = [b"email 1", b"email 2", "email to Jürgen".encode()]
    output = io.StringIO()
    received: list[bytes] = []
    acknowledged_early: list[bytes] = []

    def is_printed(email: bytes) -> bool:
        return email.decode() in output.getvalue() or str(email) in output.getvalue()

    @functools.wraps(answer)
    def worker(channel: Any, queue: str, _: Function) -> None:
        acknowledge = channel.basic_ack

        # The traffic can't show whether the ack came before or after the print.
        @functools.wraps(acknowledge)
        def basic_ack(*arguments: Any, **named: Any) -> None:
            if not is_printed(received[-1]):
                acknowledged_early.append(received[-1])
            acknowledge(*arguments, **named)

        def on_message(channel: Any, method: Any, properties: Any, body: bytes) -> None:
            received.append(body)
            answer(channel, method, properties, body)

        channel.basic_ack = basic_ack
        channel.basic_consume(queue, on_message)

    with contextlib.redirect_stdout(output):
        report = try_worker(worker, emails)
    for email in emails:
        expect(
            is_printed(email),
            f"Your function received {email.decode()!r}, but didn't print it. The email is in your function's"
            " last argument.",
        )
    expect(
        not acknowledged_early,
        "Your function acknowledges the email before printing it. If the worker crashed between those two steps,"
        " RabbitMQ would already have deleted an email that was never sent. Do the work first.",
    )
    expect(
        not report.refused,
        "Your function printed the emails but then rejected them, which tells RabbitMQ that the work failed.",
    )
    expect(
        not report.left,
        f"The emails were printed, but {report.left} of {len(emails)} went back to the queue when the worker stopped."
        " You need to tell RabbitMQ when each task is done.",
    )
    return f"Your function printed and then acknowledged all {len(emails)} emails, and the queue is empty."


_TASKS = ("email 7", "Grüße …", "")


def _expect_task(task: str, body: bytes) -> None:
    """Raise Wrong unless the body is this text."""
    expect(body == task.encode(), f"Your function published {body!r} instead of the task, {task!r}.")


@texts.exercise
def send(answer: Function) -> str:
    with FunctionTrial(answer) as trial:
        channel, queue = trial.channel(), trial.queue()
        for task in _TASKS:
            trial.call(channel, queue, task)
            bodies = trial.fetch(queue, 1)
            expect(
                channel.is_open,
                "Your function closed the connection. Leave it open, because the next task needs it too.",
            )
            expect(
                bodies, "The queue is empty, so the message was dropped. Which queue name did you publish to?"
            )
            _expect_task(task, bodies[0])
            expect(len(bodies) == 1, f"The queue holds {len(bodies)} messages. Publish each task only once.")
    return f"All {len(_TASKS)} tasks arrived in the queue."


@texts.exercise
def there_and_back(answer: Function) -> str:
    with FunctionTrial(answer) as trial:
        channel, queue = trial.channel(), trial.queue()
        for number, task in enumerate(_TASKS, 1):
            found = trial.call(channel, queue, task)
            sent = [each.message.body for each in trial.wire.all(amqp_events.Published)]
            expect(len(sent) >= number, "Nothing was published. The task has to go through RabbitMQ.")
            _expect_task(task, sent[number - 1])
            expect(
                found is not None,
                "Your function returned nothing. Is the return statement missing?",
            )
            expect(
                not isinstance(found, bytes),
                f"Your function returned the bytes {found!r}. Decode them into a string.",
            )
            expect(found == task, f"The task was {task!r}, but your function returned {found!r}.")
            expect(not trial.fetch(queue), "A message was left in the queue. Publish once, and fetch once.")
    return "pika encoded the string, RabbitMQ carried the bytes, and your function decoded them again."
