"""Join the cells that start with ``# Part N`` into the script that the learner keeps."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable

from labkit.errors import UsageError
from labkit.lab import Lab
from labkit.lesson.program_file import ProgramFile

SCRIPT = "my_lab.py"
PART = re.compile(r"\s*# Part (\d+)\b")
PART_COUNT = 11


def save_script(lab: Lab) -> None:
    """Save the parts as they last ran in this kernel, and say how to run them. Edits to the file are backed up."""
    from IPython import get_ipython

    script = join_parts(get_ipython().history_manager.input_hist_raw)
    backup = ProgramFile(SCRIPT).write("05c", script)
    print(f"Saved {SCRIPT}.")
    if backup:
        print(f"The previous version is now in {backup}.")
    print(f"To run it on this broker, open a terminal and type: python {SCRIPT} {lab.broker.management_url}")


def join_parts(cells: Iterable[str]) -> str:
    """Return the latest version of each part, in order. Raises UsageError if a part is missing or isn't Python."""
    parts = {}
    for cell in cells:
        if match := PART.match(cell):
            parts[int(match[1])] = cell.strip()
    for number in sorted({*range(1, PART_COUNT + 1), *parts}):
        if number not in parts:
            raise UsageError(
                f"{SCRIPT} wasn't saved, because part {number} hasn't run since the kernel started.",
                do=f'Run that cell with "# Part {number}" as its first line, and save again.',
            )
        try:
            ast.parse(parts[number])
        except SyntaxError as error:
            raise UsageError(
                f"{SCRIPT} wasn't saved, because line {error.lineno} of part {number} isn't valid in a script.",
                do="Fix that cell, run it, and save again.",
            ) from error
    return "\n\n\n".join(parts[number] for number in sorted(parts)) + "\n"
