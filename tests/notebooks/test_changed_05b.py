"""Lesson 05b reports what really happened after a learner has changed a race."""

import pytest
from support.changed_lessons import YOUR_VERSION, learner_in

pytestmark = pytest.mark.night

CHANGES = {
    "two reserved workers": (
        "short",
        ("reserved=1", "reserved=2"),
        "reserved workers, 2 for short tasks, the wait is: much shorter",
    ),
    "priorities with a high prefetch": (
        "short",
        ('"priority-queue"', '"priority-queue,prefetch=100"'),
        "priority queue, prefetch 100, the wait is: about as long",
    ),
    "workers that prefetch the whole flood": (
        "flood",
        ("prefetch=1", "prefetch=100"),
        "Bakery's typical wait, with a queue per customer: about as long",
    ),
    "one worker keeps the order": ("order", ("workers=4", "workers=1"), "prefetch 1, the order is: kept"),
    "two tasks per consumer": ("several", ("count=1", "count=2"), "What happened: 4"),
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
    assert "What happened: receipt 1, receipt 2, newsletter 1\n" in shown


def test_a_race_that_no_longer_fits_the_question_shows_its_totals(learner):
    shown = learner.outcome("flood-outcome", {"flood-run": ('"flood"', '"uneven"')})
    assert "queue per customer: " in shown and YOUR_VERSION in shown
