"""The commands that the lab prints work when they are pasted into the user's shell."""

import json
import pickle
import shutil
import subprocess
import sys

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from support.runner.needs import needs_program

from labkit.base import typed_commands
from labkit.base.typed_commands import as_typed, join_command, lab_command
from labkit.commands.help_text import Parser
from labkit.errors import LabError

pytestmark = pytest.mark.quick

ADVICE = "Run `LABKIT_AMQP_PORT=5700 python3 -m labkit broker restart`."
needs_scripts = pytest.mark.skipif(sys.platform == "win32", reason="shell scripts stand in for the Pythons")


@pytest.fixture
def checkout(tmp_path, monkeypatch):
    """Pretend that the lab runs from the .venv of a checkout, at its top, with an empty PATH folder."""
    for folder in ("lab/.venv", "lab/mine", "base", "other", "bin"):
        (tmp_path / folder).mkdir(parents=True)
    monkeypatch.setattr(typed_commands, "ROOT", tmp_path / "lab")
    monkeypatch.setattr(typed_commands, "INSTALLED", False)
    monkeypatch.setattr(sys, "prefix", str(tmp_path / "lab/.venv"))
    monkeypatch.setattr(sys, "base_prefix", str(tmp_path / "base"))
    monkeypatch.setattr(sys, "executable", "/my lab/.venv/python")
    monkeypatch.setattr(sys, "_base_executable", "/base/python")
    monkeypatch.setattr(sys, "version_info", (3, 12, 0))
    monkeypatch.setenv("PATH", str(tmp_path / "bin"))
    monkeypatch.delenv("LABKIT_SHELL_PATH", raising=False)
    monkeypatch.chdir(tmp_path / "lab")
    return tmp_path


def put_on_path(checkout, programs):
    """Create programs that report a folder as their prefix; None is one that fails, like the Store's placeholder."""
    for name, prefix in programs.items():
        script = checkout / "bin" / name
        script.write_text(f"#!/bin/sh\nprintf %s '{checkout / prefix}'" if prefix else "#!/bin/sh\nexit 49")
        script.chmod(0o755)


@needs_scripts
@pytest.mark.parametrize(
    ("platform", "folder", "programs", "python"),
    [
        pytest.param("linux", ".", {"python3": "base", "python": "base"}, "python3", id="Linux"),
        pytest.param(
            "darwin", ".", {"python3": "other", "python3.12": "base"}, "python3.12", id="Apple's 3.9"
        ),
        pytest.param("linux", ".", {"python3": "other"}, "/base/python", id="not on the PATH"),
        pytest.param("linux", "mine", {"python3": "base"}, "'/my lab/.venv/python'", id="in another folder"),
        pytest.param("win32", ".", {"py.exe": "base", "python.exe": None}, "py", id="python.org"),
        pytest.param("win32", ".", {"python.exe": "base", "python3.exe": "base"}, "python", id="Store"),
        pytest.param("win32", ".", {"py.exe": "other", "python.exe": "base"}, "python", id="conda"),
        pytest.param(
            "win32", "mine", {"py.exe": "base", "python.exe": "lab/.venv"}, "python", id="JupyterLab"
        ),
        pytest.param(
            "win32", "mine", {"python.exe": None}, "& '/my lab/.venv/python'", id="placeholder only"
        ),
    ],
)
def test_the_command_names_a_python_that_starts_this_lab(
    checkout, monkeypatch, platform, folder, programs, python
):
    put_on_path(checkout, programs)
    monkeypatch.setattr(sys, "platform", platform)
    monkeypatch.chdir(folder)
    assert lab_command() == f"{python} -m labkit"


@needs_scripts
def test_an_installed_lab_uses_its_short_name_only_if_that_is_on_the_path(checkout, monkeypatch):
    monkeypatch.setattr(typed_commands, "INSTALLED", True)
    monkeypatch.chdir(checkout)
    put_on_path(checkout, {"python3": "lab/.venv"})
    assert lab_command() == "python3 -m labkit"
    put_on_path(checkout, {"labkit": None})
    assert lab_command() == "labkit"


