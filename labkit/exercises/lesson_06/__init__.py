"""Lesson 06, failures and retries: the questions, the workloads and four exercises."""

from __future__ import annotations

import functools
from collections.abc import Mapping
from typing import Any

from labkit import tasks
from labkit.base.waiting import becomes_true
from labkit.base.words import plural
from labkit.exercises.lesson_03b import emails_to
from labkit.exercises.lesson_06.dead_letters import first_death, put_policy
from labkit.exercises.lesson_06.refused_copy import expect_confirmed_copies
from labkit.exercises.lesson_06.retry_runs import consume, start_times
from labkit.exercises.shared import recorded_runs
from labkit.exercises.shared.exercise import Function, NotAttempted, Wrong, expect
from labkit.exercises.shared.harness import FunctionTrial
from labkit.exercises.shared.supervisor import restart_after_crashes, start_over
from labkit.exercises.shared.texts import Texts
from labkit.exercises.shared.worker_trial import ALWAYS, try_worker
from labkit.results.task_history import TaskHistory, task_history
from labkit.tap import amqp_events
from labkit.tap.trial import WireLog

# The notebook finds these helpers here.
__all__ = [
    "consume",
    "emails_to",
    "first_death",
    "put_policy",
    "restart_after_crashes",
    "start_over",
    "start_times",
]

texts = Texts("lesson_06")
before, pager = texts.questions("before", "pager")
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


def recorded_history() -> TaskHistory:
    """Return the history of a task of a recorded run."""
    return task_history(recorded_runs.recorded("06-pager"), "2")


@texts.exercise
def declare(answer: Function) -> str:
    with FunctionTrial(answer) as trial:
        queue = trial.unique_name("invoices")
        failed = trial.unique_name("failed")
        trial.call(trial.channel(), queue, failed)
        declared = {event.queue: event.settings for event in trial.wire.all(amqp_events.QueueDeclared)}
        expect(queue in declared, "Declare the main queue, using the name in the parameter 'queue'.")
        trial.publish(queue, [b"invoice 1"])
        deliveries = _reject_until_gone(trial.channel(), queue)
        _expect_dead_lettering(declared[queue].arguments, failed)
        expect(
            failed in declared,
            "The invoice was lost, because the dead-letter queue doesn't exist. Declare that queue too, using the"
            " name in the parameter 'failed'.",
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
        tries == 1, f"Your worker tried email 2 {tries} times. It has no recipient, so retrying won't help."
    )
    report.expect_nothing_left()
    expect(
        poison in report.parked,
        "Your worker acknowledged email 2 without publishing it to 'parked', so the email is lost.",
    )
    parked = ", ".join(body.decode(errors="replace") for body in report.parked)
    expect(
        parked == "email 2",
        f"The queue 'parked' contains {parked}. It should contain just one copy of email 2.",
    )
    expect(
        _published_before_answer(report.last_wire, poison),
        "Your worker acknowledges the email before publishing the copy, so a crash in between would lose the email.",
    )
    expect_confirmed_copies(answer, ["parked"], error)
    return (
        "Email 2 was tried once and parked, and the other three were sent. When 'parked' was full or missing, the"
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
    gone = f"Email 2 always fails. It vanished after {plural(tries, 'attempt')} and isn't in 'parked'."
    expect(hopeless in report.parked or report.left, gone)
    expect(
        not report.never(except_for=hopeless),
        "Email 1 should succeed on its first attempt and email 3 on its third, but one of them was never sent.",
    )
    expect(
        tries == 3,
        f"Email 2 was tried {plural(tries, 'time')} instead of 3. (The checker restarted your worker after the"
        " first attempt.)",
    )
    report.expect_nothing_left()
    parked = ", ".join(body.decode(errors="replace") for body in report.parked)
    expect(
        parked == "email 2",
        f"The queue 'parked' contains {parked}. It should contain just one copy of email 2.",
    )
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
        "To find the number of attempts, count the lines where a worker starts the task. A delivery alone doesn't"
        " count.",
    )
    expect(
        isinstance(wait, int | float) and 0.9 <= wait <= 1.6,
        "For the longest wait, use the + column to find the longest gap between a move to a delay queue and the"
        " next delivery.",
    )
    expect(now in ("parked", "dead-lettered"), "Where is the task now? Look at the last line.")
    expect(
        kind in ("temporary", "passing"),
        "A task with a permanent error isn't retried. Was this task retried?",
    )
    return "Even though the delay doubled, all three attempts failed, so the worker parked the task."
