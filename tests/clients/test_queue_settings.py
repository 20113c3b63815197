"""A worker can have a different prefetch limit and consumer priority on each of its queues."""

import pika
import pytest
from support.waiting import FOREVER, until

from labkit import Run, Strategy, tasks
from labkit.clients import Worker
from labkit.errors import UsageError
from labkit.ledger import Ledger
from labkit.ledger.routing import Subscription
from labkit.management.api_objects import Channel, Consumer

both_types = pytest.mark.parametrize("queue_type", ["classic", "quorum"])


@both_types
def test_each_consumer_holds_as_many_tasks_as_its_own_prefetch_allows(lab, queue_type):
    queues = [lab.queue(name, type=queue_type) for name in ("bulk", "unlimited", "usual")]
    settings = {queues[0]: {"prefetch": 1}, queues[1]: {"prefetch": None}}
    (worker,) = lab.workers(
        1, queues, prefetch=3, queue_settings=settings, seconds_per_dot=FOREVER, loads=False
    )
    worker.pause()
    for queue in queues:
        lab.publish(queue, tasks.equal(5), confirms=5)
    until(lambda: worker.buffered == 9, "nine deliveries")
    until(lambda: [lab.depth(queue)[0] for queue in queues] == [4, 0, 2], "the other tasks to stay behind")
    subscription = lab.ledger.routing.subscriptions[worker.name]
    assert ([subscription.prefetch_of(queue) for queue in queues], subscription.prefetch) == ([1, 0, 3], 0)
    worker.crash()


class Specialists(Strategy):
    def queue_for(self, task, workers):
        return task.key

    def settings_for(self, worker, speeds):
        return {"queue_settings": {"ab"[worker]: {"priority": 5}}}


WORKLOAD = [tasks.timed(0.1, key=key) for key in "aaabbbbb"]


@both_types
def test_a_strategy_gives_each_worker_priority_on_its_own_queue(lab, queue_type):
    (result,) = lab.compare([Specialists(queue_type=queue_type, concurrency=2)], WORKLOAD, 2, loads=False)
    keys = {(span.worker, result.run.ledger.task(span.task_id).key) for span in result.facts.attempts}
    assert keys == {("worker-1", "a"), ("worker-2", "b")}
    assert result.run.about["slots"] == {"worker-1": 2, "worker-2": 2}


def test_processes_refuse_settings_for_each_queue(lab):
    with pytest.raises(UsageError, match="queue_settings"):
        lab.compare([Specialists()], WORKLOAD[:3], 1, worker_kind="processes")


@pytest.mark.parametrize(
    ("settings", "named"),
    [
        ({"queue_settings": {"bluk": {"prefetch": 1}}}, "'bluk'"),
        ({"queue_settings": {"bulk": {"prefech": 1}}}, "'prefech'"),
        ({"queue_settings": {"bulk": {"ack": "automatic"}}}, "'ack'"),
        ({"queue_settings": {"bulk": {"prefetch": 0}}}, "prefetch can't be 0"),
        ({"queue_settings": {"bulk": {"priority": "high"}}}, "priority can't be"),
        ({"queue_settings": {"bulk": 1}}, "'bulk'"),
        ({"queue_settings": {"bulk": {"prefetch": 1}}, "poll_interval": 1}, "polling"),
    ],
)
def test_invalid_settings_are_refused_by_name(settings, named):
    with pytest.raises(UsageError, match=named):
        Worker(pika.ConnectionParameters(), ["bulk", "urgent"], name="Ada", **settings)


def test_the_settings_of_each_consumer_are_saved(tmp_path):
    subscription = Subscription.of_consumers(["bulk", "urgent"], [1, 10], [None, 5], concurrency=4)
    ledger = Ledger()
    ledger.routing.roster.amend("Ada", subscription=subscription)
    loaded = Run.load(Run("saved", ledger).save(tmp_path / "run.jsonl")).ledger.routing.subscriptions["Ada"]
    assert loaded == subscription
    assert (loaded.prefetch, loaded.priority, loaded.priority_of("urgent")) == (10, None, 5)


@pytest.mark.parametrize(("counts", "expected"), [((1, 10), 10), ((1, 0), 0)])
def test_the_management_api_reports_the_most_generous_prefetch_of_a_channel(counts, expected):
    consumers = [Consumer.read({"prefetch_count": count}) for count in counts]
    assert Channel.read({"name": "channel"}, {}, consumers).prefetch == expected
