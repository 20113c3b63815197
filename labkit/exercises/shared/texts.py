"""Read what a lesson's questions and exercises say from its Markdown file, such as ``lesson_01/texts.md``.

A section ``## before`` has questions with their answers: "[x]" marks the right one, and "→" precedes the reason. A
question may begin with the chart of a recorded run. A section ``## share: Share the tasks evenly`` has an exercise: its
hints as a numbered list, its solution as code, and why that is right.
"""

import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

from labkit.base import package_files
from labkit.exercises.shared import recorded_runs
from labkit.exercises.shared.exercise import Exercise
from labkit.lesson import Question, Questions

SECTION = re.compile(r"^## (\w+)(?:: (.*))?\n", re.M)
QUESTION = re.compile(r"^(?:!\[(\w+)\]\((\S+)\)\n)?(.+)\n((?:- \[[ x]\] .+(?:\n|\Z))+)", re.M)
OPTION = re.compile(r"^- \[([ x])\] (.+?) → (.+)$", re.M)
HINT = re.compile(r"^\d\. (.+)$", re.M)
EXERCISE = re.compile(r"\s*(.+?)\n```python\n(.+?)\n```\n\s*(.+?)\s*", re.S)


class Texts:
    """The questions and exercises of one lesson: ``Texts("lesson_01")``."""

    def __init__(self, lesson: str, folder: Path | None = None) -> None:
        """Read ``texts.md`` in the lesson's own folder, or the file named after the lesson in another ``folder``."""
        file = folder / f"{lesson}.md" if folder else recorded_runs.FOLDER / lesson / "texts.md"
        text = package_files.read_text(file)
        _, *parts = SECTION.split(text)
        self._sections = {name: (title, body) for name, title, body in zip(*[iter(parts)] * 3, strict=True)}

    def questions(self, *names: str) -> list[Questions]:
        """Return the questions of each of these sections."""
        bodies = [self._sections[name][1] for name in names]
        return [Questions(*(_question(*match) for match in QUESTION.findall(body))) for body in bodies]

    def exercise(self, check: Callable[[Any], str], **settings: bool) -> Exercise:
        """Return the exercise that has the name of this check; use it as a decorator."""
        title, body = self._sections[check.__name__]
        found = EXERCISE.fullmatch(body)
        assert found, f"The exercise {check.__name__} is missing its hints, its solution or its explanation."
        hints, solution, why = found.groups()
        return Exercise(title, check, hints=HINT.findall(hints), solution=solution, why=why, **settings)


def _question(chart: str, run: str, text: str, lines: str) -> Question:
    options = OPTION.findall(lines)
    reasons = {option: reason for _, option, reason in options}
    (right,) = [option for mark, option, _ in options if mark == "x"]
    why = reasons.pop(right)
    picture = recorded_runs.picture(run, chart) if chart else None
    return Question(text, [option for _, option, _ in options], right, why, reasons, picture)
