"""Lesson 05b reports what really happened after a learner has changed a race."""

import pytest
from support.notebooks.changed_lessons import YOUR_VERSION, learner_in

pytestmark = pytest.mark.night

CHANGES = {
    "one worker keeps the order": ("order", ("workers=4", "workers=1"), "prefetch 1, the order is: kept"),
    "two tasks per consumer": ("several", ("count=1", "count=2"), "? 4"),
    "a slow second change": ("address", ("[20, 2]", "[1, 20]"), "ordinary queue, saved last: change 2"),
    "no crash": (
        "crash",
        ('"crash"', '"speed up"'),
        "queue per worker, the tasks: all get done",
    ),
    "a backlog": ("consumers", ("delay=0.4", "delay=0"), "consumer priorities, Ada gets: some"),
}


@pytest.fixture(scope="module")
def learner(broker, tmp_path_factory):
    with learner_in("05b", tmp_path_factory.mktemp("lesson")) as learner:
        yield learner


@pytest.mark.parametrize(("section", "edit", "expected"), CHANGES.values(), ids=CHANGES)
def test_a_changed_race_gets_its_real_outcome(section, edit, expected, learner):
    shown = learner.outcome(f"{section}-outcome", {f"{section}-run": edit})
    assert f"{expected}\n" in shown
    assert YOUR_VERSION in shown


def test_a_password_reset_without_a_priority_waits_its_turn(learner):
    shown = learner.outcome("urgent-outcome", {"urgent-emails": ('reset": 5', 'reset": 0')})
    assert "? receipt 1, receipt 2, newsletter 1\n" in shown


@pytest.mark.parametrize(
    ("section", "edit"),
    [
        ("short", ("reserved=1", "reserved=2")),
        ("short", ('"priority-queue"', '"priority-queue,prefetch=100"')),
        ("flood", ("prefetch=1", "prefetch=100")),
        pytest.param("flood", ('"flood"', '"uneven"'), id="the question no longer fits"),
    ],
)
def test_a_changed_race_gets_its_own_verdict(section, edit, learner):
    shown = learner.outcome(f"{section}-outcome", {f"{section}-run": edit})
    assert learner.value("comparison.text") in shown and YOUR_VERSION in shown
