"""Check a learner's ``publish(parameters, queue, body)`` on a network and queues that really fail."""

import re
from dataclasses import dataclass

import pika

from labkit.exercises.lesson_07.flaky_network import Fault, FlakyNetwork
from labkit.exercises.shared.call_answer import Call
from labkit.exercises.shared.exercise import Function, Wrong, expect
from labkit.exercises.shared.harness import FunctionTrial
from labkit.exercises.shared.learner_errors import describe_error
from labkit.tap import amqp_events

CALL_TIMEOUT = 60.0  # seconds, as the exercise says
BODY = "email 1 to ada ....."
MIN_ID_LENGTH = 16  # characters, such as 64 random bits in hexadecimal
PERSISTENT = 2  # delivery mode
BUGS = (NameError, TypeError, AttributeError)  # not a way of reporting that an email wasn't stored
NEW_ID = (
    "Your function republished the email with a different message_id. If both copies arrive, a worker can't tell"
    " that they're the same email. Create the ID once, before the first attempt."
)
# By fault: what happened to the attempt, and a pointer for a function that doesn't try again
FAILURES = {
    Fault.LOST_CONFIRM: (
        "the connection broke before the confirm arrived",
        "The email is in doubt, so reconnect and publish it again.",
    ),
    Fault.NO_CONNECTION: (
        "the connection couldn't be opened",
        "Try again after that, too. Python's own ConnectionError doesn't cover pika's errors.",
    ),
    Fault.STALL: (
        "the network went silent and the email never reached RabbitMQ",
        "When answers.get times out, it raises queue.Empty. The email is in doubt, so publish it again.",
    ),
    Fault.LOST_MESSAGE: (
        "the connection broke before the email reached RabbitMQ",
        "The email is in doubt, so reconnect and publish it again.",
    ),
}


@dataclass(frozen=True)
class CallResult:
    """What one call of the learner's function did.

    Attributes:
        error: What it raised, or None if it returned.
        published: Its publishes that reached RabbitMQ.
        confirmed: Whether RabbitMQ's confirm for one of them got through.
        stored: The messages that it added to the queue.
    """

    error: BaseException | None
    published: list[amqp_events.Published]
    confirmed: bool
    stored: list[tuple[pika.BasicProperties, bytes]]


def check_publish(function: Function) -> str:
    """Return the feedback for a function that never loses an email unnoticed. Raises Wrong for any other."""
    with FunctionTrial(function) as trial:
        network = FlakyNetwork(trial.tap)
        with network:
            PublishTrial(trial, network).run()
    return (
        "Your function republished each email that was in doubt, and raised an exception whenever it couldn't store"
        " one. The lost confirm left two messages with the same ID in the queue, which is the price of not losing any."
    )


