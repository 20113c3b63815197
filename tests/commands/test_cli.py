"""The command line itself: help, usage, errors, and the broker from a terminal."""

import os
import re
import subprocess
import sys

import pytest
from support.brokers.stub_node import stub_node
from support.commands.command_line import labkit_here
from support.commands.terminal import BARE_PYTHON, ROOT, labkit

from labkit.commands import cli

BARE = [BARE_PYTHON, "-S", "-m", "labkit"]  # -S: no package is installed there
# Prints the help, and reports every program that is started and every connection that is opened meanwhile.
WATCHED_HELP = """
import runpy, sys
SLOW = ("subprocess.Popen", "os.exec", "os.system", "socket.connect", "socket.getaddrinfo")
sys.addaudithook(lambda event, _: event in SLOW and print(event, file=sys.stderr))
sys.argv = ["labkit", "--help"]
runpy.run_module("labkit", run_name="__main__")
"""


def test_help_needs_no_packages_programs_or_network():
    command = [BARE_PYTHON, "-S", "-c", WATCHED_HELP]
    # For the usage line, it would ask a Python on the PATH whether that is the one to name.
    answer = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, env=os.environ | {"PATH": ""})
    assert answer.returncode == 0 and re.search("usage: .*labkit", answer.stdout)
    assert answer.stderr == ""


def test_help_lists_every_command_once_and_begins_with_the_learners(capsys):
    with pytest.raises(SystemExit):
        cli.main(["--help"])
    groups = re.findall(r"^for (.+):\n((?:  .+\n)+)", capsys.readouterr().out, re.M)
    lines = [line for _, group in groups for line in group.splitlines()]
    modules = (ROOT / "labkit" / "commands").rglob("*_command.py")
    assert sorted(f"{line.split()[0]}_command" for line in lines) == sorted(path.stem for path in modules)
    assert (groups[0][0], lines[0].split()[0]) == ("learners", "start")
    assert max(map(len, lines)) <= cli.HELP_WIDTH


def test_every_subcommand_has_help_before_anything_is_installed():
    """All commands run in one process; the test above starts a process of its own."""
    ask = """
from labkit.commands import cli
for subcommand in cli.COMMANDS:
    try:
        cli.main([subcommand, "--help"])
    except SystemExit as end:
        print("status", end.code)"""
    answer = subprocess.run([*BARE[:2], "-c", ask], cwd=ROOT, capture_output=True, text=True)
    assert re.findall(r"^usage: .*?labkit (\S+)", answer.stdout, re.M) == list(cli.COMMANDS), answer.stderr
    assert answer.stdout.count("status 0\n") == len(cli.COMMANDS)


@pytest.mark.parametrize(
    "arguments",
    [
        ["dance"],
        ["--dance"],
        ["start", "--port", "70000"],
        ["start", "--port", "x"],
        ["broker"],
        ["broker", "dance"],
        ["send"],
        ["send", "--count", "0", "hello"],
        ["worker", "--speed", "0"],
        ["worker", "--speed", "nan"],
        ["worker", "--prefetch", "-1"],
        ["worker", "--seconds-per-dot", "-1"],
        ["doctor", "now"],
        ["test", "--brokers", "4.x+quorum"],
    ],
    ids=" ".join,
)
def test_wrong_arguments_are_answered_with_usage_and_status_2(arguments, capsys):
    with pytest.raises(SystemExit) as end:
        cli.main(arguments)
    assert end.value.code == 2
    said = capsys.readouterr().err
    assert re.match("usage: .*labkit", said) and "invalid" not in said.replace("invalid choice", "")


def test_the_error_on_an_older_python_names_the_required_version():
    pretend = (
        "import runpy, sys; sys.version_info = (3, 9, 0); runpy.run_module('labkit', run_name='__main__')"
    )
    answer = subprocess.run([sys.executable, "-c", pretend], cwd=ROOT, capture_output=True, text=True)
    assert answer.returncode == 1
    assert answer.stderr.startswith("labkit needs Python 3.15 or later, but this is Python 3.9.")


def test_a_relative_home_is_the_same_for_programs_in_other_folders(tmp_path, monkeypatch, capsys):
    """Notebooks and JupyterLab's terminals run in mine/."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("LABKIT_HOME", "lab-files")
    monkeypatch.setenv("LABKIT_RABBITMQ_HOME", "~no-such-user/rabbitmq")
    assert labkit_here("--version") == 0
    assert os.environ["LABKIT_HOME"] == str(tmp_path / "lab-files")
    assert os.environ["LABKIT_RABBITMQ_HOME"] == "~no-such-user/rabbitmq", (
        "its error names it as it was typed"
    )


def test_an_error_is_printed_with_a_remedy_and_without_a_traceback(monkeypatch, capsys):
    monkeypatch.setenv("LABKIT_BROKER", "nonsense")
    assert labkit_here("broker", "status") == 1
    said = capsys.readouterr().err
    assert said.splitlines()[0].startswith("labkit: LABKIT_BROKER is 'nonsense'")
    assert "→" in said and "Traceback" not in said


def test_broker_commands_start_kill_restart_and_stop_a_node(tmp_path, monkeypatch, capsys):
    with stub_node(tmp_path, monkeypatch):

        def broker(*arguments, status=0):
            assert labkit_here("broker", *arguments) == status
            return capsys.readouterr().out

        for action in ("status", "pause", "resume"):
            assert "is down" in broker(action, status=3)

        started = labkit("broker", "start", timeout=120)
        assert started.returncode == 0, started.stderr
        assert "management UI at http://127.0.0.1:" in started.stdout
        shown = dict(line.split(": ", 1) for line in broker("status").splitlines())
        assert shown["Kind"].strip() == "node"
        assert set(shown) == {"Kind", "RabbitMQ", "Erlang", "AMQP", "Management UI", "Uptime", "Login"}
        assert "is already running" in broker("start")
        assert "is paused" in broker("pause")
        assert "is running again" in broker("resume")
        assert len(broker("logs", "--lines", "3").splitlines()) == 3

        broker("kill")
        broker("status", status=3)
        assert "RabbitMQ is running" in broker("start"), "a killed one starts again"
        broker("stop")
        broker("status", status=3)
        assert "already down" in broker("stop")
