"""Record what happened to each task of a trial: which program got it, when, and how it was answered."""

import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any

from labkit.tap import amqp_events
from labkit.tap.trial.wire_log import Listener, WireLog
from labkit.tools.judge.judged_program.frameworks import calls_another_task, is_retry_queue, retry_destination
from labkit.tools.judge.messages.sample_tasks import SampleTask

TAKEN_BACK = "taken back"  # by RabbitMQ, because the delivery's channel or connection is gone
WHOLE_WORK = 0.8  # share of a task's time: a program that ends or answers sooner has not done all of the work
ENDLESS = 25  # deliveries of one task: RabbitMQ's own limit is 20, and frameworks try less often by default
ENDLESS_SECONDS = 5.0  # from the first delivery to the last

DeliveryId = tuple[int, int, int]  # connection, channel, delivery tag


@dataclass(eq=False)
class TaskDelivery:
    """One delivery of a task to the program with this ``wire``; times are seconds of ``time.perf_counter()``.

    ``answer`` is "ack", "reject", "requeue" (by the program), ``TAKEN_BACK`` (by RabbitMQ), or "" before that.
    """

    wire: WireLog
    time: float
    automatic: bool  # acknowledged automatically, when it was sent
    earlier_deliveries: int = 0  # of this task, as a quorum queue counts them
    redelivered: bool = False  # RabbitMQ's flag, which a republished copy doesn't have
    publishes: int = 0  # messages that the program published while it held this delivery
    copies: int = 0  # how many of those were copies of the task
    killed: float = 0.0  # when the judge killed the process that was working on it
    answer: str = ""
    answered: float = 0.0

    @property
    def held(self) -> bool:
        """Return True while the program has the task and may still acknowledge it."""
        return not self.answer and not self.automatic

    @property
    def seconds(self) -> float:
        return self.answered - self.time


@dataclass(eq=False)
class TriedTask:
    """A published task with its deliveries, oldest first.

    A program may publish a task again, instead of requeueing it: the deliveries of that copy are among these.
    """

    task: SampleTask
    deliveries: list[TaskDelivery] = field(default_factory=list)
    returning: bool = False  # a program has published it to its queue again
    moved_to: str = ""  # the queue or exchange to which a program has published it otherwise
    will_be_retried: bool = False  # it only waits there until its next attempt

    @property
    def answer(self) -> str:
        """Return the answer to the last delivery; "" while there is none, or while the task is on its way back."""
        return self.deliveries[-1].answer if self.deliveries and not self.returning else ""

    @property
    def answered_after(self) -> float:
        """Return the seconds from the last delivery to its answer."""
        return self.deliveries[-1].seconds

    @property
    def acknowledged(self) -> bool:
        return self.answer == "ack"

    @property
    def rejected(self) -> bool:
        return self.answer == "reject"

    @property
    def held(self) -> bool:
        return any(delivery.held for delivery in self.deliveries)

    @property
    def finished(self) -> bool:
        """Return True if RabbitMQ has forgotten the task: acknowledged (also automatically) or rejected."""
        return self.answer in ("ack", "reject") or any(delivery.automatic for delivery in self.deliveries)

    @property
    def endless(self) -> bool:
        """Return True if the task goes round without an end. A program may requeue one that is locked for a moment."""
        if len(self.deliveries) <= ENDLESS or self.acknowledged:
            return False
        return self.deliveries[-1].time - self.deliveries[0].time > ENDLESS_SECONDS

    @property
    def attempts(self) -> int:
        """Return how often a program has given the task back, or published it again."""
        answers = sum(delivery.answer in ("ack", "reject", "requeue") for delivery in self.deliveries)
        if answers and self.finished:
            return answers - 1  # the last answer ended the task instead of giving it back
        return answers

    def may_be_done(self, seconds: float) -> bool:
        """Return False if no program had the time to do this acknowledged task, which takes so many ``seconds``.

        A program may go on with its work when it has lost its connection, and acknowledge the next delivery at once.
        """

        def had_time(delivery: TaskDelivery) -> bool:
            if delivery.answer != TAKEN_BACK:
                return delivery.seconds >= seconds / 2
            if delivery.wire.ended:
                return delivery.wire.ended - delivery.time >= WHOLE_WORK * seconds
            return self.deliveries[-1].answered - delivery.time >= seconds / 2

        return any(map(had_time, self.deliveries))


