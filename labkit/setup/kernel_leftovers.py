"""Stop the programs and private nodes that have outlived the kernels that started them.

A kernel normally cleans up after itself, but not if it crashes or has to be killed. Its processes have lost their
parent by then, so they're recognized by the environment that they inherited.
"""

import contextlib
import os
import secrets
import time
from collections.abc import Iterator

import psutil

from labkit.base import processes
from labkit.base.log import ignoring
from labkit.errors import SetupError

MARK = "LABKIT_KERNELS"
# Jupyter sets this for a kernel but not for a terminal, where people start editors and browsers that aren't ours.
KERNEL = "JPY_PARENT_PID"
DATABASE = "RABBITMQ_MNESIA_BASE"  # all processes of a private broker have the same value
NODE_TIMEOUT = 15.0  # seconds for a node to shut down gracefully
KILL_TIMEOUT = 10.0  # seconds for a killed process to exit
POLL_INTERVAL = 0.05  # seconds


class KernelLeftovers:
    """Whatever is started by the kernels that have ``variables`` in their environment."""

    def __init__(self) -> None:
        self.variables = {MARK: secrets.token_hex(8)}
        self._spared: set[str] | None = None  # the databases of the brokers to leave alone; None for all

    def include_new_brokers(self) -> None:
        """Make ``stop`` cover private brokers too, except for those that are running now."""
        self._spared = {variables[DATABASE] for _, variables in _environments() if DATABASE in variables}

    def stop(self) -> None:
        """Kill the kernels and their programs, and then stop their nodes. Raises SetupError if any process survives."""
        self._kill(nodes=False)
        nodes = self._find(nodes=True)
        for process in nodes:
            with ignoring(psutil.Error):
                # Erlang stops its own helper processes, and crashes if they exit first.
                if process.parent() not in nodes:
                    processes.resume(process)
                    process.terminate()
        deadline = time.monotonic() + NODE_TIMEOUT
        while any(map(processes.running, nodes)) and time.monotonic() < deadline:
            time.sleep(POLL_INTERVAL)
        self._kill(nodes=True)

    def _kill(self, *, nodes: bool) -> None:
        deadline = time.monotonic() + KILL_TIMEOUT
        # Search again each time, because a process can start another one just before it's killed.
        while remaining := self._find(nodes=nodes):
            if time.monotonic() > deadline:
                raise SetupError(
                    f"Process {remaining[0].pid}, which a notebook started, couldn't be stopped.",
                    do="Stop it with your system's task manager.",
                )
            for process in remaining:
                with ignoring(psutil.Error):
                    process.kill()
            time.sleep(POLL_INTERVAL)

    def _find(self, *, nodes: bool) -> list[psutil.Process]:
        """Return either the processes of the private nodes, or all the others."""
        found = []
        for process, variables in _environments():
            if variables.get(MARK) != self.variables[MARK] or KERNEL not in variables:
                continue
            database = variables.get(DATABASE)
            if nodes:
                if database and self._spared is not None and database not in self._spared:
                    found.append(process)
            elif not database:
                found.append(process)
        return found


@contextlib.contextmanager
def stopping_leftovers() -> Iterator[None]:
    """At the end of the block, stop everything that is left of the kernels that this process has started in it."""
    leftovers = KernelLeftovers()
    leftovers.include_new_brokers()
    os.environ.update(leftovers.variables)
    try:
        yield
    finally:
        del os.environ[MARK]
        leftovers.stop()


def _environments() -> Iterator[tuple[psutil.Process, dict[str, str]]]:
    """Yield every running process that this user may inspect, with its environment."""
    for process in psutil.process_iter():
        with ignoring(*processes.INSPECTION_ERRORS):
            if processes.running(process):
                yield process, process.environ()
