"""What a comparison refuses and decides before anything runs; this needs no broker."""

import json

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from support.compare.plans import plan_for

from labkit import tasks
from labkit.compare import SCENARIOS, STRATEGIES, Fault, Strategy
from labkit.compare.strategies.layout import BrokerFeatures
from labkit.errors import UsageError

pytestmark = pytest.mark.quick

OLD = BrokerFeatures((3, 10, 8), has_hash_exchange=False)
NEW = BrokerFeatures((4, 2, 5), has_hash_exchange=True)
ALIKE = tasks.equal(4)


class NoConsumer(Strategy):
    def queue_for(self, task, workers):
        return task.key

    def queues_for(self, worker, queues):
        return queues[0]


class UnknownQueue(Strategy):
    def queues_for(self, worker, queues):
        return ["tasks", "typo"]


class IgnoredPriority(Strategy):
    def priority_for(self, task):
        return 3


class Broken(Strategy):
    def queue_for(self, task, workers):
        return task.customer


@pytest.mark.parametrize(
    ("strategy", "options", "reason"),
    [
        ("priority-queue,queue_type=quorum", {"broker": OLD}, "quorum queues don't have on RabbitMQ 3.10.8"),
        (
            "priority-queue,queue_type=quorum",
            {"broker": NEW, "workload": [tasks.timed(1, priority=1), tasks.timed(1, priority=2)]},
            "only two priority levels",
        ),
        ("queue-per-worker,hashing=exchange", {"broker": OLD}, "needs the consistent-hash exchange"),
        ("polling,prefetch=5", {}, "doesn't apply to basic_get"),
        ("polling,priorities=10/0", {}, "can't have a consumer priority"),
        ("reserved-workers", {"workers": 1}, "leaves none for the other tasks"),
        ("reserved-workers,reserved_for=video", {}, "'video', but no task belongs to that class"),
        ("reserved-workers", {"workload": ALIKE}, "all alike"),
        ("priority-queue", {"workload": ALIKE}, "all alike"),
        ("queue-per-customer", {"workload": ALIKE}, "have no customer or account key"),
        ("queue-per-worker", {"workload": ALIKE}, "have no customer or account key"),
        (
            "queue-per-customer",
            {"workload": [tasks.timed(1, key=str(number)) for number in range(65)]},
            "needs 65 queues",
        ),
        (NoConsumer(), {}, "no worker consumes from it"),
        (UnknownQueue(), {}, "'typo', which it doesn't declare"),
        (IgnoredPriority(), {}, "would ignore"),
        (Broken(), {}, "failed with AttributeError"),
    ],
)
def test_an_impossible_combination_is_refused_by_name(strategy, options, reason):
    strategy = Strategy.parse(strategy) if isinstance(strategy, str) else strategy
    with pytest.raises(UsageError) as caught:
        plan_for(["prefetch", strategy], scenario="short-behind-long", **options)
    assert repr(strategy.label) in caught.value.what
    assert reason in caught.value.what
    assert caught.value.do


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"strategies": ["priority-que"]}, "Did you mean 'priority-queue'"),
        ({"strategies": ["polling,intervall=1"]}, "Did you mean 'interval'"),
        ({"scenario": "floods"}, "Use one of these: uneven, slow-worker"),
        ({"faults": [Fault("crash", "worker-9")]}, "worker-9"),
        ({"faults": [Fault("crash")]}, "Name the worker"),
        ({"faults": ["crash"]}, "faults"),
        ({"faults": [Fault("resume", "worker-1", 1), Fault("pause", "worker-1", 2)]}, "never resume"),
        ({"strategies": [Broken]}, r"Write Broken\(\)"),
        ({"focus": "speed"}, "focus"),
        ({"baseline": 3}, "'round-robin'"),
        ({"baseline": "polling"}, "'round-robin'"),
        ({"latency": 60}, "latency"),
        ({"in_turn": "yes"}, "in_turn"),
        ({"in_turn": False, "obstacle": "they are processes"}, "can't race because they are processes"),
    ],
)
def test_an_invalid_setting_is_refused(options, message):
    with pytest.raises(UsageError, match=message):
        plan_for(**{"scenario": "uneven", **options})


