"""Lesson 06, failures and retries: the questions and three exercises."""

from labkit.base.words import plural
from labkit.exercises.lesson_01.api_requests import api_access
from labkit.exercises.lesson_03b import emails_to
from labkit.exercises.lesson_06.declared_queues import expect_safe_queues
from labkit.exercises.lesson_06.moving_trial import ALWAYS, MovingTrial
from labkit.exercises.shared.exercise import Function, expect
from labkit.exercises.shared.supervisor import restart_after_crashes, start_over
from labkit.exercises.shared.texts import Texts

# The notebook finds these helpers here.
__all__ = ["api_access", "emails_to", "restart_after_crashes", "start_over"]

texts = Texts("lesson_06")
before, pager = texts.questions("before", "pager")
WANTED_DELIVERIES = 5  # in the exercise ``declare``
WANTED_ATTEMPTS = 3  # in the exercise ``retry``


@texts.exercise
def declare(answer: Function) -> str:
    expect_safe_queues(answer, WANTED_DELIVERIES)
    return "The invoice was delivered five times, and then RabbitMQ moved it to the dead-letter queue."


@texts.exercise
def park(answer: Function) -> str:
    invalid = ValueError("this email has no recipient")
    busy = TimeoutError("the email server is busy")
    hopeless = [b"email 2", b"email 4"]
    failures = {
        b"email 1": (busy, 2),
        b"email 2": (invalid, ALWAYS),
        b"email 3": (ConnectionError("the email server isn't responding"), 1),
        b"email 4": (invalid, ALWAYS),
        b"email 5": (invalid, 0),
    }
    with MovingTrial(answer, ["parked"]) as trial:
        trial.process(failures)
        trial.expect_outcomes(hopeless)
        for body in hopeless:
            tries = trial.attempts[body]
            expect(
                tries == 1,
                f"{body.decode().capitalize()} was tried {tries} times. It has no recipient, so retrying won't help.",
            )
        trial.expect_no_loss("parked", invalid, attempt=1)
        trial.expect_no_loss_in_crash(busy, attempt=1)
        trial.expect_confirmed_copies()
        trial.expect_no_loss_without_reply(invalid)
    return (
        "Emails 2 and 4 were tried once and parked with their properties, and the other three were sent. When"
        " 'parked' was full or missing, no email was lost."
    )


@texts.exercise
def retry(answer: Function) -> str:
    down = ConnectionError("the email server isn't responding")
    hopeless = [b"email 2", b"email 4"]
    failures = {
        b"email 1": (down, 0),
        b"email 2": (down, ALWAYS),
        b"email 3": (TimeoutError("the email server is busy"), WANTED_ATTEMPTS - 1),
        b"email 4": (RuntimeError("the template is missing"), ALWAYS),
    }
    with MovingTrial(answer, ["wait", "parked"]) as trial:
        trial.process(failures)
        trial.expect_outcomes(hopeless)
        for body in hopeless:
            tries = trial.attempts[body]
            expect(
                tries == WANTED_ATTEMPTS,
                f"{body.decode().capitalize()} was tried {plural(tries, 'time')} instead of {WANTED_ATTEMPTS}.",
            )
            trial.expect_counted_delays(body)
        trial.expect_no_loss("wait", down, attempt=1)
        trial.expect_no_loss("parked", down, attempt=WANTED_ATTEMPTS)
        trial.expect_no_loss_if_all_refuse(down)
        trial.expect_confirmed_copies()
        trial.expect_no_loss_without_reply(down)
    return (
        "Email 3 was sent on its third attempt, and emails 2 and 4 were parked after three failures. When a queue was"
        " full or missing, no email was lost."
    )
