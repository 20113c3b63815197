"""Each ready-made strategy on the real broker: who gets which task, and in which order."""

import zlib

import pytest

from labkit import tasks
from labkit.compare import STRATEGIES, RaceObserver, Strategy
from labkit.compare.strategies.layout import BrokerFeatures
from labkit.errors import UsageError
from labkit.ledger import Kind

SECONDS_PER_DOT = 0.02  # in the shared lab
NAMES = ["Ada", "Ben", "Cleo"]
QUEUE_TYPES = ["classic", "quorum"]


def run(lab, strategy, workload, workers=3, **settings):
    (result,) = lab.compare([strategy], workload, workers, names=NAMES[:workers], loads=False, **settings)
    assert (result.done, result.lost, result.run.counts.problems) == (len(workload), 0, ())
    return result.run


def started(run, worker=None):
    """Return the tasks in the order they were started."""
    events = run.ledger.events({Kind.STARTED})
    return [run.ledger.task(event.task_id) for event in events if worker in (None, event.worker)]


def most_held(run, worker):
    """Return how many unacknowledged tasks the worker had at most."""
    held = most = 0
    for event in run.ledger.events({Kind.DELIVERED, Kind.ACKNOWLEDGED}):
        if event.worker == worker:
            held += 1 if event.kind == Kind.DELIVERED else -1
            most = max(most, held)
    return most


def long_then_short(count=4):
    return tasks.workload(
        [tasks.timed(2, task_class="long") for _ in range(count)]
        + [tasks.timed(1, task_class="short", priority=5) for _ in range(count)]
    )


def for_accounts(count=24):
    return tasks.workload(tasks.timed(1 + number % 2, key=f"account-{number % 8}") for number in range(count))


def test_round_robin_takes_turns_however_busy_a_worker_is(lab):
    workload = tasks.workload([8, 1, 1] * 3)
    finished = run(lab, "round-robin", workload)
    for position, name in enumerate(NAMES):
        assert finished.ledger.delivered_to(name) == [task.id for task in workload[position::3]]


def test_a_prefetch_count_limits_what_a_worker_holds(lab):
    finished = run(lab, "prefetch,prefetch=3,publish_first=yes", tasks.equal(8, cost=2), workers=1)
    assert 2 <= most_held(finished, "Ada") <= 3


@pytest.mark.parametrize("queue_type", QUEUE_TYPES)
def test_consumer_priorities_prefer_the_fastest_worker_while_it_has_room(lab, queue_type):
    strategy = Strategy.named("consumer-priorities", prefetch=6, queue_type=queue_type)
    finished = run(lab, strategy, tasks.equal(6), speeds=[1, 2, 1])
    assert [len(finished.ledger.delivered_to(name)) for name in NAMES] == [0, 6, 0]


@pytest.mark.parametrize("queue_type", QUEUE_TYPES)
def test_a_single_active_consumer_gets_every_task_in_order(lab, queue_type):
    workload = for_accounts(9)
    finished = run(lab, Strategy.named("single-active-consumer", queue_type=queue_type), workload)
    assert finished.workers == NAMES
    assert started(finished, "Ada") == workload


def test_a_priority_queue_delivers_urgent_tasks_first(lab):
    workload = long_then_short()
    finished = run(lab, "priority-queue,publish_first=yes", workload, workers=1)
    assert started(finished) == workload[4:] + workload[:4]


def test_a_priority_queue_does_not_reorder_tasks_that_a_worker_already_holds(lab):
    workload = long_then_short()
    finished = run(lab, "priority-queue,prefetch=none", workload, workers=1)
    assert started(finished) == workload


def test_priorities_on_a_quorum_queue_work_or_are_refused_by_name(lab):
    strategy = Strategy.named("priority-queue", queue_type="quorum", publish_first=True)
    workload = long_then_short()
    if lab.version < (4, 0):
        with pytest.raises(UsageError, match=r"'priority queue, quorum.*don't have on RabbitMQ 3\."):
            run(lab, strategy, workload, workers=1)
    else:
        assert started(run(lab, strategy, workload, workers=1))[:2] == workload[4:6]


