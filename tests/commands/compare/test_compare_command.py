"""``labkit compare``: its options, what it prints and saves, and what it refuses."""

import ast
import contextlib
import sys
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from support.commands.command_line import labkit_here
from support.commands.terminal import labkit

from labkit import compare
from labkit.commands.compare import compare_command
from labkit.commands.compare.fault_option import parse_faults
from labkit.commands.shared import arguments
from labkit.compare import SCENARIOS, STRATEGIES, Fault
from labkit.errors import UsageError, WaitTimeoutError
from labkit.faults import FAULTS, WORKER_FAULTS
from labkit.results.one_run.run import Run

LIMIT = 120  # seconds for a command on a busy machine
NEEDS_BROKER = "This is where the broker would start."
VIP_LANE = """
from __future__ import annotations

from labkit.compare import Strategy

class VipLane(Strategy):
    "Reserve the first worker for one customer."

    def queue_for(self, task, workers):
        return "vip" if task.key == "Bakery" else "standard"

    def queues_for(self, worker, queues):
        return ["vip"] if worker == 0 else ["standard"]

if __name__ == "__main__":
    raise SystemExit("not for the command")
"""


@pytest.fixture(autouse=True)
def no_broker(monkeypatch):
    """Make a command that runs in this process stop where it would start the broker."""

    def refuse(**_):
        raise UsageError(NEEDS_BROKER)

    monkeypatch.setattr(arguments, "find_broker", refuse)
    monkeypatch.setattr(sys, "path", list(sys.path))
    monkeypatch.setenv("COLUMNS", "500")


@pytest.fixture
def planned(monkeypatch, capsys):
    """Return a function that runs the command up to the broker's start, and returns its plan and its output."""

    def run(*options):
        plans = []

        def record(setup):
            plans.append(compare.plan_comparison(setup))
            return plans[0]

        with monkeypatch.context() as patch:
            patch.setattr(compare_command, "plan_comparison", record)
            labkit_here("compare", *map(str, options))
        printed = capsys.readouterr()
        assert NEEDS_BROKER in printed.err
        return plans[0], printed.out

    return run


def test_the_command_races_a_strategy_from_a_file_and_saves_the_results(broker, tmp_path):
    (tmp_path / "mine.py").write_text(VIP_LANE)
    (tmp_path / "jobs.csv").write_text("customer;duration\nBakery;0,05\n" + "Megastore;0,05\n" * 5)
    results = tmp_path / "results"
    done = labkit(
        *("compare", "--workload", str(tmp_path / "jobs.csv"), "--save", str(results), "--details"),
        *("--strategy", "default", "--strategy", f"{tmp_path / 'mine.py'}:VipLane,prefetch=1"),
        timeout=LIMIT,
    )
    assert done.returncode == 0, done.stderr
    output = " ".join(done.stdout.split())
    assert "2 keys from `customer`" in output
    assert "run at the same time" in output
    assert "6 of 6 6 of 6" in output
    assert "Tasks per worker 3/3 1/5" in output
    names = {path.name for path in results.iterdir()}
    assert {"1-no-prefetch-limit.jsonl", "comparison.csv", "comparison.png", "timeline.png"} <= names
    assert {path.stem for path in results.glob("*.png")} == {path.stem for path in results.glob("*.svg")}
    assert Run.load(results / "2-viplane.jsonl").about["title"] == "jobs.csv"


@pytest.mark.parametrize("name", SCENARIOS)
def test_options_that_are_not_given_leave_the_scenario_as_it_is(planned, name):
    scenario = SCENARIOS[name]
    plan, printed = planned("--scenario", name)
    assert plan.strategies == list(scenario.strategies)
    assert (plan.latency, plan.faults, plan.focus) == (scenario.latency, scenario.faults, scenario.focus)
    assert list(plan.entries[0].speeds) == scenario.strategies[0].team(scenario.speeds)
    assert f"{scenario.title}: {scenario.description}" in printed


