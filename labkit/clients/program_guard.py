"""Run one program and kill it when the parent process ends. A script of its own: standard library only.

``python -I -S program_guard.py COMMAND …`` starts the command in a process group of its own. The parent holds the
standard input open: when that closes, also because the parent was killed with ``kill -9``, the whole group is killed.
What goes over the pipes, a line each:

- in: SIGTERM, for the program alone; SIGINT, SIGKILL, SIGSTOP and SIGCONT, for it and everything that it started
- out: "started PID", or "failed ERRNO"; later "ended STATUS", where a negative status is the signal that ended it

The program's output goes to the guard's standard error unchanged. When the program ends, so do the guard and the
children that it left behind. Only a child that makes a session of its own (a daemon) goes on, as in a terminal.
"""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
import sys
import threading

OUTPUT_DESCRIPTOR = 2  # the guard's standard error
KILLED = -9  # as on POSIX; Windows has no fixed status for it
WINDOWS = sys.platform == "win32"
CREATION_FLAGS = 0
if sys.platform == "win32":  # so that CTRL_BREAK reaches it alone; nothing here was tried on Windows
    CREATION_FLAGS = subprocess.CREATE_NEW_PROCESS_GROUP


def main(command: list[str]) -> None:
    """Start the command, send it the signals that are read, and kill it when the input closes."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())  # Jupyter sends it to all that a kernel has started
    # A lab that runs in the background of a script ignores SIGINT, and the program would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        program = subprocess.Popen(
            command,
            stdin=subprocess.PIPE,  # stays open and empty, as a terminal's does while nobody types
            stdout=OUTPUT_DESCRIPTOR,
            stderr=OUTPUT_DESCRIPTOR,
            start_new_session=not WINDOWS,
            creationflags=CREATION_FLAGS,
        )
    except OSError as error:
        report(f"failed {error.errno}")
        return
    report(f"started {program.pid}")
    killed = threading.Event()
    waiting = threading.Thread(target=report_end, args=(program, killed))
    waiting.start()
    try:
        for line in sys.stdin.buffer:
            name = line.decode().strip()
            if name == "SIGKILL":
                killed.set()
            if program.returncode is None:
                send(program, name)
    finally:
        killed.set()
        send(program, "SIGKILL")
        waiting.join()


def report_end(program: subprocess.Popen[bytes], killed: threading.Event) -> None:
    """Wait until the program ends, kill the children that it left behind, and report its exit status."""
    status = program.wait()
    send(program, "SIGKILL")  # its group keeps this number as long as one process is left
    report(f"ended {KILLED if WINDOWS and killed.is_set() else status}")
    os._exit(0)  # the main thread blocks in reading a line


def send(program: subprocess.Popen[bytes], name: str) -> None:
    """Send the signal of this name; harmless if the program has ended."""
    with contextlib.suppress(OSError):
        if sys.platform == "win32":
            if name == "SIGKILL":  # the tree: a venv's python.exe only starts the real one
                tree = ["taskkill", "/F", "/T", "/PID", str(program.pid)]
                subprocess.run(tree, stdin=subprocess.DEVNULL, capture_output=True, check=False)
            elif name in ("SIGTERM", "SIGINT"):  # Windows can't send Ctrl-C to a single process group
                program.send_signal(signal.CTRL_BREAK_EVENT)
        elif name == "SIGTERM":
            program.terminate()
        else:
            os.killpg(program.pid, signal.Signals[name])


def report(line: str) -> None:
    """Write a line to the parent process, if that still exists."""
    with contextlib.suppress(OSError):
        os.write(1, f"{line}\n".encode())


if __name__ == "__main__":
    main(sys.argv[1:])
