"""A pytest plugin that keeps some processes of a parallel run in reserve, until the processors have room for them.

Many tests wait for real time to pass. The faster the computer is, the more of them it can run at the same time.
"""

import threading
from collections.abc import Callable

import pytest

from labkit.base.machine_load import MachineSample


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--reserve-after", type=int, help="keep the processes beyond this number in reserve")
    parser.addoption(
        "--max-demand", type=float, default=100, help="percent of the processors that they may lead to"
    )
    parser.addoption("--demand-interval", type=float, default=20, help="seconds between two estimates of it")


def is_reserve(config: pytest.Config, worker_id: str) -> bool:
    """Return True if the process with this ID, such as ``gw4``, begins without any tests."""
    first: int | None = config.option.reserve_after
    # A process with a higher number replaces one that has crashed.
    return first is not None and first <= int(worker_id.removeprefix("gw")) < _process_count(config)


def _process_count(config: pytest.Config) -> int:
    if hasattr(config, "workerinput"):
        return int(config.workerinput["workercount"])
    return int(config.option.numprocesses)


class Demand:
    """The share of the processors that a test process has needed on average, including its broker and programs."""

    def __init__(self) -> None:
        self._last = MachineSample.take()
        self._used = 0.0
        self._offered = 0.0

    def with_one_more(self, processes: int) -> float:
        """Return the percentage that one more process would lead to, if this many have run since the last call."""
        now = MachineSample.take()
        capacity = now.processors - self._last.processors
        self._used += capacity - (now.idle - self._last.idle)
        self._offered += capacity * processes
        self._last = now
        return 100 * (processes + 1) * self._used / self._offered if self._offered else float("inf")


def call_regularly(config: pytest.Config, function: Callable[[], None]) -> None:
    """Make xdist's event loop call this function for the rest of the run. Its scheduler isn't thread-safe."""
    session = config.pluginmanager.getplugin("dsession")
    session.worker_interval_passed = function
    ended = threading.Event()
    config.add_cleanup(ended.set)

    def send_events() -> None:
        while not ended.wait(config.option.demand_interval):
            session.queue.put(("interval_passed", {}))

    threading.Thread(target=send_events, name="reserve", daemon=True).start()
