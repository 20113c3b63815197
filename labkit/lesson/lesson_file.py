"""Find the lesson that a cell belongs to, and the cell's section, in the notebook's file."""

from __future__ import annotations

import json
import os
import re
from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path
from typing import Any

from labkit.lesson.cell_names import names_in
from labkit.log import logger

SET_UP = re.compile(r"^lab = Lab\(", re.MULTILINE)
KEEPS = re.compile(r"%%(?:keep \S+|writefile) (\S+)")  # a cell that writes a program
OUTCOME = re.compile(r"\.reveal\(|lesson\.claims\(")
HEADING = re.compile(r"#{1,3} ")  # smaller ones divide a section
USES_UP = "uses-up"  # the tag of a cell that cannot run twice on what those above it have made


@dataclass(frozen=True)
class Cell:
    """A code cell; its ``section`` is the id of the heading above it.

    ``checksum`` identifies the source that the lesson came with; it is "" for a cell that the learner added.
    """

    id: str
    source: str
    section: str
    uses_up: bool
    checksum: str = ""

    @property
    def is_outcome(self) -> bool:
        """Whether this cell reports what happened in an experiment."""
        return bool(OUTCOME.search(self.source))

    @property
    def uses_lab(self) -> bool:
        """Whether this cell is a step of an experiment."""
        return "lab" in names_in(self.source).inputs and not self.is_outcome


@dataclass(frozen=True)
class LessonFile:
    """The code cells of a lesson; ``set_up`` is the first one.

    ``independent`` is True if each section needs only the set-up cell. Those of the first releases use what an earlier
    section has made.
    """

    cells: tuple[Cell, ...]
    independent: bool

    @property
    def set_up(self) -> str:
        """The source of the set-up cell."""
        return self.cells[0].source

    def above(self, cell: Cell) -> list[Cell]:
        """Return the cells between this one and the heading of its section, without those that write programs."""
        earlier = self.cells[: self.cells.index(cell)]
        return [each for each in earlier if each.section == cell.section and not KEEPS.match(each.source)]

    def experiment_of(self, outcome: Cell) -> list[Cell]:
        """Return the steps of the experiment that an outcome cell reports: those since the previous outcome cell."""
        steps: list[Cell] = []
        for cell in self.above(outcome):
            if cell.is_outcome:
                steps = []
            elif cell.uses_lab:
                steps.append(cell)
        return steps

    def program_cells(self, cell: Cell | None) -> dict[str, Cell]:
        """Return the cells that write programs, by the program's name: the last ones before this cell, or of all."""
        above = self.cells[: self.cells.index(cell)] if cell else self.cells
        return {match[1]: writer for writer in above if (match := KEEPS.match(writer.source))}

    def find(self, cell_id: str | None, source: str, section: str | None = None) -> Cell | None:
        """Return the cell with this id; where only its source is known, one that has it, if possible in ``section``.

        None for a cell that was never saved. JupyterLab sends the id, some other programs do not.
        """
        same = [cell for cell in self.cells if (cell.id == cell_id if cell_id else cell.source == source)]
        return next((cell for cell in same if cell.section == section), same[0] if same else None)


def find_lesson(names: dict[str, Any], source: str) -> LessonFile | None:
    """Return the lesson of this kernel, as it was saved last; None for any other notebook, and where there is no file.

    ``names`` are the kernel's variables. After the notebook was renamed, the kernel still has its old path: then it is
    the lesson beside it that has this cell.
    """
    path = Path(names.get("__vsc_ipynb_file__") or os.environ.get("JPY_SESSION_NAME", ""))
    if path.is_file() or not path.name:
        return _read(path)
    others = (_read(other) for other in path.parent.glob("*.ipynb"))
    return next((lesson for lesson in others if lesson and lesson.find(None, source)), None)


def _read(path: Path) -> LessonFile | None:
    """Return the lesson in this file; None if it is no lesson, or cannot be read."""
    try:
        return _parse(path, path.stat().st_mtime_ns)
    except (OSError, ValueError, KeyError, TypeError):
        logger.debug("Could not read the lesson's notebook", exc_info=True)
        return None


@lru_cache(maxsize=32)
def _parse(path: Path, modified: int) -> LessonFile | None:
    notebook = json.loads(path.read_text(encoding="utf-8"))
    cells, section = [], ""
    for cell in notebook["cells"]:
        source = "".join(cell["source"])
        if cell["cell_type"] == "code":
            uses_up = USES_UP in cell["metadata"].get("tags", ())
            checksum = cell["metadata"].get("labkit", {}).get("checksum", "")
            cells.append(Cell(cell.get("id", ""), source, section, uses_up, checksum))
        elif HEADING.match(source):
            section = cell.get("id", source)
    if not cells or not SET_UP.search(cells[0].source):
        return None
    return LessonFile(tuple(cells), notebook["metadata"].get("labkit", {}).get("independent_sections", False))
