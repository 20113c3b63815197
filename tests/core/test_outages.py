"""What the lessons claim about a restart and a kill of the broker. The claims and two solutions share one restart."""

import threading
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pika
import pytest
from support.waiting import until
from test_solutions import check

from labkit import brokers, tasks
from labkit.exercises import Mark, lesson_04
from labkit.lab import Lab
from labkit.ledger import Kind, Ledger, Outcome
from labkit.tap import Tap

pytestmark = [pytest.mark.quick, pytest.mark.restarts_broker]

SOLUTIONS = {"keep": lesson_04.keep, "serve": lesson_04.serve}
KINDS = ("transient", "persistent")  # of messages: delivery modes 1 and 2
RESTART_TIMEOUT = 120  # seconds that one check waits for the other


@pytest.fixture(scope="module")
def restarted(broker, shared_lab):
    """The results of the solutions, whose checks wait for each other; two queues, and a tap that saw them filled."""
    if not broker.can_restart:
        yield SimpleNamespace(results={"keep": check("keep", lesson_04.keep)})
        return
    with Tap(shared_lab.parameters("tap"), Ledger()) as tap:
        with brokers.connect(tap.parameters) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            for mode, name in enumerate(KINDS, 1):
                properties = pika.BasicProperties(message_id=name, delivery_mode=mode)
                channel.basic_publish("", shared_lab.queue(name), b"x", properties)
        assert [shared_lab.depth(name)[0] for name in KINDS] == [1, 1]
        assert tap.ledger.outcomes() == dict.fromkeys(KINDS, Outcome.WAITING)
        together = threading.Barrier(
            len(SOLUTIONS), action=lambda: broker.restart(on_progress=lambda text: None)
        )
        with pytest.MonkeyPatch.context() as patch, ThreadPoolExecutor(len(SOLUTIONS)) as pool:
            patch.setattr(Lab, "restart_broker", lambda lab: together.wait(RESTART_TIMEOUT))
            results = dict(zip(SOLUTIONS, pool.map(check, SOLUTIONS, SOLUTIONS.values()), strict=True))
        yield SimpleNamespace(results=results, tap=tap)


def test_a_restart_keeps_persistent_messages_and_loses_the_others_as_a_tap_sees(restarted, shared_lab):
    if not shared_lab.broker.can_restart:
        pytest.skip("Only the lab's own broker may be restarted.")
    assert [shared_lab.depth(name)[0] for name in KINDS] == [0, 1]
    ledger = restarted.tap.ledger
    until(
        lambda: ledger.outcomes() == {"transient": Outcome.UNKNOWN, "persistent": Outcome.WAITING},
        lambda: f"the transient message to be missing: {ledger.outcomes()}",
    )
    with brokers.connect(restarted.tap.parameters) as connection:
        worker = connection.channel()
        worker.basic_ack(worker.basic_get("persistent")[0].delivery_tag)
        until(lambda: ledger.outcome("persistent") is Outcome.DONE, "the acknowledgement")


@pytest.mark.parametrize("name", SOLUTIONS)
def test_the_solution_is_right_after_a_restart(restarted, name):
    if name not in restarted.results:
        pytest.skip("On a broker that isn't the lab's own, this check waits for somebody to restart it.")
    assert restarted.results[name].mark is Mark.RIGHT, restarted.results[name].message


def test_after_the_broker_was_killed_the_workers_reconnect_and_every_confirmed_task_is_done(lab):
    if not lab.broker.can_restart:
        pytest.skip("Only the lab's own broker may be killed.")
    queue = lab.queue("ride")
    workers = lab.workers(2, queue, prefetch=2)
    producer = lab.publish(queue, tasks.equal(60), wait=False, rate=12)
    lab.wait(lambda: producer.published > 15, "the first tasks")
    lab.kill_broker()
    lab.wait(
        lambda: all(worker.state in ("idle", "working") for worker in workers), "the workers to reconnect"
    )
    run = lab.finish()
    assert (run.counts.done, run.counts.lost) == (60, 0)
    assert len(list(run.ledger.events([Kind.DISCONNECTED]))) == 2
    ((down, up),) = run.ledger.downtimes()
    during = [event for event in run.ledger.events([Kind.CONFIRMED]) if down + 0.5 < event.time < up - 0.5]
    assert not during, "nothing is confirmed while the broker is down"
