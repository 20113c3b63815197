"""Copy the files that come with the lessons to the learner's folder, never overwriting an edited one.

For the lab's own lessons, these are the production programs. Standard library only.
"""

import contextlib
from pathlib import Path

from labkit.base.learner_files import moved_to_backup
from labkit.base.progress import say
from labkit.base.shared_files import write_if_changed
from labkit.base.typed_commands import shell_word
from labkit.setup.course_folder import current_course, supporting_files

PRODUCTION = "production"  # the folder's name, and what `labkit reset` calls it


def reset_command(name: str) -> str:
    """Return the command that gives the learner a fresh copy of a lesson or a file."""
    course = current_course()
    option = f" --course {shell_word(str(course))}" if course else ""
    return f"python3 -m labkit reset {shell_word(name)}{option}"


class ProgramCopies:
    """The copies in ``mine`` of a course's supporting files, or of the programs in ``originals/production``.

    ``remembered`` has each original as it was when last seen, which tells an edited copy from an old one.
    """

    def __init__(self, originals: Path, mine: Path, remembered: Path) -> None:
        self._originals = originals
        self._mine = mine
        self._remembered = remembered

    def files(self) -> list[Path]:
        """Return the relative paths of the files."""
        if self._originals == current_course():
            return supporting_files(self._originals)
        return [Path(PRODUCTION, path.name) for path in sorted((self._originals / PRODUCTION).glob("*.py"))]

    def refresh(self) -> None:
        """Copy the programs that are missing or outdated. If an edited one has a newer version, say so once."""
        for file in self.files():
            original = self._originals / file
            copy = self._mine / file
            remembered = self._remembered / file
            if not copy.exists() or _same_lines(copy, remembered):
                _copy(original, copy)
            elif not _same_lines(original, remembered) and not _same_lines(original, copy):
                say(
                    f"There is a newer version of {file.as_posix()}. "
                    "You've edited your copy, so it wasn't replaced."
                )
                say(
                    "  → To get the new version and keep yours as a backup, "
                    f"run `{reset_command(file.parts[0])}`."
                )
            _copy(original, remembered)

    def reset(self, name: str) -> list[tuple[Path, Path | None]]:
        """Copy this file or folder again. Return each copy with the backup of its edited version, or None."""
        copies = []
        for file in self.files():
            if file.parts[0] != name:
                continue
            original = self._originals / file
            copy = self._mine / file
            is_edited = copy.exists() and not _same_lines(copy, original)
            with moved_to_backup(copy) if is_edited else contextlib.nullcontext() as backup:
                _copy(original, copy)
                _copy(original, self._remembered / file)
            copies.append((copy, backup))
        return copies


def _same_lines(first: Path, second: Path) -> bool:
    """Return True if both files exist and differ at most in their line endings."""
    if not (first.exists() and second.exists()):
        return False
    return first.read_bytes().splitlines() == second.read_bytes().splitlines()


def _copy(source: Path, target: Path) -> None:
    """Copy a file in one step, unless the target is already up to date."""
    if not _same_lines(source, target):
        write_if_changed(target, source.read_bytes())
