"""The notebooks of the released versions, taken out of this repository's own history, and a way to run them."""

import contextlib
import functools
import hashlib
import io
import json
import linecache
import subprocess
import tarfile
import traceback
from pathlib import Path

import pytest

from labkit.lesson.kept_programs import keep

ROOT = Path(__file__).parents[3]
RELEASE = "4a2dfd31"  # 0.10, whose programs have to keep working
WRITES, KEEPS = "%%writefile ", "%%keep "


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


def extract_package(commit, folder):
    """Write a release's package into the folder. Skip the test in a copy without that history."""
    released(commit, "README.md")
    archive = subprocess.run(
        ["git", "-C", ROOT, "archive", commit, "labkit"], capture_output=True, check=True
    )
    with tarfile.open(fileobj=io.BytesIO(archive.stdout)) as package:
        package.extractall(folder, filter="data")


def read_once(cache, commit, folder, reader, read):
    """Return ``read(folder)`` for a release's package, from pytest's cache unless the ``reader``'s code has changed."""
    key = f"labkit/{commit}-{hashlib.sha256(reader.encode()).hexdigest()[:16]}"
    if (result := cache.get(key, None)) is None:
        extract_package(commit, folder)
        cache.set(key, result := read(folder))
    return result


@functools.cache
def lessons(commit):
    """Return the names of a release's notebooks, or none in a copy without that history."""
    return [Path(line).stem for line in (git("ls-tree", "--name-only", commit, "notebooks/") or "").split()
            if line.endswith(".ipynb")]  # fmt: skip


def code_cells(commit, lesson):
    """Return the source of each code cell by its place in the notebook."""
    cells = json.loads(released(commit, f"notebooks/{lesson}.ipynb"))["cells"]
    return {n: "".join(cell["source"]) for n, cell in enumerate(cells) if cell["cell_type"] == "code"}


def run(cells, name):
    """Run all cells in this process as a notebook would; return the errors by the cell's number."""
    namespace, errors = {"__name__": "__main__"}, {}
    for number, source in cells.items():
        if source.startswith(WRITES):
            first, _, text = source.partition("\n")
            Path(first.removeprefix(WRITES).strip()).write_text(text, encoding="utf-8")
            continue
        if source.startswith(KEEPS):
            first, _, text = source.partition("\n")
            keep(first.removeprefix(KEEPS), text)
            continue
        place = f"<{name}, cell {number}>"
        linecache.cache[place] = (len(source), None, source.splitlines(True), place)
        try:
            with contextlib.redirect_stdout(io.StringIO()):
                exec(compile(source, place, "exec"), namespace)
        except Exception as error:
            errors[number] = "".join(traceback.format_exception_only(error)).strip()
    return errors
