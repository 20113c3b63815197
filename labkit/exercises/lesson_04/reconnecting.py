"""Lesson 04: exercises for a worker and a producer that reconnect when their connection breaks."""

import time
from collections.abc import Callable, Iterable
from typing import Any

import pika

from labkit.exercises.shared.check_lab import open_lab, restart_broker
from labkit.exercises.shared.exercise import Function, expect
from labkit.exercises.shared.harness import SETTLING_TIME, FunctionTrial
from labkit.exercises.shared.texts import Texts
from labkit.lab import Lab
from labkit.tap import amqp_events

texts = Texts("lesson_04")
LAST_ACK_TIMEOUT = 2.0  # seconds for the worker to acknowledge the last message
EARLY_ACK_TIMEOUT = 1.0  # seconds for an acknowledgement that should not come; the tap needs milliseconds
WORK_TIMEOUT = 30.0  # seconds for a learner's worker to begin, and after the restart to end
ORDERS = [f"order {number}".encode() for number in range(1, 21)]


def order_names(orders: Iterable[bytes]) -> str:
    """Return the orders for a sentence: "order 1, order 2"."""
    return ", ".join(sorted(order.decode() for order in orders))


# ---------------------------------------------------------------- serve

# A worker either does the message END as it does all orders, or returns when it gets it.
_BEFORE_RESTART, _AFTER_RESTART, END = ORDERS[:6], ORDERS[6:9], b"end"
_INTERRUPTED = 4  # the number of the order that the worker is working on when RabbitMQ is restarted


def _publish(lab: Lab, queue: str, orders: Iterable[bytes]) -> None:
    with lab.channel("the check") as channel:
        channel.confirm_delivery()
        for order in orders:
            channel.basic_publish("", queue, order, pika.BasicProperties(delivery_mode=2))


@texts.exercise
def serve(answer: Function) -> str:
    served: list[bytes] = []
    with open_lab() as lab, FunctionTrial(answer, lab.broker) as trial:
        program = trial.program

        def connect() -> Any:
            """Return a new connection; raise pika's errors while RabbitMQ is down."""
            if program.ended:
                time.sleep(
                    WORK_TIMEOUT
                )  # so that a loop that catches every error does not keep the machine busy
                raise SystemExit
            return trial.connect()

        def work(order: bytes) -> None:
            """Record the order; the fourth takes until RabbitMQ is down."""
            if program.ended:
                raise SystemExit
            served.append(order)
            if len(served) == _INTERRUPTED:
                down = lambda: program.ended or not lab.broker.running()  # noqa: E731
                trial.wait_until(down, 10 * WORK_TIMEOUT, poll=0.2)

        queue = lab.queue("orders")
        _publish(lab, queue, _BEFORE_RESTART)
        worker = trial.start(connect, queue, work)
        trial.wait_until(lambda: len(served) >= _INTERRUPTED or worker.ended or program.errors, WORK_TIMEOUT)
        trial.expect_no_mistaken_argument()
        worker.raise_error()
        expect(not worker.ended, "serve(…) returned while orders were still waiting. It should keep running.")
        few = (
            f"After {WORK_TIMEOUT:g} s, your worker had started only {len(served)} of {_INTERRUPTED} orders."
        )
        expect(len(served) >= _INTERRUPTED, few)
        _expect_late_acks(trial)
        restart_broker(lab)
        trial.accept_restart()
        _publish(lab, queue, [*_AFTER_RESTART, END])
        trial.wait_until(lambda: worker.ended or END in served, WORK_TIMEOUT)
        worker.raise_error()
        missing = order_names({*_BEFORE_RESTART, *_AFTER_RESTART} - {*served})
        returned, running = (
            "serve(…) returned when RabbitMQ went down.",
            "RabbitMQ has been back up for a while.",
        )
        expect(
            not missing,
            f"{returned if worker.ended else running} These orders were never processed: {missing}.",
        )
        endless = "Every order was processed, but serve(…) never got to the last message, “end”."
        expect(worker.ended or END in served, endless)
        trial.wait_until(lambda: trial.quiet(SETTLING_TIME), LAST_ACK_TIMEOUT)
        trial.end_program()
        left, _ = lab.depth(queue)
    expect(not left, f"Every order was processed, but {left} went back to the queue. Were they acknowledged?")
    twice = [order for order in _BEFORE_RESTART if served.count(order) > 1]
    if not twice:
        return "Every order was processed, despite the restart."
    again = f"{order_names(twice)} {'was' if len(twice) == 1 else 'were'} processed twice"
    return (
        f"Every order was processed, despite the restart; {again}, because RabbitMQ never received an ack for"
        " the first delivery."
    )


