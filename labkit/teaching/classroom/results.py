"""Keep who has solved which exercise, and export it as a table for grading.

A result is credited to the account that published it, which RabbitMQ verifies. A result without a verified account,
such as one from an outdated version of the lab, counts on the teacher's page but not in the table.

A column is named after the lesson and the exercise in the course, whatever the learner's notebook calls them.
"""

import json
import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from labkit.base.paths import write_private
from labkit.base.words import csv_text, natural, plain, plural
from labkit.errors import SetupError, UsageError
from labkit.lesson.votes import CHECK
from labkit.teaching.classroom.answer_filter import AnswerFilter
from labkit.teaching.classroom.csv_table import LEFT_ALONE, CsvTable
from labkit.teaching.classroom.roster import Member, Roster
from labkit.teaching.classroom.vote_count import SOLVED, clean_text

UNSOLVED = ("", "wrong", "not attempted")  # the only cells that a later export overwrites
EXERCISE = re.compile(r".*: ")  # "lesson: title", even if only an earlier export knows about the exercise
MAX_TEXT = 100  # characters of a lesson or an exercise in a heading


class Results:
    """The result of each learner in each exercise. What was solved once stays so, also when the class begins again."""

    def __init__(self, roster: Roster, accounts: Mapping[str, str] | None = None) -> None:
        """``accounts`` are the names of the members by their users on the broker."""
        self._roster, self._accounts = roster, accounts or {}
        self._file = roster.home / "results.json"
        self._marks: dict[str, dict[str, str]] = _load(self._file)
        self._left_out_file = roster.home / "results-left-out.json"
        self._left_out: dict[str, int] = _load(self._left_out_file)  # by member

    def add(self, kind: str, message: Mapping[str, Any]) -> None:
        """Keep the result in a message of the kind "check"; one without a member's name has none."""
        member = self._accounts.get(str(message.get("who")))
        if not member or kind != CHECK:
            return
        filtered = AnswerFilter().apply(kind, message)
        if filtered.left_out:
            # If writing fails, the listener passes the same message again.
            counts = self._left_out | {member: self._left_out.get(member, 0) + 1}
            write_private(self._left_out_file, json.dumps(counts))
            self._left_out = counts
            return
        lesson = clean_text(filtered.message["lesson"], MAX_TEXT).partition("_")[0]
        exercise = f"{lesson}: {clean_text(filtered.message['question'], MAX_TEXT)}"
        marks = self._marks.setdefault(member, {})
        if marks.get(exercise) != SOLVED:
            marks[exercise] = filtered.message["answer"]
        write_private(self._file, json.dumps(self._marks))

    def as_messages(self) -> list[dict[str, str]]:
        """Return each stored result as the message of the kind "check" that its account would send."""
        messages = []
        for account, member in self._accounts.items():
            for exercise, mark in self._marks.get(member, {}).items():
                lesson, _, title = exercise.partition(": ")
                messages.append({"who": account, "lesson": lesson, "question": title, "answer": mark})
        return messages

    def export(self, file: Path) -> list[str]:
        """Write a row for each learner to a CSV file, or add the latest results to the table that's already in it.

        The teacher's own columns, rows and marks stay as they are, and a solved exercise stays solved.

        Returns:
            A line for each cell that was overwritten, or that was kept although the lab has a different result,
            and for each learner with results that were left out.

        Raises:
            UsageError: If there is no class, or the file can't be written or holds something other than its table.
        """
        if not self._roster.learners:
            raise UsageError(
                "There's nothing to export, because no class has been started here yet.",
                do="Start one with: python3 -m labkit class",
            )
        table = CsvTable(file, "learner")
        # A teacher who has deleted the codes has probably shared the file, so they must not come back.
        if table.is_new:
            table.column("code")
            table.column("name")
        table.column("solved")
        for exercise in sorted({name for marks in self._marks.values() for name in marks}, key=natural):
            table.column(_safe_cell(exercise))
        notes = []
        for member in self._roster.learners:
            for row in table.rows_for(member.name):
                _fill_in_code(table, row, member)
                changes = _update(table, row, self._marks.get(member.name, {}))
                notes += [f"{member.name}, {change}" for change in changes]
            if count := self._left_out.get(member.name):
                results = plural(count, "result")
                notes.append(f"{member.name}: left out {results} for exercises that aren't in the course")
        table.save()
        return notes


def _load(file: Path) -> dict[str, Any]:
    """Return what a file has for each member, or nothing if it doesn't exist. Raises SetupError if it's damaged."""
    try:
        return dict(json.loads(file.read_text(encoding="utf-8"))) if file.exists() else {}
    except (ValueError, TypeError) as error:
        raise SetupError(
            f"The file with the class's exercise results, {file}, is damaged.",
            do="Restore it from a backup, or delete it to continue without the earlier results.",
        ) from error


def _fill_in_code(table: CsvTable, row: list[str], member: Member) -> None:
    """Put the member's code into a new row. Raises UsageError if the row has a different code."""
    if "code" not in table.headings:
        return
    position = table.column("code")
    if row[position].strip() not in ("", member.code):
        raise UsageError(
            f"{table.file} seems to belong to another class, because it has a different code for {member.name}.",
            do=LEFT_ALONE,
        )
    if not any(cell for cell in row if cell != member.name):
        row[position] = member.code


def _update(table: CsvTable, row: list[str], marks: Mapping[str, str]) -> list[str]:
    """Put a learner's marks into their row, and describe the cells that the teacher should know about."""
    changes = []

    def overwrite(heading: str, value: str) -> None:
        position = table.column(heading)
        if row[position] not in ("", value):
            changes.append(f"{plain(heading)}: {row[position]!r} is now {value!r}")
        row[position] = value

    for exercise, mark in marks.items():
        heading = _safe_cell(exercise)
        result = _safe_cell(mark)
        cell = row[table.column(heading)]
        if cell in UNSOLVED:
            overwrite(heading, result)
        elif cell != result:
            changes.append(f"{plain(heading)}: kept {cell!r}, although the lab's result is {result!r}")
    total = row[table.column("solved")]
    if not total or total.isdecimal():
        cells = [cell for heading, cell in zip(table.headings, row, strict=True) if EXERCISE.match(heading)]
        overwrite("solved", str(cells.count(SOLVED)))
    return changes


def _safe_cell(text: str) -> str:
    """Return a cell that can be written and that a spreadsheet won't evaluate as a formula."""
    return csv_text(clean_text(text))  # a file from an earlier release can contain anything
