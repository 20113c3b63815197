"""How the tests are run: undecided checks, recorded durations, groups, and the skips for missing programs."""

import json
import os
import py_compile
import re
import shutil
import subprocess
import sys
from unittest.mock import Mock

import nbformat
import pytest
from support.commands.terminal import ROOT
from support.notebooks import kernels
from support.notebooks.lessons import FOLDER
from support.runner import durations, needs, parallel, phases, reserve, undecided
from support.setup import bytecode

from labkit.base.machine_load import TOO_BUSY, MachineSample
from labkit.setup import bootstrap, python_packages

CONFTEST = """
import pathlib, pytest
pytest.register_assert_rewrite("support")
from support.runner import durations
durations.FILE = pathlib.Path("durations.json")
PLUGINS = ("durations", "parallel", "reserve", "selection", "undecided")
pytest_plugins = [f"support.runner.{name}" for name in PLUGINS]

def pytest_addoption(parser):
    parser.addoption("--storms")

@pytest.fixture
def broker(): pass

@pytest.fixture
def mypy(): pass

@pytest.fixture(autouse=True)
def attempt(request, worker_id):
    with open(f"{request.node.name}.log", "a+") as log:
        log.write(f"{worker_id}\\n")
        log.seek(0)
        return len(log.readlines())
"""
UNDECIDED_TESTS = f"""
import pytest
from support.runner import undecided

@pytest.fixture
def bad_teardown():
    yield
    assert False

def test_passes(): pass
def test_fails_once(attempt): assert attempt > 1
def test_stays_undecided(): undecided.give_up("the race")
def test_prints_it(broker, attempt): print({TOO_BUSY!r} * (attempt == 1))
def test_has_an_error_too(bad_teardown): undecided.note("the race")

def test_fails_too(attempt):
    undecided.note("the race")
    assert attempt > 1

def test_passes_alone(attempt, request):
    if attempt == 1:
        undecided.note_cell("outcome")
    assert undecided.cells_to_repeat(request.node) == (set() if attempt == 1 else {{"outcome"}})

def test_fails_alone(attempt):
    assert attempt == 1
    undecided.note("the race")
"""
STORM_TESTS = """
from support.runner import undecided

def pytest_generate_tests(metafunc):
    metafunc.parametrize("seed", range(int(metafunc.config.option.storms or 1)))

def test_storm(seed, attempt):
    if (seed, attempt) == (2, 1):
        undecided.note("the race")
"""
COSTLY_TESTS = """
import time, pytest

def work():
    end = time.process_time() + {seconds}
    while time.process_time() < end: pass

def test_cheap(): pass
def test_costly(): work()
def test_on_a_broker(broker): pass
"""
WAITING_TEST = """
import pathlib, time

def test_{name}():
    deadline = time.monotonic() + {seconds}
    while time.monotonic() < deadline and not pathlib.Path("test_c.log").exists():
        time.sleep(0.05)
"""
LEAKING_TESTS = """
import threading, pytest
from support.runner.threads import new_threads

@pytest.mark.parametrize("turn", [1, 2])
def test_leaks(turn):
    assert new_threads() == []
    for name in ("worker-1", "producer"):
        threading.Thread(target=threading.Event().wait, name=name, daemon=True).start()
    assert [thread.name for thread in threading.enumerate()].count("worker-1") == turn
    assert new_threads("worker") == ["worker-1"]
"""


@pytest.fixture
def suite(tmp_path, monkeypatch):
    """An empty test suite with our plugins."""
    (tmp_path / "conftest.py").write_text(CONFTEST, encoding="utf-8")
    (tmp_path / "pytest.ini").write_text(
        "[pytest]\naddopts = --disable-plugin-autoload -p xdist\nmarkers = slow"
    )
    (tmp_path / "durations.json").write_text("{}")
    monkeypatch.setenv("PYTHONPATH", os.pathsep.join([str(ROOT), str(ROOT / "tests")]))
    monkeypatch.setattr(phases, "ROOT", tmp_path)
    return tmp_path


def attempts(suite):
    return {log.stem.removeprefix("test_"): len(log.read_text().split()) for log in suite.glob("*.log")}