def _expect_late_acks(trial: FunctionTrial) -> None:
    """Raise Wrong if the worker has acknowledged the order that it is working on."""
    wire = trial.wire
    expect(
        not any(each.automatic for each in wire.all(amqp_events.Delivered)),
        "Your consumer uses auto_ack=True, so RabbitMQ has already delivered and deleted every order. If the worker"
        " crashed now, they would be lost.",
    )
    expect(
        not trial.wait_until(lambda: wire.answered_for_good() >= _INTERRUPTED, EARLY_ACK_TIMEOUT),
        "Your worker acknowledges an order before it has finished processing it. A crash at that point would"
        " lose the order.",
    )


# ---------------------------------------------------------------- deliver

# Two calls of basic_publish get no confirm: in the first the order is lost, in the second it is stored.
_LOST_CALL, _STORED_CALL = 6, 13
_REFUSED_CONNECTIONS = 2  # after each of them
_CUT_AFTER = 0.1  # seconds from the call until the connection breaks
_DELIVER_TIMEOUT = 30.0  # seconds


class _UnreliableConnections:
    """Connections for a learner's producer; two of them break while an order is being published."""

    def __init__(self, trial: FunctionTrial) -> None:
        self.transient: list[bytes] = []  # orders that were not persistent
        self._trial, self._calls, self._refusals = trial, 0, 0

    @property
    def confirms(self) -> bool:
        """Return True if the producer uses publisher confirms."""
        return any(each.number for each in self._trial.wire.all(amqp_events.Published))

    def connect(self) -> Any:
        """Return a new connection; raise pika's error while RabbitMQ is "down"."""
        if self._refusals:
            self._refusals -= 1
            raise pika.exceptions.AMQPConnectionError("RabbitMQ is not accepting connections yet")
        connection = self._trial.connect()
        opened = connection.channel

        def channel(*arguments: Any, **named: Any) -> Any:
            made = opened(*arguments, **named)
            made.basic_publish = self._publishing(made.basic_publish)
            return made

        connection.channel = channel
        return connection

    def _publishing(self, publish: Callable[..., object]) -> Callable[..., None]:
        tap = self._trial.tap

        def basic_publish(
            exchange: str, routing_key: str, body: bytes, properties: Any = None, *more: Any, **named: Any
        ) -> None:
            self._calls += 1
            if getattr(properties, "delivery_mode", None) != pika.DeliveryMode.Persistent.value:
                self.transient.append(body)
            if self._calls in (_LOST_CALL, _STORED_CALL):
                self._refusals = _REFUSED_CONNECTIONS
            if self._calls == _LOST_CALL:
                tap.silence()
                tap.schedule([(_CUT_AFTER, "cut", None)])
            elif self._calls == _STORED_CALL and self.confirms:
                tap.swallow_confirm()
            publish(exchange, routing_key, body, properties, *more, **named)

        return basic_publish


@texts.exercise
def deliver(answer: Function) -> str:
    with FunctionTrial(answer) as trial:
        queue, connections = trial.queue("orders"), _UnreliableConnections(trial)
        trial.call(connections.connect, queue, list(ORDERS), timeout=_DELIVER_TIMEOUT)
        confirms = connections.confirms
        trial.end_program()
        found = trial.fetch(queue, len(ORDERS))
    missing, twice = set(ORDERS) - set(found), {order for order in found if found.count(order) > 1}
    why = (
        "" if confirms else " Without confirms, basic_publish returns before RabbitMQ has received the order."
    )
    lost = f"Missing: {order_names(missing)}. The connection broke in the middle of publishing.{why}"
    expect(not missing, lost)
    expect(
        len(twice) <= 1,
        f"Nothing was lost, but {len(twice)} orders are in the queue twice. Republish only the orders that weren't"
        " confirmed.",
    )
    expect(
        not connections.transient,
        "Every order is in the queue, but a restart would discard the transient messages. Publish them as persistent.",
    )
    unsure = "Every order arrived this time, but without confirms your producer has no way of knowing that."
    expect(confirms, unsure)
    return (
        f"Every order arrived, despite two broken connections. {order_names(twice).capitalize()} is in the queue"
        " twice: RabbitMQ stored it, but the confirm was lost. Your producer has no way to detect this, so the"
        " worker has to be idempotent."
    )
