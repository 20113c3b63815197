"""However a worker receives its messages, the lab's account matches the log that the worker keeps itself."""

import os
import re
import textwrap
from pathlib import Path

import pytest
from support.charts.live_frames import Replay
from support.waiting import FOREVER, PATIENCE, until

from labkit import Run, live, tasks
from labkit.ledger import Kind
from labkit.ledger.notices import has_crashed

PRELUDE = """\
import functools, os, queue, sys, threading, time, traceback
from concurrent.futures import ThreadPoolExecutor
import pika

parameters = pika.URLParameters(os.environ["AMQP_URL"])
log = open("worker.log", "a", buffering=1)


def process(body, ack):
    number = int(body.split()[1])
    time.sleep(0.02)
    BEHAVIOR


"""
BLOCKING = """\
connection = pika.BlockingConnection(parameters)
channel = connection.channel()
channel.basic_qos(prefetch_count=3)
"""
THREADED = BLOCKING.replace("Blocking", "")
CALLBACK = """\
def work(channel, method, properties, body):
    process(body, functools.partial(channel.basic_ack, method.delivery_tag))
"""
SHAPES = {
    "callback": BLOCKING + CALLBACK + 'channel.basic_consume("tasks", work)\nchannel.start_consuming()',
    "consume": BLOCKING
    + """\
for method, properties, body in channel.consume("tasks"):
    process(body, functools.partial(channel.basic_ack, method.delivery_tag))
""",
    "basic_get": BLOCKING
    + """\
while True:
    method, properties, body = channel.basic_get("tasks")
    if method is None:
        time.sleep(0.05)
    else:
        process(body, functools.partial(channel.basic_ack, method.delivery_tag))
""",
    "SelectConnection": CALLBACK
    + """\
def subscribe(channel):
    channel.basic_qos(prefetch_count=3)
    channel.basic_consume("tasks", work)
connection = pika.SelectConnection(parameters, lambda opened: opened.channel(on_open_callback=subscribe))
connection.ioloop.start()
""",
    "pool": THREADED
    + """\
pool = ThreadPoolExecutor(1)
leave = threading.Event()
sys.exit = leave.set
def work(channel, method, properties, body):
    pool.submit(process, body, functools.partial(channel.basic_ack, method.delivery_tag))
channel.basic_consume("tasks", work)
leave.wait()
""",
}
DONE = "print(number, file=log)"
BEHAVIORS = {
    "correct": f"{DONE}\nack()",
    "missing ack": DONE,
    "crash": f"if number == 4:\n    raise ValueError('bad address')\n{DONE}\nack()",
    "early exit": f"if number >= 4:\n    return sys.exit()\n{DONE}\nack()",
}
COUNT = 6


