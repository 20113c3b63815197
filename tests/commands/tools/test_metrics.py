"""``labkit metrics``: the state of a broker, and an exit status of 1 for an alert."""

import os
from dataclasses import replace
from types import SimpleNamespace

import pytest
from support.commands.terminal import labkit
from support.waiting import until

from labkit import tasks
from labkit.commands import cli
from labkit.commands.shared import arguments
from labkit.lab import Lab
from labkit.tools.diagnosis import metrics, metrics_findings


def test_it_shows_queues_workers_and_counters_and_the_number_of_alerts(broker, monkeypatch, capsys):
    def process(count):
        """Publish tasks, and wait until RabbitMQ has counted Ada's acknowledgements."""
        expected = lab.ledger.counts().published + count
        lab.publish(queue, tasks.equal(count, cost=0))
        until(lambda: lab.management.queue(queue).acknowledged == expected, "the broker to count the acks")

    # The work replaces the first pause between readings, so the test doesn't depend on the machine's speed.
    pause_with(monkeypatch, lambda: process(3))
    with Lab("metrics", progress=False, on_progress=lambda *_: None) as lab:
        queue = lab.queue("jobs")
        lab.workers(1, queue, names=["Ada"], prefetch=5)
        process(4)
        status = cli.main(["metrics"])
    printed = capsys.readouterr()
    assert status == 0, printed
    assert "Nothing here would raise an alert." in printed.out
    (of_ada,) = [line.split() for line in printed.out.splitlines() if line.startswith("Ada")]
    assert of_ada[1] == queue and of_ada[-1] == "5"
    (acknowledged,) = [line.split() for line in printed.out.splitlines() if line.startswith("acknowledged")]
    assert int(acknowledged[1].replace(",", "")) >= 7
    assert acknowledged[2] == "3"


def test_ready_messages_without_a_consumer_are_an_alert(broker):
    with Lab("metrics", progress=False, on_progress=lambda *_: None) as lab:
        queue = lab.queue("jobs")
        lab.publish(queue, tasks.equal(3))
        answer = labkit("metrics", "--seconds", "0.5", "--url", lab.broker.amqp_url, **metrics_urls(broker))
    assert answer.returncode == 1, answer.stderr
    assert f"NobodyConsumes ({queue}): Messages are waiting, but the queue has no consumer." in answer.stdout
    assert "There are no consumers." in answer.stdout


def test_a_finding_is_printed_without_changing_the_exit_status(lab, channel, monkeypatch, capsys):
    for name, auto_delete in {"careless": False, "replies": True}.items():
        channel.queue_declare(name, durable=True, auto_delete=auto_delete)
        channel.basic_consume(name, lambda *_: None, auto_ack=True)
    until(
        lambda: sum(row.consumer_count for row in lab.management.channels()) == 2,
        "the consumers to be listed",
    )
    monkeypatch.setenv("LABKIT_VHOST", lab.broker.vhost)
    status = cli.main(["metrics", "--seconds", "0.1"])
    printed = capsys.readouterr().out
    for name in ("careless", "replies"):
        channel.queue_delete(name)
    assert status == 0, printed
    assert printed.count("uses automatic acknowledgement") == 1
    assert "Queue careless in " in printed


@pytest.fixture
def holding(lab, channel, monkeypatch):
    """Hold messages of the queues "stuck" and "busy", and return a function that acknowledges one of "busy"."""

    def acknowledge():
        expected = lab.management.queue("busy").acknowledged + 1
        channel.basic_ack(tags.pop())
        until(lambda: lab.management.queue("busy").acknowledged == expected, "RabbitMQ to count the ack")

    for queue in (lab.queue("stuck"), lab.queue("busy")):
        lab.publish(queue, tasks.equal(2))
    channel.basic_consume("stuck", lambda *_: None)
    tags = [channel.basic_get("busy")[0].delivery_tag for _ in range(2)]
    for queue in ("stuck", "busy"):
        until(lambda queue=queue: lab.management.queue(queue).unacknowledged == 2, "RabbitMQ to report them")
    monkeypatch.setenv("LABKIT_VHOST", lab.broker.vhost)
    return acknowledge


def pause_with(monkeypatch, *steps):
    """Replace the command's pauses with these steps, and its clock with one that only the pauses advance."""
    remaining = list(steps)
    clock = SimpleNamespace(now=0.0)
    take = metrics.Look.take

    def sleep(seconds):
        clock.now += seconds
        if remaining:
            remaining.pop(0)()

    monkeypatch.setattr(metrics, "time", SimpleNamespace(sleep=sleep))
    monkeypatch.setattr(metrics_findings, "MAX_SECONDS", 0)
    monkeypatch.setattr(metrics.Look, "take", lambda look: replace(take(look), time=clock.now))


