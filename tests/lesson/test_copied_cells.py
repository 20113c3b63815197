"""An outcome cell reports the experiment that has just run, also from a copied cell or after going back to it."""

import copy

import nbformat
import pytest
from support.notebooks.changed_lessons import YOUR_VERSION, learner_in, learner_with
from support.notebooks.kernels import NOTEBOOK

from labkit.lesson.cell_hooks import NOT_READY
from labkit.lesson.cell_names import acts_on_lab
from labkit.lesson.program_file import digest

EXPERIMENT = "run-forgetful"
OUTCOME = "claim-forgetful"
THREE_EMAILS = ("count = 5", "count = 3")
# The cells of a lesson whose experiment takes only a moment, by section.
SECTIONS = [
    {"set-up": 'import pika\nfrom labkit import Lab, lesson\nlab = Lab("copied-cells")'},
    {
        "read-numbers": """def read_metrics(channel):
    queue = channel.queue_declare("tasks", passive=True).method
    return f"{queue.message_count}, {queue.consumer_count}"
""",
        "predict-figures": 'shown = lesson.predict("Ready messages and consumers?", options=["5, 1", "0, 1"])',
        EXPERIMENT: """def work(channel, method, properties, body):
    done.append(body)

count = 5
done = []
lab.queue("tasks")
with pika.Connection(lab.parameters("forgetful")) as connection:
    channel = connection.channel()
    first = read_metrics(channel)
    channel.basic_consume("tasks", work)
    for number in range(count):
        channel.basic_publish("", "tasks", f"email {number}")
    lab.wait(lambda: len(done) == count, "all the emails")
    last = read_metrics(channel)
""",
        OUTCOME: 'shown.reveal(last)\nlesson.claims(lab, {"all five tasks were processed": (len(done), 5)})',
    },
    {"watch-py": "%%writefile watch.py\nprint('watching')"},
    {"close": "lab.close()"},
]


@pytest.fixture(scope="module")
def small_lesson(broker, tmp_path_factory):
    notebook = nbformat.v4.new_notebook(metadata={"labkit": {"independent_sections": True}})
    for section in SECTIONS:
        notebook.cells.append(nbformat.v4.new_markdown_cell("## A section"))
        for cell_id, source in section.items():
            metadata = {"labkit": {"checksum": digest(source), "id": cell_id}}
            notebook.cells.append(nbformat.v4.new_code_cell(source, id=cell_id, metadata=metadata))
    with learner_with(notebook, tmp_path_factory.mktemp("lesson")) as learner:
        yield learner


@pytest.fixture
def learner(small_lesson):
    """A learner who has run the cells above the experiment. Any cell that a test adds is removed afterward."""
    notebook = small_lesson.client.nb
    cells = list(notebook.cells)
    for cell_id in ("watch-py", "read-numbers", "predict-figures"):
        small_lesson.run(cell_id)
    yield small_lesson
    notebook.cells = cells
    nbformat.write(notebook, small_lesson.folder / NOTEBOOK)


def duplicate(learner, how):
    notebook = learner.client.nb
    original = learner.cell(EXPERIMENT)
    cell = copy.deepcopy(original)
    cell.id = "copy"
    if how == "pasted as text":
        cell.metadata = {}
    notebook.cells.insert(notebook.cells.index(original) + 1, cell)
    if how != "unsaved":
        nbformat.write(notebook, learner.folder / NOTEBOOK)


@pytest.mark.parametrize("how", ["unsaved", "saved", "pasted as text"])
def test_an_edited_copy_takes_the_place_of_the_experiment(learner, how):
    duplicate(learner, how)
    assert NOT_READY in learner.run(OUTCOME)
    learner.run("copy", THREE_EMAILS)
    assert YOUR_VERSION in learner.run(OUTCOME)
    assert "skipped" not in learner.run("copy", ("count = 5", "count = 1 / 0"))
    assert NOT_READY in learner.run(OUTCOME)
    learner.run(EXPERIMENT)
    assert "What happened: 0, 1" in learner.run(OUTCOME)


@pytest.mark.parametrize("how", ["unsaved", "saved"])
def test_an_exact_copy_is_the_original_experiment(learner, how):
    duplicate(learner, how)
    learner.run("copy")
    assert "What happened: 0, 1" in learner.run(OUTCOME)


def test_a_function_stays_defined_during_a_visit_to_another_section(learner):
    learner.run("watch-py")
    learner.run(EXPERIMENT, THREE_EMAILS)
    assert YOUR_VERSION in learner.run(OUTCOME)


def test_going_back_to_an_experiment_needs_only_that_cell(broker, tmp_path):
    one_reading = ("range(15)", "range(1)")
    with learner_in("08", tmp_path) as learner:
        for cell_id in ("read-numbers", "predict-figures", "exercise"):
            learner.run(cell_id)
        learner.run(EXPERIMENT, one_reading)
        assert YOUR_VERSION in learner.run(OUTCOME)


def test_a_step_that_was_asked_for_is_kept_when_the_next_cell_runs_again(broker, tmp_path):
    with learner_in("08", tmp_path) as learner:
        learner.run("run-logs-cut")
        assert NOT_READY in learner.run("read-logs")
        learner.run("run-logs")
        learner.run("run-logs-cut")
        assert NOT_READY not in learner.run("read-logs")


def test_a_stuck_consumer_in_a_cell_is_neither_missing_nor_a_skipped_step(learner):
    learner.run("watch-py")
    prefetch = ("    first =", "    channel.basic_qos(prefetch_count=1)\n    first =")
    stuck = (
        "    lab.wait(",
        "    lab.wait(lambda: done and lab.depth('tasks')[0] == 4, 'it')\n    lab.wait(",
    )
    shown = learner.run(EXPERIMENT, prefetch, stuck, ('emails")', 'emails", timeout=0.1)'))
    assert "4 ready messages and 1 consumer" in shown
    assert "skipped" not in shown


@pytest.mark.parametrize(
    ("source", "acts"),
    [
        ("lab.queue('a')", True),
        ("print(lab.version)", False),
        ("api, vhost, options = lesson_01.api_access(lab.broker)", False),
        ("lab.broker.restart()", True),
        ("def fill(): lab.queue('a')", False),
        ("def fill(): lab.queue('a')\ndef start(): fill()\nstart()", True),
    ],
)
def test_a_cell_acts_on_the_lab_only_through_code_that_it_runs(source, acts):
    assert acts_on_lab(source) is acts
