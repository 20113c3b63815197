"""A worker: a consumer in a thread of its own that can be paused, slowed down, stopped and crashed."""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from enum import Enum
from typing import Any

import pika

from labkit import checks
from labkit.clients.reconnecting_client import SEND_POLL_INTERVAL
from labkit.clients.task_runner import TaskRunner
from labkit.clients.worker_listener import Listener, OnEvent
from labkit.clients.worker_settings import WorkerSettings, takes_settings
from labkit.errors import LabError
from labkit.ledger import Kind, Ledger
from labkit.waiting import becomes_true

HANDLER_GRACE = 0.04  # seconds that a crash waits for a running handler
LAST_ACKS_TIMEOUT = 1.0  # seconds in which a crashing worker's acknowledgements have to be sent


class State(str, Enum):
    """What a worker does at this moment."""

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
    """Consumes from ``queue``, does the tasks one after the other, and records that in the ``ledger``.

    ``parameters``      where to connect (its connection name becomes the worker's name)
    ``queue``           a name, or several: then it has a consumer for each, and the prefetch applies to each
    ``listener``        notified of what it does, in this thread; ``on_event`` is the earlier form of it
    ``settings``        see ``WorkerSettings``; UsageError for one that makes no sense
    """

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
        **settings: Any,
    ) -> None:
        if on_event is not None:
            listener = OnEvent(on_event)
        if listener is not None and not isinstance(listener, Listener):
            raise checks.refused("listener", listener, "Use a labkit.clients.worker_listener.Listener.")
        checked = WorkerSettings(**settings)
        super().__init__(parameters, queue, name=name, ledger=ledger, settings=checked, listener=listener)
        self._stopped = False  # its thread has ended, without a crash

    # --- what it does now --------------------------------------------------------------------

    @property
    def state(self) -> State:
        """What the worker does now."""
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
        """True while it is paused."""
        return self._paused

    @property
    def unacknowledged(self) -> int:
        """The number of deliveries that it still has to acknowledge."""
        return 0 if self.ack == "automatic" else len(self._buffer) + (self.current is not None)

    # --- controls, for any thread ------------------------------------------------------------

    @property
    def speed(self) -> float:
        """The speed of its work; 2.0 does a task in half the time."""
        return self._speed

    @speed.setter
    def speed(self, speed: float) -> None:
        self._speed = checks.number("speed", speed, above=0)
        self._call_in_loop(self._apply_controls)

    def pause(self) -> None:
        """Pause its work. It stays connected, answers heartbeats and receives tasks as before.

        No task starts or ends until ``resume()``, except one whose handler is running. A polling worker stops polling.
        """
        self._set_paused(True)

    def resume(self) -> None:
        """Continue after ``pause()``."""
        self._set_paused(False)

    def _set_paused(self, paused: bool) -> None:
        with self._state_lock:
            self._paused = paused
            self._session.paused() if paused else self._session.resumed()
        self._call_in_loop(self._apply_controls)

    def _apply_controls(self) -> None:
        if self._timer is not None:
            self._timer.run_at(0.0 if self._paused else self._speed)
        else:
            self._start_next()

    def stop(self, timeout: float | None = 10) -> None:
        """Ask it to finish its task and disconnect; its other deliveries stay unacknowledged.

        A paused worker resumes for that. Waits up to ``timeout`` seconds (None: returns immediately), and raises
        WaitTimeoutError if the task takes longer.
        """
        self._stopping = True
        if self._paused:
            self.resume()
        super().stop(timeout)

    def crash(self) -> None:
        """Break its TCP connection in the middle of its work, without closing it.

        A running handler cannot be stopped: what it does after 40 ms is not recorded. RabbitMQ may drop an
        acknowledgement that was sent a moment before, and redeliver that task.
        """
        in_own_thread = threading.current_thread() is self  # nothing finishes while it waits here
        if in_own_thread or not becomes_true(self._mark_crashed, HANDLER_GRACE, poll=HANDLER_GRACE / 40):
            self._mark_crashed(force=True)
        self._cut_after_last_acks()

    def _mark_crashed(self, force: bool = False) -> bool:
        """Mark the worker as crashed. Return False if a handler is running and ``force`` is not set."""
        with self._state_lock:
            if self._handler_running and not force:
                return False
            self._crashed = True
            self._reconnect_now.set()
            self._session.closed(Kind.CRASHED)
            self._return_nameless()
            return True

    def _cut_after_last_acks(self) -> None:
        """Break the connection once all acknowledgements are sent that the ledger has recorded."""
        if self._handler_running:  # it blocks the loop; everything was sent before it began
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
