"""Tell the files of a result that the lab has saved from everybody else's.

The state folder has a record of each saved result, with the digest of each of its files. A result that has no record,
because it was moved, or saved on another machine or by an earlier release, is recognized by its contents.
"""

import hashlib
import json
import os
import re
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path

from labkit.base.log import ignoring, logger
from labkit.base.paths import state_directory, state_path, write_private
from labkit.errors import SetupError

RECORDS = "saved-files"  # the folder in the state folder
BLOCK_SIZE = 1 << 20  # bytes; a signature must be within the first block
SAVING_TIME = 60.0  # seconds between the first and the last file of one save, at most
NO_SIGNATURE = rb"(?!)"  # never matches
PICTURE_SIGNATURES = {".png": rb"\A\x89PNG", ".svg": rb"Matplotlib v"}

# The digests that each file may have, by its name. While a file is being replaced, it has two.
Digests = dict[str, list[str]]


@dataclass(frozen=True)
class FileKind:
    """A kind of result, such as a comparison. A result has one main file, and may have other files beside it.

    Attributes:
        noun: What messages call the result. Only a result with the same noun may replace it.
        signature: A regular expression that is found in the main file, and in no other kind of file.
        companions: Given a main file that has no record, and the names about to be written, returns the names of the
            result's other files.
        has_folder: True if users name the result's folder, rather than its main file.
        snapshot: The hidden folder that holds the whole new result while its files are being replaced, for a result
            that the lab loads from several files.
        is_disposable: True for a single file that nobody edits, and that labs with different state folders may take
            turns writing. Its signature is enough, whatever the record says.
    """

    noun: str
    signature: bytes = NO_SIGNATURE
    companions: Callable[[Path, Collection[str]], Iterable[str]] | None = None
    has_folder: bool = False
    snapshot: str = ""
    is_disposable: bool = False


class Ownership:
    """The record of the result whose main file is ``main``."""

    def __init__(self, main: Path, kind: FileKind) -> None:
        self._main = main
        self._kind = kind
        folder = _key(os.path.normcase(os.path.realpath(main.parent)))
        self._record = state_path() / RECORDS / folder / f"{_key(f'{kind.noun}/{main.name}')}.json"

    def recorded(self) -> Digests:
        """Return the recorded digests of the files that still exist, even if they have been changed."""
        record = _read(self._record)
        return {name: record[name] for name in record if (self._main.parent / name).exists()}

    def unchanged_files(self, names: Collection[str]) -> Digests:
        """Return the result's files that are still as the lab saved them. ``names`` are about to be written."""
        recorded = self.recorded()
        if self._kind.is_disposable and has_signature(self._main, self._kind.signature):
            return {self._main.name: [digest(self._main)]}
        if self._main.name not in recorded:
            recorded = self._recognized(names) | recorded
        current = {name: digest(self._main.parent / name) for name in recorded}
        return {name: [current[name]] for name in recorded if current[name] in recorded[name]}

    def record(self, digests: Digests) -> None:
        """Replace the record. A failure isn't an error, because the result can still be recognized."""
        try:
            state_directory()
            write_private(self._record, json.dumps(digests))
        except OSError, SetupError:
            logger.debug("Can't record the files of %s", self._main, exc_info=True)
            with ignoring(OSError):
                self._record.unlink()

    def forget_missing_files(self) -> None:
        """Remove the files that have been deleted from the record."""
        if self._record.exists():
            self.record(self.recorded())

    def _recognized(self, names: Collection[str]) -> Digests:
        if not has_signature(self._main, self._kind.signature):
            return {}
        companions = self._kind.companions(self._main, names) if self._kind.companions else ()
        digests = {name: digest(self._main.parent / name) for name in (self._main.name, *companions)}
        others = [_read(path) for path in self._record.parent.glob("*.json")]
        claimed = {name for record in others for name in record}
        return {name: [value] for name, value in digests.items() if value and name not in claimed}


def saved_with(main: Path, names: Iterable[str]) -> list[str]:
    """Return those of the ``names`` that were written beside ``main`` at the same time, and are what they claim."""
    found = []
    for name in names:
        path = main.parent / name
        is_genuine = has_signature(path, PICTURE_SIGNATURES.get(path.suffix, b""))
        if is_genuine and abs(path.stat().st_mtime - main.stat().st_mtime) <= SAVING_TIME:
            found.append(name)
    return found


def has_signature(path: Path, signature: bytes) -> bool:
    """Return True if this is a regular file, and the regular expression is found near its start."""
    if _is_regular(path):
        with ignoring(OSError), path.open("rb") as file:
            return re.search(signature, file.read(BLOCK_SIZE)) is not None
    return False


def digest(path: Path) -> str:
    """Return the SHA-256 of a regular file, or an empty string for anything else, or a file that can't be read."""
    if _is_regular(path):
        with ignoring(OSError), path.open("rb") as file:
            hashed = hashlib.sha256()
            while block := file.read(BLOCK_SIZE):
                hashed.update(block)
            return hashed.hexdigest()
    return ""


def _is_regular(path: Path) -> bool:
    return path.is_file() and not path.is_symlink()


def _key(text: str) -> str:
    return hashlib.sha256(os.fsencode(text)).hexdigest()[:24]


def _read(record: Path) -> Mapping[str, list[str]]:
    with ignoring(OSError, ValueError):
        digests: Digests = json.loads(record.read_bytes())
        return digests
    return {}
