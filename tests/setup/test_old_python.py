"""A Python that is too old says which newer one to use, or where to get one."""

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


def install(folder, name, version):
    """Create a program that reports a Python version; None is one that fails, like an inactive pyenv shim."""
    folder.mkdir(exist_ok=True)
    (folder / name).write_text(f"#!/bin/sh\necho Python {version}" if version else "#!/bin/sh\nexit 127")
    (folder / name).chmod(0o755)


@pytest.mark.parametrize("name", ["__init__.py", "setup/__init__.py", "setup/old_python.py"])
def test_the_files_up_to_the_version_check_use_only_old_syntax(name):
    tree = ast.parse((ROOT / "labkit" / name).read_text(encoding="ascii"), feature_version=(3, 4))
    for node in ast.walk(tree):
        assert not isinstance(node, NEWER_SYNTAX), f"line {node.lineno}"
        assert not getattr(node, "annotation", None), f"line {node.lineno}"
        assert not getattr(node, "returns", None), f"line {node.lineno}"
        assert not getattr(node, "kwonlyargs", None)


def test_nothing_else_is_imported_before_the_version_check():
    code = """import sys
sys.version_info = (3, 9, 6)
try:
    import labkit
except SystemExit as end:
    print(end.code.splitlines()[0], sorted(name for name in sys.modules if name.startswith("labkit.")))
"""
    answer = subprocess.run([sys.executable, "-c", code], cwd=ROOT, capture_output=True, text=True)
    expected = "labkit needs Python 3.10 or later, but this is Python 3.9."
    expected += " ['labkit.setup', 'labkit.setup.old_python']\n"
    assert answer.stdout == expected, answer.stderr


@needs_scripts
def test_the_newest_working_python_on_the_path_is_named(tmp_path, monkeypatch):
    for name, version in {"python3": "3.9.6", "python3.10": "3.10.1", "python3.12": "3.12.4"}.items():
        install(tmp_path, name, version)
    install(tmp_path, "python3.14", None)
    install(tmp_path, "python3.15-config", "3.15.0")
    monkeypatch.setenv("PATH", f"/no/such/folder:{tmp_path}")
    assert "You also have Python 3.12. Use that instead:\n\n    python3.12 -m labkit" in old_python.advice()


@needs_scripts
@pytest.mark.parametrize(
    ("platform", "name", "command"),
    [("darwin", "python3", "'{}/python3'"), ("win32", "python.exe", "& '{}/python.exe'")],
)
def test_a_python_behind_an_older_one_of_the_same_name_gets_its_full_path(
    tmp_path, monkeypatch, platform, name, command
):
    install(tmp_path / "old", name, "3.9.6")
    install(tmp_path / "my python", name, "3.13.0")
    monkeypatch.setenv("PATH", f"{tmp_path / 'old'}:{tmp_path / 'my python'}")
    monkeypatch.setattr(sys, "platform", platform)
    assert f"    {command.format(tmp_path / 'my python')} -m labkit" in old_python.advice()


@needs_scripts
def test_the_windows_launcher_is_asked_for_its_newest_python(tmp_path, monkeypatch):
    install(tmp_path, "py.exe", "3.13.0")
    monkeypatch.setenv("PATH", str(tmp_path))
    assert "    py -3 -m labkit" in old_python.advice()


@pytest.mark.parametrize(
    ("platform", "program", "source"),
    [
        ("win32", "cmd.exe", "python.org/downloads/windows"),
        ("darwin", "zsh", "python.org/downloads/macos"),
        ("linux", "dnf", "sudo dnf install python3.12"),
        ("linux", "apt-get", "uv python install"),
    ],
)
def test_without_a_newer_python_the_message_says_where_to_get_one(
    tmp_path, monkeypatch, platform, program, source
):
    (tmp_path / program).touch()
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(sys, "platform", platform)
    assert source in old_python.advice()
