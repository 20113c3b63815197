"""An edited lesson program that runs at all ends in a finished run, with a true explanation."""

import re
from pathlib import Path

import pytest
from support.waiting import FOREVER, PATIENCE, until

from labkit import Run, tasks
from labkit.errors import ProgramError
from labkit.experiments import broker_faults, completion
from labkit.ledger import Kind, Outcome
from labkit.ledger.lab_actions import Action
from labkit.tap import missing_tasks

CONNECT = """\
import os, sys, time, pika
parameters = pika.URLParameters(os.environ["AMQP_URL"])
connection = pika.Connection(parameters)
channel = connection.channel()
"""
SOURCES = {
    "worker.py": """\
def work(channel, method, properties, body):
    print("started", body, "hunter2")
    time.sleep(body.count(b".") / 10)
    channel.basic_ack(method.delivery_tag)
channel.basic_consume("tasks", work)
input()
""",
    "producer.py": """\
for number in range(1, 11):
    channel.basic_publish("", "tasks", f"email {number}")
    print("published email", number)
    PAUSE
""",
}
ACK = "channel.basic_ack(method.delivery_tag)"
SUBSCRIBE = "channel.basic_consume"
BLOCKING = {"pika.Connection": "pika.BlockingConnection", "input()": "channel.start_consuming()"}


@pytest.fixture
def start(lab, tmp_path, monkeypatch):
    """Return a function that starts a program as Ada, after some replacements."""
    monkeypatch.chdir(tmp_path)
    lab.queue("tasks")

    def start(replacements, file="worker.py"):
        source = CONNECT + SOURCES[file]
        for old, new in replacements.items():
            assert old in source
            source = source.replace(old, new)
        Path(file).write_text(source, encoding="utf-8")
        return lab.program(file, names=["Ada"], consumers="tasks" if file == "worker.py" else None)[0]

    return start


@pytest.mark.parametrize(("prefetch", "processed"), [(0, 2), (1, 1)])
def test_a_worker_that_never_acks_is_killed_and_its_tasks_come_back(lab, start, prefetch, processed):
    lab.publish("tasks", tasks.workload([0, 0, 3000, 0]))
    ada = start({ACK: "", SUBSCRIBE: f"channel.basic_qos(0, {prefetch})\n{SUBSCRIBE}"})
    ada.wait_for("started b'task 3", timeout=PATIENCE)
    assert ada.state == "running"
    ada.kill()
    run = lab.finish()
    assert (run.counts.waiting, run.facts.times_processed.total()) == (4, processed)
    assert ("`prefetch_count=0`" in run.explain()) == (prefetch == 0)


def test_results_are_not_counted_as_tasks(lab, start):
    lab.queue("results")
    start({ACK: f'channel.basic_publish("", "results", b"ok")\n    {ACK}'})
    until(lambda: "results" in lab.taps[-1]._recorder.topology.queues, "the tap to learn of the queue")
    run = lab.run(tasks.equal(3, cost=0), "tasks")
    assert (run.counts.total, run.counts.done, run.counts.adds_up) == (3, 3, True)
    assert lab.depth("results")[0] == 3
    assert "3 messages" in Run.load(run.save("run.jsonl")).explain()


@pytest.mark.parametrize("stop", ["channel.stop_consuming()", "sys.exit()"])
def test_an_auto_ack_worker_that_stops_after_one_task_loses_the_rest(lab, start, stop, capsys):
    lab.publish("tasks", tasks.equal(5, cost=1))
    ada = start({**BLOCKING, ACK: stop, ", work)": ", work, auto_ack=True)"})
    assert ada.wait(FOREVER) == 0
    counts = lab.finish().counts
    assert (counts.done, counts.lost) == (1, 4)
    assert "thread" not in capsys.readouterr().out


def test_output_outlasts_the_run_but_is_never_saved(lab, start):
    start({})
    run = lab.run(tasks.equal(2, cost=0), "tasks")
    assert lab.programs["Ada"].output.count("hunter2") == 2
    assert b"hunter2" not in Path(run.save("run.jsonl")).read_bytes()
    assert start({}) is lab.programs["Ada"]


