"""Which rule decided how a queue's tasks were shared, and what each worker held."""

from collections import Counter
from dataclasses import replace
from math import inf

import pytest
from support.results.limit_runs import channel, program, run_of, thread
from support.results.stories import story

from labkit.ledger import WorkerSetup
from labkit.ledger.limits import Limits
from labkit.ledger.routing import Subscription
from labkit.ledger.windows import Window
from labkit.results.explanation.sharing import Sharing
from labkit.results.run_facts.facts import RunFacts
from labkit.results.run_facts.worker_windows import (
    Holdings,
    RunWindow,
    final_window,
    holdings_of,
    is_full,
    run_window,
)

pytestmark = pytest.mark.quick

IN_TURN = "2 Ada to 1, 2 Ben to 2, 2 Ada to 3, 2 Ben to 4"
PAIR = [thread("Ada"), thread("Ben")]
TEAM = "Ada connected: manual; Ben connected: manual; published 1 2 3 4 5;"


def sharing(setups, script=IN_TURN, count=4, **options):
    return Sharing(run_of(setups, script, [1] * count, **options).facts)


def facts_of(steps, *setups):
    ledger = story(steps).ledger
    for setup in setups:
        ledger.routing.roster.enroll(setup, 0.0)
    return RunFacts(ledger, {})


def test_workers_are_ordered_by_their_first_connection_and_tasks_by_their_first_delivery():
    steps = """published 1 2; Ben connected: manual; +0 published 3; Ada connected: manual; Ben delivered 2 3
        Ben crashed; Ada delivered 1; Ada redelivered 2; Ben connected: manual"""
    shared = Sharing(facts_of(steps, *PAIR))
    assert shared.subscribed == {"Ben": 4, "Ada": 6}
    assert shared.workers == ["Ben", "Ada"]
    assert shared.order == ["Ada", "Ben", "Ben"]
    assert [trail.task_id for trail in shared.backlog] == ["t-1", "t-2"]


def test_a_worker_that_left_before_the_first_task_has_no_share():
    assert Sharing(facts_of(f"Cleo connected: manual; Cleo stopped; {TEAM}")).workers == ["Ada", "Ben"]


def test_a_run_without_workers_follows_no_rule():
    shared = sharing([], "")
    assert (shared.workers, shared.backlog, shared.too_late, shared.shared_limit) == ([], [], [], 0)


@pytest.mark.parametrize(
    ("ada", "ben", "has_one_queue"),
    [
        (Subscription("jobs", 1), Subscription("jobs", 2, priority=0), True),
        (Subscription("jobs", 1), Subscription("jobs", 1, priority=1), False),
        (Subscription("jobs", 1), Subscription("more", 1), False),
        (Subscription("jobs", 1), Subscription("jobs", 1, polls=True), False),
        (Subscription("jobs", 1), None, False),
        (Subscription("jobs", 1, ("jobs", "more")), Subscription("jobs", 1, ("jobs", "more")), False),
    ],
)
def test_workers_share_one_queue_only_with_equal_priority_and_without_polling(ada, ben, has_one_queue):
    setups = [replace(thread("Ada"), subscription=ada), replace(thread("Ben"), subscription=ben)]
    assert sharing(setups).has_one_queue is has_one_queue


@pytest.mark.parametrize(
    ("successor", "has_one_queue"),
    [(thread("Ben"), True), (thread("Ben", 1), False), (thread("Ben", ack="automatic"), False)],
)
def test_a_restart_with_other_settings_leaves_no_single_rule(successor, has_one_queue):
    assert Sharing(facts_of(TEAM, *PAIR, thread("Ben"), successor)).has_one_queue is has_one_queue


def test_no_rule_applies_to_workers_on_different_queues():
    setups = [thread("Ada", 2), replace(thread("Ben"), subscription=Subscription("more", 2))]
    assert not sharing(setups).took_turns
    late = sharing(setups, "2 Ada to 1, 2 Ada to 2", 2, joined={"Ada": 1.5, "Ben": 3})
    assert not late.first_took_backlog
    assert late.too_late == []


