"""A learner's broken worker.py is diagnosed from evidence, and a worker that is merely unusual is left alone."""

import asyncio
import sys
from functools import partial
from pathlib import Path

import pytest
from support.waiting import FOREVER, PATIENCE, until

from labkit import tasks
from labkit.errors import BrokenProgramError, ProgramError, WaitTimeoutError
from labkit.ledger import Outcome
from labkit.programs.startup_watch import StartupWatch
from labkit.tap.proxied_connection import ProxiedConnection

WORKER = """\
import os
import time

import pika


def work(channel, method, properties, body):
    print("started", body)
    time.sleep(body.count(b".") / 10)
    channel.basic_ack(method.delivery_tag)


connection = pika.Connection(pika.URLParameters(os.environ["AMQP_URL"]))
channel = connection.channel()
channel.queue_declare("tasks", durable=True)
channel.basic_consume("tasks", work)
input("Waiting for tasks.")
"""
ACK = "    channel.basic_ack(method.delivery_tag)\n"
WAIT = 'input("Waiting for tasks.")'
TYPO = {"print(": "prnt("}
NAME_ERROR = 'File "worker.py", line 8, in work\n    prnt("started", body)'
CATCH_ALL = """\
    try:
        snd_email(body)
    except Exception:
        channel.basic_reject(method.delivery_tag, requeue=False)
"""
night = pytest.mark.night


@pytest.fixture
def write_worker(lab, tmp_path, monkeypatch):
    """Return a function that writes worker.py with some replacements. The lab has a tap and the queue."""
    monkeypatch.chdir(tmp_path)
    lab.tap()
    lab.queue("tasks")

    def write(replacements):
        source = WORKER
        for old, new in replacements.items():
            assert old in source
            source = source.replace(old, new)
        (tmp_path / "worker.py").write_text(source)

    return write


def experiment(lab, names=("Ada", "Ben")):
    """Run the worker with timeouts that never expire, so that only a diagnosis can end a broken run."""
    lab.program("worker.py", names=names, consumers="tasks", timeout=FOREVER)
    lab.publish("tasks", tasks.equal(4, cost=1))
    return lab.finish(timeout=FOREVER)


REJECT_ALL = CATCH_ALL.replace("snd_email(body)", 'body.count(".")')
MISTAKES = {
    "rejects everything": ({ACK: REJECT_ALL}, "TypeError", "started b'task"),
    "start_consuming": ({WAIT: "channel.start_consuming()"}, "AttributeError", "input("),
    "forgotten ack": ({ACK: ""}, "without acknowledging", "basic_ack(method.delivery_tag)"),
    "exception": (TYPO, "raised NameError in work()", NAME_ERROR),
    "prefetch size": (
        {"channel.basic_consume": "channel.basic_qos(1)\nchannel.basic_consume"},
        "crashed",
        "prefetch_count=1",
    ),
    "no subscription": ({'channel.basic_consume("tasks", work)': ""}, "hasn't subscribed", "basic_consume"),
    "prompt first": (
        {"channel.basic_consume": "input()\nchannel.basic_consume"},
        "hasn't subscribed",
        "line 16",
    ),
    "no start_consuming": (
        {"pika.Connection": "pika.BlockingConnection"},
        "waiting outside",
        "start_consuming",
    ),
    "second ack": ({ACK: ACK * 2}, "already answered", "basic_ack"),
    "coroutine": ({"def work": "async def work"}, "never awaits", "async"),
    "syntax error": ({"body):": "body)"}, "has a syntax error", 'File "worker.py", line 7'),
    "missing queue": ({'consume("tasks"': 'consume("task"'}, "'task', which doesn't exist", "line 16"),
    "wrong queue": ({'"tasks"': '"task"'}, "'task', but this experiment uses 'tasks'", "line 16"),
}
CANNOT_START = ("prefetch size", "no subscription", "prompt first", "syntax error", "missing queue")
RARER_MISTAKES = {
    "logged exception": (
        {**TYPO, "import os": "import logging, os; logging.basicConfig()"},
        "raised NameError in work()",
        NAME_ERROR,
    ),
    "other exception": ({ACK: "    1 / 0\n"}, "ZeroDivisionError in work() before", "1 / 0"),
    "exception with BlockingConnection": (
        {**TYPO, "pika.Connection": "pika.BlockingConnection", WAIT: "channel.start_consuming()"},
        "raised NameError in work()",
        NAME_ERROR,
    ),
    "caught exception": ({ACK: CATCH_ALL}, "raised NameError, which its except clause", "snd_email(body)"),
    "wrong signature": ({"properties, body):": "body):"}, "raised TypeError", "takes 3 positional"),
    "ack never called": ({"(method.delivery_tag)": ""}, "without acknowledging", "basic_ack"),
    "ack without a tag": ({"method.delivery_tag": ""}, "without a valid delivery tag", "line 10"),
    "ack of the method": ({"method.delivery_tag": "method"}, "without a valid delivery tag", "line 10"),
    "ack and auto_ack": ({", work)": ", work, auto_ack=True)"}, "auto_ack=True, but", "basic_ack"),
    "crash after subscribing": ({"input(": "inpt("}, "crashed with NameError", "line 17"),
}


