"""Write the files that a user asks for, without replacing anybody else's and without leaving half a result.

Every command and public function writes through ``save_files``, and calls ``check_destination`` before any long work.
The new files are completed in a hidden folder beside the old ones. Moving them into place then takes no more space.
"""

import contextlib
import errno
import hashlib
import os
import re
import shutil
import sys
import uuid
from collections.abc import Collection, Iterable, Iterator, Mapping
from pathlib import Path
from typing import BinaryIO

import psutil

from labkit.base.file_owners import Digests, FileKind, Ownership, digest
from labkit.base.log import ignoring
from labkit.base.shared_files import retry_conflicts
from labkit.base.words import some
from labkit.errors import SavedRunError, SetupError, UsageError

DISK_FULL = (errno.ENOSPC, errno.EDQUOT)
# These names lead to whatever the shell has opened, which can be a regular file.
STANDARD_STREAMS = {"/dev/stdout": 1, "/dev/stderr": 2}
DESCRIPTOR_PATH = re.compile(r"/(?:dev|proc/self)/fd/(\d+)")

# Bytes, text (whole or in pieces, written as UTF-8 with its own line endings), or a file to copy.
Content = bytes | str | Iterable[str] | Path


class SaveError(UsageError, SavedRunError, SetupError, OSError):
    """A result can't be saved. It has the type of each error that the functions which save results document."""

    def __new__(cls, *_: object, **__: object) -> SaveError:
        # The inherited method is ValueError's, which pickle and copy can't call for an OSError.
        return OSError.__new__(cls)


def save_files(
    path: str | Path,
    kind: FileKind,
    content: Content,
    beside: Mapping[str, Content] | None = None,
    *,
    merged: bool = False,
    private: bool = False,
) -> Path:
    """Save a result, replacing only the unchanged files of an earlier result of the same kind.

    Files of the earlier result that the new one doesn't have are deleted. If ``path`` was named by the user, it can be
    a symbolic link, which is followed, or a device or a pipe, which gets only ``content``.

    Args:
        path: The result's main file.
        kind: The kind of result.
        content: What goes into the main file.
        beside: The result's other files, by their paths relative to the main file's folder.
        merged: The files are the user's own, and the new contents keep whatever the user has put into them.
        private: Only this user may read a new file. A file that is replaced always keeps its permissions.

    Returns:
        ``path``.

    Raises:
        SaveError: Another file is in the way, or the files can't be written. The old files are then left as they were.
    """
    if not isinstance(path, str | os.PathLike):
        raise SaveError(f"Can't save the {kind.noun} to {path!r}.", do="Pass the name of a file.")
    path = Path(path)
    with explaining_failure(path, kind):
        if not kind.has_folder and is_stream(path):
            _write_stream(path, content)
            return path
        main = _main_file(path, kind)
        if kind.has_folder:
            main.parent.mkdir(parents=True, exist_ok=True)
        contents = {main.name: content, **(beside or {})}
        with _draft_folder(main) as draft:
            for name, data in contents.items():
                _write_draft(draft / "new" / name, data, main.parent / name, private=private)
            if merged:
                _install(draft, main.parent, kind, contents, stale=())
            else:
                _replace_own_files(draft, main, kind, contents)
    return path


def check_destination(path: Path, kind: FileKind, beside: Iterable[str] = ()) -> None:
    """Create the folder for ``path``, and raise the SaveError that saving these files would raise right now."""
    with explaining_failure(path, kind):
        if not kind.has_folder and is_stream(path):
            return
        main = _main_file(path, kind)
        main.parent.mkdir(parents=True, exist_ok=True)
        names = list(dict.fromkeys([main.name, *beside]))
        ownership = Ownership(main, kind)
        _refuse_others(main.parent, kind, names, ownership, ownership.unchanged_files(names))
        ownership.forget_missing_files()
        for name in names:
            _require_writable(main.parent / name)
        with _draft_folder(main) as draft:
            _write(draft / "trial", b"\n")


def folder_to_read(folder: Path, snapshot: str) -> Path:
    """Return the folder that has the whole result: its hidden ``snapshot`` if a save was killed halfway."""
    return folder / snapshot if (folder / snapshot).is_dir() else folder


def is_stream(path: Path) -> bool:
    """Return True for a terminal, a pipe or the like, where there is nothing to replace."""
    return _descriptor(path) is not None or path.is_char_device() or path.is_fifo()


@contextlib.contextmanager
def explaining_failure(path: Path, kind: FileKind) -> Iterator[None]:
    """Turn an OSError into a SaveError that says why the result whose main file is ``path`` can't be written."""
    try:
        if "\0" in str(path):
            raise OSError(errno.EINVAL, "the name contains a null character")
        yield
    except SaveError:
        raise
    except OSError as cause:
        place = f"in {path.parent}" if kind.has_folder else f"to {path}"
        reason, do = _reason_and_advice(cause)
        error = SaveError(f"Can't save the {kind.noun} {place}: {reason}.", do=do)
        error.errno = cause.errno
        raise error from cause


def _reason_and_advice(cause: OSError) -> tuple[str, str]:
    reason = cause.strerror or str(cause)
    if cause.errno in DISK_FULL:
        return "the disk is full", "Free up some space, or save it on another disk."
    if isinstance(cause, FileExistsError):
        return "that isn't a folder", "Choose another folder."
    if isinstance(cause, PermissionError) and sys.platform == "win32":
        return reason, "Close its files in other programs, or choose another folder."
    if isinstance(cause, PermissionError | FileNotFoundError):
        return reason, "Choose an existing folder that you have permission to write to."
    return reason, "Fix that problem, or save it somewhere else."


