"""Write a program's file, remember which cell wrote it, and back up the edits that were made to the file itself."""

from __future__ import annotations

import hashlib
import itertools
from dataclasses import dataclass
from pathlib import Path

from labkit.base.log import ignoring
from labkit.base.paths import write_private

# Both folders are next to the programs, so that every kernel finds them, even after a restart.
ORIGINS = ".kept"
BACKUPS = "backups"


def digest(text: str) -> str:
    """Return a short hash that identifies a program."""
    return hashlib.sha256(text.strip().encode()).hexdigest()[:12]


@dataclass(frozen=True)
class Origin:
    """The lesson whose cell last wrote a file, the digest of what it wrote, and when, in nanoseconds since 1970."""

    lesson: str
    digest: str
    written_at: int


class ProgramFile:
    """The program with this name in the current folder. The file doesn't have to exist."""

    def __init__(self, name: str) -> None:
        self.path = Path(name).absolute()
        self._origin_path = self.path.parent / ORIGINS / f"{name}.txt"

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

    def write(self, lesson: str, text: str) -> Path | None:
        """Write a cell's program. Return the backup's path, relative to the folder, if the file needed one."""
        backup = None
        if not self.contains(text):
            if self.is_edited():
                backup = self._back_up().relative_to(self.path.parent)
            self.path.write_text(text, encoding="utf-8")
        write_private(self._origin_path, f"{lesson} {digest(text)}\n")
        return backup

    def _digest(self) -> str:
        return digest(self.path.read_text(encoding="utf-8", errors="replace"))

    def _back_up(self) -> Path:
        content = self.path.read_bytes()
        folder = self.path.parent / BACKUPS
        folder.mkdir(exist_ok=True)
        numbers = itertools.count(1)
        while True:
            backup = folder / f"{self.path.stem}-{next(numbers)}.py"
            # Exclusive creation keeps two kernels from choosing the same name.
            with ignoring(FileExistsError), backup.open("xb") as file:
                file.write(content)
            if backup.read_bytes() == content:
                return backup
