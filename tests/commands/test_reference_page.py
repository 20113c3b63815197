"""docs/reference/commands.md says what ``--help`` says, on any machine."""

import os
import re
import subprocess

import pytest
from hypothesis import given
from hypothesis import strategies as st
from support.commands.terminal import BARE_PYTHON, ROOT

from labkit.commands import cli
from labkit.commands.reference_page import PAGE, REGENERATE, WIDTH, _markdown, _wrap, render

PROSE = ["the", "worker's", "round-robin", "(default:", "1.5)", "seconds."]
CODE = ["--prefetch", "-n", "loads=api", "kill:worker-1@2", "AMQP_URL", "tasks.csv", '"python worker.py"']


def test_the_committed_page_is_up_to_date():
    assert PAGE.read_text("utf-8") == render(), f"{PAGE.name} is out of date. Run: {REGENERATE}"


def test_the_page_does_not_depend_on_the_terminal_the_folders_or_any_package(tmp_path):
    code = "from labkit.commands.reference_page import render; print(render(), end='')"
    settings = {
        "COLUMNS": "30",
        "FORCE_COLOR": "1",
        "LABKIT_HOME": str(tmp_path),
        "PYTHONIOENCODING": "utf-8",
    }
    command = [BARE_PYTHON, "-S", "-c", code]
    page = subprocess.check_output(command, cwd=ROOT, env=os.environ | settings, encoding="utf-8")
    assert page == render()


@pytest.mark.parametrize("command", cli.COMMANDS)
def test_a_commands_section_names_every_option_in_its_help(command, capsys, monkeypatch):
    monkeypatch.setenv("COLUMNS", "1000")
    monkeypatch.setenv("NO_COLOR", "1")
    with pytest.raises(SystemExit):
        cli._parse([command, "--help"])
    options = re.findall(r"^  (--[\w-]+)", capsys.readouterr().out, re.MULTILINE)
    (section,) = re.findall(rf"^## {command}\n(.*?)^## ", render(), re.MULTILINE | re.DOTALL)
    assert set(options) <= set(re.findall(r"`(--[\w-]+)", section))


@pytest.mark.parametrize("option", ["--course FOLDER", "--no-browser", "--arrival COLUMN"])
def test_a_shared_option_is_explained_once(option):
    assert render().count(f"- `{option}`:") == 1


@given(st.lists(st.sampled_from(PROSE + CODE), min_size=20, max_size=60))
def test_help_text_keeps_its_words_and_has_no_line_break_inside_code(words):
    text = " ".join(words)
    paragraph = _wrap(_markdown(text))
    assert paragraph.replace("`", "").split() == text.split()
    assert re.findall("`([^`]+)`", paragraph) == [word for word in words if word in CODE]
    assert max(map(len, paragraph.splitlines())) <= WIDTH
