"""A lesson in JupyterLab, in a real browser: opened, run to its end, and checked."""

import contextlib
import json
import queue
import re
import urllib.request
from urllib.parse import urlsplit

import nbformat
import pytest
import zmq
from conftest import opened_page
from jupyter_client import BlockingKernelClient
from playwright.sync_api import expect
from support.base.servers import without_proxy
from support.browser.accessibility import violations
from support.browser.any_jupyter import PANEL, RUN_CELL, run_cell
from support.browser.browsing import (
    EXPOSED,
    READY,
    RUN,
    keep_notebooks_as_they_are,
    notebook_of,
    open_notebook,
    run_all,
    saving_turned_on,
    scroll_through,
    stored,
)
from support.notebooks.kernels import core
from support.waiting import until

from labkit.commands.lessons import jupyter_servers
from labkit.setup import bootstrap

ORIGINALS = "lab/tree/notebooks/00_start_here.ipynb"  # a copy in mine/ may be older, or changed by a learner


@pytest.fixture(scope="module")
def jupyterlab():
    """The address of a JupyterLab as ``labkit start`` runs it."""
    keep_notebooks_as_they_are()
    with jupyter_servers.jupyterlab(None, options=[EXPOSED]) as server:
        yield jupyter_servers.wait_until_ready(server, ORIGINALS)


@pytest.fixture(scope="module")
def page(browser, request):
    """One page for all tests, which loads JupyterLab once."""
    with opened_page(browser, request) as page:
        yield page


@pytest.fixture
def lesson_00():
    """The core of lesson 00 as a notebook of its own; all lessons have the same parts."""
    with stored(core(bootstrap.ROOT / "notebooks" / "00_start_here.ipynb")) as path:
        yield path


@pytest.mark.timeout(600)
def test_lesson_00_runs_in_jupyterlab_and_shows_its_chart(page, jupyterlab, lesson_00, broker):
    open_notebook(page, jupyterlab, lesson_00)
    run_all(page)
    page.wait_for_function(  # the last cell is a code cell: it has a number when everything has run
        "() => { const prompts = [...document.querySelectorAll('.jp-CodeCell .jp-InputPrompt')];"
        " return prompts.length && /\\[\\d+\\]/.test(prompts[prompts.length - 1].textContent) }",
        timeout=RUN,
    )

    seen = {"charts": set(), "predictions": 0, "errors": [], "reveals": 0}

    def collect():
        for picture in page.locator(".jp-OutputArea img").all():
            seen["charts"].add(picture.get_attribute("alt"))
        seen["predictions"] = max(seen["predictions"], page.locator(".labkit-choice input").count())
        seen["reveals"] = max(seen["reveals"], page.get_by_text("What happened").count())
        seen["errors"] += page.locator(
            ".jp-OutputArea [data-mime-type='application/vnd.jupyter.error']"
        ).all_inner_texts()
        seen["errors"] += page.get_by_text("Error displaying widget").all_inner_texts()

    scroll_through(page, collect)
    assert seen["errors"] == []
    assert page.get_by_text("Jupyter news").count() == 0  # no question before the first cell
    assert seen["charts"]
    assert all(seen["charts"])  # each picture has an alternative text
    assert seen["predictions"] >= 3
    assert seen["reveals"] >= 1


@pytest.mark.timeout(300)
def test_an_exercise_can_be_the_first_click_also_after_a_restart(page, jupyterlab, lesson_00, broker):
    open_notebook(page, jupyterlab, lesson_00)
    exercise = page.locator(".jp-CodeCell", has_text=".check(")
    until(lambda: scroll_through(page, exercise.count), "the exercise's text")
    for restart in (False, True):
        if restart:
            page.evaluate("() => void jupyterapp.commands.execute('notebook:restart-clear-output')")
            page.locator(".jp-Dialog .jp-mod-accept").click()
            exercise.get_by_text("Not attempted").wait_for(state="detached", timeout=READY)
        exercise.locator(".cm-line").last.click()
        page.keyboard.press("Control+Enter")
        exercise.get_by_text("Running the setup cell at the top first").wait_for(timeout=READY)
        exercise.get_by_text("Not attempted").wait_for(timeout=READY)


