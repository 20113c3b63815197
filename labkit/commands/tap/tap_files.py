"""Save what ``labkit tap`` has recorded, even if its file can't be written: a recording can't be repeated."""

import math
import os
import sys
import tempfile
import time
from pathlib import Path

from labkit.base.log import ignoring
from labkit.base.progress import say_if_possible
from labkit.base.user_files import SaveError, check_destination, is_stream, save_files
from labkit.errors import UsageError
from labkit.results.one_run.run import SAVED_RUN, Run
lazy from labkit import charts

RETRY_INTERVAL = 1.0  # seconds
UNATTENDED_TIMEOUT = 30.0  # seconds to wait for disk space if no terminal is attached


def check_path(path: Path) -> None:
    """Raise UsageError if the run or its timeline can't be saved."""
    if path.suffix.lower() == ".png":
        raise UsageError(
            f"Can't save the run to {path}: that file name is reserved for the chart.",
            do="Choose a different file.",
        )
    check_destination(path, SAVED_RUN, [] if path.is_dir() else [_picture(path).name])


def save_recording(run: Run, path: Path, spare_folder: Path) -> Path:
    """Save the run to ``path``, or else wherever possible, and return its file.

    If there is no room in ``spare_folder`` or the system's temporary folder either, wait for room. Raises SaveError
    if that takes too long, and nobody is at the terminal.
    """
    try:
        return run.save(path)
    except SaveError as error:
        say_if_possible(f" [!] {error.what}")
    if spare := _save_elsewhere(run, spare_folder):
        return spare
    is_attended = sys.stdin is not None and sys.stdin.isatty()
    deadline = time.monotonic() + (math.inf if is_attended else UNATTENDED_TIMEOUT)
    limit = "" if is_attended else f" within {UNATTENDED_TIMEOUT:g} seconds"
    say_if_possible(
        f"     The recording is still in memory. Free up some space{limit} and it will be saved,"
        " or press Ctrl-C to discard it."
    )
    while time.monotonic() < deadline:
        time.sleep(RETRY_INTERVAL)
        with ignoring(SaveError):
            return run.save(path)
        if spare := _save_elsewhere(run, spare_folder):
            return spare
    return run.save(path)


def save_timeline(run: Run, path: Path) -> Path | None:
    """Add the timeline to the run that was saved to ``path``. Return its file, or None if ``path`` is a stream."""
    if is_stream(path):
        return None
    picture = _picture(path)
    try:
        save_files(path, SAVED_RUN, path, {picture.name: charts.timeline(run).png()})
    except SaveError as error:
        raise SaveError(f"The run was saved, but without its timeline. {error.what}", do=error.do) from error
    return picture


def _picture(path: Path) -> Path:
    return (Path(os.path.realpath(path)) if path.is_symlink() else path).with_suffix(".png")


def _save_elsewhere(run: Run, spare_folder: Path) -> Path | None:
    for parent in (spare_folder, None):
        with ignoring(OSError):
            if parent:
                parent.mkdir(parents=True, exist_ok=True)
            folder = Path(tempfile.mkdtemp(prefix="labkit-tap-", dir=parent))
            try:
                return run.save(folder / "run.jsonl")
            except SaveError:
                folder.rmdir()
    return None
