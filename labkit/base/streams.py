"""Make the standard streams work wherever they lead: a terminal, a file or a pipe. Standard library only.

On Windows, Python writes redirected output in a legacy code page that has no "→", while PowerShell reads a pipe in
yet another one, the console's. So files get UTF-8, and pipes get the lab's own symbols in ASCII, which every reader
understands.

Windows PowerShell 5.1 also uses a pipe for ``>``. Set ``PYTHONUTF8=1`` to get UTF-8 in pipes too.
"""

import codecs
import ctypes
import errno
import io
import os
import stat
import sys
import time
from collections.abc import Buffer, Iterator
from typing import TextIO

from labkit.base.log import ignoring
from labkit.base.symbols import error_handler

INPUT_POLL_INTERVAL = 0.05  # seconds
_ENABLE_VIRTUAL_TERMINAL_PROCESSING = 0x4  # from consoleapi.h


def prepare_output() -> None:
    """Set up stdout and stderr for a command, so that no character makes it fail or comes out garbled."""
    enable_escape_sequences()
    sys.stdout = _prepared(sys.stdout, sys.__stdout__)
    sys.stderr = _prepared(sys.stderr, sys.__stderr__)


def enable_escape_sequences() -> None:
    """Let stdout move the cursor. Windows' classic console prints the sequences as text until it is told not to.

    https://learn.microsoft.com/en-us/windows/console/console-virtual-terminal-sequences
    """
    if sys.platform == "win32":
        import msvcrt

        with ignoring(OSError):  # there is no stdout
            console = ctypes.c_void_p(msvcrt.get_osfhandle(1))
            mode = ctypes.c_uint32()
            if ctypes.windll.kernel32.GetConsoleMode(console, ctypes.byref(mode)):
                ctypes.windll.kernel32.SetConsoleMode(
                    console, mode.value | _ENABLE_VIRTUAL_TERMINAL_PROCESSING
                )


def ask(question: str) -> str:
    """Return the answer to a question in lowercase, or "" if the input has ended, as NUL's has on Windows."""
    try:
        return input(question).strip().lower()
    except EOFError:
        print()
        return ""


def input_lines() -> Iterator[str]:
    """Yield the lines of stdin as they arrive. Meant for a background thread.

    On Windows, a read that is waiting on a pipe blocks every other use of that pipe, and loading numpy's DLLs is one.
    So a pipe is only read when it has data.
    """
    if sys.platform == "win32" and stat.S_ISFIFO(os.fstat(sys.stdin.fileno()).st_mode):
        pipe = _PolledPipe(sys.stdin.fileno(), closefd=False)
        yield from io.TextIOWrapper(io.BufferedReader(pipe), sys.stdin.encoding, "replace")
    else:
        yield from sys.stdin


class _PolledPipe(io.FileIO):
    """A pipe on Windows that waits for data by sleeping instead of reading."""

    def readinto(self, buffer: Buffer, /) -> int:
        if sys.platform == "win32":
            import _winapi
            import msvcrt

            with ignoring(OSError):  # the writer has exited, which the read reports as the end of the input
                while not _winapi.PeekNamedPipe(msvcrt.get_osfhandle(self.fileno()))[0]:
                    time.sleep(INPUT_POLL_INTERVAL)
        return super().readinto(buffer)


def _prepared(stream: TextIO, original: TextIO | None) -> TextIO:
    if stream is not original or not isinstance(stream, io.TextIOWrapper):
        return stream  # whoever replaced it has set it up
    encoding = stream.encoding
    fallback = encoding
    is_pipe = False
    if sys.platform == "win32":
        is_pipe = stat.S_ISFIFO(os.fstat(stream.fileno()).st_mode)
        if not (os.environ.get("PYTHONIOENCODING") or os.environ.get("PYTHONUTF8") == "1"):
            fallback = _console_encoding() if is_pipe else "utf-8"
            encoding = "utf-8" if fallback == "utf-8" else "ascii"
    stream.reconfigure(encoding=encoding, errors=error_handler(fallback))
    return _reopened_pipe(stream) if is_pipe else stream


def _console_encoding() -> str:
    """Return the encoding in which a shell on Windows reads its pipes; UTF-8 if there is no console."""
    if sys.platform == "win32":
        with ignoring(LookupError):
            if code_page := ctypes.windll.kernel32.GetConsoleOutputCP():
                return codecs.lookup(f"cp{code_page}").name
    return "utf-8"


class _WindowsPipe(io.FileIO):
    """A pipe that raises BrokenPipeError when its reader has exited. Windows reports an invalid argument instead."""

    def write(self, data: Buffer, /) -> int:
        try:
            return super().write(data)
        except OSError as error:
            if error.errno == errno.EINVAL:
                raise BrokenPipeError(errno.EPIPE, os.strerror(errno.EPIPE)) from error
            raise


def _reopened_pipe(stream: io.TextIOWrapper) -> TextIO:
    pipe = _WindowsPipe(stream.fileno(), "w", closefd=False)
    return io.TextIOWrapper(
        pipe if stream.write_through else io.BufferedWriter(pipe),
        stream.encoding,
        stream.errors,
        line_buffering=stream.line_buffering,
        write_through=stream.write_through,
    )
