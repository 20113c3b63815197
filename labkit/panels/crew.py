"""Keep the hands-on panel's workers running with the chosen settings.

RabbitMQ fixes a consumer's prefetch count and acknowledgement mode when it subscribes, so a worker has to restart to
get new ones. The workers don't reconnect on their own either: after an outage, the panel first checks what survived.
"""

import time
from collections.abc import Callable, Sequence

import pika

from labkit.clients.worker import Worker
from labkit.clients.worker_settings import Ack
from labkit.ledger import Ledger

SUBSCRIBE_TIMEOUT = 0.2  # seconds to wait for a worker, so that RabbitMQ serves the workers in order
EXIT_TIMEOUT = 1.0  # seconds for the thread of a worker that has been killed
RETRY_INTERVAL = 1.0  # seconds between two attempts of a worker that couldn't subscribe


class _CrewMember(Worker):
    """A worker that can unsubscribe first, so that it receives nothing more while it finishes its work."""

    is_retiring = False

    def unsubscribe(self) -> None:
        """Cancel the subscription, and keep processing the tasks that have already been delivered."""
        self.is_retiring = True
        self._link.call_in_loop(self._apply_controls)

    def _apply_controls(self) -> None:
        is_finishing = self.is_retiring or (self._stopping and self.current is not None)
        if is_finishing and self._intake is not None:
            self._intake.stop()
        super()._apply_controls()


class Crew:
    """At most one worker for each of the ``names``. Only one thread may change it, but any may read it.

    Attributes:
        wanted: The names of the workers that should be running.
    """

    def __init__(
        self,
        names: Sequence[str],
        queue: str,
        ledger: Ledger,
        parameters: Callable[[str], pika.ConnectionParameters],
        seconds_per_dot: float,
    ) -> None:
        self.names = names
        self.wanted: frozenset[str] = frozenset()
        self._queue = queue
        self._ledger = ledger
        self._parameters = parameters
        self._seconds_per_dot = seconds_per_dot
        self._settings: tuple[Ack, int | None] = ("manual", None)
        self._workers: dict[str, _CrewMember] = {}  # the latest one with each name
        self._started: dict[str, float] = {}  # monotonic

    def configure(self, ack: Ack, prefetch: int | None) -> None:
        """Choose the settings that ``tend`` gives every worker."""
        # RabbitMQ ignores the prefetch count of an auto-ack consumer.
        self._settings = (ack, prefetch if ack == "manual" else None)

    def add(self) -> str | None:
        """Let ``tend`` start another worker, and return its name, or None if all names are in use."""
        free = [name for name in self.names if name not in self.wanted]
        if not free:
            return None
        name = min(free, key=self._is_alive)
        self.wanted |= {name}
        return name

    def stop(self, name: str) -> None:
        """Ask a worker to finish its current task and disconnect."""
        self.wanted -= {name}
        if name in self._workers:
            self._workers[name].stop(timeout=None)

    def kill(self, name: str) -> None:
        """Drop a worker's connection in the middle of its work."""
        self.wanted -= {name}
        if name in self._workers:
            self._workers[name].crash()

    def close(self) -> None:
        """Kill all workers, and wait for their threads."""
        for name in self.names:
            if self._is_alive(name):
                self.kill(name)
        for worker in self._workers.values():
            worker.join(EXIT_TIMEOUT)

    def wait_for_disconnected(self, timeout: float) -> None:
        """Wait up to ``timeout`` seconds for each worker that is finishing a task although it has no connection."""
        for worker in self._workers.values():
            if not worker.consuming:
                worker.join(timeout)

    def tend(self, on_start: Callable[[], object]) -> None:
        """Restart the workers that have old settings, start the missing ones, and call ``on_start`` after each."""
        wanted = [name for name in self.names if name in self.wanted]
        for name in wanted:
            if self._is_alive(name) and self._is_outdated(name):
                self._retire(self._workers[name])
        for name in wanted:
            if not self._is_alive(name) and not self._has_just_failed(name):
                self._start(name)
                on_start()

    def _retire(self, worker: _CrewMember) -> None:
        is_idle = worker.current is None and not worker.buffered
        if worker.leaving:
            return
        # Stopping an auto-ack worker now would lose the tasks in its buffer.
        if worker.ack == "automatic" and not is_idle:
            worker.unsubscribe()
            return
        worker.stop(timeout=None)
        if is_idle:
            worker.join(SUBSCRIBE_TIMEOUT)

    def _start(self, name: str) -> None:
        ack, prefetch = self._settings
        worker = _CrewMember(
            self._parameters(name),
            self._queue,
            name=name,
            ledger=self._ledger,
            ack=ack,
            prefetch=prefetch,
            reconnect=False,
            seconds_per_dot=self._seconds_per_dot,
        )
        worker.start()
        self._workers[name] = worker
        self._started[name] = time.monotonic()
        worker.subscribed.wait(SUBSCRIBE_TIMEOUT)

    def _is_alive(self, name: str) -> bool:
        return name in self._workers and self._workers[name].is_alive()

    def _is_outdated(self, name: str) -> bool:
        worker = self._workers[name]
        return worker.is_retiring or (worker.ack, worker.prefetch) != self._settings

    def _has_just_failed(self, name: str) -> bool:
        worker = self._workers.get(name)
        if worker is None or worker.connections:
            return False
        return time.monotonic() - self._started[name] < RETRY_INTERVAL

    def statuses(self) -> dict[str, str]:
        """Return what the ledger can't know: which workers are "stopping", "restarting" or "reconnecting"."""
        statuses = {}
        for name, worker in self._workers.copy().items():
            if name not in self.wanted:
                if worker.is_alive() and worker.state != "crashed":
                    statuses[name] = "stopping"
            elif not (worker.leaving or worker.consuming) and (worker.connections or not worker.is_alive()):
                statuses[name] = "reconnecting"
            elif worker.leaving or self._is_outdated(name):
                statuses[name] = "restarting"
        return statuses
