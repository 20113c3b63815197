"""Lesson 00 gives a true answer when the learner changes an experiment."""

import pytest
from support.notebooks.changed_lessons import SLOW_IO_THREAD, YOUR_VERSION, learner_in

pytestmark = pytest.mark.night


@pytest.fixture(scope="module")
def learner(broker, tmp_path_factory):
    with learner_in("00", tmp_path_factory.mktemp("lesson")) as learner:
        yield learner


@pytest.mark.parametrize(
    ("outcome", "experiment", "edit", "answer"),
    [
        ("outcome-copies", "publish-order", ('"fanout"', '"direct"'), "0 messages in 'email' and 0"),
        (
            "outcome-copies",
            "publish-order",
            ('"statistics"]', '"statistics", "audit"]'),
            "1 message in 'audit'",
        ),
        ("topic-outcome", "topic-run", ('"order.*"', '"#"'), "3 messages in 'email'"),
        ("typo-outcome", "typo-run", ('"", "helo"', '"", "hello"'), "it reaches the queue hello"),
        ("typo-outcome", "typo-run", ('"", "helo"', '"helo", ""'), "the producer gets an error"),
    ],
)
def test_a_changed_experiment_gets_its_own_outcome(learner, outcome, experiment, edit, answer):
    shown = learner.outcome(outcome, {experiment: edit})
    assert answer in shown
    assert YOUR_VERSION in shown


@pytest.mark.parametrize(("experiment", "emails"), [("together-run", 10), ("run-two", 6)])
def test_the_last_email_arrives_even_if_the_producer_is_slow_to_send_it(learner, experiment, emails):
    learner.run("producer", SLOW_IO_THREAD)
    try:
        learner.outcome(experiment)
        assert learner.value("run.counts.done") == emails
    finally:
        learner.run("producer")


@pytest.mark.parametrize(
    ("outcome", "edits", "done"),
    [
        ("outcome-late", {"run-two": ("email 6", "email 2")}, 2),
        ("outcome-late", {"run-two": ('lab.program("worker.py"', "# ")}, 0),
        ("spike-outcome", {"spike-run": ("size=15", "size=45")}, 45),
    ],
)
def test_a_changed_run_is_explained(learner, outcome, edits, done):
    assert learner.explained(outcome, edits, "run.counts.done") == done
