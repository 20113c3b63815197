"""``labkit start`` after a start that was killed, beside one that still runs, and on a port that is taken."""

import contextlib
import logging
import os
import queue
import sys
import urllib.request
from unittest.mock import MagicMock, Mock

import psutil
import pytest
from jupyterlab import commands as jupyterlab_commands
from support.base.servers import Server, free_port, saying
from support.brokers.stub_node import stub_node
from support.commands.command_line import labkit_here
from support.commands.terminal import Program
from support.waiting import PATIENCE, until

from labkit.base import processes
from labkit.commands import cli
from labkit.commands.lessons import jupyter_servers as servers_of_ours
from labkit.commands.lessons import start_command
from labkit.setup.jupyter_settings import FIRST_PAGE

YARN_SETTINGS = "config --json"  # the arguments with which JupyterLab asks Yarn


@pytest.fixture
def node(tmp_path, monkeypatch):
    """The lab's broker, which ran before."""
    with stub_node(tmp_path, monkeypatch) as node:
        node.start(on_progress=lambda _: None)
        yield node


@pytest.fixture
def start(node, tmp_path):
    """``labkit start --port N`` in a state of its own."""
    home = node.directory.parents[1]
    node_js = tmp_path / "node"  # writes down what it was asked for
    node_js.write_text(f"#!/bin/sh\necho \"$@\" >>'{tmp_path}/asked'\n")
    node_js.chmod(0o755)
    path = f"{tmp_path}{os.pathsep}{os.environ['PATH']}"

    def start(port):
        command = [sys.executable, "-m", "labkit", "start", "--no-browser", "--port", str(port)]
        return Program(*command, PATH=path)

    yield start
    for each in servers(home):
        each.kill()


def servers(home):
    found = []
    for each in psutil.process_iter(["cmdline", "environ", "status"]):
        ours = (each.info["environ"] or {}).get("LABKIT_HOME") == str(home)
        if (
            ours
            and "labkit.setup.fast_jupyter" in (each.info["cmdline"] or [])
            and each.info["status"] != psutil.STATUS_ZOMBIE
        ):
            found.append(each)
    return found


def wait_for_server(program, port):
    program.wait_for(f"http://127.0.0.1:{port}/")
    program.wait_for("Press Ctrl-C to stop JupyterLab. RabbitMQ was already running")


@pytest.mark.skipif(os.name == "nt", reason="the stub for Node.js is a shell script")
def test_starts_beside_each_other_and_after_one_that_was_killed(start, node, tmp_path, monkeypatch):
    """They share three JupyterLabs, and a broker that ran before."""
    home, port, other = node.directory.parents[1], free_port(), free_port()
    with contextlib.ExitStack() as programs:
        first = programs.enter_context(start(port))
        wait_for_server(first, port)
        second = programs.enter_context(start(other))
        wait_for_server(second, other)
        logs = [path.read_text() for path in (home / ".labkit" / "jupyter").glob("server-*.log")]
        found = sorted((f":{port}/" in text, f":{other}/" in text) for text in logs)
        assert found == [(False, True), (True, False)], "each start has a server and a log of its own"
        with start(port) as same:
            assert same.end() == 1
            assert "is in use by this lab's own JupyterLab, started from another terminal" in same.output
        (orphan,) = (each for each in servers(home) if each.ppid() == first.process.pid)
        first.process.kill()
        first.end()
        with start(port) as third:
            third.wait_for(
                rf"Stopping a JupyterLab left over from an earlier run of the lab \(process {orphan.pid}\)"
            )
            wait_for_server(third, port)
            assert not orphan.is_running()
            assert len(servers(home)) == 2, "the one whose start still runs is left alone"
            third.interrupt()
            assert third.end() == 0
        second.process.terminate()
        assert second.end() == 0
    until(lambda: not servers(home), "the end of JupyterLab")
    assert node.running(), "a broker that ran before keeps running"
    asked = tmp_path / "asked"
    asked.touch()
    assert YARN_SETTINGS not in asked.read_text(), (
        "JupyterLab asks Yarn for its settings, which takes a second"
    )
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    jupyterlab_commands._yarn_config(logging.getLogger())
    assert YARN_SETTINGS in asked.read_text(), "it asks in another way now: see labkit/setup/fast_jupyter.py"


