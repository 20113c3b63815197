"""Keep who has solved which exercise, and export it as a table for grading."""

from __future__ import annotations

import csv
import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from labkit.classroom.roster import Roster
from labkit.classroom.vote_count import clean_text
from labkit.errors import UsageError
from labkit.setup.paths import write_private
from labkit.words import natural

SOLVED = "right"
MAX_TEXT = 100  # characters of a lesson or an exercise: every learner can send any message


class Results:
    """The result of each learner in each exercise. What was solved once stays so, also when the class begins again."""

    def __init__(self, roster: Roster, accounts: Mapping[str, str] | None = None) -> None:
        """``accounts`` are the names of the members by their users on the broker."""
        self._roster, self._accounts = roster, accounts or {}
        self._file = roster.home / "results.json"
        known = self._file.read_text(encoding="utf-8") if self._file.exists() else "{}"
        self._marks: dict[str, dict[str, str]] = json.loads(known)

    def add(self, _: str, message: Mapping[str, Any]) -> None:
        """Keep the result in a message of the kind "check"; one without a member's name has none."""
        lesson, title, mark = (
            clean_text(message.get(part) or "", MAX_TEXT) for part in ("lesson", "question", "answer")
        )
        member = self._accounts.get(str(message.get("who")))
        if member and title:
            marks, exercise = self._marks.setdefault(member, {}), f"{lesson.partition('_')[0]}: {title}"
            if marks.get(exercise) != SOLVED:
                marks[exercise] = mark
            write_private(self._file, json.dumps(self._marks))

    def export(self, file: Path) -> None:
        """Write a row for each learner, with an empty column for the names. Raises UsageError if the file exists."""
        exercises = sorted({exercise for marks in self._marks.values() for exercise in marks}, key=natural)
        rows = [["learner", "code", "name", "solved", *exercises]]
        for member in self._roster.learners:
            marks = self._marks.get(member.name, {})
            solved = str([*marks.values()].count(SOLVED))
            rows.append([member.name, member.code, "", solved, *(marks.get(each, "") for each in exercises)])
        safe = [[_safe_cell(cell) for cell in row] for row in rows]
        try:
            with file.open("x", encoding="utf-8-sig", newline="") as text:  # so that Excel reads it as UTF-8
                csv.writer(text).writerows(safe)
        except OSError as error:
            raise UsageError(
                f"{file} can't be written: {error.strerror}.", do="Choose another file."
            ) from error


def _safe_cell(text: str) -> str:
    """Return a cell that can be written and that a spreadsheet won't evaluate as a formula."""
    cell = clean_text(text)  # a file from an earlier release can contain anything
    return f"'{cell}" if cell.lstrip().startswith(("=", "+", "-", "@")) else cell
