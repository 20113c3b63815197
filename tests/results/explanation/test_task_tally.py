"""How many tasks ended up in each place, what the lab knows about the finished ones, and the words for both."""

from collections import Counter

import pytest
from support.results.stories import story

from labkit.ledger import task_states as states
from labkit.ledger.routing import QueueSettings
from labkit.results.explanation.account import account_of, ending_of
from labkit.results.explanation.ending import Account, Ending, Place, Tasks
from labkit.results.explanation.intervention_text import Disturbance, Mishap
from labkit.results.explanation.tally import REJECTED, RETRYING, Sightings, tally_of

pytestmark = pytest.mark.quick

TEAM = "Ada connected: manual; Ben connected: manual; published 1 2 3;"
ALL_DONE = Ending({Place.DONE: 3}, seconds=2.0, workers=2)


@pytest.mark.parametrize(("answer", "place"), [("rejected", REJECTED), ("delayed", RETRYING)])
def test_a_refused_task_has_a_place_of_its_own(answer, place):
    tally = tally_of(story(f"{TEAM} Ada delivered 1 2 3; Ada {answer} 1 3").facts, Sightings())
    assert list(tally.tasks(place)) == [0, 2]
    assert list(tally.tasks(states.IN_FLIGHT)) == [1]
    assert (tally.count(place), tally.count(place, states.IN_FLIGHT), tally.total) == (2, 3, 3)


def test_reported_finishes_add_to_the_recorded_ones_up_to_what_a_byte_holds():
    facts = story(f"{TEAM} Ada delivered 1 2; Ada completes 1 2").facts
    tally = tally_of(facts, Sightings(unacked_finishes=Counter({1: 1, 2: 300})))
    assert [tally.times_done(task) for task in range(3)] == [1, 2, 255]
    assert (tally.done_twice(), tally.most_done()) == ([1, 2], 255)


def test_a_run_without_tasks_or_workers_has_an_empty_ending():
    assert ending_of(story("").facts) == Ending({}, workers=0, most_done=0)


@pytest.mark.parametrize(
    ("mode", "observed", "word"),
    [
        ("manual", {"Ada"}, "done"),
        ("probed", set(), "handled"),
        ("foreign", set(), "acknowledged"),
        ("foreign", {"Ada"}, "handled"),
        ("handed over", set(), "handed over"),
    ],
)
def test_the_word_for_a_workers_attempts_follows_what_the_lab_sees(mode, observed, word):
    facts = story(f"Ada connected: {mode}").facts
    assert tally_of(facts, Sightings(observed=observed)).worker_word(facts.records["Ada"]) == word


def test_a_worker_that_only_reported_its_finishes_has_a_say_in_the_word():
    facts = story(
        f"{TEAM} Cleo connected: handed over; Cleo delivered 1; Ada delivered 2; Ada completes 2"
    ).facts
    ending = ending_of(facts, Sightings(finished={"Cleo": 1}, observed={"Cleo"}))
    assert (ending.done_word, ending.work_word) == ("done or handled", "done or handled")


@pytest.mark.parametrize(
    ("steps", "word"),
    [
        ("Ben delivered 2; Ben completes 2", "done or acknowledged"),
        ("Ada delivered 2 3; Ada acknowledged 2", "acknowledged"),
        ("Ada delivered 2; Ada handed_over 2; Ada fails 2", "handled"),
        ("Cleo connected: automatic", "handled"),
    ],
)
def test_handled_tasks_are_called_acknowledged_if_their_acks_match(steps, word):
    run = story(f"{TEAM} Ada consuming: probed; Ada delivered 1; Ada completes 1; {steps}")
    assert ending_of(run.facts).done_word == word


def test_a_foreign_workers_unacknowledged_finishes_are_those_that_it_reported():
    steps = "Ada connected: foreign; published 1 2 3; Ada delivered 1 2 3; Ada acknowledged 1; Ada requeued 3"
    ending = ending_of(story(steps).facts, Sightings(unacked_finishes=Counter({1: 1, 2: 1})))
    assert ending.unacknowledged == {Place.IN_FLIGHT: 1, Place.WAITING: 1}
    assert (ending.done_word, ending.work_word) == ("acknowledged", "handled")


def test_an_idle_foreign_worker_does_not_hide_a_missing_ack():
    run = story(f"{TEAM} Cleo connected: foreign; Ada delivered 1; Ada processes 1")
    assert ending_of(run.facts).unacknowledged == {Place.IN_FLIGHT: 1}


def test_a_report_counts_from_the_first_task_in_the_workloads_own_seconds():
    facts = story(f"{TEAM} Ada delivered 1; Ada completes 1", about={"speed_up": 10}).facts
    assert ending_of(facts, Sightings(last_unacked_finish=9)).seconds == 40
    assert ending_of(facts, Sightings(last_unacked_finish=11)).seconds == 50
    assert ending_of(story("+0 published 1").facts, Sightings(last_unacked_finish=3)).seconds == 3
    assert ending_of(story("+0 published 1").facts).seconds == 0


def test_a_task_without_a_time_to_live_cannot_expire():
    assert ending_of(story(f"{TEAM} vanished 1 2 3").facts).places == {Place.UNKNOWN: 3}


def test_an_account_uses_what_a_live_picture_has_seen():
    facts = story("Ada connected: foreign; published 1 2; Ada delivered 1; Ada acknowledged 1").facts
    ending = account_of(facts, Sightings(places={1: states.LOST}, observed={"Ada"})).ending
    assert ending.places == {Place.DONE: 1, Place.LOST: 1}
    assert ending.work_word == "acknowledged"


