"""Stop the lab or a class at a random moment of a lesson, in a browser. No process may be left, and no work lost.

``STOPS`` and ``STOPS_SEED`` in the environment set the number of stops and the first one's seed. Each stop is a test
named after its seed, which determines the lesson, the moment and the way of stopping.
"""

import contextlib
import importlib
import os
import random
import re
import signal
import sys
import time
from collections import Counter
from dataclasses import dataclass

import nbformat
import pytest
from support.base.processes import running_in
from support.base.servers import free_port
from support.browser.browsing import READY, menu_item
from support.commands.terminal import ROOT, Program
from support.notebooks.kernels import core

from labkit.base import processes
from labkit.brokers.private_broker import PrivateBroker

FIRST_SEED = int(os.environ.get("STOPS_SEED", "0"))
SEEDS = range(FIRST_SEED, FIRST_SEED + int(os.environ.get("STOPS", "20")))
SAVED_AFTER = 5  # seconds after which work must be on disk
WATCHED_FOR = 5  # seconds after the stop in which no process may appear
STARTED = 300  # seconds for the lab to start, or a cell to finish, on a busy machine
MAX_DELAY = {"any": 10, "experiment": 4, "restart": 3}  # seconds from the beginning of a moment to the stop
# Seeds take these in turn. The three lengths have no common factor, so a long trial has every combination.
SCENES = [
    ("04", "restart"),
    ("02", "experiment"),
    ("03", "any"),
    ("05", "experiment"),
    ("04", "any"),
    ("03", "experiment"),
    ("02", "any"),
    ("04", "restart"),
    ("05", "any"),
    ("04", "experiment"),
    ("04", "restart"),
]
WAYS = ["Ctrl-C", "SIGHUP", "Ctrl-C twice", "Shut Down", "SIGTERM"]
IN_CLASS = [False, True, False]
KINDS = {
    "setup": r"(?m)^lab = Lab\(",
    "program": r"^%%keep \w+ (\S+)",
    "prediction": r"lesson\.predict\(",
    "experiment": r"live\.watch\(",
    "outcome": r"\.reveal_",
    "exercise": r"(?m)^(lesson_\w+)\.(\w+)\.check\(.*",
}
# JupyterLab reads its settings from the page, after the page has been parsed.
EXPOSE_APP = """document.addEventListener("readystatechange", () => {
    const data = document.getElementById("jupyter-config-data");
    if (data) data.textContent = JSON.stringify({...JSON.parse(data.textContent), exposeAppInBrowser: "true"});
}, {once: true})"""
SHOW_CELL = """async (id) => {
    const notebook = jupyterapp.shell.currentWidget.content;
    notebook.activeCellIndex = notebook.widgets.findIndex((cell) => cell.model.id === id);
    await notebook.scrollToItem(notebook.activeCellIndex);
    notebook.activate();
}"""
HAS_RUN = """(id) => {
    const {model} = jupyterapp.shell.currentWidget.content.widgets.find((cell) => cell.model.id === id);
    return model.executionCount !== null && model.executionState === "idle";
}"""

pytestmark = [
    pytest.mark.night,
    pytest.mark.own_broker,
    pytest.mark.timeout(900),
    pytest.mark.skipif(sys.platform == "win32", reason="it needs a terminal's signals"),
]


class TimeToStopError(Exception):
    """Ends the learner's work, wherever they are."""


@dataclass
class Work:
    """Something that the learner did in a cell, and the ``text`` that it must leave on disk."""

    kind: str  # "edit", "exercise", "prediction", "run" or "file"
    place: str  # a cell's ID or a program's name
    text: str
    moment: float


def kind_of(cell):
    if cell.cell_type != "code":
        return None
    return next((kind for kind, pattern in KINDS.items() if re.search(pattern, cell.source)), None)


