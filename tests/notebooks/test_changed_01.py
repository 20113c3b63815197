"""Lesson 01 gives a true answer when the learner changes an experiment."""

import pytest
from changing import YOUR_VERSION, learner_in


@pytest.fixture(scope="module")
def learner(broker, tmp_path_factory):
    with learner_in("01", tmp_path_factory.mktemp("lesson")) as learner:
        yield learner


def test_a_third_worker_gets_every_third_task(learner):
    edits = [('"Ben"]', '"Ben", "Cleo"]'), ("heavy=20, light=5", "heavy=2, light=1")]
    shown = learner.outcome("who-outcome", {"who-run": edits})
    assert "What happened: Ada 1 4 7, Ben 2 5 8, Cleo 3 6" in shown
    assert YOUR_VERSION in shown
