"""Priorities that a queue can't tell apart are refused or noted before anything runs."""

import re

import pytest
from support.compare.plans import plan_for

from labkit import tasks
from labkit.compare import Strategy
from labkit.compare.strategies.catalog import PriorityQueue
from labkit.compare.strategies.layout import BrokerFeatures
from labkit.errors import UsageError

pytestmark = pytest.mark.quick

V4_2 = BrokerFeatures((4, 2, 5))
V4_3 = BrokerFeatures((4, 3, 6))
BUILT_IN = Strategy.named("priority-queue", queue_type="quorum")


class Ranked(Strategy):
    def priority_for(self, task):
        return task.priority or None


class UpToTen(Ranked):
    def queue_arguments(self, queue):
        return {"x-max-priority": 10}


class QuorumByArgument(Ranked):
    def queue_arguments(self, queue):
        return {"x-queue-type": "quorum"}


QUORUM = Ranked(queue_type="quorum")


def layout_of(strategy, priorities, broker):
    workload = [tasks.timed(1, priority=priority) for priority in priorities]
    return plan_for([strategy], workload, broker=broker).entries[0].layout


@pytest.mark.parametrize(
    ("strategy", "priorities", "broker"),
    [
        (BUILT_IN, [50, 100], V4_3),
        (BUILT_IN, [50, 100], None),
        (QUORUM, [31, 32], V4_3),
        (QUORUM, [0, 4], V4_3),
        (QUORUM, [5, 9], V4_2),
        (QUORUM, [0, 4], V4_2),
        (QuorumByArgument(), [50, 100], V4_3),
        (UpToTen(), [10, 11], V4_3),
    ],
)
def test_priorities_that_are_all_equal_are_refused(strategy, priorities, broker):
    with pytest.raises(UsageError, match=f"{strategy.label}' can't tell"):
        layout_of(strategy, priorities, broker)


@pytest.mark.parametrize(
    ("strategy", "priorities", "broker", "noted"),
    [
        (BUILT_IN, [1, 50, 100], V4_3, ["50 and 100"]),
        (BUILT_IN, [0, 30, 100], V4_3, []),
        (BUILT_IN, [1, 2, 5, 9], V4_2, ["1 and 2", "5 and 9"]),
        (QUORUM, [0, 5], V4_2, []),
        (QUORUM, [0, 3], V4_3, ["3"]),
        (QUORUM, [50, 50], V4_3, []),
        (UpToTen(), [9, 10, 20], V4_3, ["10 and 20"]),
        (Strategy.named("priority-queue"), [50, 100], V4_3, []),
    ],
)
def test_priorities_that_are_ranked_differently_than_asked_get_a_note(strategy, priorities, broker, noted):
    notes = " ".join(layout_of(strategy, priorities, broker).notes)
    assert re.findall(r"priorit\w+ (\d+(?: and \d+)?)(?= are equal|, because)", notes) == noted
    assert ("two urgent tasks" in notes) == (broker == V4_2)


def test_a_subclass_of_the_priority_queue_keeps_its_own_priorities_and_arguments():
    class Doubled(PriorityQueue):
        def priority_for(self, task):
            return 2 * task.priority

        def queue_arguments(self, queue):
            return {"x-max-length": 100}

    assert layout_of(Doubled(), [3, 4], V4_3).queues == {"tasks": {"x-max-priority": 8, "x-max-length": 100}}
