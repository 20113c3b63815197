"""Prometheus and the lab agree, second by second, on which alerts are pending and which are raised."""

import json
import os
import random
import subprocess
from dataclasses import replace

import pytest
from support.loads.alert_histories import HISTORIES, SECONDS, Queue, healthy, snapshot_of
from support.setup.promtool import provide_promtool

from labkit.alerts import RULES, rules_for
from labkit.alerts.watcher import AlertTracker
from labkit.exercises.lesson_08.real_prometheus import rule_file

# Prometheus extrapolates while a range isn't full, so every history starts with this many idle seconds.
IDLE_SECONDS = 60
RANDOM_SECONDS = 400
SEEDS = range(3)
QUEUE_GAUGES = {"messages_ready": "ready", "consumers": "consumers", "messages_unacked": "unacknowledged"}
QUEUE_COUNTERS = {"messages_acked_total": "acknowledged", "messages_redelivered_total": "redelivered"}
# Each of these fields of a snapshot is the sum of two metrics.
TOTALS = {
    "dead_lettered": (
        "global_messages_dead_lettered_rejected_total",
        "global_messages_dead_lettered_delivery_limit_total",
    ),
    "unroutable": ("global_messages_unroutable_dropped_total", "global_messages_unroutable_returned_total"),
    "alarms": ("alarms_memory_used_watermark", "alarms_free_disk_space_watermark"),
}


@pytest.fixture(scope="module")
def promtool(installation):
    return provide_promtool()


def named_histories():
    """Return the snapshots of a broker with a queue for each of the ``HISTORIES``."""
    histories = {name: history for name, (history, _) in HISTORIES.items()} | {"healthy": healthy}
    snapshots = [snapshot_of(second, dict.fromkeys(histories, Queue())) for second in range(IDLE_SECONDS)]
    for second in SECONDS:
        queues = {name: history(second) for name, history in histories.items()}
        snapshots.append(snapshot_of(IDLE_SECONDS + second, queues))
    return snapshots


def random_queue(generator):
    """Yield a queue's metrics at each second, in phases of random lengths and rates."""
    queue = Queue()
    while True:
        consumers = generator.randint(0, 3)
        max_published = generator.choice([0, 2, 12])
        max_acknowledged = consumers * generator.choice([0, 1, 12])
        max_redelivered = consumers * generator.choice([0, 0, 1, 4])
        for _ in range(generator.choice([1, 2, 6, 25, 50])):
            ready = queue.ready + generator.randint(0, max_published)
            acknowledged = min(ready, generator.randint(0, max_acknowledged))
            queue = Queue(
                ready=ready - acknowledged,
                consumers=consumers,
                unacknowledged=min(ready, consumers),
                acknowledged=queue.acknowledged + acknowledged,
                redelivered=queue.redelivered + generator.randint(0, max_redelivered),
                oldest=queue.oldest + 1 if ready > acknowledged else 0,
            )
            yield queue


def random_history(seed):
    """Return the snapshots of a broker with three random queues."""
    generator = random.Random(seed)
    sources = {name: random_queue(generator) for name in ("a", "b", "c")}
    snapshots = [snapshot_of(second, dict.fromkeys(sources, Queue())) for second in range(IDLE_SECONDS)]
    totals = dict.fromkeys(TOTALS, 0)
    for second in range(IDLE_SECONDS, RANDOM_SECONDS):
        for counter in ("dead_lettered", "unroutable"):
            if generator.random() < 0.03:
                totals[counter] += 1
        if generator.random() < 0.05:
            totals["alarms"] = 1 - totals["alarms"]
        queues = {name: next(source) for name, source in sources.items()}
        snapshots.append(snapshot_of(second, queues, **totals))
    return snapshots


def random_outages(seed):
    """Return the snapshots of an idle broker that often doesn't respond."""
    generator = random.Random(seed)
    return [snapshot_of(second, {}, down=generator.random() < 0.4) for second in SECONDS]


