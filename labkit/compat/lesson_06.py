"""Helpers that only earlier releases of lesson 06's notebook use."""

from __future__ import annotations

import itertools
import json
import tempfile
import time
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any
from urllib.parse import quote

import pika

from labkit import lesson, tasks
from labkit.base.waiting import becomes_true
from labkit.brokers.connection import connect
from labkit.clients.retries import Retries
from labkit.compat.exercises import Replaced
from labkit.errors import AccessRefusedError, ProgramError
from labkit.exercises.lesson_06.answers import reveal_backoff
from labkit.exercises.shared import recorded_runs
from labkit.exercises.shared.exercise import Function
from labkit.exercises.shared.supervisor import END_TIMEOUT
from labkit.lab import Lab
from labkit.lesson import Prediction
from labkit.lesson.claims import Claims
from labkit.programs.program import Program
from labkit.results.one_run.run import Run
from labkit.results.one_run.task_history import TaskHistory, task_history
from labkit.setup import node_version
from labkit.tasks import Task

CONSUME_TIMEOUT = 20.0  # seconds after which a worker of ``consume`` is stopped

settle = Replaced("Break the requeue loop", "lesson_06.park")
give_up = Replaced("Three attempts, then stop", "lesson_06.retry")
read = Replaced("Read a task's history", "lesson_06.retry")

# Ten sums. No worker can do the first one, which has no "end".
jobs = [
    tasks.job("sum", {"start": 1} if number == 1 else {"start": 1, "end": 10}, job_id=str(number))
    for number in range(1, 11)
]

email_jobs = [
    tasks.job("email", {"to": f"{number}@example.org"}, cost=2, job_id=str(number)) for number in range(1, 9)
]

mails = [tasks.job("mail", {"to": f"{number}@x.org"}, cost=2, job_id=str(number)) for number in range(1, 9)]

# For a quorum queue of RabbitMQ 4.3 or later; the delays in milliseconds. https://www.rabbitmq.com/docs/quorum-queues
own_delay = {
    "x-delayed-retry-type": "all",
    "x-delayed-retry-min": 300,
    "x-delayed-retry-max": 800,
}

now = time.monotonic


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
    running: Program | None = worker
    while running is None or not _survives(lab, running, until):
        ended += 1
        try:
            (running,) = lab.program("worker.py", consumers="mails")
        except ProgramError as error:  # it has ended within a second
            print(error.output)
            running = None
    return ended


def _survives(lab: Lab, worker: Program, until: Callable[[], bool]) -> bool:
    """Wait until the worker ends, or this is true; print what it said, and return True if it still runs."""
    lab.wait(lambda: worker.state != "running" or until(), "this worker to exit or all tasks to finish")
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
            "Setting a policy requires the policymaker tag, so the lab recreates the queue with arguments instead."
        )
        arguments = {f"x-{key}": value for key, value in policy["definition"].items()}
        return lab.queue(queue, arguments=arguments)
    print(f"PUT /api/{path}\n{json.dumps(policy)}")
    lab.wait(lambda: lab.management.policy_of(queue) == name, "the policy to take effect")
    return queue


def first_death(lab: Lab, dead: str) -> dict[str, object]:
    """Return why the message in the queue ``dead`` was last dead-lettered: the first entry of its header x-death."""
    lab.wait(lambda: lab.depth(dead)[0] > 0, "the message to be dead-lettered")
    with lab.channel() as channel:
        properties: Any = channel.basic_get(dead, auto_ack=True)[1]
    death = properties.headers["x-death"][0]
    return {**death, "count": int(death["count"])}  # pika's type for long numbers prints as 1L


def consume(
    lab: Lab,
    queue: str,
    on_message: Function,
    *,
    name: str,
    deliveries: int | None = None,
    confirms: bool = False,
) -> Run:
    """Run a pika callback as the worker Ada, with a prefetch of 1, and return the run.

    It stops after this many ``deliveries``, when the callback stops it, or after ``CONSUME_TIMEOUT`` seconds.
    With ``confirms``, the channel's ``basic_publish`` waits for RabbitMQ's confirm, and raises an error without one.
    """
    numbers = itertools.count(1)

    def counting(channel: Any, *message: object) -> None:
        on_message(channel, *message)
        if next(numbers) == deliveries:
            channel.stop_consuming()

    with lab.tap() as parameters:
        parameters.client_properties = {"connection_name": "Ada"}
        connection = connect(parameters)
        channel: Any = connection.channel()
        channel.basic_qos(prefetch_count=1)
        if confirms:
            channel.confirm_delivery()
        channel.basic_consume(queue, counting)
        connection.call_later(CONSUME_TIMEOUT, channel.stop_consuming)
        channel.start_consuming()
        connection.close()
        return lab.finish(name=name)


def check_later(lab: Lab, properties: pika.BasicProperties, body: bytes) -> None:
    """Check the results for “Delayed retries with a TTL”."""
    death = (properties.headers or {})["x-death"][0]
    lesson.claims(
        lab,
        {
            "the message that came back said “a task that failed”": (body, b"a task that failed"),
            "the message expired in the queue 'tasks.wait'": (
                (death["reason"], death["queue"]),
                ("expired", "tasks.wait"),
            ),
        },
    )


def reveal_retries(lab: Lab, prediction: Prediction, run: Run, attempts: list[str]) -> None:
    """Show the outcome for “Retries with exponential backoff”, whose delays were half a second and a second."""
    reveal_backoff(lab, prediction, run, delays=(0.5, 1))


def check_counted_deliveries(lab: Lab, counts: dict[tuple[str, str], int | None]) -> None:
    """Check the results for “What counts toward the delivery limit?”"""
    claims: Claims = {}
    for version in dict.fromkeys(version for _, version in counts):
        for way in ("basic_reject", "crash"):
            claims[f"{way} counts on {version}"] = (counts[way, version], 2)
        claims[f"basic_nack counts only before 4.3 (this is {version})"] = (
            counts["basic_nack", version],
            None if node_version.parse(version) >= (4, 3) else 2,
        )
    lesson.claims(lab, claims)


def check_replay(lab: Lab, replay: Program, run: Run, retries: Retries) -> None:
    """Check the results for “Replay dead-lettered tasks”."""
    lesson.claims(
        lab,
        {
            "five tasks were replayed": "replayed 5" in replay.output,
            "all five tasks are done": (run.counts.done, 5),
            "nothing is parked anymore": (lab.depth(retries.parked)[0], 0),
        },
    )
