"""Write the first pages of a class: the lessons, with the minutes that they take, and the teacher's plans."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from pathlib import Path

from labkit.setup.lesson_copies import NOTEBOOKS
from labkit.setup.paths import FILES

FILE, PLANS = "overview.md", "teaching.md"
TITLE = re.compile(r"^# (.+)$", re.MULTILINE)
SITUATION = re.compile(r"^\*\*(.+?)\*\*", re.MULTILINE | re.DOTALL)  # with which a lesson begins
MINUTES = re.compile(r"\*\*Time:\*\* about (\d+) minutes, plus (\d+)")
OTHER_PAGE = re.compile(r"\[([^]]+)\]\((?!#)[^)]*\.md[^)]*\)")
HEAD = """# The lessons

Start with the first lesson. Click a title to open it.

| Lesson | Minutes | Deeper (optional) | Why it matters |
|---|---|---|---|
"""


def write_overview(folder: Path) -> None:
    """Write the list of lessons into a member's folder."""
    (folder / FILE).write_text(HEAD + "".join(_rows()), encoding="utf-8")


def write_plans(folder: Path) -> None:
    """Write the manual's page for teachers into the teacher's folder, where its links open the lessons."""
    text = (FILES / "docs" / PLANS).read_text(encoding="utf-8").replace("(../notebooks/", "(")
    (folder / PLANS).write_text(OTHER_PAGE.sub(r"\1", text), encoding="utf-8")


def _rows() -> Iterator[str]:
    """Yield a row of the table for each lesson that says how long it takes."""
    for path in sorted(NOTEBOOKS.glob("*.ipynb")):
        text = "".join(json.loads(path.read_text(encoding="utf-8"))["cells"][0]["source"])
        title, situation, minutes = (part.search(text) for part in (TITLE, SITUATION, MINUTES))
        if title and situation and minutes:
            why = " ".join(situation[1].split())
            yield f"| [{title[1]}]({path.name}) | {minutes[1]} | {minutes[2]} | {why} |\n"
