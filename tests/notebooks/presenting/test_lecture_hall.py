"""What a class sees on the slides, also after a page reload or a crash of the broker."""

import base64
import io
import re
from urllib.parse import urljoin

import nbformat
import pytest
from conftest import opened_page
from PIL import Image
from playwright.sync_api import expect
from support.browser.any_jupyter import PANEL, command, notebook_in, run_cell, visit
from support.browser.browsing import EXPOSED, READY, keep_notebooks_as_they_are, saving_turned_on, stored
from support.notebooks.kernels import problems
from support.waiting import until

from labkit.commands.lessons import jupyter_servers, presentation
from labkit.setup import bootstrap

pytestmark = pytest.mark.timeout(600)

SLIDES = {
    "title": {
        "title-text": "# Title",
        "imports": "from pathlib import Path\nfrom labkit.exercises import Exercise",
        "answer": "%%keep as answer.py\nfirst",
        "check": """exercise = Exercise("", lambda name: Path(name).read_text(), hints=[], solution="", takes_file=True)
exercise.solution()
exercise.check("answer.py")""",
    },
    "program": {"program": "a = 1  # new\nb = 2  # new and old\n# --- new ---\n# --- end of new ---\nc = 3"},
    "chart": {
        "chart-text": "Look for the gaps.",
        "chart": """from labkit import charts
from labkit.exercises.shared.recorded_runs import recorded
charts.timeline(recorded("06-pager"))""",
    },
    "remark": {"remark-text": "The gaps are idle time."},
    "rehearsed": {"rehearsed": "from labkit import lesson\nlesson.predict('How many?', number=True)"},
    "picture": {"picture": "%%html\n<div class=lk-live style=height:450px>picture</div>"},
    "outcome": {"outcome": "%%html\n<div id=card style=height:300px>guess.reveal()</div>"},
    "recap": {"recap-text": "## Recap\n\n![still](attachment:still.png)\n\nA caption."},
    "lab": {"lab": 'from labkit import Lab, lesson, tasks\nlab = Lab("hall", progress=False)'},
    "experiment": {
        "experiment": """lab.queue("tasks")
lab.workers(1, "tasks", names=["Ada"])
print("done:", lab.run(tasks.equal(3, cost=0), "tasks").counts.done)
lab.close()"""
    },
    "long": {
        "long-text": "First words. " + "Some more words. " * 60,
        "long": f"long_line = [{'1, ' * 28}]  # end",
        "last-text": "Last words.",
    },
    "panel": {"panel": "from labkit import Lab, panels\npanels.round_robin(Lab('hall', progress=False))"},
}


def lesson():
    cells = {}
    for slide in SLIDES.values():
        for position, (cell_id, source) in enumerate(slide.items()):
            new_cell = nbformat.v4.new_markdown_cell if "text" in cell_id else nbformat.v4.new_code_cell
            metadata = {} if position else {"slideshow": {"slide_type": "slide"}}
            cells[cell_id] = new_cell(source, id=cell_id, metadata=metadata)
    cells["rehearsed"].execution_count = 1
    cells["rehearsed"].outputs = [nbformat.v4.new_output("stream", text="last week")]
    cells["remark-text"].metadata["tags"] = ["repeat-chart"]
    still = io.BytesIO()
    Image.new("1", (1800, 1800)).save(still, "PNG")
    cells["recap-text"].attachments = {
        "still.png": {"image/png": base64.b64encode(still.getvalue()).decode()}
    }
    return nbformat.v4.new_notebook(cells=list(cells.values()), metadata={"labkit_answers": {"How many?": 9}})


@pytest.fixture(scope="module")
def page(broker, browser, request):
    """One presentation of ``SLIDES`` for all tests."""
    options = [*presentation.options(), EXPOSED]
    keep_notebooks_as_they_are(presentation.SETTINGS)
    with (
        stored(lesson()) as path,
        jupyter_servers.jupyterlab(None, f"lab/tree/{path}", options) as server,
        opened_page(browser, request) as page,
    ):
        page.set_viewport_size({"width": 1280, "height": 720})
        visit(page, jupyter_servers.wait_until_ready(server, f"lab/tree/{path}"))
        wait_for_status(page, "1 / ")
        yield page


def wait_for_status(page, text):
    expect(page.locator(".labkit-slide-bar span")).to_contain_text(text, timeout=READY)


def press(page, key, then):
    page.keyboard.press(key)
    wait_for_status(page, then)


def go_to(page, slide):
    target = list(SLIDES).index(slide) + 1
    status = page.locator(".labkit-slide-bar span")
    while (position := int(status.inner_text().split()[0])) != target:
        page.keyboard.press("ArrowRight" if position < target else "ArrowLeft")


