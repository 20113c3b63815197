"""The hub of a class: how it starts JupyterLabs, and how it ends."""

import contextlib
import json
import sys
import tempfile
import threading
import uuid
from types import SimpleNamespace

import psutil
import pytest
import urllib3
from support.base.servers import free_port
from support.commands.terminal import Program
from support.waiting import FOREVER, PATIENCE, until

from labkit.errors import SetupError
from labkit.setup import debian
from labkit.teaching.classroom import hub
from labkit.teaching.classroom.hub import MAX_STARTS, HubApi
from labkit.teaching.classroom.roster import Member, Roster

MAX_SOCKET_PATH = 103  # characters on macOS; Linux has four more
WAITS = f"import os, time; print(os.environ['{hub.SETTINGS}'], flush=True); time.sleep({FOREVER})"
BROKER = SimpleNamespace(management_urls=(), prometheus_urls=())


@pytest.fixture
def waiting_hub(monkeypatch, tmp_path):
    """A program that only waits, in the hub's place; the folder for temporary files has a long name."""
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / ("T" * 50)))
    (tmp_path / ("T" * 50)).mkdir()
    monkeypatch.setattr(hub, "PYTHON", [sys.executable, "-c", WAITS])
    monkeypatch.setattr(hub.HubApi, "is_running", lambda _: True)
    with contextlib.closing(hub.Hub(Roster(tmp_path), BROKER, port=free_port())) as waiting:
        yield waiting


def test_the_sockets_of_kernels_have_short_paths(waiting_hub):
    runtime = json.loads(until(waiting_hub.log.read_text, "the hub's settings"))["runtime"]
    assert len(f"{runtime}/learner-01/kernel-{uuid.uuid4()}-ipc-5") <= MAX_SOCKET_PATH


def test_learners_find_the_rabbitmq_that_the_class_has_fetched(tmp_path, monkeypatch):
    (fetched := tmp_path / ".labkit" / "rabbitmq").mkdir(parents=True)
    monkeypatch.setenv("LABKIT_HOME", str(Roster(tmp_path).folder(Member("learner-01", ""))))
    assert debian.unpacked_rabbitmq().samefile(fetched)


def test_ctrl_c_does_not_wait_for_servers_that_are_starting(waiting_hub, monkeypatch):
    monkeypatch.setattr(hub, "SERVER_TIMEOUT", FOREVER)
    asked = threading.Event()
    monkeypatch.setattr(HubApi, "_request", lambda *_: asked.set() or answer(False))

    def members():
        yield SimpleNamespace(name="learner-01")
        assert asked.wait(PATIENCE)
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        list(waiting_hub.start_servers(members()))


# A class without a broker: the hub itself needs none.
CLASS = f"""
import time
from pathlib import Path
from types import SimpleNamespace
from labkit.teaching.classroom.hub import Hub, Roster, lock
home = Path.cwd()
with lock(home):
    Hub(Roster(home), SimpleNamespace(management_urls=(), prometheus_urls=()), port={free_port()})
    print("open")
    time.sleep(600)
"""


def test_a_class_is_open_once_and_its_hub_ends_even_if_its_terminal_was_killed(tmp_path):
    away = {"LABKIT_BROKER": "remote", "LABKIT_AMQP_URL": "amqp://127.0.0.1:1"}
    with Program(sys.executable, "-c", CLASS, cwd=tmp_path, **away) as program:
        program.wait_for("open", hub.READY_TIMEOUT)
        with pytest.raises(SetupError, match="already running"):
            hub.lock(tmp_path)
        family = psutil.Process(program.process.pid).children(recursive=True)
        assert len(family) > 1, "the hub and its proxy"
        program.process.kill()
        until(lambda: not any(map(psutil.Process.is_running, family)), "the hub to end")
    with hub.lock(tmp_path):
        """The next class can begin."""


def answer(ready):
    """Return what the API says of a user's server; ``ready`` is None if there is none."""
    return SimpleNamespace(json=lambda: {"servers": {} if ready is None else {"": {"ready": ready}}})


@pytest.mark.parametrize(
    ("states", "ready", "starts"),
    [
        ([None, False, True], True, 1),
        ([None, False, None, False, True], True, 2),
        ([None, False] * MAX_STARTS + [None], False, MAX_STARTS),
        (["silent", None, "silent", True], True, 1),
        (["silent"] * 1000, False, 0),
    ],
    ids=["it starts", "the second start succeeds", "it never starts", "the hub is slow", "the hub is silent"],
)
def test_a_server_is_started_again_once(states, ready, starts, monkeypatch):
    coming, started = iter(states), []

    def request(_, method, path):
        if method == "POST":
            return started.append(path)
        if (state := next(coming)) == "silent":
            raise urllib3.exceptions.ReadTimeoutError(None, path, "silent")
        return answer(state)

    monkeypatch.setattr(HubApi, "_request", request)
    monkeypatch.setattr(hub, "POLL_INTERVAL", 0.001)
    # Only a hub that never answers is meant to use up the time.
    timeout = 0.3 if set(states) == {"silent"} else FOREVER
    assert HubApi("", "").start_server("ada", timeout) is ready
    assert started.count("users/ada/server") == starts
