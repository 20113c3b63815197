"""Copy the lessons to ``mine/``, where learners work on them. git ignores that folder. Standard library only.

``mine/.originals`` has each notebook as it was when it was copied. A copy whose cells differ from that was edited, and
is never overwritten. Outputs and metadata do not count as edits.
"""

from __future__ import annotations

import contextlib
import json
import os
import shutil
from collections.abc import Iterator
from pathlib import Path

from labkit.errors import SetupError, UsageError
from labkit.log import ignoring, logger
from labkit.setup.paths import COPIES, FILES, backup_path, work_folder
from labkit.setup.progress import say

NOTEBOOKS = FILES / "notebooks"
MINE = Path(os.environ.get("LABKIT_MINE") or work_folder() / COPIES)  # a class sets it for each learner
ORIGINALS = ".originals"
FIRST = "00_start_here.ipynb"


class Copies:
    """The copies in the folder ``mine`` of the notebooks in the folder ``originals``."""

    def __init__(self, originals: Path = NOTEBOOKS, mine: Path = MINE) -> None:
        self._originals, self._mine = originals, mine
        self._remembered = mine / ORIGINALS

    def refresh(self) -> None:
        """Copy lessons that are missing or out of date. An edited copy is kept, with a message.

        An old copy with outputs is renamed, because they have the learner's answers.

        Raises SetupError if the copies cannot be written.
        """
        with _report_write_errors(self._mine):
            self._copy_pictures()
            updated, backups, kept = [], [], []
            for name in self._names():
                original, mine, copied = (
                    folder / name for folder in (self._originals, self._mine, self._remembered)
                )
                if not mine.exists():
                    self._copy(name)
                elif _same_bytes(original, copied):
                    continue
                elif _same_cells(mine, copied):
                    if _has_outputs(mine):
                        backups.append(backup_path(mine).name)
                        mine.rename(mine.with_name(backups[-1]))
                    self._copy(name)
                    updated.append(_short_name(name))
                elif not _same_cells(mine, original):
                    kept.append(_short_name(name))
        if updated:
            say(f"Updated in {self._mine.name}/, since you had not edited them: {', '.join(updated)}.")
        if backups:
            say(f"Your old copies, with what you answered: {', '.join(backups)}.")
        for short in kept:
            say(f"There is a newer version of {short}. Yours was kept, because you have edited it.")
            say(f"  → python3 -m labkit reset {short} copies the new one, and keeps yours beside it.")

    def reset(self, lesson: str) -> list[tuple[Path, Path | None]]:
        """Copy a lesson again: "03", the name of its file, or "all". An old copy is renamed, with the date in its name.

        Returns each copy with the new path of the old one (None if there was none, or if it was the same). Raises
        UsageError if there is no such lesson, SetupError if the copies cannot be written.
        """
        done: list[tuple[Path, Path | None]] = []
        with _report_write_errors(self._mine):
            self._copy_pictures()
            for name in self.file_names(lesson):
                mine, backup = self._mine / name, None
                if mine.exists() and not _same_bytes(mine, self._originals / name):
                    backup = backup_path(mine)
                    mine.rename(backup)
                self._copy(name)
                done.append((mine, backup))
        return done

    def _names(self) -> list[str]:
        return sorted(path.name for path in self._originals.glob("*.ipynb"))

    def file_names(self, lesson: str) -> list[str]:
        """Return the file names for "03", "all" or a file name. Raises UsageError if there is no such lesson."""
        names = self._names()
        found = [name for name in names if lesson in ("all", name, _short_name(name), Path(name).stem)]
        if not found:
            known = ", ".join(map(_short_name, names))
            raise UsageError(
                f"There is no lesson {lesson!r}.", do=f"Choose one of these, or all: {known}.", field="lesson"
            )
        return found

    def _copy_pictures(self) -> None:
        """Copy the pictures; learners do not edit them."""
        if (pictures := self._originals / "images").is_dir():
            shutil.copytree(
                pictures, self._mine / "images", dirs_exist_ok=True, copy_function=shutil.copyfile
            )

    def _copy(self, name: str) -> None:
        """Copy one notebook in one step, so that JupyterLab never reads half of it."""
        self._remembered.mkdir(parents=True, exist_ok=True)
        for target in (
            self._remembered / name,
            self._mine / name,
        ):  # interrupted in between, the copy counts as edited
            aside = target.with_name(f"{name}.{os.getpid()}")
            shutil.copyfile(self._originals / name, aside)
            aside.replace(target)


def _short_name(name: str) -> str:
    """Return what a lesson is called on the command line: its number, or its name if it has none."""
    stem = Path(name).stem
    return stem.partition("_")[0] if stem[:1].isdigit() else stem


def _same_bytes(one: Path, other: Path) -> bool:
    with ignoring(OSError):
        return one.read_bytes() == other.read_bytes()
    return False


def _same_cells(one: Path, other: Path) -> bool:
    """Return True if two notebooks have the same cells, and False if one of them cannot be read."""
    cells = _read_cells(one)
    return cells is not None and cells == _read_cells(other)


def _read_cells(path: Path) -> list[tuple[str, str]] | None:
    try:
        cells = json.loads(path.read_text(encoding="utf-8"))["cells"]
        return [(cell["cell_type"], "".join(cell["source"])) for cell in cells]
    except (OSError, ValueError, KeyError, TypeError):
        logger.debug("Could not read a notebook", exc_info=True)
        return None


def _has_outputs(path: Path) -> bool:
    return any(cell.get("outputs") for cell in json.loads(path.read_text(encoding="utf-8"))["cells"])


@contextlib.contextmanager
def _report_write_errors(folder: Path) -> Iterator[None]:
    try:
        folder.mkdir(parents=True, exist_ok=True)
        yield
    except OSError as error:
        raise SetupError(
            f"The lessons cannot be copied to {folder}: {error}.",
            do="Make it a folder that you may write to, with some room on its disk, and start again.",
        ) from error
