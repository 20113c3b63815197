"""The waiting times of a run's tasks, in exact numbers."""

import pytest
from support.simulated_runs import simulated, workload
from support.waits import LATE_WORKER, REDELIVERY, recorded

from labkit.results.task_measures import Waits


def waits_of(run):
    return run.facts.times.waits()


@pytest.mark.parametrize(
    ("count", "median", "p95"), [(1, 0, 0), (20, 9.5, 18), (21, 10, 19), (100, 49.5, 94)]
)
def test_the_95th_percentile_is_the_wait_at_the_nearest_rank(count, median, p95):
    run = simulated("one worker", workload(*[1.0] * count), 1).run
    assert waits_of(run) == Waits(median, p95, count)


def test_a_redelivered_task_waits_until_its_first_attempt():
    run = recorded(REDELIVERY)
    assert [span.started for span in run.ledger.spans()] == [2.0, 7.0]
    assert waits_of(run) == Waits(2.0, 2.0, 1)


def test_a_backlog_starts_waiting_when_the_first_worker_connects():
    assert waits_of(recorded(LATE_WORKER)) == Waits(1.5, 2.5, 2)
