"""An outcome cell reports the run that just took place, whatever the learner did to the experiment."""

import pytest
from nbformat import v4
from support.notebooks.kernels import client_of, kernel_of, problems, run

from labkit.lesson.cell_hooks import NOT_READY
from labkit.lesson.kept_programs import digest

CELLS = {
    "setup": """from labkit import lesson, tasks
from labkit.lab import Lab
lab = Lab("changed", progress=False, seconds_per_dot=0.001)""",
    "program": "%%keep 01 hello.py\nprint('hello')",
    "predict": "count = lesson.predict('How many does Ada get?', number=True); count.answer = 2",
    "experiment": """lab.queue("tasks")
lab.workers(2, "tasks", names=["Ada", "Ben"], loads=False)
run = lab.run(tasks.equal(4), "tasks")""",
    "derived": "shares = {name: len(run.ledger.delivered_to(name)) for name in run.workers}",
    "outcome": """count.reveal(shares["Ada"], "They take turns.")
lesson.claims(lab, {"Ada got half": (shares["Ada"], 2), "Ben too": (shares["Ben"], 2),
    "none lost": not run.counts.lost})
"the last value\"""",
}
WRONG_CLAIM = 'lesson.claims(lab, {"two is three": (2, 3)})'


def code(cell_id, source):
    metadata = {"tags": ["raises-exception"], "labkit": {"checksum": digest(source)}}
    return v4.new_code_cell(source, id=cell_id, metadata=metadata)


@pytest.fixture(scope="module")
def client(broker, tmp_path_factory):
    setup, *section = (code(cell_id, source) for cell_id, source in CELLS.items())
    cells = [setup, v4.new_markdown_cell("## One"), *section]
    cells += [
        v4.new_markdown_cell("## Two"),
        code("other", "run = 'another section'"),
        code("wrong", WRONG_CLAIM),
    ]
    notebook = v4.new_notebook(cells=cells, metadata={"labkit": {"independent_sections": True}})
    with kernel_of(client_of(notebook, tmp_path_factory.mktemp("lesson"))) as client:
        yield client
        run(client, code("close", "lab.close()"))


@pytest.fixture
def execute(client):
    """Run cells by id, optionally with one (old, new) edit or another source; return what the last one shows."""

    def execute(*cell_ids, edit=("", ""), source=None, fails=False):
        for cell_id in cell_ids:
            cell = code(cell_id, source or CELLS[cell_id].replace(*edit))
            run(client, cell)
            assert bool(problems(v4.new_notebook(cells=[cell]))) == fails, cell.outputs
        shown = [
            output.get("data", {}).get("text/plain", output.get("evalue", "")) for output in cell.outputs
        ]
        return "\n".join(shown)

    execute("setup", "program", "predict", "experiment", "derived")
    return execute


def test_an_unchanged_experiment_is_judged_and_explained(execute):
    shown = execute("outcome")
    assert shown.endswith("Just as you predicted.\nThey take turns.\n\n'the last value'")


def test_a_changed_experiment_gets_its_real_outcome_without_a_verdict(execute):
    execute("experiment", "derived", edit=("equal(4)", "equal(10)"))
    shown = execute("outcome")
    assert "How many does Ada get?\nIn your version: 5\nYou changed the experiment" in shown
    assert shown.endswith("your own version.\n'the last value'")
    assert "predicted" not in shown and "They take turns" not in shown
    assert "Just as you predicted" in execute("experiment", "derived", "outcome"), "the change was undone"


def test_an_outcome_cell_that_no_longer_fits_explains_the_run(execute):
    execute("experiment", "derived", edit=('"Ada"', '"Cleo"'))
    explanation = execute("outcome").splitlines()[1]
    assert explanation == execute("own", source="run.explain()")


def test_an_error_after_the_outcome_was_shown_adds_nothing(execute):
    execute("experiment", "derived", edit=('"Ben"', '"Cleo"'))
    shown = execute("outcome")
    assert shown.count("What happened") == 1 and "In your version: 2" in shown


def test_a_changed_program_is_named(execute):
    execute("program", edit=("'hello'", "'goodbye'"))
    assert "You changed hello.py, so" in execute("predict", "experiment", "derived", "outcome")
    assert "You changed" not in execute("program", "experiment", "derived", "outcome"), "it was restored"


def test_a_pressed_fault_button_is_named(execute):
    execute(
        "button", source="from labkit.base.notebook import note_intervention as note; note('pressed Kill')"
    )
    assert "pressed Kill" not in execute("experiment", "derived", "outcome"), "it was before this experiment"
    later = (
        "import labkit.base.notebook as nb; lab.at_end(lambda: nb.note_intervention('pressed Kill for Ben'))"
    )
    execute("button", source=later)
    execute("experiment")
    assert "You pressed Kill for Ben, so" in execute("derived", "outcome")


@pytest.mark.parametrize("error", ["1 / 0", "raise KeyboardInterrupt"])
def test_a_failed_experiment_never_shows_the_previous_result(execute, error):
    execute("experiment", edit=("run = ", f"{error}\nrun = "), fails=True)
    for cell_id in ("derived", "outcome"):
        shown = execute(cell_id)
        assert shown.startswith(NOT_READY) and "didn't finish" in shown and 'lab.queue("tasks")' in shown


def test_a_value_derived_from_an_earlier_run_is_not_used(execute):
    execute("experiment", edit=("equal(4)", "equal(10)"))
    shown = execute("outcome")
    assert shown.startswith(NOT_READY) and "shares = " in shown


def test_another_sections_variable_is_not_used(execute):
    execute("other", source="run = 'another section'")
    assert execute("derived").startswith(NOT_READY)


def test_an_unchanged_lesson_that_misbehaves_asks_for_a_report(execute):
    assert "please report it" in execute("wrong", source=WRONG_CLAIM, fails=True)
