"""The playground's settings: what is refused, the program that they turn into, and saving them."""

import ast
import json
import re
from dataclasses import replace

import pytest

from labkit.compare import SCENARIOS, STRATEGIES, Fault, Strategy
from labkit.compare.strategies.layout import BrokerFeatures
from labkit.errors import UsageError
from labkit.playground import Playground, ScheduledFault, Settings
from labkit.tasks import WORKLOADS

ALL_WORKLOADS = [
    *map(Settings.for_scenario, SCENARIOS),
    *(Settings(workload=name, options=recipe.example) for name, recipe in WORKLOADS.items()),
    Settings(workload="costs", options={}, costs="5, 1, 3x0.5", speeds=(1, 0.5), latency=0.01, in_turn=True),
    Settings.for_scenario("crash", scheduled_faults=(), speeds=(1, 1)),
    Settings.for_scenario(
        "flood", scheduled_faults=(ScheduledFault("join"), ScheduledFault("crash", "worker-5", 2))
    ),
]


def described(plan):
    tasks = [(task.cost, task.delay, task.key) for task in plan.tasks]
    teams = [entry.speeds for entry in plan.entries]
    return plan.strategies, tasks, teams, plan.pace, plan.latency, plan.faults, plan.title, plan.in_turn


@pytest.mark.parametrize("settings", ALL_WORKLOADS, ids=lambda settings: settings.workload)
def test_the_program_and_the_saved_settings_describe_the_same_comparison(settings):
    assert Settings.from_dict(json.loads(json.dumps(settings.to_dict()))) == settings
    # The program, with a plan in place of the lab
    source = settings.code().replace("lab.compare(", "plan_for(").replace('Lab("playground")', "None")
    source = source.replace("with live.watch(lab):", "if True:").partition("print(")[0]
    names = {}
    exec(f"from support.compare.plans import plan_for\n{source}", names)
    assert described(names["results"]) == described(settings.plan())


def test_a_pause_without_a_resume_is_left_for_the_user_to_end():
    pause = ScheduledFault("pause", "worker-1", 1)
    settings = Settings.for_scenario("uneven", scheduled_faults=(pause,))
    assert settings.problems() == {} and settings.plan().faults == (pause,)
    assert not settings.plan().races


def test_a_changed_scenario_says_so_in_its_title():
    assert Settings.for_scenario("crash").plan().title == "A worker crashes"
    without_crash = Settings.for_scenario("crash", scheduled_faults=()).plan()
    assert without_crash.title == "A worker crashes, modified"
    assert "crash" not in without_crash.description


def test_plain_faults_can_be_scheduled():
    fault = Fault("crash", "worker-2", after=0.5)
    assert Settings(scheduled_faults=(fault,)).plan().faults == (fault,)


@pytest.mark.parametrize(
    ("changes", "wrong"),
    [
        ({"options": {"count": 0, "heavy": "x", "light": 1}}, "heavy"),
        ({"workload": "random", "options": {"count": 3, "seed": 1, "low": 5, "high": 2}}, "low"),
        ({"workload": "nonsense"}, "workload"),
        ({"workload": "costs", "costs": "5, many"}, "costs"),
        ({"workload": "your file"}, "workload"),
        ({"workload": "your file", "file": "no such file.csv"}, "workload"),
        ({"options": {"count": 5, "taste": 1}}, "taste"),
        ({"options": {"count": 10_000_000}}, "count"),
        ({"options": {"count": 10_000}}, "count"),
        ({"speeds": ()}, "speeds"),
        ({"speeds": (1,) * 65}, "speeds"),
        ({"speeds": (1, 0)}, "speeds"),
        ({"speeds": (1, "fast")}, "speeds"),
        ({"strategies": ()}, "strategies"),
        ({"strategies": (Strategy(),) * 2}, "strategies"),
        ({"strategies": tuple(Strategy(prefetch=count) for count in range(1, 6))}, "strategies"),
        ({"seconds_per_dot": -1}, "seconds_per_dot"),
        ({"seconds_per_dot": float("nan")}, "seconds_per_dot"),
        ({"latency": -1}, "latency"),
        ({"latency": "far"}, "latency"),
        ({"scheduled_faults": (ScheduledFault("dance"),)}, "scheduled_faults"),
        ({"scheduled_faults": (ScheduledFault("crash"),)}, "scheduled_faults"),
        ({"scheduled_faults": (ScheduledFault("crash", "worker-1", after=-1),)}, "scheduled_faults"),
        ({"scheduled_faults": (ScheduledFault("crash", "worker-1", after="soon"),)}, "scheduled_faults"),
        ({"worker_kind": "elves"}, "command"),
        ({"worker_kind": "command"}, "command"),
        ({"worker_kind": "command", "command": "python 'worker.py"}, "command"),
        # Each of these would be fine on its own.
        ({"worker_kind": "processes", "speeds": (1,) * 60}, "speeds"),
        ({"worker_kind": "processes", "latency": 0.01}, "latency"),
        ({"scheduled_faults": (ScheduledFault("silence", "worker-1"),)}, "scheduled_faults"),
        ({"scheduled_faults": (ScheduledFault("swallow_confirm", "worker-1"),)}, "scheduled_faults"),
        ({"scheduled_faults": (ScheduledFault("crash", "worker-5"),)}, "scheduled_faults"),
        ({"scheduled_faults": (ScheduledFault("crash", "worker-1", which=3),)}, "scheduled_faults"),
        (
            {"worker_kind": "processes", "scheduled_faults": (ScheduledFault("slow down", "worker-1"),)},
            "scheduled_faults",
        ),
        (
            {"worker_kind": "processes", "scheduled_faults": (ScheduledFault("crash", "worker-5"),)},
            "scheduled_faults",
        ),
    ],
)
def test_an_invalid_setting_is_named_and_refused(changes, wrong):
    settings = Settings(**changes)
    assert list(settings.problems()) == [wrong]
    with pytest.raises(UsageError, match=wrong):
        Playground(settings).start()


