"""What a worker can hold, and the findings about its limits, with their exact numbers."""

import json
from collections import Counter
from dataclasses import replace
from math import inf

import pytest
from support.results.limit_runs import channel, program, run_of, thread

from labkit.errors import SavedRunError
from labkit.ledger import ledger_file
from labkit.ledger.lab_actions import Cleanup
from labkit.ledger.limits import ChannelLimits, ConsumerLimit, Limits, UnusedQos
from labkit.ledger.roster import MAX_CHANGES
from labkit.ledger.routing import QueueSettings
from labkit.ledger.windows import Window, window_at, window_of
from labkit.live.scenes.consumer_labels import window_label
from labkit.results.explanation.limits import (
    Capacity,
    FullWindow,
    MixedLimits,
    UnusedLimit,
    full_windows,
    unused_limits,
    unusual_capacities,
)
from labkit.results.run_facts.worker_windows import RunWindow, final_window, holdings_of, is_full, run_window

QUEUES = {
    "jobs": QueueSettings(),
    "more": QueueSettings(),
    "quorum": QueueSettings("quorum"),
    "stream": QueueSettings("stream"),
    "single": QueueSettings(single_active=True),
}
AUTOMATIC = ChannelLimits((ConsumerLimit("jobs", 3, automatic=True),))
HOLDS_TWO = "2 Ada to 1, 2 Ada to 2"


@pytest.mark.parametrize(
    ("channels", "window", "label"),
    [
        ([channel(3)], Window(3, 1, 3), "prefetch 3"),
        ([channel(0, 3)], Window(inf, 2), "no prefetch limit"),
        ([channel(1, 1, 1)], Window(3, 3), "can hold 3"),
        ([channel(2), channel(2, queue="more")], Window(4, 2, 2), "prefetch 2"),
        ([channel(2), channel(3, queue="more")], Window(5, 2), "can hold 5"),
        ([channel(2, 2, shared=3)], Window(3, 2, channel_wide=True), "can hold 3"),
        ([channel(2, 2, shared=4)], Window(4, 2), "can hold 4"),
        ([channel(0, shared=20)], Window(20, 1, 20, channel_wide=True), "prefetch 20"),
        ([channel(10, kept=3)], Window(13, 1, kept=3), "can hold 13"),
        ([channel(kept=3), channel(1)], Window(4, 1, kept=3), "can hold 4"),
        ([channel(5, shared=2, surplus=1)], Window(3, 1), "can hold 3"),
        ([channel(5, queue="quorum", shared=2)], Window(5, 1, 5), "prefetch 5"),
        ([channel(2000, queue="quorum")], Window(2000, 1, 2000), "prefetch 2000"),
        ([channel(1, queue="single")], Window(1, 1, 1), "prefetch 1"),
        ([AUTOMATIC], Window(inf, 1), "no prefetch limit"),
    ],
)
def test_a_window_follows_from_the_limits(channels, window, label):
    assert window_of(Limits(0, tuple(channels)), QUEUES) == window
    assert window_label(window).replace(",", "") == label


@pytest.mark.parametrize(
    "channels",
    [
        [],
        [channel(None)],
        [channel(2, shared=None)],
        [channel(2, queue="quorum", shared=None)],
        [channel(2, queue="unknown", shared=1)],
        [channel(2001, queue="quorum")],
        [channel(2, queue="stream")],
        [channel(1, 1, queue="single")],
        [AUTOMATIC, channel(1)],
    ],
)
def test_an_uncertain_window_has_no_number(channels):
    window = window_of(Limits(0, tuple(channels)), QUEUES)
    assert (window.capacity, window.limit, window_label(window)) == (None, 0, "")


def facts_of(ada, script=HOLDS_TWO, **more):
    return run_of([ada], script, [1] * 6, **more).facts


def test_holdings_count_each_unanswered_delivery():
    script = f"{HOLDS_TWO}, 3 Ada ack 1, 3 Ada ack 1, 4 Ada to 3, 5 Ada requeue 2"
    ada = holdings_of(facts_of(program("Ada", channel(2)), script))["Ada"]
    assert (ada.count, ada.peak, ada.last_change) == (1, 2, 5)


@pytest.mark.parametrize(("prefetch", "capacity"), [(1, None), (2, 2), (3, 3)])
def test_a_limit_that_the_deliveries_exceed_is_dropped(prefetch, capacity):
    facts = facts_of(program("Ada", channel(prefetch)))
    assert run_window(facts, "Ada").widest.capacity == capacity
    assert final_window(facts, "Ada").capacity == capacity
    assert window_at(facts.ledger.routing, "Ada", 2, 2).capacity == capacity