class Learner:
    """Works through the core of a lesson until it's time to stop."""

    def __init__(self, page, lesson, node, moment, chance):
        self.page, self.node, self.moment, self.chance = page, node, moment, chance
        self.cells = [cell for cell in core(lesson).cells if kind_of(cell)]
        if chance.random() < 0.7:  # the exercise comes last, where few stops would reach it
            self.cells.sort(key=lambda cell: kind_of(cell) not in ("setup", "exercise"))
        # A stop in the first two cells would have no work to lose.
        candidates = [cell for cell in self.cells[2:] if moment == "any" or kind_of(cell) == "experiment"]
        self.last_cell = chance.choice(candidates)
        self.delay = chance.uniform(0, MAX_DELAY[moment])
        self.work = []
        self.doing = "idle"
        self.is_armed = False
        self.stop_at = None

    def work_until_the_stop(self):
        with contextlib.suppress(TimeToStopError):
            for cell in self.cells:
                self.take(cell)
            self.doing = "idle"
            assert self.stop_at, "the lesson never restarted its broker"
            self.wait(lambda: False)

    def take(self, cell):
        kind = kind_of(cell)
        self.doing = f"{kind} {cell.id}"
        self.page.evaluate(SHOW_CELL, cell.id)
        found = re.search(KINDS[kind], cell.source)
        text = ""
        if kind == "program":
            text = f"# edit {self.chance.randrange(10**6)}"
            self.type("End", f"\n{text}")
        elif kind == "exercise":
            exercise = getattr(importlib.import_module(f"labkit.exercises.{found[1]}"), found[2])
            text = exercise.solution_code
            self.type("a", f"{text}\n\n{found[0]}")
        self.page.keyboard.press("Control+Enter")
        if text:
            self.note("exercise" if kind == "exercise" else "edit", cell.id, text)
        self.is_armed |= cell is self.last_cell
        self.wait(lambda: self.page.evaluate(HAS_RUN, cell.id))
        shown = self.page.locator(".jp-Cell.jp-mod-active")
        errors = shown.locator("[data-mime-type='application/vnd.jupyter.error']")
        assert errors.all_inner_texts() == []
        self.note("run", cell.id, "")
        if kind == "program":
            self.note("file", found[1], text)
        elif kind == "exercise":
            self.wait(shown.get_by_text("Correct").count)
        elif kind == "prediction":
            self.predict(cell, shown)
            # Without this pause, most stops would come too soon for the answer to count.
            read_until = time.monotonic() + self.chance.uniform(SAVED_AFTER / 2, SAVED_AFTER)
            self.wait(lambda: time.monotonic() > read_until)

    def type(self, key, text):
        """Put the cursor into the active cell, press this key together with Control, and type the text."""
        self.page.locator(".jp-Cell.jp-mod-active .cm-content").focus()
        self.page.keyboard.press(f"ControlOrMeta+{key}")
        self.page.keyboard.insert_text(text)

    def predict(self, cell, shown):
        if "number=True" in cell.source or "grid=" in cell.source:
            return  # every lesson also has a multiple-choice prediction
        options = shown.locator(".labkit-choice .widget-radio-box label")
        self.wait(options.count)
        option = options.nth(self.chance.randrange(options.count()))
        option.locator("input").check()
        self.note("prediction", cell.id, f"Your prediction: {option.inner_text().strip()}")

    def note(self, kind, place, text):
        self.work.append(Work(kind, place, text, time.monotonic()))

    def moment_has_begun(self):
        return self.is_armed and (self.moment != "restart" or self.node.is_starting_or_stopping())

    def wait(self, condition):
        """Wait for the condition, but raise TimeToStopError as soon as the stop is due."""
        deadline = time.monotonic() + STARTED
        while True:
            now = time.monotonic()
            if self.stop_at is None and self.moment_has_begun():
                self.stop_at = now + self.delay
            if self.stop_at and now >= self.stop_at:
                raise TimeToStopError
            if condition():
                return
            assert now < deadline, f"stuck at {self.doing}"
            self.page.wait_for_timeout(50)


def is_on_disk(work, notebook):
    if work.kind == "file":
        return any(work.text in path.read_text("utf-8") for path in notebook.parent.rglob(work.place))
    cell = next(cell for cell in nbformat.read(notebook, as_version=4).cells if cell.id == work.place)
    if work.kind == "run":
        return cell.execution_count is not None
    if work.kind == "prediction":
        return any(output.get("metadata", {}).get("labkit_answer") == work.text for output in cell.outputs)
    return work.text in cell.source


