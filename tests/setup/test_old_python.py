"""A Python that is too old prints the command that starts the lab, and still runs the code that's meant for it."""

import ast
import subprocess
import sys

import pytest
from support.commands.terminal import ROOT

from labkit.setup import old_python

pytestmark = pytest.mark.quick

needs_scripts = pytest.mark.skipif(sys.platform == "win32", reason="shell scripts stand in for the Pythons")
# What Python 2.7 can't parse, beyond what `feature_version` rejects.
NEWER_SYNTAX = (ast.JoinedStr, ast.AnnAssign, ast.Starred, ast.Nonlocal, ast.YieldFrom)
IN_THE_USERS_PYTHON = (
    "notebooks/production",
    "labkit/programs/probe",
    "labkit/programs/signal_relay",
    "labkit/tools/judge/failing_work",
    "labkit/tools/judge/worker_side",
)


def install(folder, name, status=0):
    """Create a program that exits with this status. An inactive pyenv shim exits with 127."""
    (folder / name).write_text(f"#!/bin/sh\nexit {status}")
    (folder / name).chmod(0o755)


@pytest.mark.parametrize("name", ["__init__.py", "setup/__init__.py", "setup/old_python.py"])
def test_the_files_up_to_the_version_check_use_only_old_syntax(name):
    tree = ast.parse((ROOT / "labkit" / name).read_text(encoding="ascii"), feature_version=(3, 4))
    for node in ast.walk(tree):
        assert not isinstance(node, NEWER_SYNTAX), f"line {node.lineno}"
        assert not getattr(node, "annotation", None), f"line {node.lineno}"
        assert not getattr(node, "returns", None), f"line {node.lineno}"
        assert not getattr(node, "kwonlyargs", None)


@pytest.mark.parametrize("folder", IN_THE_USERS_PYTHON)
def test_the_code_that_runs_in_a_users_own_python_is_written_for_3_10(folder):
    files = list((ROOT / folder).rglob("*.py"))
    assert files
    for file in files:
        tree = ast.parse(file.read_bytes(), str(file), feature_version=(3, 10))
        imported = {
            node.module for node in ast.walk(tree) if isinstance(node, ast.ImportFrom) and node.module
        }
        imported |= {node.name for node in ast.walk(tree) if isinstance(node, ast.alias)}
        assert "labkit" not in {name.partition(".")[0] for name in imported}, file


def test_nothing_else_is_imported_before_the_version_check():
    code = """import sys
sys.version_info = (3, 14, 6)
try:
    import labkit
except SystemExit as end:
    print(end.code.splitlines()[0], sorted(name for name in sys.modules if name.startswith("labkit.")))
"""
    answer = subprocess.run([sys.executable, "-c", code], cwd=ROOT, capture_output=True, text=True)
    expected = "labkit needs Python 3.15 or later, but this is Python 3.14."
    expected += " ['labkit.setup', 'labkit.setup.old_python']\n"
    assert answer.stdout == expected, answer.stderr


def test_a_kernel_gets_an_error_instead_of_exiting():
    code = "import sys; sys.version_info = (3, 14); sys.modules['ipykernel'] = sys; import labkit"
    answer = subprocess.run([sys.executable, "-c", code], cwd=ROOT, capture_output=True, text=True)
    assert "ImportError: labkit needs Python 3.15" in answer.stderr


@needs_scripts
@pytest.mark.parametrize(
    ("platform", "programs", "command"),
    [
        ("linux", {"python3.15": 0, "uvx": 0}, "python3.15 -m labkit"),
        ("linux", {"python3.15": 127, "uvx": 0}, "uvx python@3.15 -m labkit"),
        ("darwin", {"python3.14": 0}, f"{old_python.INSTALL_UV} && ~/.local/bin/uvx python@3.15 -m labkit"),
        ("win32", {"py.exe": 0}, "py -3.15 -m labkit"),
        ("win32", {"py.exe": 103, "uvx.exe": 0}, "uvx python@3.15 -m labkit"),
        ("win32", {"py.exe": 103}, "winget install Python.Python.3.15"),
    ],
)
def test_the_message_has_one_command_that_fits_what_is_installed(
    tmp_path, monkeypatch, platform, programs, command
):
    for name, status in programs.items():
        install(tmp_path, name, status)
    monkeypatch.setenv("PATH", f"/no/such/folder:{tmp_path}")
    monkeypatch.setattr(sys, "platform", platform)
    assert old_python.advice().splitlines()[2:] == ["", f"    {command}"]


@needs_scripts
def test_a_python_in_the_current_folder_is_not_run(tmp_path, monkeypatch):
    install(tmp_path, "python3.15")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", ".:")
    assert old_python.INSTALL_UV in old_python.advice()


def test_a_python_is_supported_from_the_minimum_version_on(monkeypatch):
    assert old_python.is_supported([sys.executable])
    monkeypatch.setattr(old_python, "MIN_VERSION", (3, sys.version_info.minor + 1))
    assert not old_python.is_supported([sys.executable])
