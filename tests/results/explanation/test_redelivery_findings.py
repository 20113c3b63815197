"""An explanation finds why tasks went back to the queue or were repeated, with the exact tasks and workers."""

import pytest
from support.results.stories import found, story, tasks

from labkit.ledger.events import QUEUE_GONE, RELEASED
from labkit.ledger.routing import QueueSettings
from labkit.results.explanation.redeliveries import (
    Duplicated,
    LeftEmptyHanded,
    MaybeRepeated,
    Released,
    Repetition,
    Retried,
    Retry,
    Returned,
    Starved,
)

ADA = ("Ada",)
BEN = ("Ben",)
BOTH = ("Ada", "Ben")
KINDS = (Duplicated, LeftEmptyHanded, MaybeRepeated, Released, Retried, Returned, Starved)


def team(mode="manual"):
    return f"Ada connected: {mode}; Ben connected: {mode}; published 1 2 3;"


@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        ("Ada delivered 1 2; Ada crashed", [Returned(tasks("1 2"), ADA)]),
        ("Ada delivered 1 2; Ada crashed; Ben redelivered 1", [Returned(tasks("1 2"), ADA, 1, BEN)]),
        ("Ada delivered 1 2; Ada crashed; Ben redelivered 1 2", [Returned(tasks("1 2"), ADA, 2, BEN)]),
        ("Ada delivered 1; Ada crashed; Ben redelivered 1; Ben crashed", [Returned(tasks("1"), ADA, 1, BEN)]),
        (
            "Ada delivered 1; Ben delivered 2; Ada crashed; Ben redelivered 1; Ben crashed",
            [Returned(tasks("1 2"), BOTH, 1, BEN)],
        ),
        # Without the flag, this is another copy of the task.
        ("Ada delivered 1; Ada crashed; Ben delivered 1", [Returned(tasks("1"), ADA)]),
        ("Ada delivered 1; Ada stopped: the run is over", []),
        ("Ada delivered 1; lab end_loop; lab stop Ada; Ada stopped", []),
        ("Ada delivered 1 2; Ada acknowledged 1; Ada crashed", [Returned(tasks("2"), ADA)]),
        (f"Ada delivered 1; Ada processes 1; Ada disconnected; lost 1: {QUEUE_GONE}", []),
        ("Ada delivered 1; Ada processes 1; broker_down; +0 Ada disconnected; broker_up; lost 1", []),
        (
            "broker_down; broker_up; Ada delivered 1; Ada processes 1; Ada crashed; lost 1",
            [Returned(tasks("1"), ADA)],
        ),
        ("Ada delivered 1; Ada processes 1; Ada crashed; lost 1", [Returned(tasks("1"), ADA)]),
    ],
)
def test_what_a_worker_held_when_it_left(steps, expected):
    assert found(story(team() + steps), *KINDS) == expected


@pytest.mark.parametrize(("delay", "expected"), [(0.9, [Returned(tasks("1"), ADA)]), (1.1, [])])
def test_a_requeue_belongs_to_a_closure_that_follows_within_a_second(delay, expected):
    steps = f"Ada delivered 1; Ada requeued 1: closed; +{delay} Ada channel_closed: 406 PRECONDITION_FAILED"
    assert found(story(team("foreign") + steps), Returned) == expected


def test_a_closed_channel_is_not_a_departure_unless_the_worker_leaves_too():
    steps = (
        f"{team('probed')} Ben delivered 3; Ada delivered 1 2; Ada completes 1; Ada requeued 2: {RELEASED}"
    )
    assert found(story(steps), *KINDS) == [Released(ADA, tasks("2"))]
    assert found(story(f"{steps}; +0.1 Ada stopped"), *KINDS) == [Returned(tasks("2"), ADA)]


REJECTED_TWICE = "Ada delivered 1; Ada requeued 1; Ada redelivered 1; Ada requeued 1;"
OTHERS_DONE = "Ben delivered 2 3; Ben completes 2 3;"


@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        (REJECTED_TWICE, [Retried(Retry.REQUEUED, ADA, tasks("1"), 2)]),
        (
            f"{REJECTED_TWICE} Ben redelivered 1; Ben completes 1",
            [Retried(Retry.REQUEUED, ADA, tasks("1"), 2, BEN)],
        ),
        (f"{REJECTED_TWICE} Ben redelivered 1; Ben crashed", [Retried(Retry.REQUEUED, ADA, tasks("1"), 2)]),
        (
            f"{REJECTED_TWICE} Ben redelivered 1; Ben processes 1; Ben rejected 1",
            [Retried(Retry.REQUEUED, ADA, tasks("1"), 2)],
        ),
        (
            "Ada delivered 1; Ada fails 1; Ada requeued 1: it failed",
            [Retried(Retry.REQUEUED, ADA, tasks("1"), 1)],
        ),
        (
            "Ada delivered 1; Ada fails 1; Ada delayed 1; Ben delivered 1; Ben completes 1",
            [Retried(Retry.REPUBLISHED, ADA, tasks("1"), 1, BEN)],
        ),
        (
            "Ada delivered 1; Ada dead_lettered 1; Ben delivered 1; Ben dead_lettered 1",
            [Retried(Retry.DEAD_LETTERED, ADA, tasks("1"), 1)],
        ),
        ("Ada delivered 1; Ada dead_lettered 1", []),
        (
            f"{REJECTED_TWICE} Ben redelivered 1; Ben rejected 1",
            [Retried(Retry.REQUEUED, ADA, tasks("1"), 2)],
        ),
    ],
)
def test_how_often_a_task_was_sent_back_and_who_acknowledged_it(steps, expected):
    assert found(story(team() + OTHERS_DONE + steps), *KINDS) == expected


