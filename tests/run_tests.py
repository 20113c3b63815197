"""What ``python3 -m labkit test`` runs when everything is installed: pytest, and which tests."""

import contextlib
import os
import shutil
import subprocess
import sys
import tempfile
import uuid
from pathlib import Path

import psutil
from support import several_brokers
from support.needs import BROKER, BROWSER
from support.parallel import SHARE_BROKER

from labkit.base import run_command
from labkit.base.progress import say
from labkit.brokers.compose_broker import ComposeBroker
from labkit.commands import arguments
from labkit.commands.test_command import selects_tests
from labkit.errors import LabError, UsageError
from labkit.setup import provide_rabbitmq, system_packages

ROOT = Path(__file__).resolve().parents[1]
FINISHED = (0, 1)  # pytest's exit statuses if it ran all tests, with or without failures
INTERRUPTED = 2  # pytest's exit status after Ctrl-C
CLEANUP_TIMEOUT = 60.0  # seconds that pytest has to clean up after Ctrl-C
MOST_PROCESSES = 6  # at the same time: each has a broker, and often kernels and a browser
OF_KERNELS = (
    "ipykernel.kernelapp, ipykernel.debugger, anywidget, pandas, labkit.setup.fast_jupyter, jupyterlab.labapp"
)
MORE = """
Those were the quick tests. To run more:
  python3 -m labkit test --unit         the linters and the tests that need no broker
  python3 -m labkit test --all          everything (about 50 minutes on two cores)
  python3 -m labkit test tests/ledger   one folder, file or test (accepts any pytest argument)"""


def run(args):
    """Run the tests that the arguments of ``labkit test`` ask for; return the exit status."""
    if args.wine:
        if args.all or args.night or args.brokers:
            raise UsageError(
                "--wine can't be combined with --all, --night or --brokers.", do="Run them separately."
            )
        from wine import command  # its imports would slow down every other run

        return command.run(args.pytest, yes=args.yes)
    wanted = ["--night"] * args.night + args.pytest
    if args.brokers:
        return several_brokers.run(args.brokers, wanted, pytest)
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
        return pytest([*_in_processes(3, parallel), *wanted])
    status = _run_all(wanted, parallel)
    if args.night and not args.pytest and status != INTERRUPTED:
        return several_brokers.run_at_night(pytest) or status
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
        status = pytest([*_in_processes(2), *wanted, *selection], {SHARE_BROKER: "1"})
    if status not in FINISHED:
        return status
    say("Checking restarts on a temporary broker, so that yours keeps its messages…")
    selection = ["-m", "quick and restarts_broker", *files_marked("restarts_broker")]
    return pytest(["--numprocesses=1", *wanted, *selection]) or status


def _run_all(wanted, parallel):
    """Run the tests that keep the processors busy, and then those that depend on real time."""
    wanted = ["--durations=40", *wanted]
    say("Phase 1 of 2: the tests that don't depend on real time")
    status = pytest([*_in_processes(3, parallel), "-m", "not realtime", *wanted])
    if status not in FINISHED:
        return status
    say("Phase 2 of 2: the notebooks and the other tests that depend on real time")
    selection = ["-m", "realtime", *files_marked("realtime")]
    return pytest([*_in_processes(3, parallel), *wanted, *selection]) or status


def _in_processes(per_core, parallel=True):
    """Return pytest's arguments for a parallel run. Most tests wait more than they work, so they share cores."""
    processes = min(int(per_core * (os.cpu_count() or 1)), MOST_PROCESSES)
    return [f"--numprocesses={processes}", "--dist=loadfile"] if parallel else []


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
    run_id = uuid.uuid4().hex[:8]
    command = [sys.executable, "-m", "pytest", f"--testrunuid={run_id}", *wanted]
    child = subprocess.Popen(command, cwd=ROOT, env={**os.environ, **(variables or {})})
    try:
        return child.wait()
    except KeyboardInterrupt:  # pytest gets it from the terminal; a signal to this process alone is passed on
        run_command.end(child, CLEANUP_TIMEOUT)
        return INTERRUPTED  # whatever its status: one that ignores the signal, as under nohup, was killed
    finally:
        _clean_up(run_id)


def _provide(what):
    try:
        return what()
    except LabError as error:
        if os.environ.get("CI"):
            raise
        say(f"{error.what} The tests that need it are skipped.\n  → {error.do}")
    return None


def _clean_up(run_id):
    """End the brokers and programs that killed test processes have left.

    conftest.py gives each test process a LABKIT_HOME of its own, which all that it starts inherits.
    """
    tests = Path(os.environ.get("LABKIT_HOME") or ROOT) / ".labkit" / "tests"
    homes = {str(home) for home in tests.glob(f"{run_id}-*")}
    for process in psutil.process_iter() if homes else ():
        with contextlib.suppress(psutil.Error, OSError):  # it has ended, or is somebody else's
            if process.environ().get("LABKIT_HOME") in homes:
                process.kill()
    for home in map(Path, homes):
        project = f"{os.environ.get('COMPOSE_PROJECT_NAME', 'labkit-test')}-{home.name}"
        for cluster in (False, True):
            compose = ComposeBroker(root=home, cluster=cluster, project=project)
            if compose.in_use():
                compose.delete(on_progress=lambda _: None)
        shutil.rmtree(home, ignore_errors=True)
