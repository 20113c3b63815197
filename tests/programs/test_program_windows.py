"""The parts of running programs on Windows that can be tested anywhere. test_program.py has the rest."""

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from support.waiting import PATIENCE

from labkit.base.paths import ROOT
from labkit.errors import UsageError
from labkit.programs import program_lookup
from labkit.programs.program_lookup import command_line
from labkit.programs.program_windows import posix_status

pytestmark = pytest.mark.quick


@pytest.fixture
def install(tmp_path, monkeypatch):
    """A function that creates files and puts only their folders on the PATH, with Windows' rules for commands."""
    monkeypatch.setattr(program_lookup, "WINDOWS", True)
    monkeypatch.chdir(tmp_path)

    def install(*names):
        files = [tmp_path / name for name in names]
        for file in files:
            file.parent.mkdir(exist_ok=True)
            file.touch()
        monkeypatch.setenv("PATH", os.pathsep.join(str(file.parent) for file in files))
        return [str(file) for file in files]

    return install


def test_a_batch_file_is_found_next_to_the_shell_script_of_the_same_name(install):
    _, batch_file = install("node js/npm", "node js/npm.cmd")
    assert command_line(["npm", "start"], []) == [batch_file, "start"]


def test_an_executable_can_be_named_without_its_extension(install):
    (worker,) = install("bin/worker.exe")
    assert command_line("./bin/worker", []) == [worker]
    assert command_line(["./bin/worker", "-v"], []) == [worker, "-v"]


def test_a_file_that_windows_cannot_start_is_refused(install):
    (script,) = install("bin/worker.sh")
    with pytest.raises(UsageError, match="can't be run"):
        command_line(script, [])


@pytest.mark.parametrize("word", ["python", "python3"])
def test_python_is_the_one_from_the_active_virtual_environment(install, word):
    python, _ = install("Scripts/python.exe", "WindowsApps/python3.exe")
    assert command_line([word], []) == [python]


@pytest.mark.parametrize("files", [["WindowsApps/python.exe", "WindowsApps/python3.exe"], ["bin/py.exe"]])
def test_python_is_the_labs_own_if_the_path_has_no_real_one(install, files):
    install(*files)
    assert command_line(["python3"], []) == [sys.executable]


def test_a_script_runs_with_a_console_even_if_the_kernel_has_none(install, monkeypatch):
    windowless, python, script = install("Scripts/pythonw.exe", "Scripts/python.exe", "worker.py")
    monkeypatch.setattr(sys, "executable", windowless)
    assert command_line(Path(script), []) == [python, script]


@pytest.mark.parametrize(
    ("windows", "linux"),
    [
        (0, 0),
        (3, 3),
        (2**32 - 1, 255),
        (2**32 - 9, -9),
        (2**32 - 15, -15),
        (0xC000013A, -2),
        (0xC0000005, -11),
    ],
    ids=["success", "error", "exit(-1)", "kill", "stop", "Ctrl-C", "segmentation fault"],
)
def test_exit_statuses_are_the_ones_that_linux_reports(windows, linux):
    assert posix_status(windows) == linux


RELAYED = """
import signal, sys, threading, time
from labkit.programs.signal_relay.sitecustomize import raise_sigterm
signal.signal(signal.SIGTERM, {handler})
try:
    relay = threading.Thread(target=raise_sigterm)
    relay.start()
    relay.join()
    while callable(signal.getsignal(signal.SIGTERM)):
        time.sleep(0.01)
finally:
    print("cleaned up")
"""


@pytest.mark.parametrize(
    ("handler", "status", "output"),
    [
        ("lambda *_: sys.exit(7)", 7, "cleaned up"),
        ("signal.SIG_IGN", 0, "cleaned up"),
        ("signal.SIG_DFL", -signal.SIGTERM, ""),
    ],
    ids=["handled", "ignored", "default"],
)
def test_a_relayed_sigterm_has_the_effect_of_a_real_one(handler, status, output):
    command = [sys.executable, "-u", "-c", RELAYED.format(handler=handler)]
    result = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=PATIENCE)
    assert (result.returncode % 256, result.stdout.strip()) == (status % 256, output)