def _main_file(path: Path, kind: FileKind) -> Path:
    if kind.has_folder:
        return path
    if path.is_dir():
        raise IsADirectoryError(errno.EISDIR, "that is a folder")
    return Path(os.path.realpath(path)) if path.is_symlink() else path


@contextlib.contextmanager
def _draft_folder(main: Path) -> Iterator[Path]:
    """Yield a new hidden folder beside ``main``, after deleting those of any earlier saves that were killed."""
    prefix = f".labkit-draft-{hashlib.sha256(os.fsencode(main.name)).hexdigest()[:8]}"
    for leftover in main.parent.glob(f"{prefix}-*-*"):
        process_id = leftover.name.split("-")[3]
        if process_id.isdecimal() and not psutil.pid_exists(int(process_id)):
            shutil.rmtree(leftover, ignore_errors=True)
    draft = main.parent / f"{prefix}-{os.getpid()}-{uuid.uuid4().hex[:8]}"
    try:
        draft.mkdir()
        yield draft
    finally:
        shutil.rmtree(draft, ignore_errors=True)


def _write_draft(draft: Path, content: Content, target: Path, *, private: bool) -> None:
    draft.parent.mkdir(parents=True, exist_ok=True)
    draft.touch(0o600 if private else 0o666)
    _require_writable(target)
    if target.is_file():
        with ignoring(OSError):  # not every file system has permissions
            shutil.copymode(target, draft)
    _write(draft, content)


def _require_writable(path: Path) -> None:
    if path.is_file() and not os.access(path, os.W_OK):
        raise PermissionError(errno.EACCES, f"{path.name} is read-only")


def _write(path: Path, content: Content) -> None:
    with path.open("wb") as file:
        _copy(content, file)
        # A network drive may not report a full disk any earlier.
        file.flush()
        os.fsync(file.fileno())


def _descriptor(path: Path) -> int | None:
    match = DESCRIPTOR_PATH.fullmatch(str(path))
    return int(match[1]) if match else STANDARD_STREAMS.get(str(path))


def _write_stream(path: Path, content: Content) -> None:
    descriptor = _descriptor(path)
    print(end="", flush=True)  # whatever has been printed comes first
    # Opening a redirected stream again would empty its file.
    with path.open("wb") if descriptor is None else os.fdopen(os.dup(descriptor), "wb") as stream:
        _copy(content, stream)


def _copy(content: Content, file: BinaryIO) -> None:
    if isinstance(content, Path):
        with content.open("rb") as source:
            shutil.copyfileobj(source, file)
    elif isinstance(content, bytes):
        file.write(content)
    else:
        pieces = [content] if isinstance(content, str) else content
        file.writelines(piece.encode("utf-8", "replace") for piece in pieces)


def _replace_own_files(draft: Path, main: Path, kind: FileKind, names: Collection[str]) -> None:
    folder = main.parent
    ownership = Ownership(main, kind)
    old = ownership.unchanged_files(names)
    new = {name: [digest(draft / "new" / name)] for name in names}
    # Nothing is lost by replacing a file with an identical one.
    different = [name for name in names if [digest(folder / name)] != new[name]]
    _refuse_others(folder, kind, different, ownership, old)
    # Whenever this process is killed, the record covers every file in the folder.
    ownership.record({name: old.get(name, []) + new.get(name, []) for name in old | new})
    _install(draft, folder, kind, names, stale=old.keys() - new.keys())
    ownership.record(new)


def _refuse_others(
    folder: Path, kind: FileKind, names: Iterable[str], ownership: Ownership, own: Digests
) -> None:
    others = [name for name in names if name not in own and _holds_something(folder / name)]
    if not others:
        return
    paths = some([str(folder / name) for name in others], 4)
    has, it, place = ("has", "it", "that file") if len(others) == 1 else ("have", "them", "those files")
    if set(others) <= ownership.recorded().keys():
        reason = f"{place} {has} changed since the lab saved {it}"
    else:
        reason = f"the lab has no record of saving {it} there for this kind of result"
    raise SaveError(
        f"Can't save the {kind.noun}: {paths} would be overwritten, and {reason}.",
        do=f"Choose another {'folder' if kind.has_folder else 'file name'}, or move or delete {place}.",
    )


def _holds_something(path: Path) -> bool:
    """Return False if nothing is there but an empty file, such as one that ``mktemp`` created."""
    if path.is_file() and not path.is_symlink():
        return path.stat().st_size > 0
    return os.path.lexists(path)


def _install(
    draft: Path, folder: Path, kind: FileKind, names: Collection[str], stale: Collection[str]
) -> None:
    """Move the new files into ``folder`` and delete the stale ones. Once that has begun, Ctrl-C waits for it."""
    snapshot = folder / kind.snapshot if kind.snapshot else None
    if snapshot:
        (draft / "snapshot").mkdir()
        for name in names:
            _write_draft(draft / "snapshot" / name, draft / "new" / name, folder / name, private=False)
        if snapshot.exists():  # an earlier save was killed
            _move(snapshot, draft / "earlier")

    def finish() -> None:
        if snapshot and (draft / "snapshot").exists():
            _move(draft / "snapshot", snapshot)
        # Only a new name can need space, so those go first.
        for name in sorted(names, key=lambda name: (folder / name).exists()):
            if (draft / "new" / name).exists():
                _move(draft / "new" / name, folder / name)
        for name in stale:
            (folder / name).unlink(missing_ok=True)
        if snapshot and snapshot.exists():
            _move(snapshot, draft / "installed")  # a reader must never find it half deleted

    try:
        finish()
    except KeyboardInterrupt:
        finish()
        raise


def _move(source: Path, target: Path) -> None:
    target.parent.mkdir(parents=True, exist_ok=True)
    retry_conflicts(lambda: source.replace(target))
