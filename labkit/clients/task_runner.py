"""Run the tasks of a consumer in its slots, from the delivery to the acknowledgement."""

from __future__ import annotations

import functools
import socket
import threading
from collections import deque
from collections.abc import Callable
from typing import Any

from pika.channel import Channel
from pika.exceptions import ChannelClosedByBroker
from pika.spec import BasicProperties

from labkit.base import checks
from labkit.base.words import as_text
from labkit.clients.consumer import Arrival, ConsumingClient, SubscriptionCancelledError
from labkit.clients.event_loop import PausableTimer
from labkit.clients.messages import ReceivedMessage, death_history
from labkit.clients.republisher import Republisher, Step
from labkit.clients.retries import Retries
from labkit.clients.slots import Slot, Slots
from labkit.clients.worker_listener import VERDICTS, Listener
from labkit.errors import LabError, TaskError, UsageError
from labkit.ledger import Kind
from labkit.ledger.lab_actions import Action
from labkit.tasks import TEXT, Task
from labkit.tasks.handlers import HANDLERS, parse, perform

COUNT_DOTS = HANDLERS["dots"]  # it computes nothing
# Plain numbers for what is recorded of every task: an Enum's attributes are slow.
ACKNOWLEDGED, REQUEUED = int(Kind.ACKNOWLEDGED), int(Kind.REQUEUED)
# The answer for the message of a failed task, by the setting ``on_error``.
ANSWERS = {"acknowledge": Kind.ACKNOWLEDGED, "requeue": Kind.REQUEUED, "reject": Kind.REJECTED}


