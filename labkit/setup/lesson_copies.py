"""Copy the lessons to ``mine/``, where learners work on them. git ignores that folder. Standard library only.

``mine/.originals`` has each notebook as it was when it was copied. A copy whose cells differ from that was edited, and
is never overwritten. Outputs and metadata do not count as edits. The copies of a course have a folder inside ``mine/``.
"""

import contextlib
import json
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from labkit.base.learner_files import moved_to_backup, reporting_write_errors
from labkit.base.log import ignoring, logger
from labkit.base.paths import COPIES, work_folder
from labkit.base.progress import say
from labkit.base.shared_files import write_if_changed
from labkit.base.words import listed
from labkit.errors import UsageError
from labkit.setup.course_folder import NOTEBOOKS as NOTEBOOKS
from labkit.setup.course_folder import (
    current_course,
    has_byte_order_mark,
    lesson_folder,
    notebook_text,
    notebooks_in,
    omitted_lessons,
    read_notebook,
    source_of,
    without_links,
)
from labkit.setup.program_copies import ProgramCopies, reset_command

MINE = Path(os.environ.get("LABKIT_MINE") or work_folder() / COPIES)  # a class sets it for each learner
ORIGINALS = ".originals"
FIRST = "00_start_here.ipynb"
KERNEL = {"display_name": "Python 3 (ipykernel)", "language": "python", "name": "python3"}


def copies_folder(mine: Path = MINE) -> Path:
    """Return the folder for the copies of the lessons in use. Each course has its own, inside ``mine``."""
    course = current_course()
    return mine / course.name if course else mine


class Copies:
    """The copies in the folder ``mine`` of the notebooks in the folder ``originals``; by default, those in use."""

    def __init__(self, originals: Path | None = None, mine: Path | None = None) -> None:
        self._originals = originals or lesson_folder()
        self._mine = mine or copies_folder()
        if self._mine.resolve() == current_course():
            raise UsageError(
                f"The course is in {self._mine}, which is where the lab keeps your own copies of its lessons.",
                do="Move the course somewhere else, so that updating it can't overwrite your work.",
            )
        self._remembered = self._mine / ORIGINALS
        self._label = self._mine.name  # for messages
        if self._mine.parent == MINE:
            self._label = f"{MINE.name}/{self._mine.name}"
        self.programs = ProgramCopies(self._originals, self._mine, self._remembered)

    def refresh(self) -> None:
        """Copy lessons that are missing or out of date. An edited copy is kept, with a message.

        An old copy with outputs is renamed, because they have the learner's answers.

        Raises SetupError if the copies cannot be written.
        """
        with _report_write_errors(self._mine):
            self._copy_pictures()
            self.programs.refresh()
            updated, backups, kept = [], [], []
            for name in self._names():
                mine = self._mine / name
                copied = self._remembered / name
                fresh = self._for_learners(self._originals / name)
                if not mine.exists():
                    self._copy(name)
                elif _content(copied) == fresh:
                    continue
                elif _same_cells(mine, copied):
                    if _has_outputs(mine):
                        backups.append(self._back_up_and_copy(name).name)
                    else:
                        self._copy(name)
                    updated.append(_short_name(name))
                elif _read_cells(mine) == _cells_in(fresh):
                    # The record is damaged or out of date, so the next update would take the copy for an edited one.
                    write_if_changed(copied, fresh)
                elif not self._is_same_version(copied, fresh):
                    kept.append(_short_name(name))
        if updated:
            say(f"Updated the lessons in {self._label}/ that you hadn't edited: {', '.join(updated)}.")
        if backups:
            say(f"Your earlier answers are saved in {listed(backups)}.")
        for short in kept:
            say(
                f"There is a newer version of lesson {short}. You've edited your copy, so it wasn't replaced."
            )
            say(f"  → To get the new version and keep yours as a backup, run `{reset_command(short)}`.")

    def paths(self) -> list[Path]:
        """Return every file that ``refresh`` may read or write in the learner's folder."""
        files = [*map(Path, self._names()), *self.programs.files()]
        pictures = [path.relative_to(self._originals) for path in self._originals.glob("images/**/*")]
        return [self._mine / file for file in (*files, *pictures)] + [
            self._remembered / file for file in files
        ]

    def reset(self, lesson: str) -> list[tuple[Path, Path | None]]:
        """Copy a lesson again: "03", the name of its file, or "all". An old copy is renamed, with the date in its name.

        The name of another file or folder, such as "production", copies that instead.

        Returns each copy with the new path of the old one (None if there was none, or if it was the same). Raises
        UsageError if there is no such lesson, SetupError if the copies cannot be written.
        """
        done: list[tuple[Path, Path | None]] = []
        with _report_write_errors(self._mine):
            if files := self.programs.reset(lesson):
                return files
            self._copy_pictures()
            if current_course():
                self.programs.refresh()
            for name in self.file_names(lesson):
                mine = self._mine / name
                backup = None
                if mine.exists() and _content(mine) != self._for_learners(self._originals / name):
                    backup = self._back_up_and_copy(name)
                else:
                    self._copy(name)
                done.append((mine, backup))
        return done

    def _names(self) -> list[str]:
        return [path.name for path in notebooks_in(self._originals)]

    def file_names(self, lesson: str) -> list[str]:
        """Return the file names for "03", "all" or a file name. Raises UsageError if there is no such lesson."""
        names = self._names()
        found = [name for name in names if lesson in ("all", _short_name(name), name, Path(name).stem)]
        if not found:
            known = ", ".join(map(_short_name, names))
            raise UsageError(
                f"There is no lesson {lesson!r}.", do=f"Choose one of {known}, or use 'all'.", field="lesson"
            )
        return found

    def _copy_pictures(self) -> None:
        """Copy the pictures of the lab's own lessons; learners do not edit them."""
        if self._originals == current_course():
            return
        for picture in self._originals.glob("images/**/*"):
            if picture.is_file():
                write_if_changed(self._mine / picture.relative_to(self._originals), picture.read_bytes())

    def _back_up_and_copy(self, name: str) -> Path:
        """Replace a notebook's copy, and return the old one's new path. If that fails, the old one stays."""
        with moved_to_backup(self._mine / name) as backup:
            self._copy(name)
        return backup

    def _copy(self, name: str) -> None:
        """Copy one notebook, and then record it. After an interrupt in between, ``refresh`` adds the record."""
        content = self._for_learners(self._originals / name)
        write_if_changed(self._mine / name, content)
        write_if_changed(self._remembered / name, content)

    def _for_learners(self, path: Path) -> bytes:
        """Return a notebook as learners get it: ready for any Jupyter, and without links to omitted lessons."""
        notebook = read_notebook(path)
        _remove_outputs(notebook)
        notebook["metadata"].pop("labkit_answers", None)  # the teacher's; see labkit/lesson/given_answers.py
        if (notebook["metadata"].get("kernelspec") or {}).get("name") != KERNEL["name"]:
            notebook["metadata"]["kernelspec"] = KERNEL
        omitted = omitted_lessons(notebooks_in(self._originals))
        for cell in notebook["cells"]:
            text = without_links(source_of(cell), omitted)
            if cell["cell_type"] == "markdown" and text != source_of(cell):
                cell["source"] = text.splitlines(keepends=True)
        if notebook == read_notebook(path) and not has_byte_order_mark(path):
            return path.read_bytes()
        return notebook_text(notebook).encode()

    def _is_same_version(self, copied: Path, fresh: bytes) -> bool:
        """Return True if the lesson itself hasn't changed since it was copied, only the way it's handed out."""
        with ignoring(UsageError):
            return self._for_learners(copied) == fresh
        return False


