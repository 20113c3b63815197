"""A connection that RabbitMQ drops for missed heartbeats is named as that, and no other lost connection is."""

import contextlib
import subprocess
import sys
from pathlib import Path

import pika
import pytest
from support.commands.terminal import Program
from support.waiting import until

from labkit import charts
from labkit.commands.tap.tap_table import TapTable
from labkit.ledger import Kind, Ledger
from labkit.results.one_run.run import Run
from labkit.tap import Tap
from labkit.tap.heartbeats import HeartbeatWatch

PROGRAMS = Path(__file__).parent / "programs"
REASON = "missed heartbeats (timeout: 1 s)"


@pytest.mark.realtime
def test_programs_that_send_no_heartbeats_are_named_with_the_cause(tap, ledger, queue, channel, capsys):
    channel.queue_declare(queue, durable=True)
    channel.basic_publish("", queue, b"slow")
    names = ["blocking_amqp.py", "blocking_pika.py"]
    table = TapTable(tap)
    with contextlib.ExitStack() as programs:
        for name in names:
            command = sys.executable, PROGRAMS / name
            programs.enter_context(
                Program(*command, stdin=subprocess.PIPE, AMQP_URL=tap.parameters, QUEUE=queue)
            )
        until(lambda: table.show() or len(ledger.closures()) == len(names), "RabbitMQ to drop both")
        table.show()
    output = capsys.readouterr().out
    for name in names:
        assert f"[!] The broker closed {name}'s connection: {REASON}" in output
    assert "[-] blocking_pika.py was disconnected for missed heartbeats" in output
    assert ".py disconnected" not in output
    assert output.count("is blocking the thread that sends the heartbeats") == 1
    assert ledger.counts().waiting == 1
    assert "missed heartbeats" in charts.timeline(Run("tap", ledger)).title


@pytest.mark.night
def test_a_program_is_not_blamed_for_heartbeats_that_the_tap_held_back(tap, ledger, capsys):
    table = TapTable(tap)
    connection = pika.Connection(pika.URLParameters(f"{tap.parameters}?heartbeat=1"))
    assert tap.silence() == 1
    until(ledger.closures, "RabbitMQ to drop it")
    table.show()
    tap.cut()
    until(lambda: connection.is_closed, "the client to notice")
    output = capsys.readouterr().out
    assert REASON in output
    assert "is blocking the thread" not in output


@pytest.mark.parametrize("fault", ["kill", "cut", "network"])
def test_heartbeats_are_not_blamed_for_a_kill_or_a_cut(home, queue, channel, fault):
    """The network between the tap and RabbitMQ is a second tap."""
    channel.queue_declare(queue, durable=True)
    channel.basic_publish("", queue, b"slow")
    ledger = Ledger()
    with Tap(home.parameters("tap"), Ledger()) as network, Tap(network.parameters, ledger) as tap:
        command = sys.executable, PROGRAMS / "blocking_pika.py"
        with Program(
            *command, stdin=subprocess.PIPE, AMQP_URL=tap.parameters, QUEUE=queue, HEARTBEAT=600
        ) as worker:
            until(lambda: ledger.counts().in_flight, "the delivery")
            {"kill": worker.process.kill, "cut": tap.cut, "network": network.disconnect}[fault]()
            (end,) = until(lambda: list(ledger.events({Kind.CRASHED, Kind.DISCONNECTED})), "the end")
    assert "heartbeat" not in end.note
    assert ledger.closures() == []


def watch(timeout, *sent):
    heartbeats = HeartbeatWatch()
    heartbeats.timeout = timeout
    for now in sent:
        heartbeats.client_sent(now)
    return heartbeats


@pytest.mark.parametrize(
    ("timeout", "sent", "closed", "missed"),
    [
        (60, [0], 121, True),
        (60, [0], 119, False),
        (0, [0], 1000, False),
        (60, [0, 150], 151, False),  # RabbitMQ may have tolerated that silence
        (60, [0, 200], 201, True),  # the client woke up, and only then did the close get through
        (60, [0, 200, 230, 260], 270, False),
    ],
)
def test_only_a_silence_of_two_timeouts_explains_a_close(timeout, sent, closed, missed):
    assert bool(watch(timeout, *sent).explain_close(closed)) is missed


def test_silence_during_a_resource_alarm_does_not_count():
    heartbeats = watch(60, 0)
    heartbeats.set_blocked(True, 1)
    assert heartbeats.explain_close(500) is None
    heartbeats.set_blocked(False, 500)
    assert heartbeats.explain_close(501) is None
    assert heartbeats.explain_close(700)
