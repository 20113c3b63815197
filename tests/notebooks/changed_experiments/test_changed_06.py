"""Lesson 06 reports what really happened after a learner has changed an experiment."""

import pytest
from support.notebooks.changed_lessons import YOUR_VERSION, learner_in

pytestmark = pytest.mark.night


@pytest.fixture(scope="module")
def learner(broker, tmp_path_factory):
    with learner_in("06", tmp_path_factory.mktemp("lesson")) as learner:
        yield learner


NO_DEAD_LETTERING = [('"x-dead-letter-exchange": "",', ""), ('"x-dead-letter-routing-key": "failed",', "")]


@pytest.mark.parametrize(
    ("outcome_id", "edits", "expected"),
    [
        ("limit-outcome", {"worker": ('limit": 3', 'limit": 1')}, ["? 2\n", "delivery_limit"]),
        ("limit-outcome", {"worker": ('limit": 3', 'limit": 50')}, ["? 11\n"]),
        ("limit-outcome", {"worker": NO_DEAD_LETTERING}, ["? 4\n", "'failed' is empty"]),
        ("limit-outcome", {"limit-run": ("cat 9 GB", "cat")}, ["? 0\n", "(rejected)"]),
        ("limit-outcome", {"limit-run": ("cost=8", "cost=0")}, ["? 4\n"]),
        ("limit-outcome", {"limit-run": ('["Ada"]', '["Ada", "Ben"]')}, ["? 4\n"]),
        (
            "later-outcome",
            {"later-worker": ("[1000, 2000]", "[6000]")},
            ["and 2 were dead-lettered"],
        ),
        ("later-outcome", {"later-run": ('"cat", ', "")}, ["? no email is retried\n"]),
        (
            "confirm-outcome",
            {"confirm-run": ("else connection.channel()", "else channel")},
            ["? on neither\n"],
        ),
        ("policy-outcome", {"policy-run": ("priority=1", "priority=-1")}, ["? they're dead-lettered\n"]),
        (
            "policy-outcome",
            {"policy-run": ("1000}", "1000} | dead_lettering")},
            ["? they're dead-lettered\n", "All 3 tasks were dead-lettered"],
        ),
        (
            "the-outcome-and-what-3",
            {"def-fails-once-channel": ('"2": "wait",', '"2": "other",')},
            ["? 2, 1, 3\n"],
        ),
        (
            "the-outcome-and-what-5",
            {"dead-lab-queue-shared": ("prefetch=10", "prefetch=1")},
            ["? 1\n"],
        ),
    ],
)
def test_a_changed_experiment_shows_its_own_outcome(outcome_id, edits, expected, learner):
    shown = learner.outcome(outcome_id, edits)
    for text in [*expected, YOUR_VERSION]:
        assert text in shown


@pytest.mark.parametrize(
    ("edits", "done"),
    [({"poison-run": ('"bob", ', "")}, 1), ({"poison-program": ("requeue=True", "requeue=False")}, 9)],
)
def test_a_changed_run_with_a_poison_message_is_explained(edits, done, learner):
    assert learner.explained("poison-outcome", edits, "run.counts.done") == done


@pytest.mark.parametrize(
    ("mistake", "expected"),
    [
        (("    channel.basic_ack(method.delivery_tag)\n", ""), "without acknowledging"),
        (("time.sleep(", "tiem.sleep("), "NameError"),
    ],
)
def test_a_broken_worker_is_diagnosed(mistake, expected, learner):
    learner.run("worker", mistake)
    assert expected in learner.run("limit-run")


def test_without_the_dead_letter_queue_both_bad_emails_are_lost(learner):
    edits = {"worker": ('channel.queue_declare("failed", durable=True)', "")}
    assert learner.explained("limit-outcome", edits, "run.counts.lost, run.counts.dead_lettered") == (2, 0)
    assert "“failed” doesn't exist" in learner.value("str(run.explain())")
