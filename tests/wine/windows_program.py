"""Run a program under Wine, show its output, and press Ctrl-C."""

import os
import re
import signal
import subprocess
import threading
from collections.abc import Mapping, Sequence
from pathlib import Path

from labkit.base.log import ignoring
from labkit.base.progress import say

LAST_OUTPUT_TIMEOUT = 2.0  # seconds; a process that the program left behind can keep the pipe open
TOKEN = re.compile(r"(?<=token=)\w+")


class WindowsProgram:
    """A running program. Its output is printed as it arrives, and collected in ``lines``."""

    def __init__(self, command: Sequence[str], folder: Path, environment: Mapping[str, str]) -> None:
        self.lines: list[str] = []
        # Under Wine, Python fails to start if its output is redirected to a file, so it always gets a pipe.
        self.process = subprocess.Popen(
            command,
            cwd=folder,
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            start_new_session=True,
        )
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def _read(self) -> None:
        assert self.process.stdout is not None
        for data in self.process.stdout:
            line = _decode(data).rstrip()
            self.lines.append(line)
            say(f"  {TOKEN.sub('…', line)}")

    def wait(self, timeout: float | None = None) -> int:
        """Return the exit status. Raises TimeoutExpired after ``timeout`` seconds."""
        status = self.process.wait(timeout)
        self._reader.join(LAST_OUTPUT_TIMEOUT)
        return status

    def press_ctrl_c(self) -> None:
        """Send Ctrl-C to the program and its process group, as a console does. Wine turns SIGINT into that event."""
        with ignoring(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGINT)


def _decode(line: bytes) -> str:
    """Return a line as text. The lab writes UTF-8 to a pipe, but other programs use the Windows code page."""
    try:
        return line.decode("utf-8")
    except UnicodeDecodeError:
        return line.decode("cp1252", errors="replace")