def test_options_that_are_given_override_the_scenario(planned):
    plan, printed = planned(
        *("--scenario", "crash", "--strategy", "polling,interval=2", "--speeds", "1,3", "--latency", "25ms"),
        *("--fault", "join@2", "--fault", "slow-down:2@1,5", "--focus", "order", "--workload", "0.5,1"),
        *("--seconds-per-dot", "0.02", "--repeat", "3", "--details"),
    )
    assert plan.strategies == [compare.Strategy.named("polling", interval=2)]
    assert (plan.entries[0].speeds, plan.latency, plan.focus) == ((1, 3), 0.025, "order")
    assert (plan.pace, plan.repeat, [task.cost for task in plan.tasks]) == (0.02, 3, [0.5, 1])
    assert plan.faults == (Fault("slow down", "worker-2", 1.5), Fault("join", after=2))
    assert "another worker joins after 2 s" in printed
    assert planned("--scenario", "crash", "--fault", "none")[0].faults == ()
    assert planned("--scenario", "latency", "--latency", "0")[0].latency == 0


@pytest.mark.parametrize(
    ("options", "races"),
    [
        (["latency", "--seconds-per-dot", "0.025"], False),
        (["latency", "--seconds-per-dot", "0.025", "--race"], True),
        (["flood"], True),
        (["flood", "--in-turn"], False),
    ],
)
def test_the_command_says_whether_strategies_race_and_why_not(planned, options, races):
    plan, printed = planned("--scenario", *options, "--details")
    assert plan.races == races
    assert ("run at the same time" if races else plan.in_turn) in printed


def test_the_baseline_is_a_position_a_label_or_a_strategy(planned, tmp_path):
    (tmp_path / "mine.py").write_text(VIP_LANE)
    from_file = f"{tmp_path / 'mine.py'},prefetch=1"
    options = [
        "--scenario",
        "flood",
        "--strategy",
        "prefetch",
        "--strategy",
        from_file,
        "--strategy",
        "name=10",
    ]
    for baseline, index in {"1": 0, "3": 2, "prefetch 1": 0, "prefetch=1": 0, from_file: 1, "10": 2}.items():
        assert planned(*options, "--baseline", baseline)[0].baseline == index
    assert planned("--scenario", "uneven", "--baseline", "3")[0].baseline == 2


def test_a_sped_up_comparison_is_announced_in_the_workloads_own_units(planned):
    plan, printed = planned(
        "--workload", "300,300", "--fault", "crash:worker-1@15", "--speed-up", "50", "--details"
    )
    assert plan.faults[0].after == 0.3
    assert all(text in printed for text in ("of 30 s", "after 15 s", "50×"))


@pytest.mark.parametrize(("error", "status"), [(UsageError, 2), (WaitTimeoutError, 1)])
def test_once_the_broker_runs_only_a_refused_argument_exits_with_2(monkeypatch, error, status):
    monkeypatch.setattr(compare_command, "run_comparison", Mock(side_effect=error("It didn't work.")))
    monkeypatch.setattr(arguments, "broker_meanwhile", lambda **_: contextlib.nullcontext())
    monkeypatch.setattr("labkit.lab.Lab", lambda *_, **__: contextlib.nullcontext())
    assert labkit_here("compare") == status


def test_a_list_of_costs_may_be_longer_than_a_file_name(planned):
    assert len(planned("--workload", "0.1," * 2000)[0].tasks) == 2000


def test_tasks_of_many_hours_can_be_sped_up(planned, tmp_path):
    (tmp_path / "jobs.csv").write_text("duration_h\n30\n1\n")
    plan, _ = planned("--workload", tmp_path / "jobs.csv", "--speed-up", "3600")
    assert [task.cost * plan.pace for task in plan.tasks] == pytest.approx([30, 1])


def test_the_list_has_every_strategy_and_scenario_and_needs_no_broker(capsys):
    assert labkit_here("compare", "--list") == 0
    lines = [line.split(None, 1) for line in capsys.readouterr().out.splitlines() if line.startswith("  ")]
    assert [name for name, _ in lines] == [*STRATEGIES, "autoscale", *SCENARIOS]
    assert all([name, strategy.summary] in lines for name, strategy in STRATEGIES.items())


