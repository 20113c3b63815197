"""A private node as a process of this machine: its ports, its files and its state.

A stub listens in RabbitMQ's place. Tests that need RabbitMQ itself are in ``test_brokers_node.py``.
"""

import json
import os
import shutil
import signal
import socket
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace
from urllib.parse import urlsplit

import psutil
import pytest
from jupyter_client.manager import start_new_kernel
from support.base.processes import dead
from support.brokers import stub_rabbitmq
from support.runner.needs import missing_broker
from support.waiting import PATIENCE, until

from labkit import brokers
from labkit.base import processes
from labkit.brokers import ports
from labkit.brokers.private_broker import ERLANG_PROCESSES, PrivateBroker
from labkit.commands.broker.broker_variables import variables_for
from labkit.errors import (
    BrokerStartError,
    LabError,
    PortTakenError,
    ResourceAlarmError,
    SetupError,
    WaitTimeoutError,
)

CHECKOUT = Path(__file__).resolve().parents[2]
START = "import sys; from labkit.brokers.private_broker import PrivateBroker; PrivateBroker(root=sys.argv[1]).start()"


def quiet(_sentence):
    """Pass this as ``on_progress`` to print nothing."""


@pytest.fixture(scope="module", autouse=True)
def stub(tmp_path_factory):
    """The stub is the RabbitMQ of this machine."""
    with pytest.MonkeyPatch.context() as patch:
        stub_rabbitmq.use(tmp_path_factory.mktemp("RabbitMQ Server"), patch)
        yield


@pytest.fixture(scope="module")
def root(tmp_path_factory):
    """A folder for the state of these tests."""
    return tmp_path_factory.mktemp("my checkout")


@pytest.fixture(scope="module")
def shared(rabbitmq, root):
    """A node that only these tests use. It runs with the epmd of the real RabbitMQ's Erlang."""
    found = PrivateBroker(root=root)
    try:
        found.require_program()
    except LabError as error:
        missing_broker(error)
    yield found
    found.delete(on_progress=quiet)


@pytest.fixture
def node(shared):
    """The same node, running again after the test before."""
    shared.start(on_progress=quiet)
    return shared


def state_of(node):
    return json.loads((node.directory / "state.json").read_text(encoding="utf-8"))


def started_elsewhere(root, *, boot=0, **more):
    """Start the node of ``root`` from another process, in a session of its own; the boot takes ``boot`` seconds."""
    more["env"] = os.environ | {stub_rabbitmq.BOOT_SECONDS: str(boot)}
    return subprocess.Popen(
        [sys.executable, "-c", START, str(root)], cwd=CHECKOUT, start_new_session=True, text=True, **more
    )


def test_other_brokers_leave_the_ports_of_a_killed_node_alone(node, tmp_path):
    before = state_of(node)["ports"]
    node.kill(on_progress=quiet)
    other = PrivateBroker(root=tmp_path)
    try:
        other.start(on_progress=quiet)
        assert state_of(other)["ports"].items().isdisjoint(before.items())
        assert not ports.unclaimed("amqp", before["amqp"]), "nor does a container take them"
        node.start(on_progress=quiet)
        assert state_of(node)["ports"] == before
    finally:
        other.delete(on_progress=quiet)


def test_waiting_for_a_restart_ends_at_the_time_limit(node):
    with pytest.raises(WaitTimeoutError, match="wasn't restarted within 1 s"):
        node.wait_for_restart(timeout=1)


# It stops the broker, and does not come to start it again.
RESTART = """
import sys, time
from labkit.brokers.private_broker import PrivateBroker
PrivateBroker._start = lambda *_: (print("stopped", flush=True), time.sleep(600))
PrivateBroker(root=sys.argv[1]).restart(on_progress=lambda _: None)
"""


