"""Sections stay independent in VS Code and under nbconvert, neither of which sends the kernel a cell's id."""

import json
import os
import subprocess
import sys
from random import Random

import nbformat
import pytest
from nbformat import v4
from support.notebooks.kernels import client_of, kernel_of
from support.notebooks.lessons import LESSONS, named

from labkit.lesson import notebook_paths
from labkit.lesson.cell_finder import CellFinder, Request
from labkit.lesson.cell_hooks import NOT_READY
from labkit.lesson.claims import AS_DESCRIBED
from labkit.lesson.kept_programs import digest
from labkit.lesson.lesson_file import USES_UP, find_lesson

SET_UP = """from labkit import lesson
from labkit.lab import Lab
lab = Lab("front-ends", progress=False)"""
WHO_WORKS = "print([worker.name for worker in lab.active])"
START = """queue = lab.queue("orders")
workers = lab.workers(1, queue, names=["Ada"], loads=False)
print("the workers have started, and there are", len(workers))"""
SECTIONS = [
    {"start": START, "first-list": WHO_WORKS, "outcome": 'lesson.claims(lab, {"one": (len(workers), 1)})'},
    {"second-list": WHO_WORKS},
    {"fills": "lab.queue('one'); left = ['a']", "takes": "print(left.pop(), lab.depth('one'))"},
    {"program": "%%keep 05 hello.py\nprint('mine')", "solution": "%%keep 05 hello.py\nprint('solved')"},
    {"close": "lab.close()"},
]
TWO_WORKERS = START.replace("(1,", "(2,").replace('"Ada"', '"Ada", "Ben"')


def make_lesson(labels=True):
    """Return a small lesson. Without ``labels`` its cells have no metadata."""
    cells = []
    for section in [{"setup": SET_UP}, *SECTIONS]:
        cells.append(v4.new_markdown_cell("## A section"))
        for cell_id, source in section.items():
            metadata = {"tags": [USES_UP] if cell_id == "takes" else []}
            if labels:
                metadata["labkit"] = {"checksum": digest(source), "id": cell_id}
            cells.append(v4.new_code_cell(source, id=cell_id, metadata=metadata))
    return v4.new_notebook(cells=cells, metadata={"labkit": {"independent_sections": True}})


def plain_environment():
    """Return an environment in which neither the lab's own kernel nor a notebook's name is known."""
    return {
        name: value for name, value in os.environ.items() if name not in ("JUPYTER_PATH", "JPY_SESSION_NAME")
    }


def text_of(outputs):
    return "".join(
        output.get("text") or output.get("data", {}).get("text/plain") or output.get("evalue", "")
        for output in outputs
    )


class VSCode:
    """Sends what the Jupyter extension sends (cellExecution.ts, helpers.ts and kernel.ts in vscode-jupyter)."""

    def __init__(self, client, path):
        self.client = client
        self.path = path
        self.run_internal(f"__vsc_ipynb_file__ = {str(path)!r}")

    def open(self, notebook):
        nbformat.write(notebook, self.path)
        self.cells = {cell.id: cell for cell in notebook.cells}
        self.run("setup")

    def run(self, cell_id, source=None):
        """Run a cell, or an unsaved edit of it, and return what it shows. An unknown id is a new cell."""
        cell = self.cells.setdefault(cell_id, v4.new_code_cell())
        uri = f"vscode-notebook-cell:{self.path.as_posix()}#W{list(self.cells).index(cell_id)}sZmlsZQ%3D%3D"
        shown = self._execute(source or cell.source, {"cellId": uri, **cell.metadata}, store_history=True)
        assert self.run_internal("_VSCODE_variables = dir()") == ""
        return shown

    def run_internal(self, source):
        """Run code of the extension's own. It calls that silent, but only keeps it out of the history."""
        return self._execute(source, {}, store_history=False)

    def _execute(self, source, metadata, store_history):
        cell = v4.new_code_cell(source, metadata={"tags": ["raises-exception"]})
        self.client.kc.session.metadata = metadata
        self.client.execute_cell(cell, 0, store_history=store_history)
        return text_of(cell.outputs)


@pytest.fixture(scope="module")
def vs_code(broker, tmp_path_factory):
    """A plain kernel that starts in the workspace's folder, as it does with a changed jupyter.notebookFileRoot."""
    workspace = tmp_path_factory.mktemp("workspace")
    (workspace / "my copies").mkdir()
    client = client_of(make_lesson(), workspace)
    with pytest.MonkeyPatch.context() as patch:
        patch.delenv("JUPYTER_PATH")
        with kernel_of(client, env=plain_environment() | {"JPY_SESSION_NAME": ""}):
            editor = VSCode(client, workspace / "my copies" / "renamed.ipynb")
            yield editor
            editor.run("close")


