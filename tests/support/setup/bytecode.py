"""Give a new environment or checkout the bytecode that this one has already compiled."""

import importlib.util
import os
import struct
import sys
import sysconfig
from pathlib import Path

from labkit.setup import venv_files
from support.commands.terminal import ROOT

SUFFIX = f".{sys.implementation.cache_tag}.pyc"


def share_with_environment(venv):
    """Copy the bytecode of the packages that this virtual environment has in common with ours, and of labkit."""
    (packages,) = venv_files.site_folders(venv)
    share(Path(sysconfig.get_path("purelib")), packages)
    share_with_checkout(packages)


def share_with_checkout(folder):
    """Copy labkit's bytecode to the copy of the package in this folder."""
    share(ROOT / "labkit", folder / "labkit")


def share(ours, theirs):
    """Copy the bytecode of each module that is identical in these two folders."""
    for folder, subfolders, _ in os.walk(ours):
        target = theirs / Path(folder).relative_to(ours)
        if not target.is_dir():
            subfolders.clear()
        elif "__pycache__" in subfolders:
            subfolders.remove("__pycache__")
            for compiled in Path(folder, "__pycache__").glob(f"*{SUFFIX}"):
                name = compiled.name.replace(SUFFIX, ".py")
                _copy(compiled, Path(folder, name), target / name)


def _copy(compiled, source, twin):
    copy = twin.parent / "__pycache__" / compiled.name
    if copy.exists() or not (
        source.is_file() and twin.is_file() and source.read_bytes() == twin.read_bytes()
    ):
        return
    content = compiled.read_bytes()
    if content.startswith(_header(source)):
        copy.parent.mkdir(exist_ok=True)
        copy.write_bytes(content.replace(_header(source), _header(twin), 1))


def _header(source):
    """Return how up-to-date bytecode for this file begins: https://peps.python.org/pep-0552/."""
    status = source.stat()
    return importlib.util.MAGIC_NUMBER + struct.pack("<3I", 0, int(status.st_mtime), status.st_size)
