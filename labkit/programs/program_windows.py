"""Start a program on Windows, and imitate SIGKILL, SIGINT and SIGTERM for it. Part of ``program_guard``.

- SIGKILL terminates a job object that contains the program and everything it started. Windows does the same when the
  guard dies.
- SIGINT is Ctrl-C in the guard's hidden console, which the guard shares only with the program.
- SIGTERM goes to a Python program through ``labkit.programs.signal_relay``. Any other program gets Ctrl-C, which is
  how it would be asked to exit on Windows.

The relay relies on PYTHONPATH, so Python gets Ctrl-C instead if it's started with ``-E``, ``-I`` or ``-S``. A signal
interrupts ``time.sleep()`` and ``input()``, but other waits need a timeout: ``while not event.wait(1): pass``. Exit
codes are the same as on Linux: -9 after SIGKILL and, for Python without a handler, -15 after SIGTERM and -2 after
SIGINT.
"""

import ctypes
import os
import signal
import subprocess
import sys
import time
from ctypes import wintypes
from pathlib import Path

from labkit.programs.signal_relay import sitecustomize

KILLED = -9
EMPTY_JOB_TIMEOUT = 5.0  # seconds until the processes of a terminated job must be gone
POLL_INTERVAL = 0.005  # seconds

# From the Windows SDK
CP_UTF8 = 65001
CREATE_SUSPENDED = 0x4
EVENT_MODIFY_STATE = 0x2
JOB_OBJECT_BASIC_ACCOUNTING_INFORMATION = 1
JOB_OBJECT_EXTENDED_LIMIT_INFORMATION = 9
JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE = 0x2000
PROCESS_ALL_ACCESS = 0x1FFFFF
SEM_FAILCRITICALERRORS = 0x1
SEM_NOGPFAULTERRORBOX = 0x2
STATUS_ACCESS_VIOLATION = 0xC0000005
STATUS_CONTROL_C_EXIT = 0xC000013A


def posix_status(status: int) -> int:
    """Return the exit status that Linux would report for this Windows status: negative after a signal."""
    if status == STATUS_CONTROL_C_EXIT:
        return -signal.SIGINT
    if status == STATUS_ACCESS_VIOLATION:
        return -signal.SIGSEGV
    signed = ctypes.c_int32(status).value
    if signed in (KILLED, -signal.SIGTERM):  # what the lab's own signals exit with
        return signed
    if -256 < signed < 0:  # exit(-1) is 255
        return signed + 256
    return status


class JobLimits(ctypes.Structure):
    """JOBOBJECT_EXTENDED_LIMIT_INFORMATION."""

    _fields_ = (
        ("time_limits", ctypes.c_int64 * 2),
        ("flags", wintypes.DWORD),
        ("working_set_sizes", ctypes.c_size_t * 2),
        ("active_process_limit", wintypes.DWORD),
        ("affinity", ctypes.c_size_t),
        ("scheduling_classes", wintypes.DWORD * 2),
        ("io_counters", ctypes.c_uint64 * 6),
        ("memory_sizes", ctypes.c_size_t * 4),
    )


class JobAccounting(ctypes.Structure):
    """JOBOBJECT_BASIC_ACCOUNTING_INFORMATION."""

    _fields_ = (
        ("times", ctypes.c_int64 * 4),
        ("page_faults", wintypes.DWORD),
        ("total_processes", wintypes.DWORD),
        ("active_processes", wintypes.DWORD),
        ("terminated_processes", wintypes.DWORD),
    )


