"""``labkit compare`` with a workload that is too long to race: what it offers, and ``--simulate``."""

import re
import shlex
import sys
from types import SimpleNamespace

import pytest
from support.commands.command_line import labkit_here

from labkit.commands.compare import compare_command
from labkit.commands.shared import arguments
from labkit.compare.preparation import rough_plan
from labkit.errors import UsageError
from labkit.results.one_run.run import Run
from labkit.tasks.reading.recorded import RecordedWorkload

NEEDS_BROKER = "This is where the broker would start."
SHORTAGE = "about 11 workers"
READING = ["--took", "how long", "--unit", "s", "--key", "shop", "--class", "tier"]


@pytest.fixture(autouse=True)
def without_broker_or_terminal(monkeypatch):
    def refuse(**_):
        raise UsageError(NEEDS_BROKER)

    monkeypatch.setattr(arguments, "find_broker", refuse)
    monkeypatch.setattr(sys, "stdin", SimpleNamespace(isatty=lambda: False))
    monkeypatch.setenv("COLUMNS", "2000")


@pytest.fixture
def day(tmp_path):
    """Return the options for 101 tasks of 10 minutes each, one per minute. Two workers need 8.5 hours."""
    path = tmp_path / "Monday's jobs $1.csv"
    rows = [f"{60 * number},600,shop-{number % 70},{'ab'[number % 2]}\n" for number in range(101)]
    path.write_text("arrived,how long,shop,tier\n" + "".join(rows))
    return ["--workload", str(path), *READING]


def offered(text):
    """Return the arguments of each command in the text, by the command's name."""
    commands = [
        shlex.split(line.partition("-m labkit ")[2]) for line in text.splitlines() if "-m labkit " in line
    ]
    return {words[0]: words for words in commands}


def answer(monkeypatch, text):
    monkeypatch.setattr(sys, "stdin", SimpleNamespace(isatty=lambda: True))
    monkeypatch.setattr("builtins.input", lambda question: text)


@pytest.mark.skipif(sys.platform == "win32", reason="reads the commands like a POSIX shell")
def test_the_error_has_commands_that_work_as_they_are(day, capsys):
    strategies = ["--strategy", "prefetch=1,name=it's mine", "--strategy", "polling"]
    assert labkit_here("compare", *day, *strategies, "--speed-up", "2", "--repeat", "2", "--in-turn") == 1
    printed = capsys.readouterr()
    assert (printed.out + printed.err).count(SHORTAGE) == 1
    commands = offered(printed.err)
    assert commands["plan"] == ["plan", day[1], *READING, *strategies]
    assert labkit_here(*commands["compare"]) == 0
    simulated = capsys.readouterr().out
    assert "(simulated)" in simulated and "it's mine" in simulated and "8.5 h" in simulated
    assert simulated.count(SHORTAGE) == 1


def test_the_question_offers_to_simulate_in_the_workloads_own_time(day, monkeypatch, capsys):
    answer(monkeypatch, "s")
    assert labkit_here("compare", *day, "--speed-up", "2") == 0
    assert "(simulated)" in (printed := capsys.readouterr().out) and "8.5 h" in printed


def test_with_yes_the_shortage_is_reported_before_the_race(day, capsys):
    assert labkit_here("compare", *day, "--yes") == 1
    printed = capsys.readouterr()
    assert SHORTAGE in printed.out and "8.5 h" in printed.out and NEEDS_BROKER in printed.err


def test_the_model_is_not_offered_for_what_it_cannot_simulate(day, monkeypatch, capsys):
    assert labkit_here("compare", *day, "--fault", "crash:worker-1@1") == 1
    assert "'crash'" in (error := capsys.readouterr().err) and offered(error) == {}
    answer(monkeypatch, "s")
    assert labkit_here("compare", *day, "--fault", "crash:worker-1@1") == 1