def test_messages_that_never_left_the_producer_are_counted(lab, start):
    # The declaration waits for the first two messages, and then pika's I/O thread stops sending.
    block = "connection.add_callback_threadsafe(lambda: time.sleep(1000))"
    pause = f'if number == 2: channel.queue_declare("tasks", passive=True); {block}'
    assert start({"PAUSE": pause}, "producer.py").wait(PATIENCE) == 0
    run = lab.finish()
    assert (run.counts.total, run.counts.waiting, lab.depth("tasks")[0]) == (10, 2, 2)
    assert "10 messages" in run.explain()


def test_a_producer_that_misses_heartbeats_is_told_so(lab, start, capsys):
    edits = {
        "connection = pika.": "parameters.heartbeat = 1\nconnection = pika.Blocking",
        "PAUSE": "while not os.path.exists('go'): time.sleep(0.01)",
    }
    producer = start(edits, "producer.py")
    until(lab.ledger.closures, "RabbitMQ to close the connection")
    Path("go").touch()
    producer.wait_for("published email 10")
    shown = capsys.readouterr().out
    assert "missed heartbeats" in shown and shown.count("Traceback") == 1
    assert "missed heartbeats" in lab.finish().explain()


def test_an_endless_requeue_loop_is_ended(lab, start, monkeypatch):
    monkeypatch.setattr(completion, "STALL_WARNING", 0.0)
    start({"basic_ack": "basic_nack"})
    run = lab.run(tasks.equal(1, cost=0), "tasks")
    assert run.facts.redelivered >= completion.ENDLESS_REQUEUES - 1
    assert [action.what for action in run.facts.ledger.actions] == [Action.END_LOOP]


def test_a_redelivery_is_blamed_only_on_the_worker_that_held_the_task_before_it(lab, start):
    lab.publish("tasks", tasks.equal(1, cost=3000))
    ada = start({})
    (ben,) = lab.program("worker.py", names=["Ben"], consumers="tasks")
    for worker in (ada, ben):
        until(lambda worker=worker: "started" in worker.output, "the task to start")
        worker.kill()
    assert re.findall(r"had arrived from ([\w ]+)", lab.finish().explain()) == ["Ada"]


def test_messages_for_a_missing_queue_are_not_blamed_on_a_restart(lab, start, monkeypatch):
    # The tap's periodic check would find them too, unless they were published just before the restart.
    monkeypatch.setattr(missing_tasks, "INTERVAL", FOREVER)
    monkeypatch.setattr(broker_faults, "restart", lambda *_: lab.ledger.record(Kind.BROKER_DOWN))
    start({'"tasks"': '"task_queue"', "    PAUSE": "connection.close()"}, "producer.py").wait(PATIENCE)
    until(lambda: lab.ledger.counts().waiting == 10, "the tap to see every message")
    lab.restart_broker()
    assert any(lab.ledger.events({Kind.BROKER_DOWN}))
    lab.ledger.record(Kind.BROKER_UP)
    assert len(lab.finish().ledger.task_ids(Outcome.UNROUTABLE)) == 10


def test_the_copy_that_cannot_subscribe_is_named(lab, start):
    start({'"tasks", work': '"tasks", work, exclusive=True'})
    with pytest.raises(ProgramError, match=r"(?s)Ben.*403"):
        lab.program("worker.py", names=["Ben"], consumers="tasks")


def test_a_notebook_moves_on_from_a_wait_that_a_missing_ack_has_left_stuck(lab, start, monkeypatch):
    monkeypatch.setattr("labkit.experiments.experiment.in_notebook", lambda: True)
    lab.publish("tasks", tasks.equal(3, cost=0))
    ada = start({ACK: ""})
    lab.wait(lambda: lab.ledger.acknowledged_by("Ada"), "an ack", timeout=PATIENCE)
    ada.kill()
    assert lab.finish().counts.waiting == 3
