"""A routing strategy's loss is blamed on its choices only if the record supports that."""

from itertools import groupby
from random import Random

import numpy as np
import pytest
from support.results.simulated_runs import fault, scripted, simulated, workload

from labkit import tasks
from labkit.compare import Fault, simulate
from labkit.results.ranking.measures import TOTAL_TIME, task_measure
from labkit.results.verdict_causes import routing_causes
from labkit.results.verdict_causes.routing_causes import JoinedAfterRouting, StaleLoads, WrongQueues

FINISH = task_measure("p95", "wait")


def cause(strategies, work=None, **settings):
    better, worse = simulate(strategies, work, **settings)
    found = routing_causes.of_difference(FINISH, better, worse)
    return found and found.finding, worse.facts


@pytest.mark.quick
def test_the_herd_is_named_with_its_longest_streak():
    finding, facts = cause(["random", "shortest-queue,loads=api"], scenario="herd")
    streaks = [len(list(streak)) for _, streak in groupby(facts.replayed.workers)]
    assert finding == StaleLoads(max(streaks))


@pytest.mark.quick
@pytest.mark.parametrize("seed", range(10))
def test_the_idle_share_equals_a_count_on_a_fine_grid(seed):
    random = Random(seed)
    work = [tasks.timed(random.expovariate(1), delay=random.expovariate(2)) for _ in range(150)]
    finding, facts = cause(["prefetch", "random"], work, workers=3, seconds_per_dot=1)
    replayed = facts.replayed
    grid = np.arange(0, replayed.finished.max(), 0.01)[:, None]
    has_idle_worker = ((replayed.started <= grid) & (grid < replayed.finished)).sum(axis=1) < 3
    waiting = ((facts.workload.arrivals <= grid) & (grid < replayed.started)).sum(axis=1)
    assert finding.share == pytest.approx(waiting[has_idle_worker].sum() / waiting.sum(), abs=0.01)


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
    assert cause(strategies, scenario="herd")[0] is None


def routed(costs, workers, overrun=0.0, **strategy):
    """Return a run in which the producer chose Ada's or Ben's queue for each task, and one with a shared queue."""
    work = workload(*costs)
    about = {"chooses_queues": True, "queue_arguments": {"Ada": {}, "Ben": {}}, "strategy": strategy}
    team = ["Ada", "Ben"]
    worse = simulated(
        "a", work, team, assign=lambda index, task: "AB".index(workers[index]), about=about, overrun=overrun
    )
    return simulated("b", work, team), worse


@pytest.mark.quick
@pytest.mark.parametrize(
    ("count", "strategy", "expected"),
    [
        (8, {"refresh": 1}, StaleLoads(8)),
        (8, {"loads": "api"}, StaleLoads(8)),
        (7, {"loads": "api"}, WrongQueues(1)),
        (8, {}, WrongQueues(1)),
    ],
)
def test_old_loads_are_blamed_only_for_long_streaks(count, strategy, expected):
    results = routed([1] * count, "A" * count, **strategy)
    assert routing_causes.of_difference(FINISH, *results).finding == expected
    assert routing_causes.of_difference(TOTAL_TIME, *results) is None


@pytest.mark.quick
@pytest.mark.parametrize(("overrun", "is_blamed"), [(0.125, True), (0.25, False)])
def test_an_idle_worker_is_blamed_only_for_most_of_the_extra_waiting(overrun, is_blamed):
    # Ben runs out of work one round before Ada's last task can start.
    found = routing_causes.of_difference(FINISH, *routed([1] * 6, "ABABAA", overrun))
    assert (found and found.finding) == (WrongQueues(1 / 7) if is_blamed else None)


@pytest.mark.quick
@pytest.mark.parametrize(
    ("end", "delay", "other_faults", "is_blamed"),
    [
        (3.4, 0, [], True),
        (3.5, 0, [], False),
        (1.5, 0, [], False),
        (3, 0.5, [], False),
        (3, 0, ["pause"], False),
    ],
)
def test_a_late_worker_is_blamed_only_for_the_work_that_it_missed(end, delay, other_faults, is_blamed):
    work = workload(1, {"cost": 1, "delay": delay})
    faults = [fault("join", "Ben", 0.5), *(fault(what, "Ada") for what in other_faults)]
    about = {"late": {"Ben": 0.5}, "faults": faults}
    better = scripted("b", work, [(1, "Ada", 0, 0, 1), (2, "Ben", 0.5, 0.5, 1.5)], **about)
    worse = scripted("a", work, [(1, "Ada", 0, 0, 1), (2, "Ada", 1, 1, end)], chooses_queues=True, **about)
    found = routing_causes.of_difference(TOTAL_TIME, better, worse)
    assert (found and found.finding) == (JoinedAfterRouting(("Ben",)) if is_blamed else None)


@pytest.mark.quick
@pytest.mark.parametrize(("end", "is_blamed"), [(2.4, True), (2.5, False)])
def test_the_missed_work_is_shared_among_the_other_workers(end, is_blamed):
    work = workload(1, 1, 1)
    about = {"late": {"Cy": 0.5}, "faults": [fault("join", "Cy", 0.5)]}
    start = [(1, "Ada", 0, 0, 1), (2, "Ben", 0, 0, 1)]
    better = scripted("b", work, [*start, (3, "Cy", 0.5, 0.5, 1.5)], **about)
    worse = scripted("a", work, [*start, (3, "Ada", 1, 1, end)], chooses_queues=True, **about)
    assert bool(routing_causes.of_difference(TOTAL_TIME, better, worse)) == is_blamed


def test_a_worker_that_joins_after_the_last_task_was_routed_is_explained(lab):
    faults = [Fault("join", after=0.2)]
    better, worse = lab.compare(
        ["prefetch", "shortest-queue"], [1] * 20, 1, faults=faults, seconds_per_dot=0.1, loads=False
    )
    assert routing_causes.of_difference(TOTAL_TIME, better, worse).finding == JoinedAfterRouting(
        ("worker-2",)
    )
