"""Which alerts two minutes of a queue's history raise, next to a busy and healthy queue: in Python and in PromQL."""

import json
import subprocess
from typing import NamedTuple

import pytest
from prometheus_client.samples import Sample
from support.needs import needs_program

from labkit.alerts import RULES, Snapshot, Watcher, rules_for, watcher
from labkit.alerts.queue_activity import ActivityTracker, QueueActivity
from labkit.errors import UsageError
from labkit.exercises.lesson_08.real_prometheus import rule_file

SECONDS = range(120)
START = 20  # the second at which something changes


class Queue(NamedTuple):
    ready: int = 0
    consumers: int = 0
    unacknowledged: int = 0
    acknowledged: int = 0
    redelivered: int = 0


def healthy(second):
    """A queue that would hide problems in a sum: it drains fast, and gains a consumer when the other loses one."""
    return Queue(
        ready=max(0, 400 - 100 * second),
        consumers=1 + (second >= START),
        unacknowledged=5,
        acknowledged=100 * second,
    )


def bursts(second):
    """Every 10 s, 30 tasks arrive, and the worker processes 20."""
    return Queue(30 * (second // 10 + 1) - 2 * second, 1, 1, 2 * second)


def one_burst(second):
    """After a quiet period, 90 tasks arrive at once, and the worker processes 10 per second."""
    done = min(90, 10 * max(0, second - START))
    ready = 90 - done if second >= START else 0
    return Queue(ready, 1, min(1, ready), done)


def one_batch(second):
    """After a quiet period, 500 tasks arrive at once, and the worker processes 2 per second."""
    done = 2 * max(0, second - START)
    ready = 500 - done if second >= START else 0
    return Queue(ready, 1, min(1, ready), done)


def growing_bursts_that_drain(second):
    size = 10 * (second // 10 + 1)
    return Queue(size if second % 10 == 0 else 0, 1, 1, 100 * second)


# Queue(ready, consumers, unacknowledged, acknowledged, redelivered) at each second, and the alerts that this raises
HISTORIES = {
    "idle": (lambda second: Queue(0, 1), set()),
    "never acknowledged": (lambda second: Queue(0, 1, 5), {"NothingAcknowledged"}),
    "stops acknowledging": (lambda second: Queue(0, 1, 5, min(second, START)), {"NothingAcknowledged"}),
    "10 s tasks": (lambda second: Queue(0, 1, 1, second // 10), set()),
    "10 s tasks and a long queue": (
        lambda second: Queue(50 - second // 10, 1, 1, second // 10),
        {"WaitsTooLong"},
    ),
    "fast loop": (lambda second: Queue(0, 1, 1, 0, 20 * second), {"RedeliveryLoop"}),
    "slow loop": (lambda second: Queue(0, 1, 1, 0, second // 4), {"NothingAcknowledged"}),
    "loses a consumer": (lambda second: Queue(0, 2 - (second >= START)), {"ConsumersFell"}),
    "grows in bursts": (bursts, {"BacklogGrows", "WaitsTooLong"}),
    "grows slowly": (lambda second: Queue(second // 2, 1, 1, 50 * second), {"BacklogGrows"}),
    "one burst": (one_burst, set()),
    "one batch": (one_batch, {"WaitsTooLong"}),
    "growing bursts that drain": (growing_bursts_that_drain, set()),
}


def raised(monkeypatch, rules=RULES, **histories):
    """Return the (alert, queue) pairs that a watcher raises if the broker reports these histories."""
    seconds = iter(SECONDS)

    class Recording:
        def __init__(self, *_):
            pass

        def take(self):
            second = next(seconds)
            if second == SECONDS[-1]:
                watching._stop_event.set()
            queues = {name: history(second) for name, history in histories.items()}
            depths = {name: (queue.ready, queue.consumers) for name, queue in queues.items()}
            activity = {
                name: QueueActivity(queue.unacknowledged, queue.acknowledged, queue.redelivered)
                for name, queue in queues.items()
            }
            return Snapshot(
                second,
                depths,
                acknowledged=sum(queue.acknowledged for queue in activity.values()),
                redelivered=sum(queue.redelivered for queue in activity.values()),
                unacknowledged=sum(queue.unacknowledged for queue in activity.values()),
                activity=activity,
            )

        def close(self):
            pass

    monkeypatch.setattr(watcher, "MetricsReader", Recording)
    watching = Watcher(None, *histories, rules=rules, interval=0)
    watching.run()
    return {(alert.name, alert.queue) for alert in watching.alerts if alert.raised is not None}


@pytest.mark.parametrize("name", HISTORIES)
def test_a_history_raises_its_alerts_for_its_own_queue(name, monkeypatch):
    history, alerts = HISTORIES[name]
    assert raised(monkeypatch, orders=history, other=healthy) == {(alert, "orders") for alert in alerts}


def test_two_queues_that_take_turns_being_busy_do_not_add_up_to_an_alert(monkeypatch):
    def first(second):
        return Queue(0, 1, 1, second // 10)

    def second_queue(second):
        return first(second + 5)

    assert raised(monkeypatch, first=first, second=second_queue) == set()


def test_tasks_may_take_as_long_as_the_rules_were_told(monkeypatch):
    def slow(second):
        return Queue(0, 1, 1, second // 40)

    assert raised(monkeypatch, orders=slow) == {("NothingAcknowledged", "orders")}
    assert raised(monkeypatch, rules_for(longest_task=45), orders=slow) == set()


@pytest.mark.parametrize("argument", ["longest_task", "longest_wait"])
@pytest.mark.parametrize("value", [-1, "long", float("nan")])
def test_an_invalid_limit_is_refused_by_name(argument, value):
    with pytest.raises(UsageError, match=argument):
        rules_for(**{argument: value})


def test_before_rabbitmq_4_the_count_of_a_queue_survives_its_channels():
    def acknowledged(**by_channel):
        name = "rabbitmq_detailed_channel_messages_acked_total"
        samples = [
            Sample(name, {"queue": "orders", "channel": channel}, count)
            for channel, count in by_channel.items()
        ]
        return tracker.update(samples)["orders"].acknowledged

    tracker = ActivityTracker()
    assert acknowledged(a=10, b=3) == 13
    assert acknowledged(b=4) == 14
    assert acknowledged(b=4, c=2) == 16


# ---------------------------------------------------------------- the same histories in PromQL


def series(queue, history, counted_by):
    """Return a history as the input of ``promtool test rules``."""
    metrics = {
        "queue_messages_ready": "ready",
        "queue_consumers": "consumers",
        "queue_messages_unacked": "unacknowledged",
    }
    for level in counted_by:
        metrics[f"{level}_messages_acked_total"] = "acknowledged"
        metrics[f"{level}_messages_redelivered_total"] = "redelivered"
    return [
        {
            "series": f'rabbitmq_detailed_{metric}{{vhost="/",queue="{queue}",instance="node"}}',
            "values": " ".join(str(getattr(history(second), field)) for second in SECONDS),
        }
        for metric, field in metrics.items()
    ]


@pytest.mark.night
@needs_program("promtool")
@pytest.mark.parametrize("counted_by", [["queue", "channel"], ["channel"]], ids=["4.x", "3.x"])
def test_prometheus_raises_the_same_alerts(counted_by, tmp_path):
    # The other rules have no input here.
    rules = [rule for rule in RULES if rule.per_queue]
    (tmp_path / "rules.yml").write_text(json.dumps(rule_file(rules)))
    fired = 'max by (alertname, queue) (max_over_time(ALERTS{alertstate="firing"}[1h]))'
    tests = [
        {
            "name": name,
            "interval": "1s",
            "input_series": series("orders", history, counted_by) + series("other", healthy, counted_by),
            "promql_expr_test": [
                {
                    "expr": fired,
                    "eval_time": f"{SECONDS[-1]}s",
                    "exp_samples": [
                        {"labels": f'{{alertname="{alert}",queue="orders"}}', "value": 1} for alert in alerts
                    ],
                }
            ],
        }
        for name, (history, alerts) in HISTORIES.items()
    ]
    suite = {"rule_files": ["rules.yml"], "evaluation_interval": "1s", "tests": tests}
    (tmp_path / "tests.yml").write_text(json.dumps(suite))
    result = subprocess.run(
        ["promtool", "test", "rules", "tests.yml"], cwd=tmp_path, capture_output=True, text=True
    )
    assert result.returncode == 0, result.stdout + result.stderr