KERNEL_IS_IDLE = "jupyterapp.shell.currentWidget.sessionContext.kernelDisplayStatus === 'idle'"
GLOSSARY_IS_ON_SCREEN = """() => {
    const cells = jupyterapp.shell.currentWidget.content.widgets;
    const heading = [...document.querySelectorAll("h2")].find((h2) => h2.textContent.startsWith("Glossary"));
    const top = heading?.getBoundingClientRect().top;
    return cells.every((cell) => !cell.isPlaceholder()) && top > 0 && top < innerHeight / 2;
}"""


@pytest.mark.timeout(300)
def test_a_glossary_link_lands_on_the_glossary_of_a_notebook_that_is_not_open_yet(page, jupyterlab):
    lesson = nbformat.read(bootstrap.ROOT / "notebooks" / "00_start_here.ipynb", as_version=4)
    lesson.cells = [cell for cell in lesson.cells if cell.cell_type == "markdown"]
    with stored(lesson) as target:
        link = nbformat.v4.new_markdown_cell(f"[a term](../{target}#Glossary)")
        with stored(nbformat.v4.new_notebook(cells=[link])) as path:
            open_notebook(page, jupyterlab, path)
            page.locator("a[href*='/files/']", has_text="a term").click()
            page.wait_for_function(GLOSSARY_IS_ON_SCREEN, timeout=READY)
            # If the file is deleted while JupyterLab is still opening it, an error dialog blocks the next tests.
            page.wait_for_function(KERNEL_IS_IDLE, timeout=READY)


def answers(client):
    client.kernel_info()
    with contextlib.suppress(queue.Empty):
        return client.get_shell_msg(timeout=1)


def test_other_users_of_the_machine_cannot_read_a_notebooks_outputs(jupyterlab, tmp_path):
    """A kernel publishes its outputs on a port of loopback; JupyterLab has the keys, another user does not."""
    address = urlsplit(jupyterlab)
    kernels = f"http://{address.netloc}/api/kernels"
    login = {"Authorization": f"token {address.query.removeprefix('token=')}"}
    asked = urllib.request.Request(kernels, b'{"name": "python3"}', login)
    with without_proxy().open(asked, timeout=60) as answer:
        kernel = json.loads(answer.read())["id"]
    client = BlockingKernelClient(connection_file=str(jupyter_servers.RUNTIME / f"kernel-{kernel}.json"))
    client.load_connection_file()
    client.start_channels()
    other_user = zmq.Context.instance().socket(zmq.SUB)
    try:
        other_user.subscribe(b"")
        other_user.connect(f"tcp://127.0.0.1:{client.iopub_port}")
        until(lambda: answers(client), "the kernel to answer")
        received = []
        for _ in range(3):  # a subscription takes a moment
            client.execute_interactive("print('secret')", timeout=60, output_hook=received.append)
            assert not other_user.poll(300)
        assert "secret" in str(received)
    finally:
        other_user.close(0)
        client.stop_channels()
        gone = urllib.request.Request(f"{kernels}/{kernel}", headers=login, method="DELETE")
        without_proxy().open(gone, timeout=60).close()


# ---------------------------------------------------------------- stepping with Shift+Enter

STEPS = {
    "set-up": """import ipywidgets
from IPython.display import HTML
from labkit import lesson
def block(name, height):
    return HTML(f'<div id="{name}" style="height:{height}px">{name}</div>')""",
    "long text": "\n\n".join(["A paragraph."] * 14),
    "folded question": 'guess = lesson.predict("Who?", options=["Ada", "Ben"])',
    "panel": "# a line of code\n" * 8 + 'block("panel", 560)',
    "text below": "\n\n".join(["Another paragraph."] * 8),
    "growing": 'block("growing", 100)',
    "tall": 'block("tall", 1500)  # a step of an experiment, like lab.run()',
    "folded outcome": 'guess.reveal("Ben", "Because.")',
    "last text": "The end.",
}
EDGES = """(element) => {
    const screen = element.closest(".jp-WindowedPanel-outer").getBoundingClientRect();
    const box = element.getBoundingClientRect();
    return [box.top, box.bottom].map((edge) => edge >= screen.top - 1 && edge <= screen.bottom + 1);
}"""
SCROLL_TOP = "document.querySelector('.jp-WindowedPanel-outer').scrollTop"
# Resolves once the browser has laid out the new size and told every observer about it.
RESIZE = """(element, height) => new Promise((resolve) => {
    element.style.height = `${height}px`;
    requestAnimationFrame(() => requestAnimationFrame(resolve));
})"""


