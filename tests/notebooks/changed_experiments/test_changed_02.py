"""Lesson 02 gives a true answer when the learner changes an experiment."""

import re

import pytest
from support.notebooks.changed_lessons import learner_in

pytestmark = pytest.mark.night

KILL = "ben.kill()  # kill -9"


@pytest.fixture(scope="module")
def learner(broker, tmp_path_factory):
    with learner_in("02", tmp_path_factory.mktemp("lesson")) as learner:
        yield learner


def test_a_longer_backlog_loses_more_tasks(learner):
    edits = [("equal(10, cost=15)", "equal(20, cost=600)"), ("task 3", "task 1")]
    assert learner.explained("kill-outcome", {"kill-run": edits}, "run.counts.lost") == 20


def test_a_worker_that_is_not_killed_finishes_its_backlog(learner):
    picture = learner.outcome(
        "kill-run", {"kill-run": [(KILL, ""), ("equal(10, cost=15)", "equal(8, cost=8)")]}
    )
    assert "twice" not in picture, "the picture reads the worker's log too, and must not count it again"
    assert learner.value("run.counts.done") == 8


def test_a_deployment_during_the_last_task_loses_only_that_task(learner):
    edits = [("equal(10, cost=15)", "equal(1, cost=600)"), ("task 3", "task 1")]
    assert learner.explained("deploy-outcome", {"deploy-run": edits}, "run.counts.lost") == 1


def test_an_ack_without_auto_ack_closes_nothing(learner):
    shown = learner.outcome("error-outcome", {"error-run": ("auto_ack=True", "auto_ack=False")})
    assert "? nothing" in shown


def test_a_later_crash_loses_fewer_tasks(learner):
    edits = [("crash_in=3", "crash_in=9"), ("cost=5", "cost=1")]
    assert learner.explained("two-outcome", {"two-run": edits}, "run.counts.lost") == 2


def test_a_prefetch_limit_leaves_the_backlog_in_the_queue(learner):
    shown = learner.outcome("reads-outcome", {"reads-run": ('ack="automatic"', "prefetch=1")})
    assert "499 tasks" in shown


def test_the_edits_that_try_it_suggests_leave_the_unfinished_tasks_in_the_queue(learner):
    setting, ack = re.findall(r"`(auto_ack=.+?|channel\..+?)`", learner.cell("try").source)
    last_line = 'print("sent", body)'
    learner.run("worker-file", ("auto_ack=True", setting), (last_line, f"{last_line}\n    {ack}"))
    counts = learner.explained("kill-outcome", {}, "run.counts.done, run.counts.waiting, run.counts.lost")
    learner.run("worker-file")
    assert counts == (2, 8, 0)


def test_without_any_ack_all_the_tasks_return_to_the_queue(learner):
    learner.run("worker-file", ("auto_ack=True", "auto_ack=False"))
    edits = {"kill-run": ("equal(10, cost=15)", "growing(10, 0, 30)")}
    waiting = learner.explained("kill-outcome", edits, "run.counts.waiting")
    learner.run("worker-file")
    assert waiting == 10
