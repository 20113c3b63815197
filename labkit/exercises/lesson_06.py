"""Lesson 06, failures and retries: the questions, four exercises, and helpers for the experiments."""

from __future__ import annotations

import functools
import itertools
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
from labkit.errors import AccessRefusedError, ProgramError, QueueMissingError
from labkit.exercises import recorded_runs
from labkit.exercises.exercise import Function, NotAttempted, Wrong, expect
from labkit.exercises.harness import Trial
from labkit.exercises.lesson_03b import emails_to as emails_to
from labkit.exercises.refused_copy import expect_confirmed_copies
from labkit.exercises.texts import Texts
from labkit.exercises.worker_trial import ALWAYS, try_worker
from labkit.lab import Lab
from labkit.ledger import Kind
from labkit.log import ignoring
from labkit.results.run import Run
from labkit.results.task_history import TaskHistory, task_history
from labkit.tap import amqp_events
from labkit.tasks import Task
from labkit.trial import WireLog
from labkit.waiting import becomes_true
from labkit.words import listed, plural

texts = Texts("lesson_06")
before, pager = texts.questions("before", "pager")
END_TIMEOUT = 1.0  # seconds in which the lab notices that a worker has exited
RESTART_DELAY = 0.5  # seconds between a crash and the restart, long enough to see
MAX_RESTARTS = 10  # without a delivery limit, the crashes would never end
EXPERIMENT_TIMEOUT = 300.0  # seconds; a learner may add many emails
WANTED_DELIVERIES = 5  # in the exercise ``declare``
MAX_DELIVERIES = 25  # more than the default limit of RabbitMQ 4 allows
DEAD_LETTER_TIMEOUT = 5.0  # seconds for a message to reach its dead-letter queue

# Ten sums. No worker can do the first one, which has no "end".
jobs = [
    tasks.job("sum", {"start": 1} if number == 1 else {"start": 1, "end": 10}, job_id=str(number))
    for number in range(1, 11)
]

email_jobs = [
    tasks.job("email", {"to": f"{number}@example.org"}, cost=2, job_id=str(number)) for number in range(1, 9)
]

# Copies of earlier notebooks use the next three names.
mails = [tasks.job("mail", {"to": f"{number}@x.org"}, cost=2, job_id=str(number)) for number in range(1, 9)]

# For a quorum queue of RabbitMQ 4.3 or later; the delays in milliseconds. https://www.rabbitmq.com/docs/quorum-queues
own_delay = {
    "x-delayed-retry-type": "all",
    "x-delayed-retry-min": 300,
    "x-delayed-retry-max": 800,
}

now = time.monotonic

CONSUME_TIMEOUT = 20.0  # seconds after which a worker of ``consume`` is stopped


def start_over(lab: Lab, *queues: str) -> None:
    """Begin a new experiment, and delete these queues so that a program can declare them with its own arguments."""
    lab.begin()
    for queue in queues:
        lab.delete(lab.name(queue))


def restart_after_crashes(lab: Lab, program: str, queue: str) -> None:
    """Restart the experiment's workers whenever they exit, as systemd would, until the queue has been drained.

    Each worker keeps its name, so it has one row in the chart. Gives up after ``MAX_RESTARTS`` restarts.
    """
    names = list(lab.programs)

    def crashed() -> list[str]:
        running = [name for name, worker in lab.programs.items() if worker.exit_code is None]
        return [name for name in names if name not in running]

    def drained() -> bool:
        return not crashed() and not lab.ledger.counts().in_flight and not lab.depth(queue)[0]

    restarts = 0
    while True:
        lab.wait(lambda: crashed() or drained(), "the tasks to be processed", EXPERIMENT_TIMEOUT)
        if not becomes_true(lambda: not drained(), END_TIMEOUT):
            return
        for name in crashed():
            if restarts == MAX_RESTARTS:
                print(f"{name} keeps crashing, so the lab gave up after {restarts} restarts.")
                return
            restarts += 1
            time.sleep(RESTART_DELAY)
            if name in lab.programs:
                lab.programs.pop(name).close()
            # It may crash again before the lab has seen it subscribe.
            with ignoring(ProgramError):
                lab.program(program, names=[name], consumers=queue)


def count_crashes(run: Run) -> int:
    """Return how many times a worker crashed."""
    return sum(1 for _ in run.ledger.events({Kind.CRASHED}))


def dead_letter_reasons(lab: Lab, queue: str) -> dict[str, str]:
    """Return why each message in this queue was dead-lettered, by its body. The messages stay in the queue."""
    reasons = {}
    with ignoring(QueueMissingError), lab.channel() as channel:
        while True:
            _, properties, body = channel.basic_get(queue)  # requeued when the channel closes
            if properties is None:
                break
            headers: Any = properties.headers or {}
            reasons[(body or b"").decode().rstrip(" .")] = headers.get("x-first-death-reason", "unknown")
    return reasons


