"""Stopping JupyterLab the way Windows requires: it gets the console's Ctrl-C, and there is no SIGTERM."""

import os
import signal
import sys

import pytest
from support.base.servers import without_proxy
from support.waiting import FOREVER

from labkit.commands.lessons import jupyter_servers


@pytest.fixture(autouse=True)
def without_sigterm(tmp_path, monkeypatch):
    monkeypatch.setattr(jupyter_servers, "HAS_SIGTERM", False)
    monkeypatch.setattr(jupyter_servers, "HOME", tmp_path)
    monkeypatch.setattr(jupyter_servers, "RUNTIME", tmp_path / "runtime")
    monkeypatch.setattr(jupyter_servers, "END_TIMEOUT", FOREVER)


@pytest.mark.skipif(sys.platform == "win32", reason="SIGINT stands in for the console's Ctrl-C")
def test_jupyterlab_outlives_ctrl_c_and_then_shuts_down_its_kernels():
    with jupyter_servers.jupyterlab(None) as server:
        url = jupyter_servers.wait_until_ready(server, "api/kernels")
        os.kill(server.process.pid, signal.SIGINT)
        without_proxy().open(url, data=b"{}", timeout=120).close()
    log = jupyter_servers.log().read_text(encoding="utf-8")
    assert "/api/shutdown" in log and "Kernel shutdown" in log
    assert server.process.returncode == 0


def test_a_jupyterlab_that_does_not_answer_yet_is_killed_without_waiting():
    never_answers = [sys.executable, "-c", "import time; time.sleep(3600)"]
    server = jupyter_servers.JupyterLauncher(never_answers, os.environ)
    try:
        server.stop()
        assert server.process.returncode != 0
    finally:
        server.process.kill()