def open_lesson(page, lab, port, name, *, in_class):
    page.add_init_script(EXPOSE_APP)
    if in_class:
        code = lab.wait_for(r"^ +learner-01 +([a-z]{8})$", STARTED)[1]
        lab.wait_for("All servers are ready", STARTED)
        page.goto(f"http://127.0.0.1:{port}/hub/login?next=/user/learner-01/lab/tree/{name}", timeout=READY)
        page.get_by_label("Your code").fill(code)
        page.get_by_role("button", name="Join the class").click(timeout=READY)
    else:
        token = lab.wait_for(r"token=(\w+)", STARTED)[1]
        page.goto(f"http://127.0.0.1:{port}/lab/tree/mine/{name}?token={token}", timeout=READY)
    page.get_by_text("| Idle").first.wait_for(timeout=READY)


def stop(page, lab, way, *, in_class):
    """Stop the lab in this way, and return the moment at which the stop began."""
    if way == "Shut Down":
        page.get_by_role("menuitem", name="File", exact=True).click()
        item = menu_item(page, "Shut Down")
        item.hover()
        item.and_(page.locator(".lm-mod-active")).click()
        page.locator(".jp-Dialog .jp-mod-accept").click()
        return time.monotonic()
    began = time.monotonic()
    if way == "SIGTERM":
        lab.process.terminate()
    elif way == "SIGHUP":
        lab.interrupt(signal.SIGHUP)
    else:
        lab.interrupt()
    if way == "Ctrl-C twice":
        lab.wait_for("Stopping the class" if in_class else "Stopping JupyterLab")
        lab.interrupt()
    return began


@pytest.fixture
def home(tmp_path):
    yield tmp_path
    for process in running_in(tmp_path):
        processes.kill(process)


@pytest.mark.parametrize("seed", SEEDS)
def test_a_stop_leaves_no_process_and_loses_no_work(seed, page, rabbitmq, any_bubblewrap, home, capsys):
    number, moment = SCENES[seed % len(SCENES)]
    way, in_class = WAYS[seed % len(WAYS)], IN_CLASS[seed % len(IN_CLASS)]
    (lesson,) = (ROOT / "notebooks").glob(f"{number}_*.ipynb")
    port = free_port()
    if in_class:
        arguments = ["class", "--learners", 1, "--allow-root"]
        folder = home / ".labkit" / "class" / "work" / "learner-01"
        node = PrivateBroker(root=folder)
        if way == "Shut Down":  # a class has no such menu item
            way = "Ctrl-C"
    else:
        arguments, folder, node = ["--no-browser"], home / "mine", PrivateBroker(root=home)
    settings = {"LABKIT_HOME": home, "LABKIT_MINE": home / "mine", "LABKIT_BROKER": "node"}

    with Program(sys.executable, "-m", "labkit", *arguments, "--port", port, **settings) as lab:
        open_lesson(page, lab, port, lesson.name, in_class=in_class)
        learner = Learner(page, lesson, node, moment, random.Random(seed))
        learner.work_until_the_stop()
        restarting = moment == "restart" and node.is_starting_or_stopping()
        assert any("ipykernel" in command for command in running_in(home).values())
        stopped_at = stop(page, lab, way, in_class=in_class)
        status = lab.end(STARTED)
    ended_at = time.monotonic()
    left = running_in(home)
    while time.monotonic() < ended_at + WATCHED_FOR:
        page.wait_for_timeout(200)
        left |= running_in(home)

    due = [work for work in learner.work if work.moment <= stopped_at - SAVED_AFTER]
    lost = [work for work in due if not is_on_disk(work, folder / lesson.name)]
    counts = ", ".join(f"{kind} {count}" for kind, count in Counter(work.kind for work in due).items())
    with capsys.disabled():
        print(
            f"\nseed {seed}: {'class' if in_class else 'lab'}, lesson {number}, {way} at {learner.doing}"
            f"{' during a restart' if restarting else ''}; stopped in {ended_at - stopped_at:.1f} s;"
            f" processes left: {len(left)}; lost: {len(lost)} of {len(due)} ({counts})"
        )
    assert left == {}, lab.output
    assert status == 0, lab.output
    assert lost == []
