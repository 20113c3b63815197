"""Try a learner's function: give it connections and messages, crash it, and judge it by what RabbitMQ saw.

The function works on a real connection, of the kind that it is written for (see ``channels``). Since only the evidence
from the wire counts, it may do its work in any way.
"""

import contextlib
import threading
import time
from collections.abc import Callable, Iterable
from secrets import token_hex
from typing import Any

import pika
from pika.exceptions import AMQPError, ChannelClosedByBroker

from labkit import brokers
from labkit.base.log import ignoring
from labkit.base.waiting import becomes_true
from labkit.brokers.connection import quiet_pika
from labkit.brokers.ownership import Ownership
from labkit.clients.connection_classes import DIFFERENCE
from labkit.errors import ResourceAlarmError
from labkit.exercises.shared.argument_mistakes import ArgumentMistake, check_arguments
from labkit.exercises.shared.call_answer import ANSWER_TIMEOUT, Call, call_function
from labkit.exercises.shared.channels import is_for_blocking
from labkit.exercises.shared.exercise import CheckError, Function, Wrong, expect
from labkit.exercises.shared.learner_errors import describe_error
from labkit.exercises.shared.outages import is_about_the_answer, raise_after_outage
from labkit.experiments.stale_resources import owner
from labkit.tap import amqp_events
from labkit.tap.amqp_frames import OTHER_PROTOCOL
from labkit.tap.trial import TrialQueues, WireLog, start_tap

ARRIVAL_TIMEOUT = 0.5  # seconds until a published message must be in its queue; it takes milliseconds
CONSUME_TIMEOUT = 10.0  # seconds that a function may take to consume a handful of messages
QUIET_TIMEOUT = 2.0  # seconds without an event after which no more is expected
SETTLING_TIME = 0.1  # seconds in which something may still happen that should not
POLL_INTERVAL = 0.005  # seconds
QUEUE_EXPIRES = 600_000  # milliseconds after which RabbitMQ deletes a queue that a killed check has left
CONNECTION_NAME = "exercise"  # of the learner's connections, in the tap and on the management page


class Crash(BaseException):
    """Raised in a learner's function to end its program; ``except Exception`` does not catch it."""


class FunctionRun:
    """One run of the learner's function; what it does after its end or crash no longer counts."""

    def __init__(self) -> None:
        self.ended = self.crashed = False
        self.wire = WireLog()  # what the program and RabbitMQ said to each other
        self.errors: list[BaseException] = []  # raised by its callbacks; pika itself only logs them
        self.connections: list[Any] = []
        self.channels: list[Any] = []
        self.call: Call | None = None
        self.in_callback = False
        self.last_activity = 0.0  # when it finished starting, or its last callback ended (perf_counter)
        self.finished_callbacks = 0


