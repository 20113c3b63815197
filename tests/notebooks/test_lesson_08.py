"""Lesson 08: what its exercises refuse and accept, on the real broker; its incident, its watch.py, its Prometheus."""

import contextlib
import re
import shutil
import sys
import time
from pathlib import Path
from types import SimpleNamespace

import nbformat
import pika
import pytest
import requests
from support.exercise_answers import accepted, refused, variant, written
from support.needs import needs_program
from support.waiting import PATIENCE, until

from labkit import tasks
from labkit.alerts import rules_for
from labkit.exercises import Mark, lesson_08
from labkit.exercises.lesson_08.incidents import CAUSES
from labkit.exercises.lesson_08.real_prometheus import prometheus
from labkit.management import metrics_of

NOTEBOOK = Path(__file__).parents[2] / "notebooks" / "08_observability.ipynb"


# ---------------------------------------------------------------- the alert that is never raised


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({"== before.acknowledged": "== 0"}, "stayed silent"),  # as the learner gets it
        ({" and now.acknowledged == before.acknowledged": ""}, "a healthy worker"),
        ({"now.unacknowledged > 0 and ": ""}, "the queue is idle"),
        ({"now.unacknowledged": "now.ready"}, "ready was 0"),
        ({"== before": "< before"}, "stayed silent"),
        ({"return ": "return True or "}, "a healthy worker"),
        ({"return ": ""}, "returned None"),
        ({"now.acknowledged": "now.acks"}, "AttributeError"),
    ],
)
def test_an_alert_that_misses_the_problem_or_is_raised_without_one_is_refused(broker, changes, said):
    refused(lesson_08.alarm, variant(lesson_08.alarm, changes), said, only=[True])


def test_another_way_to_compare_with_the_snapshot_before_is_accepted(broker):
    difference = {"now.acknowledged == before.acknowledged": "not now.acknowledged - before.acknowledged"}
    accepted(lesson_08.alarm, variant(lesson_08.alarm, difference), only=[True])


# ---------------------------------------------------------------- the incident


@pytest.mark.parametrize("cause", CAUSES)
def test_the_broker_shows_each_incident_and_only_its_cause_is_accepted(lab, cause):
    before = unroutable(lab)
    lesson_08.incident.start(lab, cause)
    orders = "orders"
    shown = {  # by the broker's own metrics, not the lab's
        "a": lambda: lab.depth(orders)[1] == 0 and lab.depth(orders)[0] > 2,
        "b": lambda: (
            lab.management.queue(orders).unacknowledged > 2 and lab.management.queue(orders).acknowledged > 2
        ),
        "c": lambda: (
            lab.management.queue(orders).redelivered > 20 and lab.management.queue(orders).acknowledged > 2
        ),
        "d": lambda: lab.depth("failed")[0] > 2,
        "e": lambda: unroutable(lab) > before + 2 and lab.depth(orders) == (0, 2),
        "f": lambda: lab.depth(orders)[0] > 8 and lab.depth(orders)[1] == 1,
    }
    until(shown[cause], f"the broker's metrics of {CAUSES[cause]}")
    for other in CAUSES.keys() - {cause}:
        assert lesson_08.incident.check(other).mark is Mark.WRONG
    result = lesson_08.incident.check(cause.upper())
    assert result.mark is Mark.RIGHT and "The lab's records show that " in result.message


def unroutable(lab):
    totals = metrics_of(lab.broker).totals("rabbitmq_global_messages_unroutable")
    return totals["rabbitmq_global_messages_unroutable_dropped_total"]


def test_an_incident_is_chosen_at_random_and_not_revealed(lab, capsys):
    lesson_08.incident.start(lab)
    assert lesson_08.incident.cause in CAUSES
    assert lesson_08.incident.check(...).mark is Mark.NOT_ATTEMPTED
    assert lesson_08.incident.check("x").mark is Mark.WRONG
    printed = capsys.readouterr().out
    assert CAUSES[lesson_08.incident.cause] not in printed
    lesson_08.incident.reveal()
    assert CAUSES[lesson_08.incident.cause] in capsys.readouterr().out


# ---------------------------------------------------------------- how long they waited


def test_a_wait_is_from_publishing_to_the_first_start(lab):
    queue = lab.queue("waits")
    lab.publish(queue, tasks.equal(3))
    lab.workers(1, queue, names=["Ada"], prefetch=1, seconds_per_dot=0.1)
    waits = lesson_08.waits(lab.finish(), "Ada")
    assert len(waits) == 3
    # Each task before it takes at least 0.1 s.
    assert waits[1] > 0.09 and waits[2] > 0.19


