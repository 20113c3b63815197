"""One showing after another: edits on the slides, kernel restarts and Start over."""

import re

import nbformat
import pytest
from conftest import opened_page
from playwright.sync_api import expect
from support.browser.any_jupyter import PANEL, notebook_in, visit
from support.browser.browsing import EXPOSED, READY, keep_notebooks_as_they_are, stored
from support.waiting import until

from labkit.commands.lessons import jupyter_servers, presentation
from labkit.lesson.program_file import digest
from labkit.setup import bootstrap
from labkit.teaching.classroom.voting.server import voting_server

pytestmark = pytest.mark.timeout(600)

HOST_NAME = "teaching-laptop-0042.wireless.engineering.example.edu"
EXPERIMENT = """import os, time
with open({log!r}, "a") as log:
    print(os.getpid(), file=log)
while os.path.exists({hold!r}):
    time.sleep(0.02)
lab.queue("tasks")
lab.workers(1, "tasks")
run = lab.run(tasks.equal(3, cost=0), "tasks")
print("finished", run.counts.done)"""
QUESTION_SLIDE, EXPERIMENT_SLIDE, OUTCOME_SLIDE, CONTROLS_SLIDE = 2, 3, 4, 5
# After one reload, hold back the answers that say "the slides are on" and "here is the notebook to resume".
HOLD_BACK_ANSWERS = """if (sessionStorage.getItem("slow link")) {
    sessionStorage.removeItem("slow link");
    Error.stackTraceLimit = Infinity;
    const fetch = window.fetch;
    const held = (window.heldBack = {});
    let hasSaved = false;
    window.fetch = async (request, options) => {
        const isSetting = request.url?.includes("settings/jupyterlab-slideshow");
        const isResuming = new Error().stack.includes("resumeAfterReloads");
        const kind = isSetting ? hasSaved && request.method === "GET" && "setting" : isResuming && "notebook";
        hasSaved ||= isSetting && request.method === "PUT";
        const response = await fetch(request, options);
        if (kind && !held[kind]) await new Promise((resolve) => (held[kind] = resolve));
        return response;
    };
    window.deliverAnswers = async () => {
        let changes = 0;
        new MutationObserver(() => (changes += 1)).observe(document.body, {attributeFilter: ["data-jp-deck-mode"]});
        for (const deliver of Object.values(held)) deliver();
        await (await fetch("/api/status")).json();  // the page reads the answers above before this later one
        return changes;
    };
}"""


def lecture(folder):
    """Return five slides. The experiment logs its kernel's process ID, and waits while the file "hold" exists."""
    slide = {"slideshow": {"slide_type": "slide"}}
    folded = {"jupyter": {"source_hidden": True}}
    text = nbformat.v4.new_markdown_cell
    code = nbformat.v4.new_code_cell
    experiment = EXPERIMENT.format(log=str(folder / "log"), hold=str(folder / "hold"))
    cells = [
        text("# Title", id="title"),
        code('from labkit import Lab, lesson, tasks\nlab = Lab("showings", progress=False)', metadata=folded),
        text("## Topic", metadata=slide),
        code('guess = lesson.predict("How many?", options=["2", "3"])', metadata=folded),
        text("#### Experiment\n\n| Setup |\n|-|\n| Three tasks |", metadata=slide),
        code(experiment, id="experiment", metadata={"tags": ["hide-code-on-slide"]}),
        text("#### Outcome", metadata=slide),
        code("guess.reveal(str(run.counts.done))", metadata=folded),
        code("import ipywidgets\nipywidgets.Button(description='Live')", metadata=slide | folded),
    ]
    metadata = {"labkit": {"lecture": True, "independent_sections": True}}
    for cell in cells:
        if cell.cell_type == "code":
            cell.metadata["labkit"] = {"checksum": digest(cell.source)}
    return nbformat.v4.new_notebook(cells=cells, metadata=metadata)


