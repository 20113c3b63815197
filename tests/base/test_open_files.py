"""The lab works in a Mac's terminal, which allows 256 open files, and says what to do if it can't allow more."""

import subprocess
import sys

import pytest
from support.commands.terminal import ROOT
from support.waiting import PATIENCE

from labkit.base import open_files

resource = pytest.importorskip("resource", reason="Windows has no limit on open files.")
HARD_LIMIT = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
pytestmark = pytest.mark.skipif(0 <= HARD_LIMIT < 2048, reason="This system's hard limit is too low.")

PRINT_LIMIT = "import resource; print(resource.getrlimit(resource.RLIMIT_NOFILE)[0])"
SPAWN = f"""
import os, sys
from labkit.base import processes
processes.spawn([sys.executable, "-c", {PRINT_LIMIT!r}], environment=dict(os.environ), directory=".", output=1)
"""
IN_A_LAB = """
from labkit import Lab, errors, plan, tasks
with Lab("open-files", progress=False) as lab:
    try:
        {}
    except errors.LabError as error:
        print(error.do)
"""
RESULTS = "print([(result.done, bool(result.run.about['in_turn'])) for result in {}])"


def printed(script, hard=2048):
    """Return what a script prints in a process that starts with a soft limit of 256 open files."""
    limit = f"import resource; resource.setrlimit(resource.RLIMIT_NOFILE, (256, {hard}))\n"
    command = [sys.executable, "-c", limit + script]
    return subprocess.check_output(command, cwd=ROOT, text=True, timeout=2 * PATIENCE).strip()


def test_importing_the_lab_leaves_the_limit_alone():
    assert printed(f"from labkit import Lab, clients, compare, plan; {PRINT_LIMIT}") == "256"


def test_a_spawned_process_such_as_the_broker_gets_the_raised_limit():
    assert printed(SPAWN) == "2048"


@pytest.mark.parametrize(
    ("soft", "kernel_limit", "raised"),
    [
        (256, 10_240, [10_240]),
        (256, 6000, [5120]),
        (300, 300, []),
        (65_536, 10**6, []),
        (resource.RLIM_INFINITY, 10**6, []),
    ],
)
def test_the_limit_rises_as_far_as_macos_allows_and_never_falls(soft, kernel_limit, raised, monkeypatch):
    accepted = []

    def setrlimit(_, limits):
        if limits[0] > kernel_limit:
            raise ValueError("current limit exceeds maximum limit")
        accepted.append(limits)

    monkeypatch.setattr(resource, "getrlimit", lambda _: (soft, resource.RLIM_INFINITY))
    monkeypatch.setattr(resource, "setrlimit", setrlimit)
    open_files.raise_file_limit()
    assert accepted == [(limit, resource.RLIM_INFINITY) for limit in raised]


@pytest.mark.parametrize(("hard", "in_turn"), [(2048, False), (256, True)])
def test_64_workers_race_or_else_take_turns(hard, in_turn, broker):
    code = RESULTS.format("lab.compare(['round-robin', 'prefetch'], [2] * 32, 32)")
    assert printed(IN_A_LAB.format(code), hard) == str([(32, in_turn)] * 2)


@pytest.mark.parametrize(("hard", "done"), [(2048, 32), (256, 16)])
def test_a_plan_is_checked_with_as_many_workers_as_can_race(hard, done, broker):
    planned = "plan.plan(tasks.read([{'arrived': 0, 'took_s': 0.2}] * 32), 32, strategies=['round-robin', 'prefetch'])"
    code = RESULTS.format(f"plan.check({planned}, lab, seconds=3).measured")
    assert printed(IN_A_LAB.format(code), hard) == str([(done, False)] * 2)


def test_a_script_can_start_60_workers(broker):
    assert printed(IN_A_LAB.format("print(len(lab.workers(60, lab.queue('tasks'))))")) == "60"


@pytest.mark.parametrize(
    "code",
    [
        "lab.compare(['prefetch'], [2] * 60, 60)",
        "plan.check(plan.plan(tasks.read([{'arrived': 0, 'took_s': 0.2}] * 50), 50), lab, seconds=3)",
    ],
    ids=["compare", "plan"],
)
def test_a_team_that_exceeds_the_hard_limit_gets_advice(code, broker):
    assert "ulimit" in printed(IN_A_LAB.format(code), hard=256)


def test_too_many_workers_for_the_hard_limit_get_advice(broker):
    script = IN_A_LAB.format('lab.workers(60, lab.queue("tasks"), loads=False)')
    assert "ulimit" in printed(script, hard=256)
