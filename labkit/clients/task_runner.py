"""Do a worker's tasks: let each one take its time, and then run its handler. Nothing in here speaks AMQP."""

import asyncio
import functools
import threading
from collections import deque
from collections.abc import Callable, Mapping
from types import CoroutineType
from typing import NamedTuple

from labkit.base import checks
from labkit.clients.event_loop import PausableTimer
from labkit.clients.link import Callback, Link
from labkit.clients.messages import ReceivedMessage
from labkit.clients.planned_failures import PlannedFailures
from labkit.clients.slots import Slot, Slots
from labkit.clients.worker_settings import CrashWhen, WorkerSettings
from labkit.errors import TaskError
from labkit.ledger import Kind
from labkit.ledger.session import Session
from labkit.tasks import Task
from labkit.tasks.handlers import HANDLERS, Handler, perform

COUNT_DOTS = HANDLERS["dots"]  # it computes nothing


def awaited(result: object) -> object:
    """Return what a user's function returned. If that was an ``async def`` function, run it to its end first."""
    return asyncio.run(result) if isinstance(result, CoroutineType) else result


def _described(error: BaseException) -> str:
    """Return an error as the last line of a traceback has it. A TaskError's message says enough without its type."""
    message = checks.error_text(error)
    if isinstance(error, TaskError):
        return message
    return f"{type(error).__name__}: {message}" if message else type(error).__name__


class HandlerCall(NamedTuple):
    """What remains to be done once a task has taken its time."""

    task: Task
    handlers: Mapping[str, Handler]
    own_thread: bool