class TaskLog:
    """Follows the tasks in one ``queue`` and the programs that consume from it; any thread may read at any time.

    A delivery belongs to the task with the same body, or to the one that the program held when it published this body.
    Tasks with equal bodies are taken in the order of their publishing.
    """

    def __init__(self, queue: str = "") -> None:
        self.queue = queue
        self.tasks: list[TriedTask] = []
        self.fillers: list[TriedTask] = []  # tasks that only complete a batch, and aren't judged
        # When a task was last begun or finished (perf_counter). A redelivery is no progress.
        self.last_progress = time.perf_counter()
        self.last_answer = 0.0  # when a program answered, or RabbitMQ requeued a task
        self.observers: list[Listener] = []  # these get every event of every program, too
        self._lock = threading.Lock()
        self._by_body: dict[bytes, list[TriedTask]] = {}
        self._held: dict[DeliveryId, tuple[TriedTask, TaskDelivery]] = {}

    def add(self, tasks: Sequence[SampleTask], *, as_fillers: bool = False) -> list[TriedTask]:
        """Add tasks that are about to be published, and return their histories."""
        with self._lock:
            histories = [TriedTask(task) for task in tasks]
            for history in histories:
                self._by_body.setdefault(history.task.body, []).append(history)
            (self.fillers if as_fillers else self.tasks).extend(histories)
            return histories

    def listener(self, wire: WireLog) -> Listener:
        """Return the listener for the tap of a program, which records its events in ``wire`` as well."""

        def listen(connection: int, event: Any) -> None:
            with self._lock:
                if handler := _HANDLERS.get(type(event)):
                    handler(self, wire, connection, event)
                wire.record(connection, event)
                for observer in self.observers:
                    observer(connection, event)

        return listen

    def deliveries(self, wire: WireLog | None = None) -> list[TaskDelivery]:
        """Return the deliveries to the program with this log (None: to all programs), oldest first."""
        with self._lock:
            found = [each for task in self.tasks for each in task.deliveries if wire in (None, each.wire)]
        return sorted(found, key=lambda delivery: delivery.time)

    # --- events ------------------------------------------------------------------------------

    def _delivered(self, wire: WireLog, connection: int, event: amqp_events.Delivered) -> None:
        candidates = self._by_body.get(event.message.body)
        if event.queue != self.queue or not candidates:
            return
        count = (event.message.headers or {}).get("x-delivery-count")
        delivery = TaskDelivery(
            wire,
            time.perf_counter(),
            event.automatic,
            count if isinstance(count, int) else 0,
            event.redelivered,
        )
        history = _next_in_line(candidates, event.redelivered)
        history.deliveries.append(delivery)
        history.returning, history.moved_to, history.will_be_retried = False, "", False
        if not event.automatic:
            self._held[connection, event.channel, event.delivery_tag] = history, delivery
        if len(history.deliveries) == 1:
            self.last_progress = delivery.time

    def _answered(
        self, _: WireLog, connection: int, event: amqp_events.Answered | amqp_events.Requeued
    ) -> None:
        answer = event.verdict if isinstance(event, amqp_events.Answered) else TAKEN_BACK
        self._answer((connection, event.channel, event.delivery_tag), answer)

    def _disconnected(self, _: WireLog, connection: int, event: amqp_events.Disconnected) -> None:
        for delivery_id in [each for each in self._held if each[0] == connection]:
            self._answer(delivery_id, TAKEN_BACK)

    def _answer(self, delivery_id: DeliveryId, answer: str) -> None:
        if delivery_id not in self._held:
            return
        history, delivery = self._held.pop(delivery_id)
        delivery.answered = time.perf_counter()
        self.last_answer = delivery.answered
        if answer in ("ack", "reject") and len(history.deliveries) <= ENDLESS:
            self.last_progress = delivery.answered
        delivery.answer = answer  # last: readers take no lock, and use the times as soon as they see it

    def _published(self, wire: WireLog, _: int, event: amqp_events.Published) -> None:
        """Find out which task a program publishes again, perhaps with another number of attempts in it."""
        body = event.message.body
        # The newest delivery of each task counts, because an abandoned connection may still hold an older one.
        deliveries = {history: delivery for history, delivery in self._held.values() if delivery.wire is wire}
        for delivery in deliveries.values():
            delivery.publishes += 1
        held = list(deliveries)
        if all(calls_another_task(event, history.task.body, history.task.properties) for history in held):
            return
        destination = event.routing_key or event.exchange
        own_queue = (event.exchange, event.routing_key) == ("", self.queue)
        same = [history for history in held if history in self._by_body.get(body, ())]
        for history in held:
            if retry := retry_destination(event, history.task.body, history.task.properties):
                same = [history]
                destination = retry
                own_queue = retry == self.queue
        history = (same or held)[0]
        if body not in self._by_body:
            self._by_body[body] = [history]
        if own_queue or same:
            deliveries[history].copies += 1
        if own_queue:
            history.returning = True
        elif same:
            history.moved_to = destination
            history.will_be_retried = _is_delay_queue(wire, destination, event.message)


def _is_delay_queue(wire: WireLog, name: str, message: amqp_events.Message) -> bool:
    """Return True if this message will be passed on from the queue after a delay."""
    for declared in wire.all(amqp_events.QueueDeclared):
        arguments = declared.settings.arguments
        expires = "x-message-ttl" in arguments or message.ttl is not None
        if declared.queue == name and expires and "x-dead-letter-exchange" in arguments:
            return True
    return is_retry_queue(name)


def _next_in_line(candidates: list[TriedTask], redelivered: bool) -> TriedTask:
    """Return which one of several tasks with the same body is delivered now."""
    undelivered = [task for task in candidates if not task.deliveries]
    back_in_queue = [task for task in candidates if task.deliveries and not task.finished and not task.held]
    if redelivered and back_in_queue:
        return back_in_queue[0]
    if undelivered:
        return undelivered[0]
    if back_in_queue:  # a republished copy doesn't have the redelivered flag
        return back_in_queue[0]
    return candidates[-1]  # none is in the queue, so this is a duplicate


_HANDLERS: dict[type, Callable[[TaskLog, WireLog, int, Any], None]] = {
    amqp_events.Delivered: TaskLog._delivered,
    amqp_events.Answered: TaskLog._answered,
    amqp_events.Requeued: TaskLog._answered,
    amqp_events.Published: TaskLog._published,
    amqp_events.Disconnected: TaskLog._disconnected,
}
