"""Start processes that outlive this one, and find, freeze and end them later by what is stored of them."""

import json
import subprocess
import sys
import time
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import IO, Any

import psutil

from labkit.base import launcher
from labkit.base.batch_files import popen_command
from labkit.base.log import ignoring
from labkit.base.open_files import raise_file_limit
from labkit.base.ports import port_open

CREATE_TIME_SLACK = 2.0  # seconds by which a process's start may be reported differently later
START_TIME_SLACK = 0.02  # seconds: rounding
FREEZE_TIMEOUT = 5.0  # seconds until a process must have stopped
LAUNCHD = 1  # the ID of the first process on macOS
#: What psutil can raise when asked about another process. Windows and macOS report some protected processes with a
#: plain OSError, and on macOS, ``cmdline()`` and ``environ()`` can also fail with a SystemError.
INSPECTION_ERRORS = (psutil.Error, OSError, SystemError)

if sys.platform == "win32":
    NO_WINDOW = subprocess.CREATE_NO_WINDOW
else:
    NO_WINDOW = 0


def spawn(
    command: list[str],
    *,
    environment: dict[str, str],
    directory: Path,
    output: IO[bytes] | int = subprocess.DEVNULL,
) -> dict[str, float]:
    """Start a process that outlives this one and isn't its descendant, and return its ``identity()``.

    Raises OSError if it can't be started.
    """
    # The process inherits the limit, and a broker needs a file for every connection.
    raise_file_limit()
    request = {"command": popen_command(command), "environment": environment, "directory": str(directory)}
    with subprocess.Popen(
        [sys.executable, "-I", "-S", launcher.__file__],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=output,
        text=True,
        creationflags=NO_WINDOW,
        start_new_session=True,
    ) as script:
        assert script.stdin is not None and script.stdout is not None
        print(json.dumps(request), file=script.stdin, flush=True)
        reply = json.loads(script.stdout.readline() or "{}")
        if "pid" not in reply:
            raise OSError(reply.get("error", f"the launcher of {command[0]} exited without responding"))
        started = identity(reply["pid"])
        print(file=script.stdin, flush=True)
    return started


def run(
    command: list[str], *, environment: dict[str, str], directory: Path, stdin: str = "", timeout: float
) -> subprocess.CompletedProcess[str]:
    """Run a command without a window, and return its exit status and output.

    Raises OSError if it can't be started, and subprocess.TimeoutExpired after ``timeout`` seconds. Unlike
    ``subprocess.run``, this also kills the command's children then. On Windows they would keep it waiting.
    """
    with subprocess.Popen(
        popen_command(command),
        env=environment,
        cwd=directory,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        encoding="utf-8",
        errors="replace",
        creationflags=NO_WINDOW,
    ) as child:
        try:
            stdout, stderr = child.communicate(stdin, timeout)
        except BaseException:
            with ignoring(psutil.Error):
                kill(psutil.Process(child.pid))
            raise
    return subprocess.CompletedProcess(command, child.returncode, stdout, stderr)


def family(process: psutil.Process) -> list[psutil.Process]:
    """Return a process and its descendants. On Windows, a script's process is cmd.exe, and a child does the work."""
    with ignoring(*INSPECTION_ERRORS):
        return [process, *process.children(recursive=True)]
    return [process]


def listens(process: psutil.Process, port: int) -> bool:
    """Return True if this process or one of its descendants listens on ``port``."""
    # Connecting is much cheaper than listing connections, except on Windows, which is slow to refuse.
    if sys.platform != "win32" and not port_open(port):
        return False
    return port in _ports(process) or any(port in _ports(child) for child in family(process)[1:])


def _ports(process: psutil.Process) -> set[int]:
    """Return the ports on which this process itself listens."""
    # On macOS, only root may list the whole machine's connections, but anyone may list those of their own processes.
    # On Windows, psutil raises RuntimeError if the table of connections grows while it's being read.
    with ignoring(*INSPECTION_ERRORS, RuntimeError):
        entries = process.net_connections(kind="inet")
        return {entry.laddr.port for entry in entries if entry.status == psutil.CONN_LISTEN}
    return set()


def wait_listening(known: Mapping[str, Any], port: int, *, timeout: float) -> bool:
    """Wait until the process that ``identity()`` described listens on ``port``.

    Return False if it exits first. After ``timeout`` seconds, kill it and return False.
    """
    deadline = time.monotonic() + timeout
    while process := alive(known):
        if listens(process, port):
            return True
        if time.monotonic() > deadline:
            kill(process)
            break
        time.sleep(0.01)
    return False


def start_time(process: psutil.Process) -> float:
    """Return when it started, in seconds on a clock that is never set.

    On Linux and macOS, ``create_time()`` of every process changes when the computer's clock is set, as it may be after
    sleep. The time since the system's own start stays the same.
    """
    if sys.platform == "linux":
        return process.create_time() - psutil.boot_time()
    if sys.platform == "darwin":
        return process.create_time() - psutil.Process(LAUNCHD).create_time()
    return process.create_time()


def identity(pid: int) -> dict[str, float]:
    """Return process ID and start time, for JSON: a later process with the same ID has another start time."""
    try:
        process = psutil.Process(pid)
        return {"pid": pid, "created": process.create_time(), "started": start_time(process)}
    except psutil.Error:
        return {"pid": pid, "created": 0.0}


def alive(known: Mapping[str, Any] | None) -> psutil.Process | None:
    """Return the process that ``identity()`` described; None if it has ended, also if its ID was reused."""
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
    """Return True if the process is suspended."""
    try:
        return bool(process.status() == psutil.STATUS_STOPPED)
    except psutil.Error:
        return False


def freeze(process: psutil.Process) -> None:
    """Suspend a process and its descendants, and return when the process has stopped."""
    for member in family(process):
        # Windows counts suspensions, and each would need its own resume.
        if not frozen(member):
            with ignoring(psutil.NoSuchProcess):
                member.suspend()
    deadline = time.monotonic() + FREEZE_TIMEOUT
    while running(process) and not frozen(process) and time.monotonic() < deadline:
        time.sleep(0.001)


def resume(process: psutil.Process) -> None:
    """Resume a process and its descendants. This has no effect on those that aren't suspended."""
    for member in reversed(family(process)):
        with ignoring(psutil.Error):
            member.resume()


def running(process: psutil.Process) -> bool:
    """Return True if the process hasn't exited. For psutil, it also runs until its parent reads its exit status."""
    with ignoring(psutil.Error):
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    return False


def end(process: psutil.Process, timeout: float) -> None:
    """Send SIGTERM (on Windows, kill the process), and wait up to ``timeout`` seconds until the process has exited."""
    with ignoring(psutil.Error):
        process.terminate()
        deadline = time.monotonic() + timeout
        while running(process) and time.monotonic() < deadline:
            time.sleep(0.01)


def kill(process: psutil.Process) -> None:
    """Kill a process and its descendants."""
    for member in family(process):
        with ignoring(psutil.Error):
            member.kill()


def with_environment(names: tuple[str, ...], variable: str, value: str) -> Iterator[psutil.Process]:
    """Yield the processes with ``variable=value`` in their environment whose name begins with one of ``names``."""
    for process in psutil.process_iter():
        with ignoring(*INSPECTION_ERRORS):
            if process.name().startswith(names) and process.environ().get(variable) == value:
                yield process
