"""Prepare what the lab's programs print for the live picture: plain, short lines.

Only a live view has this output. It isn't attached to the ledger, so no saved or exported run can contain it.
"""

import re
from collections.abc import Sequence
from typing import TypedDict

from labkit.base.words import plain
from labkit.programs.program import Program

MAX_PROGRAMS = 6
MAX_LINE_LENGTH = 200  # characters
MAX_LINES = 200  # per program, in the final scene
# Every other scene repeats only the latest lines, and the browser pieces them together.
RECENT_LINES = 20
RECENT_CHARACTERS = 3 * MAX_LINE_LENGTH
ESCAPE_SEQUENCE = re.compile(r"\x1b(?:\[[0-?]*[ -/]*[@-~]|\][^\x07\x1b]*(?:\x07|\x1b\\))")
# A traceback's folders would crowd out its file names, and reveal the author's paths in a published lesson.
TRACEBACK_FOLDER = re.compile(r'(?<=^  File ")[^"]*[/\\]')


class Printed(TypedDict):
    """The latest ``lines`` of a program, and the number of lines ``before`` them."""

    name: str
    pid: int
    before: int
    lines: list[str]


class ProgramOutput:
    """The latest output of an experiment's programs."""

    def __init__(self) -> None:
        self._tails: dict[Program, tuple[int, str]] = {}
        self.hidden_programs = 0

    def read(self, launched: Sequence[Program]) -> bool:
        """Read the output of the latest program with each name, and return True if anything is new."""
        programs = list({program.name: program for program in launched}.values())
        tails = {program: program._reader.tail() for program in programs[:MAX_PROGRAMS]}
        changed = tails != self._tails
        self._tails = tails
        self.hidden_programs = len(programs) - len(tails)
        return changed

    def printed(self, *, final: bool) -> list[Printed]:
        """Return each program's lines for a scene."""
        outputs = []
        for program, (dropped, text) in self._tails.items():
            raw_lines = text.removesuffix("\n").split("\n") if text else []
            limit = MAX_LINES if final else RECENT_LINES
            lines = [self._clean(line) for line in raw_lines[-limit:]]
            while not final and sum(map(len, lines)) > RECENT_CHARACTERS:
                del lines[0]
            before = dropped + len(raw_lines) - len(lines)
            outputs.append(Printed(name=program.name, pid=program.pid, before=before, lines=lines))
        return outputs

    def _clean(self, line: str) -> str:
        # A progress bar overwrites its line after each carriage return.
        line = ESCAPE_SEQUENCE.sub("", line).rstrip("\r").rpartition("\r")[2]
        line = TRACEBACK_FOLDER.sub("…/", line)
        if len(line) > MAX_LINE_LENGTH:
            line = line[: MAX_LINE_LENGTH - 1] + "…"
        return plain(line)
