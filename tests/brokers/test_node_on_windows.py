"""A private node as it runs on Windows: as erl.exe, a child of its script, and without signals.

A stub stands in for RabbitMQ. On other systems, the tests imitate these conditions.
"""

import sys
from pathlib import PureWindowsPath
from types import SimpleNamespace

import psutil
import pytest
from support.base.processes import dead
from support.brokers import stub_rabbitmq
from support.runner.needs import missing_broker
from support.waiting import until

from labkit.base import processes
from labkit.brokers import node_config, node_control, private_broker
from labkit.brokers.private_broker import PrivateBroker
from labkit.errors import BrokerError, LabError
from labkit.setup.find_programs import RabbitMQ

WINDOWS = SimpleNamespace(platform="win32")


def quiet(_sentence):
    """Pass this as ``on_progress`` to print nothing."""


@pytest.fixture(scope="module", autouse=True)
def windows(tmp_path_factory):
    erlang_program = RabbitMQ.erlang_program

    def without_erl_call(program, name):
        return None if name == "erl_call" else erlang_program(program, name)

    with pytest.MonkeyPatch.context() as patch:
        stub_rabbitmq.use(tmp_path_factory.mktemp("RabbitMQ Server"), patch, as_child=True)
        patch.setenv(stub_rabbitmq.PROCESS_NAME, "erl.exe")
        patch.setattr(
            RabbitMQ, "erlang_program", without_erl_call
        )  # the stub answers only its own rabbitmqctl
        for module in (private_broker, node_control, node_config):
            patch.setattr(module, "sys", WINDOWS)
        yield


@pytest.fixture
def start_broker(tmp_path):
    """A function that starts a node or a cluster, which is deleted afterward."""
    started = []

    def start(*, cluster=False):
        broker = PrivateBroker(root=tmp_path, cluster=cluster)
        try:
            broker.require_program()
        except LabError as error:
            missing_broker(error)
        started.append(broker)
        broker.start(on_progress=quiet)
        return broker

    yield start
    for broker in started:
        broker.delete(on_progress=quiet)


def script_and_erlang(broker, node="lab"):
    script = broker._running(node)[node]
    [erlang] = [child for child in script.children() if child.name() != "conhost.exe"]
    return script, erlang


def test_pause_freezes_erlang_and_not_only_its_script(start_broker):
    node = start_broker()
    _, erlang = script_and_erlang(node)
    node.pause()
    until(lambda: processes.frozen(erlang), "Erlang to freeze")
    assert not node.running()
    node.resume()
    assert node.running()


def test_stop_and_restart_need_no_signal(start_broker, monkeypatch):
    node = start_broker()
    first = script_and_erlang(node)
    with monkeypatch.context() as patch:
        for method in ("terminate", "kill"):
            patch.setattr(psutil.Process, method, lambda _: pytest.fail("This isn't graceful on Windows."))
        node.restart(on_progress=quiet)
    assert all(map(dead, first))
    assert node.running()
    second = script_and_erlang(node)
    node.stop(on_progress=quiet)
    assert all(map(dead, second))


def test_a_node_that_ignores_the_request_to_stop_is_reported(start_broker, monkeypatch):
    node = start_broker()
    monkeypatch.setattr(RabbitMQ, "ctl", node.directory / "missing")
    with pytest.raises(BrokerError, match="(?s)didn't accept the request to stop.*broker kill"):
        node.stop(on_progress=quiet)
    assert node.running()


def test_delete_kills_erlang_and_removes_every_file(start_broker):
    node = start_broker()
    members = script_and_erlang(node)
    cookie = node.directory / "home" / ".erlang.cookie"
    assert cookie.stat().st_mode & 0o200, "Windows can't delete a read-only file"
    node.delete(on_progress=quiet)
    assert all(map(dead, members))
    assert not node.directory.exists()


@pytest.mark.skipif(sys.platform == "darwin", reason="the stub can't have Erlang's name there")
def test_a_start_ends_an_orphaned_erlang_and_leaves_the_other_nodes_alone(start_broker):
    cluster = start_broker(cluster=True)
    others = [*script_and_erlang(cluster, "a"), *script_and_erlang(cluster, "c")]
    script, orphan = script_and_erlang(cluster, "b")
    script.kill()
    until(lambda: dead(script), "the script to exit")
    assert not dead(orphan)
    cluster.start("b", on_progress=quiet)
    assert dead(orphan)
    assert not any(map(dead, others))
    assert cluster.up() == ("a", "b", "c")


def test_rabbitmqctl_gets_an_expression_of_several_lines_in_full(start_broker):
    expression = '[X || X <- [<<"a b">>]],\nok.'
    assert start_broker().ctl("eval", expression) == expression.replace("\n", " ")


def test_erlangs_home_is_the_nodes_and_not_the_users(tmp_path, monkeypatch):
    monkeypatch.setenv("HOMEDRIVE", "H:")
    monkeypatch.setenv("HOMEPATH", "\\offline")
    program = RabbitMQ(tmp_path, (4, 2))
    environment = node_config.environment(program, tmp_path, {"epmd": 14369})
    assert environment["HOMEDRIVE"] + environment["HOMEPATH"] == str(tmp_path / "home")
    variables = node_config.home_variables(PureWindowsPath(r"D:\my lab\home"))
    assert (variables["HOMEDRIVE"], variables["HOMEPATH"]) == ("D:", r"\my lab\home")
