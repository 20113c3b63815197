"""``uvx --from FOLDER`` only notices changes to the files that ``cache-keys`` lists."""

import os
import subprocess
import tomllib
from pathlib import Path

import pytest
from support.commands.terminal import ROOT


def watched_files(folder: Path) -> set[Path]:
    """Return the files that match the cache keys in this folder's pyproject.toml."""
    files: set[Path] = set()
    for key in tomllib.loads((folder / "pyproject.toml").read_text("utf-8"))["tool"]["uv"]["cache-keys"]:
        stem, _, suffixes = key["file"].removesuffix("}").partition("{")
        matches = folder.glob(f"{stem}*" if suffixes else stem)
        files |= {path for path in matches if not suffixes or path.suffix[1:] in suffixes.split(",")}
    return {Path(os.path.normpath(path)) for path in files}


@pytest.mark.parametrize(
    ("folder", "sources"),
    [
        (".", "pyproject.toml README.md compose.yaml docs/teaching/lesson-plans.md labkit notebooks"),
        ("labkit", "compose.yaml labkit"),
    ],
    ids=["whole package", "small package"],
)
def test_uv_watches_every_file_of_the_package_but_no_bytecode(folder: str, sources: str) -> None:
    tracked = subprocess.check_output(["git", "ls-files", *sources.split()], cwd=ROOT, encoding="utf-8")
    watched = watched_files(ROOT / folder)
    assert {ROOT / name for name in tracked.splitlines()} - watched == set()
    assert not [path for path in watched if path.suffix == ".pyc"]
