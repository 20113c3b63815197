"""Make the disk look full, and compare the contents of folders."""

import contextlib
import errno
import os
from pathlib import Path

import pytest


@contextlib.contextmanager
def full_disk(folder, room=0):
    """Let ``room`` files be written in the folder, and fail the rest. The block must run into that."""
    original = Path.open
    attempts = []

    def open_unless_full(path, mode="r", *arguments, **options):
        file = original(path, mode, *arguments, **options)
        if mode[0] in "wa" and path.absolute().is_relative_to(folder):
            attempts.append(path)
            if len(attempts) > room:
                file.close()  # by now, an old file has been emptied
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        return file

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Path, "open", open_unless_full)
        yield
    assert len(attempts) > room


def contents_of(folder):
    """Return the bytes of each file, and None for each folder, by its relative path."""
    return {
        path.relative_to(folder).as_posix(): path.read_bytes() if path.is_file() else None
        for path in folder.rglob("*")
    }
