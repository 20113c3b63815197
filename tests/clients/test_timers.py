"""The timers of producers and workers are accurate even where the system's ticks are coarse."""

import ctypes
import threading
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from support.waiting import PATIENCE

from labkit.clients import ticks
from labkit.clients.event_loop import EventLoop
from labkit.tap.proxy_loop import ProxyLoop

pytestmark = pytest.mark.quick


def run_until_stopped(loop, run):
    thread = threading.Thread(target=run, daemon=True)
    thread.start()
    thread.join(PATIENCE)
    assert not thread.is_alive(), "the timer never fired"
    loop.close()


@pytest.fixture
def windows(monkeypatch):
    """The calls that the timers would make to Windows."""
    libraries = Mock()
    monkeypatch.setattr(ticks, "sys", SimpleNamespace(platform="win32"))
    monkeypatch.setattr(ctypes, "windll", libraries, raising=False)
    return libraries


@pytest.mark.parametrize("throttling_known", [True, False], ids=["Windows 11", "Windows 10"])
@pytest.mark.parametrize(("loop_type", "run"), [(EventLoop, "start"), (ProxyLoop, "run_forever")])
def test_windows_has_short_ticks_only_while_a_loop_runs(windows, loop_type, run, throttling_known):
    windows.kernel32.SetProcessInformation.return_value = throttling_known
    loop = loop_type()
    while_running = []
    loop.call_later(0, lambda: while_running.extend(windows.winmm.mock_calls))
    loop.call_later(0, loop.stop)
    run_until_stopped(loop, getattr(loop, run))
    assert while_running == [("timeBeginPeriod", (1,), {})]
    assert windows.winmm.mock_calls == [*while_running, ("timeEndPeriod", (1,), {})]
    _, _, throttling, size = windows.kernel32.SetProcessInformation.call_args.args
    assert (list(throttling), size) == ([1, 4, 0], 12), "a hidden window must not bring back long ticks"
