"""Every lesson runs in a Jupyter kernel, one of them also after it was interrupted and left.

Two thirds of the cells come after the heading "Deeper", and run at night and with ``--brokers`` only. What they show
has tests of its own, and tests/test_types.py finds a name in them that does not exist.
"""

import re
from random import Random

import nbformat
import pytest
from support.changed_lessons import text_of
from support.kernels import client_of, core, interrupt, kernel_of, problems, run
from support.lessons import LESSONS, named, number_of

from labkit import management
from labkit.lesson.cell_hooks import NOT_READY
from labkit.lesson.lesson_file import HEADING

NIGHT_SEEDS = 5
ALL_TWICE = 1  # the seed with which every cell runs twice
PLOT_LOADS = ("01", "02", "03", "05")  # their cores show per-worker load from the management API
LONGEST = ("04", "01", "06")  # with which a parallel run begins
CLUSTER = "09"  # runs at night: three nodes are expensive, and tests/brokers/test_cluster.py has them by day
SLOW = ("08", "11", "13")  # these run at night too, to keep CI within its 20 minutes
INTERRUPTED = "02"  # the lesson that is also interrupted and run again
WITHOUT_TASKS = ("10", "14")  # the lessons that have no experiment of the lab to interrupt
MEASURES = "12"  # the lesson that measures in several rounds, of which one is enough here
ONE_ROUND = """import inspect
from labkit.bench import costs
for measure in (costs.publishing, costs.working, costs.computing):
    inspect.unwrap(measure).__kwdefaults__["rounds"] = 1"""
RESTARTS = re.compile(r"lab\.(restart|kill)_(broker|node)\(")
LONG = re.compile(r"judge\(|bad_week\(|lab\.(restart|kill)_")
MAKES_USERS = re.compile(r"lab\.(vhost|user)\(")
# Such a note would also mean that the lesson's self-checks could not fail.
MISTAKEN_FOR_CHANGED = re.compile(r"^You changed", re.M)
WAITS = re.compile(r"lab\.(run|finish|publish|wait|compare)\(")
AT_WORK = (
    "lab.ledger.counts().waiting + lab.ledger.counts().in_flight + sum(bool(w.current) for w in lab.active)"
)
# An experiment that no cell has waited for: its workers are still at work.
LEFT = """from labkit import tasks
left = lab.queue('left'); lab.workers(2, left); lab.publish(left, tasks.equal(200, cost=9))"""


def administrator(broker):
    """Return True if the lab may create users on this broker."""
    with management.of(broker) as api:
        return "administrator" in api.get("whoami")["tags"]


def place(path):
    """Return the place of a lesson in the order of the tests: the longest first."""
    return LONGEST.index(number_of(path)) if number_of(path) in LONGEST else len(LONGEST)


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
    random, sections = Random(seed), [[]]
    for cell in cells:
        if cell.cell_type == "code":
            sections[-1].append(cell)
        elif HEADING.match(cell.source):
            sections.append([])
    sections = [section for section in sections if section]
    quick = [each for each in sections if not any(LONG.search(cell.source) for cell in each)]
    sections.append(random.choice(quick))
    random.shuffle(sections)
    for section in sections:
        again = random.choice(section)
        for cell in section:
            yield cell
            if all_twice or (cell is again and not LONG.search(cell.source)):
                yield cell


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("path", named(sorted(LESSONS, key=place)))
@pytest.mark.parametrize(
    "seed", [0, *(pytest.param(seed, marks=pytest.mark.night) for seed in range(1, NIGHT_SEEDS))]
)
def test_a_notebook_runs_in_a_kernel(path, seed, broker, tmp_path, request):
    """Its sections run in an order that the seed chooses."""
    night = request.config.getoption("--night")
    whole = night or request.config.getoption("--integration")
    if number_of(path) == CLUSTER and not whole:
        pytest.skip("It needs three nodes, and runs at night.")
    if number_of(path) in SLOW and not whole:
        pytest.skip("It is slow, and runs at night.")
    notebook = nbformat.read(path, as_version=4) if whole else core(path)
    cells = notebook.cells
    restarts = [cell for cell in cells if RESTARTS.search(cell.source) and "can_restart" not in cell.source]
    if restarts and not broker.can_restart:
        pytest.skip("It restarts the broker, and this one is not the lab's own.")
    if any(MAKES_USERS.search(cell.source) for cell in cells) and not administrator(broker):
        pytest.skip("It creates users, and the lab is no administrator of this broker.")
    with kernel_of(client_of(notebook, tmp_path)) as client:
        if night or number_of(path) == INTERRUPTED:
            assert interrupted(client, tmp_path / "now") or number_of(path) in WITHOUT_TASKS, (
                "no cell interrupted"
            )
            run(client, nbformat.v4.new_code_cell(LEFT))
        if number_of(path) == MEASURES and not whole:
            run(client, nbformat.v4.new_code_cell(ONE_ROUND))
        for cell in in_any_order(cells, f"{path.stem} {seed}", seed == ALL_TWICE):
            run(client, cell)
    assert problems(notebook) == []
    for cell in cells:
        shown = text_of(cell) if cell.cell_type == "code" else ""
        assert NOT_READY not in shown and not MISTAKEN_FOR_CHANGED.search(shown), f"{cell.id}: {shown}"
    if number_of(path) in PLOT_LOADS:
        core_ids = {cell.id for cell in core(path).cells}
        (chart,) = (cell for cell in cells if cell.id in core_ids and "charts.loads(" in cell.source)
        assert "Ben" in chart.outputs[-1].data["text/plain"] and "image/png" in chart.outputs[-1].data
    if number_of(path) == "01":
        (fetch,) = (cell for cell in cells if cell.id == "api-fetch")
        printed = "".join(output.text for output in fetch.outputs)
        assert printed.startswith("ready in the queue: 0\n") and printed.count("holds 10\n") == 2
