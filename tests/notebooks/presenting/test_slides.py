"""``labkit start --present``: a notebook as slides, presented with the documented keys."""

import html
import re
from contextlib import ExitStack, suppress

import nbformat
import pytest
from playwright.sync_api import TimeoutError as BrowserTimeoutError
from playwright.sync_api import expect
from support.browser.browsing import EXPOSED, READY, RUN, keep_notebooks_as_they_are, stored
from support.browser.lecture import SLIDE_PROBLEMS, quick_lecture
from support.commands.command_line import labkit_here
from support.notebooks.kernels import core
from support.notebooks.lessons import FOLDER
from support.waiting import until

from labkit.commands.lessons import jupyter_servers, presentation
from labkit.setup.jupyter_settings import lesson_page

pytestmark = pytest.mark.timeout(600)

LESSON = "lab/tree/notebooks/01_round_robin.ipynb"
NOTEBOOK = "jupyterapp.shell.currentWidget.content"
SOURCES = f"{NOTEBOOK}.widgets.map((cell) => cell.model.sharedModel.getSource())"
# What a cell of the lecture shows, by the last word of its ID
LECTURE_OUTPUTS = {
    "predict": ".labkit-choice",
    "run": ".lk-task",
    "outcome": '.jp-OutputArea-output :text-is("What happened")',
    "chart": ".lk-chart img",
    "panel": ".lk-worker",
}
PROOF = ".jp-deck-mod-onscreen .lk-chart > img, .labkit-explained .lk-picture"
FAIR_DISPATCH_SLIDE = 24
SHOWN_TEXT = """[...document.querySelectorAll(".jp-deck-mod-onscreen, .labkit-explained")]
    .flatMap((cell) => [...cell.querySelectorAll(".jp-Cell-inputWrapper, .jp-Cell-outputWrapper")])
    .filter((part) => part.clientHeight).map((part) => part.innerText).join(" ")"""
FITS = """(element) => {
    const box = element.getBoundingClientRect();
    return box.height > 0 && box.left >= 0 && box.top >= 0 && box.right <= innerWidth && box.bottom <= innerHeight;
}"""
EXPERIMENT = "# a line of code\n" * 11 + 'HTML(f"<div id=picture style=height:480px>picture {6 * 7}</div>")'


@pytest.fixture
def present(page):
    """A function that opens a notebook as slides, and returns the status line below them."""

    def present(notebook, *more_options):
        options = [*presentation.options(), EXPOSED, *more_options]
        keep_notebooks_as_they_are(presentation.SETTINGS)
        lesson = f"lab/tree/{stack.enter_context(stored(notebook))}"
        server = stack.enter_context(jupyter_servers.jupyterlab(None, lesson, options))
        page.set_viewport_size({"width": 1280, "height": 720})
        page.goto(jupyter_servers.wait_until_ready(server, lesson), timeout=READY)
        status = page.locator(".labkit-slide-bar span")
        expect(status).to_contain_text("1 / ", timeout=READY)
        page.get_by_text("| Idle").first.wait_for(state="attached", timeout=READY)
        return status

    with ExitStack() as stack:
        yield present


def slide(slide_type, **metadata):
    return {"slideshow": {"slide_type": slide_type}, **metadata}


def rehearsed_lesson():
    """Return three slides whose outcome was saved with the output of a rehearsal."""
    rehearsal = nbformat.v4.new_output("stream", text="last week's outcome")
    return nbformat.v4.new_notebook(
        cells=[
            nbformat.v4.new_markdown_cell("# Title"),
            nbformat.v4.new_code_cell("from IPython.display import HTML"),
            nbformat.v4.new_markdown_cell("For teachers", metadata=slide("notes")),
            nbformat.v4.new_code_cell(EXPERIMENT, metadata=slide("slide")),
            nbformat.v4.new_code_cell(
                '# What happened?\nprint("the outcome is", 2 + 3)',
                metadata=slide("subslide", jupyter={"source_hidden": True}),
                execution_count=3,
                outputs=[rehearsal],
            ),
        ]
    )


