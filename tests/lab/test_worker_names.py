"""Changing the number of workers needs no change to their names."""

import sys

import pytest

from labkit import tasks
from labkit.base.worker_names import worker_names

PAIR = ["Ada", "Ben"]


@pytest.mark.parametrize(
    ("count", "names", "taken", "expected"),
    [
        (1, PAIR, [], "Ada"),
        (3, PAIR, [], "Ada Ben Cleo"),
        (8, PAIR, [], "Ada Ben Cleo Dev Eve Finn worker-7 worker-8"),
        (2, ["Ada"], [], "Ada Cleo"),
        (3, ["Cleo"], ["Dev"], "Cleo Eve Finn"),
        (7, ["worker-6"], ["worker-7"], "worker-6 Cleo Dev Eve Finn worker-8 worker-9"),
    ],
)
def test_extra_workers_get_names_that_nobody_else_has(count, names, taken, expected):
    assert worker_names(count, names, taken) == expected.split()


def test_thirty_workers_with_two_names_share_the_tasks(lab):
    queue = lab.queue("tasks")
    workers = lab.workers(30, queue, names=PAIR, loads=False)
    run = lab.run(tasks.equal(30, cost=0), queue)
    assert [worker.name for worker in workers[:3]] == [*PAIR, "Cleo"]
    assert [len(run.ledger.delivered_to(worker.name)) for worker in workers] == [1] * 30


def test_threads_processes_and_programs_continue_each_others_names(lab):
    queue = lab.queue("tasks")
    started = lab.processes(2, queue, names=["Ada"], loads=False)
    started[1].kill()
    started += lab.workers(2, queue, names=["Ben"], loads=False)
    started += lab.program([sys.executable, "-c", "input()"], 2, names=["Zoe"])
    assert [worker.name for worker in started] == ["Ada", "Cleo", "Ben", "Dev", "Zoe", "Eve"]


@pytest.mark.parametrize("expected", [["Ada"], [*PAIR, "Cleo"]])
def test_a_comparison_has_as_many_names_as_workers(lab, expected):
    (result,) = lab.compare(["prefetch"], tasks.equal(3, cost=0), len(expected), names=PAIR, loads=False)
    assert [worker.name for worker in result.run.team] == expected
