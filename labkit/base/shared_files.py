"""Replace and read files that other processes use at the same time. Standard library only.

Windows refuses to replace a file while any process has it open, and to open a file while it's being replaced. Virus
scanners also open each new file for a moment. These conflicts are brief, so the functions here wait them out.
"""

import os
import sys
import time
from collections.abc import Callable
from pathlib import Path

from labkit.base.log import ignoring, logger

CONFLICT_TIMEOUT = 5.0  # seconds after which a refusal is taken to be permanent
RETRY_INTERVAL = 0.005  # seconds


def replace_file(draft: Path, target: Path) -> None:
    """Move ``draft`` over ``target`` atomically. If that fails, delete the draft and raise OSError."""
    try:
        retry_conflicts(lambda: draft.replace(target))
    except OSError:
        draft.unlink(missing_ok=True)
        raise


def write_if_changed(path: Path, content: bytes) -> None:
    """Replace a file in one step, unless it already has this content. Raises OSError if it can't be written."""
    with ignoring(FileNotFoundError):
        if path.read_bytes() == content:
            return
    path.parent.mkdir(parents=True, exist_ok=True)
    draft = path.with_name(f"{path.name}.{os.getpid()}")
    try:
        draft.write_bytes(content)
        replace_file(draft, path)
    finally:
        draft.unlink(missing_ok=True)


def read_shared(path: Path) -> str:
    """Return the text of a UTF-8 file that another process may be replacing. Raises OSError if it can't be read."""
    return retry_conflicts(lambda: path.read_text(encoding="utf-8"))


def retry_conflicts[Result](operation: Callable[[], Result]) -> Result:
    """Return the result of a file operation, which is repeated while Windows says that the file is in use."""
    deadline = time.monotonic() + CONFLICT_TIMEOUT
    while True:
        try:
            return operation()
        except PermissionError:
            if sys.platform != "win32" or time.monotonic() > deadline:
                raise
            logger.debug("The file is in use; trying again", exc_info=True)
        time.sleep(RETRY_INTERVAL)
