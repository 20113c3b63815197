"""Replace a learner's file so that a failed write leaves it as it was. Standard library only."""

import contextlib
import errno
from collections.abc import Iterator
from pathlib import Path

from labkit.base.paths import backup_path
from labkit.errors import SetupError


@contextlib.contextmanager
def moved_to_backup(path: Path) -> Iterator[Path]:
    """Give a file a dated name, and yield that path. If the block fails, the file gets its own name back."""
    backup = path.rename(backup_path(path))
    try:
        yield backup
    except BaseException:
        backup.replace(path)
        raise


@contextlib.contextmanager
def reporting_write_errors(failure: str) -> Iterator[None]:
    """Turn an OSError into a SetupError that starts with ``failure``, such as "worker.py can't be saved"."""
    try:
        yield
    except SetupError:  # it's already explained, although it may be an OSError too
        raise
    except OSError as error:
        if error.errno in (errno.ENOSPC, errno.EDQUOT):
            raise SetupError(
                f"{failure}, because the disk is full. Your files are intact.",
                do="Free up some space, and then try again.",
            ) from error
        raise SetupError(
            f"{failure}: {error}.", do="Make sure the folder is writable, and then try again."
        ) from error
