"""A pytest plugin for checks that the computer was too busy to decide. Such a test neither passes nor fails.

``phases.py`` repeats it once, on its own. A test that has also failed is a failure, and is never repeated.
"""

import json
from pathlib import Path

import pytest

from labkit.base.machine_load import TOO_BUSY
from support.runner.needs import BROKER, needs_of

UNDECIDED = "undecided"
CELL = "cell "
_checks = []  # of the current test


def note(check):
    """Record that this check was undecided. The test continues, so that its other checks can still fail."""
    _checks.append(check)


def note_cell(cell_id):
    """Record that a check of this notebook cell was undecided."""
    note(CELL + cell_id)


def cells_to_repeat(item):
    """Return the IDs of the cells for which this test is being repeated. In its first attempt, there are none."""
    file = item.config.option.first_attempt
    checks = read(file).get(item.nodeid, []) if file else []
    return {check.removeprefix(CELL) for check in checks if check.startswith(CELL)}


def read(file):
    """Return the undecided checks in a file from ``--save-undecided``, by test ID."""
    return dict(map(json.loads, file.read_text("ascii").splitlines())) if file.exists() else {}


def give_up(check):
    """Record that this check was undecided, and end the test."""
    note(check)
    pytest.skip(TOO_BUSY)


def pytest_addoption(parser):
    parser.addoption("--save-undecided", type=Path, help="add the undecided checks to this file")
    parser.addoption("--first-attempt", type=Path, help="such a file, whose checks this run repeats")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item):
    report = yield
    if report.when == "setup" and report.passed:
        return report
    # Outside a notebook, a lesson's self-checks print their result.
    if report.when == "call" and BROKER in needs_of(item):
        _checks.extend(line for line in report.capstdout.splitlines() if TOO_BUSY in line)
    if _checks and not report.failed:
        report.undecided = list(dict.fromkeys(_checks))
        report.outcome = "skipped"  # for editors and JUnit files, which have no such outcome
        report.longrepr = (str(item.path), item.location[1] + 1, TOO_BUSY)
    _checks.clear()
    return report


def pytest_report_teststatus(report):
    return (UNDECIDED, "?", UNDECIDED.upper()) if hasattr(report, UNDECIDED) else None


def pytest_terminal_summary(terminalreporter, config):
    broken = {report.nodeid for kind in ("failed", "error") for report in terminalreporter.getreports(kind)}
    reports = [report for report in terminalreporter.getreports(UNDECIDED) if report.nodeid not in broken]
    if not reports or hasattr(config, "workerinput"):
        return
    terminalreporter.section(f"{UNDECIDED}, because {TOO_BUSY}", yellow=True)
    for report in reports:
        terminalreporter.line(f"{report.nodeid}: {'; '.join(report.undecided)}")
    if config.option.save_undecided:
        with config.option.save_undecided.open("a", encoding="ascii") as file:
            file.writelines(json.dumps([report.nodeid, report.undecided]) + "\n" for report in reports)
