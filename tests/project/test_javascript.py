"""ESLint checks every JavaScript file that was added after release 0.8."""

import json
import shutil
import subprocess
from pathlib import Path

import pytest
from support.project.releases import ROOT, git, released
from support.setup.node_packages import install_packages

PACKAGES = ("eslint@10.18.0", "@eslint/js@10.0.1", "globals@17.16.0")  # they need Node.js 20.19 or later
CONFIG = Path(__file__).with_name("eslint") / "eslint.config.mjs"
LAST_UNCHECKED_RELEASE = "b42f82c3"
SUFFIXES = {".js", ".mjs", ".cjs"}


@pytest.fixture(scope="module")
def eslint(installation, tmp_path_factory):
    """A function that runs ESLint, and returns the problems of each file that it checked."""
    folder = tmp_path_factory.mktemp("eslint")
    program = install_packages(folder, *PACKAGES) / "eslint" / "bin" / "eslint.js"
    config = shutil.copy(CONFIG, folder)  # it imports the packages that are next to it

    def run(*arguments, source=None):
        command = ["node", program, "--config", config, "--format=json", "--no-warn-ignored", *arguments]
        answer = subprocess.run(command, cwd=ROOT, input=source, capture_output=True, encoding="utf-8")
        assert answer.returncode in (0, 1), answer.stderr
        reports = json.loads(answer.stdout)
        return {Path(report["filePath"]).relative_to(ROOT): report["messages"] for report in reports}

    return run


@pytest.fixture(scope="module")
def problems(eslint):
    return eslint(*scripts())


def scripts():
    files = (path for folder in ("labkit", "tests", "docs") for path in (ROOT / folder).rglob("*"))
    return {path.relative_to(ROOT) for path in files if path.suffix in SUFFIXES}


def test_eslint_finds_nothing(problems):
    assert problems
    assert [
        f"{file}:{problem['line']}: {problem['message']}" for file in problems for problem in problems[file]
    ] == []


def test_exactly_the_newer_files_are_checked(problems):
    released(LAST_UNCHECKED_RELEASE, "README.md")  # skips the test in a copy without the history
    older_files = git("ls-tree", "-r", "--name-only", LAST_UNCHECKED_RELEASE).splitlines()
    older_endings = {Path(file).parts[-2:] for file in older_files}  # their folders may have moved
    assert problems.keys() == {script for script in scripts() if script.parts[-2:] not in older_endings}


def test_a_mistake_in_a_new_file_is_found(eslint):
    source = "const unused = 1;\ndocument.title = misspelled;\n"
    [mistakes] = eslint("--stdin", "--stdin-filename=labkit/live/front/new.js", source=source).values()
    assert {mistake["line"]: mistake["ruleId"] for mistake in mistakes} == {
        1: "no-unused-vars",
        2: "no-undef",
    }
