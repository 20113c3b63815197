"""A worker with ``crash_in`` crashes in exactly that task, even if its tasks cost nothing."""

import pytest

from labkit import tasks
from labkit.ledger import Kind


@pytest.mark.parametrize("cost", [0, 1])
@pytest.mark.parametrize("crash_in", [1, 3])
def test_a_worker_finishes_only_the_tasks_before_the_one_in_which_it_crashes(lab, crash_in, cost):
    queue = lab.queue("crash")
    workload = tasks.equal(5, cost=cost)
    (worker,) = lab.workers(1, queue, prefetch=1, crash_in=crash_in, loads=False)
    lab.publish(queue, workload)
    lab.wait(lambda: worker.state == "crashed" or lab.ledger.counts().done == 5, "the worker to crash")
    task_ids = [task.id for task in workload]
    assert worker.state == "crashed"
    assert [span.task_id for span in lab.ledger.spans()] == task_ids[:crash_in]
    assert [event.task_id for event in lab.ledger.events({Kind.FINISHED})] == task_ids[: crash_in - 1]