def scrape(snapshot, variant):
    """Return the values by series. Variant 1 has RabbitMQ 3's counters, and the second of each of ``TOTALS``."""
    values = {'up{job="rabbitmq"}': int(not snapshot.down)}
    for field, names in TOTALS.items():
        values[f"rabbitmq_{names[variant]}"] = getattr(snapshot, field)
        values[f"rabbitmq_{names[1 - variant]}"] = 0
    for name in snapshot.queues:
        queue = snapshot.only(name)
        labels = f'{{vhost="/",queue="{name}",instance="node"}}'
        for metric, field in QUEUE_GAUGES.items():
            values[f"rabbitmq_detailed_queue_{metric}{labels}"] = getattr(queue, field)
        for level in ("queue", "channel")[variant:]:
            for metric, field in QUEUE_COUNTERS.items():
                values[f"rabbitmq_detailed_{level}_{metric}{labels}"] = getattr(queue, field)
        timestamp = snapshot.time - queue.oldest if queue.oldest else 0
        values[f"rabbitmq_detailed_queue_head_message_timestamp{labels}"] = timestamp
    return values


def promtool_case(snapshots, rules, variant=0):
    """Return a case for ``promtool test rules`` that expects the lab's alerts, and the names of the raised ones."""
    tracker = AlertTracker()
    checks = []
    for snapshot in snapshots:
        tracker.update(snapshot, rules)
        samples = [alert_sample(alert) for alert in tracker.alerts if alert.until is None]
        query = "max by (alertname, alertstate, queue) (ALERTS)"
        checks.append({"expr": query, "eval_time": f"{snapshot.time}s", "exp_samples": samples})
    scrapes = [scrape(snapshot, variant) for snapshot in snapshots]
    series = [
        {"series": name, "values": " ".join(str(values[name]) for values in scrapes)} for name in scrapes[0]
    ]
    raised = {alert.name for alert in tracker.alerts if alert.raised is not None}
    return {"interval": "1s", "input_series": series, "promql_expr_test": checks}, raised


def alert_sample(alert):
    state = "pending" if alert.raised is None else "firing"
    queue = f',queue="{alert.queue}"' if alert.queue else ""
    return {"labels": f'{{alertname="{alert.name}",alertstate="{state}"{queue}}}', "value": 1}


def differences(promtool, folder, rules, case):
    """Return the start of promtool's complaints, or an empty string if it agrees."""
    (folder / "rules.yml").write_text(json.dumps(rule_file(rules)))
    suite = {"rule_files": ["rules.yml"], "evaluation_interval": "1s", "tests": [case]}
    (folder / "tests.yml").write_text(json.dumps(suite))
    command = [promtool, "test", "rules", "tests.yml"]
    # By default, Go's garbage collector takes a third of the time.
    environment = os.environ | {"GOGC": "800", "GOMAXPROCS": "1"}
    result = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True)
    return f"Status {result.returncode}: {result.stdout}{result.stderr}"[:4000] if result.returncode else ""


@pytest.mark.parametrize("variant", [0, 1], ids=["4.x", "3.x"])
def test_prometheus_agrees_on_the_named_histories(promtool, tmp_path, variant):
    case, raised = promtool_case(named_histories(), RULES, variant)
    assert raised
    assert not differences(promtool, tmp_path, RULES, case)


@pytest.mark.parametrize("longest_task", [3, 15, 24])
def test_prometheus_agrees_on_every_rule_in_random_histories(promtool, tmp_path, longest_task):
    rules = rules_for(longest_task)
    covered = set()
    for number, snapshots in enumerate([*map(random_history, SEEDS), random_outages(longest_task)]):
        case, raised = promtool_case(snapshots, rules, variant=number % 2)
        covered |= raised
        assert not differences(promtool, tmp_path, rules, case)
    assert covered == {rule.name for rule in rules}


@pytest.mark.parametrize("rule", [rule for rule in RULES if "[" in rule.promql], ids=lambda rule: rule.name)
def test_a_window_that_differs_by_one_second_is_noticed(promtool, tmp_path, rule):
    case, _ = promtool_case(random_history(SEEDS[0]), [replace(rule, over=rule.over + 1)])
    assert f'alertname="{rule.name}"' in differences(promtool, tmp_path, [rule], case)
