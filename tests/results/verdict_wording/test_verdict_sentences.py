"""What a verdict says for none, one and many strategies, for a tie, a trade-off and a failure."""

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
    ("complete", "losing", "expected"),
    [
        ("ab", "x", "“x” lost 1 of 6 tasks; the others finished them all. “a” and “b” took about 2.0 s."),
        (
            "a",
            "xy",
            "Only “a” finished every task. “x” and “y” each lost 1 of 6 tasks. “a” finished 6 tasks in 2.0 s.",
        ),
        (
            "ab",
            "xy",
            "Only “a” and “b” finished every task. “x” and “y” each lost 1 of 6 tasks. “a” and “b” took about 2.0 s.",
        ),
        (
            "abc",
            "xy",
            "Only 3 of the 5 strategies finished every task. “x” and “y” each lost 1 of 6 tasks. “a”, “b” and “c”"
            " took about 2.0 s.",
        ),
    ],
)
def test_missing_tasks_come_first(complete, losing, expected):
    results = named(complete, simulated("", SIX, 3)) + named(losing, simulated("", SIX, 3, lost=1))
    assert findings(*results) == expected


def test_the_rest_are_ranked_even_if_the_baseline_lost_tasks():
    results = simulated("x", SIX, 3, lost=1), simulated("a", SIX, 2), simulated("b", SIX, 3)
    assert findings(*results).endswith("all. “b” finished first, in 2.0 s; “a” took 3.0 s.")


def test_a_task_whose_outcome_is_unknown_is_not_called_lost():
    unknown = with_outcomes("a", *[Kind.HANDED_OVER] * 3)
    assert findings(
        unknown, with_outcomes("b", Kind.DEAD_LETTERED), with_outcomes("c", Kind.LOST, Kind.VANISHED)
    ) == (
        "No strategy is known to have finished every task. “a” left the outcome of 3 of 3 tasks unknown; “c” finished"
        " only 0 of 3 tasks and lost 1."
    )


def test_a_single_strategy_has_no_baseline_and_no_goal():
    assert Comparison((simulated("a", STREAM, 1, fetch=0.2),)).text == (
        "“a” had a 95th-percentile wait of 0.20 s, and took 29.3 s overall."
    )
    assert Comparison((simulated("a", SIX, 3, about={"focus": "safety", "in_turn": "Why."}),)).text == (
        "“a” finished 6 tasks in 2.0 s."
    )


@pytest.mark.parametrize(
    ("winners", "expected"),
    [
        (
            "ab",
            "“a” and “b” cut the 95th-percentile wait from 0.50 s with “x” to about 0 s.",
        ),
        (
            "abc",
            "3 strategies cut the 95th-percentile wait from 0.50 s with “x” to about 0 s. The tie is"
            " between “a”, “b” and “c”.",
        ),
    ],
)
def test_several_winners_are_all_named(winners, expected):
    results = simulated("x", STREAM, 1, fetch=0.5), *named(winners, simulated("", STREAM, 1))
    assert findings(*results) == expected


def test_a_baseline_that_wins_does_not_cut_anything():
    results = (
        simulated("a", STREAM, 1),
        simulated("b", STREAM, 1, fetch=0.5),
        simulated("c", STREAM, 1, fetch=0.9),
    )
    assert findings(*results).startswith("“a” kept the 95th-percentile wait to 0 s, versus 0.50 s with “b”.")
    assert "“c”" not in findings(*results)


def test_a_strategy_that_loses_only_on_a_tie_breaker_is_told_apart_from_one_that_is_slower():
    tasks = workload(2.0, 2.0, 0.5, 0.5, 0.5, 0.5)
    short_first = simulated("b", tasks, 2, prefer=lambda task: -task.cost)
    results = simulated("a", tasks, 1), short_first, simulated("c", tasks, 2)
    assert (
        findings(*results)
        == "“b” finished first, in 3.0 s, and beat “c” on the longest wait; “a” took 6.0 s."
    )


def test_a_winner_that_was_slightly_slower_is_not_said_to_have_finished_first():
    tasks = workload(2.0, 2.0, 0.5, 0.5, 0.5, 0.5)
    short_first = simulated("b", tasks, 2, prefer=lambda task: -task.cost, overrun=0.01)
    results = [simulated("a", tasks, 1), simulated("c", tasks, 2), short_first]
    assert findings(*results, replace(short_first, name="d")).startswith(
        "“b” and “d” took about 3.0 s, and beat “c” on the longest wait; “a” took 6.0 s."
    )


