"""Lesson 01 gives a true answer when the learner changes an experiment."""

import re

import pytest
from support.notebooks.changed_lessons import YOUR_VERSION, learner_in

from labkit.lesson.cell_hooks import NOT_READY


@pytest.fixture(scope="module")
def learner(broker, tmp_path_factory):
    with learner_in("01", tmp_path_factory.mktemp("lesson")) as learner:
        yield learner


def test_a_third_worker_gets_every_third_task(learner):
    edits = [('"Ben"]', '"Ben", "Cleo"]'), ("[30, 5]", "[2, 1]")]
    shown = learner.outcome("who-outcome", {"who-run": edits})
    assert "? Ada 1 4 7, Ben 2 5 8, Cleo 3 6" in shown
    assert YOUR_VERSION in shown


def test_three_workers_need_no_third_name(learner):
    edits = {"restart-run": ("lab.workers(2,", "lab.workers(3,")}
    assert learner.explained("restart-outcome", edits, "len(run.ledger.delivered_to('Cleo'))") >= 6


@pytest.mark.night
def test_workers_that_start_first_share_the_tasks(learner):
    publish = '    lab.publish("tasks", tasks.workload([3] * 20))\n'
    edits = [(publish, ""), ("    run = ", publish.replace("[3] * 20", "[1] * 6") + "    run = ")]
    assert (
        learner.explained("surprise-outcome", {"surprise-run": edits}, "len(run.ledger.delivered_to('Ben'))")
        == 3
    )


@pytest.mark.night
def test_a_worker_that_joins_earlier_gets_more(learner):
    shown = learner.outcome("joins-outcome", {"joins-run": ("published_first = 8", "published_first = 2")})
    assert "? 6 tasks" in shown


@pytest.mark.night
def test_more_workers_help_once_tasks_arrive_faster(learner):
    shown = learner.outcome("rare-outcome", {"rare-run": ("every=0.2", "every=0.001")})
    alone, together = map(float, re.findall(r"([\d.]+) seconds", shown))
    assert alone > together


@pytest.mark.parametrize(
    ("edit", "diagnosis"),
    [
        (("properties, body):", "properties, body)"), "has a syntax error"),
        (('basic_consume("tasks"', 'basic_consume("task"'), "the queue 'task', which doesn't exist"),
    ],
)
def test_a_broken_worker_is_diagnosed_and_no_outcome_is_shown(learner, edit, diagnosis):
    learner.run("worker-file", edit)
    try:
        learner.run("who")
        shown = learner.run("who-run")
        assert diagnosis in shown and "AMQP_URL" not in shown and "skipped" not in shown
        assert learner.run("who-outcome").startswith(NOT_READY)
    finally:
        learner.run("worker-file")


def test_a_worker_that_runs_but_is_wrong_gets_an_outcome(learner):
    learner.run("worker-file", ('print("sent", body)', 'print("sent", bdy)'))
    try:
        edits = {"who-run": ("[30, 5]", "[2, 1]")}
        assert learner.explained("who-outcome", edits, "run.facts.still_unacknowledged") == 8
    finally:
        learner.run("worker-file")