if sys.platform == "win32":
    kernel32 = ctypes.WinDLL("kernel32", use_last_error=True)
    kernel32.CreateJobObjectW.restype = wintypes.HANDLE
    kernel32.OpenEventW.restype = wintypes.HANDLE
    kernel32.OpenProcess.restype = wintypes.HANDLE

    def _checked(result: int | None) -> int:
        """Return the result of a Windows function, or raise OSError if the function failed."""
        if not result:
            raise ctypes.WinError(ctypes.get_last_error())
        return result

    class ProcessTree:
        """A running command and the processes that it starts. Raises OSError if the command can't be started."""

        def __init__(self, command: list[str], output: int) -> None:
            self._prepare_console()
            self._job = wintypes.HANDLE(_checked(kernel32.CreateJobObjectW(None, None)))
            limits = JobLimits(flags=JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE)
            _checked(
                kernel32.SetInformationJobObject(
                    self._job,
                    JOB_OBJECT_EXTENDED_LIMIT_INFORMATION,
                    ctypes.byref(limits),
                    ctypes.sizeof(limits),
                )
            )
            self._event_name = f"labkit-sigterm-{os.urandom(16).hex()}"
            folders = [str(Path(sitecustomize.__file__).parent), os.environ.get("PYTHONPATH", "")]
            relay = {
                "PYTHONPATH": os.pathsep.join(filter(None, folders)),
                sitecustomize.EVENT_VARIABLE: self._event_name,
            }
            self.process = subprocess.Popen(
                command,
                env=os.environ | relay,
                stdin=subprocess.PIPE,
                stdout=output,
                stderr=output,
                creationflags=CREATE_SUSPENDED,  # so that it can't start a child before it's in the job
            )
            try:
                self._join_job_and_resume()
            except OSError:
                self.process.kill()
                raise

        def _prepare_console(self) -> None:
            """Set up what the program inherits from the guard."""
            signal.signal(signal.SIGINT, lambda *_: None)  # Ctrl-C goes to every process in the console
            kernel32.SetConsoleCtrlHandler(None, False)  # Jupyter starts kernels with Ctrl-C turned off
            kernel32.SetConsoleOutputCP(CP_UTF8)  # cmd.exe and .NET also use this encoding for pipes
            # A dialog box would keep a crashed program alive.
            kernel32.SetErrorMode(SEM_FAILCRITICALERRORS | SEM_NOGPFAULTERRORBOX)

        def _join_job_and_resume(self) -> None:
            handle = wintypes.HANDLE(
                _checked(kernel32.OpenProcess(PROCESS_ALL_ACCESS, False, self.process.pid))
            )
            try:
                _checked(kernel32.AssignProcessToJobObject(self._job, handle))
                ctypes.OleDLL("ntdll").NtResumeProcess(handle)  # OleDLL raises OSError for a negative status
            finally:
                kernel32.CloseHandle(handle)

        def wait(self) -> int:
            """Wait until the program exits, and return its status: negative after a signal."""
            return posix_status(self.process.wait())

        def send(self, name: str) -> None:
            """Imitate the signal of this name: SIGKILL, SIGTERM or SIGINT."""
            if name == "SIGKILL":
                self._kill()
            elif name == "SIGTERM" and (
                event := kernel32.OpenEventW(EVENT_MODIFY_STATE, False, self._event_name)
            ):
                kernel32.SetEvent(wintypes.HANDLE(event))
                kernel32.CloseHandle(wintypes.HANDLE(event))
            else:
                _checked(kernel32.GenerateConsoleCtrlEvent(signal.CTRL_C_EVENT, 0))

        def _kill(self) -> None:
            """Kill all processes, and wait until they're gone: until then, their files can't be deleted."""
            _checked(kernel32.TerminateJobObject(self._job, KILLED))
            deadline = time.monotonic() + EMPTY_JOB_TIMEOUT
            while self._count_processes() and time.monotonic() < deadline:
                time.sleep(POLL_INTERVAL)

        def _count_processes(self) -> int:
            counts = JobAccounting()
            _checked(
                kernel32.QueryInformationJobObject(
                    self._job,
                    JOB_OBJECT_BASIC_ACCOUNTING_INFORMATION,
                    ctypes.byref(counts),
                    ctypes.sizeof(counts),
                    None,
                )
            )
            return int(counts.active_processes)
