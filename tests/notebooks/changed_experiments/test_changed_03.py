"""Lesson 03 gives a true answer when the learner changes an experiment."""

import pytest
from support.notebooks.changed_lessons import learner_in

pytestmark = pytest.mark.night


@pytest.fixture(scope="module")
def learner(broker, tmp_path_factory):
    with learner_in("03", tmp_path_factory.mktemp("lesson")) as learner:
        yield learner


def test_a_third_worker_leaves_ben_fewer_tasks_to_give_back(learner):
    edits = [
        ('"Ben"], consumers', '"Ben", "Cleo"], consumers'),
        ("equal(10, cost=36)", "equal(3, cost=30)"),
        ("time.sleep(9)", 'lab.programs["Ben"].wait_for("started")'),
    ]
    assert learner.explained("kill-claims", {"kill": edits}, "len(lesson_03.redelivered(run))") == 1


def test_a_crash_before_the_email_goes_out_causes_no_duplicate(learner):
    edits = [('wait_for("sent")', 'wait_for("started")'), ("equal(4,", "equal(2,")]
    assert learner.explained("gap-outcome", {"gap-run": edits}, "run.counts.done_twice") == 0


def test_a_late_ack_loses_nothing(learner):
    edits = [('ack_when="before", crash_in', "crash_in"), ("cost=6", "cost=1")]
    assert learner.explained("early-claims", {"early": edits}, "run.counts.lost") == 0


def test_fewer_payments_give_smaller_totals(learner):
    shown = learner.outcome("twice-claims", {"twice-run": ("equal(6)", "equal(2)")})
    assert "? list 30, dictionary 20" in shown


def test_a_worker_that_acknowledges_leaves_an_empty_queue(learner):
    edits = [('ack="forgotten"', 'ack="manual"'), ("count = 20", "count = 3")]
    assert learner.explained("forgotten-claims", {"forgotten": edits}, "run.counts.done") == 3


def test_a_longer_heartbeat_timeout_lets_both_workers_finish(learner):
    edits = [("heartbeat = 1", "heartbeat = 60"), ("cost=40", "cost=1"), ("sleep(13)", "sleep(3)")]
    assert learner.explained("beats-claims", {"beats-run": edits}, "run.facts.times_processed.total()") == 2


def test_a_task_is_not_redelivered_while_the_network_works(learner):
    assert (
        learner.explained(
            "silent-claims",
            {"silent-run": ("lab.taps[-1].silence(holder)", "0")},
            "len(run.ledger.deliveries())",
        )
        == 1
    )