def test_the_next_start_completes_a_restart_whose_process_was_killed(node, root, monkeypatch):
    before = state_of(node)
    restarter = subprocess.Popen(
        [sys.executable, "-c", RESTART, str(root)], cwd=CHECKOUT, stdout=subprocess.PIPE, text=True
    )
    assert restarter.stdout.readline() == "stopped\n"
    restarter.kill()
    restarter.communicate()
    assert not node.running()
    monkeypatch.setenv("LABKIT_HOME", str(root))
    for variable in ("LABKIT_BROKER", "LABKIT_AMQP_URL"):
        monkeypatch.delenv(variable, raising=False)
    again = brokers.find()
    assert (again.kind, again.address()) == ("node", node.address()), "no other kind of broker is taken"
    again.start(on_progress=quiet)
    assert state_of(node)["ports"] == before["ports"]
    assert node.running()


def test_two_processes_that_start_it_at_the_same_time_start_one_node(node, root):
    node.kill(on_progress=quiet)
    pair = [started_elsewhere(root, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) for _ in range(2)]
    said = [process.communicate(timeout=150)[0] for process in pair]
    assert [process.returncode for process in pair] == [0, 0], said
    assert sorted("Starting" in text for text in said) == [False, True]
    assert node.running()


@pytest.mark.skipif(sys.platform == "win32", reason="Windows can't send Ctrl-C to a single process")
def test_ctrl_c_while_it_starts_leaves_nothing_behind(node, root):
    node.kill(on_progress=quiet)
    starter = started_elsewhere(root, boot=60, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    until(lambda: processes.alive(state_of(node).get("broker")), "the process")
    broker = processes.alive(state_of(node)["broker"])
    starter.send_signal(signal.SIGINT)
    starter.communicate(timeout=60)
    until(lambda: dead(broker), "its end")
    assert not node.running()
    assert not node.in_use()
    assert not list(processes.with_environment(ERLANG_PROCESSES, "RABBITMQ_MNESIA_BASE", _base(node)))


def _base(node):
    """Return the path that is in the environment of the node's processes, and of epmd."""
    return str(node.directory / "db")


@pytest.mark.parametrize("text", ['{"ports": {"amqp": 56', "", "[]", "true"])
def test_a_damaged_state_file_is_ignored(tmp_path, text):
    node = PrivateBroker(root=tmp_path)
    node.directory.mkdir()
    (node.directory / "state.json").write_text(text, encoding="utf-8")
    assert (node.running(), node.in_use(), node.address()) == (False, False, "127.0.0.1:5672")


def test_the_ports_of_an_earlier_release_are_ignored(tmp_path):
    node = PrivateBroker(root=tmp_path)
    node._state.replace({"ports": ports.ports_at(7), "restarting": True})
    assert (node.in_use(), node.address()) == (True, "127.0.0.1:5679")
    node._state.replace({"ports": {"LABKIT_AMQP_PORT": 5679}, "restarting": True})
    assert (node.in_use(), node.address()) == (False, "127.0.0.1:5672")


def test_another_broker_at_the_port_in_the_state_file_is_not_ours(node, tmp_path):
    """The state file is valid, but the RabbitMQ at its port is another process."""
    broker = PrivateBroker(root=tmp_path)
    broker.start(on_progress=quiet)
    before, foreign = state_of(node), int(broker.address().rpartition(":")[2])
    node._state.update(ports=before["ports"] | {"amqp": foreign})
    try:
        assert node.greeting() is not None, "a broker answers there"
        assert not node.running()
        with pytest.raises(BrokerStartError, match="didn't respond at .* in time"):
            node.start(timeout=1, on_progress=quiet)
        assert broker.running()
    finally:
        node._state.update(ports=before["ports"])
        broker.delete(on_progress=quiet)
    assert node.running()


@pytest.mark.skipif(sys.platform == "darwin", reason="the stub can't have RabbitMQ's name there")
def test_a_node_whose_state_file_was_lost_is_replaced(node):
    lost = processes.alive(state_of(node)["broker"])
    (node.directory / "state.json").write_text('{"ports": {"amqp', encoding="utf-8")
    assert not node.running()
    node.start(on_progress=quiet)
    until(lambda: dead(lost), "the lost node to exit")


def test_the_node_survives_a_restart_of_the_kernel_that_started_it(node, root):
    node.kill(on_progress=quiet)
    manager, client = start_new_kernel(kernel_name="python3", cwd=str(CHECKOUT), startup_timeout=PATIENCE)
    try:
        code = f"import os; {START.replace('sys.argv[1]', repr(str(root)))}"
        reply = client.execute_interactive(code, user_expressions={"pid": "os.getpid()"}, timeout=PATIENCE)
        kernel = psutil.Process(int(reply["content"]["user_expressions"]["pid"]["data"]["text/plain"]))
        before = state_of(node)
        # VS Code does this on every system. ipykernel does it during the restart, but only on Windows.
        for descendant in kernel.children(recursive=True):
            processes.kill(descendant)
        manager.restart_kernel()
        until(lambda: dead(kernel), "the old kernel to exit")
    finally:
        client.stop_channels()
        manager.shutdown_kernel(now=True)
    assert node.running()
    assert processes.alive(before["broker"])
    assert processes.alive(before["epmd"])


def test_a_copied_checkout_does_not_use_the_originals_broker(node, tmp_path):
    copy = PrivateBroker(root=tmp_path)
    copy.directory.mkdir()
    text = (node.directory / "state.json").read_text(encoding="utf-8")
    for whose in (node.directory, copy.directory):  # as it was copied, and with the path edited by hand
        adapted = text.replace(json.dumps(str(node.directory)), json.dumps(str(whose)))
        (copy.directory / "state.json").write_text(adapted, encoding="utf-8")
        assert not copy.running()
        assert not copy.in_use()
        copy.stop(on_progress=quiet)
        copy.kill(on_progress=quiet)
    assert node.running()


def test_a_port_that_is_taken_during_the_start_leads_to_another_attempt(node, monkeypatch):
    node.kill(on_progress=quiet)
    before, spawn, note_end, taken = state_of(node)["ports"], processes.spawn, node._note_end, []

    def spawn_late(command, **more):
        if "rabbitmq-server" in command[0] and not taken:
            taken.append(socket.create_server(("127.0.0.1", before["amqp"])))
        return spawn(command, **more)

    def note_failure(*nodes, **more):
        taken[0].close()  # the port is free again before the next attempt
        note_end(*nodes, **more)

    monkeypatch.setattr(processes, "spawn", spawn_late)
    monkeypatch.setattr(node, "_note_end", note_failure)
    try:
        node.start(on_progress=quiet)
        assert taken
        assert state_of(node)["ports"]["amqp"] != before["amqp"]
    finally:
        for each in taken:
            each.close()


def test_a_node_avoids_taken_ports_and_keeps_its_choice(node):
    node.kill(on_progress=quiet)
    before = state_of(node)["ports"]
    said = []
    with socket.create_server(("127.0.0.1", before["amqp"])):
        node.start(on_progress=said.append)
        moved = state_of(node)["ports"]
        assert moved["amqp"] != before["amqp"]
        assert any(f"Port {before['amqp']} is in use" in sentence for sentence in said)
    node.kill(on_progress=quiet)
    said.clear()
    node.start(on_progress=said.append)
    assert state_of(node)["ports"] == moved, said


def test_a_requested_port_that_is_taken_is_refused(tmp_path, monkeypatch):
    with socket.create_server(("127.0.0.1", 0)) as other:
        port = other.getsockname()[1]
        monkeypatch.setenv("LABKIT_AMQP_PORT", str(port))
        node = PrivateBroker(root=tmp_path)
        with pytest.raises(PortTakenError, match=f"LABKIT_AMQP_PORT requests port {port}, which is in use"):
            node.start(on_progress=quiet)
    monkeypatch.setenv("LABKIT_MANAGEMENT_PORT", str(port))
    with pytest.raises(
        PortTakenError, match=f"LABKIT_MANAGEMENT_PORT and another .* both request port {port}"
    ):
        node.start(on_progress=quiet)
    monkeypatch.setenv("LABKIT_AMQP_PORT", "amqp")
    with pytest.raises(PortTakenError, match="LABKIT_AMQP_PORT is 'amqp', which is not a port"):
        node.start(on_progress=quiet)


def test_the_error_of_a_failed_boot_has_rabbitmqs_output(tmp_path, monkeypatch):
    monkeypatch.setenv(stub_rabbitmq.BOOT_ERROR, "You've tried to set no_such_setting")
    node = PrivateBroker(root=tmp_path)
    with pytest.raises(BrokerStartError, match="(?s)exited during startup.*set no_such_setting"):
        node.start(on_progress=quiet)
    assert not node.running()
    assert not node.in_use()
    assert not list(processes.with_environment(ERLANG_PROCESSES, "RABBITMQ_MNESIA_BASE", _base(node)))


def test_a_shell_that_is_opened_before_the_first_start_has_the_right_password(
    rabbitmq, tmp_path, monkeypatch
):
    monkeypatch.delenv("LABKIT_PRIVATE", raising=False)
    node = PrivateBroker(root=tmp_path)
    early = urlsplit(variables_for(node)["AMQP_URL"]).password
    node.login.configure()
    assert early == node.password != "guest"


def files_of(node):
    return {file: file.read_bytes() for file in node.directory.rglob("*") if file.is_file()}


def test_rabbitmq_is_not_started_on_a_full_disk(node, monkeypatch):
    node.stop(on_progress=quiet)
    before = files_of(node)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=0))
    with pytest.raises(ResourceAlarmError, match="0 MB free"):
        node.start(on_progress=quiet)
    assert files_of(node) == before
    assert not list(processes.with_environment(ERLANG_PROCESSES, "RABBITMQ_MNESIA_BASE", _base(node)))


