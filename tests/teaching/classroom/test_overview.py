"""The first pages of a class name the lessons, their headings and their votes as they are."""

import json
import re

from labkit.setup.lesson_copies import NOTEBOOKS
from labkit.teaching.classroom.overview import FILE, PLANS, write_overview, write_plans

ROW = re.compile(r"^\| (\S+) \| (\d[\da-z, ]*) \| (\*.*\*|None) \| (.*) \|$", re.MULTILINE)
ITALIC = re.compile(r"(?<!\*)\*([^*\n]+)\*(?!\*)")


def sections(lesson):
    """Return the code below each heading of a lesson, without the minutes that some headings have."""
    (path,), found = NOTEBOOKS.glob(f"{lesson}_*.ipynb"), {"": ""}
    for cell in json.loads(path.read_text(encoding="utf-8"))["cells"]:
        text = "".join(cell["source"])
        if cell["cell_type"] == "code":
            found[[*found][-1]] += text
        else:
            headings = re.findall(r"^#{1,3} (.+?)(?: \(\d+ minutes?\))?$", text, re.MULTILINE)
            found |= dict.fromkeys(headings, "")
    return found


def test_the_overview_has_a_working_link_to_each_numbered_lesson(tmp_path):
    write_overview(tmp_path)
    rows = re.findall(
        r"^\| \[\d.+?\]\((.+?)\) \| \d+ \| \d* \| \S", (tmp_path / FILE).read_text("utf-8"), re.M
    )
    assert rows == sorted(path.name for path in NOTEBOOKS.glob("[0-9]*.ipynb"))


def test_the_links_in_the_teachers_plans_open_the_lessons_next_to_them(tmp_path):
    write_plans(tmp_path)
    links = set(re.findall(r"\]\((?!#)(.*?)\)", (tmp_path / PLANS).read_text("utf-8")))
    assert links and links <= {path.name for path in NOTEBOOKS.glob("*.ipynb")}


def test_the_teachers_plans_name_sections_and_votes_as_the_lessons_have_them(tmp_path):
    write_plans(tmp_path)
    text = (tmp_path / PLANS).read_text("utf-8")
    assert ".md" not in "".join(re.findall(r"\]\((.*?)\)", text)), "the teacher's folder has no other page"
    rows = ROW.findall(text)
    lessons = {path.stem.partition("_")[0] for path in NOTEBOOKS.glob("[0-9]*.ipynb")}
    for when, numbers, named, what in rows:
        known = {}
        for lesson in numbers.split(", "):
            known |= sections(lesson)
        assert {*ITALIC.findall(f"{named} {what}")} <= {*known}, numbers
        if "**Vote.**" in what or "–" not in when:  # the course's rows name only votes there
            assert all("lesson.predict(" in known[heading] for heading in ITALIC.findall(named)), numbers
    everywhere = {heading for lesson in lessons for heading in sections(lesson)}
    assert {*ITALIC.findall(text)} <= everywhere
    assert {lesson for _, numbers, *_ in rows for lesson in numbers.split(", ")} == lessons
