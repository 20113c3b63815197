"""Copy the production programs to the learner's folder, never overwriting an edited one. Standard library only."""

from __future__ import annotations

import os
from pathlib import Path

from labkit.setup.paths import backup_path
from labkit.setup.progress import say
from labkit.setup.shared_files import replace_file

PRODUCTION = "production"  # the folder's name, and what `labkit reset` calls it


class ProgramCopies:
    """The copies of ``originals/production`` in ``mine/production``.

    ``remembered/production`` has each original as it was when last seen, which tells an edited copy from an old one.
    """

    def __init__(self, originals: Path, mine: Path, remembered: Path) -> None:
        self._originals = sorted((originals / PRODUCTION).glob("*.py"))
        self._mine = mine / PRODUCTION
        self._remembered = remembered / PRODUCTION

    def refresh(self) -> None:
        """Copy the programs that are missing or outdated. If an edited one has a newer version, say so once."""
        for original in self._originals:
            copy = self._mine / original.name
            remembered = self._remembered / original.name
            if not copy.exists() or _same_lines(copy, remembered):
                _copy(original, copy)
            elif not _same_lines(original, remembered) and not _same_lines(original, copy):
                say(
                    f"There is a newer version of {PRODUCTION}/{copy.name}. "
                    "You've edited your copy, so it wasn't replaced."
                )
                say(
                    "  → To get the new version and keep yours as a backup, "
                    f"run `python3 -m labkit reset {PRODUCTION}`."
                )
            _copy(original, remembered)

    def reset(self) -> list[tuple[Path, Path | None]]:
        """Copy the programs again. Return each copy with the backup of its edited version, or None."""
        copies = []
        for original in self._originals:
            copy = self._mine / original.name
            backup = None
            if copy.exists() and not _same_lines(copy, original):
                backup = copy.rename(backup_path(copy))
            _copy(original, copy)
            _copy(original, self._remembered / original.name)
            copies.append((copy, backup))
        return copies


def _same_lines(first: Path, second: Path) -> bool:
    """Return True if both files exist and differ at most in their line endings."""
    if not (first.exists() and second.exists()):
        return False
    return first.read_bytes().splitlines() == second.read_bytes().splitlines()


def _copy(source: Path, target: Path) -> None:
    """Copy a file in one step, unless the target is already up to date."""
    if _same_lines(source, target):
        return
    target.parent.mkdir(parents=True, exist_ok=True)
    draft = target.with_name(f"{target.name}.{os.getpid()}")
    draft.write_bytes(source.read_bytes())
    replace_file(draft, target)
