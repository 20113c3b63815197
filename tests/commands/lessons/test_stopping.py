"""Interrupting a cell, and stopping the lab, while the lesson has its broker down."""

import contextlib
import json
import signal
import sys

import pytest
import websocket
from jupyter_client.session import Session
from support.base.processes import running_in
from support.base.servers import free_port, without_proxy
from support.brokers import stub_rabbitmq
from support.commands.terminal import Program
from support.waiting import FOREVER, PATIENCE, until

from labkit.base import processes
from labkit.brokers.private_broker import PrivateBroker

# It leaves a program and a second node, which neither Jupyter nor the kernel would stop.
SETUP = """
import os, pathlib, subprocess, sys, time
from unittest import mock
from labkit import Lab
from labkit.brokers.private_broker import PrivateBroker

lab = Lab("stopping")
subprocess.Popen([sys.executable, "-c", "import time; time.sleep({forever})"], start_new_session=True)
with mock.patch.dict(os.environ, LABKIT_RABBITMQ_HOME={stub!r}):
    PrivateBroker(root=pathlib.Path({other!r})).start()
"""


class Kernel:
    """A new kernel of the JupyterLab at this port."""

    def __init__(self, port, token):
        self._url, self._query = f"127.0.0.1:{port}/api/kernels", f"?token={token}"
        self._url += "/" + json.loads(self._post(""))["id"]
        self._channels = websocket.create_connection(f"ws://{self._url}/channels{self._query}", PATIENCE)

    def _post(self, path):
        with without_proxy().open(f"http://{self._url}{path}{self._query}", b"{}", PATIENCE) as reply:
            return reply.read()

    def start(self, code):
        content = {"code": code, "silent": False, "stop_on_error": False}
        request = Session().msg("execute_request", content) | {"channel": "shell"}
        self._channels.send(json.dumps(request, default=str))

    def kill_broker_and_sleep(self, sign):
        self.start(f"lab.broker.kill(); pathlib.Path({str(sign)!r}).touch(); time.sleep({FOREVER})")
        until(sign.exists, "the cell to kill the broker")

    def interrupt(self):
        self._post("/interrupt")

    def close(self):
        self._channels.close()


@pytest.mark.own_broker
@pytest.mark.skipif(sys.platform == "win32", reason="it needs a terminal's signals")
def test_an_interrupt_brings_the_broker_back_but_a_stop_starts_nothing_and_leaves_nothing(rabbitmq, tmp_path):
    port, node = free_port(), PrivateBroker(root=tmp_path)
    stub = stub_rabbitmq.install(tmp_path / "stub")
    command = [sys.executable, "-m", "labkit", "--no-browser", "--port", port]
    settings = {"LABKIT_HOME": tmp_path, "LABKIT_MINE": tmp_path / "mine", "LABKIT_BROKER": "node"}
    node_output = node.directory / "log" / "printed.log"  # each launch overwrites it
    try:
        with (
            Program(*command, **settings) as lab,
            contextlib.closing(Kernel(port, lab.wait_for(r"token=(\w+)")[1])) as kernel,
        ):
            kernel.start(SETUP.format(forever=FOREVER, stub=str(stub), other=str(tmp_path / "other")))
            kernel.kill_broker_and_sleep(tmp_path / "first")
            assert not node.running()
            kernel.interrupt()
            until(node.running, "the broker to come back")

            kernel.kill_broker_and_sleep(tmp_path / "second")
            assert any("time.sleep" in line for line in running_in(tmp_path).values())
            last_written = node_output.stat().st_mtime_ns
            lab.interrupt()
            lab.wait_for("Stopping JupyterLab")
            for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
                lab.interrupt(number)
            assert lab.end() == 0, lab.output
        assert node_output.stat().st_mtime_ns == last_written, "the broker was launched again"
        assert running_in(tmp_path) == {}
    finally:
        for process in running_in(tmp_path):
            processes.kill(process)