@pytest.fixture
def start(lab, tmp_path, monkeypatch):
    """Return a function that starts a worker. Only evidence can end its run, because no timeout ever expires."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("labkit.experiments.completion.STALL_WARNING", FOREVER)
    monkeypatch.setattr("labkit.programs.work_recorder.LATE_ANSWER_TIME", FOREVER)
    lab.queue("tasks")

    def start(shape, behavior, consumers="tasks"):
        source = PRELUDE.replace("    BEHAVIOR", textwrap.indent(behavior, "    ")) + shape
        Path("worker.py").write_text(source, encoding="utf-8")
        return lab.program("worker.py", names=["Ada"], consumers=consumers)[0]

    return start


def logged():
    return len(Path("worker.log").read_text(encoding="utf-8").split())


@pytest.mark.parametrize("behavior", BEHAVIORS)
@pytest.mark.parametrize("shape", SHAPES)
def test_the_account_does_not_depend_on_the_shape(lab, start, shape, behavior, capsys):
    with live.Watch(lab, screen=Replay()) as view:
        ada = start(SHAPES[shape], BEHAVIORS[behavior])
        lab.publish("tasks", tasks.equal(COUNT, cost=0))
        if behavior == "early exit":
            assert ada.wait(PATIENCE) == 0
        run = lab.finish(timeout=PATIENCE)
    warnings = capsys.readouterr().out
    explanation = run.explain()
    (row,) = view.scene["workers"]
    acknowledged = 0 if behavior == "missing ack" else logged()
    assert row["finished"] == {"handled": logged(), "acknowledged": acknowledged}[row["word"]]
    assert Run.load(run.save("run.jsonl")).explain() == explanation
    assert (run.counts.lost, row["current"]) == (0, None) and row["status"] != "working"
    assert ("Traceback" in warnings) == (behavior == "crash")
    assert ("basic_ack(method" in warnings) == (behavior == "missing ack")
    assert (has_crashed(run.ledger.notices, "Ada") is False) == (behavior == "early exit")
    if behavior == "correct":
        assert (run.counts.done, logged(), warnings) == (COUNT, COUNT, "")
    elif behavior == "missing ack":
        assert run.facts.still_unacknowledged == logged() == (COUNT if shape == "basic_get" else 3)
        assert "without acknowledging" in explanation
    elif behavior == "crash":
        assert re.search(r'"worker.py", line 13, in process\n.*\nValueError: bad address', warnings)
        assert "ValueError" in explanation
    else:
        assert logged() == 3
        assert not any(run.ledger.events({Kind.CRASHED}))
        assert "crash" not in warnings + explanation + row["status"]


INBOX = """\
inbox = queue.INBOX()
channel.basic_consume("tasks", lambda _, method, __, body: inbox.put((method.delivery_tag, body.decode())), AUTO)
while True:
    tag, body = inbox.get()
    process(body, functools.partial(channel.basic_ack, tag))
"""
BATCH = """\
last = 0
for method, properties, body in channel.consume("tasks", inactivity_timeout=1.5):
    if method is not None:
        last = method.delivery_tag
        process(body, list)
    elif last:
        channel.basic_ack(last, multiple=True)
        last = 0
"""
POLLED_BATCH = """\
last = misses = 0
while True:
    method, properties, body = channel.basic_get("tasks")
    if method is not None:
        last, misses = method.delivery_tag, 0
        process(body, list)
        continue
    misses += 1
    if last and misses == 20:
        channel.basic_ack(last, multiple=True)
        last = 0
    time.sleep(0.1)
"""
TIMER = """\
def work(channel, method, properties, body):
    process(body, list)
    connection.call_later(1.5, functools.partial(channel.basic_ack, method.delivery_tag))