def test_keeping_the_order_wins_if_it_takes_no_longer():
    overtaking = simulated("a", ORDERED, 2, about=BY_ORDER)
    in_order = simulated("b", ORDERED, 2, assign=lambda index, task: int(index == 2))
    text = findings(overtaking, in_order)
    assert text.startswith("“b” kept every task in order, while “a” finished 1 task out of order. With “a”, ")
    assert text.endswith(" With “b”, however, the longest wait was 1.0 s instead of 0.50 s.")


@pytest.mark.parametrize(
    ("tasks", "workers", "about", "expected"),
    [
        (
            ORDERED,
            2,
            BY_ORDER,
            "It's a tie: both strategies finished about 1 task out of order.",
        ),
        (
            ORDERED,
            1,
            BY_ORDER,
            "It's a tie: both strategies kept every task in order. The workers",
        ),
        (
            STREAM,
            1,
            {},
            "It's a tie: the 95th-percentile wait was about 0 s with both strategies. A worker",
        ),
        (
            SIX,
            3,
            {"focus": "safety"},
            "It's a tie: nothing was lost, and both strategies took about 2.0 s. The workers",
        ),
    ],
)
def test_a_tie_is_described_by_what_the_comparison_is_about(tasks, workers, about, expected):
    assert findings(*named("ab", simulated("", tasks, workers, about=about))).startswith(expected)


def test_a_trade_off_gives_its_gain_against_the_baseline():
    prefetch, priority, reserved = simulated_runs.short_behind_long()
    text = findings(prefetch, priority, reserved)
    assert text.startswith(
        "“reserved workers” cut the median wait for short tasks from 1.6 s with “prefetch 1” to 0 s, but took 4.0 s"
        " overall instead of 3.3 s. That's a trade-off: “priority queue” had a median wait of 0.53 s for short tasks"
        " and took 3.3 s. With “prefetch 1”, task 42"
    )
    assert findings(prefetch, reserved).endswith(
        "however, the longest wait for long tasks was 3.0 s instead of 2.0 s."
    )
    alone = simulated("alone", prefetch.facts.tasks, 1)
    assert findings(alone, prefetch, priority, reserved).startswith(
        "“reserved workers” cut the median wait for short tasks from 11.1 s with “alone” to 0 s, but took 4.0 s overall"
        " instead of 3.3 s with “priority queue”. That's a trade-off: “priority queue” had a median wait of 0.53 s for"
        " short tasks."
    )
    assert findings(reserved, prefetch, priority, replace(reserved, name="again")).startswith(
        "“reserved workers” kept the median wait for short tasks to 0 s, versus 0.53 s with “priority queue”, but took"
        " 4.0 s overall instead of 3.3 s. That's a trade-off."
    )


def test_a_faster_run_with_longer_waits_is_a_trade_off():
    tasks = workload(*[{"cost": 1.0, "delay": 0.5}] * 4)
    results = simulated("a", tasks, 4, speeds=[0.25] * 4), simulated("b", tasks, 1)
    assert Comparison(results).headline == (
        "“b” cut the total time from 5.5 s with “a” to 4.0 s, but had a 95th-percentile wait of 1.5 s instead of 0 s"
    )


def test_strategies_that_only_lose_to_each_other_leave_the_winner_unbeaten():
    tasks = workload(0.1, 0.1, {"cost": 0.1, "delay": 20.0}, 0.1)
    times = {"a": (20.0, 2.15), "b": (20.6, 2.07), "c": (21.2, 2.0)}
    results = [
        replace(simulated(name, tasks, 1), makespan=total, bursts=(burst,))
        for name, (total, burst) in times.items()
    ]
    assert findings(*results) == "Only “b” avoided losing to another strategy on any measure."


def test_no_duplicates_beat_any():
    clean, duplicating, slow = took(2.0, 2.0, 3.0)
    duplicating = replace(duplicating, done_twice=1)
    assert findings(duplicating, clean) == (
        "“b” processed 1 task twice; “a” had no duplicates. “a” did best, with no duplicates."
    )
    assert findings(duplicating, slow, replace(duplicating, name="d")).endswith(
        "“c” had no duplicates, but took 3.0 s overall instead of 2.0 s with “b”. That's a trade-off."
    )


# The circumstances.


@pytest.mark.parametrize(
    ("make", "goal"),
    [
        (simulated_runs.uneven, "finish quickly"),
        (simulated_runs.crash, "finish every task exactly once"),
        (simulated_runs.short_behind_long, "start short tasks promptly"),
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
