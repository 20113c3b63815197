"""Write a program's file, remember which cell wrote it, and back up the edits that were made to the file itself."""

import hashlib
import itertools
from dataclasses import dataclass
from pathlib import Path

from labkit.base.file_owners import FileKind
from labkit.base.learner_files import reporting_write_errors
from labkit.base.log import ignoring
from labkit.base.shared_files import write_if_changed
from labkit.base.user_files import save_files

# Both folders are next to the programs, so that every kernel finds them, even after a restart.
ORIGINS = ".kept"
BACKUPS = "backups"
# Stands in for the lesson's number if a file isn't passed on from lesson to lesson. It sorts before every number.
NO_LESSON = "-"
PROGRAM = FileKind("program", signature=rb"(?!)")  # only the record identifies a cell's file


def digest(text: str) -> str:
    """Return a short hash that identifies a program."""
    return hashlib.sha256(text.strip().encode()).hexdigest()[:12]


def back_up(path: Path) -> Path:
    """Copy a file to the backups next to it, unless one has the same content. Return the backup's path."""
    content = path.read_bytes()
    folder = path.parent / BACKUPS
    folder.mkdir(exist_ok=True)
    numbers = itertools.count(1)
    while True:
        backup = folder / f"{path.stem}-{next(numbers)}{path.suffix}"
        # Exclusive creation keeps two kernels from choosing the same name.
        with ignoring(FileExistsError):
            backup.touch(exist_ok=False)
            try:
                write_if_changed(backup, content)
            except OSError:
                backup.unlink()
                raise
        if backup.read_bytes() == content:
            return backup


@dataclass(frozen=True)
class Origin:
    """The lesson whose cell last wrote a file, the digest of what it wrote, and when, in nanoseconds since 1970."""

    lesson: str
    digest: str
    written_at: int


class ProgramFile:
    """The program with this name, relative to the current folder. The file doesn't have to exist."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.path = Path(name).absolute()
        self._origin_path = self.path.parent / ORIGINS / f"{self.path.name}.txt"

    def origin(self) -> Origin | None:
        """Return what a cell last wrote to the file, or None if that isn't known."""
        with ignoring(OSError, ValueError):
            lesson, written = self._origin_path.read_text(encoding="utf-8").split()
            return Origin(lesson, written, self._origin_path.stat().st_mtime_ns)
        return None

    def contains(self, text: str) -> bool:
        """Return True if the file exists and holds this program."""
        return self.path.exists() and self._digest() == digest(text)

    def is_edited(self) -> bool:
        """Return True if the file holds something that no cell is known to have written."""
        if not self.path.exists():
            return False
        origin = self.origin()
        return origin is None or origin.digest != self._digest()

    def write(self, lesson: str, text: str, *, is_only_copy: bool = False) -> Path | None:
        """Write a cell's program. Return the backup's path if the file needed one.

        It needs one if it has been edited, or if it ``is_only_copy`` of what a cell once wrote.

        Raises SetupError if that fails, as on a full disk. The file is never left half written.
        """
        backup = None
        with reporting_write_errors(f"{self.name} can't be saved"):
            if not self.contains(text):
                if is_only_copy or self.is_edited():
                    backup = back_up(Path(self.name))
                self.path.parent.mkdir(parents=True, exist_ok=True)
                save_files(self.name, PROGRAM, text, merged=True)
            self._record(lesson, digest(text))
        return backup

    def adopt(self) -> None:
        """Record that the file's present content is a cell's, so that it won't count as an edit."""
        # Without the record, the file only gets a backup that it doesn't need.
        with ignoring(OSError):
            self._record(NO_LESSON, self._digest())

    def _record(self, lesson: str, written: str) -> None:
        write_if_changed(self._origin_path, f"{lesson} {written}\n".encode())
        # The record's time counts even if its content is the same.
        self._origin_path.touch()

    def _digest(self) -> str:
        return digest(self.path.read_text(encoding="utf-8", errors="replace"))