def test_rejections_are_left_to_the_delivery_limit_that_they_exceeded():
    run = story(f"{team()} {OTHERS_DONE} {REJECTED_TWICE} lost 1", settings=QueueSettings("quorum", True, 1))
    assert found(run, *KINDS) == []


@pytest.mark.parametrize(
    ("steps", "queue_of", "expected"),
    [
        (REJECTED_TWICE, {}, [Starved(tasks("1"), tasks("2 3"))]),
        (REJECTED_TWICE, {"3": "other"}, [Starved(tasks("1"), tasks("2"))]),
        (f"{REJECTED_TWICE} published 4", {}, [Starved(tasks("1"), tasks("2 3"))]),
        (f"{REJECTED_TWICE} Ben delivered 2; Ben requeued 2", {}, [Starved(tasks("1"), tasks("3"))]),
        (f"{REJECTED_TWICE} lost 2", {}, [Starved(tasks("1"), tasks("3"))]),
        (
            f"{REJECTED_TWICE} Ben delivered 2; Ben requeued 2; Ben redelivered 2",
            {},
            [Starved(tasks("1 2"), tasks("3"))],
        ),
        (
            f"{REJECTED_TWICE} published 4; Ben delivered 2; Ben requeued 2; Ben redelivered 2",
            {},
            [Starved(tasks("2"), tasks("3 4"))],
        ),
        ("Ada delivered 1; Ada requeued 1", {}, []),
        (
            "Ada delivered 1; Ada requeued 1; published 4; Ada redelivered 1",
            {},
            [Starved(tasks("1"), tasks("2 3 4"))],
        ),
    ],
)
def test_only_tasks_that_were_waiting_in_the_same_queue_were_overtaken(steps, queue_of, expected):
    assert found(story(team() + steps, queue_of=queue_of), Starved) == expected


AGAIN = "Ben redelivered 1; Ben completes 1;"
LOST_ACK = f"Ada delivered 1; Ada processes 1; Ada crashed; {AGAIN}"
TWO_COPIES = "published 2; Ben delivered 2; Ben completes 2; Ben delivered 2; Ben completes 2;"


@pytest.mark.parametrize(
    ("mode", "steps", "expected"),
    [
        ("manual", LOST_ACK, Duplicated(tasks("1"), 2, "done", Repetition.FINISHED_FIRST, ADA)),
        (
            "probed",
            f"Ada delivered 1; Ada processes 1; Ada disconnected; {AGAIN}",
            Duplicated(tasks("1"), 2, "handled", Repetition.FINISHED_FIRST, ADA),
        ),
        (
            "probed",
            f"Ada delivered 1; Ada started 1; Ada disconnected; Ada finished 1; {AGAIN}",
            Duplicated(tasks("1"), 2, "handled", Repetition.KEPT_WORKING, ADA),
        ),
        ("manual", TWO_COPIES, Duplicated(tasks("2"), 2, "done", Repetition.PUBLISHED_AGAIN)),
        ("foreign", TWO_COPIES, Duplicated(tasks("2"), 2, "acknowledged", Repetition.PUBLISHED_AGAIN)),
        # Neither cause explains both tasks.
        ("manual", LOST_ACK + TWO_COPIES, Duplicated(tasks("1 2"), 2, "done")),
        (
            "manual",
            f"{TWO_COPIES} Ben redelivered 2; Ben completes 2",
            Duplicated(tasks("2"), 3, "done"),
        ),
    ],
)
def test_why_a_task_was_finished_more_than_once(mode, steps, expected):
    assert found(story(team(mode) + steps), Duplicated) == [expected]


@pytest.mark.parametrize(
    ("mode", "action", "rest", "expected"),
    [
        ("foreign", "drop_ack", AGAIN, [MaybeRepeated(ADA, tasks("1"))]),
        ("foreign", "drop_ack", "", []),
        ("foreign", "cut", AGAIN, []),
        ("probed", "drop_ack", AGAIN, []),
    ],
)
def test_a_dropped_ack_suggests_repeated_work_only_if_the_work_is_hidden(mode, action, rest, expected):
    steps = f"Ada delivered 1; lab {action} Ada; Ada disconnected; {rest}"
    assert found(story(team(mode) + steps), MaybeRepeated) == expected


@pytest.mark.parametrize(
    ("mode", "event", "expected"),
    [
        ("manual", "Ada crashed", [LeftEmptyHanded(ADA)]),
        ("manual", "", []),
        ("handed over", "Ada crashed", []),
        ("manual", "Ada consumer_cancelled: its queue was deleted", []),
    ],
)
def test_a_worker_that_left_with_nothing(mode, event, expected):
    steps = f"{event}; Ben delivered 1 2 3; Ben completes 1 2 3"
    assert found(story(team(mode) + steps), *KINDS) == expected
