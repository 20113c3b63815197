"""Lesson 03b reports what really happened after a learner has changed an experiment."""

import pytest
from support.notebooks.changed_lessons import YOUR_VERSION, learner_in

pytestmark = pytest.mark.night


@pytest.fixture(scope="module")
def learner(broker, tmp_path_factory):
    with learner_in("03b", tmp_path_factory.mktemp("lesson")) as learner:
        yield learner


REJECT = "basic_reject(method.delivery_tag)"
SHORTER = ("time.sleep(5)", "time.sleep(2)")


@pytest.mark.parametrize(
    ("outcome_id", "edits", "expected"),
    [
        ("uncaught-outcome", {"uncaught-work": ('"two"', '"2"')}, "no task is rejected"),
        ("kinds-outcome", {"kinds": ("reprot", "report")}, "it's done"),
        ("kinds-outcome", {"kinds-worker": (", lambda payload: None", "")}, "it's rejected"),
        ("multiple-claims", {"multiple": ("tags[3]", "tags[1]")}, "4 messages"),
        (
            "wrong-claims",
            {"wrong-run": ("channel.basic_ack(method.delivery_tag)  # just to be safe", "")},
            "it reports no error",
        ),
        ("order-claims", {"order": ("requeue=True", "requeue=False")}, "never"),
    ],
)
def test_a_changed_experiment_shows_its_own_outcome(outcome_id, edits, expected, learner):
    shown = learner.outcome(outcome_id, edits)
    assert f"? {expected}" in shown
    assert YOUR_VERSION in shown


@pytest.mark.parametrize(
    ("mistake", "expected"),
    [
        (("    channel.basic_ack(method.delivery_tag)\n", ""), "without acknowledging"),
        (("time.sleep(", "tiem.sleep("), "NameError"),
    ],
)
def test_a_broken_worker_is_diagnosed(mistake, expected, learner):
    learner.run("worker", mistake)
    assert expected in learner.run("bad-email-run", ("cost=10", "cost=1"))


@pytest.mark.parametrize(
    ("outcome_id", "edits", "fate"),
    [
        (
            "whom-claims",
            {"unable": (REJECT, "basic_nack(method.delivery_tag, requeue=False)"), "whom-run": SHORTER},
            "it's discarded",
        ),
        (
            "whom-claims",
            {"unable": (REJECT, "basic_nack(method.delivery_tag)"), "whom-run": SHORTER},
            "the same worker gets it again",
        ),
        ("bad-email-outcome", {"bad-email-run": ('"nobody"', '"cat"')}, "no task is rejected"),
        (
            "bad-email-outcome",
            {"worker": ("requeue=temporary", "requeue=True"), "bad-email-run": ("cost=10", "cost=1")},
            "the same worker gets it again",
        ),
    ],
)
def test_a_changed_run_is_explained(outcome_id, edits, fate, learner):
    assert learner.explained(outcome_id, edits, "lesson_03b.fate_of_failed_task(run.ledger)") == fate
