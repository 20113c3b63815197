"""The numbers, sentences and charts of runs whose workers have several slots."""

from itertools import combinations

import pytest
from matplotlib.collections import PolyCollection
from support.results.simulated_runs import scripted, workload

from labkit import Run, charts
from labkit.ledger import Kind
from labkit.ledger.routing import Subscription
from labkit.results.comparisons.comparison import Comparison
from labkit.results.explanation.leftovers import HeldBack
from labkit.results.explanation.sentences import findings
from labkit.results.run_facts import worker_activity

UNEVEN = workload(*[4.0, 1.0] * 4)


def pooled(name, tasks, attempts, slots, events=(), **about):
    speeds = dict.fromkeys(slots, 1.0)
    return scripted(name, tasks, attempts, events, slots=slots, speeds=speeds, seconds_per_dot=1.0, **about)


def hoarding():
    """Ada prefetches all four long tasks for her two slots."""
    attempts = [(1, "Ada", 0, 0, 4), (3, "Ada", 0, 0, 4), (5, "Ada", 0, 4, 8), (7, "Ada", 0, 4, 8)]
    attempts += [(2, "Ben", 0, 0, 1), (4, "Ben", 0, 0, 1), (6, "Ben", 0, 1, 2), (8, "Ben", 0, 1, 2)]
    return pooled("hoarding", UNEVEN, attempts, {"Ada": 2, "Ben": 2})


def in_rounds(name, slots, *, used=None, fetch=0.0):
    """Ada processes eight tasks of one second, ``used`` at a time, and each needs ``fetch`` seconds to arrive."""
    starts = [number // (used or slots) * (1 + fetch) + fetch for number in range(8)]
    attempts = [(number, "Ada", start, start, start + 1) for number, start in enumerate(starts, 1)]
    return pooled(name, workload(*[1.0] * 8), attempts, {"Ada": slots})


def test_busy_shares_and_the_ideal_count_slots():
    result = hoarding()
    assert result.facts.busy_seconds == {"Ada": 16, "Ben": 4}
    assert result.facts.busy_shares == {"Ada": 1, "Ben": 0.25}
    assert (result.slots, result.greedy, result.bound) == (4, 6, 5)


def test_a_pool_and_a_single_worker_that_are_always_busy_are_evenly_loaded():
    attempts = [(1, "Ada", 0, 0, 1), (2, "Ada", 0, 0, 1), (3, "Ada", 0, 0, 1), (4, "Ben", 0, 0, 1)]
    result = pooled("mixed", workload(1, 1, 1, 1), attempts, {"Ada": 3, "Ben": 1})
    assert (result.spread, result.bound) == (1, 1)


def test_the_busy_time_of_a_foreign_pool_is_added_up_over_its_slots():
    acked = [Kind.ACKNOWLEDGED]
    attempts = [(1, "Ada", 0, None, 4, acked), (2, "Ada", 0, None, 2, acked)]
    result = pooled("process", workload(4, 2), attempts, {"Ada": 4}, modes={"Ada": "foreign 4 declared"})
    assert result.facts.busy_shares == {"Ada": 6 / 16}


def test_a_bare_ledger_knows_the_slots_from_its_subscriptions():
    ledger = hoarding().run.ledger
    ledger.routing.roster.amend("Ben", subscription=Subscription("tasks", 8, concurrency=2))
    assert Run("bare", ledger).facts.busy_shares["Ben"] == 0.25


def test_a_worker_with_one_free_slot_of_two_had_room():
    attempts = [(1, "Ada", 0, 0, 4), (2, "Ada", 0, 0, 4), (3, "Ben", 0, 0, 4), (4, "Ada", 0, 4, 8)]
    result = pooled("half", workload(4, 4, 4, 4), attempts, {"Ada": 2, "Ben": 2})
    assert worker_activity.task_wait(result.facts, "t-4").idle_workers == ["Ben"]


def test_a_slot_that_the_prefetch_leaves_unused_is_not_overhead():
    """Each queue has a prefetch of 1, so task 3 has to wait for task 2, although the first slot is free."""
    attempts = [(1, "Ada", 0, 0, 1), (2, "Ada", 0, 0, 5.25), (3, "Ada", 5.5, 5.5, 6.5)]
    facts = pooled("two queues", workload(1, 5, 1), attempts, {"Ada": 2}).facts
    assert facts.times_without_overhead.total == 6
    assert worker_activity.fetch_times(facts, "Ada") == [0, 0, 0.25]


def test_the_explanation_gives_busy_times_per_slot_and_counts_interrupted_tasks():
    assert "Ada was busy for 8.0 s per slot and Ben for only 2.0 s" in hoarding().run.explain()
    attempts = [(1, "Ada", 0, 0, 2, []), (2, "Ada", 0, 0, 2, []), (3, "Ada", 0, 0, 1)]
    crashed = pooled("crash", workload(4, 4, 1), attempts, {"Ada": 3}, [(2, Kind.CRASHED, None, "Ada")])
    assert "while she was processing 2 tasks" in crashed.run.explain()


@pytest.mark.parametrize("as_comparison", [False, True])
def test_no_bar_of_a_timeline_covers_another(as_comparison):
    result = in_rounds("pool", 8)
    chart = charts.timeline(Comparison((result,)) if as_comparison else result.run)
    collections = [drawn for panel in chart.axes for drawn in panel.collections]
    bars = [
        path.get_extents()
        for drawn in collections
        if type(drawn) is PolyCollection and drawn.get_label() != "running"
        for path in drawn.get_paths()
    ]
    assert len(bars) == 8
    assert all(min(a.y1, b.y1) - max(a.y0, b.y0) < 1e-9 for a, b in combinations(bars, 2))
    assert "8 tasks in 8 slots, which were busy 100% of the time" in chart.sentence


@pytest.mark.parametrize(("waiting_in", "is_full"), [("bulk", True), ("urgent", False)])
def test_a_backlog_is_put_down_to_the_prefetch_limit_of_its_own_queue(waiting_in, is_full):
    ledger = scripted("held", workload(1, 1), [(1, "Ada", 0, 0, 1, [Kind.FINISHED])]).run.ledger
    ledger.routing.roster.amend(
        "Ada", subscription=Subscription.of_consumers(["bulk", "urgent"], [1, 10], [None, None])
    )
    ledger.routing.add_tasks({"t-1": "bulk", "t-2": waiting_in}, True, {})
    assert (HeldBack(1, ("Ada",)) in findings(Run("held", ledger).facts)) == is_full
