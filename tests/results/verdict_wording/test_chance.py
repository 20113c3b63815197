"""A close result of random runs says that it may be chance, and a large, consistent difference doesn't."""

import pytest
from support.results.simulated_runs import fault, scripted, took, workload

from labkit import tasks
from labkit.compare import simulate
from labkit.results import Comparison

pytestmark = pytest.mark.quick

CAVEAT = "may be chance"


def test_strategies_whose_order_depends_on_the_seed_always_get_the_caveat():
    winners = set()
    for seed in range(30):
        comparison = simulate(["prefetch=2", "prefetch=3"], tasks.random(24, seed, 1, 30), 4)
        assert CAVEAT in (comparison.headline if len(comparison.winners) < 2 else comparison.text), seed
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
    assert (CAVEAT in took(2.0, 2.4, about=about).headline) is (key != "neither")
    assert (CAVEAT in took(2.0, 2.0, about=about).text) is (key != "neither")
    assert CAVEAT not in took(2.0, 6.0, about=about).text


def test_a_clear_lead_over_the_baseline_does_not_vouch_for_a_narrow_one():
    comparison = took(6.0, 2.0, 2.4, about={"random_workload": True})
    assert comparison.headline.endswith(f"the lead over “c” {CAVEAT}")


def with_newcomer(name, shares, **about):
    """Return a run in which Ada, Ben and Cy finish these numbers of equal tasks. Cy joins after 1 s."""
    joins = {"Ada": 0, "Ben": 0, "Cy": 1}
    attempts = []
    for (worker, joined), share in zip(joins.items(), shares, strict=True):
        for start in range(joined, joined + share):
            attempts.append((len(attempts) + 1, worker, start, start, start + 1))
    about |= {"speeds": dict.fromkeys(joins, 1), "seconds_per_dot": 1, "faults": [fault("join", "Cy")]}
    return scripted(name, workload(*[1.0] * sum(shares)), attempts, late=joins, **about)


@pytest.mark.parametrize(
    ("better", "worse", "about", "is_chance"),
    [
        ((5, 4, 3), (6, 6, 0), {}, False),
        ((6, 5, 1), (8, 4, 0), {}, True),
        ((5, 4, 3), (6, 5, 1), {}, True),
        ((5, 4, 3), (6, 6, 0), {"chooses_queues": True}, True),
        ((5, 4, 3), (6, 6, 0), {"random_workload": True}, True),
    ],
)
def test_a_gap_that_no_choice_of_queues_could_close_is_not_chance(better, worse, about, is_chance):
    routed = with_newcomer("b", worse, **{**about, "chooses_queues": True})
    comparison = Comparison((with_newcomer("a", better, **about), routed))
    assert [result.name for result in comparison.winners] == ["a"]
    assert ("chance" in comparison.text) is is_chance


def test_a_smaller_team_does_not_lose_by_chance():
    comparison = simulate(["prefetch", "shortest-queue,speeds=1/1/1"], [14] * 24, 4)
    assert len(comparison.winners) == 1 and "chance" not in comparison.text