# ---------------------------------------------------------------- watch.py


@pytest.fixture
def watch_py(tmp_path, monkeypatch, lab):
    (program,) = written(NOTEBOOK, "watch.py")
    monkeypatch.chdir(tmp_path)
    Path("watch.py").write_text(program + "\n", encoding="utf-8")
    lab.queue("emails")


def test_watch_py_exits_with_1_if_the_queue_is_not_draining(lab, watch_py):
    lab.publish("emails", tasks.equal(5))
    (watch,) = lab.program("watch.py", arguments=[1])
    until(lambda: watch.exit_code is not None, lambda: watch.output)
    assert watch.exit_code == 1 and "is not draining" in watch.output


def alert_for(backlog, monkeypatch):
    """Return the alert of watch.py if ``backlog(second)`` messages are ready, or None after 15 simulated minutes."""
    seconds = iter(range(900))

    def queue_declare(queue, passive):
        return SimpleNamespace(method=SimpleNamespace(message_count=backlog(next(seconds)), consumer_count=1))

    connection = SimpleNamespace(channel=lambda: SimpleNamespace(queue_declare=queue_declare))
    (program,) = written(NOTEBOOK, "watch.py")
    monkeypatch.setenv("AMQP_URL", "amqp://127.0.0.1")
    monkeypatch.setattr(sys, "argv", ["watch.py"])
    monkeypatch.setattr(pika, "Connection", lambda parameters: contextlib.nullcontext(connection))
    try:
        exec(program.replace("time.sleep(1)", "pass"), {})
    except SystemExit as alert:
        return alert.code
    except StopIteration:
        return None


