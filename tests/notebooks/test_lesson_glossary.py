"""The glossary is the same in lesson 00 and in the docs, and each term is linked where the course first uses it."""

import re

import nbformat
import pytest
from support.notebooks.lessons import FOLDER, LESSONS, number_of

ROW = re.compile(r"^\| (.+?) \| (.+?) \| \[(\w+)\]\((?:\.\./\.\./notebooks/)?([\w.]+)\) \|$", re.M)
LINK = re.compile(r"\[([^\]]+)\]\((?:00_start_here\.ipynb)?#Glossary\)")


def lesson(number):
    (path,) = (each for each in LESSONS if number_of(each) == number)
    return "\n".join(cell.source for cell in nbformat.read(path, as_version=4).cells if cell.id != "glossary")


def rows():
    cells = nbformat.read(FOLDER / "00_start_here.ipynb", as_version=4).cells
    return ROW.findall(next(cell.source for cell in cells if cell.id == "glossary"))


def test_lesson_00_and_the_docs_have_the_same_glossary():
    assert rows() == ROW.findall((FOLDER.parent / "docs" / "learning" / "glossary.md").read_text("utf-8"))
    assert 30 <= len(rows()) <= 40
    assert all((FOLDER / file).name.startswith(number) for _, _, number, file in rows())


@pytest.mark.parametrize(("term", "number"), [(term, number) for term, _, number, _ in rows()])
def test_a_term_is_linked_in_the_lesson_that_uses_it_first(term, number):
    linked = " ".join(LINK.findall(lesson(number))).lower()
    if number == "00":
        assert "glossary" in linked
    else:
        assert re.split(r"[,*]+", term.strip("*"))[0].strip().lower() in linked