def wait_until_it_fits(element):
    expect(element).to_be_in_viewport(ratio=0.999, timeout=READY)


def text_size(element):
    """Return the font size in device pixels."""
    return element.evaluate(
        "(text) => parseFloat(getComputedStyle(text).fontSize) * text.currentCSSZoom * devicePixelRatio"
    )


def wait_for_text_size(element, pixels):
    until(lambda: text_size(element) == pytest.approx(pixels, rel=0.02), f"text of {pixels} pixels")


@pytest.fixture
def emulate(page):
    """A function that sets the page's size in device pixels, and how many of them make a CSS pixel.

    The window keeps its outer size, as it does when the browser zooms, unless it is on a ``new_screen``.
    """

    def emulate(width, height, ratio, new_screen=False):
        size = {"width": round(width / ratio), "height": round(height / ratio)}
        metrics = {**size, "deviceScaleFactor": ratio, "mobile": new_screen}
        session.send("Emulation.setDeviceMetricsOverride", metrics)
        page.wait_for_function(f"innerWidth === {size['width']}")
        page.evaluate("new Promise(requestAnimationFrame)")

    session = page.context.new_cdp_session(page)
    yield emulate
    emulate(1280, 720, 1)


def test_a_check_grades_a_cell_that_was_edited_but_not_run(page):
    def expect_graded(text):
        run_cell(page, "exercise.check")
        expect(page.locator(".lk-card").last).to_contain_text(text, timeout=READY)

    run_cell(page, "import Exercise")
    run_cell(page, "%%keep")
    expect_graded("first")
    expect(page.locator(".lk-card pre")).to_have_css("font-family", re.compile("monospace"))
    answer = f"{PANEL}.content.widgets.find((cell) => cell.model.id === 'answer').model.sharedModel"
    page.evaluate(f"{answer}.setSource({answer}.getSource().replace('first', 'second'))")
    expect_graded("second")
    # An edit to the file itself still counts while the cell stays as it is.
    notebook = bootstrap.ROOT / page.evaluate(f"{PANEL}.context.path")
    notebook.with_name("answer.py").write_text("third", "utf-8")
    expect_graded("third")
    page.evaluate(f"{answer}.setSource({answer}.getSource().replace('second', 'first'))")


def test_new_lines_are_highlighted(page):
    go_to(page, "program")
    lines = page.locator(".labkit-new-line")
    expect(lines).to_have_text(["a = 1  # new", "# --- new ---", "# --- end of new ---"], timeout=READY)
    expect(lines.first).not_to_have_css("background-color", "rgba(0, 0, 0, 0)")


def test_a_chart_fills_the_screen_and_is_still_there_after_a_reload(page):
    chart = page.locator(".lk-chart")
    text = page.locator("p", has_text="Look for the gaps.")

    def wait_for_chart_alone():
        wait_until_it_fits(chart)
        text.wait_for(state="hidden")
        until(lambda: chart.bounding_box()["width"] > 1100, "the chart to fill the screen")

    command(page, "docmanager:toggle-autosave")
    go_to(page, "chart")
    press(page, "Space", "3 / 12 · Space: next slide")
    wait_for_chart_alone()
    press(page, "PageUp", "3 / 12 · Space: show the chart")
    assert text.is_visible() and not chart.is_visible()
    page.keyboard.press("Space")
    page.wait_for_function(f"!{PANEL}.model.dirty")

    page.reload()
    wait_for_status(page, "3 / 12 · Space: next slide")
    wait_for_chart_alone()
    press(page, "Space", "4 / 12")
    press(page, "Space", "5 / 12 · Space: run")
    assert not page.get_by_text("last week").is_visible()
    press(page, "PageUp", "4 / 12")
    press(page, "PageUp", "3 / 12")
    wait_for_chart_alone()


def test_a_slide_has_no_earlier_answer_and_saving_does_not_interrupt_typing(page):
    go_to(page, "rehearsed")
    with saving_turned_on(page):
        page.keyboard.press("Control+Enter")
        field = page.get_by_placeholder("a number")
        field.click()
        for digit, number in (("4", "4"), ("2", "42")):
            page.keyboard.type(digit)
            page.locator(f"[data-labkit-answer='Your prediction: {number}']").wait_for(state="attached")
            page.wait_for_function(f"!{PANEL}.model.dirty")
    expect(field).to_be_focused()
    assert notebook_in(page).metadata["labkit_answers"] == {"How many?": 9}
    field.blur()


