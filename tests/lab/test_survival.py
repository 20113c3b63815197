"""What survives when the broker is restarted or killed. All tests share one graceful restart and one kill."""

from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pika
import pytest
from pika.exceptions import AMQPConnectionError
from support.waiting import until

from labkit import tasks
from labkit.brokers.remote_broker import RemoteBroker
from labkit.errors import QueueMissingError
from labkit.lab import Lab
from labkit.lab.survival import (
    CONFIRMED,
    EARLIER,
    KILL,
    KILLED,
    LAST,
    MESSAGES,
    QUEUES,
    RESTART,
    Survival,
    fetch,
    interrupt,
)
from labkit.ledger import Kind
from labkit.results.one_run.survival_result import SurvivalResult


@pytest.fixture(scope="module")
def restarted(broker):
    """A lab on a broker that it does not own, and that is restarted while workers do tasks."""
    theirs = RemoteBroker(broker.amqp_url, broker.management_url)
    said = []
    with Lab(
        "test-restart", broker=theirs, seconds_per_dot=0.03, progress=False, on_progress=said.append
    ) as lab:
        survival = Survival(lab, count=20, shared=True)
        queue = lab.queue("ride")
        lab.workers(3, queue, prefetch=1)
        producer = lab.publish(queue, tasks.equal(5000, 4), rate=20, wait=False)
        lab.wait(lambda: lab.ledger.counts().done >= 6, "the first tasks")

        def restart_when_asked():  # by its owner, as soon as the lab waits for it
            until(lambda: any("Waiting" in line for line in said), "the lab to ask for a restart")
            broker.restart(on_progress=said.append)

        with ThreadPoolExecutor() as pool:
            restarting = pool.submit(restart_when_asked)
            matrix = survival.restart()
            restarting.result()
        before = producer.published
        lab.wait(lambda: producer.published >= before + 6, "the producer to come back", 60)
        producer.stop()
        run = lab.finish(timeout=60)
        yield SimpleNamespace(lab=lab, run=run, matrix=matrix, said=said, survival=survival)


@pytest.fixture(scope="module")
def killed(broker, restarted):
    """What queues of every kind kept after a SIGKILL to the lab's own broker."""
    with Lab("test-kill", broker=broker, progress=False, on_progress=lambda text: None) as lab:
        return Survival(lab, count=20).kill()


def expected(survival):
    wanted = {(queue, message): "queue lost" for queue in QUEUES for message in MESSAGES}
    wanted |= {(queue, message): "refused" for queue in survival.refused for message in MESSAGES}
    wanted |= {("quorum", message): "kept" for message in MESSAGES}
    return wanted | {
        ("durable classic", "transient"): "messages lost",
        ("durable classic", "persistent"): "kept",
    }


def test_a_restart_keeps_quorum_queues_and_persistent_messages_in_durable_queues(restarted):
    assert restarted.matrix.outcomes == expected(restarted.survival)
    assert not restarted.matrix.recorded


def test_a_kill_keeps_confirmed_messages(killed):
    assert [killed[queue, CONFIRMED].kept for queue in KILLED] == [20, 20]
    assert killed["durable classic", CONFIRMED].redelivered == 20


def test_a_kill_may_lose_any_number_of_unconfirmed_messages(killed):
    for queue in KILLED:
        assert killed[queue, EARLIER].sent == 20
        assert killed[queue, LAST].sent >= 20  # it published until the broker was down
    assert all(0 <= result.kept <= result.sent for result in killed.values())


def test_a_broker_that_the_lab_does_not_own_is_not_restarted_and_gives_recorded_results(broker, capsys):
    theirs = RemoteBroker(broker.amqp_url, broker.management_url)
    with Lab("test-theirs", broker=theirs, progress=False) as lab:
        started = broker.uptime()
        survival = Survival(lab, count=1)
        restarted, killed = survival.restart(), survival.kill()
        assert broker.uptime() >= started
    assert restarted.recorded
    assert killed.recorded
    assert capsys.readouterr().out.count("was recorded on RabbitMQ") == 2