@pytest.fixture
def steps(page, jupyterlab):
    """The cells of ``STEPS`` by name, in an open notebook whose first cell is selected."""
    cells = []
    for name, source in STEPS.items():
        new_cell = nbformat.v4.new_markdown_cell if "text" in name else nbformat.v4.new_code_cell
        cells.append(new_cell(source, metadata={"jupyter": {"source_hidden": "folded" in name}}))
    page.set_viewport_size({"width": 1280, "height": 720})
    with stored(nbformat.v4.new_notebook(cells=cells)) as path:
        open_notebook(page, jupyterlab, path)
        page.locator(".jp-Cell .jp-InputPrompt").first.click()
        yield {name: page.locator(".jp-Notebook .jp-Cell").nth(index) for index, name in enumerate(STEPS)}


def wait_until_on_screen(element, edges=(True, True)):
    """Wait until the top and the bottom edge of the element are on screen, or not, as ``edges`` says."""
    element.wait_for(timeout=READY)
    until(lambda: tuple(element.evaluate(EDGES)) == edges, f"{element} to be on screen")


@pytest.mark.timeout(300)
def test_shift_enter_shows_each_result_and_leaves_scrolling_to_a_user_who_scrolls(page, steps):
    page.keyboard.press("Shift+Enter")
    wait_until_on_screen(steps["long text"])
    page.keyboard.press("Shift+Enter")
    page.keyboard.press("Shift+Enter")
    wait_until_on_screen(page.locator(".labkit-choice"))
    page.get_by_role("radio", name="Ben").click()
    page.get_by_text("Your prediction: Ben").wait_for(timeout=READY)

    # The click selected the question's cell, but Shift+Enter goes on to the next one.
    page.keyboard.press("Shift+Enter")
    wait_until_on_screen(page.locator("#panel"))
    assert "[3]" in steps["panel"].locator(".jp-InputPrompt").first.inner_text()
    page.keyboard.press("Shift+Enter")
    wait_until_on_screen(steps["text below"])

    page.keyboard.press("Shift+Enter")
    growing = page.locator("#growing")
    wait_until_on_screen(growing)
    growing.evaluate(RESIZE, 1200)
    assert growing.evaluate(EDGES) == [True, False]
    growing.evaluate(RESIZE, 500)
    wait_until_on_screen(steps["growing"])

    before = page.evaluate(SCROLL_TOP)
    page.mouse.move(700, 400)
    page.mouse.wheel(0, -300)
    until(lambda: page.evaluate(SCROLL_TOP) <= before - 299, "the wheel to scroll")
    growing.evaluate(RESIZE, 550)
    assert page.evaluate(SCROLL_TOP) <= before - 299

    page.keyboard.press("Shift+Enter")
    wait_until_on_screen(page.locator("#tall"), edges=(True, False))
    page.keyboard.press("Shift+Enter")
    wait_until_on_screen(page.locator(".jp-OutputArea").get_by_text("Because."))
    for name in ("folded question", "folded outcome"):
        assert steps[name].locator(".jp-InputPlaceholder").is_visible()

    # Running the experiment again removes the outcome of its previous run.
    steps["tall"].locator(".jp-InputPrompt").first.click()
    page.keyboard.press("Control+Enter")
    page.locator(".jp-OutputArea").get_by_text("Because.").wait_for(state="detached", timeout=READY)
    assert page.locator(".labkit-choice").count() == 1