class TaskRunner(ConsumingClient):
    """A consumer that does the tasks it receives. ``Worker`` explains the parameters, and adds the controls.

    A task takes time (a timer in the event loop, so that heartbeats are answered), then its handler runs. Tasks
    start in the order of their delivery, whenever a slot is free.
    """

    def __init__(self, *client: Any, listener: Listener | None, **more: Any) -> None:
        super().__init__(*client, **more)
        settings = self.settings
        self.ack_when, self.own_thread = settings.ack_when, settings.own_thread
        self.seconds_per_dot, self.handlers = settings.seconds_per_dot, settings.handlers
        self.on_error, self._retries = settings.on_error, settings.retries
        if self.on_error == "dead-letter":
            checks.text("dead_letter_queue", settings.dead_letter_queue)
        if self._retries is not None and not isinstance(self._retries, Retries):
            raise checks.refused(
                "retries", self._retries, "Use the object that lab.retries(queue, …) returns."
            )
        if self._retries is not None and len(self.queues) > 1:
            raise UsageError(
                f"{self._label} uses retries and consumes from {len(self.queues)} queues, but every retried task"
                f" would return to {self._retries.queue}.",
                do="Use separate workers for each queue, or leave out retries.",
                field="retries",
            )
        self.concurrency = settings.concurrency
        self._speed = settings.speed
        self._listener = listener
        self._only_dots = listener is None and settings.handlers.get("dots") is COUNT_DOTS
        self._buffer: deque[ReceivedMessage] = deque()  # delivered, and not yet started
        self._task_count = 0  # started so far
        self._slots = Slots(settings.concurrency)
        self._republisher: Republisher | None = None
        # How tasks ended whose message the broker had taken back by then: their error, None if they were done. They are
        # not done again. By id and body, since another job may have the same id.
        self._late: dict[tuple[str, bytes], BaseException | None] = {}
        # The socket that ``cut`` has broken: its messages were requeued, and no answer reaches the broker.
        self._cut_socket: socket.socket | None = None
        self._crashed = self._paused = False
        self._state_lock = threading.Lock()  # a task is finished before a crash or a pause, or not at all

    @property
    def in_progress(self) -> tuple[str, ...]:
        """The IDs of the tasks that the worker is processing, oldest first."""
        return self._slots.task_ids()

    @property
    def current(self) -> str | None:
        """The ID of the task in progress, or None. If there are several, this is the oldest."""
        return next(iter(self.in_progress), None)

    @property
    def buffered(self) -> int:
        """The number of messages that have been delivered to the worker but not yet started."""
        return len(self._buffer)

    @property
    def republishing(self) -> bool:
        """Whether the worker is waiting for RabbitMQ to confirm a failed task that it published to another queue."""
        return self._republisher is not None and self._republisher.unconfirmed > 0

    @property
    def leaving(self) -> bool:
        """Whether the worker has crashed or has been asked to stop."""
        return self._stopping or self._crashed

    def crash(self) -> None:
        """Called in the task in which the worker is to crash by itself."""
        raise NotImplementedError

    # --- the connection ----------------------------------------------------------------------

    def _use_channel(self, channel: Channel) -> None:
        with self._state_lock:
            if self._crashed:
                return
            if self._retries is not None or self.on_error == "dead-letter":
                self._republisher = Republisher(channel, self._republished)
            limits = [consumer.prefetch for consumer in self._consumers.values()]
            # With no task in reserve, a slot is idle until its acknowledgement has reached the broker.
            if self.polls or all(limit is not None and limit <= self.concurrency for limit in limits):
                self._send_unbuffered()
            super()._use_channel(channel)

    def cut(self) -> bool:
        """Drop the worker's TCP connection, as a network failure would. Return False if it wasn't connected."""
        if not self.leaving:
            self.ledger.record_action(Action.CUT, self._label)
        with self._state_lock:  # what is answered until then is recorded, and nothing after it
            self._cut_socket = self._socket
            self._return_nameless()
        return super().cut()

    def _connection_lost(self) -> None:
        self._consuming = False
        if not self._slots.taken or self._crashed:
            self._stop_loop()  # otherwise when the task is done: real workers notice a lost connection only then

    def _forget_deliveries(self) -> None:
        super()._forget_deliveries()
        self._buffer.clear()
        self._slots.taken.clear()

    # --- from one task to the next -----------------------------------------------------------

    def _delivered(self, _: Channel, method: Arrival, properties: BasicProperties, body: bytes) -> None:
        """Record a delivery, and start it when those before it have started and a slot is free."""
        if self._cut_socket is self._socket:
            return
        tag: int = method.delivery_tag  # type: ignore[assignment]
        task_id: Any = properties.message_id  # pika returns bytes if it is not UTF-8
        redelivered, ids = method.redelivered, self.ledger.message_ids
        if not task_id or ids.tapped or task_id in ids.shared or not isinstance(task_id, str):
            task_id = self._name_message(method, properties, body)
        if not self._run_immediately(tag, task_id, properties, body, redelivered):
            note = death_history(properties.headers) if properties.headers else None
            self._session.delivered(task_id, tag, redelivered=redelivered, note=note)
            self._buffer.append(ReceivedMessage(tag, task_id, properties, body, redelivered))
            self._start_next()

    def _run_immediately(
        self, tag: int, task_id: str, properties: BasicProperties, body: bytes, redelivered: bool
    ) -> bool:
        """Do a text task without dots as it arrives, without the buffer; return False if that is not possible.

        Most of a throughput measurement is spent here.
        """
        busy = self._slots.taken or self._buffer or self._nameless or b"." in body
        if busy or not self._only_counts_dots(properties, body):
            return False
        with self._state_lock:
            busy = self._paused or self._crashed or self._stopping or self._close_reason is not None
            busy = busy or self._cut_socket is self._socket
            if busy or self.ack_when == "before" or self._task_count + 1 == self.settings.crash_in:
                return False
            self._task_count += 1
            if self.ack == "manual" and self._channel is not None:
                self._channel.basic_ack(tag)
            self._session.done_at_once(task_id, tag, redelivered=redelivered, acked=self.ack == "manual")
        return True

    def _only_counts_dots(self, properties: BasicProperties, body: bytes) -> bool:
        """Return True if the task needs neither a handler nor a listener."""
        return self._only_dots and properties.content_type == TEXT and body.isascii()

    def _start_next(self) -> None:
        """Start a task in each free slot; a polling worker fetches it first."""
        if self._is_closed or self.leaving:
            self._wind_down()
            return
        # A task may end immediately. The count is fixed so that the connection is served before its slot is reused.
        for _ in range(self._slots.free):
            if self._paused or self.leaving or self._close_reason is not None:
                return
            if not self._buffer:
                self._fetch()
                return
            self._start_task(self._buffer.popleft())

    def _wind_down(self) -> None:
        """End the connection once the last task is over."""
        # A pool has already stopped its intake, so it would close before a failed task's copy is confirmed.
        is_republishing = (
            self.concurrency > 1 and self.republishing and not (self._is_closed or self._crashed)
        )
        if self._slots.taken or is_republishing:
            # Otherwise each acknowledgement would bring a new task, which would wait for the slowest slot.
            if self.concurrency > 1 and not self._crashed:
                self._stop_intake()
        elif self._is_closed:
            self._stop_loop()
        else:
            self._close_connection()

    def _end_task(self, slot: Slot) -> None:
        """Start the next task after the connection has been served, if there is anything to do."""
        self._slots.release(slot)
        if self._buffer or self.polls or self.leaving or self._is_closed:
            self._call_later(self._start_next)

    # --- a task ------------------------------------------------------------------------------

    def _start_task(self, delivery: ReceivedMessage) -> None:
        tag, task_id, properties, body, redelivered = delivery
        if redelivered and (task_id, body) in self._late:
            error, done = self._late.pop((task_id, body)), self.ledger.events({Kind.ACKNOWLEDGED})
            # If another worker has done it, this is a later message with its id.
            if not any(one.task_id == task_id and one.worker != self._label for one in done):
                slot = self._slots.take(delivery, 0)
                if error is None:
                    self._answer(ACKNOWLEDGED, delivery)
                    self._end_task(slot)
                else:
                    self._task_failed(slot, error)
                return
        only_dots = self._only_counts_dots(properties, body)
        with self._state_lock:
            if self._crashed or self._paused:
                self._buffer.appendleft(delivery)
                return
            self._task_count += 1
            slot = self._slots.take(delivery, self._task_count)
            self._session.started(task_id, tag)
        if self.ack_when == "before" and self.ack == "manual":
            self._answer(ACKNOWLEDGED, delivery)
        try:
            task = None if only_dots else parse(body, task_id, as_text(properties.content_type))
        except TaskError as error:
            self._task_failed(slot, error)
            return
        if task is not None:
            self._notify("received", task, redelivered)
        seconds = (body.count(b".") if task is None else task.cost) * self.seconds_per_dot
        if self._crashes_in(slot, "middle"):
            seconds /= 2
        if seconds:
            self._set_timer(seconds, self._speed, slot, task)
        else:
            self._time_is_up(slot, task)

    def _set_timer(self, seconds: float, speed: float, slot: Slot, task: Task | None) -> None:
        assert self._loop is not None  # this is called in the loop
        slot.timer = PausableTimer(self._loop, seconds, speed, lambda: self._time_is_up(slot, task))

    def _crashes_in(self, slot: Slot, when: str) -> bool:
        """Return True if the worker is to crash in this task, and at this point of it."""
        return slot.number == self.settings.crash_in and self.settings.crash_when == when

    def _crash_as_planned(self) -> None:
        self.ledger.record_action(Action.PLANNED_CRASH, self._label)
        self.crash()

    def _time_is_up(self, slot: Slot, task: Task | None) -> None:
        """Run the handler, if the task has one, and finish the task."""
        slot.timer = None
        if self._crashes_in(slot, "middle"):
            self._crash_as_planned()
            return
        computes = task is not None and self.handlers.get(task.kind) is not COUNT_DOTS  # it may take time
        if computes and not self._is_closed and self._anything_unsent:
            # A handler blocks the loop: earlier acknowledgements have to be sent first.
            self._call_when_sent(lambda: self._time_is_up(slot, task))
            return
        with self._state_lock:
            if self._crashed:
                return
            if self._paused:
                self._set_timer(0.0, 0.0, slot, task)
                return
            slot.handler_running = task is not None
            if task is None:
                self._session.finished(slot.delivery.task_id, slot.delivery.tag)
        if task is None:
            self._acknowledge(slot)
        elif self.own_thread or (computes and self.concurrency > 1):
            threading.Thread(
                target=lambda: self._call_in_loop(self._run_handler(slot, task)),
                name=f"{self._label} computes",
                daemon=True,
            ).start()
        elif computes:
            # It has blocked the loop: heartbeats are due, and the connection may be lost.
            self._call_later(self._run_handler(slot, task))
        else:
            self._run_handler(slot, task)()

    def _run_handler(self, slot: Slot, task: Task) -> Callable[[], None]:
        """Return what the loop has to do after the handler."""
        try:
            result = perform(task, self.handlers)
        except BaseException as error:  # handlers are the learner's, and may raise SystemExit
            return functools.partial(self._task_failed, slot, error)
        with self._state_lock:
            slot.handler_running = False
            if not self._crashed:
                self._session.finished(slot.delivery.task_id, slot.delivery.tag)
        return functools.partial(self._handler_returned, slot, task, result)

    def _handler_returned(self, slot: Slot, task: Task, result: object) -> None:
        if not self._crashed:
            self._notify("done", task, result)
            self._acknowledge(slot)

    # --- answers -----------------------------------------------------------------------------

    def _answer(self, kind: int, delivery: ReceivedMessage, recorded_as: int | None = None) -> None:
        """Acknowledge, requeue or reject a delivery, and record that answer (as ``recorded_as``, if given).

        It is one step, so that no crash comes between the answer and its record.
        """
        with self._state_lock:
            channel, lost = self._channel, self._crashed or self._cut_socket is self._socket
            if channel is None or self._close_reason is not None or lost:
                return  # the connection is closed, or closing
            if self._nameless:
                self._nameless_answered(delivery.tag, recorded_as or kind)
            if kind == ACKNOWLEDGED:
                channel.basic_ack(delivery.tag)
            else:
                channel.basic_reject(delivery.tag, requeue=kind == REQUEUED)
            self._session.answered(recorded_as or kind, delivery.task_id, delivery.tag)

    def _acknowledge(self, slot: Slot) -> None:
        """Acknowledge a finished task, unless its setting says otherwise, and go on to the next."""
        if self._crashes_in(slot, "after"):
            self._crash_as_planned()
            return
        if self.ack == "manual" and self.ack_when == "after":
            self._answer(ACKNOWLEDGED, slot.delivery)
            self._remember_if_late(slot.delivery, None)
        self._end_task(slot)

    def _remember_if_late(self, delivery: ReceivedMessage, error: BaseException | None) -> None:
        """Note how a task ended if the broker has taken its message back: it will be delivered again.

        A task that takes longer than the consumer timeout would otherwise begin again each time, forever.
        """
        if isinstance(self._close_reason, (ChannelClosedByBroker, SubscriptionCancelledError)):
            self._late[delivery.task_id, delivery.body] = error

    # --- a failed task -----------------------------------------------------------------------

    def _task_failed(self, slot: Slot, error: BaseException) -> None:
        """Record the failure, and do with the message what ``on_error`` says."""
        delivery = slot.delivery
        with self._state_lock:
            slot.handler_running = False
            if self._crashed:
                return
            self._session.failed(delivery.task_id, delivery.tag, checks.error_text(error))
        is_closing = self._is_closed or self._close_reason is not None
        silent = self.ack != "manual" or self.ack_when == "before" or is_closing
        if self.ack == "manual" and self.ack_when == "after":
            self._remember_if_late(delivery, error)
        if not silent and self._republisher is not None:
            step = Step(self.settings.dead_letter_queue or "", {}, Kind.DEAD_LETTERED)
            if self._retries is not None:
                step = self._retries.after(delivery.properties, error)
            # ``_republished`` follows when the broker has confirmed the message.
            self._republisher.publish(delivery, error, step)
            self._end_task(slot)
            return
        kind = ANSWERS.get(self.on_error, Kind.REJECTED)
        if kind is Kind.REJECTED and self.settings.dead_letters:
            kind = Kind.DEAD_LETTERED
        if not silent:
            self._answer(kind, delivery)

        def leave() -> None:
            self._notify("failed", delivery.body, error, "" if silent else VERDICTS[kind])
            self._end_task(slot)

        self._call_when_sent(leave)

    def _republished(self, delivery: ReceivedMessage, error: BaseException, kind: Kind | None) -> None:
        """Acknowledge a message that another queue has confirmed; requeue it if none has (``kind`` is None)."""
        self._answer(REQUEUED if kind is None else ACKNOWLEDGED, delivery, kind)
        verdict = VERDICTS[kind or Kind.REQUEUED]
        # Not before the answer is sent: the listener may end this program.
        self._call_when_sent(lambda: self._notify("failed", delivery.body, error, verdict))
        if self.leaving:
            self._call_later(self._start_next)

    def _notify(self, method: str, *about: object) -> None:
        """Call a method of the listener. What it raises becomes the worker's ``error``; the work continues."""
        try:
            if self._listener is not None:
                getattr(self._listener, method)(*about)
        except BaseException as error:  # the listener is the learner's
            reason = f"{type(error).__name__}: {checks.error_text(error)}"
            self.error = LabError(f"{self._label}'s listener failed: {reason}.")
            self.error.__cause__ = error