def describe_dead_letters(reasons: Mapping[str, str], queue: str) -> str:
    """Return a sentence that lists what ``dead_letter_reasons`` found."""
    if not reasons:
        return f"The queue '{queue}' is empty."
    messages = [f"“{body}” ({reason})" for body, reason in reasons.items()]
    return f"The queue '{queue}' now holds {listed(messages)}."


def start_times(run: Run) -> dict[str, list[float]]:
    """Return when each attempt started, in seconds, by the task's label."""
    starts: dict[str, list[float]] = {}
    for span in run.ledger.spans():
        starts.setdefault(run.ledger.label(span.task_id), []).append(span.started)
    return starts


def retry_order(run: Run) -> str:
    """Return the tasks that were retried, in the order of their second attempts: "2, 3, 1"."""
    retries = sorted((starts[1], label) for label, starts in start_times(run).items() if len(starts) > 1)
    return ", ".join(label for _, label in retries) or "no task comes back"


def tasks_behind_a_retry(run: Run) -> str:
    """Return whether other tasks started while the first retried task was waiting, worded like an option."""
    attempts = list(start_times(run).values())
    retried = next((starts for starts in attempts if len(starts) > 1), None)
    if retried is None:
        return "no email is retried"
    behind = [starts[0] for starts in attempts if starts[0] > retried[0]]
    if not behind:
        return "there are no emails behind it"
    return "they're sent in the meantime" if min(behind) < retried[-1] else "they wait too"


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


@texts.exercise
def declare(answer: Function) -> str:
    with Trial(answer) as trial:
        queue = trial.unique_name("invoices")
        failed = trial.unique_name("failed")
        trial.call(trial.channel(), queue, failed)
        declared = {event.queue: event.settings for event in trial.wire.all(amqp_events.QueueDeclared)}
        expect(queue in declared, "Declare the main queue, using the name in the parameter queue.")
        trial.publish(queue, [b"invoice 1"])
        deliveries = _reject_until_gone(trial.channel(), queue)
        _expect_dead_lettering(declared[queue].arguments, failed)
        expect(
            failed in declared,
            "The invoice was lost, because the dead-letter queue doesn't exist. Declare failed as well.",
        )
        expect(
            deliveries < MAX_DELIVERIES,
            f"The invoice was still being redelivered after {deliveries} deliveries. The queue must be a quorum"
            " queue, with a small x-delivery-limit.",
        )
        expect(
            deliveries == WANTED_DELIVERIES,
            f"The invoice was delivered {plural(deliveries, 'time')} instead of {WANTED_DELIVERIES}."
            " x-delivery-limit counts only the redeliveries.",
        )
        kept = becomes_true(lambda: trial.ready_count(failed), DEAD_LETTER_TIMEOUT)
        expect(kept, "The invoice left its queue, but it never arrived in the dead-letter queue.")
    return "The invoice was delivered five times, and then RabbitMQ moved it to the dead-letter queue."


def _reject_until_gone(channel: Any, queue: str) -> int:
    """Requeue the queue's only message until RabbitMQ gives up on it, and return the number of deliveries."""
    for deliveries in range(MAX_DELIVERIES):
        method, _, _ = channel.basic_get(queue)
        if method is None:
            return deliveries
        channel.basic_reject(method.delivery_tag, requeue=True)
    return MAX_DELIVERIES


def _expect_dead_lettering(arguments: Mapping[str, object], failed: str) -> None:
    """Raise Wrong unless a queue with these arguments dead-letters to the queue ``failed``."""
    exchange = arguments.get("x-dead-letter-exchange")
    routing_key = arguments.get("x-dead-letter-routing-key")
    expect(
        exchange is not None,
        "The queue has no dead-letter exchange, so RabbitMQ discards an invoice that reaches the limit.",
    )
    expect(
        exchange != failed,
        'x-dead-letter-exchange names an exchange, not a queue. Use the default exchange, "".',
    )
    if exchange == "":
        expect(
            routing_key != "failed",
            "Use the parameter failed, without quotes. The queue's name isn't literally \"failed\" here.",
        )
        expect(
            routing_key == failed,
            "The default exchange routes by queue name, so x-dead-letter-routing-key must be the name of the"
            " dead-letter queue.",
        )