@pytest.mark.parametrize(
    ("setups", "script", "joined", "took_turns"),
    [
        (PAIR, IN_TURN, {}, True),
        (PAIR[:1], "2 Ada to 1, 2 Ada to 2", {}, False),
        ([*PAIR, thread("Cleo")], "2 Ada to 1, 2 Ben to 2", {}, True),
        (PAIR, IN_TURN, {"Ada": 1.5, "Ben": 1.5}, False),
        (PAIR, "2 Ada to 1, 4 Ben to 2", {"Ben": 3}, False),
    ],
)
def test_only_workers_that_were_all_there_from_the_start_take_turns(setups, script, joined, took_turns):
    assert sharing(setups, script, joined=joined).took_turns is took_turns


@pytest.mark.parametrize(
    ("setups", "script", "took_backlog"),
    [
        (PAIR, "2 Ben to 1, 2 Ben to 2, 3 Ben requeue 2, 4 Ada again 2", True),
        (PAIR, "2 Ben to 1, 2 Ada to 2", False),
        (PAIR[1:], "2 Ben to 1, 2 Ben to 2", False),
    ],
)
def test_the_first_of_several_workers_takes_the_whole_backlog(setups, script, took_backlog):
    assert sharing(setups, script, joined={"Ben": 1.2, "Ada": 1.5}).first_took_backlog is took_backlog


@pytest.mark.parametrize(("joined", "too_late", "missed"), [(3, [], 1), (4, [], 1), (4.1, ["Ben"], 2)])
def test_a_latecomer_is_too_late_only_after_the_last_delivery(joined, too_late, missed):
    shared = sharing(PAIR, "2 Ada to 2, 4 Ada to 1", 2, joined={"Ben": joined})
    assert (shared.too_late, shared.latecomers) == (too_late, {"Ben": missed})


@pytest.mark.parametrize(
    ("steps", "limit"),
    [
        ("Ada delivered 1 2; Ada completes 1; Ada delivered 3", 2),
        ("Ada delivered 1; Ada completes 1; Ada delivered 2 3", 0),
        ("Ada delivered 1; Ada completes 1; Ada delivered 2 3; Ada completes 2; Ada delivered 4", 2),
        ("Ada delivered 1 2; Ada completes 1; Ben delivered 3", 0),
        ("Ada delivered 1 2; Ada completes 1; +0 published 6; Ada delivered 6", 0),
        ("Ada delivered 1 2; Ada completes 1; Ada delivered 7", 0),
        (
            "Ada delivered 1; Ada disconnected; Ada connected: manual; Ada redelivered 1; Ada completes 1;"
            " Ada delivered 2",
            0,
        ),
    ],
)
def test_a_limit_kept_a_task_waiting_if_it_was_published_while_its_worker_was_full(steps, limit):
    facts = facts_of(f"{TEAM} Ben delivered 5; {steps}", thread("Ada", 2), thread("Ben", 2))
    assert Sharing(facts).shared_limit == limit


@pytest.mark.parametrize(
    ("mode", "seconds", "shows_work"),
    [("manual", 0.01, True), ("foreign 1", 1, True), ("foreign 1", 0.01, False), ("foreign 2", 1, False)],
)
def test_a_foreign_worker_shows_its_work_if_it_acknowledges_one_task_at_a_time(mode, seconds, shows_work):
    steps = f"{TEAM} Cleo connected: {mode}; Cleo delivered 1; +{seconds} Cleo acknowledged 1"
    assert Sharing(facts_of(steps)).shows_work is shows_work


@pytest.mark.parametrize(("costs", "workers"), [((1, 1, 1), []), ((1, 5, 1), ["Ben"]), ((1, 5, 2), [])])
def test_long_tasks_stand_out_only_among_tasks_of_two_lengths(costs, workers):
    run = run_of(PAIR, "2 Ada start 1, 2 Ben start 2", costs)
    assert Sharing(run.facts).with_long_tasks == workers


