"""Workers that acknowledge before they work are detected; those that are quick or have a light task are not."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from support.results.tapped_runs import ledger

from labkit import tasks
from labkit.results.ranking.unseen_work import all_ack_early

pytestmark = pytest.mark.quick


def run(*deliveries, mode="foreign 1"):
    """Return a ledger of one worker with these deliveries: (delivered, acknowledged), in seconds."""
    events = [(0, "a", "on", mode)]
    for number, (delivered, acknowledged) in enumerate(deliveries, 1):
        events += [(delivered, "a", "to", number), (acknowledged, "a", "ack", number)]
    return ledger(*events, published=len(deliveries))


@pytest.mark.parametrize(
    ("deliveries", "seconds"),
    [
        ([(0, 0.002), (1, 1.002), (2, 2.002)], 0.002),  # one by one
        ([(0, 0.002), (0.003, 0.3), (0.301, 0.6)], 0.002),  # the next one waits for the work at the first
        ([(0, 0.08), (0.081, 1), (1.001, 2)], 0.08),  # the same on a busy machine
    ],
)
def test_a_worker_that_acknowledges_before_it_works_is_detected(deliveries, seconds):
    assert run(*deliveries).early_acks() == {"a": pytest.approx(seconds)}


@pytest.mark.parametrize(
    "deliveries", [[(0, 0.3), (0.301, 0.6), (0.601, 0.9)], [(0, 0.2), (1, 1.2)], [(0, 0.08), (0.081, 0.16)]]
)
def test_a_worker_that_works_first_does_not_acknowledge_early(deliveries):
    assert run(*deliveries).early_acks() == {}


def test_a_worker_of_the_lab_with_light_tasks_does_not_acknowledge_early():
    assert run((0, 0.002), (1, 1.002), mode="foreign 1 declared").early_acks() == {}


def test_a_light_task_before_heavy_ones_proves_nothing():
    found = run((0, 0.002), (0.003, 0.3), (0.301, 0.6))
    found.add(
        [tasks.Task("message#1", b"", 0), tasks.Task("message#2", b"", 3), tasks.Task("message#3", b"", 3)]
    )
    assert found.early_acks() == {}


def test_a_few_long_tasks_of_unknown_cost_prove_nothing():
    assert run((0, 0.03), (0.03, 0.06), (0.06, 0.09), (0.09, 5)).early_acks() == {}


def test_a_short_task_of_unknown_cost_proves_nothing_if_it_takes_over_100_ms():
    assert run((0, 0.11), (0.11, 5), (5, 10)).early_acks() == {}


def worked(costs, seconds, *, acks_first=False, round_trip=0.002, prefetch=1, slots=1, interval=0.0):
    """Return the suspects, and whether a comparison agrees, for a worker whose tasks take these ``seconds``."""
    free_at = [0.0] * slots
    deliveries = []
    for number, duration in enumerate(seconds):
        acks = sorted(ack for _, ack in deliveries)
        delivered = max(number * interval, acks[number - prefetch] if number >= prefetch else 0)
        slot = free_at.index(min(free_at))
        started = max(delivered + round_trip, free_at[slot])
        free_at[slot] = started + duration
        deliveries.append((delivered, started if acks_first else free_at[slot]))
    record = run(*deliveries, mode="foreign")
    workload = [tasks.Task(f"message#{number}", b"", cost) for number, cost in enumerate(costs, 1)]
    record.add(workload)
    return record.early_acks(), all_ack_early(record.spans(), workload)


def test_a_fast_worker_that_takes_longer_for_heavier_tasks_does_not_acknowledge_early():
    assert worked([1, 3, 4], [0.001, 0.003, 0.004]) == ({}, False)


def test_a_worker_that_ignores_the_cost_of_a_heavy_first_task_does_not_acknowledge_early():
    assert worked([20, 1, 1], [0.2, 0.2, 0.2]) == ({}, False)


def test_many_threads_do_not_make_the_acks_instant():
    assert worked([1] * 100, [0.5] * 100, prefetch=100, slots=100) == ({}, False)


def test_a_worker_that_is_still_busy_when_the_next_task_arrives_is_detected():
    assert worked([5, 5], [2, 2], acks_first=True, interval=1) == ({"a": pytest.approx(0.002)}, True)


SEEDED = settings(max_examples=100, derandomize=True, deadline=None)
COSTS = st.lists(st.integers(1, 20), min_size=2, max_size=12)
PREFETCH = st.sampled_from([1, 3, 100])
ROUND_TRIP = st.floats(0.0002, 0.019)


@SEEDED
@given(COSTS, st.floats(0.021, 2), st.booleans(), ROUND_TRIP, PREFETCH, st.integers(1, 4), st.floats(0, 3))
def test_a_worker_that_works_first_for_over_20_ms_is_never_suspected(
    costs, dot, ignores_costs, round_trip, prefetch, slots, interval
):
    seconds = [dot if ignores_costs else dot * cost for cost in costs]
    answer = worked(costs, seconds, round_trip=round_trip, prefetch=prefetch, slots=slots, interval=interval)
    assert answer == ({}, False)


@SEEDED
@given(st.integers(2, 12), st.floats(0.071, 2), ROUND_TRIP, PREFETCH)
def test_a_worker_that_acknowledges_first_is_suspected_with_its_round_trip(count, dot, round_trip, prefetch):
    answer = worked([1] * count, [dot] * count, acks_first=True, round_trip=round_trip, prefetch=prefetch)
    assert answer == ({"a": pytest.approx(round_trip)}, True)