def test_the_documented_keys_present_a_notebook_and_change_it_only_on_purpose(page, present):
    def press(key, then):
        page.keyboard.press(key)
        expect(status).to_contain_text(then, timeout=READY)

    status = present(rehearsed_lesson(), presentation.LASTING_EDITS)
    sources = page.evaluate(SOURCES)
    press("Space", "1 / 3 · Space: next slide")
    press("PageDown", "2 / 3 · Space: run")
    last_line = page.locator(".cm-line", has_text="id=picture")
    assert last_line.evaluate(FITS)
    last_line.click()
    press("Space", "2 / 3 · Space: next slide")
    picture = page.locator("#picture")
    until(lambda: picture.evaluate(FITS) and last_line.evaluate(FITS), "code and picture to fit")

    press("ArrowRight", "3 / 3 · Space: run")
    assert not page.get_by_text("last week's outcome").is_visible()
    press("PageUp", "2 / 3")
    for key in ("b", "d", "d", "m", "x", "Enter", "F5"):
        page.keyboard.press(key)
    press("PageDown", "3 / 3")
    page.get_by_text("the outcome is 5").wait_for(timeout=READY)
    assert page.locator(".jp-InputPlaceholder:visible").count() == 1
    assert page.evaluate(SOURCES) == sources

    press("ArrowLeft", "2 / 3")
    last_line.dblclick()
    expect(status).to_contain_text("Editing", timeout=READY)
    press("Escape", "2 / 3 · Space")
    page.evaluate("jupyterapp.shell.currentWidget.context.save()")
    press("e", "Editing")
    page.evaluate(f"{NOTEBOOK}.activeCell.editor.setCursorPosition({{line: 0, column: 0}})")
    page.keyboard.type("print('edited', 1 + 1) ")
    press("Shift+Enter", "2 / 3 · Space: next slide")
    page.get_by_text("edited 2").wait_for(timeout=READY)
    assert page.evaluate(f"{NOTEBOOK}.model.toJSON().cells[3].source").startswith("print('edited'")

    page.keyboard.press("Escape")
    status.wait_for(state="hidden", timeout=READY)
    assert page.evaluate("[...jupyterapp.shell.widgets('main')].length") == 1, (
        "no Launcher next to the lesson"
    )
    press("Alt+p", "2 / 3")
    until(lambda: picture.evaluate(FITS), "the slide to fit again")
    press("PageDown", "3 / 3")


@pytest.mark.night
def test_a_class_votes_on_a_slide_and_watches_the_experiment_on_the_next_one(page, present, broker):
    def run(cell_id):
        """Skip to the slide with this cell, and press Space until the cell has run."""
        cell = f"{NOTEBOOK}.widgets.find((cell) => cell.model.id === '{cell_id}')"
        for _ in notebook.cells:
            if not page.evaluate(f"{cell}.hasClass('jp-deck-mod-onscreen')"):
                page.keyboard.press("ArrowRight")
        while not page.evaluate(f"{cell}.model.executionCount"):
            page.keyboard.press("Space")
            expect(status).not_to_contain_text("Running", timeout=RUN)
        return page.evaluate_handle(f"{cell}.outputArea.node").as_element()

    notebook = core(FOLDER / "01_round_robin.ipynb")
    status = present(notebook)
    run("surprise-ask")  # although the set-up cell was skipped
    page.locator(".labkit-choice input:visible").first.click(timeout=RUN)  # nothing covers it
    page.get_by_text("Your prediction").wait_for(timeout=RUN)
    output = run("surprise-run")
    output.wait_for_selector("svg, canvas, .lk-live", timeout=RUN)
    until(lambda: output.evaluate(FITS), "the picture to fit on the slide")