@pytest.mark.parametrize(("prefetch", "capacity"), [(0, inf), (1, None), (2, 2), (3, None)])
def test_a_program_in_an_old_run_only_has_a_limit_that_its_deliveries_confirm(prefetch, capacity):
    assert run_window(facts_of(program("Ada", prefetch=prefetch)), "Ada").widest.capacity == capacity


def test_a_prefetch_count_is_no_limit_with_automatic_acknowledgement():
    facts = facts_of(thread("Ada", 1, ack="automatic"))
    assert run_window(facts, "Ada") == RunWindow(Window(inf, 1), is_steady=True)
    assert final_window(facts, "Ada") == Window()


@pytest.mark.parametrize(
    ("changed", "capacity", "is_steady"), [(2.0, 5, True), (2.1, 5, False), (4.0, 5, False), (4.1, 3, True)]
)
def test_only_the_limits_between_the_first_and_the_last_delivery_count(changed, capacity, is_steady):
    facts = facts_of(program("Ada", channel(3), Limits(changed, (channel(5),))), "2 Ada to 1, 4 Ada to 2")
    assert run_window(facts, "Ada") == RunWindow(Window(capacity, 1, capacity), is_steady)
    assert final_window(facts, "Ada").capacity == 5
    assert window_at(facts.ledger.routing, "Ada", 2.05, 1).capacity == (5 if changed == 2 else 3)


def test_a_worker_that_subscribed_after_the_last_delivery_has_its_latest_limits():
    ben = program("Ben", Limits(3.0, (channel(9),)), Limits(4.0, (channel(9, shared=2),)))
    assert run_window(run_of([thread("Ada"), ben], HOLDS_TWO, [1, 1]).facts, "Ben").steady.capacity == 2


def test_limits_that_were_uncertain_for_a_while_give_no_number_for_the_run():
    ada = program("Ada", channel(None), Limits(3.0, (channel(5),)))
    assert run_window(facts_of(ada, "2 Ada to 1, 4 Ada to 2"), "Ada") == RunWindow()


@pytest.mark.parametrize(("cleanup", "capacity"), [(2.9, 2), (3.0, None)])
def test_a_cancellation_only_counts_before_the_cleanup(cleanup, capacity):
    facts = facts_of(program("Ada", channel(2), Limits(3.0, (channel(kept=2),))))
    facts.ledger.cleanup = Cleanup(cleanup, len(facts.ledger))
    assert final_window(facts, "Ada").capacity == capacity


@pytest.mark.parametrize(("changes", "capacity"), [(MAX_CHANGES - 1, 2), (MAX_CHANGES, None)])
def test_a_history_that_may_have_been_cut_gives_no_number(changes, capacity):
    assert run_window(facts_of(program("Ada", *[channel(2)] * changes)), "Ada").widest.capacity == capacity


def test_a_worker_is_full_in_total_or_for_each_waiting_queue():
    facts = facts_of(program("Ada", Limits(0.0, (channel(2), channel(3, queue="more")))))
    assert is_full(facts, "Ada", Counter(jobs=2), {"jobs"})
    assert is_full(facts, "Ada", Counter({None: 5}), {None})
    assert is_full(facts, "Ada", Counter(jobs=2, more=2), {"jobs", "elsewhere"})
    assert not is_full(facts, "Ada", Counter(jobs=1, more=3), {"jobs"})
    assert not is_full(facts, "Ada", Counter(jobs=2, more=2), {None})
    assert not is_full(facts, "Ada", Counter(jobs=2), {"elsewhere"})
    assert not is_full(facts_of(thread("Ada")), "Ada", Counter(jobs=2), {"jobs"})


def test_at_most_two_unusual_windows_are_named():
    workers = [program("Ada", channel(1, 1)), program("Ben", channel(2)), program("Cleo", channel(1, 1))]
    workers += [program("Dev", channel(1, 2)), program("Eve", channel(2, 2))]
    assert unusual_capacities(run_of(workers, HOLDS_TWO, [1, 1]).facts) == [
        Capacity(("Ada", "Cleo"), Window(2, 2)),
        Capacity(("Dev",), Window(3, 2)),
    ]


def stuck(ben, script=""):
    turns = "2 Ada to 1, 2 Ben to 2, 3 Ada ack 1, 3.1 Ada to 3, 4 Ada ack 3, 4.1 Ada to 4, 5 Ada ack 4"
    return list(full_windows(run_of([thread("Ada", 1), ben], f"{turns},{script}", [1] * 5).facts))


