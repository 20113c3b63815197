"""A pytest plugin that records what each test costs, and marks the expensive unit tests as ``slow``.

``durations.json`` has the seconds and the processor seconds of each test that isn't trivial, by file.
"""

import contextlib
import functools
import json
import re
from pathlib import Path
from typing import NamedTuple

import psutil
import pytest

from support.runner.needs import needs_of

FILE = Path(__file__).parents[2] / "durations.json"
SLOW = 0.25  # processor seconds
MIN_RECORDED = 5.0  # seconds, for a test that is below SLOW
children_of = (
    psutil.Process.children
)  # a test's replacement for it is still in place when the test is measured


class Cost(NamedTuple):
    """A test's time on the clock, and the processor time of its process and of the programs that it started."""

    seconds: float
    processor_seconds: float


UNRECORDED = Cost(0.2, 0.0)


@functools.cache
def recorded():
    """Return the recorded costs, by test ID."""
    files = json.loads(FILE.read_text("utf-8"))
    return {f"{file}::{name}": Cost(*cost) for file, tests in files.items() for name, cost in tests.items()}


def cost_of(item):
    """Return what a collected test cost when it was last recorded."""
    return recorded().get(item.nodeid, UNRECORDED)


def pytest_addoption(parser):
    parser.addoption("--record-durations", action="store_true", help="update tests/durations.json")


def pytest_configure(config):
    if config.option.record_durations:
        config.pluginmanager.register(Recorder())


def pytest_itemcollected(item):
    if cost_of(item).processor_seconds >= SLOW and not needs_of(item) and not item.get_closest_marker("lint"):
        item.add_marker("slow")


def processor_time():
    """Return the processor seconds of this process and its descendants, whether they are running or have ended."""
    own = psutil.Process()
    seconds = 0.0
    for process in (own, *children_of(own, recursive=True)):
        with contextlib.suppress(psutil.Error):
            times = process.cpu_times()
            seconds += times.user + times.system + times.children_user + times.children_system
    return seconds


class Recorder:
    """Measures the tests, and updates the entries of those that pass."""

    def __init__(self):
        self._began = 0.0
        self._reports = {}

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_setup(self):
        self._began = processor_time()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self):
        report = yield
        if report.when == "call":
            report.processor_seconds = processor_time() - self._began
        return report

    def pytest_runtest_logreport(self, report):
        if report.passed:
            self._reports.setdefault(report.nodeid, {})[report.when] = report

    def pytest_sessionfinish(self, session):
        if hasattr(session.config, "workerinput"):
            return
        costs = dict(recorded())
        for test, reports in self._reports.items():
            if call := reports.get("call"):
                costs[test] = Cost(reports["setup"].duration + call.duration, call.processor_seconds)
        save(costs, session.config.rootpath)


def save(costs, root):
    """Write these costs, one per line, except for trivial tests and those that no longer exist."""
    lines = {}
    for test, cost in sorted(costs.items()):
        file, _, name = test.partition("::")
        is_trivial = cost.seconds < MIN_RECORDED and cost.processor_seconds < SLOW
        if not is_trivial and _is_defined(name, root / file):
            line = f"  {json.dumps(name)}: [{cost.seconds:.0f}, {cost.processor_seconds:.2f}]"
            lines.setdefault(file, []).append(line)
    files = [f" {json.dumps(file)}: {{\n" + ",\n".join(tests) + "\n }" for file, tests in lines.items()]
    FILE.write_text("{\n" + ",\n".join(files) + "\n}\n", encoding="utf-8")


def _is_defined(name, file):
    function_or_class = re.match(r"\w+", name)[0]
    return file.is_file() and re.search(rf"\b{function_or_class}\b", file.read_text("utf-8"))