@pytest.mark.realtime
def test_the_space_bar_gives_the_whole_lecture_in_large_type_without_scrolling(page, present, broker):
    def assert_readable():
        with suppress(BrowserTimeoutError):  # the assertion names the problems
            page.wait_for_function(f"() => !({SLIDE_PROBLEMS})(22).length", polling=200, timeout=READY)
        assert page.evaluate(SLIDE_PROBLEMS, 22) == [], status.inner_text()

    notebook = quick_lecture()
    status = present(notebook)
    for cell in notebook.cells:
        if cell.metadata.get("slideshow", {}).get("slide_type") in ("notes", "skip"):
            continue
        widget = f"{NOTEBOOK}.widgets.find((cell) => cell.model.id === '{cell.id}')"
        if not page.evaluate(f"{widget}.hasClass('jp-deck-mod-onscreen')"):
            page.keyboard.press("Space")
        page.wait_for_function(f"{widget}.hasClass('jp-deck-mod-onscreen')", timeout=READY)
        if cell.id == "setup" or (cell.cell_type == "code" and "jupyter" not in cell.metadata):
            assert_readable()
            assert "lab." not in page.evaluate(SHOWN_TEXT), (
                "an experiment shows its setup, not the lab's code"
            )
            page.keyboard.press("Space")
        if cell.cell_type == "code":
            has_run = f"{widget}.model.executionCount && {widget}.prompt !== '*'"
            page.wait_for_function(has_run, polling=200, timeout=RUN)
        if content := LECTURE_OUTPUTS.get(cell.id.rpartition("-")[2]):
            page.locator(".jp-deck-mod-onscreen").locator(content).first.wait_for(timeout=READY)
        assert_readable()
        if cell.id.endswith("-outcome"):
            heading = page.locator(".jp-deck-mod-onscreen h4").bounding_box()
            proof = page.locator(PROOF).locator("visible=true").bounding_box()
            assert heading["y"] < proof["y"] and proof["height"] > 200
        shown = page.evaluate(SHOWN_TEXT)
        assert not re.search(r"Click a task|127\.0\.0\.1", shown)
        assert "prefetch" not in shown or int(status.inner_text().split()[0]) >= FAIR_DISPATCH_SLIDE
    expect(status).to_contain_text("30 / 30")

    # Rerunning an experiment makes its outcome and its chart run again, too.
    for position in (29, 28, 27, 26):
        page.keyboard.press("PageUp")
        expect(status).to_contain_text(f"{position} / 30", timeout=READY)
    page.keyboard.press("Control+Enter")
    cleared = (
        f"{NOTEBOOK}.widgets.filter(({{model}}) => model.outputs?.length === 0).map(({{model}}) => model.id)"
    )
    until(lambda: {"fair-outcome", "fair-chart"} <= {*page.evaluate(cleared)}, "the old results to disappear")
    assert "manual-ack-chart" not in page.evaluate(cleared)


def test_a_presentation_starts_with_the_lesson_that_is_named(capsys):
    assert lesson_page("05").startswith("lab/tree/mine/05_")
    assert labkit_here("--present", "99") == 1
    assert "There is no lesson '99'" in capsys.readouterr().err
    assert labkit_here("--present", "all") == 1


def test_the_notes_for_teachers_are_on_a_page_of_their_own():
    presentation.options(lesson_page("03"))
    notes = html.unescape(presentation.NOTES.read_text(encoding="utf-8"))
    assert re.findall(r"<h1[^>]*>(\w+)", notes)[:3] == ["03", "03b", "04"]
    assert "01 · " in notes and "For teachers" in notes and "from labkit import" not in notes
    assert presentation.notes_url(f"http://x/{LESSON}?token=1", LESSON).startswith("http://x/files/mine/")
    assert not (jupyter_servers.HOME / "settings" / "jupyterlab-slideshow").exists(), (
        "the learner's own stays as it is"
    )
