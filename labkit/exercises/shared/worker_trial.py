"""Try a learner's worker: give it messages, crash it, start it again, and report what was done and what is left."""

import itertools
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from typing import Any

from labkit.base.words import listed
from labkit.exercises.shared.exercise import Function, expect
from labkit.exercises.shared.harness import CONSUME_TIMEOUT, Crash, FunctionRun, FunctionTrial
from labkit.tap import amqp_events
from labkit.tap.trial import WireLog

CRASH_AT = 3  # the task, or the acknowledgement, at which the worker crashes
ALWAYS = 10**9  # attempts
RETRY_DELAY = 50  # milliseconds that a message spends in the queue "wait"
MAX_ATTEMPTS = 6  # at one message that waits between them
EXTRA_DELIVERIES = (
    50  # beyond the number of messages: with more of them the worker requeues in an endless loop
)
LOOP = (
    "Your worker is stuck in a loop: it requeues a message, and RabbitMQ immediately redelivers that message."
    " Both basic_nack and basic_reject requeue the message unless you pass requeue=False."
)

Errors = Mapping[bytes, tuple[Exception, int]]  # by body: what the work raises, and in how many attempts


class WorkerTrial(FunctionTrial):
    """A worker on trial: what it did with its messages, by message id."""

    def __init__(
        self, worker: Function, bodies: Sequence[bytes], errors: Errors, queues: Sequence[str]
    ) -> None:
        super().__init__(worker)
        self.messages = {f"email-{number}": body for number, body in enumerate(bodies, 1)}
        self.done: Counter[str] = Counter()  # how often the work was finished
        self.attempts: Counter[str] = Counter()  # how often it was begun
        self.left = 0  # messages in the queue after the worker has ended
        self.refused = 0  # messages that were rejected without requeueing: the queue dead-letters them
        self.parked: list[bytes] = []  # bodies that the worker published to the queue "parked"
        self.last_wire = WireLog()  # of the worker's last run
        self._errors, self._more_queues, self._crash_at = errors, queues, ""

    def run(self, more: Sequence[object], crash_at: str) -> None:
        """Run the worker, and once more if it is to crash."""
        refused = self.queue("refused")
        self._tasks = self.queue(x_dead_letter_exchange="", x_dead_letter_routing_key=refused)
        back = {"x_dead_letter_exchange": "", "x_dead_letter_routing_key": self._tasks}
        others = {
            "parked": self.queue("parked"),
            "wait": self.queue("wait", x_message_ttl=RETRY_DELAY, **back),
        }
        self._waiting_in = [self._tasks, others["wait"]]
        self.publish(self._tasks, self.messages.items())
        for self._crash_at in [crash_at, ""] if crash_at else [""]:
            self._run_once([self._tasks, *(others[name] for name in self._more_queues)], more)
        self.left, self.refused = self._waiting(), self.ready_count(refused)
        self.parked = self.fetch(others["parked"])

    def _run_once(self, queues: Sequence[str], more: Sequence[object]) -> None:
        """Run the worker until it crashes, or has answered every message."""
        program, channel, ready = self.program, self.channel(), self.ready_count(self._tasks)
        if self._crash_at == "ack":
            self._crash_before_acknowledgement(channel)
        try:
            work = partial(self._work, program)
            self.consume(channel, *queues, work, *more, until=lambda: self._all_answered(ready))
            delivered = len(program.wire.all(amqp_events.Delivered))
            expect(
                program.crashed or delivered >= ready,
                f"Your worker received {delivered} of {ready} messages and then stalled. It has reached its prefetch"
                " limit because it is holding messages that have never been acknowledged.",
            )
        finally:
            self.last_wire = program.wire
            self.end_program()
        gone = self.wait_until(lambda: not self.consumer_count(self._tasks), CONSUME_TIMEOUT)
        expect(gone, "Your worker was still subscribed to the queue after the checker stopped it.")

    def _work(self, program: FunctionRun, body: bytes = b"", *_: object) -> None:
        """Do a task, for the worker."""
        if program.ended:
            raise Crash
        message_id = self.message_id(body)
        self.attempts[message_id] += 1
        if self._crash_at == "work" and self.attempts.total() == CRASH_AT:
            self.crash()
        error, failing = self._errors.get(body, (None, 0))
        if error is not None and self.attempts[message_id] <= failing:
            raise error
        self.done[message_id] += 1

    def _crash_before_acknowledgement(self, channel: Any) -> None:
        """Replace ``basic_ack`` of the channel, so that the program crashes in its third call."""
        acknowledge, calls = channel.basic_ack, itertools.count(1)

        def basic_ack(*arguments: Any, **named: Any) -> None:
            if next(calls) == CRASH_AT:
                self.crash()
            acknowledge(*arguments, **named)

        channel.basic_ack = basic_ack

    def _waiting(self) -> int:
        return sum(map(self.ready_count, self._waiting_in))

    def _all_answered(self, ready: int) -> bool:
        """Return True if the worker has answered the ``ready`` messages, and all that it has sent back.

        An empty queue alone does not show this, because a message on its way is neither ready nor delivered.
        """
        deliveries = len(self.wire.all(amqp_events.Delivered))
        if "wait" in self._more_queues:
            for name, times in self.attempts.most_common(1):
                tried = f"“{self.names([name])}” has been tried {times} times"
                expect(times <= MAX_ATTEMPTS, f"{tried}, and your worker still hasn't given up on it.")
        expect(deliveries <= len(self.messages) + EXTRA_DELIVERIES, LOOP)
        again = sum(each.routing_key in self._waiting_in for each in self.wire.all(amqp_events.Published))
        answered = deliveries <= len(self.wire.all(amqp_events.Answered))
        return answered and self.wire.answered_for_good() >= ready + again and not self._waiting()

    # --- for the checks ------------------------------------------------------------------------

    def names(self, ids: Iterable[str]) -> str:
        """Return the messages for a sentence: by their bodies, or by their ids if several have the same body."""
        bodies = [*self.messages.values()]
        named = [(each, self.messages[each]) for each in ids]
        return listed([name if bodies.count(body) > 1 else body.decode() for name, body in named])

    def never(self, done: str = "done", *, except_for: bytes | None = None) -> str:
        """Return which messages were never ``done``, for a sentence; "" if all were, ``except_for`` this body."""
        missing = [each for each, body in self.messages.items() if body != except_for and not self.done[each]]
        if not missing:
            return ""
        return f"{self.names(missing)} {'was' if len(missing) == 1 else 'were'} never {done}"

    def attempts_at(self, body: bytes) -> int:
        """Return how often the work with this body was begun."""
        return sum(self.attempts[each] for each, known in self.messages.items() if known == body)

    def expect_nothing_left(self) -> None:
        """Raise Wrong if messages were requeued when the worker ended."""
        expect(
            not self.left,
            f"Your worker did all the work, but when it stopped, {self.left} of {len(self.messages)} messages went back"
            f" to the queue because {'it' if self.left == 1 else 'they'} had never been acknowledged.",
        )


def try_worker(
    worker: Function,
    bodies: Sequence[bytes],
    *more: object,
    crash_at: str = "",
    errors: Errors | None = None,
    queues: Sequence[str] = (),
) -> WorkerTrial:
    """Let ``worker(channel, queue, *queues, work, *more)`` consume messages, and return what happened to them.

    ``crash_at``  "work": crash it in its third task; "ack": before its third acknowledgement. Then start it again
    ``errors``    what ``work`` raises
    ``queues``    "wait" gives its messages back after a moment, "parked" is for those that cannot be done

    Raises Wrong for a worker that does not consume, requeues in an endless loop, raises an error, or has its channel
    closed by RabbitMQ.
    """
    trial = WorkerTrial(worker, bodies, errors or {}, queues)
    with trial:
        trial.run(more, crash_at)
    return trial
