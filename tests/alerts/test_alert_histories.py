"""Which alerts a queue's history raises, next to a busy and healthy queue, in a watcher and in ``metrics``."""

from types import SimpleNamespace

import pytest
from prometheus_client.samples import Sample
from support.loads.alert_histories import HISTORIES, SECONDS, START, Queue, healthy, snapshot_of

from labkit.alerts import RULES, Watcher, rules_for, watcher
from labkit.alerts.queue_activity import ActivityTracker
from labkit.errors import UsageError
from labkit.tools.diagnosis import metrics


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
            return snapshot_of(second, {name: history(second) for name, history in histories.items()})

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


def tracked_by_metrics(monkeypatch, history, seconds=metrics.DEFAULT_SECONDS):
    """Return the names of the alerts that ``labkit metrics`` raises, and its tracker."""
    monkeypatch.setattr(metrics, "time", SimpleNamespace(sleep=lambda _: None))
    snapshots = (
        snapshot_of(second, {"orders": history(second), "other": healthy(second)}) for second in SECONDS
    )
    tracker = metrics.track_alerts(lambda: next(snapshots), seconds)
    return {alert.name for alert in tracker.alerts if alert.raised is not None}, tracker


@pytest.mark.parametrize(("age", "expected"), [(0, set()), (400, {"OldestTooOld"})])
def test_metrics_allows_a_message_to_be_as_old_as_the_watch(age, expected, monkeypatch):
    def one_long_task(second):
        return Queue(0, 1, 1, oldest=age + second) if second < 50 else Queue(0, 1, 0, 1)

    assert tracked_by_metrics(monkeypatch, one_long_task, seconds=60)[0] == expected


# These problems don't show, or not fully, during the first five seconds.
LATE = {"stops acknowledging", "loses a consumer", "one batch", "grows slowly", "grows in bursts"}


@pytest.mark.parametrize("name", HISTORIES)
def test_metrics_raises_the_same_alerts_as_a_watcher(name, monkeypatch):
    history, alerts = HISTORIES[name]
    if name in LATE:
        names, _ = tracked_by_metrics(monkeypatch, lambda second: history(second + START - 5), 15)
    else:
        names, _ = tracked_by_metrics(monkeypatch, history)
    assert names == alerts


@pytest.mark.parametrize(
    ("name", "seconds"), [("idle", 5), ("a burst as the default watch ends", 7), ("never acknowledged", 15)]
)
def test_metrics_stops_when_no_alert_is_pending(name, seconds, monkeypatch):
    _, tracker = tracked_by_metrics(monkeypatch, HISTORIES[name][0])
    assert tracker.snapshots[-1].time == seconds


def test_metrics_allows_a_task_to_take_as_long_as_the_watch(monkeypatch, capsys):
    assert tracked_by_metrics(monkeypatch, lambda second: Queue(0, 1, 1), 60)[0] == {"NothingAcknowledged"}
    _, tracker = tracked_by_metrics(monkeypatch, lambda second: Queue(0, 1, 1, second // 35), 60)
    assert tracker.snapshots[-1].time == 60
    assert not metrics._print_alerts(tracker, has_findings=False)
    assert "NothingAcknowledged (orders)" in capsys.readouterr().out  # still pending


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
