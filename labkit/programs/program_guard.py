"""Run one program and kill it when the parent process ends. A script that needs no installed package.

``python -I -S program_guard.py COMMAND …`` starts the command in a process group of its own. The parent holds the
standard input open: when that closes, also because the parent was killed with ``kill -9``, the whole group is killed.
What goes over the pipes, a line each:

- in: SIGTERM, for the program alone; SIGINT, SIGKILL, SIGSTOP and SIGCONT, for it and everything that it started
- out: "started PID", or "failed ERRNO"; later "ended STATUS", where a negative status is the signal that ended it

The program's output goes to the guard's standard error unchanged. When the program ends, so do the guard and the
children that it left behind. Only a child that makes a session of its own (a daemon) goes on, as in a terminal.

Windows has neither these signals nor such groups; ``program_windows`` imitates them.
"""

import contextlib
import os
import signal
import subprocess
import sys
import threading

OUTPUT_DESCRIPTOR = 2  # the guard's standard error
KILLED = -9  # the exit status after SIGKILL

if sys.platform == "win32":
    from pathlib import Path

    if __name__ == "__main__":  # -I -S leaves labkit off the path
        sys.path.append(str(Path(__file__).parents[2]))
    from labkit.programs.program_windows import ProcessTree
else:

    class ProcessTree:
        """A running command and the processes that it starts. Raises OSError if the command can't be started."""

        def __init__(self, command: list[str], output: int) -> None:
            # A lab that runs in the background of a script ignores SIGINT, and the program would inherit that.
            signal.signal(signal.SIGINT, signal.default_int_handler)
            self.process = subprocess.Popen(
                command,
                stdin=subprocess.PIPE,  # stays open and empty, as a terminal's does while nobody types
                stdout=output,
                stderr=output,
                start_new_session=True,
            )

        def wait(self) -> int:
            """Wait until the program exits, and return its status: negative after a signal."""
            return self.process.wait()

        def send(self, name: str) -> None:
            """Send the signal of this name."""
            if name == "SIGTERM":
                self.process.terminate()
            else:
                os.killpg(self.process.pid, signal.Signals[name])


def main(command: list[str]) -> None:
    """Start the command, send it the signals that are read, and kill it when the input closes."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())  # Jupyter sends it to all that a kernel has started
    try:
        program = ProcessTree(command, OUTPUT_DESCRIPTOR)
    except OSError as error:
        report(f"failed {error.errno}")
        return
    report(f"started {program.process.pid}")
    waiting = threading.Thread(target=report_end, args=(program,))
    waiting.start()
    try:
        for line in sys.stdin.buffer:
            if program.process.returncode is None:
                send(program, line.decode().strip())
    finally:
        send(program, "SIGKILL")
        waiting.join()


def report_end(program: ProcessTree) -> None:
    """Wait until the program ends, kill the children that it left behind, and report its exit status."""
    status = program.wait()
    send(program, "SIGKILL")  # its group keeps this number as long as one process is left
    report(f"ended {status}")
    os._exit(0)  # the main thread blocks in reading a line


def send(program: ProcessTree, name: str) -> None:
    """Send the signal of this name; harmless if the program has ended."""
    with contextlib.suppress(OSError):
        program.send(name)


def report(line: str) -> None:
    """Write a line to the parent process, if that still exists."""
    with contextlib.suppress(OSError):
        os.write(1, f"{line}\n".encode())


if __name__ == "__main__":
    main(sys.argv[1:])