class PublishTrial:
    """The situations that the function has to handle. They run one at a time, since it may keep its connection."""

    def __init__(self, trial: FunctionTrial, network: FlakyNetwork) -> None:
        self._trial = trial
        self._network = network
        self._queue = trial.queue("emails")
        self._full_queue = trial.queue("full", x_max_length=0, x_overflow="reject-publish")
        self._missing_queue = trial.unique_name("emials")

    def run(self) -> None:
        """Raise Wrong at the first situation that the function mishandles."""
        self._expect_plain_publishes()
        self._expect_refusals_reported()
        for fault in (Fault.LOST_CONFIRM, Fault.NO_CONNECTION, Fault.STALL):
            self._expect_retry(fault)
        self._expect_refusals_reported(Fault.LOST_MESSAGE)
        for fault in (Fault.LOST_MESSAGE, Fault.NO_CONNECTION, Fault.STALL):
            self._expect_outage_reported(fault)

    def _expect_plain_publishes(self) -> None:
        situation = "Nothing went wrong with the network or the queue"
        results = []
        for _ in range(2):
            result = self._call(situation, self._queue)
            if result.error is not None:
                raise Wrong(f"{situation}, but your function raised {self._describe(result.error)}")
            expect(
                result.stored, f"{situation}, but the email wasn't in the queue when your function returned."
            )
            _expect_safe_messages(result)
            results.append(result)
        # A single duplicate may come from a confirm that was slow.
        expect(
            any(len(result.stored) == 1 for result in results),
            f"{situation}, but your function published the email more than once. Stop as soon as it's confirmed.",
        )
        first, second = (str(result.stored[0][0].message_id) for result in results)
        expect(
            first != second,
            "Two calls used the same message_id, so a worker would skip the second email as a duplicate. Two emails"
            " can have the same text. Create a new random ID for each call.",
        )
        expect(
            not _counts_up(first, second),
            f"Your IDs count up ({first}, {second}). A counter starts over on every run, so a worker would skip new"
            " emails as duplicates. Create a new random ID for each call.",
        )
        expect(
            max(len(first), len(second)) >= MIN_ID_LENGTH,
            f"IDs as short as {first} can repeat by chance, and a worker would then skip a new email as a duplicate."
            " Use a UUID.",
        )

    def _expect_refusals_reported(self, fault: Fault | None = None) -> None:
        prefix = "After one failed attempt, the" if fault else "The"
        situation = f"{prefix} email went to a queue that didn't exist"
        self._expect_error(
            self._call(situation, self._missing_queue, fault),
            f"{situation}, but your function returned as if all were well. Publish with mandatory=True, and raise"
            " an exception for a Basic.Return, even though a confirm follows it. Don't create the missing queue.",
        )
        situation = f"{prefix} email went to a full queue"
        self._expect_error(
            self._call(situation, self._full_queue, fault),
            f"{situation} and wasn't stored, but your function returned as if all were well. RabbitMQ answers with"
            " Basic.Nack, which isn't a confirm. Only return after a Basic.Ack for this very attempt.",
        )

    def _expect_retry(self, fault: Fault) -> None:
        failure, pointer = FAILURES[fault]
        situation = f"On the first attempt, {failure}"
        result = self._call(situation, self._queue, fault)
        if result.error is not None and result.confirmed:
            raise Wrong(
                f"{situation}. RabbitMQ confirmed a later attempt, but your function still raised"
                f" {self._describe(result.error)}"
            )
        if result.error is not None:
            raise Wrong(f"{situation}. {pointer} Your function raised {self._describe(result.error)}")
        expect(
            result.confirmed and result.stored,
            f"{situation}, but your function returned without a confirm. {pointer}",
        )
        _expect_safe_messages(result)
        if fault is Fault.STALL:
            # Only the network saw the first copy.
            message_id = str(result.stored[0][0].message_id)
            expect(self._network.traffic.count(message_id.encode()) > 1, NEW_ID)

    def _expect_outage_reported(self, fault: Fault) -> None:
        situation = f"On every attempt, {FAILURES[fault][0]}"
        self._expect_error(
            self._call(situation, self._queue, fault, repeat=True),
            f"{situation}, but your function returned as if all were well, so the email is lost. Raise an exception"
            " after the last attempt.",
        )

    def _expect_error(self, result: CallResult, feedback: str) -> None:
        expect(result.error is not None, feedback)
        if isinstance(result.error, BUGS):
            raise Wrong(f"Your function has a bug. It raised {self._describe(result.error)}")

    def _call(
        self, situation: str, queue: str, fault: Fault | None = None, *, repeat: bool = False
    ) -> CallResult:
        """Call the function once with this fault. Raises Wrong if it takes too long, or bypasses the network."""
        trial = self._trial
        self._network.plan(fault, repeat=repeat)
        earlier_events = len(trial.wire.events)
        call = Call(trial.function, self._network.parameters, queue, BODY)
        try:
            call.join(CALL_TIMEOUT)
            expect(
                call.ended,
                f"{situation}, and your function was still running after {CALL_TIMEOUT:g} seconds. Limit the number"
                " of attempts and the wait for each answer, and then raise an exception.",
            )
        finally:
            call.end()
        events = trial.wire.events[earlier_events:]
        published = [event for event in events if isinstance(event, amqp_events.Published)]
        confirmed = any(isinstance(event, amqp_events.Confirmed) and event.acked for event in events)
        stored = trial.fetch_messages(queue, len(published)) if queue == self._queue else []
        expect(published or not stored, "Connect with the parameters that are passed to your function.")
        return CallResult(call.error, published, confirmed, stored)

    def _describe(self, error: BaseException) -> str:
        return describe_error(self._trial.function, error)


def _expect_safe_messages(result: CallResult) -> None:
    """Raise Wrong unless every copy of the email is unchanged, persistent and confirmable, and has the same ID."""
    expect(
        all(event.number for event in result.published),
        "Your function published without confirms, so it can't know whether RabbitMQ stored the email. Call"
        " confirm_delivery on each new channel before you publish.",
    )
    for properties, body in result.stored:
        expect(body == BODY.encode(), f"The message in the queue has the body {body!r} instead of {BODY!r}.")
        expect(
            properties.delivery_mode == PERSISTENT,
            "The message isn't persistent, so a classic queue would lose it in a restart, even after a confirm.",
        )
        expect(properties.expiration is None, "The message has an expiration, so it could be deleted unsent.")
        expect(
            properties.message_id, "The message has no message_id, so a worker can't recognize a duplicate."
        )
    expect(len({properties.message_id for properties, _ in result.stored}) == 1, NEW_ID)


def _counts_up(first: str, second: str) -> bool:
    """Return True for IDs such as "email-7" and "email-8", which have no random part."""
    numbered = re.fullmatch(r"(\D*)(\d{1,6})", first)
    return numbered is not None and second == f"{numbered[1]}{int(numbered[2]) + 1}"
