"""Lesson 08: what its exercises refuse and accept, on the real broker; its incident, its watch.py, its Prometheus."""

import json
import shutil
import subprocess
import time
from dataclasses import replace
from pathlib import Path

import pika
import pytest
from answers import accepted, refused, variant, written
from waiting import PATIENCE, until

from labkit import tasks
from labkit.alerts import RULES, named
from labkit.exercises import Mark, lesson_08
from labkit.exercises.incident import CAUSES
from labkit.exercises.real_prometheus import prometheus, rule_file
from labkit.management import metrics_of

NOTEBOOK = Path(__file__).parents[2] / "notebooks" / "08_observability.ipynb"


# ---------------------------------------------------------------- the alert that is never raised


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({"== before.acknowledged": "== 0"}, "it was silent"),  # as the learner gets it
        ({" and now.acknowledged == before.acknowledged": ""}, "a worker that is well"),
        ({"now.unacknowledged > 0 and ": ""}, "nothing to do"),
        ({"now.unacknowledged": "now.ready"}, "ready was 0"),
        ({"== before": "< before"}, "it was silent"),
        ({"return ": "return True or "}, "a worker that is well"),
        ({"return ": ""}, "returns None"),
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
    orders, graveyard = "orders", "graveyard"
    shown = {  # by the broker's own metrics, not the lab's
        "a": lambda: lab.depth(orders)[1] == 0 and lab.depth(orders)[0] > 2,
        "b": lambda: (
            lab.management.queue(orders).unacknowledged > 2 and lab.management.queue(orders).acknowledged > 2
        ),
        "c": lambda: (
            lab.management.queue(orders).redelivered > 20 and lab.management.queue(orders).acknowledged > 2
        ),
        "d": lambda: lab.depth(graveyard)[0] > 2,
        "e": lambda: unroutable(lab) > before + 2 and lab.depth(orders) == (0, 2),
        "f": lambda: lab.depth(orders)[0] > 8 and lab.depth(orders)[1] == 1,
    }
    until(shown[cause], f"the broker's metrics of {CAUSES[cause]}")
    for other in CAUSES.keys() - {cause}:
        assert lesson_08.incident.check(other).mark is Mark.WRONG
    result = lesson_08.incident.check(cause.upper())
    assert result.mark is Mark.RIGHT and "The ledger: " in result.message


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


def test_watch_py_exits_with_1_if_waiting_tasks_do_not_get_fewer(lab, watch_py):
    lab.publish("emails", tasks.equal(5))
    (watch,) = lab.program("watch.py")
    until(lambda: watch.exit_code is not None, lambda: watch.output)
    assert watch.exit_code == 1 and "ALERT" in watch.output


def test_watch_py_raises_no_alert_for_an_idle_or_healthy_queue(lab, watch_py):
    (watch,) = lab.program("watch.py")
    until(lambda: watch.output.count("ready 0 consumers 0") > 5, "six lines about an idle queue")
    lab.workers(1, "emails", names=["Ada"], loads=False)
    lab.publish("emails", tasks.steady(60, 0.1), wait=False)
    until(lambda: watch.output.count("consumers 1") > 5, "six lines about Ada's work")
    assert watch.exit_code is None and "ALERT" not in watch.output


# ---------------------------------------------------------------- a real Prometheus

installed = pytest.mark.skipif(not shutil.which("prometheus"), reason="no prometheus on this machine")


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


@pytest.mark.skipif(not shutil.which("promtool"), reason="no promtool on this machine")
def test_prometheus_understands_every_rule(tmp_path):
    file = tmp_path / "rules.yml"
    file.write_text(json.dumps(rule_file([*RULES, replace(named("Unroutable"), name="Other")])))
    done = subprocess.run(["promtool", "check", "rules", file], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr + done.stdout
