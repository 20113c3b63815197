"""A worker's own metrics for Prometheus. The broker cannot know them: it sees only deliveries and acknowledgements."""

import time
from collections.abc import Callable
from typing import Any

from prometheus_client import CollectorRegistry, Counter, Gauge, start_http_server

from labkit.clients.worker_listener import Listener
from labkit.errors import LabError, PortTakenError
from labkit.tasks import Task

LOOPBACK = "127.0.0.1"  # not the network: the page has no password


class WorkerMetrics(Listener):
    """Counts what the worker does, and passes every call on to ``listener``.

    ``held()`` returns the number of tasks that it holds now, and ``concurrency`` is its number of slots.
    https://prometheus.io/docs/practices/naming has the rules for the names.
    """

    def __init__(
        self, name: str, queue: str, listener: Listener, held: Callable[[], int], concurrency: int = 1
    ) -> None:
        self._listener = listener
        self._concurrency = concurrency
        self._running: list[tuple[bytes, float]] = []  # the body of each task in progress, and when it began
        self.registry = CollectorRegistry()

        def labelled(kind: Any, metric: str, what: str) -> Any:
            return kind(metric, what, ["worker", "queue"], registry=self.registry).labels(name, queue)

        self._done = labelled(Counter, "worker_tasks_done", "Tasks completed.")
        self._failed = labelled(Counter, "worker_tasks_failed", "Failed attempts.")
        self._busy = labelled(Counter, "worker_busy_seconds", "Time spent processing tasks, in seconds.")
        unacknowledged = labelled(
            Gauge, "worker_tasks_unacknowledged", "Tasks received but not yet acknowledged."
        )
        unacknowledged.set_function(held)

    def serve(self, port: int) -> None:
        """Serve the metrics on loopback at this port, in a thread, until Python ends. PortTakenError if it is taken."""
        try:
            start_http_server(port, LOOPBACK, self.registry)
        except OSError as error:
            raise PortTakenError(
                f"Can't listen on port {port}: {error.strerror}.",
                do="Choose another port with --metrics-port.",
            ) from error

    def received(self, task: Task, redelivered: bool) -> None:
        # A task that has failed may be reported later, when its message is in another queue.
        if self._concurrency == 1 and self._running:
            self._stop_clock(0)
        self._running.append((task.body, time.perf_counter()))
        self._listener.received(task, redelivered)

    def done(self, task: Task, result: object) -> None:
        self._end(self._done, task.body)
        self._listener.done(task, result)

    def failed(self, message: bytes, error: BaseException, verdict: str) -> None:
        self._end(self._failed, message)
        self._listener.failed(message, error, verdict)

    def reconnecting(self, error: LabError) -> None:
        self._running.clear()
        self._listener.reconnecting(error)

    def _end(self, counter: Counter, body: bytes) -> None:
        counter.inc()
        for position, (running, _) in enumerate(self._running):
            if running is body:  # another task may have the same text
                self._stop_clock(position)
                return

    def _stop_clock(self, position: int) -> None:
        _, begun = self._running.pop(position)
        self._busy.inc(time.perf_counter() - begun)
