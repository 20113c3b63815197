"""A worker: a thread that connects, sets its prefetch, consumes, works and acknowledges.

Read from ``Worker.run`` down to follow a message. The worker uses pika's callback style, and leaves the bookkeeping to
its collaborators: a ``Link`` reconnects, an ``Intake`` tracks the subscriptions, and a ``TaskRunner`` times the tasks
and runs their handlers. https://www.rabbitmq.com/docs/consumers
"""

import functools
import operator
import threading
import warnings
from collections.abc import Callable, Mapping, Sequence
from dataclasses import fields, replace
from enum import StrEnum
from typing import Any

import pika
from pika.channel import Channel
from pika.spec import BasicProperties

from labkit.base import checks
from labkit.base.waiting import becomes_true
from labkit.base.words import as_text
from labkit.clients.declaration import declared
from labkit.clients.intake import (
    Arrival,
    Intake,
    Poller,
    Subscriber,
    SubscriptionCancelledError,
    check_queues,
    consumer_tags,
    queue_names,
)
from labkit.clients.link import SEND_POLL_INTERVAL, Callback, Link, unexpected_failure, wait_for_exit
from labkit.clients.messages import ReceivedMessage, death_history
from labkit.clients.planned_failures import PlannedFailures
from labkit.clients.recorded_setup import setup_of
from labkit.clients.redeliveries import LateResults, MessageNames
from labkit.clients.republisher import Republisher, Step
from labkit.clients.retries import check_retries
from labkit.clients.slots import Slot
from labkit.clients.task_runner import COUNT_DOTS, HandlerCall, TaskRunner, awaited
from labkit.clients.worker_listener import VERDICTS, Listener, OnEvent
from labkit.clients.worker_settings import Ack, AckWhen, OnError, WorkerSettings, takes_settings
from labkit.errors import LabError, TaskError
from labkit.ledger import Kind, Ledger
from labkit.ledger.lab_actions import Action
from labkit.ledger.notices import NoticeKind
from labkit.ledger.roster import free_names
from labkit.ledger.worker_setup import Change, WorkerSetup
from labkit.tasks import TEXT
from labkit.tasks.handlers import Handler, parse

HANDLER_GRACE = 0.04  # seconds that a crash waits for a running handler
LAST_ACKS_TIMEOUT = 1.0  # seconds in which a crashing worker's acknowledgements have to be sent
ACKNOWLEDGED = int(Kind.ACKNOWLEDGED)  # recorded for every task, and an Enum's attributes are slow
# The answer for the message of a failed task, by the setting ``on_error``.
ANSWERS = {"acknowledge": Kind.ACKNOWLEDGED, "requeue": Kind.REQUEUED, "reject": Kind.REJECTED}


class State(StrEnum):
    """What a worker is doing at the moment."""

    CONNECTING = "connecting"
    IDLE = "idle"
    WORKING = "working"
    PAUSED = "paused"
    RECONNECTING = "reconnecting"
    CRASHED = "crashed"
    STOPPED = "stopped"


