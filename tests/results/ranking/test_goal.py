"""A comparison's goal, its groups and its measures come from the user's workload and faults, never from a strategy."""

import random
from dataclasses import replace

import pytest
from support.results.simulated_runs import fault, scripted, simulated, workload

from labkit import tasks
from labkit.compare import simulate
from labkit.ledger import Kind
from labkit.results import Comparison, Result, Run

pytestmark = pytest.mark.quick

STRATEGIES = ["prefetch", "round-robin", "priority-queue", "reserved-workers", "queue-per-worker"]
FLOOD = workload(*[{"cost": 1, "key": "big"}] * 40, *[{"cost": 2, "key": "small", "delay": 0.1}] * 5)
PAIR = workload(1.0, 1.0)
CRASH = [(3.0, Kind.CRASHED, None, "Ada")]


def goal(*results):
    verdict = Comparison(results).verdict
    groups = [(group.name, group.labels) for group in verdict.groups]
    return (
        verdict.focus,
        groups,
        [measure.noun for measure in verdict.measures],
    )


def random_workload(dice):
    keys = dice.choice(["abcdefghijklmnopqrstuvwxyz", "ab", "aaaaaaabc"])
    classes = dice.choice([[""], [""], ["x", "y"], ["", "x", "y"]])
    priorities = dice.choice([[0], [0], [0, 5]])
    delays = dice.choice([[0], [0.1], [0, 0, 0, 0, 20]])
    return [
        tasks.timed(
            dice.choice([0.5, 1, 4]),
            key=dice.choice(keys),
            task_class=dice.choice(classes),
            priority=dice.choice(priorities),
            delay=dice.choice(delays),
        )
        for _ in range(dice.choice([12, 45]))
    ]


def test_adding_removing_or_reordering_strategies_never_changes_the_goal():
    focuses = set()
    for seed in range(40):
        dice = random.Random(seed)
        work = random_workload(dice)
        focus = dice.choice([None, None, None, "class", "key"])
        expected = goal(*simulate(["prefetch"], work, 3, focus=focus))
        for count in (1, 2, 5):
            assert goal(*simulate(dice.sample(STRATEGIES, count), work, 3, focus=focus)) == expected, seed
        focuses.add(expected[0])
    assert focuses >= {"class", "key", "order"}


def test_a_flood_is_judged_by_customer_although_a_priority_queue_needs_classes(tmp_path):
    comparison = simulate(["prefetch", "queue-per-customer", "priority-queue"], FLOOD, 2)
    assert comparison[0].waits_by_class.keys() == {"short", "long"}
    assert [result.name for result in comparison.winners] == ["queue per customer"]
    saved = Run.load(comparison[0].run.save(tmp_path / "run.jsonl"))
    assert comparison.focus == goal(Result.from_run(saved))[0] == "key"


def test_classes_that_an_earlier_release_made_up_are_recognized():
    classes = workload({"cost": 1.0, "task_class": "short"}, {"cost": 3.0, "task_class": "long"})
    about = {"notes": ["Tasks that take less than the average count as short."]}
    assert goal(simulated("a", classes))[0] == "class"
    assert goal(simulated("a", classes, about=about))[0] == "time"


def test_the_focus_on_classes_splits_the_tasks_for_any_strategy():
    comparison = simulate(["prefetch", "round-robin"], [5, 1, 1, 5], focus="class")
    assert [group.name for group in comparison.verdict.groups] == ["short tasks", "long tasks"]
    assert "less time than average count as short" in comparison.text
    assert simulate(["prefetch"], [1, 1], focus="class").focus == "time"


@pytest.mark.parametrize(
    ("events", "about", "focus"),
    [
        (CRASH, {"strategy": {}}, "time"),
        (CRASH, {}, "safety"),
        (CRASH, {"strategy": {}, "faults": [fault("crash", "Ada", 3.0)]}, "safety"),
        ([], {"strategy": {}, "scheduled_faults": ["crash"]}, "safety"),
        ([], {"strategy": {}, "scheduled_faults": ["kill broker"]}, "safety"),
        ([], {"strategy": {}, "scheduled_faults": ["pause"]}, "time"),
    ],
)
def test_only_a_fault_that_the_user_asked_for_makes_safety_the_goal(events, about, focus):
    result = scripted("a", PAIR, [(1, "Ada", 0, 0, 1), (2, "Ben", 0, 0, 4)], events, **about)
    assert goal(result)[0] == focus


@pytest.mark.parametrize(("others", "focus"), [(3, "key"), (4, "order")])
def test_a_flood_has_at_least_twice_as_many_tasks_as_another_customer(others, focus):
    trickle = [{"cost": 1.0, "key": "small", "delay": 1.0}] * others
    assert goal(simulated("a", workload(*[{"cost": 1.0, "key": "big"}] * 6, *trickle)))[0] == focus


def test_the_busiest_customer_does_not_depend_on_how_fast_a_command_was():
    trickle = [{"cost": 1.0, "key": "steady", "delay": 1.0}] * 30
    work = workload(*[{"cost": 1.0, "key": "burst"}] * 8, *trickle)
    fast, slow = (
        simulated("a", work, 1, speeds=[speed], about={"seconds_per_dot": 0, "focus": "key"})
        for speed in (2, 0.2)
    )
    assert goal(fast, slow) == goal(slow, fast) == goal(slow)
    assert goal(slow)[1][1] == ("the busiest customer", {"burst"})


def test_a_strategy_that_finishes_nothing_does_not_change_the_measures():
    work = workload(1.0, 1.0, {"cost": 1.0, "delay": 20.0}, 1.0)
    working = simulated("a", work, 1, speeds=[1])
    assert "the average time to finish" in goal(working)[2]
    assert goal(simulated("b", work, 1, speeds=[1], lost=4), working) == goal(working)


def test_the_measures_of_a_command_do_not_depend_on_its_prefetch_count():
    def run(deliveries):
        attempts = [
            (task, "Ada", at, None, task, [Kind.ACKNOWLEDGED]) for task, at in enumerate(deliveries, 1)
        ]
        result = scripted("a", PAIR, attempts, modes={"Ada": "foreign"})
        return Result.from_run(replace(result.run, about={"command": "work"}))

    one_by_one = run([0, 1])
    assert one_by_one.facts.waits_are_known
    assert goal(one_by_one) == goal(one_by_one, run([0, 0]))
