"""What the first lessons claim about RabbitMQ, shown on a real broker."""

import pytest

from labkit import tasks
from labkit.ledger import Kind

pytestmark = pytest.mark.quick


@pytest.mark.parametrize("ack", ["manual", "automatic"])
def test_round_robin_gives_each_worker_every_third_task_and_the_broker_counts_the_same(lab, ack):
    queue = lab.queue("turns")
    workers = lab.workers(3, queue, ack=ack)
    workload = tasks.equal(12)
    run = lab.run(workload, queue)
    assert run.counts.done == 12
    for number, worker in enumerate(workers):
        assert run.ledger.delivered_to(worker.name) == [task.id for task in workload[number::3]]
    assert {name: load.delivered for name, load in run.loads.final.items()} == {w.name: 4 for w in workers}
    assert run.loads.reconcile(run.ledger).agrees


def test_a_crash_with_auto_ack_loses_exactly_what_the_worker_had(lab):
    queue = lab.queue("lost")
    lab.workers(1, queue, ack="automatic", crash_in=2)
    lab.workers(1, queue, ack="automatic")
    workload = tasks.equal(12, 10)
    run = lab.run(workload, queue)
    assert run.ledger.lost() == [task.id for task in workload[2::2]]
    assert lab.depth(queue) == (0, 0)
    assert run.counts.adds_up, run
    assert (run.counts.total, run.ledger.depths.ready) == (12, {queue: 0})


def test_with_manual_acks_the_tasks_of_a_crashed_worker_are_redelivered_to_the_others(lab):
    queue = lab.queue("kept")
    (first,) = lab.workers(1, queue, crash_in=2)
    lab.workers(1, queue)
    workload = tasks.equal(12, 10)
    run = lab.run(workload, queue)
    assert (run.counts.done, run.counts.lost) == (12, 0)
    again = [event.task_id for event in run.ledger.events([Kind.REDELIVERED])]
    assert sorted(again) == sorted(task.id for task in workload[2::2])
    assert [span.how for span in run.ledger.spans() if span.worker == first.name] == ["finished", "crashed"]


def test_fair_dispatch_gives_the_faster_worker_more_tasks(lab):
    queue = lab.queue("fast-and-slow")
    fast, slow = lab.workers(2, queue, prefetch=1, speed=[6, 1e-6])
    lab.publish(queue, tasks.equal(14))
    lab.wait(lambda: len(lab.ledger.finished_by(fast.name)) == 13, "the fast worker to do all other tasks")
    slow.speed = 6
    run = lab.finish()
    assert [len(run.ledger.finished_by(worker.name)) for worker in (fast, slow)] == [13, 1]
