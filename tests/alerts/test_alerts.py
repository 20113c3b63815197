"""Alerts: raised by what is wrong on the real broker, silent before, and each rule by what its sentence says."""

import contextlib
import time
from dataclasses import replace

import pytest
from support.base.servers import server
from support.runner.threads import new_threads
from support.waiting import until

from labkit import tasks
from labkit.alerts import RULES, Detection, MetricsReader, Snapshot, Watcher, named, rules_for
from labkit.alerts.rules import before
from labkit.commands import cli
from labkit.errors import BrokerDownError, ManagementError, UsageError, WaitTimeoutError
from labkit.exercises.lesson_08.staged_failures import FAILURES, LESSON_RULES, failures, watch
from labkit.management import Prometheus

SECONDS_PER_DOT = 0.1

WELL = Snapshot(time=0.0, queues={"jobs": (3, 2)}, delivered=100, acknowledged=90, unacknowledged=10)


def later(**changes):
    return replace(WELL, time=5.0, **changes)


RESTART = {"BrokerAway": pytest.mark.night}  # restarting the broker is slow


@pytest.mark.parametrize(
    "failure", [pytest.param(one, id=one.name, marks=RESTART.get(one.alert, ())) for one in FAILURES]
)
@pytest.mark.realtime
def test_a_failure_raises_its_alert_and_none_before_it(lab, failure):
    if failure not in failures(lab):
        pytest.skip("This broker is somebody else's.")
    watched = watch(lab, failure)
    assert watched.quiet == []
    assert watched.detection.alert == failure.alert
    true, visible, raised = (getattr(watched.detection, name) for name in ("started", "visible", "raised"))
    # Different threads record ``true`` and ``visible``, so either may come first.
    assert watched.before.time < true
    assert watched.before.time < visible <= raised
    assert raised - visible >= named(failure.alert, LESSON_RULES).for_


@pytest.mark.parametrize("watched", [("healthy", "stuck"), ()], ids=["by name", "all queues"])
def test_a_healthy_queue_does_not_hide_a_stuck_one(lab, home, channel, watched):
    def both_hold_messages():
        snapshot = reader.take()
        holding = [name for name, queue in snapshot.activity.items() if queue.unacknowledged]
        return snapshot if len(holding) == 2 else None

    stuck = lab.queue("stuck", arguments={"x-queue-type": "quorum"})
    healthy = lab.queue("healthy")
    lab.workers(1, stuck, ack="forgotten", loads=False)
    lab.publish(stuck, tasks.equal(3, cost=0))
    lab.publish(healthy, tasks.equal(2, cost=0))
    first, _, _ = channel.basic_get(healthy)
    channel.basic_get(healthy)
    reader = MetricsReader(home, watched or None)
    earlier = until(both_hold_messages, "RabbitMQ to report the unacknowledged messages")
    channel.basic_ack(first.delivery_tag)
    count = earlier.only(healthy).acknowledged
    until(lambda: reader.take().only(healthy).acknowledged > count, "RabbitMQ to count the acknowledgement")
    now = reader.take()
    reader.close()
    assert now.acknowledged > earlier.acknowledged
    assert named("NothingAcknowledged").test(earlier, now)
    assert named("NothingAcknowledged").queues(earlier, now) == [stuck]


def test_a_deleted_queue_has_no_consumers_although_its_metrics_linger(lab, home):
    queue = lab.queue("deleted")
    lab.workers(1, queue, loads=False)
    reader = MetricsReader(home, None)
    until(lambda: reader.take().queues.get(queue) == (0, 1), "RabbitMQ to report the queue")
    lab.begin()
    assert reader.take().only(queue).consumers == 0
    reader.close()


