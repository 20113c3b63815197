"""Find the traceback in what a Python program printed, and reduce it to the program's own lines."""

import re
import sysconfig
from dataclasses import dataclass
from pathlib import Path

from labkit.programs import probe

HEADER = "Traceback (most recent call last):"
MAX_FRAMES = 4  # the innermost ones
MAX_LINE_LENGTH = 300  # characters
LIBRARIES = (
    *(sysconfig.get_path(name) for name in ("stdlib", "purelib", "platlib")),
    str(Path(probe.__file__).resolve().parent),
    "<frozen ",
)
_FRAME = re.compile(r'  File "(?P<file>.+)", line (?P<line>\d+)(?P<function>.*)')
_PIKA_LOG = re.compile(r"[A-Z]+:pika\.")
_ERROR = re.compile(r"(?P<name>[A-Za-z_][\w.]*)(:.*)?")


@dataclass(frozen=True)
class Traceback:
    """A traceback without the frames of libraries."""

    error_name: str  # "NameError", "pika.exceptions.AMQPConnectionError"
    text: str

    @property
    def short_name(self) -> str:
        """The exception's class without its module."""
        return self.error_name.rpartition(".")[2]

    @property
    def last_line(self) -> str:
        """The exception's class, without its module, and the first line of its message."""
        return self.short_name + self.text.rpartition("\n")[2].removeprefix(self.error_name)


def last_traceback(output: str) -> Traceback | None:
    """Return the last traceback in a program's output, or None if there is none.

    Python prints a syntax error without the usual header, so this looks for frames.
    """
    traceback = None
    frames: list[list[str]] = []
    for line in output.splitlines():
        if _FRAME.fullmatch(line):
            frames.append([line])
        elif frames and line.startswith("  "):
            frames[-1].append(line)
        elif frames:
            if error := _ERROR.fullmatch(line):
                lines = [HEADER, *_own_lines(frames), line]
                traceback = Traceback(error["name"], "\n".join(text[:MAX_LINE_LENGTH] for text in lines))
            frames = []
    return traceback


def without_pika_log(output: str) -> list[str]:
    """Return the lines of a program's output, except for pika's log records and their tracebacks."""
    lines = []
    in_record = False
    in_frames = False
    for line in output.splitlines():
        if _PIKA_LOG.match(line):
            in_record = True
            in_frames = False
        elif in_record and (line == HEADER or line.startswith("  ")):
            in_frames = True
        elif in_frames:
            # This line names the exception.
            in_frames = False
        elif line:
            in_record = False
            lines.append(line)
    return lines


def _own_lines(frames: list[list[str]]) -> list[str]:
    """Return the lines of the frames that aren't in a library, with file names instead of paths."""
    own_frames = []
    for first_line, *code in frames:
        frame = _FRAME.fullmatch(first_line)
        if frame and not frame["file"].startswith(LIBRARIES):
            place = f'  File "{Path(frame["file"]).name}", line {frame["line"]}{frame["function"]}'
            own_frames.append([place, *code])
    return [line for frame_lines in own_frames[-MAX_FRAMES:] for line in frame_lines]
