"""Give a Python program on Windows the SIGTERM that it would receive on Linux.

Python on Windows accepts a handler for SIGTERM, but no other process can trigger it. So the lab makes Python load this
module before the program starts. A background thread waits for a named event, which ``labkit.programs.program_windows``
sets, and raises the signal from the inside. It doesn't import labkit, which may not be on the program's path.
"""

from __future__ import annotations

import _thread
import ctypes
import importlib.machinery
import importlib.util
import io
import os
import signal
import sys
import time
from pathlib import Path
from typing import Any

EVENT_VARIABLE = "LABKIT_SIGTERM_EVENT"
INFINITE = 0xFFFFFFFF
INPUT_POLL_INTERVAL = 0.1  # seconds


def raise_sigterm() -> None:
    """Run the program's SIGTERM handler in the main thread. Without a handler, exit immediately with status -15."""
    if signal.getsignal(signal.SIGTERM) == signal.SIG_DFL:
        # The C runtime would exit with status 3, which looks like the program's own choice.
        os._exit(-signal.SIGTERM)
    signal.raise_signal(signal.SIGTERM)


if sys.platform == "win32":
    import _winapi
    import msvcrt

    class InterruptibleInput(io.FileIO):
        """Standard input that waits in ``time.sleep``, because no signal interrupts a read from a pipe on Windows."""

        def readinto(self, buffer: Any) -> int:
            self._wait_for_input()
            return super().readinto(buffer)

        def readall(self) -> bytes:
            self._wait_for_input()
            return super().readall()

        def _wait_for_input(self) -> None:
            while self._is_empty_pipe():
                time.sleep(INPUT_POLL_INTERVAL)

        def _is_empty_pipe(self) -> bool:
            try:
                return not _winapi.PeekNamedPipe(msvcrt.get_osfhandle(self.fileno()))[0]
            except OSError:  # it's closed or not a pipe, which the read itself deals with
                return False

    def _relay(kernel32: ctypes.WinDLL, event: int) -> None:
        """Raise SIGTERM each time the event is set."""
        while _winapi.WaitForSingleObject(event, INFINITE) == _winapi.WAIT_OBJECT_0:
            raise_sigterm()
            # time.sleep() only wakes up for Ctrl-C's event. It then runs the handlers of all pending signals.
            if sigint_event := getattr(ctypes.pythonapi, "_PyOS_SigintEvent", None):
                sigint_event.restype = ctypes.c_void_p
                kernel32.SetEvent(ctypes.c_void_p(sigint_event()))

    def _start() -> None:
        """Start the relay, hide it from child processes, and load the ``sitecustomize`` that this one shadows."""
        kernel32 = ctypes.WinDLL("kernel32")
        kernel32.CreateEventW.restype = ctypes.c_void_p
        if event := kernel32.CreateEventW(None, False, False, os.environ.pop(EVENT_VARIABLE)):
            _thread.start_new_thread(_relay, (kernel32, event))  # the program won't see it among its threads
        if sys.stdin is not None and not sys.stdin.isatty():
            reader = io.BufferedReader(InterruptibleInput(sys.stdin.fileno(), closefd=False))
            sys.stdin = io.TextIOWrapper(reader, sys.stdin.encoding, sys.stdin.errors)

        folder = str(Path(__file__).parent)
        other_folders = [path for path in os.environ.pop("PYTHONPATH").split(os.pathsep) if path != folder]
        if other_folders:
            os.environ["PYTHONPATH"] = os.pathsep.join(other_folders)
        sys.path.remove(folder)
        shadowed = importlib.machinery.PathFinder.find_spec("sitecustomize")
        if shadowed is not None and shadowed.loader is not None:
            shadowed.loader.exec_module(importlib.util.module_from_spec(shadowed))

    if __name__ == "sitecustomize" and EVENT_VARIABLE in os.environ:
        _start()