def test_rabbitmq_3_9_counts_no_dead_letters(lab, broker, monkeypatch, capsys):
    """It has every other metric. The lesson leaves that failure out, and the command says that it is not counted."""
    monkeypatch.setattr(type(lab), "version", (3, 9, 29))
    assert named("DeadLettered").name not in {failure.alert for failure in failures(lab)}
    everything = Prometheus.totals
    monkeypatch.setattr(
        Prometheus,
        "totals",
        lambda *asked: {
            name: value for name, value in everything(*asked).items() if "dead_letter" not in name
        },
    )
    assert cli.main(["metrics", "--seconds", "0.1"]) in (0, 1)
    (line,) = [line for line in capsys.readouterr().out.splitlines() if line.startswith("dead-lettered")]
    assert line.split()[1:] == ["not", "counted"]


def test_a_snapshot_has_the_metrics_of_queue_and_broker(lab, home, channel):
    queue = lab.queue("figures")
    camera = MetricsReader(home, [queue, "no such queue"])
    first = camera.take()
    for _ in range(4):
        channel.basic_publish("", queue, b"")
    until(lambda: camera.take().ready == 4, "four ready")
    method, _, _ = channel.basic_get(queue)
    until(lambda: camera.take().unacknowledged == first.unacknowledged + 1, "one held; it is a gauge")
    channel.basic_ack(method.delivery_tag)
    channel.basic_publish("", f"{queue} of nobody", b"")
    until(lambda: camera.take().acknowledged == first.acknowledged + 1, "one acknowledged")
    until(lambda: camera.take().unroutable == first.unroutable + 1, "one unroutable")
    last = camera.take()
    assert last.queues == {queue: (3, 0), "no such queue": (0, 0)}
    assert last.unattended == [queue]
    camera.close()
    camera.close()


def test_the_age_of_the_oldest_message_is_that_of_its_timestamp(lab, home, channel):
    import pika

    queue = lab.queue("old")
    camera = MetricsReader(home, [queue])
    channel.basic_publish("", queue, b"", pika.BasicProperties(timestamp=int(time.time()) - 100))
    until(lambda: 95 < camera.take().oldest < 200, "an age of 100 seconds; it is a gauge")
    assert named("OldestTooOld").test(WELL, camera.take())
    camera.close()


def test_a_message_in_progress_is_too_old_only_after_the_longest_wait_and_the_longest_task(
    lab, home, channel
):
    import pika

    ages = {lab.queue("just started"): 20, lab.queue("almost done"): 200, lab.queue("overdue"): 400}
    for queue, age in ages.items():
        channel.basic_publish("", queue, b"", pika.BasicProperties(timestamp=int(time.time()) - age))
        until(lambda queue=queue: channel.basic_get(queue)[0], "the delivery")
    with contextlib.closing(MetricsReader(home, ages)) as reader:

        def is_reported():
            return all(queue.unacknowledged and queue.oldest for queue in reader.take().activity.values())

        until(is_reported, "the ages of the unacknowledged messages")
        snapshot = reader.take()
    assert snapshot.ready == 0
    rule = named("OldestTooOld", rules_for(longest_task=300))
    assert [ages[queue] for queue in rule.true_for([snapshot])] == [400]


@pytest.mark.parametrize(("age", "expected"), [(359, False), (361, True)])
def test_the_limit_on_the_age_is_the_sum_of_both_times(age, expected):
    rule = named("OldestTooOld", rules_for(longest_task=300, longest_wait=60))
    assert rule.test(WELL, later(oldest=age)) == expected


@pytest.mark.parametrize(
    ("name", "now"),
    [
        ("NobodyConsumes", later(queues={"jobs": (3, 0), "others": (0, 5)})),
        ("NothingAcknowledged", later()),
        ("RedeliveryLoop", later(redelivered=50, acknowledged=95)),
        ("ConsumersFell", later(queues={"jobs": (3, 1)})),
        ("DeadLettered", later(dead_lettered=1)),
        ("Unroutable", later(unroutable=1)),
        ("BacklogGrows", later(queues={"jobs": (30, 2)})),
        ("WaitsTooLong", later(queues={"jobs": (300, 2)}, acknowledged=100)),
        ("OldestTooOld", later(oldest=26.0)),
        ("ResourceAlarm", later(alarms=1)),
        ("BrokerAway", Snapshot(time=5.0, down=True)),
    ],
)
def test_a_rule_is_true_of_what_its_sentence_says_and_not_of_a_queue_that_is_well(name, now):
    assert named(name).test(WELL, now)
    assert not named(name).test(WELL, later(acknowledged=110))


