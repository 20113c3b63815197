"""Lesson 08: what its exercises refuse and accept, on the real broker; its incident, its watch.py, its Prometheus."""

import os
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path
from types import SimpleNamespace

import nbformat
import pika
import pytest
import requests
from support.notebooks.exercise_answers import accepted, refused, variant, written
from support.runner.needs import needs_program
from support.waiting import PATIENCE, until

from labkit import tasks
from labkit.alerts import rules_for
from labkit.exercises import Mark, lesson_01, lesson_08
from labkit.exercises.lesson_08.alert_rule import Reading
from labkit.exercises.lesson_08.answers import entries_in_order
from labkit.exercises.lesson_08.incidents import CAUSES
from labkit.exercises.lesson_08.real_prometheus import prometheus
from labkit.management import metrics_of

NOTEBOOK = Path(__file__).parents[3] / "notebooks" / "08_observability.ipynb"


# ---------------------------------------------------------------- the alert that is never raised


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({"== before.acknowledged": "== 0"}, "had stopped acknowledging"),
        ({" and now.acknowledged == before.acknowledged": ""}, "a healthy worker"),
        ({"is_holding and ": ""}, "the queue was idle"),
        ({"before.unacknowledged > 0 and ": ""}, "only just received a task"),
        ({" and now.unacknowledged > 0": ""}, "was idle again"),
        ({"now.unacknowledged > 0": "now.ready > 0"}, "had stopped acknowledging"),
        (
            {"now.unacknowledged > 0": "now.unacknowledged > before.unacknowledged"},
            "had stopped acknowledging",
        ),
        ({"now.unacknowledged > 0": "now.unacknowledged == before.unacknowledged"}, "kept taking messages"),
        ({"now.unacknowledged > 0": "now.unacknowledged >= before.unacknowledged"}, "had been killed"),
        ({"now.unacknowledged > 0": "now.unacknowledged > 1"}, "prefetch limit of 1"),
        ({"== before.acknowledged": "== before.acknowledged > 0"}, "never acknowledged"),
        ({"== before.acknowledged": "<= before.acknowledged + 1"}, "a slow worker"),
        ({"return ": ""}, "returned None"),
        ({"now.acknowledged": "now.acks"}, "AttributeError"),
    ],
)
def test_an_alert_that_misses_the_problem_or_is_raised_without_one_is_refused(changes, said):
    refused(lesson_08.alarm, variant(lesson_08.alarm, changes), said, only=[False])


def silent_unless_stuck(before, now):
    if min(before.unacknowledged, now.unacknowledged) and now.acknowledged <= before.acknowledged:
        return True
    return None


@pytest.mark.parametrize(
    "rule",
    [silent_unless_stuck, lambda before, now: before[1] and now[1] and not now[3] - before[3]],
)
def test_another_way_to_compare_the_readings_is_accepted(rule):
    accepted(lesson_08.alarm, rule, only=[False])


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


@pytest.fixture(scope="module")
def monitor():
    """The functions of watch.py."""
    (program,) = written(NOTEBOOK, "watch.py")
    names = {}
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("AMQP_URL", "amqp://127.0.0.1")
        patch.setenv("MANAGEMENT_URL", "")
        exec(program.partition("interval, *queues")[0], names)
    return SimpleNamespace(**names)


def test_watch_py_has_the_solution_and_the_readings_that_the_check_passes(monitor):
    (program,) = written(NOTEBOOK, "watch.py")
    assert lesson_08.alarm.solution_code in program
    assert monitor.Reading._fields == Reading._fields
    assert cell_source("read-numbers").partition("\n\n\n")[2] in program


@pytest.mark.parametrize(
    ("before", "now", "said"),
    [
        ((0, 0, 1, 9), (0, 0, 1, 9), "ok"),
        ((0, 1, 1, 9), (0, 1, 1, 21), "ok"),
        ((0, 0, 0, 9), (0, 0, 0, 9), "ok"),  # nobody consumes, but nothing waits
        ((0, 0, 1, 9), (500, 1, 1, 9), "ok"),  # a burst has only just arrived
        ((40, 1, 1, 9), (60, 1, 1, 49), "ok"),  # every message of the first reading has been processed
        ((41, 1, 1, 9), (60, 1, 1, 49), "backlog"),
        ((0, 1, 1, 900), (0, 1, 1, 3), "ok"),  # the broker has restarted
        ((0, 1, 1, 9), (1, 0, 0, 9), "no consumer"),
        ((0, 2, 1, 9), (0, 2, 1, 9), "without acknowledging"),
        ((7, 1, 1, 9), (9, 1, 1, 9), "without acknowledging"),
    ],
)
def test_watch_py_reports_what_two_readings_show(monitor, before, now, said):
    assert said in monitor.report(Reading(*before), Reading(*now))


def test_watch_py_exits_with_the_reason_if_a_queue_does_not_exist(lab, tmp_path):
    (program,) = written(NOTEBOOK, "watch.py")
    (tmp_path / "watch.py").write_text(program, encoding="utf-8")
    variables = {**os.environ, "AMQP_URL": lab.amqp_url, "MANAGEMENT_URL": lab.broker.management_url}
    command = [sys.executable, "watch.py", "1", "emials"]
    watch = subprocess.run(
        command, cwd=tmp_path, env=variables, capture_output=True, text=True, timeout=PATIENCE
    )
    assert watch.returncode == 1 and "404" in watch.stderr and "emials" in watch.stderr
    assert f":{lab.broker.management_credentials[1]}@" not in watch.stderr


# ---------------------------------------------------------------- the numbers that the lesson names


def test_the_four_numbers_belong_to_one_queue_and_the_acks_outlast_their_channel(lab, channel):
    names = {"lab": lab, "lesson_01": lesson_01}
    exec(cell_source("read-numbers"), names)
    queue = lab.queue("a/b #1")
    lab.publish(queue, tasks.equal(9))
    lab.publish(lab.queue("other"), tasks.equal(7))
    with lab.channel() as earlier:
        for _ in range(4):
            earlier.basic_ack(earlier.basic_get(queue)[0].delivery_tag)
        until(lambda: names["read"](queue) == (5, 0, 0, 4), lambda: names["read"](queue))
    channel.basic_qos(prefetch_count=2)
    channel.basic_consume(queue, lambda *_: None)
    until(lambda: names["read"](queue) == (3, 2, 1, 4), lambda: names["read"](queue))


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


def test_an_older_line_of_the_log_is_not_taken_for_an_error_that_has_yet_to_appear():
    log = ["refused 1", "closed 1", "refused 2"]
    assert entries_in_order(log, ["refused", "closed"]) == ["refused 2"]
    assert entries_in_order([*log, "other", "closed 2"], ["refused", "closed"]) == ["refused 2", "closed 2"]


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