@texts.exercise
def settle(answer: Function) -> str:
    poison = b"email 2"
    error = ValueError("this email has no recipient")
    errors = {poison: (error, ALWAYS)}
    emails = [b"email 1", poison, b"email 3", b"email 4"]
    report = try_worker(answer, emails, errors=errors, queues=["parked"])
    expect(
        not report.refused or poison in report.parked,
        "Your worker rejected email 2. This queue has no dead-letter exchange, so the email is gone.",
    )
    missing = report.never(except_for=poison)
    tries = report.attempts_at(poison)
    expect(not missing, f"{missing}.")
    expect(
        tries == 1, f"Your worker tried email 2 {tries} times. It has no recipient, so retrying can't help."
    )
    report.expect_nothing_left()
    expect(
        poison in report.parked,
        "Your worker acknowledged email 2 without publishing it to parked, so the email is lost.",
    )
    parked = ", ".join(body.decode(errors="replace") for body in report.parked)
    expect(
        parked == "email 2",
        f"The queue parked contains {parked}. It should contain only email 2, once.",
    )
    expect(
        _published_before_answer(report.last_wire, poison),
        "You acknowledge first and then publish, so a crash in between would lose the email.",
    )
    expect_confirmed_copies(answer, ["parked"], error)
    return (
        "Email 2 was tried once and parked, and the other three were sent. When parked was full or missing, the"
        " email stayed in its queue."
    )


def _published_before_answer(wire: WireLog, body: bytes) -> bool:
    """Return True if the worker published a message before it answered the delivery with this body."""
    tags = {event.delivery_tag for event in wire.all(amqp_events.Delivered) if event.message.body == body}
    published = wire.all(amqp_events.Published)[0]
    answers = [event for event in wire.all(amqp_events.Answered) if event.delivery_tag in tags]
    return min([published, *answers], key=wire.events.index) is published


@texts.exercise
def give_up(answer: Function) -> str:
    @functools.wraps(answer)
    def worker(channel: Any, *arguments: object) -> None:
        channel.basic_qos(prefetch_count=1)
        _publish_like_rabbitmq_4(channel)
        answer(channel, *arguments)

    # The worker crashes after its first attempt at the hopeless email, as it starts the flaky one.
    hopeless = b"email 2"
    flaky = b"email 3"
    error = ConnectionError("the email server isn't responding")
    errors = {hopeless: (error, ALWAYS), flaky: (error, 3)}
    emails = [b"email 1", hopeless, flaky]
    report = try_worker(worker, emails, crash_at="work", errors=errors, queues=["wait", "parked"])
    tries = report.attempts_at(hopeless)
    gone = f"Email 2 always fails. After {plural(tries, 'attempt')} it's gone, and it's not in parked."
    expect(hopeless in report.parked or report.left, gone)
    expect(
        not report.never(except_for=hopeless),
        "Email 1 succeeds on its first attempt and email 3 on its third, but one of them was never sent.",
    )
    expect(
        tries == 3,
        f"Email 2 was tried {plural(tries, 'time')} instead of 3. (The checker restarted your worker after one attempt.)",
    )
    report.expect_nothing_left()
    parked = ", ".join(body.decode(errors="replace") for body in report.parked)
    expect(parked == "email 2", f"The queue parked contains {parked}. It should contain only email 2, once.")
    expect_confirmed_copies(worker, ["wait", "parked"], error)
    return "Email 3 was sent on its third attempt, and email 2 was parked after three failures."


def _publish_like_rabbitmq_4(channel: Any) -> None:
    """Remove the header x-death from published messages: RabbitMQ 4 ignores it, and older versions do not."""
    publish = channel.basic_publish

    def basic_publish(
        exchange: str, routing_key: str, body: bytes, properties: Any = None, *more: Any, **named: Any
    ) -> None:
        if properties is not None and properties.headers:
            properties.headers = {key: value for key, value in properties.headers.items() if key != "x-death"}
        publish(exchange, routing_key, body, properties, *more, **named)

    channel.basic_publish = basic_publish


@texts.exercise
def read(answer: Mapping[str, object]) -> str:
    questions = {"attempts", "longest wait", "now", "kind of error"}
    if not isinstance(answer, Mapping) or set(answer) != questions:
        raise Wrong("Keep the dictionary's four keys, and fill in their values.")
    if any(value is ... for value in answer.values()):
        raise NotAttempted
    wait, now, kind = (
        answer["longest wait"],
        *(str(answer[key]).strip().casefold() for key in ("now", "kind of error")),
    )
    expect(
        answer["attempts"] == 3,
        "To get the attempts, count the lines where a worker starts the task. A delivery by itself doesn't count.",
    )
    expect(
        isinstance(wait, int | float) and 0.9 <= wait <= 1.6,
        "For the longest wait, look in the + column for the longest time from a delay queue to the next delivery.",
    )
    expect(now in ("parked", "dead-lettered"), "Where is the task now? Look at the last line.")
    expect(kind in ("temporary", "passing"), "A task with a permanent error isn't retried. Was this one?")
    return "The error outlasted all three attempts, even though the delay doubled, so the worker parked the task."
