"""Write the first pages of a class: the lessons, with the minutes that they take, and the teacher's plans."""

import re
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import quote

from labkit.base.file_owners import FileKind
from labkit.base.log import ignoring
from labkit.base.paths import FILES
from labkit.base.user_files import SaveError, save_files
from labkit.setup.course_folder import current_course, lesson_folder, notebooks_in, read_notebook, source_of
from labkit.setup.lesson_copies import copies_folder

FILE, PLANS = "overview.md", "teaching.md"  # in a member's folder
PLANS_SOURCE = FILES / "docs" / "teaching" / "lesson-plans.md"
TITLE = re.compile(r"^# (.+)$", re.MULTILINE)
# A lesson begins with a bold sentence below its title, and then says "**Time:** about 23 minutes, plus 26 minutes".
SITUATION = re.compile(r"\A# .+\n+\*\*([^*]*[^*:])\*\*")
# How the word for minutes starts in common languages. A number with any other unit could be hours, or a lesson.
MINUTE_UNITS = "min|мин|хв|λεπτ|perc\\b|dakika|menit|phút|دقيق|دقائق|דקות|मिनट|นาที|分|분"
DURATION = rf"[^*\n\d]*(\d+(?:[-–.,]\d+)?)\s?(?:{MINUTE_UNITS})"
MINUTES = re.compile(rf"\*\*[^*\n]+(?:[:：]\*\*|\*\*\s?[:：]){DURATION}(?:{DURATION})?", re.IGNORECASE)
OTHER_PAGE = re.compile(r"\[([^]]+)\]\((?!#)[^)]*\.md[^)]*\)")
LESSON_LINK = re.compile(r"\[([^]]+)\]\([^)]*\.ipynb\)")
HEAD = """# The lessons

Start with the first lesson. Click a title to open it.

| Lesson | Minutes | Deeper (optional) | Why it matters |
|---|---|---|---|
"""
SAVED_OVERVIEW = FileKind("list of lessons", rb"\A# The lessons\s+Start with the first lesson\.")
SAVED_PLANS = FileKind("lesson plans", rb"\A# Lesson plans\s+Teach \[the whole story")


def write_overview(folder: Path) -> None:
    """Write the list of lessons into a member's folder."""
    with ignoring(SaveError):  # a page that the member has edited stays
        save_files(folder / FILE, SAVED_OVERVIEW, HEAD + "".join(_rows()))


def write_plans(folder: Path) -> None:
    """Write the manual's page for teachers into the teacher's folder, where its links open the lessons."""
    text = PLANS_SOURCE.read_text(encoding="utf-8").replace("(../../notebooks/", "(")
    if current_course():  # it may not have those lessons
        text = LESSON_LINK.sub(r"\1", text)
    with ignoring(SaveError):  # the teacher's own notes stay
        save_files(folder / PLANS, SAVED_PLANS, OTHER_PAGE.sub(r"\1", text))


def _rows() -> Iterator[str]:
    """Yield a row of the table for each notebook, with whatever its first text cell says about it."""
    for path in notebooks_in(lesson_folder()):
        cells = read_notebook(path)["cells"]
        text = next((source_of(cell) for cell in cells if cell["cell_type"] == "markdown"), "")
        title = _cell(TITLE, text) or path.stem
        link = quote((copies_folder(Path()) / path.name).as_posix())
        columns = [
            f"[{title}]({link})",
            _cell(MINUTES, text),
            _cell(MINUTES, text, 2),
            _cell(SITUATION, text),
        ]
        yield f"| {' | '.join(columns)} |\n"


def _cell(pattern: re.Pattern[str], text: str, group: int = 1) -> str:
    """Return a part of the text as a cell of a Markdown table, or an empty string if the text doesn't have it."""
    match = pattern.search(text)
    part = (match[group] or "") if match else ""
    return re.sub(r"[][|]", r"\\\g<0>", " ".join(part.split()))
