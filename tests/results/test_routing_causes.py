"""A routing strategy's loss is blamed on its choices only if the record supports that."""

import re
from itertools import groupby
from random import Random

import numpy as np
import pytest

from labkit import tasks
from labkit.compare import Fault, simulate
from labkit.results import routing_causes
from labkit.results.measures import TOTAL_TIME, task_measure

FINISH = task_measure("p95", "wait")


def cause(strategies, workload=None, **settings):
    better, worse = simulate(strategies, workload, **settings)
    return routing_causes.of_difference(FINISH, better, worse), worse.facts


@pytest.mark.quick
def test_the_herd_is_named_with_its_longest_streak():
    sentence, facts = cause(["random", "shortest-queue,loads=api"], scenario="herd")
    streaks = [len(list(streak)) for _, streak in groupby(facts.replayed.workers)]
    assert f"up to {max(streaks)} tasks in a row" in sentence


@pytest.mark.quick
@pytest.mark.parametrize("seed", range(10))
def test_the_idle_share_equals_a_count_on_a_fine_grid(seed):
    random = Random(seed)
    workload = [tasks.timed(random.expovariate(1), delay=random.expovariate(2)) for _ in range(150)]
    sentence, facts = cause(["prefetch", "random"], workload, workers=3, seconds_per_dot=1)
    replayed = facts.replayed
    grid = np.arange(0, replayed.finished.max(), 0.01)[:, None]
    has_idle_worker = ((replayed.started <= grid) & (grid < replayed.finished)).sum(axis=1) < 3
    waiting = ((facts.workload.arrivals <= grid) & (grid < replayed.started)).sum(axis=1)
    share = int(re.search(r"(\d+)%", sentence)[1])
    assert share == pytest.approx(100 * waiting[has_idle_worker].sum() / waiting.sum(), abs=1.5)


@pytest.mark.quick
@pytest.mark.parametrize(
    "strategies",
    [
        ["shortest-queue", "round-robin"],
        ["shortest-queue", "shortest-queue,workers=2"],
        ["shortest-queue,speeds=1/1/1/0.2", "random,speeds=1/1/1/0.2"],
        ["random", "shortest-queue"],
    ],
)
def test_the_choices_are_not_blamed_for_other_differences(strategies):
    assert cause(strategies, scenario="herd")[0] == ""


def test_a_worker_that_joins_after_the_last_task_was_routed_is_explained(lab):
    faults = [Fault("join", after=0.2)]
    better, worse = lab.compare(
        ["prefetch", "shortest-queue"], [1] * 20, 1, faults=faults, seconds_per_dot=0.1, loads=False
    )
    assert "worker-2 joined" in routing_causes.of_difference(TOTAL_TIME, better, worse)
