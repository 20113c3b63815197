"""Keep the end of what a program prints, without its secrets."""

import os
import selectors
import sys
import threading
from typing import IO

from labkit.base.redaction import Secrets

MAX_OUTPUT = 16_384  # bytes that are kept of what a program printed last
READ_SIZE = 65_536  # bytes: as much as a pipe holds


class OutputReader(threading.Thread):
    """Empties an unbuffered pipe in the background, so that the program never blocks, and closes it at its end."""

    def __init__(self, pipe: IO[bytes], program_name: str, secrets: Secrets) -> None:
        super().__init__(name=f"output of {program_name}", daemon=True)
        self._pipe = pipe
        self._secrets = secrets
        # The output and the number of line breaks before it. They are replaced together, so reading needs no lock.
        self._kept = (b"", 0)
        self._lock = threading.Lock()
        if sys.platform != "win32":
            os.set_blocking(pipe.fileno(), False)

    def text(self) -> str:
        """Return the end of the output. Except on Windows, it includes everything printed before this call."""
        if sys.platform != "win32":
            # On a busy computer, the lab can learn that a worker has died before this thread has seen its last lines.
            self._read_available()
        output, _ = self._kept
        if len(output) == MAX_OUTPUT:  # the first line has lost its beginning
            output = output.partition(b"\n")[2] or output
        return output.decode("utf-8", "replace").replace("\r\n", "\n")

    def tail(self) -> tuple[int, str]:
        """Return how many lines are no longer kept in full, and the output after them. This never waits."""
        output, dropped = self._kept
        if len(output) == MAX_OUTPUT:
            output = output.partition(b"\n")[2]
            dropped += 1
        return dropped, output.decode("utf-8", "replace")

    def run(self) -> None:
        """Read until the program, and everything that it started, has closed the pipe."""
        if sys.platform == "win32":  # its pipes can't be polled
            while self._read_available():
                pass
        else:
            with selectors.DefaultSelector() as selector:
                selector.register(self._pipe, selectors.EVENT_READ)
                while self._read_available():
                    selector.select()
        with self._lock:
            self._pipe.close()

    def _read_available(self) -> bool:
        """Keep what is in the pipe, and return False at its end."""
        with self._lock:
            chunk = b"" if self._pipe.closed else self._pipe.read(READ_SIZE)
            if chunk:  # None if the pipe is empty
                output, dropped = self._kept
                # A secret can arrive in two pieces, so the unfinished line is searched again.
                lines, line_break, unfinished = output.rpartition(b"\n")
                text = self._secrets.hide((unfinished + chunk).decode("utf-8", "surrogateescape"))
                output = lines + line_break + text.encode("utf-8", "surrogateescape")
                self._kept = (output[-MAX_OUTPUT:], dropped + output[:-MAX_OUTPUT].count(b"\n"))
        return chunk != b""