@pytest.mark.parametrize("options", [["--seconds", "1"], ["--queue", "stuck"]], ids=" ".join)
def test_a_busy_queue_does_not_hide_a_stuck_one(holding, monkeypatch, capsys, options):
    pause_with(monkeypatch, holding, *[lambda: None] * 10, holding)
    assert cli.main(["metrics", *options]) == 1
    (alert,) = [line for line in capsys.readouterr().out.splitlines() if "NothingAcknowledged" in line]
    assert "stuck" in alert
    assert "busy" not in alert


def test_a_task_that_takes_ten_seconds_is_not_an_alert(holding, monkeypatch, capsys):
    pause_with(monkeypatch, *[lambda: None] * 9, holding)
    status = cli.main(["metrics", "--queue", "busy"])
    printed = capsys.readouterr().out
    assert status == 0, printed
    assert "Acked in 10 s" in printed
    assert "stuck" not in printed


def test_a_burst_that_drains_in_two_seconds_is_not_an_alert(lab, channel, monkeypatch, capsys):
    def burst():
        lab.publish(queue, tasks.equal(30))
        until(lambda: lab.depth(queue) == (30, 0), "the burst to arrive")

    queue = lab.queue("burst")
    monkeypatch.setenv("LABKIT_VHOST", lab.broker.vhost)
    pause_with(monkeypatch, burst, lambda: None, lambda: channel.queue_purge(queue))
    status = cli.main(["metrics", "--queue", queue, "--seconds", "1"])
    printed = capsys.readouterr().out
    assert status == 0, printed
    assert "Acked in 3 s" in printed


def test_queues_in_use_come_first_and_the_others_show_which_lesson_has_them(broker, channel, new_queue):
    idle = new_queue("a-first-by-its-name")
    channel.queue_declare(idle, durable=True)
    with Lab("metrics", progress=False, on_progress=lambda *_: None) as lab:
        queue = lab.queue("jobs")
        lab.workers(1, queue, loads=False)
        answer = labkit("metrics", "--seconds", "0.5")
    lines = answer.stdout.splitlines()
    assert lines[2].startswith(f"{queue} in {lab.broker.vhost} "), answer.stdout
    assert any(line.startswith(f"{idle} ") for line in lines[3:])


def test_it_looks_at_each_virtual_host_of_a_learner_in_a_class(lab):
    lab.queue("jobs")
    answer = labkit("metrics", "--seconds", "0.1", LABKIT_VHOST=f"{lab.vhost('second')},{lab.broker.vhost}")
    assert f"jobs in {lab.broker.vhost} " in answer.stdout, answer.stderr


def test_the_error_without_metrics_names_the_plugin_to_enable(broker):
    answer = labkit(
        "metrics",
        "--url",
        broker.amqp_url,
        **metrics_urls(broker) | {"LABKIT_PROMETHEUS_URL": "http://127.0.0.1:1"},
    )
    assert answer.returncode == 1
    assert "rabbitmq_prometheus" in answer.stderr


@pytest.mark.parametrize("command", [["metrics"], ["tap"], ["worker"], ["send", "x"]], ids="-".join)
def test_with_the_labs_broker_down_no_other_broker_is_used(broker, tmp_path, monkeypatch, capsys, command):
    """This one has the usual ports, or ports near them."""
    monkeypatch.delenv("LABKIT_RABBITMQ_VERSION", raising=False)  # the other home has no copy of it
    monkeypatch.setenv("LABKIT_HOME", str(tmp_path))
    monkeypatch.setenv("LABKIT_BROKER", "node")
    monkeypatch.delenv("LABKIT_AMQP_URL", raising=False)
    assert cli.main(command) == 1
    assert "The lab's broker isn't running." in capsys.readouterr().err


@pytest.mark.parametrize(
    ("url", "host"), [("amqp://class.example/", "page.example"), ("amqp://other.example/", "other.example")]
)
def test_the_addresses_of_another_broker_are_not_used_for_the_one_of_url(monkeypatch, url, host):
    for name, value in {
        "LABKIT_BROKER": "remote",
        "LABKIT_AMQP_URL": "amqp://class.example/",
        "LABKIT_MANAGEMENT_URL": "http://page.example:15672",
        "LABKIT_PROMETHEUS_URL": "http://page.example:15692",
    }.items():
        monkeypatch.setenv(name, value)
    found = arguments.find_broker(install=False, url=url)
    assert found.management_url == f"http://{host}:15672"
    assert found.prometheus_url == f"http://{host}:15692"


def metrics_urls(broker):
    """Return the variables that name the broker's metrics, for a broker that is given by its URL."""
    known = {"LABKIT_MANAGEMENT_URL": broker.management_url, "LABKIT_PROMETHEUS_URL": broker.prometheus_url}
    assert "LABKIT_AMQP_URL" not in os.environ or broker.kind == "remote"
    return known