channel.basic_consume("tasks", work)
channel.start_consuming()
"""
SLOW = f"time.sleep(1.5)\n{DONE}\nack()"


@pytest.mark.parametrize(
    ("shape", "behavior"),
    [
        (SHAPES["consume"], SLOW),
        (SHAPES["pool"], SLOW),
        (THREADED + INBOX.replace("INBOX", "SimpleQueue").replace("AUTO", "False"), SLOW),
        (
            SHAPES["consume"],
            SLOW.replace("time.sleep(1.5)", "end = time.time() + 1.5\nwhile time.time() < end: pass"),
        ),
        (BLOCKING + BATCH, DONE),
        (BLOCKING + POLLED_BATCH, DONE),
        (BLOCKING + TIMER, DONE),
    ],
    ids=["consume", "pool", "inbox", "busy loop", "batch", "polled batch", "timer"],
)
def test_a_worker_that_takes_its_time_to_acknowledge_is_waited_for(
    lab, start, shape, behavior, capsys, monkeypatch
):
    monkeypatch.setattr("labkit.programs.diagnosis.FIRST_ACK_TIME", FOREVER)
    start(shape, behavior)
    lab.publish("tasks", tasks.equal(1, cost=0))
    counts = lab.finish(timeout=PATIENCE).counts
    assert (counts.done, counts.done_twice, logged(), capsys.readouterr().out) == (1, 0, 1, "")


@pytest.mark.parametrize(
    "shape",
    [
        SHAPES["pool"].replace("leave.wait()", "while channel.is_open:\n    time.sleep(1)\n"),
        SHAPES["callback"].replace(
            "channel.start_consuming()", "while True: connection.process_data_events(1)\n"
        ),
    ],
    ids=["sleep", "process_data_events"],
)
def test_a_loop_that_only_keeps_a_worker_running_does_not_hide_a_missing_ack(lab, start, shape):
    start(shape, DONE)
    lab.publish("tasks", tasks.equal(2, cost=0))
    assert (lab.finish(timeout=PATIENCE).facts.still_unacknowledged, logged()) == (2, 2)


@pytest.mark.parametrize("inbox", ["Queue", "SimpleQueue"])
def test_work_that_an_auto_ack_callback_passes_to_the_main_thread_is_not_counted(
    lab, start, inbox, monkeypatch
):
    monkeypatch.setattr("labkit.programs.program_probes.SILENT_TIME", 0)
    lab.publish("tasks", tasks.equal(COUNT, cost=0))
    start(THREADED + INBOX.replace("INBOX", inbox).replace("AUTO", "True"), "time.sleep(1000)")
    run = lab.finish(timeout=PATIENCE)
    assert (run.counts.handed_over, run.counts.done, run.counts.lost, logged()) == (COUNT, 0, 0, 0)
    assert "stopped waiting for Ada" in run.explain()


@pytest.mark.parametrize(
    ("ending", "status"), [("with connection: 1 / 0", "crashed"), ("os._exit(0)", "stopped")]
)
def test_the_exit_status_tells_a_crash_from_an_exit_whatever_the_connection_shows(lab, start, ending, status):
    with live.Watch(lab, screen=Replay()) as view:
        ada = start(SHAPES["consume"], ending)
        lab.publish("tasks", tasks.equal(2, cost=0))
        ada.wait(PATIENCE)
        run = lab.finish(timeout=PATIENCE)
    assert any(run.ledger.events({Kind.CRASHED})) == (status == "stopped")
    assert view.scene["workers"][0]["status"] == status
    assert run.explain().startswith("Ada crashed") == (status == "crashed")


@pytest.mark.parametrize(("option", "ack", "acknowledged"), [(", auto_ack=True", "", 0), ("", "ack()", 3)])
def test_a_run_waits_for_work_that_needs_no_more_acks(lab, start, option, ack, acknowledged, monkeypatch):
    if option:
        monkeypatch.setattr("labkit.programs.program_probes.SILENT_TIME", 0)
    start(SHAPES["consume"].replace('"tasks"', f'"tasks"{option}'), f"{ack}\ntime.sleep(0.3)\n{DONE}")
    lab.publish("tasks", tasks.equal(3, cost=0))
    counts = lab.finish(timeout=PATIENCE).counts
    assert (counts.done, counts.handed_over, logged()) == (acknowledged, 3 - acknowledged, 3)


def test_a_run_waits_for_a_worker_that_is_about_to_reconnect(lab, start):
    attempt = textwrap.indent(SHAPES["callback"].replace("=3", "=1"), "        ")
    shape = (
        f"while True:\n    try:\n{attempt}\n    except pika.exceptions.AMQPError:\n        time.sleep(1.5)"
    )
    start(shape.replace("method.delivery_tag", "1"), f"{DONE}\nack()")
    lab.publish("tasks", tasks.equal(2, cost=0))
    run = lab.finish(timeout=PATIENCE)
    assert [closure.code for closure in run.ledger.closures()] == [406]
    assert (run.counts.done, run.counts.done_twice, logged()) == (2, 1, 3)


def test_a_run_waits_for_a_worker_that_is_between_two_polls(lab, start):
    ada = start(SHAPES["basic_get"].replace("sleep(0.05)", "sleep(2)"), BEHAVIORS["correct"], consumers=None)
    until(lambda: lab.workspace.experiment.programs.probes.has_begun(ada), "the first poll")
    lab.publish("tasks", tasks.equal(2, cost=0))
    assert (lab.finish(timeout=PATIENCE).counts.done, logged()) == (2, 2)


@pytest.mark.parametrize(
    ("shape", "behavior", "name"),
    [
        (SHAPES["consume"], "try:\n    int(body)\nexcept ValueError:\n    ack()", "`ValueError`"),
        (
            SHAPES["consume"],
            "try:\n    int(body)\nexcept ValueError:\n    traceback.print_exc()\nack()",
            "`ValueError`",
        ),
        (
            THREADED + CALLBACK + 'channel.basic_consume("tasks", work)\ninput()',
            "ack()\nsys.exit()",
            "`sys.exit`",
        ),
    ],
    ids=["caught", "printed", "exit"],
)
def test_an_exception_that_a_worker_survives_is_mentioned(lab, start, shape, behavior, name):
    start(shape, behavior)
    lab.publish("tasks", tasks.equal(2, cost=0))
    assert name in lab.finish(timeout=PATIENCE).explain()


def test_rejections_by_pika_are_not_blamed_on_the_program(lab, start):
    lab.publish("tasks", tasks.equal(3, cost=0))
    start(SHAPES["consume"], "connection.sleep(0.2)\nchannel.cancel()").wait(PATIENCE)
    run = lab.finish(timeout=PATIENCE)
    assert any(run.ledger.events({Kind.REQUEUED}))
    assert "pika itself" in run.explain()


def test_a_missing_ack_is_mentioned_while_the_worker_is_still_busy(lab, start, capsys, monkeypatch):
    monkeypatch.setattr("labkit.programs.diagnosis.FIRST_ACK_TIME", 0)
    ada = start(SHAPES["consume"], f"time.sleep(1000 * (number - 1))\n{DONE}")
    lab.publish("tasks", tasks.equal(2, cost=0))
    lab.wait(lambda: "basic_ack(method" in capsys.readouterr().out, "the warning", timeout=PATIENCE)
    assert (logged(), lab.ledger.counts().in_flight) == (1, 2)
    ada.kill()


@pytest.mark.skipif(not hasattr(os, "fork"), reason="Windows can't fork")
def test_an_ack_from_a_child_process_is_named(lab, start, capsys):
    fork = f"if os.fork() == 0:\n    {DONE}\n    connection.add_callback_threadsafe(ack)\n    os._exit(0)"
    start(SHAPES["callback"], fork)
    lab.publish("tasks", tasks.equal(1, cost=0))
    assert (lab.finish(timeout=PATIENCE).facts.still_unacknowledged, logged()) == (1, 1)
    assert "another process" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("shape", "reason"),
    [
        (SHAPES["basic_get"].replace("time.sleep(0.05)", "break"), "`basic_get` found the queue empty"),
        (SHAPES["callback"].replace("channel.start_consuming()", ""), "`channel.start_consuming()`"),
        (SHAPES["pool"].replace("leave.wait()", ""), "`input()`"),
    ],
    ids=["basic_get", "BlockingConnection", "Connection"],
)
def test_a_worker_that_reaches_its_end_is_told_how_to_keep_running(lab, start, shape, reason):
    assert start(shape, "ack()").wait(PATIENCE) == 0
    lab.publish("tasks", tasks.equal(2, cost=0))
    run = lab.finish(timeout=PATIENCE)
    assert (run.counts.waiting, has_crashed(run.ledger.notices, "Ada")) == (2, False)
    assert reason in run.explain() and "crash" not in run.explain()


@pytest.mark.parametrize(("prefetch", "is_full"), [(0, True), (900, False)])
def test_a_full_buffer_in_pika_is_named(lab, start, prefetch, is_full, capsys):
    lab.publish("tasks", tasks.equal(1100, cost=0))
    shape = (
        THREADED.replace("=3", f"={prefetch}") + CALLBACK + 'channel.basic_consume("tasks", work)\ninput()'
    )
    ada = start(shape, "time.sleep(1000)")
    if is_full:
        lab.wait(lambda: "1,000 deliveries" in capsys.readouterr().out, "the warning", timeout=PATIENCE)
    until(lambda: lab.ledger.counts().in_flight >= 900, "the deliveries")
    ada.kill()
    assert ("1,000 deliveries" in lab.finish(timeout=PATIENCE).explain()) == is_full
