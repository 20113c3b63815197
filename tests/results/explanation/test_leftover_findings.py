"""An explanation finds why tasks were left over at the end, and what the lab couldn't see."""

import pytest
from support.results.stories import QUEUE, found, story

from labkit.ledger import WorkerSetup
from labkit.ledger.events import WHICH_UNKNOWN
from labkit.ledger.limits import ChannelLimits, ConsumerLimit, Limits
from labkit.ledger.routing import Subscription
from labkit.results.explanation.leftovers import (
    EarlyAck,
    HandedOver,
    HastyAcks,
    HeldBack,
    Incomplete,
    LuckyAcks,
    NoConsumer,
    StillHeld,
    Unidentified,
    Unsubscribed,
    WaitingElsewhere,
)

ADA = ("Ada",)
BEN = ("Ben",)
BOTH = ("Ada", "Ben")
BACKLOG = (HeldBack, NoConsumer, Unsubscribed, WaitingElsewhere)
ONE_AT_A_TIME = Subscription(QUEUE, 1)


def team(mode="manual"):
    return f"Ada connected: {mode}; Ben connected: {mode}; published 1 2 3 4;"


def subscribed(run, **subscriptions):
    for worker, subscription in subscriptions.items():
        run.ledger.routing.roster.amend(worker, subscription=subscription)
    return run


def test_only_unacknowledged_messages_are_still_held():
    run = story(team() + "Ada delivered 1 2; Ben delivered 3; Ben acknowledged 3")
    assert found(run, StillHeld) == [StillHeld(ADA, 2)]


@pytest.mark.parametrize(
    ("steps", "bens", "expected"),
    [
        ("Ada delivered 1; Ben delivered 2", ONE_AT_A_TIME, [HeldBack(2, BOTH)]),
        ("Ada delivered 1; Ben delivered 2", Subscription(QUEUE, 2), []),
        ("Ada delivered 1; Ben delivered 2 3", Subscription(QUEUE, 2), [HeldBack(1, BOTH)]),
        ("Ada delivered 1; Ben delivered 2; Ben acknowledged 2", ONE_AT_A_TIME, []),
        ("Ada delivered 1; Ben crashed", ONE_AT_A_TIME, [HeldBack(3, ADA)]),
        ("Ada delivered 1", Subscription("other", 1), [HeldBack(3, ADA)]),
        ("Ada crashed; Ben crashed", ONE_AT_A_TIME, [NoConsumer(4, had_workers=True)]),
        ("Ada crashed", Subscription("other", 1), [NoConsumer(4, had_workers=True)]),
        ("Ada crashed; Ben stopped: the run is over", ONE_AT_A_TIME, []),
        ("lab end_loop; Ada crashed; Ben crashed", ONE_AT_A_TIME, []),
    ],
)
def test_why_tasks_were_still_waiting(steps, bens, expected):
    run = subscribed(story(team() + steps), Ada=ONE_AT_A_TIME, Ben=bens)
    assert found(run, *BACKLOG) == expected


def test_a_worker_whose_queue_is_unknown_may_be_a_consumer():
    assert found(subscribed(story(team() + "Ada crashed"), Ada=Subscription("other", 1)), *BACKLOG) == []


def test_a_run_without_workers():
    assert found(story("published 1 2"), *BACKLOG) == [NoConsumer(2, had_workers=False)]


@pytest.mark.parametrize(
    ("queues", "expected"),
    [
        ([[QUEUE], []], [Unsubscribed(4, ADA)]),
        ([[QUEUE], ["other"]], [Unsubscribed(4, ADA)]),
        ([[QUEUE], [], [QUEUE]], []),
        ([[]], []),  # It fetches its messages with basic_get.
    ],
)
def test_a_worker_that_canceled_its_consumer(queues, expected):
    run = story(team("probed") + "Ben crashed")
    limits = [
        Limits(time, (ChannelLimits(tuple(ConsumerLimit(queue, 1) for queue in consumed)),))
        for time, consumed in enumerate(queues)
    ]
    setup = WorkerSetup("Ada", kind="program", subscription=ONE_AT_A_TIME, limits=tuple(limits))
    run.ledger.routing.roster.enroll(setup, 0.0)
    assert found(run, *BACKLOG) == expected


def test_tasks_in_a_queue_that_no_worker_has_used():
    queue_of = {"1": "earlier", "2": "earlier", "3": "typo", "4": "another"}
    run = story(team() + "Ada delivered 1; Ada completes 1", queue_of=queue_of)
    subscribed(run, Ada=ONE_AT_A_TIME, Ben=Subscription("bens", 1))
    assert found(run, WaitingElsewhere) == [
        WaitingElsewhere(2, ("another", "typo"), BOTH, ("bens", "earlier", QUEUE))
    ]


@pytest.mark.parametrize(
    ("steps", "killed"),
    [
        ("Ben crashed", ()),
        ("lab kill Ben; Ben crashed", BEN),
        ("Cleo connected; lab kill Cleo; Cleo crashed", ()),
    ],
)
def test_messages_that_were_handed_over(steps, killed):
    run = story(f"{team('handed over')} Ada delivered 1; Ben delivered 2 3; {steps}")
    assert found(run, HandedOver) == [HandedOver(BOTH, 3, killed)]


@pytest.mark.parametrize(
    ("steps", "cost", "expected"),
    [
        ("", 1, [HastyAcks(BOTH)]),
        ("Ben crashed", 1, [HastyAcks(BEN, crashed=True)]),
        ("Ben disconnected", 1, [HastyAcks(BOTH)]),
        ("", 0, []),
    ],
)
def test_acks_that_came_too_soon_for_any_work(steps, cost, expected):
    acks = "Ada delivered 1; +0.001 Ada acknowledged 1; Ben delivered 2; +0.001 Ben acknowledged 2;"
    assert found(story(team("foreign") + acks + steps, cost=cost), HastyAcks) == expected


EARLY = "Ada delivered 1 2; Ada acknowledged 1 2; Ada processes 1 2;"


@pytest.mark.parametrize(
    ("mode", "steps", "expected"),
    [
        ("automatic", "Ada delivered 1 2; Ada processes 1 2", [LuckyAcks(ADA, 2, EarlyAck.AUTOMATIC)]),
        ("automatic", "Ada delivered 1 2; Ada processes 1", []),
        ("manual", EARLY, [LuckyAcks(ADA, 2, EarlyAck.BEFORE_WORK)]),
        ("manual", f"{EARLY} lost 3", []),
        ("probed", EARLY, [LuckyAcks(ADA, 2, EarlyAck.IN_CALLBACK)]),
        (
            "probed",
            f"{EARLY} Ben delivered 3; Ben handed_over 3; Ben processes 3",
            [LuckyAcks(BEN, 1, EarlyAck.AUTOMATIC)],
        ),
        ("manual", "Ada delivered 1; Ada completes 1", []),
    ],
)
def test_early_acks_that_did_no_harm(mode, steps, expected):
    assert found(story(team(mode) + steps), LuckyAcks) == expected


def test_what_the_record_is_unsure_of():
    run = story(f"{team()} lost 1: {WHICH_UNKNOWN}")
    run.ledger.record_gap("the first problem")
    run.ledger.record_gap("the second problem")
    assert found(run, Unidentified, Incomplete) == [Unidentified(), Incomplete("the first problem")]
    assert found(story(f"{team()} lost 1"), Unidentified, Incomplete) == []
