"""Lesson 06, failures and retries: questions, three exercises, and what the cells need."""

from __future__ import annotations

import functools
import json
import tempfile
import time
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any
from urllib.parse import quote

from labkit import tasks
from labkit.brokers.connection import connect
from labkit.clients.program import Program
from labkit.errors import AccessRefusedError, ProgramError
from labkit.exercises import recorded_runs
from labkit.exercises.exercise import Function, NotAttempted, Wrong, expect
from labkit.exercises.texts import Texts
from labkit.exercises.worker_trial import ALWAYS, try_worker
from labkit.lab import Lab
from labkit.results.run import Run
from labkit.results.task_history import TaskHistory, task_history
from labkit.tap import amqp_events
from labkit.tasks import Task
from labkit.trial import WireLog
from labkit.waiting import becomes_true

texts = Texts("lesson_06")
before, pager = texts.questions("before", "pager")
END_TIMEOUT = 1.0  # seconds

# Ten sums. No worker can do the first one, which has no "end".
jobs = [
    tasks.job("sum", {"start": 1} if number == 1 else {"start": 1, "end": 10}, job_id=str(number))
    for number in range(1, 11)
]

mails = [tasks.job("mail", {"to": f"{number}@x.org"}, cost=2, job_id=str(number)) for number in range(1, 9)]

# For a quorum queue of RabbitMQ 4.3 or later; the delays in milliseconds. https://www.rabbitmq.com/docs/quorum-queues
own_delay = {
    "x-delayed-retry-type": "all",
    "x-delayed-retry-min": 300,
    "x-delayed-retry-max": 800,
}

now = time.monotonic

CONSUME_TIMEOUT = 20.0  # seconds after which a worker of ``consume`` is stopped


def consume(lab: Lab, queue: str, on_message: Function, *, name: str) -> Run:
    """Run the lesson's first worker through a tap, message by message, until its callback stops it; return the run."""
    with lab.tap() as parameters:
        parameters.client_properties = {"connection_name": "Ada"}
        connection = connect(parameters)
        channel: Any = connection.channel()
        channel.basic_qos(prefetch_count=1)
        channel.basic_consume(queue, on_message)
        connection.call_later(CONSUME_TIMEOUT, channel.stop_consuming)
        channel.start_consuming()
        connection.close()
        return lab.finish(name=name)


def put_policy(lab: Lab, queue: str, policy: Mapping[str, Any]) -> str:
    """Set the ``policy`` with the management API, print the request, and return the queue's name when it is in force.

    A user without the right to set policies gets a new queue, with the policy's definition as arguments.
    """
    name = lab.name("keep")
    path = f"policies/{quote(lab.broker.vhost, safe='')}/{name}"
    try:
        lab.management.put(path, policy)
    except AccessRefusedError:
        print(
            "Only a user with the tag policymaker can set a policy. So the queue is deleted, and declared again."
        )
        arguments = {f"x-{key}": value for key, value in policy["definition"].items()}
        return lab.queue(queue, arguments=arguments)
    print(f"PUT /api/{path}\n{json.dumps(policy)}")
    lab.wait(lambda: lab.management.policy_of(queue) == name, "the policy to be in force")
    return queue


def first_death(lab: Lab, dead: str) -> dict[str, object]:
    """Return why the message in the queue ``dead`` was last dead-lettered: the first entry of its header x-death."""
    lab.wait(lambda: lab.depth(dead)[0] > 0, "the dead letter")
    with lab.channel() as channel:
        properties: Any = channel.basic_get(dead, auto_ack=True)[1]
    death = properties.headers["x-death"][0]
    return {**death, "count": int(death["count"])}  # pika's type for long numbers prints as 1L


def three_jobs(path: Path) -> list[Task]:
    """Return a job that works, one that no worker can do, and one that works as soon as the file exists."""
    operations: list[tuple[str, dict[str, Any]]] = [
        ("sum", {"start": 1, "end": 9}),
        ("dance", {}),
        ("read", {"path": str(path)}),
    ]
    return [tasks.job(name, payload, job_id=str(n)) for n, (name, payload) in enumerate(operations, 1)]


def report() -> Path:
    """Return the path of a file that does not exist yet, in a new folder."""
    return Path(tempfile.mkdtemp(prefix="labkit-")) / "report.txt"


def restart_whenever_it_ends(lab: Lab, worker: Program, until: Callable[[], bool]) -> int:
    """Start worker.py again whenever it ends, as systemd does, ``until`` this is true. Return how often it has ended.

    Prints what each process printed.
    """
    ended = 0
    queue = "emails" if "emails" in Path(worker.command[1]).read_text() else "mails"
    running: Program | None = worker
    while running is None or not _survives(lab, running, until):
        ended += 1
        try:
            (running,) = lab.program("worker.py", consumers=queue)
        except ProgramError as error:  # it has ended within a second
            print(error.output)
            running = None
    return ended


def _survives(lab: Lab, worker: Program, until: Callable[[], bool]) -> bool:
    """Wait until the worker ends, or this is true; print what it said, and return True if it still runs."""
    lab.wait(lambda: worker.state != "running" or until(), "the end of this worker, or of all tasks")
    # RabbitMQ may know that a worker has ended before the lab does.
    survives = not becomes_true(lambda: worker.state != "running", END_TIMEOUT)
    print(worker.output)
    return survives


