"""Measure how long ``python3 -m labkit`` takes until it prints its address, in a copy of the checkout."""

from __future__ import annotations

import os
import shutil
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable
from functools import partial

from labkit.errors import LabError
from labkit.setup import bootstrap
from labkit.setup.paths import INSTALLED, ROOT

READY = "  Management UI"  # the last address that a start prints
START_TIMEOUT = 900.0  # seconds, with the downloads of a first start
NOT_COPIED = shutil.ignore_patterns(".*", "mine", "*.egg-info", "__pycache__")


def starts() -> dict[str, float]:
    """Return the seconds of a first start, of a later one, and of one whose broker runs. LabError if one fails."""
    if INSTALLED:
        raise LabError(
            "The first start can't be measured, because pip has already installed the packages.",
            do="Run the benchmark in a clone of the repository.",
        )
    environment = {
        name: value for name, value in os.environ.items() if not name.startswith(("LABKIT_", "VIRTUAL_ENV"))
    }
    with tempfile.TemporaryDirectory(prefix="labkit-bench-") as folder:
        shutil.copytree(ROOT, folder, ignore=NOT_COPIED, dirs_exist_ok=True)
        labkit = partial(_labkit, folder, environment | {"LABKIT_BROKER": "node"})
        try:
            found = {"the first start": _start(labkit), "a later one": _start(labkit)}
            labkit("broker", "start").communicate()
            return found | {"while RabbitMQ runs": _start(labkit)}
        finally:
            labkit("broker", "stop").communicate()


def _labkit(folder: str, environment: dict[str, str], *arguments: str) -> subprocess.Popen[str]:
    command = [bootstrap.base_python(), "-u", "-m", "labkit", *arguments]
    return subprocess.Popen(
        command,
        cwd=folder,
        env=environment,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        errors="replace",
    )


def _start(labkit: Callable[..., subprocess.Popen[str]]) -> float:
    """Start the lab and end it again; return the seconds until it was ready."""
    began, child, printed = time.monotonic(), labkit("start", "--no-browser", "--yes"), []
    limit = threading.Timer(START_TIMEOUT, child.terminate)
    limit.start()
    try:
        for line in child.stdout or ():
            if line.startswith(READY):
                return time.monotonic() - began
            printed.append(line)
        what = f"The lab still hadn't started after {time.monotonic() - began:.0f} s:\n{''.join(printed).rstrip()}"
        raise LabError(what, do="Fix the problem shown above, then run the benchmark again.")
    finally:
        limit.cancel()
        child.terminate()
        child.communicate()
