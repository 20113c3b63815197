"""Measure how long ``python3 -m labkit`` takes until it prints its address, in a copy of the checkout."""

import contextlib
import io
import os
import shutil
import subprocess
import tempfile
import threading
import time
import zipfile
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from statistics import median

from labkit.base.log import ignoring
from labkit.base.paths import INSTALLED, ROOT
from labkit.bench.costs import alternate
from labkit.errors import LabError
from labkit.setup import bootstrap

READY = "  Management UI"  # the last address that a start prints
START_TIMEOUT = 900.0  # seconds, with the downloads of a first start
NOT_COPIED = shutil.ignore_patterns(".*", "mine", "*.egg-info", "__pycache__")
BASELINE = "52f9be41"  # release 0.6

Labkit = Callable[..., "subprocess.Popen[str]"]


def starts(rounds: int = 1) -> dict[str, dict[str, float]]:
    """Return the seconds of a first start, of a later one, and of one whose broker runs. LabError if one fails.

    In each of the ``rounds``, the first start takes turns with that of release 0.6, if git's history has it.
    """
    if INSTALLED:
        raise LabError(
            "The first start can't be measured, because pip has already installed the packages.",
            do="Run the benchmark in a clone of the repository.",
        )
    later: dict[str, float] = {}

    def ours() -> float:
        with _fresh_copy(partial(shutil.copytree, ROOT, ignore=NOT_COPIED)) as labkit:
            seconds = _start(labkit)
            if not later:
                later["a later one"] = _start(labkit)
                labkit("broker", "start").communicate()
                later["while RabbitMQ runs"] = _start(labkit)
            return seconds

    def released(archive: zipfile.ZipFile) -> float:
        with _fresh_copy(archive.extractall) as labkit:
            return _start(labkit)

    candidates: dict[str, Callable[[], float]] = {"seconds": ours}
    if archive := _release():
        candidates["release 0.6"] = partial(released, archive)
    times = alternate(candidates, rounds)
    first = {name: median(seconds) for name, seconds in times.items()}
    if archive:
        first["ratio"] = median(now / before for now, before in zip(*times.values(), strict=True))
    return {"the first start": first, **{name: {"seconds": seconds} for name, seconds in later.items()}}


def _release() -> zipfile.ZipFile | None:
    """Return the files of the baseline, or None without git or that commit."""
    with ignoring(OSError, subprocess.CalledProcessError):
        command = ["git", "archive", "--format=zip", BASELINE]
        archive = subprocess.check_output(command, cwd=ROOT, stderr=subprocess.DEVNULL)
        return zipfile.ZipFile(io.BytesIO(archive))
    return None


@contextlib.contextmanager
def _fresh_copy(copy_to: Callable[[Path], object]) -> Iterator[Labkit]:
    """Yield a function that runs a command in a new copy of the lab, which has to download everything."""
    environment = {
        name: value for name, value in os.environ.items() if not name.startswith(("LABKIT_", "VIRTUAL_ENV"))
    }
    with tempfile.TemporaryDirectory(prefix="labkit-bench-") as folder:
        checkout = Path(folder, "lab")
        copy_to(checkout)
        environment["LABKIT_BROKER"] = "node"
        environment["UV_CACHE_DIR"] = str(Path(folder, "cache"))
        labkit = partial(_labkit, checkout, environment)
        try:
            yield labkit
        finally:
            if (checkout / ".labkit" / "node").exists():
                labkit("broker", "stop").communicate()


def _labkit(folder: Path, environment: dict[str, str], *arguments: str) -> subprocess.Popen[str]:
    command = [bootstrap.base_python(), "-u", "-m", "labkit", *arguments]
    return subprocess.Popen(
        command,
        cwd=folder,
        env=environment,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        errors="replace",
    )


def _start(labkit: Labkit) -> float:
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
