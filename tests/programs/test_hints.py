"""A hint rests on what the program did and on what the broker said, not on what the source happens to contain."""

from pathlib import Path

import pytest
from pika.exceptions import ChannelClosedByBroker
from support.waiting import FOREVER, PATIENCE, until

from labkit import tasks
from labkit.programs.mismatched_declaration import mismatch_advice
from labkit.programs.program_probes import is_learners_program

WORKER = """\
import os, sys, threading, time
import pika

connection = pika.BlockingConnection(pika.URLParameters(os.environ["AMQP_URL"]))
channel = connection.channel()

def postpone(channel, method, properties, body):
    connection.call_later(0, lambda: channel.basic_ack(method.delivery_tag))

def work(channel, method, properties, body):
    if method.delivery_tag != 2:
        channel.basic_ack(method.delivery_tag)

SUBSCRIBE
channel.start_consuming()
"""
SUBSCRIBE = "channel.basic_consume('tasks', work)"
DEAD_BRANCH = f"if len(sys.argv) > 1:\n    channel.basic_consume('tasks', postpone)\n{SUBSCRIBE}"
FORGOTTEN = "worker.py has moved on from a message without acknowledging it."
TTL = {"x-message-ttl": 5000}


@pytest.mark.parametrize(
    ("existing", "declared", "difference", "fix"),
    [
        ({"durable": False}, {}, "with durable=False, but the program declares it with durable=True", "durable=True)"),
        ({}, {"durable": False}, "with durable=True, but the program declares it with durable=False", "durable=False)"),
        ({}, {"auto_delete": True}, "with auto_delete=False, but", "delete the queue first"),
        ({}, {"arguments": TTL}, "without the argument 'x-message-ttl', but", f"arguments={TTL})"),
        ({"arguments": TTL}, {}, f"with arguments={TTL}, but", "), without that argument"),
        ({"arguments": {"x-message-ttl": 1}}, {"arguments": TTL}, "{'x-message-ttl': 1}, but", f"arguments={TTL})"),
        ({}, {"arguments": {"x-dead-letter-exchange": "7"}}, "without the argument", "exchange': '7'})"),
        ({}, {"arguments": {"x-queue-type": "quorum"}}, "'quorum'}. Every", "type='quorum')"),
        ({"arguments": {"x-queue-type": "quorum"}}, {}, "'quorum'}, but", "type='classic')"),
    ],
)  # fmt: skip
def test_the_advice_after_a_406_has_the_brokers_values(lab, existing, declared, difference, fix):
    if not existing.get("durable", True) and lab.version >= (4, 3):
        pytest.skip("RabbitMQ 4.3 refuses transient queues")
    queue = lab.queue("tasks", **existing)
    with lab.channel() as channel, pytest.raises(ChannelClosedByBroker) as raised:
        channel.queue_declare(queue, **{"durable": True, **declared})
    advice = mismatch_advice(str(raised.value))
    assert difference in advice and advice.endswith(f"{fix}."), advice


def test_an_exchange_and_a_reply_that_was_cut_off_get_no_advice_about_the_labs_queue():
    reply = (
        "inequivalent arg 'type' for exchange 'logs' in vhost '/': received 'fanout' but current is 'direct'"
    )
    assert mismatch_advice(reply) == (
        "The exchange 'logs' already exists with exchange_type='direct', but the program declares it with"
        " exchange_type='fanout'. Every declaration must match, so either change the program's declaration, or delete"
        " the exchange first."
    )
    assert "with a different 'type' setting" in mismatch_advice(reply[:-5])
    assert mismatch_advice("NOT_FOUND - no queue 'tasks'") == ""


def test_a_path_is_diagnosed_like_a_string():
    commands = ["mine/worker.py", Path("mine/worker.py"), Path("demo.py"), ["python", "worker.py"]]
    assert list(map(is_learners_program, commands)) == [True, True, False, False]


@pytest.fixture
def start(lab, tmp_path):
    """Return a function that starts the worker with these lines in the place of its subscription."""

    def start(lines):
        script = tmp_path / "worker.py"
        script.write_text(WORKER.replace("SUBSCRIBE", lines), encoding="utf-8")
        (program,) = lab.program(script, consumers=lab.queue("tasks"))
        lab.publish("tasks", tasks.equal(3, cost=0))
        return program

    return start


@pytest.mark.parametrize("lines", [SUBSCRIBE, DEAD_BRANCH], ids=["unused function", "dead branch"])
def test_an_ack_that_never_runs_does_not_hide_a_forgotten_one(lab, start, lines, capsys, monkeypatch):
    monkeypatch.setattr("labkit.experiments.completion.STALL_WARNING", 0.5)
    start(lines)
    run = lab.finish(timeout=FOREVER)
    assert capsys.readouterr().out.count(FORGOTTEN) == 1
    assert run.facts.still_unacknowledged == 1
    assert not run.ledger.notices


@pytest.mark.parametrize(
    "pending",
    ["threading.Timer(3000, print).start()", "connection.call_later(3000, print)"],
    ids=["thread", "timer"],
)
def test_a_program_with_a_thread_or_a_timer_may_still_acknowledge(lab, start, pending):
    program = start(f"{pending}\n{DEAD_BRANCH}")
    probes = lab.workspace.experiment.programs.probes
    until(lambda: probes.position(program), "the probe's first look")
    assert not probes.stalled_programs()
    assert probes.error(program) is None
    program.kill()


def test_a_program_only_polls_if_it_has_called_basic_get(lab, start):
    subscribe = "getattr(channel, 'basic_' + 'cons' + 'ume')('tasks', postpone)"
    start(f"if len(sys.argv) > 1:\n    channel.basic_get('tasks')\n{subscribe}")
    run = lab.finish(timeout=PATIENCE)
    assert run.counts.done == 3
    assert "basic_get" not in run.explain()