@pytest.mark.parametrize(
    ("options", "reason"),
    [
        ({"workload": [tasks.arithmetic("sum", 1, 10**6)]}, "CPU-bound"),
        ({"workload": [0.05] * 10}, "so short (5 ms)"),
        ({"workload": [10] * 10, "workers": 40}, "80 workers"),
        ({"workload": [0.2] * 10, "workers": 20}, "2,000 tasks per second"),
        ({"workload": [10] * 10, "in_turn": True}, "you chose that option"),
    ],
)
def test_strategies_that_would_disturb_each_other_run_in_turn_unless_they_are_made_to_race(options, reason):
    plan = plan_for(**options)
    assert not plan.races and reason in plan.in_turn
    forced = plan_for(**{**options, "in_turn": False})
    assert forced.races and forced.in_turn == ""


def test_all_scenarios_race_even_on_an_old_broker():
    assert [name for name in SCENARIOS if not plan_for(scenario=name, broker=OLD).races] == []


@pytest.mark.parametrize(
    ("scenario", "seconds"),
    [("short-behind-long", [14, 14, 14, 16]), ("flood", [13.8, 13.8]), ("order", [5.3, 20.7, 10.7])],
)
def test_the_estimate_follows_each_strategy_s_queues(scenario, seconds):
    plan = plan_for(scenario=scenario)
    assert [entry.seconds for entry in plan.entries] == pytest.approx(seconds, rel=0.05)
    assert plan.seconds == pytest.approx(max(seconds), rel=0.05)


def test_a_changed_scenario_is_described_as_it_really_runs():
    assert plan_for(scenario="crash").description == SCENARIOS["crash"].description
    changed = plan_for(scenario="crash", workers=2, speed_up=2)
    assert changed.description.startswith("2 workers process 40 tasks of 1.4 s each, published all at once.")
    assert changed.faults == (Fault("crash", "worker-1", after=2.5),)


def test_a_speed_up_shortens_the_latency_too():
    assert plan_for(scenario="latency", speed_up=5).latency == 0.01


@pytest.mark.parametrize(
    ("baseline", "index"),
    [(None, None), (1, 1), ("prefetch 1", 1), ("prefetch", 1), ("mine", 2), ("polling,interval=2", 2)],
)
def test_the_baseline_is_an_index_a_label_or_a_strategy(baseline, index):
    strategies = ["round-robin", "prefetch=1", "polling,interval=2,name=mine"]
    assert plan_for(strategies, [1], baseline=baseline).baseline == index


def test_priorities_serve_as_classes_for_tasks_that_have_none():
    plan = plan_for(workload=[tasks.timed(1, priority=1), tasks.timed(1, priority=9)])
    assert [task.task_class for task in plan.tasks] == ["priority 1", "priority 9"]


def test_a_saved_strategy_whose_class_is_missing_keeps_its_label_and_is_not_run():
    strategy = Strategy.from_settings({**Broken().settings(), "class": "Gone", "label": "Gone"})
    with pytest.raises(UsageError, match="'Gone' was saved from a class that isn't defined"):
        plan_for([strategy], [1])


SETTINGS = st.sampled_from(
    [
        "prefetch=7",
        "prefetch=none",
        "ack=automatic",
        "queue_type=quorum",
        "workers=3",
        "priorities=5/1",
        'name=a"b',
    ]
)


@settings(derandomize=True, deadline=None, max_examples=60)
@given(st.sampled_from([*STRATEGIES, "default"]), st.lists(SETTINGS, max_size=3))
def test_a_strategy_survives_json_and_its_own_code(name, parts):
    strategy = Strategy.parse(",".join([name, *parts]))
    assert Strategy.from_settings(json.loads(json.dumps(strategy.settings()))) == strategy
    assert eval(strategy.code()) == strategy


@settings(derandomize=True, deadline=None, max_examples=200)
@given(st.lists(st.sampled_from([*STRATEGIES, "interval", "reserved", *"=,/ 01-.x", "nan"]), max_size=6))
def test_any_text_is_a_strategy_or_refused_with_advice(pieces):
    try:
        assert Strategy.parse("".join(pieces)).label
    except UsageError as error:
        assert error.do