HEALTHY = {
    "idle": lambda second: 0,
    "10 s tasks": lambda second: max(0, 50 - second // 10),
    "30 s tasks": lambda second: max(0, 20 - second // 30),
    "10 s tasks that keep arriving": lambda second: 2 + (second % 10 < 4),
    "a batch that takes a while to publish": lambda second: max(0, min(20 * second, 100) - second // 10),
    "a second batch": lambda second: max(0, 20 + 100 * (second > 60) - second // 10),
    "ever larger bursts that drain": lambda second: max(0, 10 + second // 20 - 5 * (second % 20)),
}


@pytest.mark.parametrize("backlog", HEALTHY.values(), ids=HEALTHY)
def test_watch_py_stays_silent_while_the_worker_keeps_up(backlog, monkeypatch):
    assert alert_for(backlog, monkeypatch) is None


@pytest.mark.parametrize("period", [3, 10, 25, 60, 120])
def test_watch_py_notices_a_backlog_that_grows_in_bursts(period, monkeypatch):
    def backlog(second):
        """Each burst has 50% more tasks than the worker can process before the next one."""
        return 3 * period * (second // period + 1) - 2 * second

    assert "keeps growing" in alert_for(backlog, monkeypatch)


def test_watch_py_notices_a_worker_that_stops_halfway(monkeypatch):
    assert "is not draining" in alert_for(lambda second: max(40, 100 - second), monkeypatch)


@pytest.mark.night
def test_watch_py_tells_long_tasks_from_bursts_on_a_real_broker(lab, watch_py):
    def readings():
        return watch.output.count("ready")

    lab.workers(1, "emails", prefetch=1, seconds_per_dot=10, loads=False)
    lab.publish("emails", tasks.equal(8))
    (watch,) = lab.program("watch.py")
    until(lambda: readings() > 35 or watch.exit_code is not None, lambda: watch.output, 2 * PATIENCE)
    assert watch.exit_code is None, watch.output
    while watch.exit_code is None and readings() < 120:
        lab.publish("emails", tasks.equal(10))
        next_burst = readings() + 8
        until(lambda due=next_burst: readings() >= due or watch.exit_code is not None, lambda: watch.output)
    assert "keeps growing" in watch.output


# ---------------------------------------------------------------- the numbers that the lesson names


def test_the_three_numbers_belong_to_one_queue(lab, channel):
    names = {"lab": lab}
    exec(cell_source("read-numbers"), names)
    for queue, count in {"tasks": 2, "other": 3}.items():
        lab.publish(lab.queue(queue), tasks.equal(count + 1))
        for _ in range(count):
            channel.basic_ack(channel.basic_get(queue)[0].delivery_tag)
    until(lambda: lab.management.queue("other").acknowledged == 3, "RabbitMQ to count the other queue's acks")
    assert names["read_metrics"](channel) == (1, 0, 2)


def test_each_metric_in_the_table_is_at_the_endpoint_that_it_names(lab):
    if lab.version < (4,):
        pytest.skip("RabbitMQ 3 has no counters per queue.")
    text = cell_source("counter-how")
    rows = re.findall(r"`(rabbitmq_\w+)`.* \| `(/metrics[/\w]*)` \|", text)
    families = re.findall(r"- (\w+_metrics)$", text, re.M)
    queue = lab.queue("table")
    lab.workers(1, queue, loads=False)
    lab.publish(queue, tasks.equal(1, cost=0))

    def missing():
        pages = {
            path: requests.get(lab.broker.prometheus_url + path, {"family": families}, timeout=PATIENCE).text
            for path in ("/metrics", "/metrics/detailed")
        }
        return [name for name, path in rows if f"\n{name}" not in pages[path]]

    assert len(rows) == 9
    until(lambda: not missing(), lambda: f"these metrics: {missing()}")


def test_a_task_that_exceeds_the_delivery_limit_is_not_counted_as_rejected(lab, channel):
    def counters():
        prefix = "rabbitmq_global_messages_dead_lettered_"
        totals = metrics_of(lab.broker).totals(prefix)
        return totals[f"{prefix}rejected_total"], totals[f"{prefix}delivery_limit_total"]

    rejected, over_the_limit = counters()
    queue = lab.queue("limited", arguments={"x-queue-type": "quorum", "x-delivery-limit": 0})
    lab.publish(queue, tasks.equal(1))
    channel.basic_reject(channel.basic_get(queue)[0].delivery_tag, requeue=True)
    until(lambda: counters()[1] > over_the_limit, "the delivery limit to be counted")
    assert counters()[0] == rejected


def cell_source(cell_id):
    return next(cell.source for cell in nbformat.read(NOTEBOOK, as_version=4).cells if cell.id == cell_id)


# ---------------------------------------------------------------- a real Prometheus

installed = needs_program("prometheus")


def test_prometheus_is_none_if_it_is_not_installed(lab, monkeypatch):
    monkeypatch.setattr(shutil, "which", lambda name: None)
    assert prometheus(lab) is None


@installed
def test_a_real_prometheus_raises_the_alert_and_is_deleted_afterwards(lab):
    server = prometheus(lab)
    folder = server._folder
    before, queue = lab.queue("before"), lab.queue("unattended")
    with lab.channel() as channel:  # another cell has left something that is worth an alert, too
        channel.basic_publish("", before, b"old", pika.BasicProperties(timestamp=int(time.time()) - 3600))
    until(lambda: "OldestTooOld" in server.firing(before), "the other alert", 2 * PATIENCE)
    assert server.firing(queue) == []
    lab.publish(queue, tasks.equal(5))
    until(lambda: server.firing(queue) == ["NobodyConsumes"], "the alert", 2 * PATIENCE)
    program = lab.programs["prometheus"]
    lab.begin()
    assert program.exit_code is not None and not folder.exists()


@pytest.mark.night
@installed
def test_in_a_real_prometheus_a_healthy_queue_does_not_hide_other_queues(lab):
    server = prometheus(lab, rules_for(longest_task=3))
    for queue in ("healthy", "stuck", "slow"):
        lab.queue(queue)
    lab.workers(1, "healthy", names=["Ada"], loads=False)
    lab.workers(1, "stuck", names=["Ben"], ack="forgotten", loads=False)
    lab.workers(1, "slow", names=["Cleo"], prefetch=1, seconds_per_dot=1, loads=False)
    lab.publish("healthy", tasks.steady(5000, 0.05, cost=0), wait=False)
    lab.publish("stuck", tasks.equal(5))
    lab.publish("slow", tasks.equal(150))
    until(lambda: "NothingAcknowledged" in server.firing("stuck"), "the stuck queue's alert", 2 * PATIENCE)
    until(lambda: "WaitsTooLong" in server.firing("slow"), "the slow queue's alert", 2 * PATIENCE)
    assert lab.management.queue("healthy").acknowledged > 0
    assert server.firing("healthy") == []
