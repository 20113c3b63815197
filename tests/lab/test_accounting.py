"""Every task of the workload is accounted for, and ``adds_up`` is false when the record is not the whole story."""

from dataclasses import replace

import psutil
import pytest
from support.waiting import until

from labkit import charts, live, tasks
from labkit.clients.worker import Worker
from labkit.compare import Strategy, measure
from labkit.errors import BrokerDownError, WaitTimeoutError
from labkit.experiments import final_depths
from labkit.ledger import Kind, Outcome
from labkit.results import tables
from labkit.results.comparisons.comparison import Comparison
from labkit.results.one_run.run import Run


def saved_and_loaded(run, folder):
    return Run.load(run.save(folder / "run.jsonl"))


def stalled_producer(lab, queue):
    """Return a producer of 50 tasks that has published 7, and would wait an hour before the next one."""
    workload = tasks.equal(50, 0)
    workload[7] = replace(workload[7], delay=3600)
    producer = lab.publish(queue, workload, wait=False, reconnect=False)
    until(lambda: producer.published == 7, "seven confirms")
    return producer


@pytest.mark.parametrize(
    ("fault", "reason"), [("cut", "producer lost its connection"), ("stop", "producer was stopped")]
)
def test_the_tasks_of_a_producer_that_died_are_never_published(lab, tmp_path, fault, reason):
    queue = lab.queue("work")
    lab.workers(1, queue, loads=False)
    producer = stalled_producer(lab, queue)
    getattr(producer, fault)()
    finished = lab.finish()
    unpublished = [task.id for task in producer.workload[7:]]
    for run in (finished, saved_and_loaded(finished, tmp_path)):
        assert "7 of 50 tasks done, 43 never published" in repr(run)
        assert f"Warning: {reason} before it had published all of its tasks" in repr(run)
        assert (run.counts.total, run.counts.published, run.counts.unpublished) == (50, 7, 43)
        assert not run.counts.adds_up
        assert run.ledger.task_ids(Outcome.UNPUBLISHED) == unpublished
        table = tables.who_had_what(run)
        assert table.text.startswith(f"7 of 50 tasks done, 43 never published. Warning: {reason}")
        assert [cell.result for cell in table.rows["no worker"]] == ["never published"] * 43
        assert reason in repr(tables.task_history(run, unpublished[0]))
    comparison = Comparison((measure(finished, Strategy(), producer.workload, 1, 0),))
    assert "7 of 50" in str(comparison)
    assert reason in " ".join(str(comparison).split())
    timeline = charts.timeline(finished)
    assert timeline.title == "43 of 50 tasks were never published" and reason in timeline.sentence
    assert "finished only 7 of 50 tasks" in charts.comparison([finished]).title
    assert repr(finished).count("Warning:") == 1
    assert "during the handshake" not in repr(finished)
    assert "43 were never published" in live.export(finished, tmp_path / "run.html").read_text(
        encoding="utf-8"
    )


def test_a_producer_whose_thread_fails_reports_the_error(lab, monkeypatch):
    monkeypatch.setattr("labkit.clients.link.Link._serve_connection", lambda _: 1 / 0)
    run = lab.run(tasks.equal(3), lab.queue("work"))
    assert "0 of 3 tasks done, 3 never published" in repr(run)
    assert "ZeroDivisionError" in run.counts.problems[0]


def test_a_second_producer_can_publish_what_the_first_one_left(lab):
    queue = lab.queue("work")
    lab.workers(1, queue, loads=False)
    first = stalled_producer(lab, queue)
    first.stop()
    run = lab.run([replace(task, delay=0) for task in first.workload[7:]], queue)
    assert (run.counts.done, run.counts.total, run.counts.problems) == (50, 50, ())