def test_only_a_task_that_is_otherwise_unaccounted_for_counts_as_expired():
    run = story(f"{TEAM} dead_lettered 1; vanished 2 3")
    run.ledger.routing.ttl_of.update({"t-1": 1, "t-2": 1})
    assert ending_of(run.facts).places == {Place.EXPIRED: 1, Place.DEAD_LETTERED: 1, Place.UNKNOWN: 1}
    too_early = story(f"{TEAM} vanished 1 2 3")
    too_early.ledger.routing.ttl_of["t-1"] = 60
    assert ending_of(too_early.facts).places == {Place.UNKNOWN: 3}


@pytest.mark.parametrize(("step", "dead_end"), [("lost 1", "nothing is bound"), ("dead_lettered 1", "")])
def test_a_dead_end_is_mentioned_only_if_a_task_was_lost(step, dead_end):
    run = story(TEAM + step, settings=QueueSettings(dead_end="nothing is bound"))
    run.ledger.routing.queues["other"] = QueueSettings()
    assert account_of(run.facts).dead_end == dead_end


def test_a_workers_own_report_is_its_share():
    facts = story(f"{TEAM} Ada delivered 1 2 3; Ada completes 1 2 3; Cleo paused").facts
    assert account_of(facts, Sightings(finished={"Ada": 1, "Ben": 2})).shares == {"Ada": 1, "Ben": 2}


def test_a_single_task_is_not_shared():
    steps = "Ada connected: manual; Ben connected: manual; published 1; Ada delivered 1; Ada completes 1"
    assert account_of(story(steps).facts).shares == {}


@pytest.mark.parametrize(
    ("steps", "is_told"),
    [
        ("lab stop Ben; Ben stopped; Ada completes 1 2 3", True),
        ("Ada completes 1 2 3; lab stop Ben; Ben stopped", False),
        ("Ada completes 1 2 3; Ben crashed", True),
    ],
)
def test_only_an_orderly_exit_after_the_work_is_left_out(steps, is_told):
    assert bool(account_of(story(f"{TEAM} Ada delivered 1 2 3; {steps}").facts).disturbances) is is_told


@pytest.mark.parametrize(
    ("repeats", "other_steps", "deliveries"),
    [
        (3, "Ben redelivered 3", 0),
        (3, "Ben delivered 3; Ben delayed 3; Ben delivered 3", 0),
        (3, "Ben delivered 3; Ben completes 3", 3),
        (8, "Ben redelivered 3", 0),
        (9, "Ben redelivered 3", 9),
    ],
)
def test_a_looping_task_is_named_sooner_if_no_other_task_came_back(repeats, other_steps, deliveries):
    loop = "Ada delivered 2; Ada delayed 2;" * repeats
    account = account_of(story(TEAM + loop + other_steps).facts)
    assert account.most_deliveries == deliveries
    assert account.most_delivered == (Tasks(1, ("2",)) if deliveries else Tasks(0, ()))


def test_a_summary_lists_the_places_in_order():
    ending = Ending(dict.fromkeys(Place, 1), seconds=4.0, workers=2, done_twice=1200, most_done=3)
    assert ending.summary() == (
        "1 of 12 tasks known to be done, 1 apparently skipped, 1 lost, 1 expired, 1 dead-lettered, 1 unroutable,"
        " 1 handed over (outcome unknown), 1 acknowledged elsewhere, 1 unaccounted for, 1 never published,"
        " 1 still with a worker, 1 still queued, 1,200 done more than once; 2 workers, 4.0 s"
    )
    assert Ending({Place.LOST: 1}).summary() == "0 of 1 task done, 1 lost; 1 worker, 0 s"


def test_a_headline_has_only_the_tasks_that_are_not_done():
    ending = Ending({Place.DONE: 1000, Place.LOST: 1, Place.WAITING: 2}, seconds=3.0)
    assert ending.headline() == "1 of 1,003 tasks was lost and 2 were still queued"
    assert ALL_DONE.headline() == "all 3 tasks were done in 2.0 s"
    assert Ending({Place.DONE: 2}, done_word="handled").headline() == "both tasks were handled"


@pytest.mark.parametrize(
    ("details", "text"),
    [
        ({}, ""),
        ({"redelivered": Tasks(7)}, "7 tasks were redelivered"),
        ({"redelivered": Tasks(7), "most_deliveries": 9}, "task 2 was delivered 9 times"),
        ({"redelivered": Tasks(7), "done_twice": Tasks(5)}, "5 tasks were done more than once"),
        (
            {"redelivered": Tasks(1, ("2",)), "most_deliveries": 9, "maybe_twice": 1},
            "task 2 was redelivered and may have been handled twice",
        ),
    ],
)
def test_only_the_most_important_repeat_is_told(details, text):
    assert Account(ALL_DONE, most_delivered=Tasks(1, ("2",)), **details).repeats() == text


def test_an_accounts_headline_leaves_out_the_details():
    account = Account(
        Ending({Place.DONE: 1, Place.LOST: 2}),
        [Disturbance(Mishap.CRASHED, ("Ada",))],
        redelivered=Tasks(1, ("3",)),
        rejected=Tasks(2, ("1", "2")),
        dead_end="nothing is bound",
    )
    assert account.text() == (
        "After Ada crashed, 1 of 3 tasks was done and 2 were lost; tasks 1 and 2 were rejected and discarded;"
        " nothing is bound; task 3 was redelivered"
    )
    assert account.headline() == (
        "After Ada crashed, 2 of 3 tasks were lost; tasks 1 and 2 were rejected and discarded; task 3 was redelivered"
    )