class Hall:
    """The teacher's screen and one phone."""

    def __init__(self, page, phone, file, folder):
        self.page = page
        self.phone = phone
        self.file = file
        self.hold = folder / "hold"
        self.log = folder / "log"
        self.status = page.locator(".labkit-slide-bar span")

    def wait_for(self, slide, hint):
        expect(self.status).to_contain_text(re.compile(f"^{slide} / 5 · .*{hint}"), timeout=READY)

    def press(self, key, slide, hint="next slide"):
        self.page.keyboard.press(key)
        self.wait_for(slide, hint)

    def sees(self, text):
        self.page.locator(".jp-deck-mod-onscreen").get_by_text(text).locator("visible=true").first.wait_for()

    def expect_finding(self, *, is_shown):
        """Wait until the outcome slide has its own heading, or else a neutral one."""
        heading = self.page.locator(".jp-deck-mod-onscreen h4", has_text="Outcome")
        expect(heading).to_be_attached(timeout=READY)
        expect(heading).to_be_visible(visible=is_shown, timeout=READY)

    def kernels(self):
        """Return the process ID of the kernel for each run of the experiment."""
        return self.log.read_text().split() if self.log.exists() else []

    def ask_and_vote(self):
        self.press("Space", 1)
        self.page.keyboard.press("Space")
        self.sees("0 votes")
        self.phone.get_by_role("button", name="3").click()
        self.wait_for(QUESTION_SLIDE, "show the votes")

    def go_to_experiment(self):
        self.press("Space", QUESTION_SLIDE)
        self.press("Space", EXPERIMENT_SLIDE, "run")

    def result_counts(self, *numbers):
        counts = self.page.locator(".labkit-vote[data-view=result] .histogram b")
        expect(counts).to_have_text([str(number) for number in numbers], timeout=READY)

    def restart_kernel(self):
        self.page.evaluate(f"{PANEL}.sessionContext.restartKernel()")

    def start_over(self):
        self.page.keyboard.press("Home")
        self.page.get_by_role("dialog").get_by_role("button", name="Start over").click()
        self.wait_for(1, "Space: run")
        expect(self.phone.locator("h1")).to_contain_text("next question", timeout=READY)

    def saved(self):
        """Save the notebook, and return the file's cells by their IDs."""
        self.page.evaluate(f"{PANEL}.context.save()")
        return cells_in(self.file)

    def source(self, cell_id):
        return self.page.evaluate(f"{cell_named(cell_id)}.model.sharedModel.getSource()")


def cell_named(cell_id):
    return f"{PANEL}.content.widgets.find((cell) => cell.model.id === '{cell_id}')"


def cells_in(file):
    return {cell.id: cell for cell in nbformat.read(file, as_version=4).cells}


@pytest.fixture(scope="module")
def open_hall(broker, browser, request, tmp_path_factory):
    folder = tmp_path_factory.mktemp("hall")
    options = [*presentation.options(), EXPOSED]
    keep_notebooks_as_they_are(presentation.SETTINGS)
    with (
        stored(lecture(folder)) as path,
        voting_server(address=HOST_NAME) as voting,
        jupyter_servers.jupyterlab(None, f"lab/tree/{path}", options, voting_url=voting.slides_url) as server,
        opened_page(browser, request) as page,
        opened_page(browser, request) as phone,
    ):
        phone.set_default_timeout(READY)
        phone.goto(voting.phone_url.replace(HOST_NAME, "127.0.0.1"))
        visit(page, jupyter_servers.wait_until_ready(server, f"lab/tree/{path}"))
        hall = Hall(page, phone, bootstrap.ROOT / path, folder)
        hall.wait_for(1, "Space: run")
        yield hall


@pytest.fixture
def hall(open_hall):
    """A hall in which nothing has been shown yet."""
    yield open_hall
    open_hall.start_over()
    open_hall.log.unlink(missing_ok=True)
    open_hall.hold.unlink(missing_ok=True)
    assert not any(cell.get("outputs") for cell in notebook_in(open_hall.page).cells)


def test_an_edit_on_a_slide_lasts_for_its_showing_and_in_a_backup(hall):
    page = hall.page
    written = hall.source("experiment")
    edited = written.replace("equal(3", "equal(2")
    hall.ask_and_vote()
    hall.go_to_experiment()
    hall.sees("Three tasks")
    expect(page.locator(".cm-line", has_text="lab.queue")).not_to_be_in_viewport()
    hall.press("e", EXPERIMENT_SLIDE, "Editing")
    expect(page.locator(".cm-line", has_text="lab.queue")).to_be_in_viewport(timeout=READY)
    page.keyboard.press("ControlOrMeta+a")
    page.keyboard.insert_text(edited)
    hall.press("Shift+Enter", EXPERIMENT_SLIDE, r"next slide.*\.ipynb")
    hall.sees("finished 2")
    backup = bootstrap.ROOT / hall.status.inner_text().split()[-1]
    assert cells_in(backup)["experiment"].source == edited
    saved = hall.saved()["experiment"]
    assert (saved.source, saved.outputs) == (written, [])
    hall.press("Space", OUTCOME_SLIDE)
    hall.sees("your own version")
    hall.expect_finding(is_shown=False)
    hall.press("PageUp", EXPERIMENT_SLIDE)

    page.reload()
    hall.wait_for(EXPERIMENT_SLIDE, backup.name)
    assert hall.source("experiment") == edited
    page.keyboard.press("Escape")
    page.locator(".Toastify").get_by_text(backup.name).wait_for()
    page.evaluate(f"{cell_named('title')}.model.sharedModel.setSource('# My title')")
    hall.press("Alt+p", EXPERIMENT_SLIDE, "Space")
    page.keyboard.press("Home")
    page.get_by_role("dialog").get_by_text(backup.name).wait_for()
    page.keyboard.press("Space")  # cancels
    page.get_by_role("dialog").wait_for(state="detached")
    assert hall.source("experiment") == edited

    hall.start_over()
    saved = hall.saved()
    assert hall.source("experiment") == saved["experiment"].source == written
    assert saved["title"].source == "# My title"
    assert list(backup.parent.glob(f"{hall.file.stem}-*")) == [backup]
    assert cells_in(backup)["experiment"].source == edited