@checks.known_settings(WorkerSettings)
class Worker(threading.Thread):
    """A consumer that processes tasks in its own thread, and records what it does in a ledger.

    It processes one task at a time, or up to ``concurrency`` tasks if it has a pool.

    You normally get workers from ``Lab.workers``. If you create one yourself, call ``start`` to run it. The arguments
    that aren't listed here are described under ``Lab.workers``.

    Each setting is also an attribute. You can change some of them, such as ``speed``, while the worker is running.

    Args:
        parameters: Where to connect.
        queue: The queue to consume from, or a list of queues. The worker has one consumer per queue, and the prefetch
            limit applies to each consumer separately. If RabbitMQ cancels one of them, the worker reconnects, and
            continues once all of its queues exist.
        name: The worker's name. It gets a number if another live worker in the ledger has it.
        ledger: Where to record what the worker does. By default, the worker gets a new ledger.
        listener: A ``Listener`` to notify, in the worker's thread, as tasks start, finish and fail.
        on_event: A function to call instead of a listener, with the name of each event and its details.
        failures: Which attempts the lab makes fail, for a comparison's failing tasks and the fault ``"fail"``.
        settings: All settings as one value. Any that you pass separately take precedence.

    Attributes:
        error: Why the worker isn't connected or has given up, or None if all is well.
        connections: How many times the worker has connected so far.

    Raises:
        UsageError: A setting is invalid or misspelled.
    """

    # For type checkers. The properties are created below the class.
    ack: Ack
    ack_when: AckWhen
    concurrency: int
    handlers: Mapping[str, Handler]
    on_error: OnError
    own_thread: bool
    prefetch: int | None
    priority: int | None
    reconnect: bool
    seconds_per_dot: float
    speed: float

    @takes_settings
    def __init__(
        self,
        parameters: pika.connection.Parameters,
        queue: str | Sequence[str],
        *,
        name: str,
        ledger: Ledger | None = None,
        listener: Listener | None = None,
        on_event: Callable[[str, object], None] | None = None,
        failures: PlannedFailures | None = None,
        settings: WorkerSettings | None = None,
        **changes: Any,
    ) -> None:
        if on_event is not None:
            listener = OnEvent(on_event)
        if listener is not None and not isinstance(listener, Listener):
            raise checks.refused("listener", listener, "Use a labkit.clients.worker_listener.Listener.")
        if settings is None:
            settings = WorkerSettings(**changes)
        elif not isinstance(settings, WorkerSettings):
            raise checks.refused("settings", settings, "Use a labkit.clients.WorkerSettings.")
        elif changes:
            settings = replace(settings, **changes)
        super().__init__(name=checks.text("name", name), daemon=True)
        self.queues = queue_names(queue)
        self.queue = self.queues[0]
        settings.check_queues(self.queues)
        check_retries(settings.retries, name, self.queues)
        if settings.on_error == "dead-letter":
            checks.text("dead_letter_queue", settings.dead_letter_queue)
        if ledger is not None and not isinstance(ledger, Ledger):
            raise checks.refused("ledger", ledger, "Use a labkit.ledger.Ledger, or leave it out.")
        self.ledger = ledger if ledger is not None else Ledger()
        self.settings = settings
        self.polls = settings.polls
        self.consumer_tags = () if self.polls else consumer_tags(name, len(self.queues))
        self.subscribed = threading.Event()  # set once it has subscribed to all queues, or is polling
        self.error: LabError | None = None
        self.connections = 0

        self._link = Link(
            parameters,
            is_leaving=lambda: self.leaving,
            on_channel=self._on_channel,
            on_disconnect=self._on_disconnect,
            on_closed=self._on_closed,
            before_close=self._before_close,
        )
        self._session = self.ledger.session(name)
        self._runner = TaskRunner(
            self._link,
            self._session,
            settings,
            failures or PlannedFailures(),
            on_result=functools.partial(self._notify, "done"),
            on_done=self._on_done,
            on_failure=self._on_failure,
            on_planned_crash=self._crash_as_planned,
        )
        self._names = MessageNames(self.ledger, auto_ack=self.ack == "automatic")
        self._late_results = LateResults(self.ledger, name)
        self._intake: Intake | None = None
        self._republisher: Republisher | None = None
        self._listener = listener
        self._only_dots = listener is None and self.handlers.get("dots") is COUNT_DOTS
        self._consuming = False
        self._is_cut = False  # ``cut`` has broken this connection, so no answer can reach the broker
        self._stopping = False
        self._stopped = False
        self._forgotten_acks = 0  # on this connection

    def _setup(self) -> WorkerSetup:
        return setup_of(self.name, "thread", self.queues, self.settings)

    # --- 1. connect --------------------------------------------------------------------------

    def start(self) -> None:
        """Record the worker's settings in its ledger, and start its thread."""
        if self.ident is None:
            roster = self.ledger.routing.roster
            # A lab has already chosen a free name, but a worker can also be created directly.
            namesake = roster.present(self.name)
            if namesake is not None and namesake.kind == "thread":
                taken = [setup.name for setup in roster if roster.present(setup.name)]
                (self.name,) = free_names([self.name], taken)
                self._session.worker = self.name
                self._late_results = LateResults(self.ledger, self.name)
            roster.enroll(self._setup(), self.ledger.now())
        super().start()

    def run(self) -> None:
        """Connect, and keep working until stopped. This is the thread's main function, so call ``start`` instead."""
        try:
            self._link.connect()  # calls _on_channel, and again after every reconnect
        except Exception as error:
            self.error = unexpected_failure(self.name, error)
            if not self._runner.crashed:
                self.ledger.routing.roster.vacate(self.name)
                self._runner.crash(interrupt_handlers=True, note=checks.error_text(error))
        finally:
            self._forget_deliveries()
            with self._runner.lock:
                if not self._runner.crashed:
                    self._session.ended(Kind.STOPPED)
                    self.ledger.routing.roster.vacate(self.name)
                self._stopped = True

    def _on_channel(self, channel: Channel) -> None:
        if self.connections:
            # If a queue is gone, every attempt would otherwise be recorded as a connection that broke.
            check_queues(channel, self.queues, lambda: self._start_intake(channel))
        else:
            self._start_intake(channel)

    def _start_intake(self, channel: Channel) -> None:
        consumers = [self.settings.on_queue(queue) for queue in self.queues]
        limits = [0 if self.polls else consumer.prefetch or 0 for consumer in consumers]
        with self._runner.lock:
            if self._runner.crashed or not channel.is_open:
                return
            if self.settings.retries is not None or self.on_error == "dead-letter":
                self._republisher = Republisher(channel, self._on_republished)
            # With no task in reserve, a slot is idle until its acknowledgement has reached the broker.
            if self.polls or all(0 < limit <= self.concurrency for limit in limits):
                self._link.send_unbuffered()
            self._is_cut = False
            self._names.connected()
            self._session.connected(self.ack)
            self._intake = self._make_intake(channel)
            self._intake.start()

    def _make_intake(self, channel: Channel) -> Intake:
        if self.settings.poll_interval is None:
            queues = dict(zip(self.consumer_tags, self.queues, strict=True))
            return Subscriber(
                channel, queues, consume=self._consume, on_ready=self._on_ready, on_cancel=self._on_cancel
            )
        return Poller(
            channel,
            self.queues,
            auto_ack=self.ack == "automatic",
            interval=self.settings.poll_interval,
            call_later=self._link.call_later,
            on_message=self._on_message,
            on_ready=self._on_ready,
            on_idle=self._fill_slots,
        )

    # --- 2. set the prefetch and consume -----------------------------------------------------

    def _consume(self, channel: Channel, on_subscribed: Callable[[Any], None]) -> None:
        channel_prefetch = None
        for consumer_tag, queue in zip(self.consumer_tags, self.queues, strict=True):
            consumer = self.settings.on_queue(queue)
            prefetch, priority = consumer.prefetch, consumer.priority
            # A consumer keeps the limit that was set when it subscribed.
            if prefetch != channel_prefetch:
                channel.basic_qos(prefetch_count=prefetch or 0)
                channel_prefetch = prefetch
            channel.basic_consume(
                queue,
                self._on_message,
                auto_ack=self.ack == "automatic",
                consumer_tag=consumer_tag,
                arguments=None if priority is None else {"x-priority": priority},
                callback=on_subscribed,
            )

    def _on_ready(self) -> None:
        self._consuming = True
        self.connections += 1
        self.error = None
        self._link.reset_backoff()
        self.subscribed.set()

    def _on_message(
        self, channel: Channel, method: Arrival, properties: BasicProperties, body: bytes
    ) -> None:
        """Record a delivery, and let it wait for a free slot."""
        if self._is_cut:
            return
        tag: int = method.delivery_tag  # type: ignore[assignment]
        task_id: Any = properties.message_id  # pika returns bytes if it is not UTF-8
        known_ids = self.ledger.message_ids
        # The lab's producers give each message a unique ID. Other programs may not, and the ledger needs one.
        if not task_id or known_ids.tapped or task_id in known_ids.shared or not isinstance(task_id, str):
            assert self._intake is not None  # a message has just arrived
            task_id = self._names.name(self._intake.queue_of(method), method, properties, body)
        is_empty = b"." not in body and self._needs_no_handler(properties, body)
        if is_empty and self._finish_empty_task(channel, tag, task_id, method.redelivered):
            return
        note = death_history(properties.headers) if properties.headers else None
        self._session.delivered(task_id, tag, redelivered=method.redelivered, note=note)
        queue = ""
        if self.settings.retries is not None and self._intake is not None:
            queue = self._intake.queue_of(method)
        self._runner.waiting.append(
            ReceivedMessage(tag, task_id, properties, body, method.redelivered, queue)
        )
        self._fill_slots()

    # --- 3. work -----------------------------------------------------------------------------

    def _fill_slots(self) -> None:
        """Start a task in each free slot, in the order of delivery. A polling worker fetches the task first."""
        if self._link.is_closed or self.leaving:
            self._wind_down()
            return
        runner = self._runner
        # A task may end immediately. The count is fixed so that the connection is served before its slot is reused.
        for _ in range(runner.slots.free):
            if runner.paused or self.leaving or self._link.close_reason is not None:
                return
            if not runner.waiting:
                if isinstance(self._intake, Poller):
                    self._intake.fetch()
                return
            message = runner.waiting.popleft()
            if message.redelivered and self._late_results.recognizes(message):
                self._answer_late(message)
            elif slot := runner.start(message):
                self._work(slot)

    def _work(self, slot: Slot) -> None:
        """Process a task. The runner calls ``_on_done`` or ``_on_failure`` when it is over."""
        message = slot.delivery
        if self.ack == "manual" and self.ack_when == "before":
            self._answer(ACKNOWLEDGED, message)
        if self._needs_no_handler(message.properties, message.body):
            self._runner.work(slot, message.body.count(b".") * self.seconds_per_dot)
            return
        try:
            task = parse(message.body, message.task_id, as_text(message.properties.content_type))
        except TaskError as error:
            self._runner.fail(slot, error)
            return
        self._notify("received", task, message.redelivered)
        call = HandlerCall(task, self.handlers, self.own_thread)
        self._runner.work(slot, task.cost * self.seconds_per_dot, call)

    def _needs_no_handler(self, properties: BasicProperties, body: bytes) -> bool:
        return self._only_dots and properties.content_type == TEXT and body.isascii()

    # --- 4. acknowledge ----------------------------------------------------------------------

    def _on_done(self, slot: Slot) -> None:
        if self.settings.holds_tasks:
            self._answer(ACKNOWLEDGED, slot.delivery)
            self._late_results.note(slot.delivery, None, self._link.close_reason)
        self._free_slot(slot)

    def _answer(self, kind: int, message: ReceivedMessage, recorded_as: int | None = None) -> None:
        """Acknowledge, requeue or reject a message, and record that answer (as ``recorded_as``, if given)."""
        with self._runner.lock:  # so that no crash comes between the answer and its record
            channel = self._link.channel
            if channel is None or self._link.close_reason is not None or self._runner.crashed or self._is_cut:
                return
            if self._names.unanswered:  # only messages without an ID of their own
                self._names.answered(message.tag, recorded_as or kind)
            # A handler that blocks the loop also keeps ``stop`` from canceling the subscription earlier.
            if self._stopping and self._intake is not None and not self._intake.stopping:
                self._intake.stop()
            if kind == ACKNOWLEDGED:
                channel.basic_ack(message.tag)
            else:
                channel.basic_reject(message.tag, requeue=kind == Kind.REQUEUED)
            self._session.answered(recorded_as or kind, message.task_id, message.tag)

    def _free_slot(self, slot: Slot) -> None:
        if self.ack == "forgotten" and slot in self._runner.slots.taken:
            self._forgotten_acks += 1
        self._runner.slots.release(slot)
        if self._runner.waiting or self.polls or self.leaving or self._link.is_closed:
            self._link.call_later(self._fill_slots)  # after the connection has been served

    def _finish_empty_task(self, channel: Channel, tag: int, task_id: str, redelivered: bool) -> bool:
        """Acknowledge a task without any work as it arrives, or return False if it has to take the usual path.

        Most of a throughput measurement is spent in this shortcut.
        """
        if self.ack_when == "before" or self._names.unanswered:
            return False
        with self._runner.lock:
            is_closing = self._stopping or self._is_cut or self._link.close_reason is not None
            if is_closing or not self._runner.admit_empty_task():
                return False
            if self.ack == "manual":
                channel.basic_ack(tag)
            elif self.ack == "forgotten":
                self._forgotten_acks += 1
            self._session.done_at_once(task_id, tag, redelivered=redelivered, acked=self.ack == "manual")
        return True

    # --- when a task fails or takes too long -------------------------------------------------

    def _on_failure(self, slot: Slot, error: BaseException) -> None:
        """Do with a failed task's message what ``retries`` or ``on_error`` says."""
        message = slot.delivery
        owes_answer = self.settings.holds_tasks
        if owes_answer:
            self._late_results.note(message, error, self._link.close_reason)
        can_answer = owes_answer and not self._link.is_closed and self._link.close_reason is None
        if can_answer and self._republisher is not None:
            step = Step(self.settings.dead_letter_queue or "", {}, Kind.DEAD_LETTERED)
            if self.settings.retries is not None:
                step = self.settings.retries.for_queue(message.queue).after(message.properties, error)
            self._republisher.publish(message, error, step)  # _on_republished follows
            self._free_slot(slot)
            return
        kind = ANSWERS.get(self.on_error, Kind.REJECTED)
        if kind is Kind.REJECTED and self.settings.dead_letters:
            kind = Kind.DEAD_LETTERED
        if can_answer:
            self._answer(kind, message)

        def move_on() -> None:
            self._notify("failed", message.body, error, VERDICTS[kind] if can_answer else "")
            self._free_slot(slot)

        self._link.call_when_sent(move_on)

    def _on_republished(self, message: ReceivedMessage, error: BaseException, kind: Kind | None) -> None:
        """Acknowledge a message that another queue has confirmed; requeue it if none has (``kind`` is None)."""
        self._answer(Kind.REQUEUED if kind is None else ACKNOWLEDGED, message, kind)
        verdict = VERDICTS[kind or Kind.REQUEUED]
        # Not before the answer is sent: the listener may end this program.
        self._link.call_when_sent(lambda: self._notify("failed", message.body, error, verdict))
        if self.leaving:
            self._link.call_later(self._fill_slots)

    def _answer_late(self, message: ReceivedMessage) -> None:
        """Answer a redelivered message with the result that came too late the first time."""
        slot = self._runner.slots.take(message, 0)
        error = self._late_results.pop(message)
        if error is None:
            self._on_done(slot)
        else:
            self._runner.fail(slot, error)

    # --- when the connection ends ------------------------------------------------------------

    def _wind_down(self) -> None:
        """End the connection once the last task is over."""
        is_live = not self._runner.crashed and not self._link.is_closed
        # A failed task isn't over until its copy is confirmed.
        if self._runner.slots.taken or (is_live and self.republishing):
            # Otherwise each acknowledgement would bring a new task, only for it to be requeued.
            if is_live and self._intake is not None:
                self._intake.stop()
        elif self._link.is_closed:
            self._link.stop_loop()
        else:
            self._link.close()

    def _before_close(self, close: Callback) -> None:
        self._names.disconnecting()
        if self._intake is None:
            close()
        else:
            # Whatever the broker has sent counts as delivered, and pika would drop it on a closing channel.
            self._intake.stop(close)

    def _on_cancel(self, queue: str) -> None:
        what = f"RabbitMQ canceled {self.name}'s subscription to the queue {queue!r}."
        self._link.close(SubscriptionCancelledError(what))

    def _on_closed(self) -> None:
        self._consuming = False
        # Like a real worker, a busy one notices a lost connection only when its task is done.
        if not self._runner.slots.taken or self._runner.crashed:
            self._link.stop_loop()

    def _on_disconnect(self, error: LabError) -> bool:
        self.error = error
        if self._intake is not None:  # otherwise the attempt failed before it was recorded
            self._session.closed(Kind.DISCONNECTED, type(error.__cause__ or error).__name__)
        self._forget_deliveries()
        if self.reconnect and not self.leaving:
            self._notify("reconnecting", error)
        return self.reconnect

    def _forget_deliveries(self) -> None:
        self._consuming = False
        self._intake = None
        self._names.disconnecting()
        self._runner.clear()
        self._forgotten_acks = 0

    # --- status, for any thread --------------------------------------------------------------

    @property
    def state(self) -> State:
        """What the worker is doing at the moment."""
        if self._runner.crashed:
            return State.CRASHED
        if self._stopped:
            return State.STOPPED
        if not self._consuming and self.current is None:
            return State.RECONNECTING if self.connections else State.CONNECTING
        if self._runner.paused:
            return State.PAUSED
        return State.IDLE if self.current is None else State.WORKING

    @property
    def consuming(self) -> bool:
        """Whether the worker is subscribed or polling. A busy worker notices a lost connection only after its task."""
        return self._consuming

    @property
    def in_progress(self) -> tuple[str, ...]:
        """The IDs of the tasks that the worker is processing, oldest first."""
        return self._runner.slots.task_ids()

    @property
    def current(self) -> str | None:
        """The ID of the task in progress, or None. If there are several, this is the oldest."""
        return next(iter(self.in_progress), None)

    @property
    def buffered(self) -> int:
        """The number of messages that have been delivered to the worker but not yet started."""
        return len(self._runner.waiting)

    @property
    def republishing(self) -> bool:
        """Whether the worker is waiting for RabbitMQ to confirm a failed task that it published to another queue."""
        return self._republisher is not None and self._republisher.unconfirmed > 0

    @property
    def leaving(self) -> bool:
        """Whether the worker has crashed or has been asked to stop."""
        return self._stopping or self._runner.crashed

    @property
    def has_ended(self) -> bool:
        """Whether the worker has crashed or stopped. Its controls then do nothing, and its name is free again."""
        return self._stopped or self._runner.crashed

    @property
    def paused(self) -> bool:
        """Whether the worker is paused."""
        return self._runner.paused

    @property
    def unacknowledged(self) -> int:
        """The number of deliveries that the worker has yet to acknowledge."""
        if self.ack == "automatic":
            return 0
        if self.ack == "manual" and self.ack_when == "before":
            return len(self._runner.waiting)
        return len(self._runner.waiting) + len(self.in_progress) + self._forgotten_acks

    # --- controls, for any thread ------------------------------------------------------------

    def _change(self, value: Any, name: str) -> None:
        """Check and record a new value for a setting, or warn that it can't take effect."""
        current = getattr(self.settings, name)
        # RabbitMQ takes auto_ack from the subscription.
        needs_subscription = name == "ack" and self.ident is not None and "automatic" in (current, value)
        if not declared(WorkerSettings, name)["adjustable"] or needs_subscription:
            if value != current:
                what = f"{self.name} keeps {name}={current!r}, because an existing worker can't change that setting."
                warnings.warn(
                    f"{what} Start a new worker with {name}={value!r}.", RuntimeWarning, stacklevel=2
                )
            return
        self.settings = replace(self.settings, **{name: value})
        self._runner.settings = self.settings
        if name == "speed":
            self._link.call_in_loop(self._apply_controls)
        self._only_dots = self._listener is None and self.handlers.get("dots") is COUNT_DOTS
        if self.is_alive() and not self.has_ended:
            change = Change(self.ledger.now(), name, self._setup().history(name)[0])
            self.ledger.routing.roster.record_change(self.name, change)

    def pause(self) -> None:
        """Pause the worker. It stays connected, answers heartbeats and keeps receiving deliveries.

        No task starts or finishes until you call ``resume``, except for a task whose handler is already running. A
        polling worker stops polling.
        """
        self._runner.pause()
        self._link.call_in_loop(self._apply_controls)

    def resume(self) -> None:
        """Resume work after ``pause``."""
        self._runner.resume()
        self._link.call_in_loop(self._apply_controls)

    def _apply_controls(self) -> None:
        self._runner.apply_speed()
        self._fill_slots()

    def stop(self, timeout: float | None = 10) -> None:
        """Ask the worker to take no more messages, finish its tasks in progress and disconnect.

        Its other deliveries stay unacknowledged. A paused worker is resumed so that it can finish.

        Args:
            timeout: How long to wait, in seconds. Pass None to return immediately.

        Raises:
            WaitTimeoutError: A task didn't finish in time.
        """
        if not (self.leaving or self.has_ended):
            self.ledger.record_action(Action.STOP, self.name)
        self._stopping = True
        if self._runner.paused:
            self.resume()
        self._link.cancel_backoff()
        self._link.call_in_loop(self._apply_controls)
        wait_for_exit(self, timeout)

    def cut(self) -> bool:
        """Drop the worker's TCP connection, as a network failure would. Return False if it wasn't connected."""
        if not (self.leaving or self.has_ended):
            self.ledger.record_action(Action.CUT, self.name)
        with self._runner.lock:  # what is answered until then is recorded, and nothing after it
            self._is_cut = True
            self._names.disconnecting()
        return self._link.cut()

    def crash(self) -> None:
        """Simulate a crash by dropping the worker's TCP connection in the middle of its work.

        A handler that is already running can't be stopped, but anything it does after the first 40 ms isn't recorded.
        RabbitMQ may drop an acknowledgement that was sent just before the crash, and then redeliver that task.
        """
        if self.has_ended:
            return
        self.ledger.routing.roster.vacate(self.name)
        in_own_thread = threading.current_thread() is self  # nothing finishes while it waits here
        if not in_own_thread:
            self.ledger.record_action(Action.KILL, self.name)
        crash_between_handlers = functools.partial(self._runner.crash, interrupt_handlers=False)
        if in_own_thread or not becomes_true(crash_between_handlers, HANDLER_GRACE, poll=HANDLER_GRACE / 40):
            self._runner.crash(interrupt_handlers=True)
        self._names.disconnecting()
        self._link.cancel_backoff()
        self._cut_after_last_acks()

    def kill(self) -> None:
        """Kill the worker in the middle of its work, as ``Program.kill`` does. This is the same as ``crash``."""
        self.crash()

    def _crash_as_planned(self) -> None:
        self.ledger.record_action(Action.PLANNED_CRASH, self.name)
        self.crash()

    def _cut_after_last_acks(self) -> None:
        """Break the connection once all acknowledgements are sent that the ledger has recorded."""
        # A single worker's handler blocks the loop, and everything was sent before it began.
        if self.concurrency == 1 and self._runner.slots.any_handler_running():
            self.cut()
            self._link.call_in_loop(self._link.stop_loop)
            return
        broken = threading.Event()

        def break_now() -> None:
            self.cut()
            broken.set()
            self._link.stop_loop()

        self._link.call_in_loop(lambda: self._link.call_when_sent(break_now))
        if threading.current_thread() is not self:
            becomes_true(
                lambda: self._link.socket is None or broken.is_set(),
                LAST_ACKS_TIMEOUT,
                poll=SEND_POLL_INTERVAL,
            )
            if not broken.is_set():  # the broker does not read
                self.cut()

    # --- the listener and tab completion -----------------------------------------------------

    def _notify(self, method: str, *about: object) -> None:
        """Call a method of the listener. What it raises becomes the worker's ``error``; the work continues."""
        try:
            if self._listener is not None:
                awaited(getattr(self._listener, method)(*about))
        except BaseException as error:  # the listener is the learner's
            reason = f"{type(error).__name__}: {checks.error_text(error)}"
            self.error = LabError(f"{self.name}'s listener failed: {reason}.")
            self.error.__cause__ = error
            self.ledger.record_notice(NoticeKind.LISTENER_FAILED, self.name, reason)

    def __dir__(self) -> list[str]:
        """Return the names for tab completion to offer. All other attributes still work."""
        controls = "crash cut kill pause resume speed stop"
        status = "buffered connections consuming current error in_progress paused state unacknowledged"
        setup = "ack ledger name prefetch queue queues settings"
        return f"{controls} {status} {setup}".split()


for _setting in fields(WorkerSettings):
    _getter = operator.attrgetter(f"settings.{_setting.name}")
    _setter = functools.partial(Worker._change, name=_setting.name)
    setattr(Worker, _setting.name, property(_getter, _setter, doc=_setting.metadata["explanation"]))