@pytest.mark.parametrize(
    ("options", "said"),
    [
        (["--in-turn"], "--in-turn"),
        (["--race"], "--race"),
        (["--speed-up", "1", "--repeat", "2"], "--speed-up and --repeat"),
        (["--scenario", "crash"], "--fault none"),
        (["--strategy", "publish_first=yes"], "publish_first"),
    ],
)
def test_what_makes_no_sense_in_a_simulation_is_refused_by_name(options, said, capsys):
    assert labkit_here("compare", "--simulate", *options) == 2
    assert said in capsys.readouterr().err


def test_a_simulation_with_more_queues_than_a_race_is_saved(day, tmp_path, capsys):
    folder = tmp_path / "results"
    options = ["--strategy", "queue-per-customer", "--save", str(folder), "--simulate", "--details"]
    assert labkit_here("compare", *day, *options) == 0
    listed = [line.strip() for line in capsys.readouterr().out.splitlines() if str(folder) in line]
    assert sorted(listed) == sorted(map(str, folder.iterdir()))
    about = Run.load(folder / "1-queue-per-customer.jsonl").about
    assert about["simulated"] and len(about["queue_arguments"]) == 70


def test_a_large_file_is_judged_without_creating_all_its_tasks(day, monkeypatch, capsys):
    monkeypatch.setattr(compare_command, "MAX_REPLAYED_TASKS", 100)
    monkeypatch.setattr(rough_plan, "SAMPLE_SIZE", 2)
    created = []
    tasks = RecordedWorkload.tasks
    monkeypatch.setattr(
        RecordedWorkload, "tasks", lambda self, *pace: created.append(len(self)) or tasks(self, *pace)
    )
    assert labkit_here("compare", *day, "--key", "none") == 1
    printed = capsys.readouterr()
    assert "at least 8.4 h" in printed.err and "--simulate" in printed.err and SHORTAGE in printed.out
    assert created == [4]
    assert labkit_here("compare", *day, "--strategy", "queue-per-customer") == 2
    assert "needs 70 queues" in capsys.readouterr().err
    # The lower bound is 5 minutes, so only a replay can tell.
    assert labkit_here("compare", *day, "--speed-up", "100", "--in-turn") == 1
    assert "about 10.2 min" in capsys.readouterr().err


@pytest.mark.parametrize("options", [[], ["--scenario", "latency"], ["--seconds-per-dot", "0.001"]])
def test_the_length_of_a_dot_does_not_change_a_files_times(tmp_path, capsys, options):
    (tmp_path / "jobs.csv").write_text("duration_s\n8000\n")
    assert labkit_here("compare", "--workload", str(tmp_path / "jobs.csv"), "--simulate", *options) == 0
    assert "2.2 h" in capsys.readouterr().out


def test_a_long_race_with_autoscaling_is_offered_no_model_and_no_speed_up(day, capsys):
    assert labkit_here("compare", *day, "--strategy", "prefetch", "--strategy", "autoscale") == 1
    printed = capsys.readouterr().err
    assert "--yes" in printed and not offered(printed) and "speed-up" not in printed


@pytest.mark.parametrize(
    "option", ["--simulate", "--overhead=1ms", "--seeds=3", "--vary=grace=1,2", "--measure=wait-p99"]
)
@pytest.mark.parametrize("subject", ["--scenario=autoscale", "--strategy=autoscale"])
def test_autoscaling_refuses_an_option_by_name_and_suggests_no_other(subject, option, capsys):
    assert labkit_here("compare", subject, option) == 2
    printed = capsys.readouterr().err
    assert "autoscaling" in printed
    assert {*re.findall(r"--[a-z-]+", printed)} - {"--strategy"} == {option.partition("=")[0]}


def test_plan_refuses_autoscaling_by_name(day, capsys):
    assert labkit_here("plan", *day[1:], "--strategy", "autoscale", "--strategy", "prefetch") == 1
    assert "autoscaling" in capsys.readouterr().err
