"""A worker: a consumer in a thread of its own that can be paused, slowed down, stopped and crashed."""

from __future__ import annotations

import threading
from collections.abc import Callable, Mapping, Sequence
from enum import Enum
from typing import Any

import pika

from labkit.base import checks
from labkit.base.waiting import becomes_true
from labkit.clients.reconnecting_client import SEND_POLL_INTERVAL
from labkit.clients.retries import Retries
from labkit.clients.task_runner import TaskRunner
from labkit.clients.worker_listener import Listener, OnEvent
from labkit.clients.worker_settings import NO_QUEUE_SETTINGS, Ack, AckWhen, CrashWhen, OnError, WorkerSettings
from labkit.errors import LabError
from labkit.ledger import Kind, Ledger
from labkit.ledger.lab_actions import Action
from labkit.tasks.handlers import HANDLERS, Handler

HANDLER_GRACE = 0.04  # seconds that a crash waits for a running handler
LAST_ACKS_TIMEOUT = 1.0  # seconds in which a crashing worker's acknowledgements have to be sent


class State(str, Enum):
    """What a worker is doing at the moment."""

    CONNECTING = "connecting"
    IDLE = "idle"
    WORKING = "working"
    PAUSED = "paused"
    RECONNECTING = "reconnecting"
    CRASHED = "crashed"
    STOPPED = "stopped"

    __str__ = str.__str__


