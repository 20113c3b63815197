"""How fast programs worked, and whether two runs did the same work."""

import pytest
from support.results.simulated_runs import workload

from labkit.ledger import Kind, Ledger
from labkit.ledger.events import RETURNED_AT_ONCE
from labkit.results.run_facts.facts import RunFacts
from labkit.results.run_facts.pace import difference_in_work, durations_of, has_programs, times_as_long

pytestmark = pytest.mark.quick


def worked(*attempts, mode="probed", skipped=()):
    """Return the facts of one attempt after another, each a tuple of worker, cost and seconds."""
    tasks = workload(*(cost for _, cost, _ in attempts))
    events = [(0.0, Kind.CONNECTED, None, worker, mode) for worker in ("Ada", "Ben")]
    events += [(0.0, Kind.PUBLISHED, task.id, None, None) for task in tasks]
    for position, (task, (worker, _, seconds)) in enumerate(zip(tasks, attempts, strict=True)):
        start = 100.0 * position
        note = RETURNED_AT_ONCE if task.id in skipped else None
        events += [
            (start, Kind.DELIVERED, task.id, worker, None, position + 1),
            (start, Kind.STARTED, task.id, worker, None, position + 1),
            (start + seconds, Kind.FINISHED, task.id, worker, note, position + 1),
            (start + seconds, Kind.ACKNOWLEDGED, task.id, worker, None, position + 1),
        ]
    ledger = Ledger.from_events(events)
    ledger.add(tasks)
    return RunFacts(ledger, {})


def test_a_callback_that_returned_immediately_did_no_work():
    facts = worked(("Ada", 1, 2), ("Ada", 1, 0), ("Ben", 1, 3), ("Ben", 2, 5), skipped={"t-2"})
    assert has_programs(facts)
    assert facts.only_skipped == {"t-2"}
    assert facts.times_processed == {"t-1": 1, "t-3": 1, "t-4": 1}
    assert durations_of(facts) == {1: {"Ada": [2], "Ben": [3]}, 2: {"Ben": [5]}}


@pytest.mark.parametrize(
    ("attempts", "factor"),
    [
        ([("Ada", 1, 6), ("Ben", 1, 2), ("Ada", 2, 10), ("Ben", 2, 2), ("Ada", 3, 50)], 4),
        ([("Ada", 1, 6), ("Ben", 2, 2)], 0),
        ([("Ada", 1, 0.1), ("Ben", 1, 0.02)], 0),
        ([("Ben", 1, 0.01), ("Ada", 1, 0.11)], 11),
        ([("Ben", 1, 0.009), ("Ada", 1, 0.11)], 0),
    ],
)
def test_only_tasks_of_the_same_cost_that_outlast_the_noise_show_a_workers_speed(attempts, factor):
    assert times_as_long(worked(*attempts), "Ada", "Ben") == pytest.approx(factor)


@pytest.mark.parametrize(
    ("before", "after", "differ"),
    [(2, 2.25, False), (2, 2.32, True), (2.32, 2, True), (0.1, 0.14, False), (0.1, 0.16, True)],
)
def test_the_same_task_may_take_a_little_longer_in_another_run(before, after, differ):
    assert bool(difference_in_work(worked(("Ada", 1, before)), worked(("Ben", 1, after)))) is differ


def test_the_pace_of_the_labs_own_workers_is_compared_only_with_a_programs():
    threads = [worked(("Ada", 1, seconds), mode="manual") for seconds in (1, 5)]
    assert difference_in_work(*threads) == ""
    assert difference_in_work(threads[0], worked(("Ada", 1, 5)))


@pytest.mark.parametrize(
    ("attempts", "clause"),
    [
        ([("Ada", 1, 1)], "the first had 2 tasks and the second had 1"),
        ([("Ada", 1, 1), ("Ada", 3, 2)], "their tasks had different lengths"),
        ([("Ada", 2, 4), ("Ben", 1, 3)], "the same task took 2.0 s in the first and 4.0 s in the second"),
    ],
)
def test_the_difference_between_two_runs_is_named(attempts, clause):
    assert difference_in_work(worked(("Ada", 1, 1), ("Ada", 2, 2)), worked(*attempts)) == clause