@needs_scripts
def test_under_uvx_the_command_names_the_source_without_its_token(checkout, monkeypatch):
    put_on_path(checkout, {"labkit": None})  # uvx adds it to the PATH, but only for this process
    origin = {"url": "https://ada:token@git.example/lab", "vcs_info": {"requested_revision": "v1"}}
    (checkout / "lab/labkit-1.dist-info").mkdir()
    (checkout / "lab/labkit-1.dist-info/direct_url.json").write_text(json.dumps(origin))
    monkeypatch.setattr(typed_commands, "INSTALLED", True)
    monkeypatch.setattr(sys, "prefix", str(checkout / "cache/archive-v0/abc"))
    monkeypatch.setenv("UV", "/bin/uv")
    assert lab_command() == "uvx --from git+https://git.example/lab@v1 labkit"
    monkeypatch.setenv("LABKIT_SHELL_PATH", str(checkout / "bin"))
    assert lab_command() == "labkit"


@needs_scripts
def test_an_error_gives_powershell_advice_wherever_it_is_shown(checkout, monkeypatch):
    put_on_path(checkout, {"py.exe": "base"})
    error = pickle.loads(pickle.dumps(LabError("The port is taken.", do=ADVICE)))
    monkeypatch.setattr(sys, "platform", "win32")
    expected = "Run `$env:LABKIT_AMQP_PORT = '5700'; py -m labkit broker restart`."
    assert error.do == expected
    assert expected in str(error)
    assert expected in error._render_traceback_()[-1]


@needs_scripts
def test_translating_twice_changes_nothing_more(checkout, monkeypatch):
    monkeypatch.setattr(sys, "_base_executable", "/base/python3")
    expected = "Run `LABKIT_AMQP_PORT=5700 /base/python3 -m labkit broker restart`."
    assert as_typed(as_typed(ADVICE)) == expected


@needs_scripts
def test_help_shows_the_command_in_its_usage_and_its_examples(checkout, monkeypatch):
    monkeypatch.setattr(sys, "_base_executable", "/100%/python")
    parser = Parser(prog="labkit").add_subparsers().add_parser("test", description="labkit test --all")
    assert parser.format_usage().startswith("usage: /100%/python -m labkit test [-h]")
    parser.usage = "labkit test [paths]"
    assert (
        "usage: /100%/python -m labkit test [paths]\n\n/100%/python -m labkit test --all"
        in parser.format_help()
    )


def test_the_printed_command_really_starts_the_lab():
    shell = (
        [shutil.which("powershell"), "-NoProfile", "-Command"] if sys.platform == "win32" else ["sh", "-c"]
    )
    if not shell[0]:
        pytest.skip("needs PowerShell")
    answer = subprocess.run([*shell, f"{lab_command()} --version"], capture_output=True, text=True)
    assert answer.stdout.startswith("labkit "), answer.stderr


@pytest.mark.parametrize(
    ("words", "line"),
    [
        ([r"C:\Python\python.exe", "-m", "pip"], r"C:\Python\python.exe -m pip"),
        ([r"C:\Users\Ada O'Neil\python.exe", "-V"], r"& 'C:\Users\Ada O''Neil\python.exe' -V"),
        (["pip", r"--requirement=C:\my lab\r.txt"], r"pip '--requirement=C:\my lab\r.txt'"),
        (["echo", "$HOME", "@all", "a;b", "-o.x"], "echo '$HOME' '@all' 'a;b' '-o.x'"),
    ],
)
def test_commands_are_quoted_for_powershell_on_windows(monkeypatch, words, line):
    monkeypatch.setattr(sys, "platform", "win32")
    assert join_command(words) == line


@pytest.mark.night
@needs_program("pwsh")
@settings(max_examples=5, derandomize=True, deadline=None)
@given(
    st.lists(
        st.text("ab1 -.:=+\\/'\"`$@#;,&|<>(){}%\u2018\u2019\u201cé", min_size=1), min_size=100, max_size=100
    )
)
def test_powershell_passes_on_each_word_unchanged(words):
    code = "import json, sys; print(json.dumps(sys.argv[1:]))"
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(sys, "platform", "win32")
        line = join_command([sys.executable, "-c", code, *words])
    answer = subprocess.run(["pwsh", "-NoProfile", "-Command", line], capture_output=True, text=True)
    assert json.loads(answer.stdout) == words, answer.stderr