@pytest.mark.parametrize(
    ("options", "strategies"),
    [
        (["--code"], [*STRATEGIES.values(), compare.Strategy.named("autoscale")]),
        (["--code", "prefetch=7"], [compare.Strategy(prefetch=7)]),
        (["--code", "--strategy", "polling"], [STRATEGIES["polling"]]),
        (["--code", "--scenario", "flood"], SCENARIOS["flood"].strategies),
    ],
)
def test_the_pika_code_is_valid_python_and_needs_no_broker(capsys, options, strategies):
    assert labkit_here("compare", *options) == 0
    expected = "\n".join(strategy.pika_code() for strategy in strategies)
    assert ast.dump(ast.parse(capsys.readouterr().out)) == ast.dump(ast.parse(expected))


def test_a_file_may_define_a_class_or_a_ready_strategy_and_runs_once(planned, tmp_path):
    path = tmp_path / "my strategies.py"
    path.write_text(VIP_LANE + "careful = VipLane(prefetch=3)\nprint('running the file')\n")
    (tmp_path / "only.py").write_text(VIP_LANE)
    plan, printed = planned(
        *("--scenario", "flood", "--strategy", f"{path}:VipLane", "--strategy", f"{path}:careful,workers=5"),
        *("--strategy", f"{tmp_path / 'only.py'},prefetch=2", "--strategy", "prefetch=1,name=worker.py"),
    )
    assert [
        (type(strategy).__name__, strategy.prefetch, strategy.workers) for strategy in plan.strategies
    ] == [
        ("VipLane", None, None),
        ("VipLane", 3, 5),
        ("VipLane", 2, None),
        ("Strategy", 1, None),
    ]
    assert printed.count("running the file") == 1


@pytest.mark.parametrize(
    ("source", "suffix", "said"),
    [
        ("x = 1\ndef broken(:\n", "", "failed on line 2 with SyntaxError"),
        ("x = 1\n\nx / 0\n", "", "failed on line 3 with ZeroDivisionError"),
        ("raise SystemExit(0)", "", "failed on line 1 with SystemExit"),
        ("from labkit.compare import Strategy", "", "doesn't define a strategy"),
        (VIP_LANE, ":Vip", "It defines VipLane"),
        (VIP_LANE + "other = Strategy()", "", "defines several strategies"),
        (VIP_LANE, ":VipLane,prefech=1", "Did you mean 'prefetch'?"),
        (VIP_LANE.replace("task.key", "task.customer"), "", "AttributeError"),
    ],
    ids=lambda value: value[-30:],
)
def test_a_mistake_in_a_strategy_file_is_reported(tmp_path, capsys, source, suffix, said):
    (tmp_path / "mine.py").write_text(source)
    assert labkit_here("compare", "--strategy", f"{tmp_path / 'mine.py'}{suffix}") == 2
    assert said in capsys.readouterr().err


@settings(max_examples=50, derandomize=True, deadline=None)
@given(what=st.sampled_from(list(FAULTS)), number=st.integers(1, 9), milliseconds=st.integers(0, 10**6))
def test_every_kind_of_fault_can_be_written_as_an_option(what, number, milliseconds):
    worker = f"worker-{number}" if what in WORKER_FAULTS else None
    event = ":".join(filter(None, [what.replace(" ", "-"), worker]))
    faults = parse_faults([f"{event}@{milliseconds / 1000}", f"{event}@{milliseconds}ms"])
    assert faults == [Fault(what, worker, milliseconds / 1000)] * 2