def why_parked(lab: Lab, parked: str) -> set[str]:
    """Return the first word of the x-error of the first message in the queue; the message stays there."""
    with lab.channel() as channel:
        _, properties, _ = channel.basic_get(parked)  # back in the queue when the channel closes
    word = str(((properties and properties.headers) or {}).get("x-error", "")).split()[:1]
    return {form for one in word for form in (one, one.rstrip(":"))}


def recorded_history() -> TaskHistory:
    """Return the history of a task of a recorded run."""
    return task_history(recorded_runs.recorded("06-pager"), "2")


recorded_passport = recorded_history  # released notebooks use this name


@texts.exercise
def settle(answer: Function) -> str:
    poison = b"no address"
    errors = {poison: (ValueError("this is no address"), ALWAYS)}
    report = try_worker(answer, [b"task 1", poison, b"task 3", b"task 4"], errors=errors, queues=["parked"])
    expect(
        not report.refused or poison in report.parked,
        "“no address” was rejected, and this queue has no dead-letter exchange: it is gone.",
    )
    missing, tries = report.never(except_for=poison), report.attempts_at(poison)
    expect(not missing, f"{missing}.")
    expect(tries == 1, f"“no address” was tried {tries} times: no attempt can fix it.")
    report.expect_nothing_left()
    expect(
        poison in report.parked,
        "“no address” was acknowledged, and it is not in the queue parked: no queue has it any more.",
    )
    parked = ", ".join(body.decode(errors="replace") for body in report.parked)
    expect(
        parked == "no address",
        f"In parked there is {parked}. It should contain only tasks that cannot be done.",
    )
    published, confirmed = _published_before_answer(report.last_wire, poison)
    expect(published, "You acknowledge first and publish after that: a crash between the two loses the task.")
    message = "“no address” was tried once and is parked; the three others are done, and the queue is empty."
    if not confirmed:
        message += (
            "\nOne gap is left: you acknowledge “no address” before RabbitMQ has confirmed it in parked. If RabbitMQ is"
            " killed at that moment, or the queue parked does not exist, the task is lost. Lesson 07 waits"
            " for the confirm."
        )
    return message


def _published_before_answer(wire: WireLog, body: bytes) -> tuple[bool, bool]:
    """Return if the worker published this task before it answered it, and if it uses confirms."""
    tags = {each.delivery_tag for each in wire.all(amqp_events.Delivered) if each.message.body == body}
    published = wire.all(amqp_events.Published)
    answers = [each for each in wire.all(amqp_events.Answered) if each.delivery_tag in tags]
    first = min([published[0], *answers], key=wire.events.index)
    return first is published[0], all(each.number for each in published)


@texts.exercise
def give_up(answer: Function) -> str:
    @functools.wraps(answer)
    def worker(channel: Any, *arguments: object) -> None:
        channel.basic_qos(prefetch_count=1)
        _publish_like_rabbitmq_4(channel)
        answer(channel, *arguments)

    # The worker crashes after its first attempt at "never", when it begins "twice".
    errors = {b"never": (ConnectionError("no answer"), ALWAYS), b"twice": (ConnectionError("no answer"), 3)}
    tasks = [b"task 1", b"never", b"twice"]
    report = try_worker(worker, tasks, crash_at="work", errors=errors, queues=["wait", "parked"])
    tries = report.attempts_at(b"never")
    gone = f"“never” is gone after {tries} attempts: it is not in parked."
    expect(b"never" in report.parked or report.left, gone)
    expect(
        not report.never(except_for=b"never"),
        "“twice” works at its third attempt, and “task 1” at the first. One of them was not done.",
    )
    expect(
        tries == 3,
        f"The task “never” was tried {tries} times instead of 3. (The worker was restarted after its first attempt.)",
    )
    report.expect_nothing_left()
    parked = ", ".join(body.decode(errors="replace") for body in report.parked)
    expect(parked == "never", f"The queue parked contains {parked}. It should contain only “never”, once.")
    return "“twice” was done at its third attempt, and “never” is parked after three."


def _publish_like_rabbitmq_4(channel: Any) -> None:
    """Remove the header x-death from published messages: RabbitMQ 4 ignores it, and older versions do not."""
    publish = channel.basic_publish

    def basic_publish(
        exchange: str, key: str, body: bytes, properties: Any = None, *more: Any, **named: Any
    ) -> None:
        if properties is not None and properties.headers:
            properties.headers = {key: value for key, value in properties.headers.items() if key != "x-death"}
        publish(exchange, key, body, properties, *more, **named)

    channel.basic_publish = basic_publish


@texts.exercise
def read(answer: Mapping[str, object]) -> str:
    questions = {"attempts", "longest wait", "now", "kind of error"}
    if not isinstance(answer, Mapping) or set(answer) != questions:
        raise Wrong("Keep the dictionary with its four questions.")
    if any(value is ... for value in answer.values()):
        raise NotAttempted
    wait, now, kind = (
        answer["longest wait"],
        *(str(answer[key]).strip().casefold() for key in ("now", "kind of error")),
    )
    expect(
        answer["attempts"] == 3,
        "Attempts: count the lines in which a worker begins it. A delivery that only waits is not an attempt.",
    )
    expect(
        isinstance(wait, int | float) and 0.9 <= wait <= 1.6,
        "The longest wait: look for the largest + between the start of a wait and the next delivery.",
    )
    expect(now in ("parked", "dead-lettered"), "Now: what does the last line say about it?")
    expect(kind in ("temporary", "passing"), "A permanent error is not tried again. Was this one?")
    return "Three attempts, each wait twice as long, then parked: a temporary error that lasted too long."
