"""Make the disk look full, and compare the contents of folders."""

import contextlib
import errno
import os
from pathlib import Path

import pytest


@contextlib.contextmanager
def filling_disk(after_writes=0, folder=None):
    """Yield the list of the files that couldn't be written. As on a real disk, those are left empty."""
    real_open = Path.open
    opened, refused = [], []

    def open_file(path, mode="r", *args, **kwargs):
        file = real_open(path, mode, *args, **kwargs)
        if "r" not in mode and (folder is None or path.absolute().is_relative_to(folder)):
            opened.append(path)
            if len(opened) > after_writes:
                file.close()
                refused.append(path)
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        return file

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Path, "open", open_file)
        yield refused


@contextlib.contextmanager
def full_disk(folder, room=0):
    """Let ``room`` files be written in the folder, and fail the rest. The block must run into that."""
    with filling_disk(room, folder) as refused:
        yield
    assert refused


def contents_of(folder):
    """Return the bytes of each file, and None for each folder, by its relative path."""
    return {
        path.relative_to(folder).as_posix(): path.read_bytes() if path.is_file() else None
        for path in folder.rglob("*")
    }


def files_in(folder):
    """Return the same without the folders."""
    return {name: content for name, content in contents_of(folder).items() if content is not None}