def test_a_tagged_slide_repeats_the_chart_that_it_discusses(page):
    chart = page.locator(".lk-chart > .lk-light")
    go_to(page, "chart")
    press(page, "Control+Enter", "Space: next slide")
    chart.wait_for()
    go_to(page, "remark")
    wait_until_it_fits(page.locator("p", has_text="The gaps are idle time."))
    expect(chart).to_be_visible(timeout=READY)
    wait_until_it_fits(chart)
    go_to(page, "picture")
    chart.wait_for(state="hidden")


def test_an_outcome_repeats_the_picture_as_long_as_both_are_legible(page):
    for slide in ("picture", "outcome"):
        go_to(page, slide)
        press(page, "Space", "Space: next slide")
    picture = page.locator(".lk-live")
    card = page.locator("#card")
    wait_until_it_fits(card)
    wait_until_it_fits(picture)
    card.evaluate("(card) => card.style.height = '600px'")
    picture.wait_for(state="hidden")
    wait_until_it_fits(card)


def test_a_markdown_image_fits_on_its_slide_with_its_caption(page):
    go_to(page, "recap")
    image = page.get_by_alt_text("still")
    expect(image).to_have_js_property("naturalHeight", 1800, timeout=READY)
    wait_until_it_fits(image)
    wait_until_it_fits(page.locator("p", has_text="A caption."))


def test_space_restarts_a_dead_broker_and_then_reruns_the_cell(broker, page):
    go_to(page, "lab")
    press(page, "Space", "Space: next slide")
    assert problems(notebook_in(page)) == []
    go_to(page, "experiment")
    try:
        if broker.can_restart:
            broker.kill()
            press(page, "Space", "Space: restart RabbitMQ")
            wait_until_it_fits(page.get_by_role("button", name="Restart RabbitMQ"))
            assert not broker.running()
            assert page.get_by_text("labkit broker start").count() == 0
            press(page, "Space", "Space: run")
            assert broker.running()
        page.keyboard.press("Space")
        page.get_by_text("done: 3").wait_for()
    finally:
        broker.start()


def test_the_questions_of_a_panel_are_as_large_as_other_text(page):
    go_to(page, "panel")
    press(page, "Space", "Esc")
    page.locator(".lkt .lk-stage").wait_for()
    question = page.locator(".lkt-questions li").last
    wait_until_it_fits(question)
    assert text_size(question) >= 21


def test_a_slide_fills_any_screen(page, emulate):
    go_to(page, "long")
    text = page.locator("p", has_text="Last words.")
    for width, height, ratio in [(1920, 1080, 1), (1920, 1080, 1.5), (2560, 1440, 2), (1024, 768, 1)]:
        emulate(width, height, ratio, new_screen=True)
        wait_for_text_size(text, 22 * width / 1280)
        wait_until_it_fits(text)


def test_space_scrolls_through_a_zoomed_text_before_it_runs_the_cell_below(page, emulate):
    go_to(page, "panel")
    emulate(1280, 720, 2)
    go_to(page, "long")
    text = page.locator("p", has_text="First words.")
    press(page, "Space", "11 / 12 · Space: run")
    assert -320 < text.bounding_box()["y"] < 0


def test_zoom_enlarges_a_slide_and_space_scrolls_to_its_end(page, emulate):
    go_to(page, "long")
    press(page, "Control+Enter", "Space: next slide")
    go_to(page, "panel")
    go_to(page, "long")
    text = page.locator("p", has_text="Last words.")
    for zoom in (0.8, 1.1, 1.5, 2):
        emulate(1280, 720, zoom)
        wait_for_text_size(text, 22 * zoom)
    comment = page.get_by_text("# end", exact=True).bounding_box()
    assert comment["x"] + comment["width"] <= 640
    expect(text).not_to_be_in_viewport()
    while text.bounding_box()["y"] > 310:
        press(page, "Space", "11 / 12")
    expect(text).to_be_in_viewport(ratio=0.5)


def test_a_reload_keeps_the_slide_and_zoom_after_another_window_left_the_slides(page, browser, emulate):
    def is_exit(response):
        is_saved = response.request.method == "PUT" and "jupyterlab-slideshow" in response.url
        return is_saved and re.search(r"active\W+false", response.request.post_data)

    go_to(page, "long")
    with browser.new_context(storage_state=page.context.storage_state()) as context:
        other = context.new_page()
        visit(
            other, urljoin(page.url, "/lab/workspaces/other/tree/" + page.evaluate(f"{PANEL}.context.path"))
        )
        wait_for_status(other, " / 12")
        with other.expect_response(is_exit):
            other.keyboard.press("Escape")
    emulate(1280, 720, 2)
    page.reload()
    wait_for_status(page, "11 / 12")
    wait_for_text_size(page.locator("p", has_text="Last words."), 44)