def test_connections_are_cut_instead_of_restarting_a_broker_that_the_lab_does_not_own(broker):
    theirs = RemoteBroker(broker.amqp_url, broker.management_url)
    with Lab("test-cut", broker=theirs, progress=False) as lab, lab.tap() as parameters:
        connection = pika.BlockingConnection(parameters)
        interrupt(lab)
        assert [fault.connections for fault in lab.taps[-1].struck] == [1]
        with pytest.raises(AMQPConnectionError):
            connection.channel()


def test_the_recorded_results_agree_with_the_measured_ones(restarted, killed):
    assert RESTART.keys() == restarted.matrix.keys()
    assert KILL.keys() == killed.keys()
    refused = restarted.survival.refused
    for cell, result in restarted.matrix.items():
        assert cell[0] in refused or result.outcome == RESTART[cell].outcome


def test_the_ledger_records_when_the_broker_was_down(restarted):
    [(down, up)] = restarted.run.ledger.downtimes()
    assert up - down > 0.5
    assert any("doesn't control this broker" in line for line in restarted.said)


def test_every_worker_reconnects_after_the_broker_has_restarted(restarted):
    [(down, up)] = restarted.run.ledger.downtimes()
    connected = [e.time for e in restarted.run.ledger.events({Kind.CONNECTED})]
    assert len([time for time in connected if time > down]) == 3


def test_no_task_is_lost_while_the_broker_restarts(restarted):
    counts = restarted.run.counts
    assert counts.done == counts.published
    assert counts.lost == counts.waiting == counts.in_flight == 0
    assert restarted.lab.depth(restarted.lab.name("ride"))[0] == 0


def test_tasks_that_were_done_twice_were_redelivered_or_republished(restarted):
    ledger = restarted.run.ledger
    again = {event.task_id for event in ledger.events({Kind.REDELIVERED})}
    published = [event.task_id for event in ledger.events({Kind.PUBLISHED})]
    again |= {task_id for task_id in published if published.count(task_id) > 1}
    assert set(ledger.done_twice()) <= again


def test_a_reconnected_producer_keeps_its_rate(restarted):
    ledger = restarted.run.ledger
    [(_, up)] = ledger.downtimes()
    times = [event.time for event in ledger.events({Kind.PUBLISHED}) if event.time > up]
    # Six tasks at 20 a second. It must not publish at once what was due meanwhile; the first may be late.
    assert times[5] - times[0] > 2 / 20


def test_fetching_from_a_missing_queue_returns_none(restarted):
    assert fetch(restarted.lab, restarted.lab.name("nowhere")) is None
    with pytest.raises(QueueMissingError):
        restarted.lab.depth(restarted.lab.name("nowhere"))


def test_a_new_experiment_begins_with_an_empty_ledger_and_keeps_the_queues(restarted):
    lab = restarted.lab
    queue = lab.queue("begin")
    lab.publish(queue, tasks.equal(3))
    lab.begin()
    assert lab.ledger.counts().published == 0
    assert lab.depth(queue)[0] == 3


def test_a_lesson_can_start_again_after_its_broker_was_killed(broker):
    quiet = {"broker": broker, "progress": False, "on_progress": lambda text: None}
    left = Lab("test-left", **quiet)
    queue = left.queue("left", type="quorum")
    left.workers(2, queue)
    left.publish(queue, tasks.equal(500, 50), rate=100, wait=False)
    broker.kill(on_progress=lambda text: None)
    assert not broker.running()
    with Lab("test-left", **quiet) as lab:  # starts the broker
        assert not any(worker.is_alive() for worker in left.active)
        lab.wait(lambda: not lab.management.queues(lab.name("left")), "the queue of before to go", 60)
        queue = lab.queue("left")
        lab.workers(1, queue)
        assert lab.run(tasks.equal(3), queue).counts.done == 3


@pytest.mark.parametrize(
    ("result", "outcome"),
    [
        (SurvivalResult(100, 100), "kept"),
        (SurvivalResult(100, 0), "messages lost"),
        (SurvivalResult(100, 37), "some lost"),
        (SurvivalResult(100, None), "queue lost"),
        (SurvivalResult(0, 0, refused=True), "refused"),
    ],
)
def test_the_outcome_of_a_survival_result_in_words(result, outcome):
    assert result.outcome == outcome
