"""A close result of random runs says that it may be chance, and a large, consistent difference doesn't."""

import pytest
from support.results.simulated_runs import simulated, took, workload

from labkit import tasks
from labkit.compare import simulate
from labkit.results.ranking.verdict import Verdict
from labkit.results.verdict_wording.chance import close_losers

pytestmark = pytest.mark.quick

CAVEAT = "may be chance"


def test_strategies_whose_order_depends_on_the_seed_always_get_the_caveat():
    winners = set()
    for seed in range(30):
        comparison = simulate(["prefetch=2", "prefetch=3"], tasks.random(24, seed, 1, 30), 4)
        assert CAVEAT in comparison.text, seed
        winners.add(tuple(result.name for result in comparison.winners))
    assert {("prefetch 2",), ("prefetch 3",)} <= winners


@pytest.mark.parametrize("focus", ["time", "finish"])
@pytest.mark.parametrize(
    ("strategies", "count", "expected"),
    [(["prefetch=2", "prefetch=3"], 40, range(18, 21)), (["random", "prefetch"], 400, range(3))],
)
def test_the_caveat_with_poisson_arrivals(focus, strategies, count, expected):
    workloads = (tasks.poisson(count=count, mean=10, utilization=0.8, seed=seed) for seed in range(20))
    assert sum(CAVEAT in simulate(strategies, work, 4, focus=focus).text for work in workloads) in expected


@pytest.mark.parametrize("key", ["random_workload", "chooses_queues", "neither"])
def test_only_random_runs_get_the_caveat(key):
    about = {key: True}
    assert (CAVEAT in took(2.0, 2.4, about=about).text) is (key != "neither")
    assert (CAVEAT in took(2.0, 2.0, about=about).text) is (key != "neither")
    assert CAVEAT not in took(2.0, 6.0, about=about).text


def test_a_clear_lead_over_the_baseline_does_not_vouch_for_a_narrow_one():
    comparison = took(6.0, 2.0, 2.4, about={"random_workload": True})
    assert f"The lead over “c” {CAVEAT}" in comparison.text


# How large a lead must be before another seed is unlikely to reverse it


def is_clear(tasks, workers, overrun, **about):
    """Return True if a random run clearly beats one in which each task takes ``overrun`` seconds longer."""
    options = {"speeds": [1] * workers, "about": {"random_workload": True, "simulated": True, **about}}
    verdict = Verdict(
        [
            simulated("a", tasks, workers, **options),
            simulated("b", tasks, workers, overrun=overrun, **options),
        ]
    )
    assert verdict.winners == verdict.results[:1]
    return not close_losers(verdict)


SIXTEEN = workload(*[1.0] * 16)
FEW_URGENT = workload(*[{"cost": 1.0, "task_class": "urgent", "priority": 1}] * 4, *[1.0] * 12)


@pytest.mark.parametrize(
    ("work", "workers", "focus", "overrun"),
    [
        # Half of the total time, or else the longest task
        (SIXTEEN, 4, "time", 0.5),
        (workload(3.0, *[0.25] * 15), 16, "time", 3.0),
        # An average, a percentile and a small group
        (SIXTEEN, 16, "finish", 0.75),
        (workload(*[1.0] * 36), 36, "finish", 1.0),
        (FEW_URGENT, 16, "class", 1.5),
    ],
)
def test_the_margin_of_chance_depends_on_the_measure_and_on_the_number_of_tasks(
    work, workers, focus, overrun
):
    assert not is_clear(work, workers, overrun, focus=focus)
    assert is_clear(work, workers, overrun + 0.01, focus=focus)


@pytest.mark.parametrize(("deadline", "expected"), [(2.0, False), (1.0, True)])
def test_a_share_on_time_must_differ_by_two_standard_errors(deadline, expected):
    assert is_clear(SIXTEEN, 4, 0.125, deadline=deadline) is expected