def test_the_address_is_printed_and_opened_only_after_the_broker_has_started(tmp_path, monkeypatch, capsys):
    events = []
    opened = queue.SimpleQueue()

    def start_broker(on_progress):
        events.append(("broker", "http" in capsys.readouterr().out, opened.empty()))

    def ensure_environment(args, download):
        download.callback(lambda: events.append(("downloaded", len(list(servers_of_ours.running())))))

    broker = Mock(start=start_broker, running=lambda: False, can_restart=False, password_file=None)
    monkeypatch.setattr(start_command.arguments, "ensure_environment", ensure_environment)
    monkeypatch.setattr(start_command.arguments, "find_broker", lambda yes: broker)
    monkeypatch.setattr("labkit.commands.shared.broker_use.register", lambda broker: False)
    monkeypatch.setattr(start_command, "Copies", Mock())
    monkeypatch.setattr(servers_of_ours, "HOME", tmp_path)
    monkeypatch.setattr(servers_of_ours, "RUNTIME", tmp_path / "runtime")
    monkeypatch.setattr("webbrowser.open_new_tab", opened.put)

    def follow_the_redirect(jupyter):
        address = opened.get(timeout=PATIENCE)
        redirect = urllib.request.urlopen(address).read().decode()
        events.append(
            ("browser", jupyter.token in address, f"{FIRST_PAGE}?token={jupyter.token}" in redirect)
        )
        raise KeyboardInterrupt

    monkeypatch.setattr(servers_of_ours.JupyterLauncher, "wait", follow_the_redirect)
    assert start_command.run(cli._parse(["start"])) == 0
    assert events == [("downloaded", 1), ("broker", False, True), ("browser", False, True)]
    assert FIRST_PAGE in capsys.readouterr().out


def test_the_reason_is_printed_if_a_remote_broker_does_not_answer(monkeypatch, capsys):
    monkeypatch.setenv("LABKIT_BROKER", "remote")
    monkeypatch.setenv("LABKIT_AMQP_URL", f"amqp://127.0.0.1:{free_port()}")
    monkeypatch.setattr("labkit.brokers.remote_broker.READY_TIMEOUT", 0.1)
    monkeypatch.setattr(start_command.arguments, "ensure_environment", lambda args, download: None)
    monkeypatch.setattr(start_command, "Copies", Mock())
    monkeypatch.setattr(servers_of_ours, "jupyterlab", MagicMock())
    assert labkit_here("start") == 1
    said = capsys.readouterr().err
    assert "can't stop" not in said and "No broker is listening at 127.0.0.1" in said


# Jupyter looks for a free port, writes its address to a file, and only then listens on it.
PORT_TAKEN_MEANWHILE = """
import json, os, sys, time
from pathlib import Path
runtime, first, second = sys.argv[1:]
starts = len(list(Path.cwd().glob("start-*")))
Path(f"start-{starts}").touch()
url = [first, second][starts]
about = {"url": url + "/", "token": os.environ["JUPYTER_TOKEN"]}
Path(runtime, f"jpserver-{os.getpid()}.json").write_text(json.dumps(about))
time.sleep(60 if starts else 0.5)
sys.exit("ERROR: the Jupyter server could not be started because no available port could be found.")
"""


# On Windows, .venv's python.exe starts the interpreter as a child.
AS_CHILD = [sys.executable, "-c", "import subprocess, sys; sys.exit(subprocess.call(sys.argv[1:]))"]


@pytest.mark.parametrize("starter", [[], AS_CHILD], ids=["itself", "as a child"])
def test_jupyterlab_is_started_again_if_another_program_took_its_port(starter, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(servers_of_ours, "HOME", tmp_path)
    monkeypatch.setattr(servers_of_ours, "RUNTIME", tmp_path)
    with Server(saying(403, b"")) as other_program, Server(saying(200, b"{}")) as ours:
        command = [sys.executable, "-c", PORT_TAKEN_MEANWHILE, str(tmp_path), other_program.url, ours.url]
        started = servers_of_ours.JupyterLauncher([*starter, *command], dict(os.environ))
        try:
            url = servers_of_ours.wait_until_ready(started, "lab")
            assert url == f"{ours.url}/lab?token={started.token}"
            assert other_program.requests, "the first attempt found the other program"
        finally:
            processes.kill(psutil.Process(started.process.pid))
            started.process.wait()