@pytest.mark.timeout(300)
def test_the_finding_stays_below_the_screen_and_the_outcome_keeps_the_picture_on_it(page, jupyterlab):
    cells = [
        nbformat.v4.new_markdown_cell(STEPS["long text"]),
        nbformat.v4.new_code_cell("%%html\n<div class=lk-live style=height:300px>picture</div>"),
        nbformat.v4.new_code_cell("%%html\n<div id=card style=height:180px>guess.reveal()</div>"),
        nbformat.v4.new_markdown_cell("The finding.\n\n" + STEPS["long text"]),
    ]
    page.set_viewport_size({"width": 1280, "height": 720})
    with stored(nbformat.v4.new_notebook(cells=cells)) as path:
        open_notebook(page, jupyterlab, path)
        picture = page.locator(".lk-live")
        finding = page.locator("p", has_text="The finding.")
        prompt = page.locator(".jp-CodeCell .jp-InputPrompt").first
        prompt.click()
        prompt.evaluate("(prompt) => prompt.scrollIntoView()")
        wait_until_on_screen(finding)
        page.keyboard.press("Shift+Enter")
        wait_until_on_screen(picture)
        expect(finding).not_to_be_in_viewport(ratio=0.1, timeout=READY)  # its line box touches the edge
        page.keyboard.press("Shift+Enter")
        wait_until_on_screen(page.locator("#card"))
        wait_until_on_screen(picture)


GATED_EXPERIMENT = """import os, time
from IPython.display import HTML
display(HTML('<div id="{gate.name}" style="height:400px">picture</div>'))
while not os.path.exists({path!r}):
    time.sleep(0.02)"""


def restart_and_run_all(page):
    page.get_by_role("button", name="Restart the kernel and run all cells").click()
    page.locator(".jp-Dialog .jp-mod-accept").click(timeout=READY)


@pytest.mark.timeout(300)
@pytest.mark.parametrize("start", [run_all, restart_and_run_all])
def test_run_all_shows_each_experiment_of_a_lecture_while_it_runs(page, jupyterlab, tmp_path, start):
    gates = [tmp_path / name for name in ("first", "second", "third")]
    cells = []
    for gate in gates:
        # The browser doesn't lay out a cell that is several screens away.
        cells += [nbformat.v4.new_markdown_cell(STEPS["long text"]) for _ in range(6)]
        cells.append(nbformat.v4.new_code_cell(GATED_EXPERIMENT.format(gate=gate, path=str(gate))))
    cells += [nbformat.v4.new_markdown_cell(STEPS["long text"]), nbformat.v4.new_code_cell("pass")]
    page.set_viewport_size({"width": 1280, "height": 720})
    with stored(nbformat.v4.new_notebook(cells=cells, metadata={"labkit": {"lecture": True}})) as path:
        open_notebook(page, jupyterlab, path)
        start(page)
        for gate in gates:
            wait_until_on_screen(page.locator(f"#{gate.name}"))
            gate.touch()
        expect(page.locator(".jp-CodeCell .jp-InputPrompt").last).to_contain_text("[4]", timeout=READY)
        wait_until_on_screen(page.locator("#third"))


# ---------------------------------------------------------------- the live view

LIVE = """
from labkit import charts, live, tasks
from labkit.lab import Lab
from labkit.ledger import Kind
lab = Lab("browser", seconds_per_dot=0.1, progress=False)
queue = lab.queue("work")
*most, last = tasks.alternating(60)
with lab.tap():
    lab.processes(2, queue, names=["Ada", "Ben"], prefetch=3)
    lab.workers(1, queue, prefetch=3)
    with live.watch(lab, title="Ada will be killed", faults=["Kill"]):
        lab.publish(queue, most)
        lab.wait(lambda: lab.ledger.events({Kind.CRASHED}), "the end of Ada", timeout=300)
        run = lab.run([last], queue, timeout=120)
lab.close()
print("killed" if any(event.worker == "Ada" for event in run.ledger.events({Kind.CRASHED})) else "alive")
"""
# A sliver is a task that is too narrow for its number, so it shows none.
TEXTS = """() => [...document.querySelectorAll(".lk-live :is(b, p, span, small, time, button, select)")]
    .filter((one) => one.textContent.trim() && one.getClientRects().length && !one.closest(".sliver"))
    .map((one) => [one.textContent, parseFloat(getComputedStyle(one).fontSize)])"""
SCROLLS = """() => [...document.querySelectorAll(".jp-OutputArea, .jp-OutputArea *")]
    .filter((one) => ["auto", "scroll"].includes(getComputedStyle(one).overflowY))
    .filter((one) => one.scrollHeight > one.clientHeight)
    .map((one) => one.className)"""


