"""On a real broker, the record holds what an explanation needs: the lab's own actions and the queue's settings."""

import pika
from support.waiting import until

from labkit import Run, tasks
from labkit.ledger.lab_actions import Action
from labkit.ledger.routing import QueueSettings
from labkit.results.explanation.departures import departures_of, rejections_of

ENDLESS = 50_000  # dots


def actions(run):
    return [(action.what, action.client) for action in run.ledger.actions]


def departures(run):
    return [(left.worker, left.action, len(left.held)) for left in run.facts.once(departures_of)]


def test_a_kill_is_the_labs_doing_and_the_cleanup_is_not_part_of_the_run(lab, tmp_path):
    queue = lab.queue("explained")
    with lab.tap():
        (ben,) = lab.processes(1, queue, names=["Ben"], prefetch=2, loads=False)
        lab.publish(queue, tasks.equal(3, cost=ENDLESS))
        until(lambda: lab.ledger.counts().in_flight == 2, "Ben holds two tasks")
        ben.kill()
        lab.workers(1, queue, names=["Ada"], seconds_per_dot=1e-7, loads=False)
        run = lab.finish()
    assert actions(run) == [(Action.KILL, "Ben")]
    assert departures(run) == [("Ben", Action.KILL, 2)]
    assert run.explain().startswith("Ben was killed") and "tasks 1 and 2 to Ada" in run.explain()
    assert Run.load(run.save(tmp_path / "run.jsonl")).explain() == run.explain()


def test_a_dropped_ack_is_named_only_once_it_has_been_dropped(lab):
    queue = lab.queue("explained")
    tap = lab.tap()
    with tap:
        lab.processes(1, queue, names=["Ben"], loads=False)
        tap.swallow_ack("Ben")
        assert lab.ledger.actions == ()
        run = lab.run(tasks.equal(1, cost=1), queue)
    assert departures(run) == [("Ben", Action.DROP_ACK, 1)]
    assert run.explain().startswith("The lab dropped an ack from Ben and then cut his connection")


def test_closing_a_channel_is_not_a_rejection(lab):
    queue = lab.queue("explained")
    lab.publish(queue, tasks.equal(1))
    with lab.tap() as parameters:
        with pika.BlockingConnection(parameters) as connection:
            channel = connection.channel()
            messages = channel.consume(queue)
            channel.basic_reject(next(messages)[0].delivery_tag, requeue=True)
            next(messages)
        run = lab.finish()
    assert run.facts.redelivered == len(rejections_of(run.facts)) == 1


def test_the_settings_of_a_queue_are_recorded_whoever_declares_it(lab):
    ours = lab.queue("ours", type="quorum", arguments={"x-delivery-limit": 2})
    theirs = lab.name("theirs")
    with lab.tap() as parameters, pika.BlockingConnection(parameters) as connection:
        connection.channel().queue_declare(theirs, durable=True, arguments={"x-max-length": 5})
    assert lab.ledger.routing.queues == {
        ours: QueueSettings("quorum", delivery_limit=2),
        theirs: QueueSettings(drops_by="max-length"),
    }