@pytest.mark.skipif(not Path("/dev/full").exists(), reason="This system has no device that is always full.")
def test_an_exhausted_quota_is_an_error_of_the_lab_and_damages_no_file(node, monkeypatch):
    """The disk itself has space then, so only a write shows the problem."""
    node.stop(on_progress=quiet)
    before = files_of(node)

    def full_file(descriptor, *arguments, **options):
        os.close(descriptor)
        return Path("/dev/full").open(*arguments, **options)

    with monkeypatch.context() as patch, pytest.raises(SetupError, match="No space left"):
        patch.setattr(os, "fdopen", full_file)
        node.start(on_progress=quiet)
    assert files_of(node) == before
    assert not list(processes.with_environment(ERLANG_PROCESSES, "RABBITMQ_MNESIA_BASE", _base(node)))


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    """Three nodes that are up. The stub has no Erlang that could answer ``rabbitmqctl``."""
    monkeypatch.setattr(PrivateBroker, "ctl", lambda *_, **__: "ok")
    found = PrivateBroker(root=tmp_path, cluster=True)
    found.start(on_progress=quiet)
    yield found
    found.delete(on_progress=quiet)


def test_a_node_of_a_cluster_is_killed_and_started_while_the_others_run(cluster):
    before = state_of(cluster)
    cluster.kill("b", on_progress=quiet)
    assert cluster.up() == ("a", "c")
    cluster.start(on_progress=quiet)
    after = state_of(cluster)
    assert cluster.up() == ("a", "b", "c")
    assert after["ports"] == before["ports"]
    assert {name for name in before if before[name] != after.get(name)} <= {"b.broker", "restarting"}


def test_a_node_whose_peer_was_not_up_is_started_again(cluster, monkeypatch):
    """RabbitMQ 4.0 fails like this from time to time."""
    spawn, failed = processes.spawn, []

    def fail_once(command, **more):
        if "rabbitmq-server" in command[0] and not failed:
            failed.append(command)
            command = [sys.executable, "-c", "print('{error,{node_not_running,b@localhost}}')"]
        return spawn(command, **more)

    cluster.kill("b", on_progress=quiet)
    monkeypatch.setattr(processes, "spawn", fail_once)
    cluster.start("b", on_progress=quiet)
    assert failed and cluster.up() == ("a", "b", "c")
