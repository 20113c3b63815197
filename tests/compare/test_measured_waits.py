"""The waiting times in a strategy's result, in exact numbers."""

import pytest
from support.simulated_runs import simulated, workload
from support.waits import LATE_WORKER, REDELIVERY, recorded

from labkit.compare import Strategy, measure


def measured(run):
    published = [run.ledger.task(task_id) for task_id in run.ledger.task_ids()]
    return measure(run, Strategy(), published, len(run.workers), 1.0)


@pytest.mark.parametrize(
    ("count", "median", "p95"), [(1, 0, 0), (20, 9.5, 18), (21, 10, 19), (100, 49.5, 94)]
)
def test_the_95th_percentile_is_the_wait_at_the_nearest_rank(count, median, p95):
    result = measured(simulated("one worker", workload(*[1.0] * count), 1).run)
    assert (result.waiting_median, result.waiting_95, result.makespan) == (median, p95, count)


def test_a_redelivered_task_waits_until_its_first_attempt():
    result = measured(recorded(REDELIVERY))
    assert (result.waiting_median, result.waiting_95, result.makespan) == (2.0, 2.0, 8.0)
    assert result.redelivered == 1


def test_a_backlog_starts_waiting_when_the_first_worker_connects():
    result = measured(recorded(LATE_WORKER))
    assert (result.waiting_median, result.waiting_95, result.makespan) == (1.5, 2.5, 3.5)