@pytest.fixture
def live_notebook():
    """The path of a notebook with a live view, in the folder that JupyterLab shows."""
    with notebook_of(LIVE) as path:
        yield path


PAGE = """
from labkit import charts, lesson
from labkit.exercises.shared.recorded_runs import recorded
who = lesson.predict("Who?", options=["Ada", "Ben"])
many = lesson.predict("How many?", number=True, unit="tasks")
charts.timeline(recorded("06-pager"))
"""


@pytest.mark.timeout(300)
def test_a_choice_reaches_the_kernel_and_a_task_on_a_chart_opens_by_mouse_and_keyboard(page, jupyterlab):
    with notebook_of(PAGE) as path:
        open_notebook(page, jupyterlab, path)
        run_all(page)
        page.get_by_role("radio", name="Ben").click(timeout=READY)
        page.get_by_text("Your prediction: Ben").wait_for(timeout=READY)
        page.get_by_placeholder("a number").fill("4")
        page.get_by_text("Your prediction: 4 tasks").wait_for(timeout=READY)
        task = page.get_by_title("Task 2", exact=True)
        task.locator("i").last.click()
        lives = page.locator(".lk-task-history", has_text="Task 2")
        lives.get_by_text("dead-lettered").first.wait_for(timeout=READY)
        assert {
            cell.evaluate("e => getComputedStyle(e).textAlign") for cell in lives.locator("td").all()
        } == {"left"}
        task.focus()
        page.keyboard.press("Enter")
        lives.wait_for(state="hidden", timeout=READY)
        task.locator("i").last.click()
        page.keyboard.press("Shift+Enter")  # it runs the cell, wherever the last click was
        page.locator(".jp-InputPrompt", has_text="[2]").wait_for(timeout=READY)


FIELDS = """
from labkit import lesson
lesson.predict("What is left?", grid=(["transient"], ["restart"]), options=["kept", "messages lost"])
lesson.predict("How many?", number=True)
"""


@pytest.mark.timeout(300)
def test_letters_choose_from_a_menu_and_shift_enter_goes_on_from_a_text_field(page, jupyterlab):
    """JupyterLab's own shortcuts would turn the cell into text, and not see Shift+Enter."""
    with notebook_of(FIELDS) as path:
        open_notebook(page, jupyterlab, path)
        run_all(page)
        menu = page.locator(".jp-OutputArea select")
        menu.focus(timeout=READY)
        page.keyboard.press("m")
        page.get_by_text("You have filled in 1 of 1").wait_for(timeout=READY)
        assert page.locator(".jp-CodeCell").count() >= 1 and menu.input_value() == "messages lost"
        page.get_by_placeholder("a number").click()
        page.keyboard.type("4")
        page.keyboard.press("Shift+Enter")
        page.locator(".jp-InputPrompt", has_text="[2]").wait_for(timeout=READY)
        assert page.get_by_placeholder("a number").input_value() == "4"


BY_KEYBOARD = [
    """from labkit import lesson
from labkit.exercises import lesson_02
guess = lesson.predict("Who?", options=["Ada", "Ben", "Cleo"])""",
    'guess.reveal("Ben")',
    """lesson.Question("First?", ["yes", "no"], "yes", "It is.").ask()
lesson.Question("Second?", ["yes", "no"], "no", "It isn't.").ask()""",
    "lesson_02.risky.check([1])",
    FIELDS,
    """from unittest.mock import Mock
from labkit.lesson.restart_button import RestartButton
RestartButton(Mock()).widget""",
]