@pytest.mark.parametrize(
    "mistake", [*MISTAKES, *(pytest.param(name, marks=night) for name in RARER_MISTAKES)]
)
def test_a_mistake_is_named_without_waiting_for_a_timeout(lab, write_worker, mistake, capsys, monkeypatch):
    monkeypatch.setattr("labkit.experiments.completion.STALL_WARNING", 1.0)
    replacements, cause, evidence = (MISTAKES | RARER_MISTAKES)[mistake]
    write_worker(replacements)
    if mistake in CANNOT_START:
        with pytest.raises(ProgramError) as raised:
            experiment(lab)
        shown = str(raised.value)
    else:
        assert experiment(lab).counts.published == 4
        shown = capsys.readouterr().out
    assert cause in shown and evidence in shown
    assert shown.count("Traceback") <= 1
    assert not any(word in shown for word in ("AMQP_URL", "site-packages", "sitecustomize"))
    assert lab.programs == {}


def test_a_wait_ends_too_and_the_fixed_worker_runs(lab, write_worker):
    write_worker({ACK: ""})
    (ada,) = lab.program("worker.py", names=["Ada"], consumers="tasks")
    lab.publish("tasks", tasks.equal(3, cost=1))
    with pytest.raises(WaitTimeoutError, match="without acknowledging"):
        lab.wait(lambda: lab.ledger.counts().done, "the first ack", timeout=FOREVER)
    assert ada.state != "running"
    write_worker({})
    lab.queue("tasks")
    run = experiment(lab, ["Ada"])
    assert (run.counts.published, run.counts.done) == (4, 4)


def test_the_next_experiment_inherits_no_tasks_from_a_stopped_program(lab, write_worker, monkeypatch):
    side_closed = ProxiedConnection.side_closed
    delayed = []

    def notice_late(connection, *, client):
        delayed.append(connection.name)
        asyncio.get_running_loop().call_later(0.05, partial(side_closed, connection, client=client))

    write_worker({ACK: ""})
    lab.program("worker.py", names=["Ada"], consumers="tasks", diagnose=False)
    lab.publish("tasks", tasks.equal(3, cost=1))
    until(lambda: len(lab.ledger.task_ids(Outcome.IN_FLIGHT)) == 3, "Ada to hold all three tasks")
    monkeypatch.setattr(ProxiedConnection, "side_closed", notice_late)
    lab.begin()
    assert lab.ledger.counts().published == 0
    assert "Ada" in delayed


