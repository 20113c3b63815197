"""The files of a release, taken out of this repository's own history."""

import functools
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[3]
RELEASE = "4a2dfd31"  # 0.10, whose programs have to keep working


def git(*arguments):
    """Return git's output, or None if git is missing or this is no clone with that commit."""
    try:
        said = subprocess.run(["git", "-C", str(ROOT), *arguments], capture_output=True, timeout=30)
    except FileNotFoundError:
        return None
    return None if said.returncode else said.stdout.decode("utf-8")


@functools.cache
def released(commit, path):
    """Return a file of a release. Skip the test in a copy without that history."""
    text = git("show", f"{commit}:{path}")
    if text is None:
        pytest.skip(f"This copy has no history back to {commit}: `git fetch --unshallow` gets it.")
    return text


@functools.cache
def lessons(commit):
    """Return the names of a release's notebooks, or none in a copy without that history."""
    return [Path(line).stem for line in (git("ls-tree", "--name-only", commit, "notebooks/") or "").split()
            if line.endswith(".ipynb")]  # fmt: skip
