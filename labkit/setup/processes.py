"""Start processes that outlive this one, and find, freeze and end them later by what is stored of them."""

from __future__ import annotations

import subprocess
import sys
import time
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import IO, Any

import psutil

from labkit.log import ignoring
from labkit.setup.ports import port_open

CREATE_TIME_SLACK = 2.0  # seconds by which a process's start may be reported differently later
START_TIME_SLACK = 0.02  # seconds: rounding
FREEZE_TIMEOUT = 5.0  # seconds until a process must have stopped
_children: list[subprocess.Popen[bytes]] = []  # an ended child stays a zombie until its exit status is read


def spawn(
    command: list[str],
    *,
    environment: dict[str, str],
    directory: Path,
    output: IO[bytes] | int = subprocess.DEVNULL,
) -> subprocess.Popen[bytes]:
    """Start a process that outlives this one and gets none of its signals (closed terminal, Ctrl-C)."""
    flags = 0
    if sys.platform == "win32":
        flags = subprocess.DETACHED_PROCESS | subprocess.CREATE_NEW_PROCESS_GROUP
    child = subprocess.Popen(
        command,
        env=environment,
        cwd=directory,
        stdin=subprocess.DEVNULL,
        stdout=output,
        stderr=subprocess.STDOUT,
        creationflags=flags,
        start_new_session=sys.platform != "win32",
    )
    _children.append(child)
    return child


def listens(process: psutil.Process, port: int) -> bool:
    """Return True if this process or a child listens on ``port``: on Windows, scripts run RabbitMQ as a child."""
    if not port_open(port):  # much cheaper than to look through all connections of the machine
        return False
    with ignoring(psutil.Error):
        return port in _ports(process) or any(
            port in _ports(child) for child in process.children(recursive=True)
        )
    return False


def _ports(process: psutil.Process) -> set[int]:
    """Return the ports on which this process itself listens."""
    with ignoring(psutil.Error):
        entries = process.net_connections(kind="inet")
        return {entry.laddr.port for entry in entries if entry.status == psutil.CONN_LISTEN}
    return set()


def wait_listening(child: subprocess.Popen[bytes], port: int, *, timeout: float) -> bool:
    """Wait until ``child`` listens on ``port``. After ``timeout`` seconds, kill it and return False."""
    deadline = time.monotonic() + timeout
    with ignoring(psutil.Error):
        process = psutil.Process(child.pid)
        while child.poll() is None and time.monotonic() < deadline:
            if listens(process, port):
                return True
            time.sleep(0.01)
    if child.poll() is None:
        child.kill()
    return False


def start_time(process: psutil.Process) -> float:
    """Return when it started, in seconds on a clock that is never set.

    Linux only counts the seconds from its own start to that of a process: when the computer's clock is set, as after
    the sleep of a virtual machine, ``create_time()`` of every process changes.
    """
    since_boot = psutil.boot_time() if sys.platform == "linux" else 0.0
    return process.create_time() - since_boot


def identity(pid: int) -> dict[str, float]:
    """Return process ID and start time, for JSON: a later process with the same ID has another start time."""
    try:
        process = psutil.Process(pid)
        return {"pid": pid, "created": process.create_time(), "started": start_time(process)}
    except psutil.Error:
        return {"pid": pid, "created": 0.0}


def alive(known: Mapping[str, Any] | None) -> psutil.Process | None:
    """Return the process that ``identity()`` described; None if it has ended, also if its ID was reused."""
    _children[:] = [child for child in _children if child.poll() is None]
    if not known:
        return None
    try:
        process = psutil.Process(known["pid"])
        same = abs(process.create_time() - known["created"]) < CREATE_TIME_SLACK or (
            "started" in known and abs(start_time(process) - known["started"]) < START_TIME_SLACK
        )
        return process if same and process.status() != psutil.STATUS_ZOMBIE else None
    except psutil.Error:
        return None


def frozen(process: psutil.Process) -> bool:
    """Return True if it is stopped by SIGSTOP."""
    try:
        return bool(process.status() == psutil.STATUS_STOPPED)
    except psutil.Error:
        return False


def freeze(process: psutil.Process) -> None:
    """Send SIGSTOP, and return when the process has stopped."""
    process.suspend()
    deadline = time.monotonic() + FREEZE_TIMEOUT
    while not frozen(process) and time.monotonic() < deadline:
        time.sleep(0.001)


def end(process: psutil.Process, timeout: float) -> None:
    """Send SIGTERM, and wait until the process has ended, but no longer than ``timeout`` seconds."""
    with ignoring(psutil.Error):
        process.terminate()
        deadline = time.monotonic() + timeout
        # psutil's own wait() goes on until the parent has asked for the exit status of a process that has ended.
        while (
            process.is_running() and process.status() != psutil.STATUS_ZOMBIE and time.monotonic() < deadline
        ):
            time.sleep(0.01)


def kill(process: psutil.Process) -> None:
    """Kill a process and its children (on Windows the work may be done by a child)."""
    with ignoring(psutil.Error):
        family = [process, *process.children(recursive=True)]
        for member in family:
            with ignoring(psutil.Error):
                member.kill()


def with_environment(names: tuple[str, ...], variable: str, value: str) -> Iterator[psutil.Process]:
    """Yield the processes with ``variable=value`` in their environment whose name begins with one of ``names``."""
    for process in psutil.process_iter():
        with ignoring(psutil.Error):
            if process.name().startswith(names) and process.environ().get(variable) == value:
                yield process
