"""``finish`` waits for every message and no longer, and leaves the rest in their queues untouched."""

import pytest
from support.storms.witnesses import messages_in
from support.waiting import until

from labkit import tasks
from labkit.clients.producer import Route
from labkit.ledger import Kind, Outcome

SECONDS_PER_DOT = 0.01


@pytest.mark.parametrize(("type", "arguments"), [("classic", {}), ("quorum", {"x-delivery-limit": 0})])
def test_the_survivors_of_a_length_limit_are_named_and_untouched(lab, type, arguments):
    queue = lab.queue(type, type=type, arguments={"x-max-length": 5, **arguments})
    run = lab.run(tasks.equal(8, 1), queue)
    assert (run.counts.lost, run.counts.waiting, run.facts.unidentified) == (3, 5, 0)
    assert messages_in(lab.amqp_url, queue) == [
        (task, False) for task in run.ledger.task_ids(Outcome.WAITING)
    ]


def test_the_run_says_so_if_it_knows_only_how_many_survived(lab):
    queue = lab.queue("priorities", arguments={"x-max-length": 2, "x-max-priority": 5})
    workload = tasks.equal(3, 1)
    run = lab.run(workload, queue, routes={workload[1].id: Route(queue, priority=5)})
    assert (run.counts.lost, run.counts.waiting, run.facts.unidentified) == (1, 2, 1)
    assert "can't tell which" in run.summary() and "can't tell which" in run.explain()
    assert "task 1" not in run.explain().lower()


def test_a_restart_shows_which_messages_and_queues_survived(lab):
    if not lab.broker.can_restart:
        pytest.skip("This broker isn't the lab's to restart.")
    durable = lab.queue("durable")
    lab.run(tasks.equal(3, 1), durable)
    fragile = lab.queue("fragile", durable=False)
    (worker,) = lab.workers(1, fragile, prefetch=1, loads=False)
    worker.pause()
    lab.publish(fragile, tasks.equal(10, 1))
    for number, task in enumerate(tasks.equal(4, 1)):
        lab.publish(durable, [task], persistent=number % 2 == 0)
    assert lab.restart_broker() > 0
    worker.resume()
    run = lab.finish()
    assert (run.counts.lost, run.counts.waiting, run.facts.unidentified) == (12, 2, 0)
    assert [task for task, _ in messages_in(lab.amqp_url, durable)][3:] == run.ledger.task_ids(
        Outcome.WAITING
    )


@pytest.mark.parametrize("poll_interval", [None, 0.05])
def test_a_worker_whose_queue_is_gone_is_not_waited_for(lab, poll_interval):
    queues = [lab.queue("deleted"), lab.queue("kept")]
    (worker,) = lab.workers(1, queues, poll_interval=poll_interval, loads=False)
    lab.delete(queues[0])
    until(lambda: worker.state == "reconnecting", "the worker to notice")
    run = lab.run(tasks.equal(2, 1), queues[1])
    assert run.counts.waiting == 2
    assert len(list(run.ledger.events({Kind.DISCONNECTED}))) == 1


@pytest.mark.parametrize("in_one_run", [True, False])
def test_every_message_of_a_repeated_workload_is_processed(lab, in_one_run):
    queue = lab.queue("twice")
    workload = tasks.equal(6, 1)
    lab.publish(queue, workload)
    if not in_one_run:
        lab.begin()
    lab.publish(queue, workload)
    # With the latency, the worker is idle between any two messages.
    lab.workers(1, queue, prefetch=1, latency=0.02, loads=False)
    assert lab.finish().counts.done_twice == 6
    assert lab.depth(queue)[0] == 0


def test_a_tap_does_not_turn_leftover_copies_into_new_tasks(lab):
    queue = lab.queue("leftovers")
    workload = tasks.equal(3, 1)
    lab.publish(queue, workload)
    lab.run(workload, queue)
    lab.tap()
    lab.workers(1, queue, loads=False)
    counts = lab.finish().counts
    assert (counts.total, counts.done_twice) == (3, 3)


def test_a_task_is_not_lost_while_a_copy_of_it_is_waiting(lab):
    queue = lab.queue("copy")
    workload = tasks.equal(1, 1)
    lab.publish(queue, workload)
    lab.publish(lab.queue("spare"), workload)
    lab.workers(1, queue, ack="automatic", crash_in=1, loads=False)
    until(lambda: lab.ledger.counts().lost, "the first copy to be lost")
    counts = lab.finish().counts
    assert (counts.lost, counts.waiting, counts.adds_up) == (0, 1, True)


def test_tasks_that_expire_into_a_dead_letter_queue_are_not_waiting(lab):
    expired = lab.queue("expired")
    arguments = {"x-message-ttl": 0, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": expired}
    counts = lab.run(tasks.equal(3, 1), lab.queue("expiring", arguments=arguments)).counts
    assert (counts.dead_lettered, lab.depth(expired)[0], counts.adds_up) == (3, 3, True)