def test_a_run_is_not_over_while_a_worker_process_is_reconnecting(lab, monkeypatch):
    queue = lab.queue("work")
    tap = lab.tap()
    (worker,) = lab.processes(1, queue, loads=False)
    # Suspended behind the lab's back, the process takes as long to reconnect as it would on a very slow machine.
    monkeypatch.setattr(type(worker), "state", "running")
    process = psutil.Process(worker.pid)
    process.suspend()
    tap.disconnect()
    until(lambda: lab.depth(queue)[1] == 0, "the broker to lose the consumer")
    lab.publish(queue, tasks.equal(3))
    with pytest.raises(WaitTimeoutError):
        lab.finish(timeout=2)
    process.resume()
    assert lab.finish().counts.done == 3


def test_a_worker_whose_thread_fails_is_recorded_as_crashed(lab, monkeypatch):
    monkeypatch.setattr(Worker, "_on_done", lambda *_: 1 / 0)
    queue = lab.queue("work")
    (worker,) = lab.workers(1, queue, loads=False)
    run = lab.run(tasks.equal(1), queue)
    assert worker.state == "crashed"
    assert [event.note for event in run.ledger.events({Kind.CRASHED})] == ["division by zero"]
    assert lab.depth(queue) == (1, 0), "its connection is closed, so its task is back in the queue"


def test_a_record_that_misses_tasks_of_the_workload_does_not_add_up(ledger, tmp_path):
    workload = tasks.equal(5)
    ledger.add(workload)
    for task in workload[:3]:
        ledger.record(Kind.PUBLISHED, task.id)
    for counts in (ledger.counts(), saved_and_loaded(Run("partial", ledger), tmp_path).counts):
        assert not counts.adds_up
        assert counts.problems == ("the record is missing 2 tasks from the workload",)
    for task in workload[3:]:
        ledger.record(Kind.PUBLISHED, task.id)
    assert ledger.counts().adds_up


def test_a_record_with_fewer_waiting_tasks_than_the_broker_has_does_not_add_up(lab, tmp_path):
    queue = lab.queue("work")
    producer = lab.publish(queue, tasks.equal(3))
    lab.ledger.record(Kind.LOST, producer.workload[0].id)  # wrong: it is still in the queue
    finished = lab.finish()
    for run in (finished, saved_and_loaded(finished, tmp_path)):
        assert not run.counts.adds_up
        assert "Warning: the record shows 2 waiting tasks, but RabbitMQ has 3 messages ready." in repr(run)


def test_a_record_with_more_waiting_tasks_than_the_broker_has_does_not_add_up(lab, monkeypatch):
    queue = lab.queue("work")
    lab.publish(queue, tasks.equal(3))
    with lab.channel() as channel:
        assert channel.basic_get(queue, auto_ack=True)[0]
    # The fault: the lab does not notice that the message is gone.
    monkeypatch.setattr(lab.workspace.experiment.missing, "settled", lambda missing: True)
    monkeypatch.setattr(lab.workspace.experiment.missing, "record", lambda *_: None)
    monkeypatch.setattr(final_depths, "REQUEUE_TIMEOUT", 0)
    counts = lab.finish().counts
    assert not counts.adds_up
    assert counts.problems == ("the record shows 3 waiting tasks, but RabbitMQ has 2 messages ready",)


def test_messages_left_by_an_earlier_experiment_are_not_a_problem(lab):
    queue = lab.queue("work")
    lab.publish(queue, tasks.equal(2))
    lab.begin()
    run = lab.run(tasks.equal(3), queue)
    assert (run.counts.waiting, run.ledger.depths.ready) == (3, {queue: 5})
    assert run.counts.adds_up


def test_a_record_that_could_not_be_checked_does_not_add_up(lab, monkeypatch):
    def no_answer(queue):
        raise BrokerDownError("Nothing answers.")

    lab.queue("work")
    with monkeypatch.context() as patch:
        patch.setattr(lab.workspace.session, "depth", no_answer)
        counts = lab.finish().counts
    assert not counts.adds_up
    assert counts.problems == ("RabbitMQ did not report the depth of queue 'work'",)
