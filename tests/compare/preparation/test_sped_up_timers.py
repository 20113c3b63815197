"""A speed-up scales every timer of a strategy or is refused, and the plan is described in the workload's units."""

import re

import pytest
from support.compare.plans import plan_for

from labkit import tasks
from labkit.clients import Retries
from labkit.compare import Fault, Strategy
from labkit.compare.strategies.layout import BrokerFeatures
from labkit.errors import UsageError

pytestmark = pytest.mark.quick

V4_2 = BrokerFeatures((4, 2, 5))
V4_3 = BrokerFeatures((4, 3, 6))
LONG_DAY = [tasks.timed(6000, delay=3600) for _ in range(24)]


def with_arguments(arguments, **settings):
    class Timed(Strategy):
        def queue_arguments(self, queue):
            return arguments

    return Timed(**settings)


def with_settings(settings, first_worker=0):
    class Tuned(Strategy):
        def settings_for(self, worker, speeds):
            return settings if worker >= first_worker else {}

    return Tuned()


def speed_up_in(text):
    return float(re.search(r"speed-up of ([\d.e+]+)", text)[1])


def test_the_polling_interval_is_scaled_and_the_strategy_keeps_its_own():
    (entry,) = plan_for(["polling,interval=2"], [100], speed_up=50).entries
    assert entry.worker_settings(0, entry.speeds).poll_interval == 0.04
    assert entry.strategy.settings()["interval"] == 2
    assert "2 s" in entry.strategy.label


def test_the_settings_of_a_subclass_are_scaled():
    strategy = with_settings({"poll_interval": 1, "seconds_per_dot": 0.5, "crash_in": 20})
    (entry,) = plan_for([strategy], [100], speed_up=10).entries
    settings = entry.worker_settings(1, entry.speeds)
    assert (settings.poll_interval, settings.seconds_per_dot, settings.crash_in) == (0.1, 0.05, 20)


@pytest.mark.parametrize(("speed_up", "milliseconds"), [(7, 85_714), (0.5, 1_200_000)])
def test_times_in_queue_arguments_are_scaled_to_whole_milliseconds(speed_up, milliseconds):
    names = [
        *("x-message-ttl", "x-expires", "x-consumer-timeout", "x-consumer-disconnected-timeout"),
        *("x-delayed-retry-min", "x-delayed-retry-max"),
    ]
    arguments = {**dict.fromkeys(names, 600_000), "x-max-length": 1000}
    (entry,) = plan_for([with_arguments(arguments)], [100], speed_up=speed_up, broker=V4_2).entries
    assert entry.layout.queues["tasks"] == {**dict.fromkeys(names, milliseconds), "x-max-length": 1000}
    assert {type(value) for value in entry.layout.queues["tasks"].values()} == {int}
    assert arguments["x-message-ttl"] == 600_000


def test_a_ttl_of_zero_stays_zero():
    (entry,) = plan_for([with_arguments({"x-message-ttl": 0})], [100], speed_up=1000).entries
    assert entry.layout.queues["tasks"] == {"x-message-ttl": 0}


@pytest.mark.parametrize(
    ("strategy", "options", "limit"),
    [
        (Strategy.named("polling"), {}, 100),
        (with_arguments({"x-message-ttl": 2999}), {}, 290),
        (with_arguments({"x-message-ttl": 2999, "x-expires": 60_000}), {}, 60),
        (with_arguments({"x-consumer-timeout": 600_000}), {"broker": V4_2}, 10),
        (with_arguments({"x-consumer-timeout": 60_000}, queue_type="quorum"), {"broker": V4_3}, 600),
        (with_settings({"poll_interval": 0.1}, first_worker=2), {"faults": [Fault("join")]}, 20),
    ],
)
def test_a_timer_that_would_be_too_short_is_refused_with_a_speed_up_that_works(strategy, options, limit):
    strategies = ["polling,interval=4", strategy]
    with pytest.raises(UsageError) as caught:
        plan_for(strategies, LONG_DAY, speed_up=1000, **options)
    assert repr(strategy.label) in caught.value.what
    assert speed_up_in(caught.value.do) == limit
    assert plan_for(strategies, LONG_DAY, speed_up=limit, **options).speed_up == limit
    # A speed-up is only suggested if it leaves less than an hour.
    hours = LONG_DAY[: limit // 2]
    assert speed_up_in(str(plan_for(strategies, hours, **options))) == limit


@pytest.mark.parametrize(
    "strategy",
    [
        with_arguments({"x-queue-type": "stream", "x-max-age": "1h"}),
        Strategy.named("polling", interval=0.001),
    ],
)
def test_a_timer_that_cannot_be_scaled_runs_only_at_normal_speed(strategy):
    assert "speed-up" not in str(plan_for([strategy], LONG_DAY[:1]))
    with pytest.raises(UsageError, match=strategy.label):
        plan_for([strategy], LONG_DAY, speed_up=2)


def test_the_delays_of_a_subclass_s_own_retries_are_scaled():
    strategy = with_settings({"retries": Retries("tasks", (30, 60), 3)})
    (entry,) = plan_for([strategy], LONG_DAY[:1], speed_up=10).entries
    assert entry.layout.worker_settings[0].retries == Retries("tasks", (3, 6), 3)


def test_a_speed_up_that_is_suggested_without_a_broker_works_on_every_broker():
    strategy = with_arguments({"x-consumer-timeout": 600_000})
    suggested = speed_up_in(str(plan_for([strategy], LONG_DAY[:5])))
    for broker in (V4_2, V4_3):
        assert plan_for([strategy], LONG_DAY, speed_up=suggested, broker=broker).speed_up == 10


def test_the_suggested_speed_up_replaces_the_one_in_use():
    suggestions = {str(plan_for(workload=LONG_DAY, speed_up=factor)) for factor in (1, 10)}
    assert {speed_up_in(suggestion) for suggestion in suggestions} == {1400}


@pytest.mark.parametrize(
    ("strategy", "minutes", "broker", "notes"),
    [
        ("prefetch", 45, V4_2, 1),
        ("prefetch", 25, V4_2, 0),
        ("ack=automatic", 45, V4_2, 0),
        ("prefetch", 45, V4_3, 0),
        ("queue_type=quorum", 45, V4_3, 1),
    ],
)
def test_a_task_that_outlasts_the_default_consumer_timeout_gets_a_note(strategy, minutes, broker, notes):
    (entry,) = plan_for([strategy], [minutes * 600], speed_up=1000, broker=broker).entries
    assert len(entry.layout.notes) == notes


def test_the_description_has_the_workloads_own_times_and_the_attributes_are_sped_up():
    options = {"workload": [tasks.timed(100, delay=20) for _ in range(3)], "latency": 2}
    plan = plan_for(**options, speed_up=50)
    assert plan.description.startswith(plan_for(**options).description)
    assert "50×" in plan.description
    assert (plan.pace, plan.latency, plan.tasks[0].delay) == (0.002, 0.04, 0.4)


def test_a_reason_for_turns_that_quotes_a_sped_up_time_says_so():
    assert "50×" in plan_for(workload=[1] * 4, speed_up=50).in_turn