class TaskRunner:
    """Holds a worker's waiting and running tasks, and records when each one starts and finishes.

    A task's time is a timer in the link's event loop, so that heartbeats are answered. All callbacks run in that loop.

    Args:
        on_result: Called with a task and what its handler returned, just before ``on_done``.
        on_done: Called when a task has succeeded. The caller frees the slot.
        on_failure: Called when a task has failed. The caller frees the slot.
        on_planned_crash: Called instead of ``on_done`` in the task that ``settings.crash_in`` names.

    Attributes:
        waiting: The messages that have been delivered but not yet started, oldest first.
        settings: The worker's current settings.
        lock: Makes a step and its record atomic, so that both come before a crash or a pause, or not at all.
    """

    def __init__(
        self,
        link: Link,
        session: Session,
        settings: WorkerSettings,
        failures: PlannedFailures,
        *,
        on_result: Callable[[Task, object], None],
        on_done: Callable[[Slot], None],
        on_failure: Callable[[Slot, BaseException], None],
        on_planned_crash: Callback,
    ) -> None:
        self.waiting: deque[ReceivedMessage] = deque()
        self.slots = Slots(settings.concurrency)
        self.settings = settings
        self.paused = False
        self.crashed = False
        self.lock = threading.Lock()
        self._link = link
        self._session = session
        self._failures = failures
        self._on_result = on_result
        self._on_done = on_done
        self._on_failure = on_failure
        self._on_planned_crash = on_planned_crash
        self._tasks_started = 0

    # --- a task ------------------------------------------------------------------------------

    def start(self, message: ReceivedMessage) -> Slot | None:
        """Give a message a slot. If the worker has just paused or crashed, put it back and return None."""
        with self.lock:
            if self.crashed or self.paused:
                self.waiting.appendleft(message)
                return None
            self._tasks_started += 1
            slot = self.slots.take(message, self._tasks_started)
            self._session.started(message.task_id, message.tag)
            return slot

    def admit_empty_task(self) -> bool:
        """Count a task that needs no slot, or return False if it has to wait its turn. Hold ``lock`` for this."""
        number = self._tasks_started + 1
        if (
            self.slots.taken
            or self.waiting
            or self.paused
            or self.crashed
            or self._failures.is_used
            or number == self.settings.crash_in
        ):
            return False
        self._tasks_started = number
        return True

    def work(self, slot: Slot, seconds: float, call: HandlerCall | None = None) -> None:
        """Let ``seconds`` pass at the worker's speed, run the handler if there is one, and report the outcome."""
        if self._crashes_in(slot, "middle"):
            seconds /= 2
        if seconds:
            self._set_timer(seconds, self.settings.speed, slot, call)
        else:
            self._time_is_up(slot, call)

    def fail(self, slot: Slot, error: BaseException) -> None:
        """Record that a task has failed, and report it."""
        with self.lock:
            slot.handler_running = False
            if self.crashed:
                return
            self._session.failed(slot.delivery.task_id, slot.delivery.tag, _described(error))
        self._on_failure(slot, error)

    def _set_timer(self, seconds: float, speed: float, slot: Slot, call: HandlerCall | None) -> None:
        assert self._link.loop is not None  # this is called in the loop
        slot.timer = PausableTimer(self._link.loop, seconds, speed, lambda: self._time_is_up(slot, call))

    def _time_is_up(self, slot: Slot, call: HandlerCall | None) -> None:
        slot.timer = None
        if self._crashes_in(slot, "middle"):
            self._on_planned_crash()
            return
        link = self._link
        may_block = call is not None and call.handlers.get(call.task.kind) is not COUNT_DOTS
        if may_block and not link.is_closed and link.has_unsent_data:
            # Earlier acknowledgements have to be sent before a handler blocks the loop.
            link.call_when_sent(lambda: self._time_is_up(slot, call))
            return
        with self.lock:
            if self.crashed:
                return
            if self.paused:
                self._set_timer(0.0, 0.0, slot, call)
                return
            failure = self._failures.error_for(slot.delivery.task_id) if self._failures.is_used else None
            if failure is None:
                slot.handler_running = call is not None
                if call is None:
                    self._session.finished(slot.delivery.task_id, slot.delivery.tag)
        if failure is not None:
            self.fail(slot, failure)
        elif call is None:
            self._succeed(slot)
        elif call.own_thread or (may_block and self.slots.count > 1):
            threading.Thread(
                target=lambda: link.call_in_loop(self._run_handler(slot, call)),
                name=f"{threading.current_thread().name} computes",
                daemon=True,
            ).start()
        elif may_block:
            # Serve the connection first: heartbeats are due, and it may have been lost.
            link.call_later(self._run_handler(slot, call))
        else:
            self._run_handler(slot, call)()

    def _run_handler(self, slot: Slot, call: HandlerCall) -> Callback:
        """Run the handler in this thread, and return what the loop has to do afterward."""
        try:
            result = awaited(perform(call.task, call.handlers))
        except BaseException as error:  # handlers are the learner's, and may raise SystemExit
            return functools.partial(self.fail, slot, error)
        with self.lock:
            slot.handler_running = False
            if not self.crashed:
                self._session.finished(slot.delivery.task_id, slot.delivery.tag)
        return functools.partial(self._handler_returned, slot, call.task, result)

    def _handler_returned(self, slot: Slot, task: Task, result: object) -> None:
        if not self.crashed:
            self._on_result(task, result)
            self._succeed(slot)

    def _succeed(self, slot: Slot) -> None:
        if self._crashes_in(slot, "after"):
            self._on_planned_crash()
        else:
            self._on_done(slot)

    def _crashes_in(self, slot: Slot, when: CrashWhen) -> bool:
        return slot.number == self.settings.crash_in and self.settings.crash_when == when

    # --- all tasks ---------------------------------------------------------------------------

    def pause(self) -> None:
        """Let no task start or finish. Running timers stop at the next ``apply_speed``."""
        with self.lock:
            self.paused = True
            self._session.paused()

    def resume(self) -> None:
        """Undo ``pause``."""
        with self.lock:
            self.paused = False
            self._session.resumed()

    def apply_speed(self) -> None:
        """Adjust the running timers after a pause or a change of speed."""
        self.slots.run_at(0.0 if self.paused else self.settings.speed)

    def crash(self, *, interrupt_handlers: bool, note: str | None = None) -> bool:
        """Record a crash, and nothing after it. Return False if it has to wait for a running handler."""
        with self.lock:
            if self.slots.any_handler_running() and not interrupt_handlers:
                return False
            self.crashed = True
            self._session.ended(Kind.CRASHED, note)
            return True

    def clear(self) -> None:
        """Forget the tasks of a connection that has closed."""
        self.waiting.clear()
        self.slots.taken.clear()
