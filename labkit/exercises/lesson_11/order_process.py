"""Run a learner's ``do`` in a process of its own, which the checker can pause between two calls and kill."""

import json
import select
import socket
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from labkit.base import package_files
from labkit.base.ports import LOOPBACK
from labkit.exercises.shared.exercise import CheckError, Wrong, expect
from labkit.programs.program import Program
from labkit.programs.program_environment import plain_environment
from labkit.tasks import Task

ORDER_TIMEOUT = 20.0  # seconds that an order may take; it takes a few hundredths of a second
START_TIMEOUT = 60.0  # seconds until the process must have connected, also on a busy machine
EXIT_TIMEOUT = 1.0  # seconds for the last output of a process that has disconnected
PROGRAM = Path(__file__).with_name("stepping_program.py")


class Pause(NamedTuple):
    """A point at which ``do`` is waiting for the checker.

    Attributes:
        before: What comes next: an SQL "statement", an "email" or another "call".
        place: Where that is in the learner's file, such as "at line 12".
    """

    before: str
    place: str


class OrderProcess:
    """A worker process that gets its orders from the checker.

    Attributes:
        error: The error that the last order raised, or an empty string.
    """

    def __init__(self, file: Path, imports: Path, smtp_port: int, lock_timeout: float | None = None) -> None:
        """Start the process in the folder of ``file``.

        Args:
            file: The copy of the learner's program.
            imports: The folder with other modules that the program may import.
            smtp_port: The port of the mail server.
            lock_timeout: The longest time that SQLite may wait for a lock, in seconds.
        """
        self.error = ""
        self._deadline = 0.0
        limit = "" if lock_timeout is None else str(lock_timeout)
        source = package_files.read_text(PROGRAM)
        script = file.parent.with_name(PROGRAM.name)
        script.write_text(source, encoding="utf-8")
        with socket.create_server((LOOPBACK, 0)) as server:
            port = str(server.getsockname()[1])
            command = [sys.executable, str(script), port, str(file), str(imports), limit]
            self._program = Program("worker", command, {**plain_environment(), "SMTP_PORT": str(smtp_port)})
            server.settimeout(START_TIMEOUT)
            try:
                self._socket, _ = server.accept()
            except TimeoutError as error:
                self._program.kill()
                raise CheckError(
                    "The checker's worker didn't start, so your answer hasn't been graded.",
                    do="Run the cell again.",
                ) from error
        self._reports = self._socket.makefile("rb")

    def begin(self, order: Task, *, stepping: bool = False) -> None:
        """Start an order, and return immediately."""
        self._deadline = time.monotonic() + ORDER_TIMEOUT
        self._send({"order_id": order.id, "order": json.loads(order.body), "stepping": stepping})

    def steps(self, order: Task) -> Iterator[Pause]:
        """Start an order, and yield each of its pauses. The process stays paused until the next one is requested."""
        self.begin(order, stepping=True)
        while pause := self._receive():
            paused_at = time.monotonic()
            yield pause
            self._deadline += time.monotonic() - paused_at
            self._send("continue")

    def ends_within(self, seconds: float) -> bool:
        """Return True if the order that was started with ``begin`` ends within this time."""
        readable, _, _ = select.select([self._socket], [], [], seconds)
        return bool(readable)

    def finish(self) -> str:
        """Wait for the order that was started with ``begin``, and return its error or an empty string."""
        self._receive()
        return self.error

    def process(self, order: Task) -> str:
        """Process an order, and return its error or an empty string."""
        self.begin(order)
        return self.finish()

    def kill(self) -> None:
        """Kill the process with SIGKILL, so that none of its ``except`` or ``finally`` blocks run."""
        self._program.kill()
        self._reports.close()
        self._socket.close()

    def _send(self, message: object) -> None:
        try:
            self._socket.sendall(json.dumps(message).encode() + b"\n")
        except ConnectionError:
            raise self._exited() from None

    def _receive(self) -> Pause | None:
        """Return the next pause, or None once the order has ended. Raises Wrong if the process is stuck or gone."""
        remaining = self._deadline - time.monotonic()
        expect(
            remaining > 0 and self.ends_within(remaining),
            f"An order still hadn't finished or failed after {ORDER_TIMEOUT:g} seconds. Is your code stuck?",
        )
        try:
            line = self._reports.readline()
        except ConnectionError:
            line = b""
        if not line:
            raise self._exited()
        kind, detail = json.loads(line)
        if kind in ("finished", "failed"):
            self.error = detail
            return None
        return Pause(kind, detail)

    def _exited(self) -> Wrong:
        self._program.close(EXIT_TIMEOUT)
        return Wrong(
            "Your code made the worker's process exit, but do() has to return or raise an exception."
            f" The last output was: {self._program.last_lines(1)}"
        )
