"""Let one process at a time change a folder. Standard library only, because it guards the installation of packages."""

import contextlib
import os
import sys
import time
from collections.abc import Iterator
from pathlib import Path

from labkit.base.progress import say

POLL_INTERVAL = 0.2  # seconds


@contextlib.contextmanager
def locked(path: Path, activity: str) -> Iterator[None]:
    """Hold the lock in this file, which the system releases if this process dies.

    ``activity`` is what the lock's holder does, such as "creating .venv". It is printed if this process has to wait.
    """
    path.parent.mkdir(mode=0o700, exist_ok=True)
    with path.open("a+b") as file:
        if not _try_lock(file.fileno()):
            say(f"Another instance of the lab is {activity}. Waiting for it to finish…")
            while not _try_lock(file.fileno()):
                time.sleep(POLL_INTERVAL)
        yield


def _try_lock(descriptor: int) -> bool:
    try:
        if sys.platform == "win32":
            import msvcrt

            os.lseek(descriptor, 0, os.SEEK_SET)
            msvcrt.locking(descriptor, msvcrt.LK_NBLCK, 1)
        else:
            import fcntl

            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError:
        return False
    return True
