"""An explanation finds why tasks were lost, dead-lettered or kept, with the exact tasks and workers."""

import pytest
from support.results.stories import found, story, tasks

from labkit.ledger import Outcome
from labkit.ledger.events import NO_SUCH_QUEUE, QUEUE_GONE
from labkit.ledger.routing import QueueSettings
from labkit.management.api_objects import Queue
from labkit.results.explanation.removals import (
    DeadEnd,
    DroppedByQueue,
    OverDeliveryLimit,
    Removed,
    Survived,
    Unroutable,
)
from labkit.results.explanation.trails import Removal

ADA = ("Ada",)
BEN = ("Ben",)
KINDS = (DeadEnd, DroppedByQueue, OverDeliveryLimit, Removed, Survived, Unroutable)
TEAM = "Ada connected: manual; Ben connected: manual; published 1 2 3;"
RESTART = "broker_down; broker_up;"


@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        ("Ada delivered 1; Ada acknowledged 1; Ada crashed", Removed(Removal.EARLY_ACK, tasks("1"), ADA)),
        (
            "Ada delivered 1; Ada fails 1; Ada acknowledged 1",
            Removed(Removal.ACK_AFTER_FAILURE, tasks("1"), ADA),
        ),
        (
            "Ada delivered 1; Ada requeued 1; Ben redelivered 1; Ben rejected 1",
            Removed(Removal.REJECTED, tasks("1"), BEN),
        ),
        ("Ada delivered 2; Ada dead_lettered 2", Removed(Removal.REJECTED_TO_EXCHANGE, tasks("2"), ADA)),
        ("Ada delivered 2; Ada fails 2; Ada dead_lettered 2", Removed(Removal.GIVEN_UP, tasks("2"), ADA)),
        ("nacked 2 3", Removed(Removal.REFUSED, tasks("2 3"))),
        ("lost 1: its queue was purged", Removed(Removal.QUEUE_EMPTIED, tasks("1"))),
        (f"lost 1: {QUEUE_GONE}", Removed(Removal.QUEUE_GONE, tasks("1"))),
        (f"{RESTART} lost 1", Removed(Removal.UNCONFIRMED, tasks("1"))),
        ("vanished 1", Removed(Removal.UNKNOWN, tasks("1"))),
    ],
)
def test_the_cause_of_a_removal_and_who_had_the_task_last(steps, expected):
    assert found(story(TEAM + steps), *KINDS) == [expected]


@pytest.mark.parametrize(
    ("mode", "steps", "cause"),
    [
        ("probed", "Ada handed_over 1; Ada crashed", Removal.AUTO_ACK),
        (
            "probed",
            "Ada delivered 2; Ada handed_over 2; Ada processes 2; Ada acknowledged 1; Ada crashed",
            Removal.ACK_IN_CALLBACK,
        ),
        ("probed", "Ada dead_lettered 1: published to results", Removal.MOVED),
        ("foreign", "Ada dead_lettered 1: published to results", Removal.MOVED),
        ("manual", "Ada dead_lettered 1: published to failed", Removal.GIVEN_UP),
        ("probed", "Ada fails 1; Ada dead_lettered 1", Removal.REJECTED_TO_EXCHANGE),
    ],
)
def test_a_program_is_described_by_what_it_did_with_that_delivery(mode, steps, cause):
    run = story(f"Ada connected: {mode}; published 1 2; Ada delivered 1; {steps}")
    assert found(run, *KINDS) == [Removed(cause, tasks("1"), ADA)]


def test_the_known_cause_that_removed_the_most_comes_first():
    run = story(f"{TEAM} published 4 5 6; vanished 4 5 6; nacked 1; Ada delivered 2 3; Ada rejected 2 3")
    assert [finding.cause for finding in found(run, Removed)] == [
        Removal.REJECTED,
        Removal.REFUSED,
        Removal.UNKNOWN,
    ]


def test_only_a_missing_queue_is_named_as_such():
    steps = f"{TEAM} returned 1 2: {NO_SUCH_QUEUE}; returned 3"
    run = story(steps, queue_of={"1": "taks", "2": "emials"})
    assert found(run, *KINDS) == [Unroutable(tasks("1 2"), ("emials", "taks"))]


@pytest.mark.parametrize(
    ("second_return", "exit", "outcome", "always_rejected"),
    [
        ("Ada requeued 1", "lost", Outcome.LOST, True),
        ("Ada crashed", "dead_lettered", Outcome.DEAD_LETTERED, False),
    ],
)
def test_a_delivery_limit_is_exceeded_by_one(second_return, exit, outcome, always_rejected):
    steps = f"{TEAM} Ada delivered 1; Ada requeued 1; Ada redelivered 1; {second_return}; {exit} 1"
    run = story(steps, settings=QueueSettings("quorum", delivery_limit=1))
    assert found(run, *KINDS) == [OverDeliveryLimit(tasks("1"), 2, 1, outcome, False, always_rejected)]


def test_the_default_delivery_limit_is_called_that():
    run = story(TEAM + "Ada redelivered 1; Ada requeued 1;" * 21 + "lost 1", settings=QueueSettings("quorum"))
    assert found(run, *KINDS) == [OverDeliveryLimit(tasks("1"), 21, 20, Outcome.LOST, True, True)]


def test_every_setting_that_could_have_dropped_a_task_is_named():
    run = story(f"{TEAM} lost 1 2")
    queue = Queue.read({"name": "jobs", "arguments": {"x-message-ttl": 5, "x-max-length": 9}})
    run.ledger.routing.add_queue(queue)
    assert found(run, *KINDS) == [DroppedByQueue(tasks("1 2"), ("message-ttl", "max-length"))]


def test_a_dead_end_covers_the_tasks_that_were_lost_there_in_order():
    settings = QueueSettings(drops_by="max-length", dead_end="nothing is bound")
    steps = "Ada connected: manual; published 1; published 2 3; lost 1; Ada delivered 2; Ada rejected 2"
    assert found(story(f"{steps}; dead_lettered 3", settings=settings), DeadEnd) == [
        DeadEnd(tasks("1 2"), "nothing is bound")
    ]


@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        (QueueSettings(), [Survived(2, 4, in_quorum_queue=False)]),
        (QueueSettings("quorum"), [Survived(3, 4, in_quorum_queue=True)]),
        (QueueSettings(durable=False), []),
    ],
)
def test_a_reason_to_survive_is_given_only_for_the_messages_that_it_applies_to(settings, expected):
    steps = f"{TEAM} published 4; {RESTART} Ada delivered 1 2 3 4; Ada completes 1 2 3 4"
    run = story(steps, settings=settings, transient="2", queue_of={"1": "unknown"})
    assert found(run, *KINDS) == expected
