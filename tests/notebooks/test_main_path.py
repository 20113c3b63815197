"""Lessons 00 to 05 need nothing from the optional lessons between them."""

import re

import nbformat
import pytest
from support.lessons import FOLDER, MAIN_PATH, named, number_of

OPTIONAL_MATERIAL = re.compile(r'basic_reject|"nobody"|\b0[35]b\b')


@pytest.mark.parametrize("path", named(MAIN_PATH))
def test_no_prerequisite_program_or_quiz_relies_on_an_optional_lesson(path):
    opening, *cells = nbformat.read(path, as_version=4).cells
    texts = FOLDER.parent / "labkit" / "exercises" / f"lesson_{number_of(path)}" / "texts.md"
    required = [opening.source, texts.read_text("utf-8")]
    required += [cell.source for cell in cells if cell.cell_type == "code"]
    assert OPTIONAL_MATERIAL.findall("\n".join(required)) == []
