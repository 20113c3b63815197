"""Run programs while a line says how far they are, also several at the same time. Standard library only."""

import contextlib
import os
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from types import MappingProxyType
from typing import Any

from labkit.base.log import ignoring
from labkit.base.notebook import in_notebook
from labkit.base.progress import say, waiting
from labkit.errors import LabError

ENGLISH = {"LC_ALL": "C.UTF-8", "LANGUAGE": "en"}  # the lab reads the programs' messages
END_TIMEOUT = 30  # seconds until an interrupted program is killed

_running: list[subprocess.Popen[str]] = []
_interrupted = threading.Event()  # a thread must not start another program then


def run(
    command: Sequence[str],
    doing: str,
    cwd: Path | None = None,
    step: Callable[[str], str | None] = lambda line: None,
    variables: Mapping[str, str] = MappingProxyType({}),
) -> tuple[int, str]:
    """Run ``command`` and return its exit status and output. Meanwhile show what it is ``doing``, and for how long.

    ``step`` returns a few words for a line of its output, to be shown as well, or None. The command gets these
    environment ``variables``. An interrupt ends the command before it is raised.
    """
    if _interrupted.is_set():
        sys.exit()  # ends only this thread
    lines: list[str] = []
    if not sys.stderr.isatty() and not in_notebook():
        say(f"{doing}…")
    child = subprocess.Popen(
        command, cwd=cwd, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
        errors="replace", env={**os.environ, **ENGLISH, **variables},
    )  # fmt: skip
    _running.append(child)
    with waiting(doing) as wait:

        def read() -> None:
            assert child.stdout is not None
            for line in child.stdout:
                lines.append(line)
                wait.step = step(line) or wait.step

        reader = threading.Thread(target=read, daemon=True)  # what it has started may keep its output open
        reader.start()
        try:
            child.wait()
            reader.join(1)
        except BaseException:
            end(child)
            raise
        finally:
            _running.remove(child)
    # Ctrl-C reaches the command directly, sometimes before the main thread has noticed it.
    was_interrupted = _interrupted.is_set() or child.returncode == -signal.SIGINT
    if was_interrupted and threading.current_thread() is not threading.main_thread():
        sys.exit()
    wait.step = ""
    say(str(wait))
    return child.returncode, "".join(lines)


@contextlib.contextmanager
def beside(work: Callable[[], object]) -> Iterator[None]:
    """Do ``work`` in a thread during this block, and wait for both. An interrupt also ends the programs that it runs.

    A LabError of the work is dropped: what it should have installed is missing later, and that is reported then.
    """

    def run_work() -> None:
        with ignoring(LabError, SystemExit):
            work()

    thread = threading.Thread(target=run_work)
    thread.start()
    try:
        yield
        while thread.is_alive():
            thread.join(0.2)  # on Windows, Ctrl-C waits for the end of a longer one
    except BaseException:
        _interrupted.set()
        for child in list(_running):
            end(child)
        raise


def end(child: subprocess.Popen[Any], timeout: float = END_TIMEOUT) -> None:
    """Interrupt ``child``, so that pip and apt-get clean up. Kill it if it has not ended after ``timeout`` seconds."""
    if child.poll() is None:
        child.send_signal(signal.SIGINT) if os.name == "posix" else child.terminate()
    try:
        child.wait(timeout=timeout)
    except subprocess.TimeoutExpired:
        child.kill()
        child.wait()
