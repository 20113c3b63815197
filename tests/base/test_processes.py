"""Starting, finding, suspending and killing processes, including scripts whose children do the work."""

import os
import socket
import subprocess
import sys
from types import SimpleNamespace

import psutil
import pytest
from support.base.processes import dead
from support.base.servers import free_port
from support.waiting import FOREVER, PATIENCE, until

from labkit.base import launcher, processes
from labkit.experiments import stale_resources

SLEEP = f"import time; time.sleep({FOREVER})"
RUN_AS_CHILD = "import subprocess, sys; subprocess.run([sys.executable, '-c', sys.argv[1]])"
ECHO_SERVER = """
import socket
server = socket.create_server(("127.0.0.1", {port}))
while True:
    with server.accept()[0] as client:
        client.sendall(client.recv(1))
"""


@pytest.mark.skipif(sys.platform != "linux", reason="it changes psutil's boot time for Linux")
def test_a_process_is_recognised_after_the_clock_was_set(monkeypatch):
    known, owner, boot_time = processes.identity(os.getpid()), stale_resources.owner(), psutil.boot_time()
    monkeypatch.setattr(psutil._psplatform, "boot_time", lambda: boot_time + 3600)
    assert psutil.Process().create_time() > known["created"] + 3000
    assert processes.alive(known) == psutil.Process()
    assert stale_resources.may_be_alive(owner), "its queues are no leftovers"


def test_a_later_process_with_the_same_id_is_another_one():
    known = processes.identity(os.getpid())
    assert processes.alive(known) == psutil.Process()
    assert processes.alive({name: value - 100 * (name != "pid") for name, value in known.items()}) is None


@pytest.mark.skipif(sys.platform == "win32", reason="Windows has no process 1")
def test_on_macos_a_process_is_recognized_after_the_clock_was_set(monkeypatch):
    """There, psutil adds every later change of the clock to all creation times."""
    monkeypatch.setattr(processes, "sys", SimpleNamespace(platform="darwin"))
    known = processes.identity(os.getpid())
    create_time = psutil.Process.create_time
    monkeypatch.setattr(psutil.Process, "create_time", lambda process: create_time(process) + 3600)
    assert processes.alive(known) == psutil.Process()


@pytest.fixture
def script(tmp_path):
    """A spawned process whose child listens on a port, like RabbitMQ's start script on Windows."""
    port = free_port()
    command = [sys.executable, "-c", RUN_AS_CHILD, ECHO_SERVER.format(port=port)]
    known = processes.spawn(command, environment=dict(os.environ), directory=tmp_path)
    process = processes.alive(known)
    try:
        assert processes.wait_listening(known, port, timeout=PATIENCE)
        yield SimpleNamespace(process=process, port=port)
    finally:
        processes.kill(process)


def test_a_port_on_which_a_child_listens_belongs_to_the_process(script):
    assert processes.listens(script.process, script.port)
    assert not processes.listens(script.process, free_port())


def test_a_spawned_process_is_not_a_descendant_and_is_killed_with_its_children(script):
    members = processes.family(script.process)
    assert len(members) > 1
    assert set(members).isdisjoint(psutil.Process().children(recursive=True))
    assert not processes.listens(psutil.Process(), script.port)
    processes.kill(script.process)
    until(lambda: all(map(dead, members)), "all of them to exit")


def test_freezing_stops_the_child_and_one_resume_undoes_two_freezes(script):
    processes.freeze(script.process)
    until(lambda: all(map(processes.frozen, processes.family(script.process))), "the child to stop")
    processes.freeze(script.process)
    with socket.create_connection(("127.0.0.1", script.port), timeout=PATIENCE) as client:
        client.sendall(b"?")
        client.settimeout(0.1)
        with pytest.raises(TimeoutError):
            client.recv(1)
        processes.resume(script.process)
        client.settimeout(PATIENCE)
        assert client.recv(1) == b"?"


def test_a_spawned_process_gets_its_environment_directory_and_output_file(tmp_path):
    directory = tmp_path / "with space é"
    directory.mkdir()
    code = "import os, sys; print(ascii([os.environ['WORD'], os.listdir()]), flush=True); sys.exit('failed')"
    with (directory / "log").open("wb") as output:
        known = processes.spawn(
            [sys.executable, "-c", code],
            environment=os.environ | {"WORD": "é"},
            directory=directory,
            output=output,
        )
    until(lambda: not processes.alive(known), "it to exit")
    assert (directory / "log").read_text(encoding="ascii").splitlines() == [ascii(["é", ["log"]]), "failed"]


def test_spawning_a_missing_program_raises_an_os_error(tmp_path):
    with pytest.raises(OSError, match=r"Errno 2|WinError 2"):
        processes.spawn([str(tmp_path / "missing")], environment=dict(os.environ), directory=tmp_path)


def test_an_interrupted_spawn_leaves_no_process_behind(tmp_path, monkeypatch):
    started = []

    def interrupt(pid):
        started.append(psutil.Process(pid))
        raise KeyboardInterrupt

    monkeypatch.setattr(processes, "identity", interrupt)
    with pytest.raises(KeyboardInterrupt):
        processes.spawn([sys.executable, "-c", SLEEP], environment=dict(os.environ), directory=tmp_path)
    until(lambda: dead(started[0]), "it to be killed")


@pytest.mark.parametrize("may_leave_job", [True, False])
def test_on_windows_a_program_gets_a_hidden_console_and_leaves_the_job_if_it_may(monkeypatch, may_leave_job):
    no_window, new_group, breakaway = 0x08000000, 0x200, 0x01000000

    def create_process(_command, *, creationflags, **_options):
        if creationflags & breakaway and not may_leave_job:
            raise PermissionError(13, "Access is denied")
        return creationflags

    windows = SimpleNamespace(
        Popen=create_process,
        DEVNULL=subprocess.DEVNULL,
        STDOUT=subprocess.STDOUT,
        CREATE_NO_WINDOW=no_window,
        CREATE_NEW_PROCESS_GROUP=new_group,
        CREATE_BREAKAWAY_FROM_JOB=breakaway,
    )
    monkeypatch.setattr(launcher, "subprocess", windows)
    monkeypatch.setattr(launcher, "sys", SimpleNamespace(platform="win32", stderr=None))
    flags = launcher.start(["erl"], {}, ".")
    assert flags & no_window
    assert bool(flags & breakaway) == may_leave_job


def test_a_command_that_times_out_is_killed_with_its_children(tmp_path, monkeypatch):
    members = []

    def time_out(child, *_arguments):
        process = psutil.Process(child.pid)
        until(lambda: (tmp_path / "started").exists(), "the child")
        members.extend(processes.family(process))
        raise subprocess.TimeoutExpired(child.args, FOREVER)

    monkeypatch.setattr(subprocess.Popen, "communicate", time_out)
    command = [sys.executable, "-c", RUN_AS_CHILD, f"open('started', 'w').close(); {SLEEP}"]
    with pytest.raises(subprocess.TimeoutExpired):
        processes.run(command, environment=dict(os.environ), directory=tmp_path, timeout=FOREVER)
    assert len(members) > 1
    until(lambda: all(map(dead, members)), "all of them to exit")