@pytest.mark.parametrize("rule", RULES, ids=lambda rule: rule.name)
def test_no_rule_is_true_for_an_empty_or_a_restarted_broker(rule):
    nothing = Snapshot(time=5.0)
    assert not rule.test(nothing, nothing)
    assert not rule.test(replace(WELL, redelivered=9, dead_lettered=9, unroutable=9, queues={}), nothing)


def test_requeued_messages_of_a_crashed_worker_are_no_redelivery_loop():
    assert not named("RedeliveryLoop").test(WELL, later(redelivered=10, acknowledged=101))


def test_a_rule_waits_as_long_as_it_says(lab, home):
    rule = replace(named("NobodyConsumes"), test=lambda before, now: True, for_=0.6)
    with Watcher(home, rules=[rule], interval=0.1) as watcher:
        alert = watcher.wait_for("NobodyConsumes")
    assert alert.raised - alert.since >= 0.6


def test_a_rule_that_is_true_for_too_short_a_time_raises_no_alert(lab, home):
    moments = iter([True, True])
    rule = replace(named("NobodyConsumes"), test=lambda before, now: next(moments, False), for_=60)
    with Watcher(home, rules=[rule], interval=0.05) as watcher:
        until(lambda: watcher.alerts and watcher.alerts[0].until is not None, "it to be over")
        assert watcher.raised == []
        with pytest.raises(WaitTimeoutError) as error:
            watcher.wait_for("NobodyConsumes", timeout=0.1)
    assert error.value.limit == 0.1 and "No other alert" in error.value.do


def test_a_broker_that_does_not_answer_raises_that_alert_alone(lab, home):
    def away():
        raise BrokerDownError("Nobody answers.")

    lab.workers(1, queue := lab.queue("away"))
    with server(b"") as port, Watcher(home, queue, interval=0.05) as watcher:
        camera, watcher._new_reader = watcher._new_reader, away
        watcher._reader._metrics.urls = [f"http://127.0.0.1:{port}"]
        alert = watcher.wait_for("BrokerAway")
        assert watcher.problem == "Nobody answers."
        watcher._new_reader = camera
        until(lambda: alert.until is not None, "the figures to come again")
        assert watcher.raised == ["BrokerAway"]


def test_a_watcher_that_cannot_start_closes_its_connection(broker, monkeypatch):
    cameras = []

    def take(camera):
        cameras.append(camera)
        raise ManagementError("No metrics.")

    monkeypatch.setattr(MetricsReader, "take", take)
    with pytest.raises(ManagementError):
        Watcher(broker)
    assert not cameras[0]._connection.is_open


def test_an_alert_names_the_queues_that_it_is_about():
    now = later(queues={"jobs": (3, 0), "mails": (0, 0), "others": (9, 1)})
    assert named("NobodyConsumes").queues(WELL, now) == ["jobs"]
    assert named("ResourceAlarm").queues(WELL, later(alarms=1)) == []


def test_a_watcher_leaves_no_thread(lab, home):
    with Watcher(home) as watcher:
        assert new_threads("alerts")
    watcher.stop()
    assert not new_threads("alerts")


def test_the_snapshot_before_has_the_age_that_the_rule_needs():
    history = [Snapshot(time=float(n)) for n in range(10)]
    assert before(history, 3).time == 6
    assert before(history, 100).time == 0
    history[6] = Snapshot(time=6.0, down=True)
    assert before(history, 3).time == 5  # there were no figures


def test_a_rule_that_is_not_there_is_refused():
    with pytest.raises(UsageError):
        named("Nonsense")


def test_every_rule_has_promql():
    assert all("rabbitmq" in rule.promql for rule in RULES)


def test_a_detection_never_took_less_than_no_time():
    found = Detection("x", "X", started=2.0, visible=1.0, raised=1.0)  # a poll that began just before
    assert found.metric_delay == found.alert_delay == 0
