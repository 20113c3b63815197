"""Lessons 00 to 05 need nothing from the optional lessons between them, and can be read without a kernel."""

import re

import nbformat
import pytest
from PIL import Image
from support.notebooks.kernels import core
from support.notebooks.lessons import FOLDER, MAIN_PATH, named, number_of

OPTIONAL_MATERIAL = re.compile(r'basic_reject|"nobody"|\b0[35][bc]\b')


@pytest.mark.parametrize("path", named(MAIN_PATH))
def test_no_prerequisite_program_or_quiz_relies_on_an_optional_lesson(path):
    opening, *cells = nbformat.read(path, as_version=4).cells
    texts = FOLDER.parent / "labkit" / "exercises" / f"lesson_{number_of(path)}" / "texts.md"
    required = [opening.source, texts.read_text("utf-8")]
    required += [cell.source for cell in cells if cell.cell_type == "code"]
    assert OPTIONAL_MATERIAL.findall("\n".join(required)) == []


@pytest.mark.parametrize("path", named(MAIN_PATH))
def test_the_text_after_a_predicted_outcome_states_the_finding_folded_and_off_the_slides(path):
    cells = nbformat.read(path, as_version=4).cells
    outcomes = [position for position, cell in enumerate(cells) if ".reveal_" in cell.source]
    assert outcomes
    for position in outcomes:
        finding = next(cell for cell in cells[position:] if cell.cell_type == "markdown")
        assert re.fullmatch(r"<details><summary>\D+</summary>\n\n.+\.\n\n</details>", finding.source), (
            finding.id
        )
        assert finding.metadata.slideshow.slide_type == "skip"


@pytest.mark.parametrize("path", named(MAIN_PATH))
def test_the_recap_opens_with_a_still_and_a_caption_after_the_cores_predictions(path):
    sources = [cell.source for cell in core(path).cells]
    (recap,) = (source for source in sources if source.startswith("## Recap"))
    still = re.fullmatch(r"## Recap\n\n!\[.+\]\((.+)\)\n\n\*.+\*", recap)
    with Image.open(FOLDER / still[1]) as image:
        assert image.width >= 700 and len(image.convert("L").getcolors()) > 20
    assert not any("lesson.predict(" in source for source in sources[sources.index(recap) :])


@pytest.mark.parametrize("path", named(MAIN_PATH))
def test_something_moves_before_any_quiz(path):
    code = [cell.source for cell in core(path).cells if cell.cell_type == "code"]
    first_motion = next(
        index for index, source in enumerate(code) if re.search(r"live\.watch|panels\.", source)
    )
    assert not any(".ask(" in source for source in code[:first_motion])
    assert first_motion <= (1 if number_of(path) == "00" else 3)
