"""The balance of a queue's messages, on seeded, simulated systems whose true losses are known."""

import os
from dataclasses import replace
from random import Random

import pytest
from support.tools.simulated_api import (
    STATISTICS_TICKS,
    TICK,
    Message,
    SimulatedSystem,
    Worker,
    channel,
    report,
)

from labkit.management.api_objects import DEFAULT_AGE
from labkit.tools.diagnosis.queue_watch import QueueWatch

seeded = pytest.mark.parametrize("seed", range(int(os.environ.get("LABKIT_TEST_SEEDS", 40))))


def random_system(random, *, loses):
    """Return workers with steady or bursty traffic, some of it in step with RabbitMQ's reports."""
    period = random.choice([1, 3, 25, 50, 50, 51, 170])  # ticks
    size = max(1, round(period * TICK * random.choice([2, 10, 30])))
    seconds = random.choice([0.05, 0.2, 1])
    workers = [
        Worker(f"w{number}", prefetch=random.choice([0, 1, 10]), concurrency=random.choice([1, 8]))
        for number in range(random.randint(1, 4))
    ]
    workers[0].leaves = random.choice([float("inf"), random.uniform(10, 50)])
    workers[-1].rejects = loses and random.random() < 0.5

    def arrivals(now):
        return [] if round(now / TICK) % period else [Message(seconds)] * size

    return SimulatedSystem(workers, arrivals, random, max_length=random.choice([5, 50]) if loses else None)


def adds_up(balance):
    arrived = balance.start + balance.published + balance.arrived_otherwise
    return arrived - balance.finished - balance.left_otherwise.value == balance.ready + balance.held


@seeded
def test_the_true_loss_is_within_the_margin(seed):
    random = Random(seed)
    system = random_system(random, loses=True)
    system.run(random.uniform(45, 90), watch_from=random.choice([0, 14]))
    balance = system.watch.balance
    first = system.collected_at[0]
    last = system.collected_at[-1]
    # What is lost in the seconds before a report may only show in the next one.
    least = system.lost[last - STATISTICS_TICKS] - system.lost[first]
    most = system.lost[last] - system.lost[max(0, first - STATISTICS_TICKS)]
    assert least - balance.missing.margin <= balance.missing.value <= most + balance.missing.margin
    assert adds_up(balance)


@seeded
def test_a_system_that_loses_nothing_is_never_warned_about_a_loss(seed):
    random = Random(seed)
    system = random_system(random, loses=False)
    assert not system.run(80, watch_from=random.choice([0, 14])) & {"dropped", "rejected"}, system.seen
    assert not system.watch.balance.missing.is_certain
    assert adds_up(system.watch.balance)


@pytest.mark.parametrize("seed", range(10))
def test_a_queue_that_loses_a_fifth_of_its_messages_is_never_called_healthy(seed):
    system = SimulatedSystem(
        [Worker("a", concurrency=4, prefetch=4)], lambda _: [Message(0.45)], Random(seed), max_length=20
    )
    assert system.run(80, watch_from=20) == {"dropped"}
    assert system.watch.verdict.health == "warning"
    assert 100 <= system.watch.balance.left_otherwise.value <= 140


def steady(count, **more):
    return report(
        channel("Ada", delivered=count, acknowledged=count),
        published=count,
        delivered=count,
        acknowledged=count,
        **more,
    )


def test_the_balance_covers_the_whole_watch_and_continues_across_a_gap():
    watch = QueueWatch("jobs", DEFAULT_AGE)
    for index in range(400):
        if index == 100:
            watch.add_gap(2 * index, "The broker didn't respond.")
        else:
            watch.add(2 * index, steady(1000 + index))
    balance = watch.balance
    assert (balance.seconds, balance.published, balance.acknowledged, balance.workers_acknowledged) == (
        798,
        399,
        399,
        399,
    )
    assert watch.verdict.health == "healthy"


def test_a_queue_that_lost_messages_during_a_gap_is_not_called_healthy():
    watch = QueueWatch("jobs", DEFAULT_AGE)
    for index in range(40):
        sample = steady(index)
        if index == 10:
            watch.add_gap(2 * index, "The broker didn't respond.")
        else:
            queue = replace(sample.queue, published=index + 500 * (index > 10))
            watch.add(2 * index, replace(sample, queue=queue))
    assert watch.balance.left_otherwise.value == 500
    assert watch.verdict.health == "unsure"
    assert "500" in watch.verdict.sentence


def test_the_balance_starts_over_when_the_counters_do():
    watch = QueueWatch("jobs", DEFAULT_AGE)
    for index, count in enumerate([*range(1000, 1020), *range(30)]):
        watch.add(2 * index, steady(count))
    assert watch.balance.missing.value == 0
    assert 20 < watch.balance.published < 30
    assert watch.findings == []


def test_samples_that_are_far_apart_still_have_a_margin():
    watch = QueueWatch("jobs", DEFAULT_AGE)
    for index in range(8):
        lag = 40 * (index == 7)
        watch.add(
            30 * index,
            report(
                channel("Ada"), published=300 * index + lag, delivered=300 * index, acknowledged=300 * index
            ),
        )
    assert watch.balance.missing.value == 40
    assert watch.findings == []


def test_a_short_watch_or_a_hidden_queue_is_not_called_healthy():
    watch = QueueWatch("jobs", DEFAULT_AGE)
    states = []
    for index in range(13):
        watch.add(2 * index, steady(index))
        states.append(watch.verdict.health)
    assert states == ["unchecked"] * 12 + ["healthy"]
    watch.add(26, replace(steady(13), queue=None))
    assert watch.verdict.health == "unchecked"
