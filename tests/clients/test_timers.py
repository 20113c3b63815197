"""The timers of producers and workers are accurate even where the system's clock and ticks are coarse."""

import ctypes
import threading
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from support.base import coarse_clocks
from support.waiting import FOREVER, PATIENCE

from labkit.clients import event_loop, ticks
from labkit.clients.event_loop import EventLoop, TimerQueue
from labkit.tap.proxy_loop import ProxyLoop

pytestmark = pytest.mark.quick


def run_until_stopped(loop, run):
    thread = threading.Thread(target=run, daemon=True)
    thread.start()
    thread.join(PATIENCE)
    assert not thread.is_alive(), "the timer never fired"
    loop.close()


@pytest.fixture
def clock(monkeypatch):
    """A clock for TimerQueue that only moves when ``now`` is set."""
    clock = SimpleNamespace(now=100.0, perf_counter=lambda: clock.now)
    monkeypatch.setattr(event_loop, "time", clock)
    return clock


def test_a_timer_does_not_wait_for_a_tick_of_the_coarse_clock(monkeypatch):
    coarse_clocks.install(monkeypatch, tick=FOREVER)
    loop = EventLoop()
    loop.call_later(0.002, loop.stop)
    run_until_stopped(loop, loop.start)


def test_timers_fire_by_deadline_and_then_in_the_order_they_were_set(clock):
    queue = TimerQueue()
    fired = []
    for name, delay in [("late", 5), ("b", 2), ("c", 2), ("a", 1)]:
        queue.call_later(delay, lambda name=name: fired.append(name))
    assert queue.get_remaining_interval() == 1
    clock.now += 2
    assert queue.get_remaining_interval() == 0
    queue.process_timeouts()
    assert fired == ["a", "b", "c"]
    assert queue.get_remaining_interval() == 3


def test_a_timer_that_sets_itself_again_lets_the_loop_serve_the_socket(clock):
    queue = TimerQueue()
    fired = []

    def repeat():
        fired.append(clock.now)
        if len(fired) < 10:
            queue.call_later(0, repeat)

    queue.call_later(0, repeat)
    queue.process_timeouts()
    assert len(fired) == 1


def test_a_timer_can_cancel_another_that_is_already_due(clock):
    queue = TimerQueue()
    first = queue.call_later(0, lambda: queue.remove_timeout(second))
    second = queue.call_later(0, lambda: pytest.fail("it was canceled"))
    queue.process_timeouts()
    queue.remove_timeout(first)  # pika cancels timers that have fired, too
    assert queue.get_remaining_interval() is None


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