@pytest.mark.parametrize(
    ("answer", "said"),
    [
        (None, ["will take about 2.5 h (2 runs)", "--yes", "--speed-up"]),  # not in a terminal
        ("", ["wasn't started", "--yes", "--speed-up"]),
        ("y", [NEEDS_BROKER]),
    ],
)
def test_the_command_starts_hours_of_work_only_after_a_yes(tmp_path, monkeypatch, capsys, answer, said):
    path = tmp_path / "jobs.csv"
    path.write_text("arrived,took\n0,1\n9000,1\n")
    monkeypatch.setattr(sys, "stdin", SimpleNamespace(isatty=lambda: answer is not None))
    monkeypatch.setattr("builtins.input", lambda question: answer)
    assert labkit_here("compare", "--workload", str(path)) == 1
    printed = capsys.readouterr().err
    assert all(text in printed for text in said)


@pytest.mark.parametrize(
    ("options", "said"),
    [
        (["--workload", "huge"], "alternating"),
        (["--workload", "missing.csv"], "missing.csv can't be read"),
        (["--workload", "equal:size=3"], "count, cost"),
        (["--workload", "equal:count=many"], "count=5"),
        (["--workload", "equal:count=0"], "from 1 to"),
        (["--workers", "two"], "must be a whole number"),
        (["--workers", "1,3"], "--speeds 1,1,2"),
        (["--workers", "0"], "from 1 to"),
        (["--workers", "3", "--speeds", "1,2"], "one speed per worker"),
        (["--speeds", "1,-1"], "greater than 0"),
        (["--speeds", "fast"], "1,1,1,0.5"),
        (["--strategy", "prefetch=0.5"], "65535"),
        (["--strategy", "priority-queu"], "Did you mean 'priority-queue'?"),
        (["--strategy", "missing.py:Mine"], "missing.py can't be read"),
        (["--strategy", "queue-per-customer"], "'queue per customer'"),
        (["--strategy", "polling,prefetch=5"], "basic_get"),
        (["--scenario", "storm"], "short-behind-long"),
        (["--workload", "5,-1"], "'-1' is out of range"),
        (["--priority", "5"], "isn't a file"),
        (["--fault", "explode"], "restart-broker"),
        (["--fault", "crash@1"], "crash:worker-1@1.5"),
        (["--fault", "join:worker-3"], "join@2"),
        (["--fault", "join@soon"], "1.5s"),
        (["--fault", "join@99999"], "between 0 and 3600 seconds"),
        (["--fault", "crash:worker-7"], "no such worker"),
        (["--latency", "far"], "25ms"),
        (["--focus", "speed"], "safety"),
        (["--code", "priority-queu"], "Did you mean 'priority-queue'?"),
        (["--strategy", "polling", "--speed-up", "1000"], "100 or less"),
        (["--baseline", "0"], "1 or 2"),
        (["--baseline", "4", "--scenario", "uneven"], "1, 2 or 3"),
        (["--baseline", "polling"], "'round-robin'"),
    ],
)
def test_the_command_refuses_invalid_arguments_with_advice(options, said, capsys):
    assert labkit_here("compare", *options) == 2
    assert said in capsys.readouterr().err


@pytest.mark.parametrize("name", ["comparison.csv", "2-prefetch-1.jsonl"])
def test_the_command_does_not_overwrite_its_workload(tmp_path, capsys, name):
    workload = tmp_path / name
    workload.write_text("arrived,took\n0,1\n1,1\n")
    assert labkit_here("compare", "--workload", str(workload), "--save", str(tmp_path)) == 2
    assert "would be overwritten" in capsys.readouterr().err


def test_the_command_advises_and_takes_the_options_that_say_how_to_read_a_file(planned, tmp_path, capsys):
    path = tmp_path / "jobs.csv"
    path.write_text("arrived,size,shop,tier,rank\n0,1,acme,gold,7\n")
    assert labkit_here("compare", "--workload", str(path)) == 2
    assert "--took COLUMN" in capsys.readouterr().err
    plan, _ = planned(
        "--workload", path, "--took", "size", "--key", "shop", "--class", "tier", "--priority", "rank"
    )
    assert [(task.cost, task.key, task.task_class, task.priority) for task in plan.tasks] == [
        (10, "acme", "gold", 7)
    ]