def test_a_reserved_worker_takes_all_short_tasks_and_no_others(lab):
    workload = long_then_short()
    finished = run(lab, "reserved-workers", workload)
    assert started(finished, "Ada") == workload[4:]
    assert started(finished, "Ben")[0] == workload[0] and started(finished, "Cleo")[0] == workload[1]


def test_typed_costs_are_split_into_short_and_long_for_strategies_that_need_that(lab):
    reserved, priority = lab.compare(
        ["reserved-workers", "priority-queue,publish_first=yes,workers=1"], [3, 0.5, 3, 1], 2, loads=False
    )
    assert [task.cost for task in started(reserved.run, "worker-1")] == [0.5, 1]
    assert [task.cost for task in started(priority.run)] == [0.5, 1, 3, 3]
    assert "less time than average count as short" in " ".join(reserved.run.about["notes"])


def test_with_a_queue_per_customer_a_small_customer_does_not_wait_for_the_flood(lab):
    workload = tasks.workload([*(tasks.timed(1, key="big") for _ in range(20)), tasks.timed(1, key="small")])
    one_queue = run(lab, "prefetch,publish_first=yes", workload, workers=1)
    own_queues = run(lab, "queue-per-customer,publish_first=yes", workload, workers=1)
    assert started(one_queue)[-1].key == "small"
    assert "small" in [task.key for task in started(own_queues)[:-1]]
    assert len(set(own_queues.ledger.routing.queue_of.values())) == 2
    assert lab.management.queues() == []


@pytest.mark.parametrize("hashing", ["producer", "exchange"])
def test_a_queue_per_worker_gives_each_account_to_one_worker_in_order(lab, hashing, monkeypatch):
    if hashing == "exchange" and not lab.has_hash_exchange:
        pytest.skip("This broker has no consistent-hash exchange.")
    workload = for_accounts()
    exchanges = {}
    observer = RaceObserver()
    # The lane deletes its exchange when it closes.
    observer.lane_ends = lambda _: exchanges.update(lab.management.exchanges())
    monkeypatch.setattr(lab, "race_observers", [observer])
    finished = run(lab, Strategy.named("queue-per-worker", hashing=hashing), workload)
    routing = finished.ledger.routing
    for position, name in enumerate(NAMES):
        own = started(finished, name)
        accounts = {task.key for task in own}
        assert own == [task for task in workload if task.key in accounts]
        assert all(routing.queue_of[task.id] == routing.subscriptions[name].queue for task in own)
        if hashing == "producer":
            assert all(zlib.crc32(account.encode()) % 3 == position for account in accounts)
    assert sum(bool(started(finished, name)) for name in NAMES) > 1
    uses_exchange = "x-consistent-hash" in str(exchanges)
    assert uses_exchange == (hashing == "exchange")


def test_without_the_plugin_the_producer_hashes_and_says_so():
    without = BrokerFeatures((4, 2, 5), has_hash_exchange=False)
    layout = STRATEGIES["queue-per-worker"].layout(for_accounts(), 3, without)
    assert not layout.uses_hash_exchange
    assert "the producer hashes the keys" in layout.notes[0]


@pytest.mark.parametrize("queue_type", QUEUE_TYPES)
def test_a_polling_worker_fetches_one_task_at_a_time(lab, queue_type):
    strategy = Strategy.named("polling", interval=0.05, queue_type=queue_type, publish_first=True)
    finished = run(lab, strategy, tasks.equal(6, cost=2), workers=1)
    assert most_held(finished, "Ada") == 1
    assert finished.ledger.routing.subscriptions["Ada"].polls


class VipLane(Strategy):
    """Reserve the first worker for one customer."""

    def queue_for(self, task, workers):
        return "vip" if task.key == "account-0" else "standard"

    def queues_for(self, worker, queues):
        return ["vip"] if worker == 0 else ["standard"]


def test_a_strategy_of_the_user_s_own_runs_like_the_others(lab):
    workload = for_accounts(16)
    finished = run(lab, VipLane(prefetch=1), workload)
    assert started(finished, "Ada") == [workload[0], workload[8]]
    assert finished.name == "VipLane"
    assert Strategy.from_settings(finished.about["strategy"]) == VipLane(prefetch=1)


def test_a_description_that_spans_two_lines_is_not_cut_off():
    class Wordy(Strategy):
        """One,
        two.

        Details.
        """

    assert Wordy().summary == "One, two."
