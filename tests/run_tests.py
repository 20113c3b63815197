"""What ``python3 -m labkit test`` runs when everything is installed: pytest, and which tests."""

import os
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

from support.runner import several_brokers
from support.runner.needs import BROKER, BROWSER
from support.runner.phases import FINISHED, INTERRUPTED, run_phases
from support.runner.run_settings import SHARE_BROKER

from labkit.base.progress import say
from labkit.commands.checks.test_command import selects_tests
from labkit.commands.shared import arguments
from labkit.errors import LabError
from labkit.setup import provide_rabbitmq, system_packages

ROOT = Path(__file__).resolve().parents[1]
PROCESSES_PER_CORE = 2
MOST_PROCESSES = 6  # to begin with: each has a broker, and often kernels and a browser
OF_KERNELS = (
    "ipykernel.kernelapp, ipykernel.debugger, anywidget, pandas, labkit.setup.fast_jupyter, jupyterlab.labapp"
)
MORE = """
Those were the quick tests. To run more:
  python3 -m labkit test --unit         the linters and the fast tests that need no broker
  python3 -m labkit test --all          everything (about 50 minutes on two cores)
  python3 -m labkit test tests/ledger   one folder, file or test (accepts any pytest argument)"""


class Reserve(NamedTuple):
    """Additional processes, which join while the tests would need at most this percentage of the processors."""

    processes: int
    max_demand: int


REAL_TIME = Reserve(processes=3, max_demand=80)
OTHERS = Reserve(processes=1, max_demand=120)  # with less than 100%, the processors would often be idle


def run(args):
    """Run the tests that the arguments of ``labkit test`` ask for; return the exit status."""
    wanted = ["--night"] * args.night + args.pytest
    if args.brokers:
        return several_brokers.run(args.brokers, wanted, pytest, args.yes)
    if args.pytest == ["--version"]:  # the packages are installed by now, and no test will run
        return pytest(wanted)
    if args.unit:
        compile_once()
        return pytest(["--unit", "-q", f"--numprocesses={_unit_processes()}", *wanted])
    chosen = selects_tests(args.pytest)
    broker = _provide_programs(args, wanted if chosen else None)
    if chosen and not args.all:
        return pytest(wanted)
    parallel = broker is None or broker.kind != "remote"
    if not (args.all or args.night):
        status = _run_quick(wanted, parallel and broker is not None)
        say(MORE)
        return status
    if parallel:
        compile_once()
    if chosen:
        return pytest([*_in_processes(parallel), *wanted])
    status = _run_all(wanted, parallel)
    if args.night and not args.pytest and status != INTERRUPTED:
        return several_brokers.run_at_night(pytest, args.yes) or status
    return status


def _provide_programs(args, selection):
    """Install what the tests need, or only those in a ``selection``. Return the broker; None if there is none."""
    has_browser = system_packages.browser() is not None
    if selection is None:
        needs = {BROKER, BROWSER} if args.all or args.night else {BROKER}
    elif has_browser and not provide_rabbitmq.is_needed(None):
        needs = {BROKER}  # there is nothing to install, so it isn't worth collecting the tests twice
    else:
        needs = _needs_of(selection)
    if BROWSER in needs and not has_browser:
        _provide(lambda: system_packages.install_browser(yes=args.yes))
    if BROKER not in needs:
        return None
    _provide(lambda: arguments.install_rabbitmq(args.yes, for_new_nodes=True))
    return _provide(lambda: arguments.find_broker(yes=args.yes))


def _needs_of(selection):
    """Return what the tests that these arguments select need. If they can't be collected, the real run says why."""
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder, "needs")
        file.touch()
        command = [sys.executable, "-m", "pytest", *selection, "--collect-only", f"--save-needs={file}"]
        subprocess.run(command, cwd=ROOT, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        return set(file.read_text(encoding="ascii").split())


def _unit_processes():
    """Return one process per core, and one more to fill the time in which a test waits."""
    return (os.cpu_count() or 1) + 1


def _run_quick(wanted, parallel):
    """Run the quick tests on the user's broker, and those that restart a broker on a temporary one."""
    quick = files_marked("quick")
    if not parallel:
        return pytest(["-m", "quick", *wanted, *quick])
    wanted = ["-q", *wanted]
    say("Checking the lessons on your broker…")
    with arguments.broker_meanwhile():
        selection = ["-m", "quick and not restarts_broker", *quick]
        status = pytest([*_in_processes(), *wanted, *selection], {SHARE_BROKER: "1"})
    if status not in FINISHED:
        return status
    say("Checking restarts on a temporary broker, so that yours keeps its messages…")
    selection = ["-m", "quick and restarts_broker", *files_marked("restarts_broker")]
    return pytest(["--numprocesses=1", *wanted, *selection]) or status


def _run_all(wanted, parallel):
    """Run the tests that depend on real time, with processor time to spare, and then all the others."""
    wanted = ["--durations=25", *wanted]
    real_time = [*_in_processes(parallel, REAL_TIME), *wanted, "-m", "realtime", *files_marked("realtime")]
    others = [*_in_processes(parallel, OTHERS), *wanted, "-m", "not realtime"]
    return run_phases(
        {
            "Phase 1 of 2: the notebooks and the other tests that depend on real time": real_time,
            "Phase 2 of 2: all other tests": others,
        }
    )


def _in_processes(parallel=True, reserve=None):
    """Return pytest's arguments for a parallel run. Many tests spend time waiting, so they share cores."""
    processes = min(PROCESSES_PER_CORE * (os.cpu_count() or 1), MOST_PROCESSES)
    if not parallel:
        return []
    if reserve is None:
        return [f"--numprocesses={processes}"]
    return [
        f"--numprocesses={processes + reserve.processes}",
        f"--reserve-after={processes}",
        f"--max-demand={reserve.max_demand}",
    ]


def files_marked(marker):
    """Return the test files that use a marker, so that pytest doesn't have to import all the others."""
    files = sorted((ROOT / "tests").rglob("test_*.py"))
    marked = [file for file in files if f"pytest.mark.{marker}" in file.read_text(encoding="utf-8")]
    return [file.relative_to(ROOT).as_posix() for file in marked]


def compile_once():
    """In a fresh clone, import what the tests need: otherwise each of their processes compiles it at the same time."""
    if not (ROOT / "tests" / "tasks" / "__pycache__").exists():
        say("Compiling the tests and their packages (first time only)…")
        parts = (["-m", "pytest", "--collect-only"], ["-c", f"import {OF_KERNELS}"])
        quietly = {"cwd": ROOT, "stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
        for child in [subprocess.Popen([sys.executable, *part], **quietly) for part in parts]:
            child.wait()


def pytest(wanted, variables=None):
    """Run pytest with these arguments and additional environment variables, and return its exit status."""
    return run_phases({"": wanted}, variables)


def _provide(what):
    try:
        return what()
    except LabError as error:
        if os.environ.get("CI"):
            raise
        say(f"{error.what} The tests that need it are skipped.\n  → {error.do}")
    return None
