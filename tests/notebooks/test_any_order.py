"""A lesson's sections run in any order, also after the learner has interrupted an experiment and left it.

``--all`` shuffles the cores with one seed. ``--night`` shuffles and interrupts the whole lessons, with several.
"""

import re
from random import Random

import nbformat
import pytest
from support.notebooks.kernels import client_of, core, interrupt, kernel_of, problems, run, sections_of
from support.notebooks.lesson_checks import check_outputs, skip_unless_possible
from support.notebooks.lessons import LESSONS, number_of

pytestmark = pytest.mark.realtime

NIGHT_SEEDS = 5
ALL_TWICE = 1  # the seed with which every cell runs twice
SLOW = ("08", "09", "11", "13")  # shuffled only at night
INTERRUPTED = "02"  # the lesson that is also interrupted and run again
WITHOUT_TASKS = ("07", "10", "14")  # the lessons that have no experiment of the lab to interrupt
MEASURES = "12"  # the lesson that measures in several rounds, of which one is enough here
ONE_ROUND = """import inspect
from labkit.bench import costs
for measure in (costs.publishing, costs.working, costs.computing):
    inspect.unwrap(measure).__kwdefaults__["rounds"] = 1"""
LONG = re.compile(r"judge\(|bad_week\(|lab\.(restart|kill)_")
WAITS = re.compile(r"lab\.(run|finish|publish|wait|compare)\(")
AT_WORK = (
    "lab.ledger.counts().waiting + lab.ledger.counts().in_flight + sum(bool(w.current) for w in lab.active)"
)
# An experiment that no cell has waited for: its workers are still at work.
LEFT = """from labkit import tasks
left = lab.queue('left'); lab.workers(2, left); lab.publish(left, tasks.equal(200, cost=9))"""


def interrupted(client, sign):
    """Run the lesson until a cell in which tasks are at work, and interrupt that; return False if there is none."""
    for cell in client.nb.cells:
        if not WAITS.search(cell.source):
            run(client, cell)
        elif interrupt(client, cell, AT_WORK, sign):
            return True
    return False


def in_any_order(cells, seed, all_twice):
    """Yield the code cells with their sections in a random order; one section, and a cell of each, twice.

    What takes long is run once, unless ``all_twice`` is set.
    """
    random = Random(seed)
    sections = sections_of(cells)
    quick = [each for each in sections if not any(LONG.search(cell.source) for cell in each)]
    sections.append(random.choice(quick))
    random.shuffle(sections)
    for section in sections:
        again = random.choice(section)
        for cell in section:
            yield cell
            if all_twice or (cell is again and not LONG.search(cell.source)):
                yield cell


def shuffles():
    for seed in range(NIGHT_SEEDS):
        for path in LESSONS:
            marks = pytest.mark.night if seed or number_of(path) in SLOW else ()
            yield pytest.param(path, seed, id=f"{path.stem}-{seed}", marks=marks)


@pytest.mark.timeout(1800)
@pytest.mark.parametrize(("path", "seed"), list(shuffles()))
def test_the_sections_of_a_lesson_run_in_any_order(path, seed, broker, tmp_path, request):
    night = request.config.getoption("--night")
    notebook = nbformat.read(path, as_version=4) if night else core(path)
    skip_unless_possible(notebook, broker)
    with kernel_of(client_of(notebook, tmp_path)) as client:
        if night or number_of(path) == INTERRUPTED:
            assert interrupted(client, tmp_path / "now") or number_of(path) in WITHOUT_TASKS, (
                "no cell interrupted"
            )
            run(client, nbformat.v4.new_code_cell(LEFT))
        if number_of(path) == MEASURES and not night:
            run(client, nbformat.v4.new_code_cell(ONE_ROUND))
        for cell in in_any_order(notebook.cells, f"{path.stem} {seed}", seed == ALL_TWICE):
            run(client, cell)
    assert problems(notebook) == []
    check_outputs(path, notebook)
