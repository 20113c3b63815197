"""A pytest plugin that shares the tests out among several processes (pytest-xdist), starting with the longest."""

import functools
import json
import os
import shutil
import tempfile
from collections import Counter
from pathlib import Path

import psutil
import pytest
from xdist.scheduler import LoadScopeScheduling

from support.runner import reserve
from support.runner.durations import cost_of
from support.runner.needs import BROKER, BROWSER, INSTALLATION, MYPY, needs_of

LONG = 15  # seconds from which it's worth giving a broker test to another process than the rest of its file
# Seconds, for a test that is new or too short to be recorded. mypy is usually recorded with a cache, which CI lacks.
MIN_SECONDS = {BROKER: 2, BROWSER: 3, INSTALLATION: 3, MYPY: 30}
MAX_LOAD = 70  # percent of all processors, at which another real-time test may begin
LOAD_INTERVAL = 0.4  # seconds
MAX_LOAD_CHECKS = 40  # on a computer that stays busy, the test begins anyway
GROUPS_FILE = pytest.StashKey[Path]()  # only the workers know the fixtures, and the scheduler has to be told


def group_of(item):
    """Return the name of the group of tests that run in the same process as this one, in their file's order."""
    file = item.nodeid.partition("::")[0]
    if item.config.option.storms and hasattr(item.module, "STORMS"):
        if "cluster" not in item.fixturenames:
            return item.nodeid
        # With more than one cluster per core, their nodes don't boot in time.
        return f"{file}-{item.callspec.params['seed'] % (os.cpu_count() or 1)}"
    if cost_of(item).seconds >= LONG and BROKER in needs_of(item) and not _shares_a_fixture(item):
        return item.nodeid
    return f"{file} in real time" if item.get_closest_marker("realtime") else file


def _shares_a_fixture(item):
    fixtures = item._fixtureinfo.name2fixturedefs
    shared = {name for name, definitions in fixtures.items() if definitions[-1].scope in ("module", "class")}
    return bool(shared - {"shared_lab"})  # which is cheap, and is reset for every test


def _expected_seconds(item):
    return max([cost_of(item).seconds, *(MIN_SECONDS[need] for need in needs_of(item))])


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config, items):
    if not hasattr(config, "workerinput"):
        return
    groups = {item.nodeid: group_of(item) for item in items}
    seconds = Counter()
    for item in items:
        seconds[groups[item.nodeid]] += _expected_seconds(item)
    # At the end of a run, no process should wait for another one that has just begun a long group.
    items.sort(key=lambda item: (not item.get_closest_marker("realtime"), -seconds[groups[item.nodeid]]))
    if config.workerinput["workerid"] == "gw0":
        Path(config.workerinput["groups_file"]).write_text(json.dumps(groups), encoding="ascii")


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_setupnodes(config):
    folder = Path(tempfile.mkdtemp(prefix="labkit-groups-"))
    config.add_cleanup(lambda: shutil.rmtree(folder))
    config.stash[GROUPS_FILE] = folder / "groups.json"
    config.option.loadscopereorder = False  # xdist would begin with the groups that have the most tests


@pytest.hookimpl(optionalhook=True)
def pytest_configure_node(node):
    node.workerinput["groups_file"] = str(node.config.stash[GROUPS_FILE])


class GroupScheduling(LoadScopeScheduling):
    """Gives each process one group at a time. A process in reserve gets none until there is room for it."""

    _reserve = ()

    @functools.cached_property
    def _groups(self):
        return json.loads(self.config.stash[GROUPS_FILE].read_text("ascii"))

    def schedule(self):
        if self.collection is None:
            nodes = [node for node in self.nodes if reserve.is_reserve(self.config, node.gateway.id)]
            # With fewer groups than processes, xdist might stop all but those in reserve.
            if nodes and len(set(self._groups.values())) >= self.numnodes:
                self._reserve = nodes
                self._demand = reserve.Demand()
                reserve.call_regularly(self.config, self._use_reserve)
        super().schedule()

    def _use_reserve(self):
        waiting = [node for node in self._reserve if node in self.nodes]
        if not (waiting and self.workqueue):
            return
        running = len(self.nodes) - len(waiting)
        if self._demand.with_one_more(running) <= self.config.option.max_demand:
            self._reserve.remove(waiting[0])
            self._reschedule(waiting[0])
            self._reschedule(waiting[0])  # it begins a test only when it knows the next one

    def _assign_work_unit(self, node):
        if node not in self._reserve:
            super()._assign_work_unit(node)

    def _split_scope(self, nodeid):
        return self._groups[nodeid]

    def _reschedule(self, node):
        # A process has to know its next test, but by default it would reserve two while others are idle.
        if not self.workqueue or self._pending_of(self.assigned_work[node]) <= 1:
            super()._reschedule(node)


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_make_scheduler(config, log):
    return GroupScheduling(config, log)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_protocol(item):
    """Hold a real-time test back until the other processes leave it some processor time."""
    if item.get_closest_marker("realtime") and hasattr(item.config, "workerinput"):
        for _ in range(MAX_LOAD_CHECKS):
            if psutil.cpu_percent(LOAD_INTERVAL) <= MAX_LOAD:
                return