def test_only_undecided_tests_are_repeated_and_only_once(suite, capfd):
    (suite / "test_sample.py").write_text(UNDECIDED_TESTS, encoding="utf-8")
    assert phases.run_phases({"All": ["-n", "2", "-k", "not fails_alone"]}) == 1
    once = dict.fromkeys(["passes", "fails_once", "fails_too", "has_an_error_too"], 1)
    assert attempts(suite) == once | dict.fromkeys(["stays_undecided", "prints_it", "passes_alone"], 2)
    printed = capfd.readouterr().out
    assert "1 worker [3 items]" in printed and "2 passed, 1 undecided" in printed
    assert re.findall(r"^Still undecided.*::(.*?)\r?$", printed, re.M) == ["test_stays_undecided (the race)"]


@pytest.mark.parametrize(("name", "status"), [("passes_alone", 0), ("fails_alone", 1)])
def test_the_repeat_decides_the_exit_status(suite, name, status):
    (suite / "test_sample.py").write_text(UNDECIDED_TESTS, encoding="utf-8")
    assert phases.run_phases({"": ["-k", name]}) == status
    assert attempts(suite) == {name: 2}


def test_a_case_that_an_option_added_can_be_repeated(suite):
    (suite / "test_sample.py").write_text(STORM_TESTS, encoding="utf-8")
    assert phases.run_phases({"": ["--storms", "3"]}) == 0
    assert attempts(suite) == {"storm[0]": 1, "storm[1]": 1, "storm[2]": 2}


def test_a_cell_that_was_too_busy_is_noted(monkeypatch):
    monkeypatch.setattr(undecided, "note_cell", Mock())
    notebook = nbformat.v4.new_notebook()
    for cell_id, text in {"calm": "As described.", "busy": f"For 1 timing check, {TOO_BUSY}."}.items():
        output = nbformat.v4.new_output("display_data", {"text/plain": text})
        kernels.run(Mock(nb=notebook), nbformat.v4.new_code_cell(id=cell_id, outputs=[output]))
    undecided.note_cell.assert_called_once_with("busy")


def test_only_the_section_of_an_undecided_cell_is_repeated():
    notebook = nbformat.read(FOLDER / "02_lost_messages.ipynb", as_version=4)
    before = [cell.id for cell in notebook.cells if cell.cell_type == "code"]
    after = {cell.id for cell in kernels.sections_with({"kill-outcome"}, notebook)}
    assert {before[0], "kill-run", "kill-outcome", before[-1]} <= after
    assert "deploy-outcome" in set(before) - after


def test_the_unit_run_leaves_out_and_counts_the_tests_that_were_measured_as_slow(suite, capfd):
    (suite / "test_sample.py").write_text(COSTLY_TESTS.format(seconds=durations.SLOW + 0.1), encoding="utf-8")
    outdated = {"test_sample.py": {"test_cheap": [9, 9], "test_deleted": [9, 9]}}
    (suite / "durations.json").write_text(json.dumps(outdated))
    assert phases.run_phases({"": ["--record-durations", "-n1"]}) == 0
    assert "test_deleted" not in (suite / "durations.json").read_text()
    assert phases.run_phases({"": ["--unit", "-n1"]}) == 0
    assert attempts(suite) == {"cheap": 2, "costly": 1, "on_a_broker": 1}
    (line,) = re.findall(r"^Tests left out.*?\.", capfd.readouterr().out, re.M)
    assert re.findall(r"\d+", line) == ["1", "1"]


def test_long_groups_begin_first_and_tests_that_share_a_fixture_stay_together(suite, capfd):
    sharing = "import pytest\n@pytest.fixture(scope='module')\ndef server(): pass\n"
    (suite / "test_x.py").write_text(
        sharing + "def test_a(server, broker): pass\ndef test_b(server, broker): pass"
    )
    (suite / "test_y.py").write_text("def test_c(): pass\ndef test_d(broker): pass\ndef test_e(broker): pass")
    (suite / "test_z.py").write_text("def test_f(mypy): pass")
    costs = {
        "test_x.py": {"test_a": [20, 0], "test_b": [40, 0]},
        "test_y.py": {"test_d": [50, 0], "test_e": [70, 0]},
    }
    (suite / "durations.json").write_text(json.dumps(costs))
    assert phases.run_phases({"": ["-n1", "-v"]}) == 0
    assert "".join(re.findall(r"PASSED \S+::test_(\w)", capfd.readouterr().out)) == "eabdfc"


