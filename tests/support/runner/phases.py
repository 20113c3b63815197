"""Run pytest in one or more phases that share their brokers, and then repeat the undecided tests once."""

import argparse
import contextlib
import os
import shutil
import subprocess
import sys
import tempfile
import uuid
from pathlib import Path

import psutil

from labkit.base import run_command
from labkit.base.machine_load import TOO_BUSY, MachineSample
from labkit.base.progress import say
from labkit.base.words import plural
from labkit.brokers.compose_broker import ComposeBroker
from labkit.brokers.private_broker import PrivateBroker
from labkit.errors import LabError
from support.runner import undecided
from support.runner.run_settings import KEEP_BROKERS

ROOT = Path(__file__).resolve().parents[3]
# These options of conftest.py decide which cases a test has, or what they do.
CASE_OPTIONS = ("--storms", "--storm-seed", "--pairs-seed", "--leftovers", "--learners")
FINISHED = (0, 1)  # pytest's exit statuses if it ran all tests, with or without failures
INTERRUPTED = 2  # pytest's exit status after Ctrl-C
CLEANUP_TIMEOUT = 60.0  # seconds that pytest has to clean up after Ctrl-C


def run_phases(phases, variables=None):
    """Run pytest for each phase, and return the exit status.

    Args:
        phases: pytest's arguments, by the phase's title. A phase without a title gets no line in the summary.
        variables: Additional environment variables.
    """
    environment = {**os.environ, **(variables or {}), KEEP_BROKERS: "1"}
    summary = []
    with tempfile.TemporaryDirectory() as folder:
        first_attempt = Path(folder, "first")
        second_attempt = Path(folder, "second")
        status = _run(phases, environment, first_attempt, summary)
        if status in FINISHED and (tests := undecided.read(first_attempt)):
            title = f"Repeating {plural(len(tests), 'undecided test')}, with no other test running"
            repeat = [*_options_for_repeat(phases), f"--first-attempt={first_attempt}", *tests]
            status = _run({title: repeat}, environment, second_attempt, summary) or status
        remaining = [
            f"Still undecided, because {TOO_BUSY}: {test} ({'; '.join(checks)})"
            for test, checks in undecided.read(second_attempt).items()
        ]
    if summary and status in FINISHED:
        say("\n".join(["", *summary, *(remaining or ["No check is undecided."])]))
    return status


def _options_for_repeat(phases):
    """Return the options with which a test runs as it did in these phases, and on the same kind of broker."""
    parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
    parser.add_argument("--night", action="store_true")
    parser.add_argument("--pairs", dest="cases", action="append_const", const="--pairs", default=[])
    parser.add_argument("-n", "--numprocesses", default="0")
    for option in CASE_OPTIONS:
        parser.add_argument(option, dest="cases", action="append", default=[], type=f"{option}={{}}".format)
    given, _ = parser.parse_known_args([argument for arguments in phases.values() for argument in arguments])
    return ["--night"] * given.night + ["--numprocesses=1"] * (given.numprocesses != "0") + given.cases


def _run(phases, environment, undecided_file, summary):
    """Run the phases on one set of brokers, add them to the summary, and return the exit status."""
    run_id = uuid.uuid4().hex[:8]
    options = [f"--testrunuid={run_id}", f"--save-undecided={undecided_file}"]
    status = 0
    try:
        for title, arguments in phases.items():
            if title:
                say(title)
            start = MachineSample.take()
            result = _pytest([*options, *arguments], environment)
            if title:
                summary.append(f"{title}\n  {'FAILED' if result else 'No failures'} {_effort_since(start)}")
            status = result or status
            if status not in FINISHED:
                break
    finally:
        _clean_up(run_id)
    return status


def _effort_since(start):
    end = MachineSample.take()
    effort = f"in {(end.clock - start.clock) / 60:.1f} minutes"
    if capacity := end.processors - start.processors:
        effort += f", with the processors {(end.idle - start.idle) / capacity:.0%} idle"
    return effort


def _pytest(arguments, environment):
    child = subprocess.Popen([sys.executable, "-m", "pytest", *arguments], cwd=ROOT, env=environment)
    try:
        return child.wait()
    except KeyboardInterrupt:  # pytest gets it from the terminal; a signal to this process alone is passed on
        run_command.end(child, CLEANUP_TIMEOUT)
        return INTERRUPTED  # whatever its status: one that ignores the signal, as under nohup, was killed


def _clean_up(run_id):
    """End the brokers and programs that the test processes have left.

    conftest.py gives each test process a LABKIT_HOME of its own, which all that it starts inherits.
    """
    tests = Path(os.environ.get("LABKIT_HOME") or ROOT) / ".labkit" / "tests"
    homes = {str(home) for home in tests.glob(f"{run_id}-*")}
    for process in psutil.process_iter() if homes else ():
        with contextlib.suppress(psutil.Error, OSError):  # it has ended, or is somebody else's
            if process.environ().get("LABKIT_HOME") in homes:
                process.kill()
    for home in map(Path, homes):
        with contextlib.suppress(LabError):  # a node can also have a link outside its home
            PrivateBroker(root=home).delete(on_progress=lambda _: None)
        project = f"{os.environ.get('COMPOSE_PROJECT_NAME', 'labkit-test')}-{home.name}"
        for cluster in (False, True):
            compose = ComposeBroker(root=home, cluster=cluster, project=project)
            if compose.in_use():
                compose.delete(on_progress=lambda _: None)
        shutil.rmtree(home, ignore_errors=True)
