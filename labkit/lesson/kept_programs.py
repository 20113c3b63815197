"""Write the programs that learners keep from lesson to lesson, and never overwrite what a learner has changed.

``%%keep 04 worker.py`` at the top of a cell writes the cell to ``worker.py``, as ``%%writefile`` does. If the
learner has changed that file, or it comes from a later lesson, it stays as it is, and lesson 04's version is written to
``worker_04.py``.
"""

from __future__ import annotations

import difflib
import hashlib
import html
import re
from pathlib import Path

from labkit.clients.program_lookup import lesson_versions
from labkit.errors import UsageError
from labkit.lab import open_labs
from labkit.lesson.cards import folded
from labkit.lesson.old_mails import remove_old_mails
from labkit.lesson.program_versions import LESSONS
from labkit.notebook import show

_LINE = re.compile(r"(\d\d[a-z]?) ([a-z_]+\.py)")
_written: dict[Path, tuple[str, str]] = {}  # by file: the cell that wrote it last, and what it wrote


def digest(text: str) -> str:
    """Return a short hash that identifies a program."""
    return hashlib.sha256(text.strip().encode()).hexdigest()[:12]


def keep(line: str, cell: str, cell_id: str = "") -> None:
    """Write the cell to a file: ``%%keep 04 worker.py``. Raises UsageError for a line of another form.

    A cell may replace what it wrote earlier; ``cell_id`` tells it from other cells that write the same program.
    """
    if not (match := _LINE.fullmatch(line.strip())):
        raise UsageError(
            f"Invalid arguments for %%keep: {line!r}.",
            do="Specify the lesson number and the file name, for example: %%keep 04 worker.py",
        )
    lesson, program = match.groups()
    own, text = Path(program), cell if cell.endswith("\n") else cell + "\n"
    file, number = own, 1
    while not _replaceable(file, text, lesson, cell_id):
        file = own.with_stem(f"{own.stem}_{lesson}" + (f"_{number}" if number > 1 else ""))
        number += 1
    _written[file.absolute()] = cell_id, text
    lesson_versions[program] = str(file)
    if not file.exists() or _read(file) != text:
        file.write_text(text, encoding="utf-8")
        if digest(text) in LESSONS:  # a lesson's new program, and not the learner's change of it
            for lab in open_labs.labs()[:1]:
                remove_old_mails(lab.broker)
    if file == own:
        print(f"Saved {program}.")
    else:
        _explain(own, file, lesson, text)


def _replaceable(file: Path, text: str, lesson: str, cell_id: str) -> bool:
    """Return True if nothing of the learner's is lost when the text is written to this file."""
    if not file.exists():
        return True
    present = _read(file)
    if present == text or (cell_id, present) == _written.get(file.absolute()):
        return True
    return LESSONS.get(digest(present), "99") <= lesson


def _read(file: Path) -> str:
    return file.read_text(encoding="utf-8", errors="replace")


def _explain(own: Path, file: Path, lesson: str, text: str) -> None:
    """Show why the learner's file stays as it is, and the difference to the lesson's version."""
    present = _read(own)
    origin = LESSONS.get(digest(present))
    reason = f"Your {own} is from lesson {origin}" if origin else f"You have changed {own}"
    message = f"{reason}, so it wasn't overwritten. Lesson {lesson}'s version has been saved as {file}"
    if text.startswith('"""') and not text.startswith('"""python '):  # a module of an earlier release
        message += f". Programs that import {own.stem} will use your version."
    else:
        message += (
            f", and the lesson will run that file. In a terminal, type {file} wherever the lesson says {own}."
        )
    difference = "\n".join(
        difflib.unified_diff(present.splitlines(), text.splitlines(), str(own), str(file), lineterm="", n=1)
    )
    inside = f'<pre style="margin:0; font-size:.85em">{html.escape(difference)}</pre>'
    show(
        f"{message}\n\n{difference}",
        f"<p>{html.escape(message)}</p>{folded('neutral', 'Show the differences', inside)}",
    )