@pytest.mark.parametrize(("max_demand", "seconds", "processes"), [("inf", 120, 2), (-1, 0.5, 1)])
def test_a_process_in_reserve_joins_only_if_there_is_room(suite, max_demand, seconds, processes):
    for name in "abc":  # the first process holds a and b
        (suite / f"test_{name}.py").write_text(WAITING_TEST.format(name=name, seconds=seconds))
    options = ["-n2", "--reserve-after=1", f"--max-demand={max_demand}", "--demand-interval=0.1"]
    assert phases.run_phases({"": options}) == 0
    assert attempts(suite) == dict.fromkeys("abc", 1)
    assert len({log.read_text() for log in suite.glob("*.log")}) == processes


def test_the_demand_is_estimated_from_all_processes_so_far(monkeypatch):
    counters = [(0, 0), (0, 0), (100, 60), (200, 90)]  # the processors' seconds: all, and idle
    samples = [MachineSample(0, *seconds) for seconds in counters]
    monkeypatch.setattr(reserve, "MachineSample", Mock(take=Mock(side_effect=samples)))
    demand = reserve.Demand()
    estimates = [demand.with_one_more(processes) for processes in (4, 4, 6)]
    assert estimates == pytest.approx([float("inf"), 50, 77])


def test_a_test_sees_its_own_threads_but_not_those_of_earlier_tests(suite):
    (suite / "test_sample.py").write_text(LEAKING_TESTS, encoding="utf-8")
    assert phases.run_phases({"": ["-p", "support.runner.threads"]}) == 0
    assert attempts(suite) == {"leaks[1]": 1, "leaks[2]": 1}


@pytest.mark.parametrize(
    ("is_real_time", "loads", "checks"),
    [
        (False, [100], 0),
        (True, [20], 1),
        (True, [100, 90, 40, 100], 3),
        (True, [100] * 999, parallel.MAX_LOAD_CHECKS),
    ],
)
def test_a_real_time_test_waits_for_spare_capacity_but_not_forever(monkeypatch, is_real_time, loads, checks):
    monkeypatch.setattr(parallel.psutil, "cpu_percent", Mock(side_effect=loads))
    parallel.pytest_runtest_protocol(Mock(get_closest_marker=lambda _: is_real_time))
    assert parallel.psutil.cpu_percent.call_count == checks


@pytest.mark.parametrize(("ci", "outcome"), [("", pytest.skip), ("1", pytest.fail)])
def test_a_missing_program_is_reported_with_the_command_that_installs_it(monkeypatch, ci, outcome):
    monkeypatch.setenv("CI", ci)
    monkeypatch.setattr(needs.shutil, "which", lambda name: name == "brew")
    with pytest.raises(BaseException, match="brew install prometheus") as raised:
        needs.missing(needs.how_to_install("prometheus"))
    assert raised.type is outcome.Exception


def test_the_test_requirements_include_those_of_the_website_and_the_class():
    included = python_packages.requirements_in([bootstrap.SITE_REQUIREMENTS, bootstrap.CLASS_REQUIREMENTS])
    assert set(included) < set(python_packages.requirements_in([bootstrap.TEST_REQUIREMENTS]))


def test_bytecode_is_shared_only_where_it_is_valid(tmp_path):
    ours = tmp_path / "ours"
    theirs = tmp_path / "theirs"
    ours.mkdir()
    for name in ("same", "different", "outdated"):
        (ours / f"{name}.py").write_text("print(1)")
        py_compile.compile(ours / f"{name}.py", invalidation_mode=py_compile.PycInvalidationMode.TIMESTAMP)
    (ours / "outdated.py").write_text("print(33)")
    shutil.copytree(ours, theirs, ignore=shutil.ignore_patterns("__pycache__"))
    (theirs / "different.py").write_text("print(2)")
    os.utime(theirs / "same.py", (10**9, 10**9))
    bytecode.share(ours, theirs)
    command = [sys.executable, "-v", "-c", "import same, different, outdated"]
    done = subprocess.run(command, cwd=theirs, capture_output=True, text=True)
    assert done.stdout.split() == ["1", "2", "33"]
    assert re.findall(r"pyc matches .*theirs.(\w+)\.py", done.stderr) == ["same"]