def test_a_new_connection_starts_with_no_messages_but_keeps_the_peak():
    steps = f"""{TEAM} Ada delivered 1 2 3; Ada disconnected; Ada connected: manual
        Ada redelivered 1 2; Ada requeued 2 3"""
    holdings = holdings_of(facts_of(steps))
    assert holdings["Ada"] == Holdings(Counter({"t-1": 1}), count=1, peak=3, last_change=16)
    assert holdings["Ben"] == Holdings(Counter(), count=0, peak=0, last_change=4)
    assert holdings["Cleo"] == Holdings(Counter(), count=0, peak=0, last_change=-inf)


def test_two_copies_of_a_task_are_held_separately():
    ada = holdings_of(facts_of(f"{TEAM} Ada delivered 1 1 1; Ada rejected 1"))["Ada"]
    assert (ada.held, ada.count) == (Counter({"t-1": 2}), 2)


def test_the_labs_own_limits_are_trusted_even_if_a_worker_held_more():
    facts = facts_of(f"{TEAM} Ada delivered 1 2", thread("Ada", 1))
    assert run_window(facts, "Ada") == RunWindow(Window(1, 1, 1), is_steady=True)


def test_a_worker_without_recorded_limits_has_no_window():
    facts = facts_of(TEAM, WorkerSetup("Ada", kind="thread"), thread("Ada", 1))
    for worker in ("Ada", "Ben"):
        assert run_window(facts, worker) == RunWindow(Window(), is_steady=False)
        assert final_window(facts, worker) == Window()


@pytest.mark.parametrize(("mode", "capacity"), [("probed", None), ("manual", 3)])
def test_an_old_run_confirms_a_programs_prefetch_count_only_by_its_peak(mode, capacity):
    facts = facts_of(f"Ada connected: {mode}; published 1 2; Ada delivered 1 2", program("Ada", prefetch=3))
    assert final_window(facts, "Ada").capacity == capacity


@pytest.mark.parametrize(
    ("ada", "window"),
    [(program("Ada", prefetch=3), Window(inf, 1)), (program("Ada", channel(3)), Window(3, 1, 3))],
)
def test_automatic_acknowledgement_means_no_limit_unless_a_tap_recorded_one(ada, window):
    facts = facts_of("Ada connected: handed over; published 1; Ada delivered 1", ada)
    assert run_window(facts, "Ada").steady == window


@pytest.mark.parametrize(("delivered", "is_steady"), [(2.0000006, True), (2.0000004, False)])
def test_limits_and_deliveries_are_compared_in_microseconds(delivered, is_steady):
    ada = program("Ada", channel(3), Limits(2.000001, (channel(5),)))
    facts = run_of([ada], f"{delivered} Ada to 1, 4 Ada to 2", [1, 1]).facts
    assert run_window(facts, "Ada").is_steady is is_steady


def test_a_lowered_limit_leaves_the_earlier_one_as_the_widest():
    ada = program("Ada", channel(5), Limits(3.0, (channel(1),)))
    facts = run_of([ada], "2 Ada to 1, 2 Ada to 2, 4 Ada to 3", [1, 1, 1]).facts
    assert run_window(facts, "Ada") == RunWindow(Window(5, 1, 5), is_steady=False)
    assert run_window(facts, "Ada").steady == Window()


def test_a_worker_is_full_by_its_latest_consumers():
    before = Limits(0.0, (channel(5, queue="old"),))
    after = Limits(1.0, (channel(1), channel(2, queue="more")))
    facts = run_of([program("Ada", before, before, after)], "", [1]).facts
    assert is_full(facts, "Ada", Counter(jobs=1), {"jobs", "old"})
    assert not is_full(facts, "Ada", Counter(more=2), {"jobs", "old"})
    assert is_full(run_of([thread("Ada", 1)], "", [1]).facts, "Ada", Counter({None: 1}), {None})
