"""Find the lesson that a cell belongs to, and the cell's section, in the notebook's file."""

import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from functools import lru_cache
from pathlib import Path
from typing import Any

from labkit.base.log import ignoring
from labkit.errors import UsageError
from labkit.lab import open_labs
from labkit.lesson.cell_names import names_in
from labkit.lesson.notebook_paths import likely_notebooks, named_notebook
from labkit.setup.course_folder import KEEPS, notebooks_in, read_notebook, source_of

SET_UP = re.compile(r"^lab = Lab\(", re.MULTILINE)
LAB_NAME = re.compile(r"""^lab = Lab\(\s*["']([^"'\s]+)""", re.MULTILINE)
# The lab's lessons call their answers module; a teacher's own lesson reports the outcome in the cell itself.
OUTCOME = re.compile(r"\banswers_\w+\.(?:reveal|check)_|\.reveal\(|lesson\.claims\(")
HEADING = re.compile(r"#{1,3} ")  # smaller ones divide a section
USES_UP = "uses-up"  # the tag of a cell that cannot run twice on what those above it have made


@dataclass(frozen=True)
class Cell:
    """A code cell; its ``section`` is the id of the heading above it.

    ``checksum`` identifies the source that the lesson came with; it is "" for a cell that the learner added.
    ``label`` is the id that the lesson came with, repeated in the metadata for front ends that don't send ids.
    ``adapted`` and ``wording`` say what a teacher has changed; see ``labkit.teaching.course.originals``.
    """

    id: str
    source: str
    section: str
    uses_up: bool
    checksum: str = ""
    label: str = ""
    adapted: bool = False
    wording: Mapping[str, list[str]] = field(default_factory=dict, compare=False)

    def has_source(self, source: str) -> bool:
        """Return True if this is the cell's saved source, apart from surrounding whitespace."""
        return self.source.strip() == source.strip()

    def is_copy_of(self, other: Cell) -> bool:
        """Return True if both cells began as the same cell of the lesson. A duplicate keeps the label."""
        return bool(self.label) and self.label == other.label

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
    section has made. ``saved_at`` is when the file was written, in nanoseconds since 1970.
    """

    cells: tuple[Cell, ...]
    independent: bool
    saved_at: int = 0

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

    def count_cells(self, sources: Collection[str]) -> int:
        """Return how many of these sources, which must be stripped, are cells of the lesson."""
        return len({cell.source.strip() for cell in self.cells}.intersection(sources))


def find_lesson(variables: Mapping[str, Any], source: str, *, trust_name: bool = True) -> LessonFile | None:
    """Return the lesson of this kernel as it was last saved; None for any other notebook, or if there is no file.

    ``variables`` are the kernel's, and ``source`` is the cell that is about to run. If the notebook was renamed, or the
    front end doesn't name it, this is the lesson with the most cells among those that have run. Without ``trust_name``
    the named notebook is only the first candidate, because nbconvert inherits the name if a notebook starts it.
    """
    named = named_notebook(variables)
    if named and trust_name and named.is_file():
        return _read(named)
    sources = {code.strip() for code in [*variables.get("In", ()), source]}  # IPython keeps its inputs in In
    lessons = _read_all([named] if named else [])
    if named and not named.is_file():
        lessons += [lesson for lesson in _read_all(notebooks_in(named.parent)) if lesson.count_cells(sources)]
    if any(SET_UP.search(code) for code in sources):
        lessons += [lesson for lesson in _read_all(likely_notebooks()) if lesson.set_up.strip() in sources]
    return max(lessons, key=lambda lesson: lesson.count_cells(sources), default=None)


def lab_name() -> str:
    """Return what identifies this kernel's lesson under any file name: the "02" of ``Lab("02")``, or else ""."""
    named = named_notebook({})
    lesson = _read(named) if named else None
    saved = LAB_NAME.search(lesson.set_up) if lesson else None
    # The named file may be gone, or be another lesson by now. Labs that panels and exercises open come later.
    names = [str(lab.lesson) for lab in open_labs.labs()]
    if saved and (saved[1] in names or not names):
        return saved[1]
    return names[0] if names else ""


def lesson_metadata(metadata: Mapping[str, Any], key: str) -> str:
    """Return what a lesson has stored under this key in a cell's metadata, or an empty string."""
    stored = metadata.get("labkit")
    return str(stored.get(key, "")) if isinstance(stored, dict) else ""


def _read_all(paths: list[Path]) -> list[LessonFile]:
    return [lesson for path in paths if (lesson := _read(path))]


def _read(path: Path) -> LessonFile | None:
    """Return the lesson in this file; None if it is no lesson, or cannot be read."""
    # Jupyter empties the file to save it, and keeps a copy until it's done. Once that copy is gone, the file is whole.
    for version in (path, path.with_name(f".~{path.name}"), path):
        with ignoring(UsageError, OSError, ValueError, KeyError, TypeError, AttributeError):
            return _parse(version, version.stat().st_mtime_ns)
    return None


@lru_cache(maxsize=256)
def _parse(path: Path, modified: int) -> LessonFile | None:
    return lesson_in(read_notebook(path), modified)


def lesson_in(notebook: Mapping[str, Any], saved_at: int = 0) -> LessonFile | None:
    """Return the lesson in a notebook's JSON, or None if its first code cell doesn't create a lab."""
    cells = []
    section = ""
    for position, cell in enumerate(notebook["cells"]):
        source = source_of(cell)
        cell_id = cell.get("id", f"cell {position}")  # notebook formats before 4.5 have no ids
        if cell["cell_type"] == "code":
            cells.append(_cell(cell_id, source, section, cell["metadata"]))
        elif HEADING.match(source):
            section = cell_id
    if not cells or not SET_UP.search(cells[0].source):
        return None
    independent = notebook["metadata"].get("labkit", {}).get("independent_sections", False)
    return LessonFile(tuple(cells), independent, saved_at)


def _cell(cell_id: str, source: str, section: str, metadata: Mapping[str, Any]) -> Cell:
    checksum = lesson_metadata(metadata, "checksum")
    return Cell(
        cell_id,
        source,
        section,
        uses_up=USES_UP in metadata.get("tags", ()),
        checksum=checksum,
        label=lesson_metadata(metadata, "id"),
        adapted=bool(lesson_metadata(metadata, "adapted")),
        wording=metadata["labkit"].get("wording", {}) if checksum else {},
    )