@pytest.mark.timeout(300)
def test_questions_work_with_only_a_keyboard_and_a_screen_reader(page, jupyterlab):
    def press(*keys):
        for key in keys:
            page.keyboard.press(key)

    def announces(text):
        expect(page.get_by_role("status").filter(has_text=text)).to_have_count(1, timeout=READY)

    with stored(nbformat.v4.new_notebook(cells=list(map(nbformat.v4.new_code_cell, BY_KEYBOARD)))) as path:
        open_notebook(page, jupyterlab, path)
        cells = page.locator(".jp-Notebook .jp-Cell")
        cells.first.focus()
        press("Shift+Enter")
        announces("You haven't made a prediction yet.")
        press("Shift+Tab", "ArrowUp", "ArrowUp", "ArrowDown", "m")
        announces("Your prediction: Ben.")
        expect(page.get_by_role("radiogroup", name="Predict: Who?").get_by_label("Ben")).to_be_focused()
        press("Escape")
        expect(cells.first).to_be_focused()
        press("Shift+Enter")
        announces("Just as you predicted")

        press("Shift+Enter")
        page.get_by_role("radiogroup", name="Second?").wait_for(timeout=READY)
        press("Shift+Tab", "Space")
        announces("Correct. It isn't.")
        press("Shift+Tab", "Space")
        announces("Not quite. Try another answer.")
        press("Shift+Enter")
        announces("Not quite – Which lines lose messages?")

        press("Shift+Enter")
        page.get_by_role("group", name="What is left?").get_by_label("transient, restart").wait_for(
            timeout=READY
        )
        page.get_by_role("group", name="How many?").get_by_label("Your prediction").wait_for(timeout=READY)
        press("Control+Enter")
        announces("RabbitMQ isn't running.")
        page.get_by_role("button", name="Restart RabbitMQ").press("Enter")
        announces("RabbitMQ is back.")
        expect(cells.last).to_be_focused()  # the button is disabled now
        assert violations(page, within=".jp-OutputArea") == []


@pytest.mark.timeout(300)
def test_a_narrow_screen_shows_a_lesson_without_the_sidebar_until_the_user_opens_it(page, jupyterlab):
    files = page.locator("#filebrowser")
    with notebook_of("first = 1") as first, notebook_of("second = 2") as second:
        page.set_viewport_size({"width": 1280, "height": 720})
        open_notebook(page, jupyterlab, first)
        expect(files).to_be_visible()
        try:
            page.set_viewport_size({"width": 320, "height": 720})
            expect(files).to_be_hidden(timeout=READY)
            page.get_by_role("tab", name="File Browser").click()
            expect(files).to_be_visible()
            open_notebook(page, jupyterlab, second)
            expect(files).to_be_hidden(timeout=READY)
            assert page.locator(".jp-Notebook").bounding_box()["width"] > 220
        finally:
            page.set_viewport_size({"width": 1280, "height": 720})
            page.evaluate("jupyterapp.shell.expandLeft()")


ANSWERED = [
    FIELDS,
    'guess = lesson.predict("Who?", options=["Ada", "Ben"])',
    'lesson.Question("Sure?", ["yes", "no"], "yes", "Good.").ask()',
    'guess.reveal("Ben")',
    "import time",
]
LONG_EXPERIMENT = """import time
from labkit.base.progress import waiting
with waiting("under" + "way"):
    time.sleep(3600)"""
EDIT_LAST_CELL = f"(source) => {PANEL}.content.widgets.at(-1).model.sharedModel.setSource(source)"
OVERLAPPING_SAVES = f"""async () => {{
    const {{context}} = {PANEL};
    const states = [];
    await context.save();
    context.saveState.connect((_, state) => states.push(state));
    await Promise.all([context.save(), context.save()]);
    return states.slice(-4);
}}"""