def test_a_worker_that_stays_full_explains_who_got_the_later_tasks():
    assert stuck(program("Ben", channel(1))) == [FullWindow(("Ben",), 1, 2, ("Ada",))]
    lowered = program("Ben", channel(2), Limits(3.1, (channel(2, shared=1),)))
    assert stuck(lowered) == [FullWindow(("Ben",), 1, 1, ("Ada",))]


def test_a_worker_with_room_or_no_connection_is_not_stuck_at_its_limit():
    assert stuck(thread("Ben", 2)) == []
    assert stuck(thread("Ben", 0)) == []
    assert stuck(thread("Ben", 1), "6 Ben ack 2") == []
    assert stuck(thread("Ben", 1), "6 Ben ack 2, 6.1 Ben to 5") == []
    assert stuck(thread("Ben", 1), "6 Ben crash 0, 7 Ada again 2") == []
    assert stuck(thread("Ben", 1), "6 Ada to 5") == []


def test_unused_calls_are_those_of_the_last_limits_with_a_consumer():
    late = UnusedQos(4, False, "late")
    history = [Limits(0.0, (channel(2),), (UnusedQos(9, False, "elsewhere"),))]
    history += [Limits(1.0, (channel(2, shared=1),), (late,)), Limits(3.0)]
    workers = [program("Ada", *history), program("Ben", Limits(0.0, (channel(2),), (late,)))]
    assert unused_limits(run_of(workers, HOLDS_TWO, [1, 1], queue_type="quorum").facts) == [
        UnusedLimit(("Ada", "Ben"), 4, False, "late"),
        UnusedLimit(("Ada",), 1, True, "quorum"),
    ]
    many = tuple(replace(late, prefetch=count) for count in range(3, 8))
    assert len(unused_limits(facts_of(program("Ada", Limits(0.0, (channel(2),), many))))) == 3


def test_limits_survive_saving_and_damaged_ones_are_refused():
    limits = Limits(0.5, (channel(2, None, shared=None, kept=1, surplus=2),), (UnusedQos(4, True, "late"),))
    ledger = facts_of(program("Ada", limits)).ledger
    header, *rest = ledger_file.to_lines(ledger)
    assert ledger_file.from_lines([header, *rest]).routing.roster == ledger.routing.roster
    for damage in ("x", [1], [{}], [{"time": 0, "channels": [{"kept": -1}]}], [{"time": 0, "unused": [{}]}]):
        entry = json.loads(header)
        entry["workers"][0]["limits"] = damage
        with pytest.raises(SavedRunError, match="damaged"):
            ledger_file.from_lines([json.dumps(entry), *rest])


BOTH = ("Ada", "Ben")
WORDS = {
    Capacity(BOTH, Window(2, 1, 2), is_everyone=True): (
        "With `prefetch_count=2`, each worker could hold 2 unacknowledged messages"
    ),
    Capacity(BOTH, Window(3, 3), is_everyone=True): (
        "Each worker could hold 3 unacknowledged messages, across 3 consumers"
    ),
    Capacity(BOTH, Window(1, 2, channel_wide=True)): (
        "Ada and Ben could hold 1 unacknowledged message each, under a channel-wide limit"
    ),
    Capacity(BOTH, Window(5, 1, 5), is_steady=False, is_everyone=True): (
        "Each worker could hold at most 5 unacknowledged messages"
    ),
    Capacity(("Ada",), Window(13, 1, kept=3), is_steady=False): (
        "Ada could hold at most 13 unacknowledged messages, including 3 that had been delivered to a consumer before"
        " it was canceled"
    ),
    MixedLimits(("Ada",), ("Ben",)): "A prefetch limit applied to Ada, but not to Ben",
    FullWindow(("Ben",), 1, 13, ("Ada",)): (
        "Ben stayed at his prefetch limit of 1 unacknowledged message, so RabbitMQ delivered the next 13 tasks to Ada"
    ),
    FullWindow(BOTH, 2, 1, ("Cleo",)): (
        "Ada and Ben stayed at their prefetch limit of 2 unacknowledged messages, so RabbitMQ delivered the next task"
        " to Cleo"
    ),
    UnusedLimit(BOTH, 4, False, "late"): (
        "A call with `prefetch_count=4` had no effect for Ada and Ben, because `basic_qos` was called after"
        " `basic_consume`"
    ),
    UnusedLimit(("Ada",), 1, True, "quorum"): (
        "A call with `prefetch_count=1, global_qos=True` had no effect for Ada, because quorum queues don't support a"
        " channel-wide limit"
    ),
}


@pytest.mark.parametrize("finding", WORDS, ids=lambda finding: type(finding).__name__)
def test_the_words(finding):
    assert finding.text() == WORDS[finding]
