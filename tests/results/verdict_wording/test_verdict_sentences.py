"""What a verdict says for none, one and many strategies, for a tie and for a failure."""

from dataclasses import replace

import pytest
from support.results import simulated_runs
from support.results.simulated_runs import fault, in_turns, scripted, simulated, took, workload

from labkit.ledger import Kind
from labkit.results import Comparison

pytestmark = pytest.mark.quick

SIX = workload(*[1.0] * 6)
STREAM = workload(*[{"cost": 0.1, "delay": 1.0}] * 30)
ORDERED = workload(*[{"cost": cost, "key": "k"} for cost in (1.0, 0.5)], 1.0)
BY_ORDER = {"focus": "order"}


def findings(*results):
    """Return the verdict without the goal that the lab assumed."""
    return Comparison(results).text.partition(" Assumed goal:")[0]


def named(names, result):
    return [replace(result, name=name) for name in names]


def with_outcomes(name, *kinds):
    """Return a run of three tasks that no worker gets, and that end with these events."""
    return scripted(name, SIX[:3], [], [(1, kind, number, None) for number, kind in enumerate(kinds, 1)])


@pytest.mark.parametrize(
    ("losing", "expected"),
    [("x", "“x” lost"), ("xy", "“x” and “y” each lost"), ("vwxyz", "5 strategies each lost")],
)
def test_strategies_that_lost_as_many_tasks_share_a_clause(losing, expected):
    results = [simulated("a", SIX, 3), *named(losing, simulated("", SIX, 3, lost=1))]
    assert f" {expected} 1 of 6 tasks." in findings(*results)


def test_a_task_whose_outcome_is_unknown_is_not_called_lost():
    text = findings(with_outcomes("a", *[Kind.HANDED_OVER] * 3), with_outcomes("c", Kind.LOST, Kind.VANISHED))
    assert "“a” left the outcome of 3 of 3 tasks unknown; “c” finished only 0 of 3 tasks and lost 1." in text


def test_a_single_strategy_has_no_baseline_and_no_goal():
    assert (
        Comparison((simulated("a", STREAM, 1, fetch=0.2),)).text == "“a” had a p95 time to finish of 0.30 s."
    )


def test_a_strategy_does_not_tie_with_one_that_had_no_tasks():
    assert (
        Comparison((simulated("a", SIX, 3), scripted("b", [], []))).headline
        == "“a” finished 6 tasks in 2.0 s"
    )


@pytest.mark.parametrize(
    ("times", "expected"),
    [
        ((6.0, 2.0, 3.0), "“c” came next, with 3.0 s."),
        ((6.0, 2.0, 5.9), None),
        ((6.0, 2.0, 2.0, 2.0), "The tie is between “b”, “c” and “d”."),
    ],
)
def test_strategies_that_did_well_are_named_if_the_headline_leaves_them_out(times, expected):
    comparison = took(*times)
    assert findings(*comparison).removeprefix(f"{comparison.headline}.") == (
        f" {expected}" if expected else ""
    )


def test_a_win_on_order_comes_with_its_cause_and_its_price():
    overtaking = simulated("a", ORDERED, 2, about=BY_ORDER)
    in_order = simulated("b", ORDERED, 2, assign=lambda index, task: int(index == 2))
    text = findings(overtaking, in_order)
    assert text.startswith("“b” won with no tasks out of order, versus 1 with “a”. With “a”, ")
    assert text.endswith(" With “b”, however, the average time to finish was 1.2 s, versus 1.0 s with “a”.")


@pytest.mark.parametrize(
    ("tasks", "workers", "about", "expected"),
    [
        (ORDERED, 2, BY_ORDER, "a total time of 1.50 s. Every strategy had 1 task out of order."),
        (ORDERED, 1, BY_ORDER, "a total time of 2.5 s. No task was out of order."),
        (STREAM, 1, {}, "a p95 time to finish of 0.10 s. Every task started almost immediately"),
        (SIX, 3, {"deadline": 0.5}, "0% of the tasks done within 0.5 s."),
    ],
)
def test_a_tie_is_described_by_what_the_comparison_is_about(tasks, workers, about, expected):
    text = findings(*named("ab", simulated("", tasks, workers, about=about)))
    assert text.startswith(f"It's a tie, with {expected}")


# The circumstances.


@pytest.mark.parametrize(
    ("make", "goal"),
    [
        (simulated_runs.uneven, "finish quickly"),
        (simulated_runs.crash, "finish every task exactly once"),
        (simulated_runs.short_behind_long, "finish short tasks promptly"),
        (simulated_runs.flood, "serve the other customers promptly"),
    ],
)
def test_an_assumed_goal_is_stated(make, goal):
    assert make().text.endswith(f" Assumed goal: {goal}.")


@pytest.mark.parametrize(
    ("keys", "expected"),
    [(["a"], "customer is “a”"), (["", "a"], "customers are an unnamed one and “a”")],
)
def test_the_busiest_customers_are_named(keys, expected):
    tasks = workload(*({"cost": 1.0, "key": key} for key in [*keys * 10, "small"]))
    assert f" The busiest {expected}." in Comparison((simulated("a", tasks, about={"focus": "key"}),)).text


def test_faults_are_listed_in_order_and_in_the_workloads_own_time():
    faults = [fault("slow down", "worker-1", after) for after in (0.6, 0.05, 0.2, 0.3, 0.4, 0.5)]
    assert (
        " In every run, worker-1 slowed down after 0.50 s, worker-1 slowed down after 2.0 s, worker-1 slowed down after"
        " 3.0 s and 3 more. "
    ) in took(2.0, 3.0, 4.0, about={"faults": faults, "speed_up": 10}).text


@pytest.mark.parametrize(
    ("speed_up", "expected"),
    [
        (1, "The broker was down for 2.0 s to 3.0 s."),
        (100, "A restart can't be sped up, so the outage counts as 200 s to 300 s."),
    ],
)
def test_an_outage_is_given_in_the_workloads_own_time(speed_up, expected):
    def interrupted(name, seconds):
        outage = [(0.5, Kind.BROKER_DOWN, None, None), (0.5 + seconds, Kind.BROKER_UP, None, None)]
        return scripted(name, SIX[:1], [(1, "Ada", 4, 4, 5)], outage, speed_up=speed_up)

    assert f" {expected} " in Comparison((interrupted("a", 2), interrupted("b", 3))).text


def test_caveats_and_notes_end_the_verdict():
    about = {"speed_up": 2, "in_turn": "They took turns.", "notes": ["Really?", "No period"], "focus": "time"}
    comparison = took(2.0, 3.0, about=about, too_short=5)
    assert comparison.text.endswith(
        " 5 of 6 tasks ran for under 10 ms, so these times mostly measure this machine. The workload ran at 2× speed,"
        " and times are converted back. Really? No period."
    )
    assert comparison.table().endswith("\n\nThey took turns.")


@pytest.mark.parametrize(("after", "is_fair"), [(1.85, False), (1.95, True)])
def test_a_fault_may_spare_a_run_that_is_about_to_finish(after, is_fair):
    hit = simulated("a", SIX, 2, assign=in_turns(2), about={"faults": [fault("pause", "worker-1", after)]})
    comparison = Comparison((hit, simulated("b", SIX, 3)))
    assert comparison.verdict.unfair is not is_fair
    assert (
        comparison.headline.endswith("because the runs didn't all experience the same faults") is not is_fair
    )
