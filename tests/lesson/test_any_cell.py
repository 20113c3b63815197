"""The cells of a lesson can be run in any order: in a kernel of the lab's Jupyter, on a real broker."""

import shutil

import pytest
from nbformat import v4, write
from support.notebooks.kernels import client_of, interrupt, kernel_of, run

from labkit.base.notebook import STOPPED
from labkit.lesson.lesson_file import USES_UP

SET_UP = """from labkit import lesson, tasks
from labkit.lab import Lab
lab = Lab("any-cell", progress=False)
tap = lab.tap()"""
SECTIONS = [
    {
        "workers": "queue = lab.queue('orders')\nlab.tap(); lab.workers(1, queue, names=['Ada'])\nprint('Ada works')"
    },
    {"others": "print('at work:', [worker.name for worker in lab.active])"},
    {"waits": "lab.wait(lambda: False, 'nothing')"},
    {"program": "%%keep 05 hello.py\nprint('hello')", "runs": "print(lab.program('hello.py')[0].output)"},
    {"ask": "question = 'Who?'", "answer": "print(question)"},
    {
        "fills": "lab.queue('one'); left = ['a']; print('filled')",
        "takes": "print(left.pop(), lab.depth('one'))",
    },
    {"helper": "%%writefile helper.py\nprint('from a helper')", "imports": "import helper"},
    {
        "baseline": "lab.workers(1, lab.queue('two'), loads=False); first = lab.run(tasks.equal(1, cost=0), 'two')",
        "fails": "lab.depth('another')",
    },
    {"close": "lab.close()"},
]
FIRST = "Running the setup cell at the top first.\n"


def code(name, source):
    return v4.new_code_cell(
        source, id=name, metadata={"tags": ["raises-exception", *[USES_UP] * (name == "takes")]}
    )


def lesson(set_up=SET_UP, independent=True):
    cells = [code("set-up", set_up)]
    for section in SECTIONS:
        cells += [v4.new_markdown_cell("## A section"), *(code(*cell) for cell in section.items())]
    metadata = {"labkit": {"independent_sections": independent}}
    return v4.new_notebook(cells=cells, metadata=metadata)


class Kernel:
    """Runs the cells of a lesson by name; ``path`` is its notebook."""

    def __init__(self, client, folder):
        self.client, self.path = client, folder / "lesson.ipynb"

    def run(self, name, source=None):
        """Return what the cell prints and shows, with the lines of its error."""
        cell = (
            code(name, source) if source else next(each for each in self.client.nb.cells if each.id == name)
        )
        run(self.client, cell)
        return said(cell)


def said(cell):
    parts = []
    for output in cell.outputs:
        parts.append(output.get("text") or output.get("data", {}).get("text/plain", ""))
        parts += [f"{line}\n" for line in output.get("traceback", ())]
    return "".join(parts)


@pytest.fixture(scope="module", params=["lab's kernel", "other kernel"])
def shared_kernel(broker, tmp_path_factory, request):
    folder = tmp_path_factory.mktemp("lesson")
    with pytest.MonkeyPatch.context() as patch:
        if request.param == "other kernel":
            patch.delenv("JUPYTER_PATH")
        with kernel_of(client_of(lesson(), folder)) as client:
            if request.param == "other kernel":
                run(client, client.nb.cells[0])
            yield Kernel(client, folder)


@pytest.fixture
def kernel(shared_kernel):
    """A kernel without an open lab."""
    write(lesson(), shared_kernel.path)
    shared_kernel.run("close")
    return shared_kernel


def test_a_lesson_runs_from_any_cell_on(kernel):
    assert kernel.run("workers") == FIRST + "Ada works\n"
    assert kernel.run("others") == "at work: []\n", "another section"
    assert kernel.run("added", "print(lab.taps == [tap], lab.management.queues())") == "True []\n"
    assert kernel.run("workers") == "Ada works\n"
    assert kernel.run("workers") == "Ada works\n", "the first cell of a section begins it again"
    assert kernel.run("added", "print(lab.active[0].name)") == "Ada\n", "a cell that was never saved"
    assert kernel.run("close") == "" == kernel.run("close")
    assert kernel.run("others") == FIRST + "at work: []\n"


