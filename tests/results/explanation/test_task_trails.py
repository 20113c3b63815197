"""Each task's way through a run: why it left its queue, and whether it survived an outage."""

from math import inf

import pytest
from support.results.stories import story, tasks

from labkit.ledger import Kind, Outcome
from labkit.ledger.events import QUEUE_GONE, WHICH_UNKNOWN
from labkit.ledger.lab_actions import Cleanup
from labkit.ledger.routing import QueueSettings
from labkit.results.explanation.departures import deliveries_of
from labkit.results.explanation.trails import (
    Removal,
    any_departures,
    held_until_cleanup,
    receivers,
    removals_of,
    survivors_of,
    trails_behind,
    trails_of,
    words_for,
)
from labkit.results.run_facts.facts import RunFacts

pytestmark = pytest.mark.quick

# Task 1 is published after 4 seconds. If the restart comes next, the middle of the outage is 3 seconds later.
PUBLISHED = "Ada connected: manual; published 1;"
RESTART = "broker_down; broker_up;"
CLASSIC = QueueSettings()
NON_DURABLE = QueueSettings(durable=False)
QUORUM = QueueSettings("quorum", delivery_limit=1)
DEAD_END = QueueSettings(dead_end="nothing is bound")


def task_ids(trails):
    return [trail.task_id for trail in trails]


def test_a_trail_has_the_last_publication_and_the_last_exit():
    steps = "published 1 2; confirmed 1; nacked 1; published 1; lost 1: its queue was purged; vanished 3"
    first, second, third = trails_of(story(steps, transient="2", queue_of={"2": "other"}).facts)
    assert (first.queue, first.settings, first.transient) == ("jobs", CLASSIC, False)
    assert (first.published, first.times_published, first.confirmed) == (8, 2, True)
    assert (first.exit, first.exit_time, first.exit_note) == (Kind.LOST, 10, "its queue was purged")
    assert (second.queue, second.settings, second.transient) == ("other", None, True)
    assert (second.published, second.times_published, second.confirmed) == (2, 1, False)
    assert (second.exit, second.exit_time, second.exit_note) == (None, inf, "")
    assert (third.published, third.times_published, third.exit_note) == (inf, 0, "")


def test_an_event_without_a_task_belongs_to_no_trail():
    (trail,) = trails_of(story("confirmed; published 1").facts)
    assert (trail.published, trail.confirmed) == (4, False)


def test_deliveries_lead_to_each_of_their_tasks_and_workers_once():
    steps = f"""{PUBLISHED} Ben connected: manual; published 2 3; Ben delivered 3; Ben processes 3; Ben crashed
        Ada redelivered 3; Ada delivered 1"""
    facts = story(steps).facts
    deliveries = facts.once(deliveries_of)
    trails = trails_behind(facts, deliveries)
    assert [(trail.task_id, len(trail.deliveries), trail.times_done) for trail in trails] == [
        ("t-1", 1, 0),
        ("t-3", 2, 1),
    ]
    assert receivers(facts, deliveries) == ["Ada", "Ben"]
    assert words_for(facts, trails) == tasks("1 3")


def test_tasks_are_only_counted_if_the_lab_cannot_tell_which_ones_left():
    facts = story(f"{PUBLISHED} vanished 1: {WHICH_UNKNOWN}").facts
    assert str(words_for(facts, trails_of(facts))) == "1 task"


@pytest.mark.parametrize(
    ("step", "expected"), [("Ada paused", False), ("Ada stopped", True), ("Ada consumer_cancelled", True)]
)
def test_a_disconnect_or_a_closure_is_a_departure(step, expected):
    assert any_departures(story(PUBLISHED + step).facts) is expected


@pytest.mark.parametrize(
    ("steps", "held"),
    [
        ("Ada stopped: the run is over", {0, 1}),
        ("Ada disconnected: the tap was closed", {0, 1}),
        ("Ada stopped", set()),
        ("Ada acknowledged 1; Ada stopped: the run is over", {1}),
    ],
)
def test_what_an_unrecorded_cleanup_requeued_was_still_in_flight(steps, held):
    facts = story(f"{PUBLISHED} published 2 3; Ada delivered 1 2; {steps}").facts
    assert held_until_cleanup(facts) == held
    assert {task for task, trail in enumerate(trails_of(facts)) if trail.outcome is Outcome.IN_FLIGHT} == held


def test_a_stop_before_the_recorded_cleanup_really_requeued_its_tasks():
    ledger = story(f"{PUBLISHED} Ada delivered 1; Ada stopped: the tap was closed").ledger
    ledger.cleanup = Cleanup(20, len(ledger))
    assert held_until_cleanup(RunFacts(ledger, {})) == set()


