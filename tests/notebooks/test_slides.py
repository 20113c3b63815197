"""``labkit start --present``: a lesson as slides, on which a prediction is answered and the live view moves."""

import html

import pytest
from browsing import READY, RUN, keep_notebooks_as_they_are, stored
from kernels import core
from lessons import FOLDER
from waiting import until

from labkit.commands import jupyter_servers, presentation

LESSON = "lab/tree/notebooks/01_round_robin.ipynb"
FITS = """() => [...document.querySelectorAll(".lk-picture")].map((one) => one.getBoundingClientRect()).some(
    (box) => box.width && box.left >= 0 && box.top >= 0 && box.right <= innerWidth && box.bottom <= innerHeight)"""
ACTIVE = ".jp-Notebook .jp-Cell.jp-mod-active"


@pytest.fixture
def slides(page):
    options = presentation.options()
    keep_notebooks_as_they_are(presentation.SETTINGS)
    notebook = core(FOLDER / "01_round_robin.ipynb")
    with stored(notebook) as name:
        lesson = f"lab/tree/notebooks/{name}.ipynb"
        with jupyter_servers.jupyterlab(None, False, lesson, options) as server:
            page.goto(jupyter_servers.wait_until_ready(server, lesson) + "&reset", timeout=READY)
            page.locator("body[data-jp-deck-mode=presenting] .jp-Cell").first.wait_for(timeout=READY)
            page.get_by_text("| Idle").first.wait_for(state="attached", timeout=READY)
            yield page


def run(page, text):
    """Press the space bar until the cell with this text is active, and then Ctrl-Enter."""

    def is_active():
        page.keyboard.press("Space")
        page.wait_for_timeout(150)
        return text in page.locator(ACTIVE).text_content()

    until(is_active, f"the slide with {text!r}")
    page.keyboard.press("Control+Enter")


@pytest.mark.night
@pytest.mark.timeout(600)
def test_a_class_votes_on_a_slide_and_watches_the_next_one(slides, broker):
    page = slides
    run(page, "surprise = lesson.predict(")  # the set-up cell has not run
    page.get_by_label("10 each").click(timeout=RUN)  # nothing covers it
    page.get_by_text("Your prediction: 10 each").wait_for(timeout=RUN)
    run(page, "live.watch(lab")
    picture = page.locator(".lk-live[data-frames]:visible")
    picture.wait_for(timeout=RUN)
    until(lambda: int(picture.get_attribute("data-frames")) > 5, "a live view that moves")
    until(lambda: page.evaluate(FITS), "a live view that fits on the slide")
    run(page, "The outcome")
    page.get_by_text("Not what you predicted").wait_for(timeout=RUN)


def test_the_notes_for_teachers_are_on_a_page_of_their_own():
    presentation.options()
    notes = html.unescape(presentation.NOTES.read_text(encoding="utf-8"))
    assert "01 · Round-robin" in notes and "For teachers" in notes and "from labkit import" not in notes
    assert presentation.notes_url(f"http://x/{LESSON}?token=1", LESSON).startswith("http://x/files/mine/")
    assert not (jupyter_servers.HOME / "settings" / "jupyterlab-slideshow").exists(), (
        "the learner's own stays as it is"
    )
