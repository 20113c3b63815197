"""Style, and which part imports which. Types are in test_types.py."""

import subprocess
import sys

import pytest
from support.commands.terminal import ROOT

CHECKS = {
    "ruff check": ["-m", "ruff", "check", "."],
    "ruff format": ["-m", "ruff", "format", "--check", "."],
    "import-linter": ["-c", "from importlinter.cli import lint_imports_command as run; run()"],
}


@pytest.mark.lint
@pytest.mark.parametrize("name", CHECKS)
def test_a_check_of_the_code_finds_nothing(name):
    done = subprocess.run([sys.executable, *CHECKS[name]], cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