@pytest.mark.timeout(300)
def test_answers_and_a_running_cell_are_saved_unasked_and_outlive_the_kernel(page, jupyterlab):
    notebook = nbformat.v4.new_notebook(cells=list(map(nbformat.v4.new_code_cell, ANSWERED)))
    with stored(notebook) as path:
        file = bootstrap.ROOT / path
        fresh_copy = file.read_bytes()

        def wait_until_saved(text):
            until(lambda: text in file.read_text(encoding="utf-8"), f"{text!r} in the notebook's file")

        open_notebook(page, jupyterlab, path)
        with saving_turned_on(page):
            for text in ("How many?", "Who?", "Sure?"):
                run_cell(page, text)
            page.get_by_role("radio", name="Ben").click(timeout=READY)
            page.get_by_role("radio", name="yes").click(timeout=READY)
            page.locator(".jp-OutputArea select").select_option("kept")
            page.get_by_placeholder("a number").click(timeout=READY)
            for digit, number in (("4", 4), ("2", 42)):  # the field keeps the focus
                page.keyboard.type(digit)
                wait_until_saved(f"Your prediction: {number}")
            page.evaluate(EDIT_LAST_CELL, LONG_EXPERIMENT)
            page.evaluate(RUN_CELL, LONG_EXPERIMENT)
            wait_until_saved("underway")
            # If these overlapped, JupyterLab would open its dialog about a changed file.
            assert page.evaluate(OVERLAPPING_SAVES) == ["started", "completed"] * 2
        page.evaluate(f"{PANEL}.sessionContext.shutdown()")

        open_notebook(page, jupyterlab, path)
        question = page.locator(".jp-OutputArea-output", has_text="Predict: How many?")
        question.get_by_text("Your prediction: 42", exact=True).wait_for(timeout=READY)
        page.get_by_text("still running when the notebook was saved").wait_for(
            state="attached", timeout=READY
        )
        assert not page.locator(".jp-OutputArea progress").count()
        hints = page.get_by_text("controls aren't saved")
        until(lambda: [hint.is_visible() for hint in hints.all()] == [True, *[False] * 3], "a single hint")
        for text in ("How many?", "Who?", "Sure?"):
            run_cell(page, text)
        expect(page.get_by_placeholder("a number")).to_have_value("42", timeout=READY)
        expect(page.locator(".jp-OutputArea select")).to_have_value("kept", timeout=READY)
        for option in ("Ben", "yes"):
            expect(page.get_by_role("radio", name=option)).to_be_checked(timeout=READY)
        assert "You predicted: Ben" in run_cell(page, "guess.reveal")[0].data["text/plain"]

        # As after `labkit reset`, with the same kernel.
        file.write_bytes(fresh_copy)
        page.evaluate(f"{PANEL}.context.revert()")
        run_cell(page, "Who?")
        page.get_by_text("You haven't made a prediction yet").wait_for(timeout=READY)


def wait_for_layout(page):
    """Wait until the live view has the full width, letters that the last row can read, and nothing to scroll."""

    def wrong():
        small = [(text, size) for text, size in page.evaluate(TEXTS) if size < 12]
        return small + page.evaluate(SCROLLS)

    until(lambda: not wrong(), lambda: f"a correct layout of the live view: {wrong()}")


def width(page):
    """Return the width of the live view's picture. Playwright's own way needs several answers of a busy page."""
    return page.evaluate("document.querySelector('.lk-picture').getBoundingClientRect().width")


def brightness(page):
    """Return the brightness of the live view's text, from 0 to 765."""
    colour = page.evaluate("getComputedStyle(document.querySelector('.lk-live')).color")
    return sum(map(int, re.findall(r"\d+", colour)[:3]))


@pytest.mark.timeout(600)
def test_the_live_view_is_readable_and_its_buttons_work_while_the_cell_runs(
    page, jupyterlab, live_notebook, broker
):
    open_notebook(page, jupyterlab, live_notebook)
    run_all(page)
    kill = page.get_by_role("button", name="Kill Ada")
    kill.wait_for(timeout=RUN)
    # Nothing moves from here until Ada is killed, and the trays are as crowded as they get.
    page.locator(".lk-caption").get_by_text("59 of 59").wait_for(timeout=RUN)
    wait_for_layout(page)
    wide = width(page)
    page.set_viewport_size({"width": 900, "height": 720})
    until(lambda: width(page) < wide, "the page to be narrower")
    wait_for_layout(page)
    assert page.locator(".jp-CodeCell .jp-InputPrompt", has_text="[*]").count(), "the cell is still running"
    kill.focus()
    page.keyboard.press("Enter")
    page.get_by_text("killed", exact=True).wait_for(timeout=RUN)
    page.locator(".lk-worker.trouble").wait_for(timeout=READY)
    until(
        lambda: not page.get_by_role("button", name="Kill").count(), "a finished view without fault buttons"
    )
    for theme, dark in (("JupyterLab Dark", True), ("JupyterLab Light", False)):
        page.get_by_role("menuitem", name="Settings", exact=True).click()
        for name in ("Theme", theme):
            page.get_by_text(name, exact=True).click()
        until(lambda dark=dark: (brightness(page) > 380) == dark, f"readable text in {theme}")