def test_an_interrupt_shows_one_line_and_the_next_cell_runs(kernel, tmp_path):
    kernel.run("workers")
    waits = next(cell for cell in kernel.client.nb.cells if cell.id == "waits")
    assert interrupt(kernel.client, waits, "lab.active", tmp_path / "now")
    assert said(waits) == f"{STOPPED}\n"
    assert kernel.run("added", "1 / 0").count("\n") > 3, "an error of the learner's own keeps its traceback"
    assert kernel.run("workers") == "Ada works\n"


def test_a_failed_set_up_is_shown_and_the_cell_does_not_run(kernel):
    write(lesson("lab = Lab(nowhere)"), kernel.path)
    shown = kernel.run("others")
    assert "'nowhere' is not defined" in shown
    assert shown.endswith("\nThe setup cell failed, so this cell didn't run.\n")
    write(lesson(), kernel.path)
    assert kernel.run("others") == FIRST + "at work: []\n"


def test_a_skipped_program_is_written_and_an_edited_file_runs_until_its_cell_does(kernel):
    assert kernel.run("runs") == FIRST + "Saved hello.py.\nhello\n\n"
    kernel.path.with_name("hello.py").write_text("print('my own')")
    note, output = kernel.run("runs").split("\n", 1)
    assert "hello.py" in note and output == "my own\n\n"
    assert "hello-1.py" in kernel.run("program")
    assert kernel.run("runs") == "hello\n\n"


def test_a_skipped_program_is_written_also_for_a_cell_that_does_not_name_it(kernel):
    assert kernel.run("imports").endswith("from a helper\n")


def test_a_writefile_cell_from_release_0_10_backs_up_only_an_edited_file(kernel):
    helper = kernel.path.with_name("helper.py")

    def left_by_0_10(text):
        helper.write_text(text)
        (helper.parent / ".kept" / "helper.py.txt").unlink(missing_ok=True)

    def backups():
        return [path.read_text() for path in helper.parent.glob("backups/helper-*")]

    left_by_0_10("print('from a helper')\n")
    kernel.run("helper", "%%writefile helper.py\nprint('an edit to the cell')")
    assert (helper.read_text(), backups()) == ("print('an edit to the cell')\n", [])
    left_by_0_10("print('my own')\n")
    assert kernel.run("added", "exec(open('helper.py').read())").endswith("my own\n")
    assert kernel.run("helper").endswith("helper-1.py.\n")
    assert (helper.read_text(), backups()) == ("print('from a helper')\n", ["print('my own')\n"])


def test_a_cell_does_not_run_if_its_program_cannot_be_saved(kernel):
    program = kernel.path.with_name("helper.py")
    program.write_text("my work")
    obstacle = program.with_name("backups")
    shutil.rmtree(obstacle, ignore_errors=True)
    obstacle.touch()
    shown = kernel.run("helper")
    obstacle.unlink()
    assert "can't be saved" in shown
    assert program.read_text() == "my work"
    program.unlink()


def test_a_cell_that_fails_after_a_skipped_step_says_so(kernel):
    assert "You skipped a step" in kernel.run("takes", "lab.depth('one')")
    kernel.run("others")
    kernel.run("fills")
    assert "You skipped a step" not in kernel.run("takes", "lab.depth('another')")


def test_a_finished_run_is_not_a_skipped_step_after_a_visit_to_another_section(kernel):
    assert "You skipped a step" in kernel.run("fails")
    kernel.run("baseline")
    kernel.run("others")
    assert "You skipped a step" not in kernel.run("fails")


def test_a_cell_that_needs_a_variable_from_above_names_the_cell_to_run_first(kernel):
    assert kernel.run("answer").endswith("That cell starts with this line:\nquestion = 'Who?'\n")
    kernel.run("ask")
    assert kernel.run("answer") == "Who?\n"


def test_before_a_cell_that_uses_up_what_they_made_runs_again_those_above_it_do(kernel):
    kernel.run("fills")
    assert kernel.run("takes") == "a (0, 0)\n"
    for _ in range(2):
        assert (
            kernel.run("takes")
            == "This cell needs a fresh start, so the lab is rerunning the cells above it first.\na (0, 0)\n"
        )


def test_a_renamed_notebook_is_found(kernel):
    kernel.path.rename(renamed := kernel.path.with_name("mine.ipynb"))
    assert kernel.run("workers") == FIRST + "Ada works\n"
    renamed.unlink()


def test_sections_that_are_not_independent_go_on_with_the_same_experiment(kernel):
    write(lesson(independent=False), kernel.path)
    kernel.run("workers")
    assert kernel.run("others") == "at work: ['Ada']\n"