@checks.known_settings()
class Worker(TaskRunner):
    """A consumer that processes tasks in its own thread, and records what it does in a ledger.

    It processes one task at a time, or up to ``concurrency`` tasks if it has a pool.

    You normally get workers from ``Lab.workers``. If you create one yourself, call ``start`` to run it. The arguments
    that aren't listed here are described under ``WorkerSettings``.

    Args:
        parameters: Where to connect.
        queue: The queue to consume from, or a list of queues. The worker has one consumer per queue, and the prefetch
            limit applies to each consumer separately.
        name: The worker's name.
        ledger: Where to record what the worker does. By default, the worker gets a new ledger.
        listener: A ``Listener`` to notify, in the worker's thread, as tasks start, finish and fail.
        on_event: A function to call instead of a listener, with the name of each event and its details.

    Attributes:
        error: Why the worker isn't connected or has given up, or None if all is well.
        connections: How many times the worker has connected so far.

    Raises:
        UsageError: A setting is invalid or misspelled.
    """

    def __init__(
        self,
        parameters: pika.connection.Parameters,
        queue: str | Sequence[str],
        *,
        name: str,
        ledger: Ledger | None = None,
        listener: Listener | None = None,
        on_event: Callable[[str, object], None] | None = None,
        prefetch: int | None = None,
        ack: Ack = "manual",
        ack_when: AckWhen = "after",
        on_error: OnError = "reject",
        own_thread: bool = False,
        reconnect: bool = True,
        concurrency: int = 1,
        speed: float = 1.0,
        priority: int | None = None,
        queue_settings: Mapping[str, Mapping[str, Any]] = NO_QUEUE_SETTINGS,
        seconds_per_dot: float = 0.1,
        handlers: Mapping[str, Handler] = HANDLERS,
        retries: Retries | None = None,
        dead_letters: bool = False,
        dead_letter_queue: str | None = None,
        poll_interval: float | None = None,
        crash_in: int | None = None,
        crash_when: CrashWhen = "middle",
    ) -> None:
        if on_event is not None:
            listener = OnEvent(on_event)
        if listener is not None and not isinstance(listener, Listener):
            raise checks.refused("listener", listener, "Use a labkit.clients.worker_listener.Listener.")
        settings = WorkerSettings(
            prefetch=prefetch,
            ack=ack,
            ack_when=ack_when,
            on_error=on_error,
            own_thread=own_thread,
            reconnect=reconnect,
            concurrency=concurrency,
            speed=speed,
            priority=priority,
            queue_settings=queue_settings,
            seconds_per_dot=seconds_per_dot,
            handlers=handlers,
            retries=retries,
            dead_letters=dead_letters,
            dead_letter_queue=dead_letter_queue,
            poll_interval=poll_interval,
            crash_in=crash_in,
            crash_when=crash_when,
        )
        super().__init__(parameters, queue, name=name, ledger=ledger, settings=settings, listener=listener)
        self._stopped = False  # its thread has ended, without a crash

    def __dir__(self) -> list[str]:
        """Return the names for tab completion to offer. All other attributes still work."""
        controls = "crash cut kill pause resume speed stop"
        status = "buffered connections consuming current error in_progress paused state unacknowledged"
        setup = "ack ledger name prefetch queue queues settings"
        return f"{controls} {status} {setup}".split()

    # --- what it does now --------------------------------------------------------------------

    @property
    def state(self) -> State:
        """What the worker is doing at the moment."""
        if self._crashed:
            return State.CRASHED
        if self._stopped:
            return State.STOPPED
        if not self._consuming and self.current is None:
            return State.RECONNECTING if self.connections else State.CONNECTING
        if self._paused:
            return State.PAUSED
        return State.IDLE if self.current is None else State.WORKING

    @property
    def paused(self) -> bool:
        """Whether the worker is paused."""
        return self._paused

    @property
    def unacknowledged(self) -> int:
        """The number of deliveries that the worker has yet to acknowledge."""
        if self.ack == "automatic":
            return 0
        if self.ack == "manual" and self.ack_when == "before":
            return len(self._buffer)
        return len(self._buffer) + len(self.in_progress)

    # --- controls, for any thread ------------------------------------------------------------

    @property
    def speed(self) -> float:
        """How fast the worker is. At 2.0, a task takes half the time. You can change this while it is running."""
        return self._speed

    @speed.setter
    def speed(self, speed: float) -> None:
        self._speed = checks.number("speed", speed, above=0)
        self._call_in_loop(self._apply_controls)

    def pause(self) -> None:
        """Pause the worker. It stays connected, answers heartbeats and keeps receiving deliveries.

        No task starts or finishes until you call ``resume``, except for a task whose handler is already running. A
        polling worker stops polling.
        """
        self._set_paused(True)

    def resume(self) -> None:
        """Resume work after ``pause``."""
        self._set_paused(False)

    def _set_paused(self, paused: bool) -> None:
        with self._state_lock:
            self._paused = paused
            self._session.paused() if paused else self._session.resumed()
        self._call_in_loop(self._apply_controls)

    def _apply_controls(self) -> None:
        self._slots.run_at(0.0 if self._paused else self._speed)
        self._start_next()

    def stop(self, timeout: float | None = 10) -> None:
        """Ask the worker to finish its tasks in progress and disconnect, leaving its other deliveries unacknowledged.

        A paused worker is resumed so that it can finish.

        Args:
            timeout: How long to wait, in seconds. Pass None to return immediately.

        Raises:
            WaitTimeoutError: A task didn't finish in time.
        """
        if not self.leaving:
            self.ledger.record_action(Action.STOP, self._label)
        self._stopping = True
        if self._paused:
            self.resume()
        super().stop(timeout)

    def crash(self) -> None:
        """Simulate a crash by dropping the worker's TCP connection in the middle of its work.

        A handler that is already running can't be stopped, but anything it does after the first 40 ms isn't recorded.
        RabbitMQ may drop an acknowledgement that was sent just before the crash, and then redeliver that task.
        """
        in_own_thread = threading.current_thread() is self  # nothing finishes while it waits here
        if not in_own_thread:
            self.ledger.record_action(Action.KILL, self._label)
        if in_own_thread or not becomes_true(self._mark_crashed, HANDLER_GRACE, poll=HANDLER_GRACE / 40):
            self._mark_crashed(force=True)
        self._cut_after_last_acks()

    def kill(self) -> None:
        """Kill the worker in the middle of its work, as ``Program.kill`` does. This is the same as ``crash``."""
        self.crash()

    def _mark_crashed(self, force: bool = False) -> bool:
        """Mark the worker as crashed. Return False if a handler is running and ``force`` is not set."""
        with self._state_lock:
            if self._slots.any_handler_running() and not force:
                return False
            self._crashed = True
            self._reconnect_now.set()
            self._session.closed(Kind.CRASHED)
            self._return_nameless()
            return True

    def _cut_after_last_acks(self) -> None:
        """Break the connection once all acknowledgements are sent that the ledger has recorded."""
        # A single worker's handler blocks the loop, and everything was sent before it began.
        if self.concurrency == 1 and self._slots.any_handler_running():
            self.cut()
            self._call_in_loop(self._stop_loop)
            return
        broken = threading.Event()

        def break_now() -> None:
            self.cut()
            broken.set()
            self._stop_loop()

        self._call_in_loop(lambda: self._call_when_sent(break_now))
        if threading.current_thread() is not self:
            becomes_true(
                lambda: self._socket is None or broken.is_set(), LAST_ACKS_TIMEOUT, poll=SEND_POLL_INTERVAL
            )
            if not broken.is_set():  # the broker does not read
                self.cut()

    # --- called by the client ----------------------------------------------------------------

    def _handle_disconnect(self, error: LabError) -> bool:
        super()._handle_disconnect(error)
        if not self.leaving and self.reconnect:
            self._notify("reconnecting", error)
        return True

    def _before_thread_ends(self) -> None:
        self._forget_deliveries()
        with self._state_lock:
            if self._unexpected_error is not None and not self._crashed:
                self._crashed = True
                self._session.closed(Kind.CRASHED, checks.error_text(self._unexpected_error))
            if not self._crashed:
                self._session.closed(Kind.STOPPED)
            self._stopped = True