@night
def test_waiting_for_a_programs_output_ends_too(lab, write_worker):
    write_worker(TYPO)
    (ada,) = lab.program("worker.py", consumers="tasks")
    lab.publish("tasks", tasks.equal(1))
    with pytest.raises(BrokenProgramError, match="NameError"):
        ada.wait_for("all done", timeout=FOREVER)
    assert ada.state != "running"


def test_a_worker_that_rejects_everything_on_purpose_gets_one_warning(lab, write_worker, capsys):
    write_worker({ACK: CATCH_ALL.replace("snd_email(body)", "raise TypeError(6 * 7)")})
    assert experiment(lab, ["Ada"]).counts.lost == 4
    assert capsys.readouterr().out.count("TypeError: 42") == 1


def test_a_wait_for_a_reworded_line_ends_and_shows_the_output(lab, write_worker, monkeypatch, capsys):
    monkeypatch.setattr("labkit.programs.program_probes.OUTPUT_DELAY", 0)
    # Only a probe that sees the work could stand in for the line.
    generator = {
        "pika.Connection": "pika.BlockingConnection",
        'channel.basic_consume("tasks", work)': 'for parts in channel.consume("tasks"): work(channel, *parts)',
    }
    write_worker({'"started", body': '"started", body.decode()', **generator})
    (ada,) = lab.program("worker.py", consumers="tasks")
    lab.publish("tasks", tasks.equal(3, cost=3000))
    ada.wait_for("started b'task 3", timeout=FOREVER)
    assert "started task 1" in capsys.readouterr().out
    assert ada.state == "running"


def test_the_record_stands_in_for_a_line_that_a_silent_worker_never_prints(lab, write_worker):
    write_worker({'    print("started", body)\n': ""})
    (ada,) = lab.program("worker.py", names=["Ada"], consumers="tasks")
    lab.publish("tasks", tasks.workload([0, 0, 3000, 0]))
    ada.wait_for("started b'task 3", timeout=PATIENCE)
    assert [span.how for span in lab.ledger.spans()] == ["finished", "finished", "running"]


INTERRUPTED_PRINT = """\
import threading

class Interruption:
    def __str__(self):
        other = threading.Thread(target=print, args=["greeting"])
        other.start()
        other.join()
        return "task 1"

print("started", Interruption())
print("un", "finished", sep="", end="")
input()
"""


def test_another_thread_cannot_split_the_line_that_a_lesson_waits_for(lab, write_worker):
    write_worker({WAIT: INTERRUPTED_PRINT})
    (ada,) = lab.program("worker.py", consumers="tasks")
    until(lambda: "unfinished" in ada.output, "the output that has no line break")
    assert ada.output.splitlines() == ["greeting", "started task 1", "unfinished"]


def test_a_wait_continues_for_a_task_that_was_queued_before_the_experiment(lab, write_worker, monkeypatch):
    monkeypatch.setattr("labkit.programs.program_probes.OUTPUT_DELAY", 0)
    write_worker({"channel.basic_consume": "channel.basic_qos(prefetch_count=1)\nchannel.basic_consume"})
    lab.publish("tasks", tasks.equal(3, cost=3000))
    lab.begin()
    (ada,) = lab.program("worker.py", consumers="tasks")
    ada.wait_for("started")
    with pytest.raises(WaitTimeoutError) as raised:
        ada.wait_for("started b'task 3", timeout=0.2)
    assert not isinstance(raised.value, BrokenProgramError)


@pytest.mark.parametrize("is_probed", [True, False])
def test_an_auto_ack_worker_with_other_words_never_has_false_losses(lab, write_worker, is_probed):
    # All bodies are equal, and the crash comes right after the second task.
    crash = "    if method.delivery_tag == 3:\n        os._exit(1)\n    print('done', body)\n"
    write_worker({ACK: crash, ", work)": ", work, auto_ack=True)"})
    ledger = lab.ledger
    (ben,) = lab.program("worker.py" if is_probed else [sys.executable, "worker.py"], consumers="tasks")
    lab.publish("tasks", [tasks.Task(str(number), b"same") for number in range(3)])
    ben.wait(FOREVER)
    lab.finish()
    counts = ledger.counts()
    assert (counts.done, counts.lost, counts.handed_over) == ((2, 1, 0) if is_probed else (0, 0, 3))


