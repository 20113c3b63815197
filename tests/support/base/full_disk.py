"""A disk that fills up after a given number of writes."""

import contextlib
import errno
import os
from pathlib import Path

import pytest


@contextlib.contextmanager
def full_disk(after_writes=0):
    """Yield the list of the files that couldn't be written. As on a real disk, those are left empty."""
    real_open = Path.open
    opened, refused = [], []

    def open_file(path, mode="r", *args, **kwargs):
        if "r" not in mode:
            opened.append(path)
            if len(opened) > after_writes:
                real_open(path, mode, *args, **kwargs).close()
                refused.append(path)
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        return real_open(path, mode, *args, **kwargs)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Path, "open", open_file)
        yield refused


def files_in(folder):
    """Return the content of every file below a folder, hidden ones included, by its relative path."""
    files = (path for path in folder.rglob("*") if path.is_file())
    return {path.relative_to(folder).as_posix(): path.read_bytes() for path in files}