@pytest.mark.parametrize("worker_kind", ["processes", "command"])
def test_strategies_that_need_threads_are_refused_by_name(worker_kind):
    refused = []
    for name, strategy in STRATEGIES.items():
        settings = Settings.for_scenario(
            "short-behind-long", strategies=(strategy,), worker_kind=worker_kind, command="w"
        )
        if problems := settings.problems():
            assert strategy.label in problems["strategies"]
            refused.append(name)
    assert refused == ["consumer-priorities", "queue-per-customer", "polling"]


def test_what_the_broker_lacks_is_refused_once_it_is_known():
    settings = Settings(strategies=(Strategy.named("priority-queue", queue_type="quorum"),))
    assert settings.problems() == {}
    with pytest.raises(UsageError, match=r"priority queue, quorum.*RabbitMQ 3\.10"):
        settings.plan(BrokerFeatures((3, 10), False))


def test_a_run_that_is_too_long_is_refused_with_settings_that_make_it_short():
    long = Settings(workload="bursts", options={"count": 800, "size": 10, "pause": 60.0, "cost": 2})
    problem = long.problems()["count"]
    assert "79.0 min" in problem
    dot, pause = map(float, re.search(r"With 1 dot = (\S+) s and pause = (\S+) s", problem).groups())
    short = replace(long, seconds_per_dot=dot, options={**long.options, "pause": pause})
    assert max(short.estimate()) == pytest.approx(60, rel=0.1)


def test_names_stay_text_in_the_program():
    name = 'x", after=print("this runs"), which="'
    settings = Settings(workload="your file", file=name, worker_kind="command", command=f"{name} 2")
    program = ast.parse(settings.code((ScheduledFault("cut", f"{name} 3"),)))
    constants = {node.value for node in ast.walk(program) if isinstance(node, ast.Constant)}
    assert {name, f"{name} 2", f"{name} 3"} <= constants


def test_a_files_speedup_reaches_the_timers_and_the_verdict(tmp_path):
    file = tmp_path / "jobs.csv"
    file.write_text("enqueued_s,duration_s\n0,20\n40,10\n", encoding="utf-8")
    settings = Settings(
        strategies=(Strategy.parse("polling,interval=2"),),
        workload="your file",
        file=str(file),
        options={"speed_up": 20},
        latency=0.01,
        scheduled_faults=(Fault("join", after=1.5),),
    )
    plan = settings.plan()
    assert plan.speed_up == 20
    assert [task.cost * plan.pace for task in plan.tasks] == pytest.approx([1, 0.5])
    assert [task.delay for task in plan.tasks] == pytest.approx([0, 2])
    assert plan.entries[0].worker_settings(0, settings.speeds).poll_interval == pytest.approx(0.1)
    assert (plan.latency, plan.faults[0].after) == pytest.approx((0.01, 1.5))
    assert "speed_up=20" in settings.code()
    assert "faster" not in settings.code()