@pytest.mark.parametrize("labels", [True, False], ids=["with metadata", "without metadata"])
def test_vs_code_keeps_sections_apart(vs_code, labels):
    vs_code.open(make_lesson(labels))
    vs_code.run("start", TWO_WORKERS)
    assert vs_code.run("first-list") == "['Ada', 'Ben']\n"
    assert vs_code.run("new", "print(len(lab.active))") == "2\n", "a new cell doesn't end the experiment"
    assert vs_code.run("second-list") == "[]\n", "the same source in another section"
    assert vs_code.run("outcome").startswith(NOT_READY)
    vs_code.run("fills")
    vs_code.run("takes")
    assert vs_code.run("takes").endswith("rerunning the cells above it first.\na (0, 0)\n")


def test_vs_code_notices_an_edit_that_is_not_saved(vs_code):
    vs_code.open(make_lesson())
    vs_code.run("start", "workers = lab.workers(3, lab.queue('rewritten'), loads=False)")
    vs_code.run("first-list")
    assert "You changed the experiment" in vs_code.run("outcome")
    vs_code.run("start")
    vs_code.run("first-list")
    assert vs_code.run("outcome").startswith(AS_DESCRIBED)


def test_vs_code_saves_programs_beside_the_notebook(vs_code):
    vs_code.open(make_lesson())
    vs_code.run("program")
    vs_code.run("program", "%%keep 05 hello.py\nprint('edited')")
    assert vs_code.path.with_name("hello.py").read_text() == "print('edited')\n"


def test_the_extensions_own_code_does_not_reopen_a_closed_lab(vs_code):
    vs_code.open(make_lesson())
    vs_code.run("close")
    assert vs_code.run_internal("from labkit.lab import open_labs; print(open_labs.labs())") == "[]\n"


def test_nbconvert_keeps_sections_apart(broker, tmp_path):
    """A copy that isn't independent lies beside the notebook, and it has the same cells."""
    notebook = make_lesson()
    next(cell for cell in notebook.cells if cell.id == "start").source = TWO_WORKERS
    nbformat.write(notebook, tmp_path / "my copy.ipynb")
    nbformat.write(v4.new_notebook(cells=notebook.cells), tmp_path / "a decoy.ipynb")
    command = [sys.executable, "-m", "nbconvert", "--execute", "--to=notebook", "--stdout", "my copy.ipynb"]
    result = subprocess.run(command, cwd=tmp_path, env=plain_environment(), capture_output=True)
    assert result.returncode == 0, result.stderr.decode()
    cells = nbformat.reads(result.stdout.decode(), as_version=4).cells
    shown = {cell.id: text_of(cell.get("outputs", ())) for cell in cells}
    assert shown["first-list"] == "['Ada', 'Ben']\n"
    assert "You changed the experiment" in shown["outcome"]
    assert shown["second-list"] == "[]\n"
    assert (tmp_path / "hello.py").read_text() == "print('solved')\n"


@pytest.fixture
def folder(tmp_path, monkeypatch):
    """The working directory of a kernel that wasn't told the name of its notebook."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("JPY_SESSION_NAME", raising=False)
    monkeypatch.setattr(notebook_paths, "work_folder", lambda: tmp_path)
    return tmp_path


def test_of_several_copies_the_one_whose_cells_have_run_is_chosen(folder):
    notebook = make_lesson()
    nbformat.write(notebook, folder / "a.ipynb")
    next(cell for cell in notebook.cells if cell.id == "start").source = TWO_WORKERS
    nbformat.write(notebook, folder / "b.ipynb")
    (folder / "broken.ipynb").write_text('{"cells": [7]}')
    for source in (START, TWO_WORKERS):
        assert find_lesson({"In": [SET_UP, source]}, WHO_WORKS).cells[1].source == source


def test_a_notebook_with_another_set_up_is_not_mistaken_for_a_lesson(folder):
    nbformat.write(make_lesson(), folder / "lesson.ipynb")
    assert find_lesson({"In": ['lab = Lab("mine")']}, WHO_WORKS) is None


def test_a_name_that_nbconvert_inherited_from_another_notebook_is_overruled(folder, monkeypatch):
    nbformat.write(make_lesson(), folder / "lesson.ipynb")
    monkeypatch.setenv("JPY_SESSION_NAME", str(LESSONS[0]))
    assert find_lesson({"In": [SET_UP]}, START, trust_name=False).set_up == SET_UP


@pytest.mark.parametrize("path", named(LESSONS))
def test_every_cell_of_a_lesson_is_recognized(path, folder):
    cells = [cell for cell in json.loads(path.read_text("utf-8"))["cells"] if cell["cell_type"] == "code"]
    lesson = find_lesson({"In": ["".join(cells[0]["source"])]}, "")
    headless = CellFinder()
    for cell in cells:
        assert headless.find(lesson, Request("".join(cell["source"]))).id == cell["id"]
    editor = CellFinder()
    for position, cell in enumerate(Random(0).sample(cells, len(cells))):
        message = {"metadata": {"cellId": f"vscode-notebook-cell:/lesson#{position}", **cell["metadata"]}}
        assert editor.find(lesson, Request.from_message("edited = True", message)).id == cell["id"]