class FunctionTrial:
    """Queues, and connections through a tap, to try one learner's ``function``. Use it as a context manager.

    The function may be started several times, as a program that crashes is: ``end_program()`` begins a new ``program``.
    If the broker fails or blocks publishers meanwhile, leaving the block raises a BrokerError in place of any verdict.
    """

    wait_until = staticmethod(becomes_true)

    def __init__(self, function: Function, broker: brokers.Broker | None = None) -> None:
        """``broker`` is that of a lab with which the function shares queues (default: the one that the lab finds)."""
        self._broker = broker
        self.function, self.blocking = function, is_for_blocking(function)
        self.program = FunctionRun()
        self._blocked = False  # True once a resource alarm has blocked the learner's connection
        # By id(), which tells equal bodies apart.
        self._bodies: dict[int, tuple[bytes, pika.BasicProperties]] = {}

    def __enter__(self) -> FunctionTrial:
        broker = self._broker or brokers.find()
        parameters = broker.parameters("check of an exercise")
        # A wrong answer may use any name, and a broker by URL has other people's queues.
        self._ownership = Ownership(broker) if self._broker is None and broker.kind == "remote" else None
        with contextlib.ExitStack() as stack:
            if self._ownership is not None:
                stack.callback(self._ownership.delete_created)
            self._queues = stack.enter_context(TrialQueues(parameters))
            self.tap = start_tap(parameters, self._record, ownership=self._ownership)
            stack.callback(self.tap.close)
            self._end = stack.pop_all()
        self.ready_count, self.consumer_count = self._queues.ready_count, self._queues.consumer_count
        self.tap.parameters.client_properties = {"connection_name": CONNECTION_NAME}
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: Any) -> None:
        try:
            self.end_program()
            if self._ownership is not None:
                self._ownership.raise_refusal()
            if is_about_the_answer(error):
                self._raise_if_broker_failed()
                self._raise_if_unrecorded()
            if isinstance(error, ChannelClosedByBroker) and error.reply_code == pika.spec.NOT_FOUND:
                raise Wrong("Your code deleted a queue that the checker still needs.") from error
        finally:
            # After an interrupt in the middle of a frame the connection cannot be closed.
            self._end.__exit__(kind, error, traceback)

    def _record(self, connection: int, event: object) -> None:
        if isinstance(event, amqp_events.ConnectionBlocked):
            self._blocked = True
        self.program.wire.record(connection, event)

    def _raise_if_broker_failed(self) -> None:
        if self._blocked:
            raise ResourceAlarmError(
                "RabbitMQ is low on memory or disk space and has blocked publishing, so your answer hasn't"
                " been graded.",
                do="Run the cell again once the alarm has cleared. To find the cause, run `python3 -m labkit doctor`.",
            )
        raise_after_outage(self._queues)

    def _raise_if_unrecorded(self) -> None:
        # The function uses pika, so another protocol comes from some other program, such as the port's previous client.
        if problems := [problem for problem in self.tap.problems if OTHER_PROTOCOL not in problem]:
            raise CheckError(
                f"The check itself failed because {problems[0]}. Your answer hasn't been graded.",
                do="Run the cell again. If the check keeps failing, compare your answer with the solution.",
            )

    def accept_restart(self) -> None:
        """Note that the check has restarted the broker on purpose, so that this doesn't count as an outage."""
        self._queues.was_disconnected()

    @property
    def wire(self) -> WireLog:
        """Return what the present program and RabbitMQ said to each other, up to this moment."""
        # The tap forwards the program's bytes before it records them. It only takes a call once it has done both.
        return self.tap.call(lambda: self.program.wire)

    def end_program(self) -> None:
        """End the learner's program as a kill would: RabbitMQ requeues what it has not acknowledged."""
        program = self.program
        program.ended = True
        if program.call is not None and program.call.returned:
            program.call.join(1)
        if not program.crashed:
            self._flush()
        self.tap.disconnect()
        if program.call is not None:
            program.call.end(tries=1, wait=0)
        for connection in program.connections:
            # After an interrupt or a fault pika may raise any error.
            with ignoring(Exception):
                connection.close()
        self.program = FunctionRun()

    # --- queues and messages -----------------------------------------------------------------

    def unique_name(self, short: str) -> str:
        """Return a name that no other queue has; if a queue of this name exists at the end, it is deleted."""
        self._queues.names.append(f"lab.check.{owner()}.{short}-{token_hex(3)}")
        if self._ownership is not None:
            self._ownership.claim_queue(self._ownership.broker.vhost, self._queues.names[-1])
        return self._queues.names[-1]

    def queue(self, short: str = "tasks", **arguments: Any) -> str:
        """Declare a durable classic queue and return its name; ``x_max_length=1`` becomes its argument x-max-length."""
        named = {key.replace("_", "-"): value for key, value in arguments.items()}
        settings = {"x-queue-type": "classic", "x-expires": QUEUE_EXPIRES, **named}
        return self._queues.declare(self.unique_name(short), settings)

    def publish(self, queue: str, messages: Iterable[bytes | tuple[str, bytes]]) -> None:
        """Publish bodies, or pairs of a message id and a body; all are in the queue when this returns."""
        pairs = [message if isinstance(message, tuple) else (None, message) for message in messages]
        self._queues.publish(queue, [(body, pika.BasicProperties(message_id=name)) for name, body in pairs])

    def fetch(self, queue: str, count: int = 0) -> list[bytes]:
        """Take all messages out of the queue, at least ``count`` if they arrive in time, and return their bodies."""
        return [body for _, body in self.fetch_messages(queue, count)]

    def fetch_messages(self, queue: str, count: int = 0) -> list[tuple[pika.BasicProperties, bytes]]:
        """Do the same as ``fetch``, and return the messages with their properties."""
        found: list[tuple[pika.BasicProperties, bytes]] = []
        deadline = time.perf_counter() + ARRIVAL_TIMEOUT
        while True:
            _, properties, body = self._queues.channel.basic_get(queue, auto_ack=True)
            if properties is not None:
                found.append((properties, body or b""))
            elif len(found) >= count or time.perf_counter() > deadline:
                return found

    # --- the learner's side ------------------------------------------------------------------

    def connect(self) -> Any:
        """Return a new connection through the tap, of the kind that the function is written for."""
        quiet_pika()
        kind: Any = pika.BlockingConnection if self.blocking else pika.Connection
        connection = kind(self.tap.parameters)
        self.program.connections.append(connection)
        check_arguments(connection, self.program.errors.append)
        return connection

    def channel(self) -> Any:
        """Return a channel on a new connection, which records its callbacks' errors and refuses start_consuming()."""
        channel = self.connect().channel()
        basic_consume = channel.basic_consume

        def consume(queue: str, on_message_callback: Any, *more: Any, **settings: Any) -> str:
            if callable(on_message_callback):
                on_message_callback = self._recording(on_message_callback)
            return basic_consume(queue, on_message_callback, *more, **settings)

        channel.basic_consume = consume
        if self.blocking:
            channel.start_consuming = _refuse_start_consuming
        self.program.channels.append(channel)
        return channel

    def _recording(self, callback: Function) -> Function:
        """Return the callback, with a record of when it runs and what it raises."""
        program = self.program

        def on_message(channel: Any, method: Any, properties: pika.BasicProperties, body: bytes) -> None:
            if program.ended:  # pika still delivers messages that had arrived before
                return
            self._bodies[id(body)] = body, properties
            program.in_callback = True
            try:
                callback(channel, method, properties, body)
            except Crash:
                pass
            except BaseException as error:
                if not program.ended:
                    program.errors.append(error)
                raise
            finally:
                program.last_activity = time.perf_counter()
                program.in_callback = False
                program.finished_callbacks += 1

        return on_message

    def message_id(self, body: bytes) -> str:
        """Return the id of the message that this very object is the body of; other messages may have equal bodies."""
        if id(body) in self._bodies:
            return str(self._bodies[id(body)][1].message_id)
        # It was fetched, or has become another object on its way to the work.
        delivered = [each.message for each in self.wire.all(amqp_events.Delivered)]
        return next((str(message.id) for message in delivered if message.id and message.body == body), "")

    def call(self, *arguments: object, timeout: float = ANSWER_TIMEOUT) -> Any:
        """Call the function, and return its result when RabbitMQ has processed all that it sent.

        Raises Wrong if it raises an error, does not return, or has its channel closed by RabbitMQ.
        """
        try:
            result = call_function(self.function, *arguments, timeout=timeout)
        finally:
            self.expect_no_mistaken_argument()
        self._flush()
        self._expect_no_refusal()
        return result

    def expect_no_mistaken_argument(self) -> None:
        """Raise Wrong if the function has passed a mistaken argument to a channel, even if it caught the error."""
        for error in self.program.errors:
            if isinstance(error, ArgumentMistake):
                raise error

    def _flush(self) -> None:
        """Ask RabbitMQ something on each channel, and wait for the answer.

        What it has not processed when the connection is cut would be lost.
        """
        call = self.program.call
        if self.blocking and call is not None and not call.ended and threading.current_thread() is not call:
            time.sleep(SETTLING_TIME)  # only the thread that uses a BlockingConnection may ask
            return
        for channel in self.program.channels:
            with ignoring(AMQPError, TimeoutError):
                channel.exchange_declare("amq.fanout", "fanout", passive=True)

    def _expect_no_refusal(self) -> None:
        """Raise Wrong, with RabbitMQ's reason, if it has closed a channel or the connection."""
        refusal = self.wire.refusal()
        if not refusal:
            return
        explanation = f"RabbitMQ closed the channel: {refusal}."
        if "delivery tag" in refusal:
            explanation += (
                " This happens when a message is acknowledged twice, when the tag isn't method.delivery_tag, or when"
                " you call basic_ack after subscribing with auto_ack=True."
            )
        raise Wrong(explanation)

    def start(self, *arguments: object) -> Call:
        """Start the function, and leave it running until ``end_program()``."""
        self.program.call = Call(self.function, *arguments)
        return self.program.call

    def consume(
        self,
        *arguments: object,
        until: Callable[[], bool],
        function: Function | None = None,
        timeout: float = CONSUME_TIMEOUT,
    ) -> None:
        """Let the function subscribe and consume ``until`` the condition holds, or nothing has happened for a while.

        The function may return, or go on consuming; another ``function`` may call it. Raises Wrong if it or its
        callback raises an error, if it subscribes to no queue, or if RabbitMQ closes its channel.
        """
        program = self.program
        call = program.call = Call(
            function or self.function, *arguments, then=lambda: self._run_callbacks(program)
        )
        deadline = time.perf_counter() + timeout
        started = False
        while not (program.ended or call.error or program.errors or self.wire.refusal()):
            if not started:
                started = bool(call.returned or self.wire.all(amqp_events.Subscribed))
                # Silence counts only from here: the preparations may have taken long on a busy computer.
                program.last_activity = time.perf_counter()
            elif (until() and self.quiet(SETTLING_TIME)) or self._nothing_comes():
                break
            late = f"{call.label} still hadn't processed all the messages after {timeout:g} seconds."
            expect(time.perf_counter() < deadline, late)
            time.sleep(POLL_INTERVAL)
        if not program.ended:
            program.ended = True
            becomes_true(lambda: not program.in_callback, SETTLING_TIME)  # so that its last answer is sent
            self._expect_consumer(call)

    def quiet(self, seconds: float) -> bool:
        """Return True if there was no event on the wire and no running callback for this many seconds."""
        last = max(self.wire.last_event, self.program.last_activity)
        return not self.program.in_callback and time.perf_counter() - last > seconds

    def _nothing_comes(self) -> bool:
        """Return True after a long silence, unless its reason is that RabbitMQ or this process did not get to run."""
        if self.quiet(QUIET_TIMEOUT):
            self._queues.channel.exchange_declare("amq.fanout", "fanout", passive=True)
            time.sleep(SETTLING_TIME)
        return self.quiet(QUIET_TIMEOUT + SETTLING_TIME)

    def _run_callbacks(self, program: FunctionRun) -> None:
        """Process a BlockingConnection's events: it runs callbacks only in one of its own methods."""
        while self.blocking and not program.ended:
            for connection in program.connections:
                connection.process_data_events(time_limit=0.01)

    def _expect_consumer(self, call: Call) -> None:
        if not self.wire.all(amqp_events.Subscribed):
            self._flush()  # the tap records a subscription only when its consume-ok arrives
        for error in self.program.errors:
            if isinstance(error, Wrong):
                raise error
            if not isinstance(error, AMQPError):
                raise Wrong(f"Your callback raised {describe_error(self.function, error)}") from error
        self._expect_no_refusal()
        call.raise_error()
        missing = "No consumer is subscribed to the queue. Your function needs to call channel.basic_consume."
        expect(self.wire.all(amqp_events.Subscribed), missing)

    def crash(self) -> None:
        """Crash the learner's program at this point: call it from the work that the function does.

        RabbitMQ still gets what the function has sent so far, and nothing after that.
        """
        self._flush()
        self._expect_no_refusal()
        self.program.ended = self.program.crashed = True
        expect(self.tap.cut(), "Your code closed its connection before the checker could simulate a crash.")
        raise Crash


class Receiver:
    """A callback for the function: it records the ``bodies`` that it gets, and from which ``queues``.

    It acknowledges what has to be acknowledged, or nothing.
    """

    def __init__(self, trial: FunctionTrial, *, acknowledges: bool = True) -> None:
        self._trial, self._acknowledges = trial, acknowledges
        self.bodies: list[bytes] = []
        self.queues: set[str] = set()

    def __call__(self, channel: Any, method: Any, properties: pika.BasicProperties, body: bytes) -> None:
        subscribed = self._trial.wire.subscription(method.consumer_tag)
        self.bodies.append(body)
        if subscribed is not None:
            self.queues.add(subscribed.queue)
        if self._acknowledges and not (subscribed and subscribed.automatic):
            channel.basic_ack(method.delivery_tag)


def _refuse_start_consuming() -> None:
    raise Wrong(f"Remove start_consuming(): the checker keeps your worker running for you. {DIFFERENCE}")
