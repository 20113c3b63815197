"""Run any program as a child process that can be killed, stopped and frozen: a learner's worker, for example."""

import functools
import os
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Mapping, Sequence

import psutil

from labkit.base import checks, processes
from labkit.base.log import ignoring
from labkit.base.redaction import Secrets, hide_in_command
from labkit.base.waiting import becomes_true, wait_until
from labkit.errors import ProgramError, UsageError, WaitTimeoutError
from labkit.programs import program_guard, program_lookup
from labkit.programs.output_reader import OutputReader

SIGNAL_TIMEOUT = 10.0  # seconds until SIGKILL, SIGSTOP or SIGCONT must have taken effect
# Seconds for the last lines after the end; a daemon that the program left may hold the pipe open
OUTPUT_TIMEOUT = 1.0
END_OF_LINE_TIMEOUT = 1.0  # seconds; a prompt's line never ends
SIGNAL_POLL_INTERVAL = 0.01  # seconds between two looks at the program's state
CREATION_FLAGS = 0
if sys.platform == "win32":  # a hidden console for the guard and the program, even if this Python has none
    CREATION_FLAGS = subprocess.CREATE_NO_WINDOW


class Program:
    """A child process that you can kill, stop and freeze. ``Lab.program`` and ``Lab.processes`` return these.

    The process never outlives the Python process that started it, even if that one is killed with ``kill -9``.

    Attributes:
        name: The name that the lab uses for the program.
        pid: Its process ID.
    """

    def __init__(self, name: str, command: Sequence[str], environment: Mapping[str, str]) -> None:
        """Start ``command`` in the current folder, with exactly this ``environment``.

        Raises:
            ProgramError: The operating system couldn't start the command.
        """
        self.name = name
        self.command = hide_in_command(command)
        self.secrets = Secrets.of_program(command, environment)
        # Called with the program and a signal's name just before the lab sends that signal.
        self.on_signal: Callable[[Program, str], object] = lambda program, signal_name: None
        # Called with the program and "frozen" or "running" when the lab freezes or thaws it.
        self.on_freeze: Callable[[Program, str], object] = lambda program, state: None
        # Called with the program and the text that ``wait_for`` waits for. It raises an error if that will never come,
        # and returns True if the program should no longer be waited for.
        self.on_wait: Callable[[Program, str], object] = lambda program, text: None
        # Called with the program and that text once it has been printed. ``wait_for`` returns after this does.
        self.on_printed: Callable[[Program, str], object] = lambda program, text: None
        self.signaled = False  # True once this object has sent the program a signal
        self.pid = 0
        self._lock = threading.Lock()
        self._exit_code: int | None = None
        self._identity: dict[str, float] = {}
        self._suspended: list[psutil.Process] = []  # by ``freeze``, on Windows
        self._guard = subprocess.Popen(
            # -I -S: it starts fast, and Python's settings in the environment are not for it.
            [program_lookup.console_python(), "-I", "-S", program_guard.__file__, *command],
            env=dict(environment),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            bufsize=0,
            start_new_session=sys.platform != "win32",  # Ctrl-C and Jupyter's interrupt must not reach it
            creationflags=CREATION_FLAGS,
        )
        assert self._guard.stdin and self._guard.stdout and self._guard.stderr
        self._commands, self._reports = self._guard.stdin, self._guard.stdout
        self._reader = OutputReader(self._guard.stderr, name, self.secrets)
        try:
            self._await_start()
        except BaseException:  # Ctrl-C: its traceback would keep the pipe open, and so the guard alive
            self._commands.close()
            raise

    def _await_start(self) -> None:
        """Wait for the guard to report the program's process ID, and begin reading the output."""
        report, _, number = self._reports.readline().decode().partition(" ")
        self._reader.start()
        if report != "started":
            self._guard.wait()
            self._release()
            why = os.strerror(int(number)) if report == "failed" else "its supervisor process exited"
            raise ProgramError(
                f"{self.command[0]} couldn't be started: {why}.",
                do="Check that it's a program that can run on this machine.",
                name=self.name,
                output=self.output,
            )
        self.pid = int(number)
        self._identity = processes.identity(self.pid)

    # --- its state ------------------------------------------------------------------------

    @property
    def exit_code(self) -> int | None:
        """The exit status, or None while the program is running. It is negative after a signal, so -9 means SIGKILL."""
        if self._guard.poll() is None:
            return None
        with self._lock:
            if self._exit_code is None:
                with self._reports:
                    report, _, status = self._reports.read().decode().strip().partition(" ")
                if report != "ended" and (orphan := processes.alive(self._identity)):
                    processes.kill(orphan)  # the guard was killed
                self._exit_code = int(status) if report == "ended" else program_guard.KILLED
        return self._exit_code

    @property
    def state(self) -> str:
        """Whether the program is "running", "frozen", "killed" or "ended".

        This comes from the operating system, so it also reflects signals sent by other programs.
        """
        if (status := self.exit_code) is not None:
            return "killed" if status == program_guard.KILLED else "ended"
        if self._suspended:
            return "frozen"
        with ignoring(psutil.Error):
            if psutil.Process(self.pid).status() == psutil.STATUS_STOPPED:
                return "frozen"
        return "running"

    def has_process(self, pid: int | None) -> bool:
        """Return True if ``pid`` is this program or a process that it started.

        On Windows, the ``python.exe`` of a virtual environment is only a launcher, and its child does the work.
        """
        if pid == self.pid:
            return True
        if pid:
            with ignoring(*processes.INSPECTION_ERRORS):
                return self.pid in _ancestors(psutil.Process(pid))
        return False

    def _processes(self) -> list[psutil.Process]:
        """Return its process and all descendants; none once it has exited."""
        if process := processes.alive(self._identity):
            return processes.family(process)
        return []

    @property
    def output(self) -> str:
        """The last 16 kB of the program's output, with standard output and standard error combined.

        The secrets in its command and environment, and the password in any URL, are replaced with ``***``.
        """
        if self._guard.poll() is not None:
            self._reader.join(OUTPUT_TIMEOUT)
        return self._reader.text()

    def last_lines(self, count: int = 5) -> str:
        """Return the last ``count`` lines of the program's output, shortened to fit in an error message."""
        lines = self.output.strip().splitlines()[-count:]
        return "\n".join(line[:200] for line in lines) or "(nothing)"

    def wait(self, timeout: float) -> int:
        """Wait up to ``timeout`` seconds for the program to exit, and return its ``exit_code``.

        Raises:
            WaitTimeoutError: The program didn't exit in time.
        """
        checks.seconds("timeout", timeout)
        try:
            self._guard.wait(timeout)
        except subprocess.TimeoutExpired:
            what = f"{self.name} is still {self.state} after {timeout:g} s."
            raise WaitTimeoutError(what, do=self._printed_last(), limit=timeout) from None
        return self._release()

    def wait_for(self, text: str, timeout: float = 30) -> None:
        """Wait up to ``timeout`` seconds for the program to print ``text`` and the rest of that line.

        If a worker doesn't print the lessons' "started" and "sent" lines, its callback's start and end count instead.
        If a diagnosed program (see ``Lab.program``) won't get to one of the lessons' lines, this warns and returns.

        Raises:
            ProgramError: The program exited without printing it.
            WaitTimeoutError: The program didn't print it in time.
            BrokenProgramError: A program has a bug, and the experiment is stuck.
        """

        def printed() -> bool:
            ended = self.exit_code is not None
            if text in self.output:
                return True
            if self.on_wait(self, text):
                return True
            if ended:
                raise self._ended(f"It never printed {text!r}. {self._printed_last()}")
            return False

        def line_is_complete() -> bool:
            return "\n" in self.output.partition(text.rstrip("\n"))[2] or self.exit_code is not None

        checks.seconds("timeout", timeout)
        text = self.secrets.hide(text)  # as it is in the output
        what = f"{self.name} to print {text!r}"
        wait_until(printed, what, timeout, poll=SIGNAL_POLL_INTERVAL, advice=self._printed_last)
        # print() writes a line in several pieces, and the caller may be about to kill the program.
        if text in self.output:
            becomes_true(line_is_complete, END_OF_LINE_TIMEOUT, poll=SIGNAL_POLL_INTERVAL)
            self.on_printed(self, text)

    def _printed_last(self) -> str:
        return f"Its last output was:\n{self.last_lines()}"

    def _ended(self, advice: str = "Start it again.") -> ProgramError:
        what = f"{self.name} has exited."
        return ProgramError(what, do=advice, name=self.name, exit_code=self.exit_code, output=self.output)

    # --- signals ------------------------------------------------------------------

    def kill(self) -> None:
        """Kill the program and all its children with SIGKILL, and wait until it is gone.

        This does nothing if the program has already exited.

        Raises:
            WaitTimeoutError: The operating system didn't terminate the program.
        """
        self._send("SIGKILL")
        self.wait(SIGNAL_TIMEOUT)

    def stop(self, timeout: float = 10) -> None:
        """Send SIGTERM, as ``kill PID`` does, and wait up to ``timeout`` seconds for the program to exit.

        This does nothing if the program has already exited. On Windows, only Python programs can receive SIGTERM, so
        other programs get Ctrl-C instead.

        Raises:
            WaitTimeoutError: The program didn't exit in time.
            UsageError: The program is frozen, so it can't react to the signal.
        """
        self._end_with("SIGTERM", timeout)

    def interrupt(self, timeout: float = 10) -> None:
        """Send the program SIGINT, as Ctrl-C does, and wait until it exits. Raises the same errors as ``stop``.

        Use this for a producer: SIGTERM kills a Python program on the spot, which can lose the message that it has
        just published, whereas Ctrl-C lets a ``with`` block close the connection.
        """
        self._end_with("SIGINT", timeout)

    def _end_with(self, signal_name: str, timeout: float) -> None:
        checks.seconds("timeout", timeout)
        if self.state == "frozen":
            raise UsageError(
                f"{self.name} is frozen, so it can't react to {signal_name}.",
                do="Resume it with thaw() first, or kill it.",
            )
        self._send(signal_name)
        try:
            self.wait(timeout)
        except WaitTimeoutError as error:
            raise WaitTimeoutError(
                f"{self.name} is still {self.state} {timeout:g} s after {signal_name}.",
                do="It ignores the signal, or is taking its time to shut down. Pass a longer timeout, or call kill()."
                f" {error.do}",
                limit=timeout,
            ) from None

    def freeze(self) -> None:
        """Suspend the program and all its children with SIGSTOP. It keeps its connections and its tasks.

        Raises:
            ProgramError: The program has exited.
        """
        self._signal_until("SIGSTOP", "frozen")

    def thaw(self) -> None:
        """Resume the program with SIGCONT after ``freeze``.

        Raises:
            ProgramError: The program has exited.
        """
        self._signal_until("SIGCONT", "running")

    def _signal_until(self, name: str, state: str) -> None:
        """Send the signal, and wait until it has brought the program into this state."""
        before = self.state
        if (before, state) == ("frozen", "running"):  # first: it may do a lot before its new state is seen
            self.on_freeze(self, state)
        self._send(name)

        def reached() -> bool:
            if self.state == state:
                return True
            if self.exit_code is not None:
                raise self._ended()
            return False

        wait_until(
            reached, f"{self.name} to be {state} after {name}", SIGNAL_TIMEOUT, poll=SIGNAL_POLL_INTERVAL
        )
        if (before, state) == ("running", "frozen"):
            self.on_freeze(self, state)

    def _send(self, name: str) -> None:
        self.signaled = True
        self.on_signal(self, name)
        if sys.platform == "win32" and name in ("SIGSTOP", "SIGCONT"):
            self._set_suspended(name == "SIGSTOP")
            return
        # An error means that the guard has ended, and so has the program.
        with ignoring(OSError, ValueError):
            self._commands.write(f"{name}\n".encode())

    def _set_suspended(self, suspended: bool) -> None:
        """Suspend or resume its processes, for Windows, which has no SIGSTOP."""
        with self._lock:
            if not suspended:
                for process in self._suspended or self._processes():
                    with ignoring(psutil.Error):
                        process.resume()
                self._suspended = []
                return
            # Windows counts suspensions, so each process gets only one. Look again in case one has started a child.
            while running := [process for process in self._processes() if process not in self._suspended]:
                for process in running:
                    with ignoring(psutil.Error):
                        process.suspend()
                self._suspended += running

    def ask_to_end(self) -> None:
        """Send SIGTERM and return immediately. A frozen program gets SIGKILL, because it can't react to SIGTERM."""
        self._send("SIGKILL" if self.state == "frozen" else "SIGTERM")

    def close(self, timeout: float = 0.0) -> None:
        """Wait up to ``timeout`` seconds for the program to exit, then kill it. It's safe to call this twice."""
        with ignoring(WaitTimeoutError):
            self.wait(timeout)
            return
        self.kill()

    def _release(self) -> int:
        """Return the exit status once the guard has ended, and close its pipes."""
        status = self.exit_code
        self._reader.join(OUTPUT_TIMEOUT)
        with ignoring(OSError):
            self._commands.close()
        return program_guard.KILLED if status is None else status

    def __repr__(self) -> str:
        return f"<{self.name}: {self.state}, process {self.pid}>"


def end(programs: Sequence[Program], timeout: float = 0.0) -> None:
    """Ask all programs to end, and kill those that still run after ``timeout`` seconds."""
    for one in programs:
        one.ask_to_end()
    deadline = time.monotonic() + timeout
    for one in programs:
        one.close(max(0.0, deadline - time.monotonic()))


@functools.lru_cache  # it's polled, and Windows lists all processes to find a parent
def _ancestors(process: psutil.Process) -> frozenset[int]:
    """Return the IDs of the processes from which this one descends, up to this Python.

    Raises psutil's errors instead of returning a partial answer, which would stay in the cache.
    """
    pids: set[int] = set()
    while process.pid != os.getpid() and (parent := process.parent()) and parent.pid not in pids:
        pids.add(parent.pid)
        process = parent
    return frozenset(pids)
