"""Try a learner's worker that moves failed emails to other queues, and judge it by where the emails end up."""

import time
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any

from pika.exceptions import ChannelClosedByBroker

from labkit.base.log import ignoring
from labkit.base.waiting import becomes_true
from labkit.base.words import listed, plural
from labkit.exercises.lesson_06.email_properties import expect_same_properties, own_properties, properties_of
from labkit.exercises.shared.exercise import Function, Wrong, expect
from labkit.exercises.shared.harness import Crash, FunctionRun, FunctionTrial
from labkit.tap import amqp_events

ALWAYS = 10**9  # attempts
MAX_ATTEMPTS = 8  # at one email, after which the worker is taken to go on forever
RETRY_DELAY = 20  # milliseconds that a message spends in the queue "wait"
BLOCKED_AFTER = 0.8  # seconds that a callback goes on after its own channel has received a confirm
PROCESS_TIMEOUT = 20.0  # seconds for all the attempts at a handful of emails
FAULT_TIMEOUT = 8.0  # seconds after which a worker that is still holding its email is taken to keep it
TRANSIT_TIMEOUT = 0.5  # seconds in which a message that is moving between two queues arrives
FULL = {"x_max_length": 0, "x_overflow": "reject-publish"}
SAME_CHANNEL = (
    "Your callback is waiting for a confirm on the channel that it consumes from. pika runs a channel's callbacks"
    " one at a time, so the confirm is stuck behind your callback. Publish on a second channel, as store() does."
)

Failures = Mapping[bytes, tuple[Exception, int]]  # by body: what sending raises, and in how many attempts


