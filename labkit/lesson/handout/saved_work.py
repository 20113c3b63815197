"""Describe a learner's notebook: when it was saved, which exercises are solved in it, and which answers it lacks."""

import re
from dataclasses import dataclass
from datetime import datetime

from labkit.base.words import listed, plural
from labkit.lesson.answer_times import answered_after
from labkit.lesson.handout.executed_notebook import ExecutedNotebook
from labkit.lesson.lesson_file import LAB_NAME

# The first line of an exercise's feedback. Its groups are the verdict and the title.
FEEDBACK = re.compile(r"(✔ Correct|✘ Not quite|○ Not attempted|○ Not graded) – (.+)")


@dataclass(frozen=True)
class SavedWork:
    """The exercises by title, and the ``missing`` exercises and predictions that were answered after ``saved_at``."""

    saved_at: datetime
    solved: list[str]
    unsolved: list[str]
    missing: list[str]

    @property
    def lines(self) -> list[str]:
        """The sentences about the time and the exercises."""
        saved = self.saved_at
        lines = [f"Last saved on {saved:%B} {saved.day}, {saved.year} at {saved:%H:%M %Z}."]
        if self.solved:
            lines.append(f"{plural(len(self.solved), 'exercise')} solved: {_quoted(self.solved)}")
        else:
            lines.append("No exercises solved.")
        if self.unsolved:
            lines.append(f"Not solved yet: {_quoted(self.unsolved)}")
        return lines

    @property
    def warning(self) -> str:
        """The sentence about the missing answers, or an empty string."""
        if not self.missing:
            return ""
        answers = plural(len(self.missing), "newer answer")
        return f"This page is missing {answers}, given after the notebook was saved: {_quoted(self.missing)}"


def saved_work(executed: ExecutedNotebook, saved_at: float) -> SavedWork:
    """Return what a notebook has and lacks. Its file was written at ``saved_at``, in seconds since 1970."""
    is_solved: dict[str, bool] = {}
    for cell in executed.notebook.cells:
        for output in cell.get("outputs", ()):
            if feedback := FEEDBACK.match(output.get("data", {}).get("text/plain", "")):
                verdict, title = feedback.groups()
                is_solved[title] = is_solved.get(title, False) or verdict.startswith("✔")
    lab = LAB_NAME.search("\n".join(cell.source for cell in executed.notebook.cells))
    return SavedWork(
        datetime.fromtimestamp(saved_at).astimezone(),
        solved=[title for title in is_solved if is_solved[title]],
        unsolved=[title for title in is_solved if not is_solved[title]],
        missing=answered_after(saved_at, executed.path, lab[1] if lab else ""),
    )


def _quoted(titles: list[str]) -> str:
    return listed([f"“{title}”" for title in titles])
