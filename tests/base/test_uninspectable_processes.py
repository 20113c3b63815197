"""A process that psutil can't inspect, as happens on macOS, doesn't end a scan."""

import os
import socket
from unittest.mock import Mock

import psutil
import pytest

from labkit.base import processes
from labkit.bench import curves
from labkit.commands.lessons import jupyter_servers
from labkit.lesson import notebook_paths
from labkit.tap import names
from labkit.tools.judge.observing import working_process


@pytest.fixture(params=[SystemError, OSError])
def protected(request):
    process = Mock(psutil.Process)
    process.name.return_value = "beam.smp"
    for method in (process.cmdline, process.environ, process.net_connections, process.children):
        method.side_effect = request.param
    return process


def test_the_broker_is_found_behind_it(protected, monkeypatch):
    node = Mock(psutil.Process)
    node.name.return_value = "beam.smp"
    node.environ.return_value = {"NODE": "a"}
    monkeypatch.setattr(psutil, "process_iter", lambda: [protected, node])
    assert list(processes.with_environment(("beam",), "NODE", "a")) == [node]


def test_it_has_no_known_ports(protected):
    with socket.create_server(("127.0.0.1", 0)) as server:
        assert not processes.listens(protected, server.getsockname()[1])


def test_the_taps_client_is_found_behind_it(protected, monkeypatch):
    monkeypatch.setattr(psutil, "net_connections", Mock(side_effect=psutil.AccessDenied))
    monkeypatch.setattr(psutil, "process_iter", lambda: [protected, psutil.Process()])
    monkeypatch.setattr(psutil.Process, "environ", protected.environ)
    with socket.create_server(("127.0.0.1", 0)) as tap, socket.create_connection(tap.getsockname()) as client:
        ports = (client.getsockname()[1], tap.getsockname()[1])
        assert names.program_on_port(*ports).pid == os.getpid()
        monkeypatch.setattr(psutil.Process, "cmdline", protected.cmdline)
        assert names.program_on_port(*ports) == names.ClientProgram()


def test_the_running_notebook_is_found_behind_it(protected, monkeypatch, tmp_path):
    runner = Mock(cmdline=lambda: ["papermill", "01.ipynb"], cwd=lambda: tmp_path)
    monkeypatch.setattr(psutil.Process, "parents", lambda _: [protected, runner])
    assert notebook_paths._on_command_line.__wrapped__() == (tmp_path / "01.ipynb",)


def test_the_judge_and_the_benchmarks_skip_it(protected, monkeypatch):
    monkeypatch.setattr(psutil.Process, "children", lambda _: [protected])
    assert working_process._command_without_numbers(protected) == ""
    assert curves._total(lambda _: 1.0) == 1.0


def test_the_launchers_search_for_leftover_servers_skips_it(protected, monkeypatch):
    monkeypatch.setattr(psutil, "process_iter", lambda: [protected, protected])
    assert list(jupyter_servers.running()) == []
    assert protected.cmdline.call_count == 2