def _short_name(name: str) -> str:
    """Return what a lesson is called on the command line: its number, or its name if it has none."""
    stem = Path(name).stem
    return stem.partition("_")[0] if stem[:1].isdigit() else stem


def _remove_outputs(notebook: dict[str, Any]) -> None:
    """Remove any outputs that a teacher has saved, because they would give the answers away."""
    if not any(cell.get("outputs") for cell in notebook["cells"]):
        return
    notebook["metadata"].pop("widgets", None)
    for cell in notebook["cells"]:
        if cell["cell_type"] == "code":
            cell |= {"outputs": [], "execution_count": None}


def _content(path: Path) -> bytes:
    """Return a file's bytes, or none if it can't be read."""
    with ignoring(OSError):
        return path.read_bytes()
    return b""


def _same_cells(one: Path, other: Path) -> bool:
    """Return True if two notebooks have the same cells, and False if one of them cannot be read."""
    cells = _read_cells(one)
    return cells is not None and cells == _read_cells(other)


def _read_cells(path: Path) -> list[tuple[str, str]] | None:
    return _cells_in(_content(path))


def _cells_in(content: bytes) -> list[tuple[str, str]] | None:
    try:
        cells = json.loads(content.decode("utf-8-sig"))["cells"]
        return [(cell["cell_type"], "".join(cell["source"])) for cell in cells]
    except ValueError, KeyError, TypeError:
        logger.debug("Could not read a notebook", exc_info=True)
        return None


def _has_outputs(path: Path) -> bool:
    return any(cell.get("outputs") for cell in read_notebook(path)["cells"])


@contextlib.contextmanager
def _report_write_errors(folder: Path) -> Iterator[None]:
    with reporting_write_errors(f"The lessons can't be copied to {folder}"):
        folder.mkdir(parents=True, exist_ok=True)
        yield