def test_late_answers_from_the_server_do_not_undo_esc(hall):
    page = hall.page
    page.add_init_script(HOLD_BACK_ANSWERS)
    page.evaluate("sessionStorage.setItem('slow link', 'once')")
    page.reload()
    page.wait_for_function("'notebook' in window.heldBack", timeout=READY)
    # JupyterLab does this itself, unless the page's address names only the folder.
    path = hall.file.relative_to(bootstrap.ROOT).as_posix()
    page.evaluate("(path) => void window.jupyterapp.commands.execute('docmanager:open', {path})", path)
    hall.wait_for(1, "Space: run")
    page.wait_for_function("'setting' in window.heldBack", timeout=READY)
    page.keyboard.press("Escape")
    expect(hall.status).to_have_text("", timeout=READY)
    changes_of_mode = page.evaluate("window.deliverAnswers()")
    assert changes_of_mode == 0
    hall.press("Alt+p", 1, "Space: run")


def test_a_tab_that_outlives_the_lab_begins_a_new_showing(hall):
    hall.ask_and_vote()
    hall.saved()
    hall.page.route("**/api/status", lambda route: route.fulfill(json={"started": "later"}))
    hall.page.reload()
    hall.wait_for(1, "Space: run")
    hall.press("ArrowRight", QUESTION_SLIDE, "Space: run")
    assert not hall.page.get_by_text("How many?").locator("visible=true").count()


def test_space_carries_on_after_a_kernel_restart_and_keeps_the_votes(hall):
    page = hall.page
    hall.ask_and_vote()
    code = page.locator(".labkit-vote svg").bounding_box()
    address = page.locator(".labkit-vote .address")
    assert HOST_NAME in address.inner_text()
    assert address.evaluate("(text) => text.scrollWidth <= text.clientWidth")
    assert address.bounding_box()["x"] + address.bounding_box()["width"] <= code["x"]
    hall.restart_kernel()
    expect(page.locator(".jp-deck-mod-onscreen li")).to_have_text(["2", "3"], timeout=READY)
    assert page.locator(".labkit-choice").count() == 0
    hall.wait_for(QUESTION_SLIDE, "show the votes")

    hall.go_to_experiment()
    hall.press("ArrowRight", OUTCOME_SLIDE, "run")
    expect(hall.phone.get_by_role("button", name="3")).to_be_enabled(timeout=READY)
    hall.expect_finding(is_shown=False)
    hall.press("PageUp", EXPERIMENT_SLIDE, "run")

    # An interrupted experiment has no outcome, so Space skips that slide. On the slide itself, Space goes back.
    hall.hold.touch()
    hall.press("Space", EXPERIMENT_SLIDE, "Running")
    until(hall.kernels, "the experiment to start")
    hall.press("i", EXPERIMENT_SLIDE, "skip the results")
    hall.press("Space", CONTROLS_SLIDE, "Esc")
    hall.log.unlink()
    hall.press("PageUp", OUTCOME_SLIDE, "run")
    hall.press("Space", EXPERIMENT_SLIDE, "Running")
    until(hall.kernels, "the experiment to start again")
    for _ in range(3):
        hall.press("Space", EXPERIMENT_SLIDE, "Running")
    hall.hold.unlink()
    hall.wait_for(EXPERIMENT_SLIDE, "next slide")
    assert page.get_by_text("setup cell").count() == 0
    assert len(hall.kernels()) == 1

    # A crash, after which the outcome needs both the question and the experiment again
    page.evaluate(f"void {PANEL}.sessionContext.session.kernel.requestExecute({{code: 'os._exit(1)'}})")
    page.locator(".jp-Dialog button:focus").wait_for()
    page.keyboard.press("PageDown")
    page.locator(".jp-Dialog").wait_for(state="detached")
    hall.wait_for(EXPERIMENT_SLIDE, "next slide")
    page.keyboard.press("PageDown")
    until(lambda: len(set(hall.kernels())) == 2, "the experiment to run in the new kernel", READY / 1000)
    hall.wait_for(EXPERIMENT_SLIDE, "next slide")
    page.keyboard.press("PageDown")
    hall.sees("What happened")
    hall.expect_finding(is_shown=True)
    hall.result_counts(0, 1)
    expect(hall.phone.locator(".happened")).to_have_text("3", timeout=READY)

    hall.wait_for(OUTCOME_SLIDE, "next slide")
    hall.press("Space", CONTROLS_SLIDE, "Esc")
    page.get_by_role("button", name="Live").wait_for()
    hall.restart_kernel()
    hall.wait_for(CONTROLS_SLIDE, "Space: run")
    hall.press("Space", CONTROLS_SLIDE, "Esc")
    page.get_by_role("button", name="Live").wait_for()
