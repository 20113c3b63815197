"""``labkit compare`` with the user's own worker, which is the one in the manual."""

import json
import shlex
import sys
from pathlib import Path

import pytest
from support.commands.command_line import labkit_here
from support.commands.terminal import labkit
from support.project.manual import block

from labkit.commands.shared import arguments
from labkit.compare import Comparison
from labkit.compare.support import combinations
from labkit.errors import UsageError

NEEDS_BROKER = "This is where the broker would start."
COMMAND = f"{shlex.quote(sys.executable)} worker.py {{prefetch}} {{queue}}"
SHARED = ("--command", COMMAND)
OWN = ("--strategy", "prefetch=1", "--strategy", f"name=v2,command={COMMAND}")
LOGGING = """\
    with open(f"{sys.argv[0]}.log", "a") as log:
        given = {name: value for name, value in vars(properties).items() if value is not None}
        print(json.dumps([sys.argv[1:], body.decode(), sorted(given)]), file=log)
    time.sleep("""


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    worker = block("strategies.md", "import pika").replace("    time.sleep(", LOGGING)
    for name in ("worker.py", "v2.py"):
        (tmp_path / name).write_text(worker, encoding="utf-8")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("COLUMNS", "900")
    return tmp_path


@pytest.fixture
def before_race(monkeypatch, capsys):
    """Return a function that runs the command up to the broker's start, and returns what it printed."""

    def refuse(**_):
        raise UsageError(NEEDS_BROKER)

    def run(*options):
        labkit_here("compare", *options)
        return capsys.readouterr()

    monkeypatch.setattr(arguments, "find_broker", refuse)
    return run


def race(*options):
    done = labkit("compare", "--workers", "1", *options, cwd=Path.cwd(), timeout=300)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def deliveries(program):
    return [json.loads(line) for line in Path(f"{program}.log").read_text(encoding="utf-8").splitlines()]


def test_each_strategy_runs_its_command_with_its_prefetch_count(broker):
    v2 = f"name=v2,prefetch=20,command={COMMAND.replace('worker.py', 'v2.py')}"
    race(*SHARED, "--strategy", "round-robin", "--strategy", v2, "--workload", "2 0.5", "--save", "saved")
    assert [result.done for result in Comparison.load("saved")] == [2, 2]
    properties = ["app_id", "content_type", "delivery_mode", "message_id"]
    for program, prefetch in (("worker.py", "0"), ("v2.py", "20")):
        assert deliveries(program) == [
            [[prefetch, "compare"], "task 1 ..", properties],
            [[prefetch, "compare"], '{"task": "dots", "cost": 0.5}', properties],
        ]


def test_a_files_durations_become_dots_of_the_given_length(broker):
    Path("jobs.csv").write_text("duration_s,customer,class\n2,Bakery,long\n", encoding="utf-8")
    race(*SHARED, "--strategy", "prefetch=1", "--workload", "jobs.csv", "--seconds-per-dot", "1")
    assert [json.loads(body) for _, body, _ in deliveries("worker.py")] == [{"task": "dots", "cost": 2}]


@pytest.mark.parametrize("command", [SHARED, OWN])
@pytest.mark.parametrize(
    "option", ["--simulate", "--vary workers=1,2", "--seeds 3", "--race", "--speed-up 2", "--latency 5ms"]
)
def test_an_option_that_cannot_run_a_command_is_refused_by_name(before_race, command, option):
    error = before_race(*command, *option.split()).err
    assert option.split()[0] in error
    assert "command" in error


@pytest.mark.parametrize(("command", "reason"), [("", "entered"), ("python 'worker.py", "quotation")])
def test_a_malformed_command_is_refused_before_the_broker_starts(before_race, command, reason):
    assert reason in before_race("--command", command).err


@pytest.mark.parametrize(
    ("options", "named"),
    [
        (["--command", COMMAND.replace("{prefetch}", "1"), "--strategy", "prefetch=5"], "{prefetch}"),
        ([*SHARED, "--strategy", "prefetch=5", "--speeds", "1,2"], "speed"),
    ],
)
def test_a_setting_without_effect_gets_one_warning_before_the_race(before_race, options, named):
    printed = before_race(*options)
    assert NEEDS_BROKER in printed.err
    (warning,) = (line for line in printed.out.splitlines() if line.startswith("Warning"))
    assert named in warning


@pytest.mark.parametrize("command", [SHARED, OWN])
def test_a_long_race_counts_every_turn_and_offers_no_shortcut_that_ignores_the_command(before_race, command):
    error = before_race(*command, "--workload", "20x60s").err
    assert "20.0 min" in error
    assert "--simulate" not in error
    assert "speed-up" not in error


def test_a_warning_that_depends_on_the_broker_is_printed_once_before_the_race(broker, monkeypatch, capsys):
    combination = combinations.Combination(lambda consumer: consumer.broker.is_older_than(99, 0), "is odd")
    monkeypatch.setattr(combinations, "INEFFECTIVE", [combination])
    labkit_here("compare", "--strategy", "prefetch", "--workload", "1x10ms", "--repeat", "2")
    assert capsys.readouterr().out.partition("\n\n")[0].count("is odd") == 1
