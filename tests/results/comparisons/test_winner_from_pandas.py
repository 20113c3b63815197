"""The winner of any comparison can be worked out from its DataFrame, and for any goal without a new race."""

import math
import random

import numpy as np
import pytest
from support.results.random_comparisons import SEEDS, USUAL_SEEDS, comparison_for, eventful_run

from labkit import tasks
from labkit.compare import simulate
from labkit.errors import UsageError
from labkit.results import Comparison, Result, Run
from labkit.results.ranking.goal import FOCUSES

pytestmark = pytest.mark.quick


def winners_from_pandas(table, focus, deadline, is_favored, arrives):
    """Apply the manual's rule to a table with one row per strategy and task."""
    favored = table[is_favored].groupby("strategy").time_to_finish
    runs = table.groupby("strategy")
    if deadline:
        share = favored.agg(lambda times: (times * table.speed_up.max() <= deadline).mean())
        return set(share[(share.max() - share).round(9) <= 0.01].index)
    undone = runs.outcome.agg(lambda outcomes: (outcomes != "done").sum())
    left = undone[undone == undone.min()].index
    if focus in ("order", "safety"):
        harm = (
            runs.out_of_order.sum() if focus == "order" else runs.times_done.agg(lambda n: (n > 1).sum())
        )[left]
        margin = (2 if focus == "order" else 1) * np.sqrt(harm + harm.min()) if harm.min() else 0
        left = harm[harm - harm.min() <= margin].index
    number = favored.agg(lambda times: p95(times) if len(times) >= 20 else times.mean())
    margin = 0.1
    if focus not in ("finish", "class", "key") and not arrives:
        number, margin = runs.time_to_finish.max(), 0.05
    number = number[left].fillna(math.inf)
    return set(number[number <= number.min() + max(0.05, margin * number.min())].index)


def p95(times):
    return np.quantile(times.dropna(), 0.95, method="inverted_cdf") if times.count() else math.nan


def expected_winners(comparison):
    table = comparison.to_dataframe(per="task")
    is_favored = table.task.notna()
    if groups := comparison.verdict.groups:
        is_favored = table.task.isin({task for result in comparison for task in groups[0].task_ids(result)})
    arrives = any(task.delay for task in comparison[0].facts.tasks)
    return winners_from_pandas(table, comparison.focus, comparison.deadline, is_favored, arrives)


@pytest.mark.slow
def test_the_winners_of_any_comparison_follow_from_its_tasks():
    seen = set()
    for seed in SEEDS:
        dice = random.Random(seed)
        comparison = comparison_for(seed)
        if seed % 3 == 0:
            workload = comparison[0].facts.tasks
            comparison = Comparison(tuple(eventful_run(name, workload, dice) for name in "abc"))
        comparison = comparison.with_goal(
            dice.choice([None, *FOCUSES]), dice.choice([None, None, None, 1.234, 7.77])
        )
        # A comparison that can't be trusted has no winner.
        if comparison.verdict.doubt or not any(result.done for result in comparison):
            assert comparison.winners == [], seed
            continue
        assert {result.name for result in comparison.winners} == expected_winners(comparison), seed
        table = comparison.to_dataframe()
        assert set(table.strategy[table.winner]) == expected_winners(comparison), seed
        if comparison.verdict.rival:
            seen.add(comparison.verdict.deciding.heading.split(",")[0].split(" within")[0])
    everything = {"Left undone", "Out of order", "Done twice", "Total time", "Done"}
    assert seen >= everything | {"p95 time to finish", "Average time to finish"} or len(SEEDS) < USUAL_SEEDS


@pytest.mark.parametrize("scenario", ["uneven", "slow-worker", "short-behind-long", "flood", "order", "herd"])
@pytest.mark.parametrize("deadline", [None, 2.5])
def test_the_winners_of_a_scenario_follow_from_its_tasks(scenario, deadline):
    comparison = simulate(scenario=scenario, deadline=deadline)
    assert {result.name for result in comparison.winners} == expected_winners(comparison)


def long_task_first(**goal):
    """One worker gets two tasks of 10 s and then five of 1 s. With priorities, those go before the second long one."""
    workload = [
        *(tasks.timed(10, priority=0) for _ in range(2)),
        *(tasks.timed(1, priority=9) for _ in range(5)),
    ]
    workload[2] = tasks.timed(1, priority=9, delay=1)
    strategies = ["prefetch=1,name=in order", "priority-queue,name=short first"]
    return simulate(strategies, workload, workers=1, seconds_per_dot=1, overhead=0, **goal)


@pytest.mark.parametrize(
    ("goal", "winners"),
    [
        ({"focus": "safety"}, ["short first"]),
        ({"focus": "finish"}, ["short first"]),
        ({"deadline": 12.5}, ["short first"]),
        ({"deadline": 30}, ["in order", "short first"]),
    ],
)
def test_another_goal_gives_the_same_verdict_as_another_comparison(goal, winners):
    earlier = long_task_first(focus="class", deadline=100)
    before = str(earlier)
    ranked_again = earlier.with_goal(**goal)
    assert [result.name for result in ranked_again.winners] == winners
    assert str(ranked_again) == str(long_task_first(**goal))
    assert str(Comparison(earlier.results)) == before


def test_the_share_on_time_counts_all_tasks_unless_some_are_favored():
    comparison = long_task_first(deadline=12.5)
    assert list(comparison.to_dataframe().on_time_share) == pytest.approx([1 / 7, 4 / 7])
    assert list(comparison.with_goal("class", 12.5).to_dataframe().on_time_share) == pytest.approx([0, 3 / 5])
    assert "on_time_share" not in comparison.with_goal().to_dataframe()


def test_tasks_without_classes_can_be_ranked_by_class_afterward():
    arguments = (["round-robin", "prefetch"], [9, 1] * 20, 2)
    ranked_again = simulate(*arguments).with_goal("class")
    planned = simulate(*arguments, focus="class")
    assert ranked_again.focus == "class"
    assert ranked_again.headline == planned.headline
    column = "class_short_finish_95_percent_seconds"
    assert list(ranked_again.to_dataframe()[column]) == list(planned.to_dataframe()[column])


def test_a_new_goal_is_saved_with_the_runs(tmp_path):
    comparison = long_task_first().with_goal("class", deadline=2)
    runs = [Run.load(run.save(tmp_path / f"{number}.jsonl")) for number, run in enumerate(comparison.runs)]
    reopened = Comparison(tuple(map(Result.from_run, runs)))
    assert (reopened.focus, reopened.deadline, reopened.headline) == ("class", 2, comparison.headline)


@pytest.mark.parametrize(
    "goal", [{"deadline": 0}, {"deadline": "soon"}, {"deadline": math.nan}, {"focus": "p95"}]
)
def test_an_invalid_goal_is_refused_by_name(goal):
    with pytest.raises(UsageError) as before:
        long_task_first(**goal)
    with pytest.raises(UsageError) as afterward:
        long_task_first().with_goal(**goal)
    assert [before.value.field, afterward.value.field] == [*goal, *goal]
