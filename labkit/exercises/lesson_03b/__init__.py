"""Lesson 03b, nack, reject and requeue: the questions, the exercise, and helpers for the experiments."""

import contextlib
import time
from collections.abc import Sequence

from labkit import tasks
from labkit.base.waiting import becomes_true
from labkit.brokers import faults
from labkit.exercises.shared.exercise import Function, expect
from labkit.exercises.shared.texts import Texts
from labkit.exercises.shared.worker_trial import ALWAYS, try_worker
from labkit.lab import Lab
from labkit.ledger import Kind, Ledger
from labkit.ledger.lab_actions import Action
from labkit.tasks import Task

texts = Texts("lesson_03b")
before, pager = texts.questions("before", "pager")

LOOP_REDELIVERIES = 20  # this many can only be a requeue loop
EXPERIMENT_TIMEOUT = 300.0  # seconds; a learner may add many emails
QUIET_TIME = 1.0  # seconds without traffic after which no more is expected
QUIET_TIMEOUT = 5.0  # seconds; a requeue loop never goes quiet


def emails_to(recipients: Sequence[str], cost: int = 5) -> list[Task]:
    """Return a workload like the one producer.py publishes: "email 1 to ada .....", with ``cost`` dots each."""
    return tasks.workload(
        tasks.dots(cost, f"email {number} to {recipient}") for number, recipient in enumerate(recipients, 1)
    )


def stop_if_looping(lab: Lab) -> None:
    """Wait until the programs are done with the tasks, and stop them if they keep requeuing one instead."""

    def looping() -> bool:
        return sum(1 for _ in lab.ledger.events({Kind.REDELIVERED})) >= LOOP_REDELIVERIES

    def finished() -> bool:
        counts = lab.ledger.counts()
        all_exited = all(program.exit_code is not None for program in lab.programs.values())
        return all_exited or counts.waiting + counts.in_flight == 0

    lab.wait(lambda: finished() or looping(), "the tasks to be processed", EXPERIMENT_TIMEOUT)
    if not finished():
        lab.ledger.record_action(Action.END_LOOP)
        for program in lab.programs.values():
            program.stop()


def wait_until_quiet(lab: Lab) -> None:
    """Wait until the tap has recorded nothing for a second, but not longer than five seconds."""

    def quiet() -> bool:
        events = len(lab.ledger)
        time.sleep(QUIET_TIME)
        return len(lab.ledger) == events

    becomes_true(quiet, QUIET_TIMEOUT)


def fate_of_failed_task(ledger: Ledger) -> str:
    """Return what happened after the first delivery that wasn't acknowledged, worded like a prediction's option."""
    deliveries = ledger.deliveries()
    failures = [delivery for delivery in deliveries if delivery.end != Kind.ACKNOWLEDGED]
    if not failures:
        return "no task is rejected"
    failure = failures[0]
    if failure.end in (Kind.REJECTED, Kind.DEAD_LETTERED):
        return "it's discarded" if failure.end == Kind.REJECTED else "it's dead-lettered"
    if failure.end == Kind.CRASHED:
        return "the worker crashes"
    if failure.end != Kind.REQUEUED:
        return "it stays unacknowledged"
    later = deliveries[deliveries.index(failure) + 1 :]
    workers = [delivery.worker for delivery in later if delivery.task == failure.task]
    if not workers:
        return "it goes back into the queue"
    return "the same worker gets it again" if workers[0] == failure.worker else "another worker gets it"


def redelivery_position(order: str) -> str:
    """Return when the first repeated message was redelivered; ``order`` has one character per delivery."""
    repeated = [message for message in order if order.count(message) > 1]
    if not repeated:
        return "never"
    first = order.index(repeated[0])
    second = order.index(repeated[0], first + 1)
    if second == first + 1:
        return "next, before the others"
    if second == len(order) - 1:
        return "last, after the others"
    return f"in between: {' '.join(order)}"


def short_ack_timeout(lab: Lab, seconds: int) -> contextlib.AbstractContextManager[bool]:
    """Return a context in which RabbitMQ waits only ``seconds`` for an ack; it yields False if that cannot be set."""
    return faults.short_ack_timeout(lab.broker, lab.version, seconds)


@texts.exercise
def answer(worker: Function) -> str:
    busy = b"email 2"
    invalid = b"email 4 to nobody"
    errors = {
        busy: (TimeoutError("the mail server is busy"), 1),
        invalid: (ValueError("this email has no recipient"), ALWAYS),
    }
    report = try_worker(worker, [b"email 1", busy, b"email 3", invalid, b"email 5"], errors=errors)
    missing = report.never("sent", except_for=invalid)
    expect(
        "email 2" not in missing,
        "Email 2 timed out once, and your worker gave up on it. A second attempt would have succeeded.",
    )
    expect(not missing, f"Your worker ran, but {missing}.")
    twice = report.names(message for message, times in report.done.items() if times > 1)
    expect(not twice, f"Your worker sent {twice} more than once.")
    attempts = report.attempts_at(invalid)
    expect(
        attempts == 1,
        f"Your worker tried email 4 {attempts} times. Its address is invalid, so retrying won't help.",
    )
    report.expect_nothing_left()
    expect(
        report.refused,
        "Your worker acknowledged email 4 as if it had been sent. Reject it instead, so that RabbitMQ can keep it"
        " in another queue (lesson 06).",
    )
    return "Email 2 was retried and sent, email 4 was rejected for good, and the queue is empty."
