"""Lesson 00: a check of the setup, and exercises on the worker's function, publishing and fetching."""

import contextlib
import functools
import html
import io
import json
import platform
import time
from collections.abc import Iterable
from importlib.metadata import version
from typing import Any

from labkit.base.notebook import show
from labkit.errors import WaitTimeoutError
from labkit.exercises.shared.exercise import Function, expect
from labkit.exercises.shared.harness import FunctionTrial
from labkit.exercises.shared.texts import Texts
from labkit.exercises.shared.worker_trial import try_worker
from labkit.lab import Lab
from labkit.lesson import card, page, tested_versions
from labkit.tap import amqp_events

texts = Texts("lesson_00")
(pager,) = texts.questions("pager")
MESSAGE_TIMEOUT = 10.0  # seconds that a message may take; it takes a few milliseconds


def all_is_well(lab: Lab) -> None:
    """Send a message through RabbitMQ, ask the management API, and show versions, addresses and the time it took.

    Raises the lab's error for what does not work: BrokerDownError, AccessRefusedError, ManagementError and others.
    """
    began = time.perf_counter()
    with lab.channel("checks") as channel:
        declared = channel.queue_declare("", exclusive=True, arguments={"x-queue-type": "classic"})
        queue = str(declared.method.queue)
        channel.basic_publish(exchange="", routing_key=queue, body=b"there and back")
        _, _, body = next(channel.consume(queue, inactivity_timeout=MESSAGE_TIMEOUT))
    if body != b"there and back":
        raise WaitTimeoutError(
            f"The test message wasn't delivered within {MESSAGE_TIMEOUT:g} s.",
            do="Run `python3 -m labkit doctor` in a terminal to find out why.",
            limit=MESSAGE_TIMEOUT,
        )
    milliseconds = (time.perf_counter() - began) * 1000
    running = lab.management.overview().rabbitmq_version
    rows = [
        f"RabbitMQ {running} ({lab.broker.kind}) at {lab.broker.address()}",
        tested_versions(running),
        f"Python {platform.python_version()}, pika {version('pika')}",
        f"A test message made the round trip in {milliseconds:.0f} ms.",
    ]
    _, address = page(lab, "overview")
    style = "color:inherit; text-decoration:underline"
    link = f'<a href="{html.escape(address)}" target="_blank" style="{style}">Open the management UI</a>'
    lines = [html.escape(row) for row in rows] + ([link] if address else [])
    show(
        "\n".join(["✔ Everything is working", *rows]),
        card("right", "✔ Everything is working", "<br>".join(lines)),
    )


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
    """Raise Wrong unless the body is this text, plain or as JSON, which earlier versions of the lesson asked for."""
    accepted = (task.encode(), json.dumps(task).encode(), json.dumps(task, ensure_ascii=False).encode())
    expect(body in accepted, f"Your function published {body!r} instead of the task, {task!r}.")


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