@pytest.mark.parametrize(
    ("settings", "transient", "steps", "cause"),
    [
        (CLASSIC, "", "lost 1: its queue was deleted", Removal.QUEUE_EMPTIED),
        (CLASSIC, "1", "lost 1", Removal.UNKNOWN),
        (CLASSIC, "1", f"{RESTART} lost 1", Removal.TRANSIENT_MESSAGE),
        (CLASSIC, "1", f"{RESTART} dead_lettered 1", Removal.UNKNOWN),
        (CLASSIC, "1", f"lost 1; {RESTART}", Removal.UNKNOWN),
        (CLASSIC, "1", f"Ada delivered 1; Ada requeued 1; {RESTART} lost 1", Removal.TRANSIENT_MESSAGE),
        (
            CLASSIC,
            "1",
            f"Ada delivered 1; Ada requeued 1; {RESTART} Ada redelivered 1; Ada requeued 1; lost 1",
            Removal.UNKNOWN,
        ),
        (CLASSIC, "", f"confirmed 1; {RESTART} lost 1", Removal.UNKNOWN),
        (QUORUM, "1", f"{RESTART} lost 1", Removal.UNCONFIRMED),
        (CLASSIC, "", f"{RESTART} lost 1: {QUEUE_GONE}", Removal.QUEUE_GONE),
        (NON_DURABLE, "", f"lost 1: {QUEUE_GONE}", Removal.QUEUE_GONE),
        (NON_DURABLE, "1", f"{RESTART} lost 1: {QUEUE_GONE}", Removal.NON_DURABLE_QUEUE),
        (QueueSettings(drops_by="max-length"), "1", f"{RESTART} lost 1", Removal.QUEUE_LIMIT),
        (QUORUM, "", "Ada redelivered 1; Ada requeued 1; lost 1", Removal.UNKNOWN),
        (QUORUM, "", "Ada redelivered 1; Ada requeued 1;" * 2 + "lost 1", Removal.DELIVERY_LIMIT),
        (QUORUM, "", "Ada redelivered 1; Ada requeued 1;" * 3 + "lost 1", Removal.UNKNOWN),
        (QUORUM, "", "Ada redelivered 1; Ada delayed 1;" * 2 + "lost 1", Removal.UNKNOWN),
        (QueueSettings(delivery_limit=0), "", "Ada delivered 1; Ada requeued 1; lost 1", Removal.UNKNOWN),
        (DEAD_END, "", "Ada delivered 1; Ada dead_lettered 1; lost 1", Removal.REJECTED),
        (DEAD_END, "", "Ada delivered 1; Ada dead_lettered 1", Removal.REJECTED_TO_EXCHANGE),
        (CLASSIC, "", "Ada delivered 1; Ada dead_lettered 1; lost 1", Removal.REJECTED_TO_EXCHANGE),
    ],
)
def test_the_cause_of_a_removal_depends_on_the_queue_and_the_message(settings, transient, steps, cause):
    run = story(PUBLISHED + steps, settings=settings, transient=transient)
    assert list(removals_of(run.facts)) == [cause]


def test_a_queue_with_unknown_settings_explains_nothing():
    run = story(f"{PUBLISHED} published 2 3; {RESTART} lost 1 3", queue_of={"1": "other", "3": "other"})
    assert task_ids(removals_of(run.facts)[Removal.UNKNOWN]) == ["t-1", "t-3"]


@pytest.mark.parametrize(
    ("settings", "transient", "seconds_to_live", "cause"),
    [
        (CLASSIC, "", 6, Removal.EXPIRED),
        (CLASSIC, "", 6.1, Removal.UNCONFIRMED),
        (CLASSIC, "1", 2.9, Removal.EXPIRED),
        (CLASSIC, "1", 3, Removal.TRANSIENT_MESSAGE),
        (NON_DURABLE, "", 2.9, Removal.EXPIRED),
        (NON_DURABLE, "", 3, Removal.NON_DURABLE_QUEUE),
    ],
)
def test_a_message_has_expired_unless_an_outage_destroyed_it_first(
    settings, transient, seconds_to_live, cause
):
    run = story(f"{PUBLISHED} {RESTART} vanished 1", settings=settings, transient=transient)
    run.ledger.routing.ttl_of["t-1"] = seconds_to_live
    assert list(removals_of(run.facts)) == [cause]


def test_a_survivor_was_published_before_the_middle_of_an_outage_and_delivered_after_it():
    steps = f"""{PUBLISHED} published 2 3; Ada delivered 1 2; Ada completes 1; Ada requeued 2
        broker_down; +0.5 published 4; +0.5 published 5; +1 broker_up; Ada redelivered 2; Ada delivered 4 5"""
    assert task_ids(survivors_of(story(steps).facts)) == ["t-2", "t-4"]


@pytest.mark.parametrize(("depth", "survivors"), [(None, []), (1, ["t-1"]), (0, [])])
def test_a_waiting_task_has_survived_only_if_the_queues_depth_confirms_it(depth, survivors):
    ledger = story(f"{PUBLISHED} published 2; {RESTART} lost 2").ledger
    if depth is not None:
        ledger.record_depths({"jobs": depth})
    assert task_ids(survivors_of(RunFacts(ledger, {}))) == survivors