def test_only_a_failed_connection_gets_advice_about_the_address(lab, write_worker):
    write_worker({"connection = ": "raise pika.exceptions.AMQPConnectionError('refused')\nconnection = "})
    with pytest.raises(ProgramError, match="worker.py couldn't connect to RabbitMQ") as raised:
        experiment(lab)
    assert "AMQP_URL" in raised.value.do


LATER = "    threading.Timer(0.5, channel.basic_ack, [method.delivery_tag]).start()\n"
BATCH = "    if method.delivery_tag == 4:\n        channel.basic_ack(method.delivery_tag, multiple=True)\n"


@pytest.mark.parametrize("ack", [BATCH, pytest.param(LATER, marks=night)], ids=["batch", "timer"])
def test_a_worker_may_acknowledge_after_its_callback_has_returned(lab, write_worker, ack):
    write_worker({ACK: ack, "import os": "import os, threading"})
    assert experiment(lab, ["Ada"]).counts.done == 4


@night
def test_a_long_task_and_a_killed_worker_are_not_mistakes(lab, write_worker):
    write_worker({})
    (ada,) = lab.program("worker.py", consumers="tasks")
    lab.publish("tasks", tasks.equal(1, cost=3000))
    ada.wait_for("started")
    with pytest.raises(WaitTimeoutError, match="and 1 with a worker"):
        lab.finish(timeout=6)
    ada.kill()
    assert lab.finish().counts.waiting == 1


@night
@pytest.mark.parametrize(("file", "diagnose"), [("worker.py", False), ("forgetful.py", None)])
def test_a_lesson_can_demonstrate_a_mistake(lab, write_worker, file, diagnose):
    write_worker({ACK: '    print("returned")\n'})
    Path("worker.py").replace(file)
    (ada,) = lab.program(file, consumers="tasks", diagnose=diagnose)
    lab.publish("tasks", tasks.equal(2, cost=0))
    until(lambda: ada.output.count("returned") == 2, "both callbacks to return")
    assert ada.state == "running"
    assert lab.finish(timeout=PATIENCE).facts.still_unacknowledged == 2


def test_the_probe_leaves_the_programs_environment_as_it_was(lab, write_worker, tmp_path, monkeypatch):
    (tmp_path / "sitecustomize.py").write_text("print('customized')")
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    write_worker({WORKER: "import os, pika\nprint(os.environ['PYTHONPATH'])"})
    (worker,) = lab.program("worker.py")
    assert worker.wait(FOREVER) == 0
    assert worker.output == f"customized\n{tmp_path}\n"


def test_named_copies_subscribe_in_the_order_of_their_names(lab, write_worker):
    # Ada is slow to start, so she would subscribe last if both started together.
    write_worker({"connection = ": "time.sleep(os.environ['LABKIT_PROGRAM'] == 'Ada')\nconnection = "})
    ledger = experiment(lab).ledger
    published = ledger.task_ids()
    assert ledger.delivered_to("Ada") == published[0::2]
    assert ledger.delivered_to("Ben") == published[1::2]


def test_a_worker_that_subscribes_just_as_another_one_crashes_is_not_missed(lab, write_worker, monkeypatch):
    write_worker({})
    counts = []
    monkeypatch.setattr(StartupWatch, "count_consumers", lambda self, queue: counts.append(queue) or 1)
    lab.program("worker.py", names=["Ben"], consumers="tasks")
    assert len(counts) > 1, "the lab saw a consumer count that never changed"
    assert lab.depth("tasks")[1] == 1
