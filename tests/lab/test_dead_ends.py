"""A task that is dead-lettered to a queue or an exchange that doesn't exist is lost, and the run says why."""

import pika
import pytest
from support.charts.live_frames import Replay, bins
from support.waiting import until

from labkit import live, tasks
from labkit.management.api_objects import Binding, Exchange, Queue
from labkit.management.topology import Topology
from labkit.results.one_run.run import Run

TO_FAILED = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "failed"}
UNREADABLE = tasks.Task("bad-1", b"\xff", content_type="text/plain")


@pytest.mark.parametrize("arguments", [TO_FAILED, {"x-dead-letter-exchange": "failed"}])
def test_a_task_that_a_built_in_worker_rejects_is_lost(lab, arguments, tmp_path):
    lab.workers(1, lab.queue("emails", arguments=arguments), dead_letters=True, loads=False)
    screen = Replay()
    with live.Watch(lab, screen=screen):
        run = lab.run([UNREADABLE], "emails")
    assert bins(screen.last) == {"Lost": ["bad-1"]}
    assert "“failed”" in screen.last["caption"]
    assert (run.counts.lost, run.counts.dead_lettered, run.counts.adds_up) == (1, 0, True)
    assert "“failed”" in run.explain()
    run.save(tmp_path / "run.jsonl")
    assert Run.load(tmp_path / "run.jsonl").explain() == run.explain()


def test_a_task_that_the_worker_moves_to_another_queue_is_safe(lab):
    queue = lab.queue("emails", arguments=TO_FAILED)
    lab.workers(1, queue, on_error="dead-letter", dead_letter_queue=lab.queue("parked"), loads=False)
    run = lab.run([UNREADABLE], queue)
    assert (run.counts.lost, run.counts.dead_lettered, lab.depth("parked")[0]) == (0, 1, 1)


def test_an_expired_task_is_lost(lab):
    queue = lab.queue("expiring", arguments={**TO_FAILED, "x-message-ttl": 0})
    run = lab.run(tasks.equal(3), queue)
    assert (run.counts.lost, run.counts.dead_lettered) == (3, 0)
    assert "“failed”" in run.explain()


@pytest.mark.parametrize("exists", [False, True])
def test_a_tap_asks_the_broker_about_a_queue_that_changed_out_of_its_sight(lab, exists):
    queue = lab.queue("emails", arguments=TO_FAILED)
    if not exists:
        lab.queue("failed")
    with lab.tap() as parameters, pika.BlockingConnection(parameters) as connection:
        lab.publish(queue, tasks.equal(1))
        channel = connection.channel()
        method, _, _ = next(channel.consume(queue))
        if exists:
            lab.queue("failed")
        else:
            with lab.channel() as direct:
                direct.queue_delete("failed")
        channel.basic_reject(method.delivery_tag, requeue=False)
        until(lambda: lab.depth("failed")[0] if exists else lab.ledger.counts().lost, "the task's fate")
        run = lab.finish()
    assert (run.counts.lost, run.counts.dead_lettered) == ((0, 1) if exists else (1, 0))


@pytest.mark.parametrize(
    ("exchange", "settings", "is_dead_end"),
    [
        ("", {}, False),
        ("", {"routing-key": "kept"}, False),
        ("", {"routing-key": "typo"}, True),
        ("", {"routing-key": "typo", "strategy": "at-least-once"}, False),
        ("typo", {}, True),
        ("amq.fanout", {}, True),
        ("direct", {}, False),
        ("direct", {"routing-key": "key"}, False),
        ("direct", {"routing-key": "typo"}, True),
        ("headers", {"routing-key": "typo"}, False),
    ],
)
def test_a_dead_end_is_claimed_only_if_no_message_can_get_through(exchange, settings, is_dead_end):
    arguments = {f"x-dead-letter-{name}": value for name, value in {"exchange": exchange, **settings}.items()}
    topology = Topology(
        [Queue("emails", arguments=arguments), Queue("kept")],
        [Exchange(kind, kind) for kind in ("direct", "headers")],
        [Binding(source=kind, destination="kept", routing_key="key") for kind in ("direct", "headers")],
    )
    assert bool(topology.dead_end("emails")) is is_dead_end