class MovingTrial(FunctionTrial):
    """Runs ``worker(connection, channel, queue, *targets, send_email)`` as ``worker.py`` would call it.

    The ``targets`` are "wait", which returns its messages to the queue after a moment, and "parked".
    """

    def __init__(self, worker: Function, targets: Sequence[str]) -> None:
        super().__init__(worker)
        # The answer has to work in worker.py, even if it's written for a BlockingConnection.
        self.blocking = False
        self.attempts: Counter[bytes] = Counter()
        self._targets = targets
        self._sent: Counter[bytes] = Counter()
        self._failures: Failures = {}
        self._names: dict[str, str] = {}
        self._deliveries: list[amqp_events.Message] = []
        self._copies: list[amqp_events.Published] = []

    def __enter__(self) -> MovingTrial:
        super().__enter__()
        return self

    # --- with healthy queues -----------------------------------------------------------------

    def process(self, failures: Failures) -> None:
        """Let the worker process these emails. Raises Wrong if it fails, loops, stalls or changes their properties."""
        self._prepare(failures)
        self._publish_emails()
        try:
            self._run(until=self._all_settled, timeout=PROCESS_TIMEOUT)
        except Wrong as error:
            redeclared = "inequivalent arg" in str(error) or "transient_nonexcl_queues" in str(error)
            expect(not redeclared, "The queues already exist with their own settings, so don't declare them.")
            raise
        self._deliveries = [event.message for event in self.wire.all(amqp_events.Delivered)]
        self._copies = self.wire.all(amqp_events.Published)
        expect(
            self._deliveries,
            "Your worker received no emails. Subscribe to the queue in the parameter 'queue'.",
        )
        expect(
            len(self.wire.all(amqp_events.Answered)) >= len(self._deliveries),
            "Your worker stalled, because it was holding an email that it never acknowledged or rejected.",
        )
        self.end_program()

    def _all_settled(self) -> bool:
        """Return True if no email is waiting or in progress. Raises Wrong as soon as a mistake is certain."""
        wire = self.wire
        expect(
            not any(event.automatic for event in wire.all(amqp_events.Subscribed)),
            "With auto_ack=True, RabbitMQ deletes an email when it delivers it, so a crash would lose the email.",
        )
        expect(not self._blocked_by_own_channel(), SAME_CHANNEL)
        deliveries = wire.all(amqp_events.Delivered)
        for event in deliveries:
            expect_same_properties(event.message.body, event.message.properties, "retried")
        for body, times in self.attempts.copy().most_common(1):
            expect(
                times < MAX_ATTEMPTS,
                f"Your worker still hasn't given up on {body.decode(errors='replace')} after {times} attempts.",
            )
        returning = (self._names["tasks"], self._names["wait"])
        copies = sum(event.routing_key in returning for event in wire.all(amqp_events.Published))
        # A message that is moving between queues is in neither, so empty queues alone prove nothing.
        if wire.answered_for_good() < len(self._failures) + copies:
            return False
        return len(wire.all(amqp_events.Answered)) >= len(deliveries) and not any(map(self._count, returning))

    def _blocked_by_own_channel(self) -> bool:
        """Return True if a callback keeps running long after a confirm has arrived on the channel that it serves."""
        wire = self.wire
        confirm = wire.latest(amqp_events.Confirmed)
        delivery = wire.latest(amqp_events.Delivered)
        if confirm is None or delivery is None or confirm.channel != delivery.channel:
            return False
        silence = time.perf_counter() - wire.last_event
        return self.program.in_callback and wire.events[-1] is confirm and silence > BLOCKED_AFTER

    def expect_outcomes(self, hopeless: Sequence[bytes]) -> None:
        """Raise Wrong unless the ``hopeless`` emails are parked intact, and every other email was sent once."""
        parked = self.fetch_messages(self._names["parked"])
        bodies = [body for _, body in parked]
        strangers = [repr(body) for body in [*bodies, *self.attempts] if body not in self._failures]
        if strangers:
            raise Wrong(f"Your worker changed an email's body to {strangers[0]}. Keep the body as it is.")
        for body, (error, _) in self._failures.items():
            name = body.decode()
            tries = plural(self.attempts[body], "attempt")
            expect(self.attempts[body], f"Your worker never called send_email for {name}.")
            expect(
                self._sent[body] or body in bodies,
                f"After {tries}, {name} is lost: your worker removed it from the queue, but it was never sent and"
                " isn't in 'parked'. This queue has no dead-letter exchange.",
            )
            if body not in hopeless:
                expect(
                    self._sent[body],
                    f"Your worker parked {name} after {tries}, but its {type(error).__name__} was temporary, so"
                    " it should have been tried again.",
                )
                expect(self._sent[body] == 1, f"Your worker sent {name} more than once.")
                expect(body not in bodies, f"Your worker sent {name}, but parked it too.")
        expect(
            sorted(bodies) == sorted(hopeless),
            f"The queue 'parked' contains {listed([body.decode() for body in bodies])}. It should contain just one"
            " copy of each email that can't be sent.",
        )
        for properties, body in parked:
            expect_same_properties(body, properties, "parked")
            expect(
                properties.expiration is None,
                f"The parked copy of {body.decode()} has an expiration, so RabbitMQ will discard it.",
            )

    def expect_counted_delays(self, body: bytes) -> None:
        """Raise Wrong unless each retry of this email came from the delay queue, and carried its own count."""
        deliveries = [message for message in self._deliveries if message.body == body]
        delayed = [message for message in deliveries if self._names["wait"] in message.dead_lettered_from]
        expect(
            len(delayed) == self.attempts[body] - 1,
            f"Your worker retried {body.decode()} without a delay. Publish it to the queue 'wait' between attempts.",
        )
        expect(
            own_properties(delayed[0].properties) != own_properties(delayed[-1].properties),
            "Your worker doesn't write its count into the message. A variable is lost in a restart and invisible to"
            " other workers, and RabbitMQ 4 ignores the x-death header in a copy. Use a header of your own.",
        )

    def expect_confirmed_copies(self) -> None:
        """Raise Wrong if the worker published any copy on a channel without confirms."""
        expect(
            all(copy.number for copy in self._copies),
            "Your worker publishes a copy without asking for a confirm, so it can't know that the email is safe."
            " Publish every copy with store().",
        )

    # --- with faults -------------------------------------------------------------------------

    def expect_no_loss(self, target: str, error: Exception, *, attempt: int) -> None:
        """Raise Wrong if the worker loses an email that it should move to ``target`` after this ``attempt``."""
        loses_email = partial(self._loses_email, target, error, attempt)
        if loses_email("full"):
            self.expect_no_loss_in_crash(error, attempt=attempt)
            raise Wrong(
                f"When {target!r} was full and refused messages, your worker removed the original anyway, so the email"
                " was lost. Acknowledge only if RabbitMQ confirms the copy with Basic.Ack, which is when store()"
                " returns True. Otherwise, requeue the email."
            )
        expect(
            not loses_email("missing"),
            f"When {target!r} had been deleted, RabbitMQ couldn't route the copy, but your worker removed the original"
            " anyway, so the email was lost. Publish with mandatory=True, and keep the original if the copy is"
            " returned. A Basic.Ack follows each return, so don't take that for the confirm of this copy or the next.",
        )

    def expect_no_loss_if_all_refuse(self, error: Exception) -> None:
        """Raise Wrong if the worker loses an email when its fallback for one full queue is another full queue."""
        expect(
            not self._loses_email("", error, 1, "all full"),
            f"When {listed([repr(target) for target in self._targets])} were both full, your worker removed the"
            " original anyway, so the email was lost. Check the result of every store(), including a fallback.",
        )

    def expect_no_loss_without_reply(self, error: Exception) -> None:
        """Raise Wrong if the worker gives up its email although the copy vanished on its way to RabbitMQ."""
        expect(
            not self._loses_email("", error, 1, "silent"),
            "The checker dropped a copy on its way to RabbitMQ, so no reply came. Your worker removed the original"
            " anyway, and the email was lost. Treat a missing reply as a failure, and keep the original.",
        )

    def expect_no_loss_in_crash(self, error: Exception, *, attempt: int) -> None:
        """Raise Wrong if a crash after this failed ``attempt`` loses the email, even though every queue is healthy."""
        expect(
            not self._loses_email("", error, attempt, ""),
            f"After the {type(error).__name__}, your worker removes the email from its queue before the copy is stored."
            " The checker crashed your worker between those two steps, and the email was lost. Acknowledge last.",
        )

    def _loses_email(self, target: str, error: Exception, attempt: int, fault: str) -> bool:
        """Return True if a failing email ends up in no queue with this fault.

        The ``target`` is "full" or "missing", the targets are "all full", every copy is dropped ("silent"), or nothing
        is wrong (""). The worker crashes as soon as it has removed the email from its queue, from this ``attempt`` on.
        """
        body = b"email 6"
        full = {"full": [target], "all full": self._targets}.get(fault, [])
        self._prepare({body: (error, ALWAYS)}, full)
        published = False

        def decided() -> bool:
            nonlocal published
            # The fault comes after the worker has started, so a check at startup can't hide it.
            if not published:
                if fault == "missing":
                    self._queues.channel.queue_delete(self._names[target])
                self._publish_emails()
                published = True
            # Without replies, every further attempt would cost a whole timeout.
            if self.attempts[body] >= (2 if fault == "silent" else MAX_ATTEMPTS):
                raise Wrong("The worker keeps its email.")
            return False

        # A worker that fails, loops or stalls hasn't lost anything: RabbitMQ still has its email.
        with ignoring(Wrong):
            self._run(until=decided, timeout=FAULT_TIMEOUT, crash_from=attempt, silent=fault == "silent")
        wire = self.wire
        crashed = self.program.crashed
        self.end_program()
        if not crashed and not wire.answered_for_good():
            return False
        return not becomes_true(lambda: any(map(self._count, self._names.values())), TRANSIT_TIMEOUT)

    def _crash_after_removal(self, channel: Any, attempt: int) -> None:
        """Make the worker crash right after it removes a message with this channel, from this attempt on."""
        program = self.program

        def answer(send: Function, *arguments: Any, **named: Any) -> None:
            removed = program.wire.answered_for_good()
            send(*arguments, **named)
            if not program.ended and self.attempts.total() >= attempt:
                self._flush()
                if self.wire.answered_for_good() > removed:
                    self.crash()

        for name in ("basic_ack", "basic_nack", "basic_reject"):
            setattr(channel, name, partial(answer, getattr(channel, name)))

    # --- running the worker ------------------------------------------------------------------

    def _prepare(self, failures: Failures, full: Sequence[str] = ()) -> None:
        """Declare new queues for a run with these emails. The ``full`` queues refuse every message."""
        self._failures = failures
        self.attempts = Counter()
        self._sent = Counter()
        tasks = self.queue()
        self._names = {"tasks": tasks}
        back = {
            "x_message_ttl": RETRY_DELAY,
            "x_dead_letter_exchange": "",
            "x_dead_letter_routing_key": tasks,
        }
        healthy: dict[str, dict[str, Any]] = {"wait": back, "parked": {}}
        for name, arguments in healthy.items():
            self._names[name] = self.queue(name, **(FULL if name in full else arguments))

    def _publish_emails(self) -> None:
        self._queues.publish(self._names["tasks"], [(body, properties_of(body)) for body in self._failures])

    def _run(
        self, until: Callable[[], bool], timeout: float, crash_from: int | None = None, silent: bool = False
    ) -> None:
        """Start the worker on a new connection, and let it consume ``until`` the condition holds.

        If ``silent``, what it publishes never reaches RabbitMQ.
        """
        channel = self.channel()
        channel.basic_qos(prefetch_count=1)
        connection = self.program.connections[-1]
        open_channel = connection.channel

        def with_faults(opened: Any) -> Any:
            if crash_from is not None:
                self._crash_after_removal(opened, crash_from)
            if silent:
                opened.basic_publish = lambda *arguments, **named: None
            return opened

        with_faults(channel)
        connection.channel = lambda *arguments, **named: with_faults(open_channel(*arguments, **named))
        queues = [self._names[name] for name in ("tasks", *self._targets)]
        send_email = partial(self._send_email, self.program)
        self.consume(connection, channel, *queues, send_email, until=until, timeout=timeout)

    def _send_email(self, program: FunctionRun, body: bytes | str) -> None:
        if program.ended:
            raise Crash
        key = body.encode() if isinstance(body, str) else bytes(body)
        self.attempts[key] += 1
        error, failing = self._failures.get(key, (None, 0))
        if error is not None and self.attempts[key] <= failing:
            raise error
        self._sent[key] += 1

    def _count(self, queue: str) -> int:
        """Return the number of ready messages in a queue, or 0 if it doesn't exist."""
        with ignoring(ChannelClosedByBroker):
            return self.ready_count(queue)
        return 0
