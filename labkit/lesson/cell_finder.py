"""Work out which cell of a lesson the kernel has been asked to run.

JupyterLab sends the cell's id. VS Code sends a URI instead, along with the cell's metadata, where the lessons repeat
the id. nbconvert, nbclient and papermill send only the source, but they run the cells in order.
"""

import difflib
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from labkit.lesson.lesson_file import Cell, LessonFile, lesson_metadata

MIN_SIMILARITY = 0.8  # between an edit that hasn't been saved and the cell in the file


@dataclass(frozen=True)
class Request:
    """Code to run. ``handle`` is the front end's name for its cell, and ``label`` is the id in the cell's metadata."""

    source: str
    handle: str = ""
    label: str = ""

    @classmethod
    def from_message(cls, source: str, message: Mapping[str, Any]) -> Request:
        """Return the request for this source, with what its ``execute_request`` message says about the cell."""
        metadata = message.get("metadata") or {}
        return cls(source, str(metadata.get("cellId") or ""), lesson_metadata(metadata, "id"))


class CellFinder:
    """Matches the requests of one kernel to cells, using the earlier matches to settle doubtful ones."""

    def __init__(self) -> None:
        self._handles_are_ids = False
        self._ids: dict[str, str] = {}  # by handle
        self._previous_id = ""

    def find(self, lesson: LessonFile, request: Request) -> Cell | None:
        """Return the cell that is about to run, or None for a new cell that hasn't been saved."""
        candidates = self._candidates(lesson, request)
        if not candidates:
            return None
        cell = min(candidates, key=lambda candidate: self._rank(lesson, request, candidate))
        self._previous_id = cell.id
        if request.handle:
            self._ids[request.handle] = cell.id
        return cell

    def _candidates(self, lesson: LessonFile, request: Request) -> list[Cell]:
        """Return the cells that fit the most reliable clue."""
        with_id = [cell for cell in lesson.cells if cell.id == request.handle]
        if with_id or (self._handles_are_ids and request.handle):
            self._handles_are_ids = True
            return with_id or self._originals(lesson, request)
        if request.label:
            # A pasted copy of a cell has the same label.
            labeled = [cell for cell in lesson.cells if cell.label == request.label]
            return [cell for cell in labeled if cell.has_source(request.source)] or labeled
        if same_source := [cell for cell in lesson.cells if cell.has_source(request.source)]:
            return same_source
        if seen_before := [cell for cell in lesson.cells if cell.id == self._ids.get(request.handle)]:
            return seen_before
        return _most_similar(lesson, request.source)

    def _originals(self, lesson: LessonFile, request: Request) -> list[Cell]:
        """Return the cells that an unsaved cell is an exact copy of."""
        # Without a label, a single line may match a cell of another section by coincidence.
        if not request.label and "\n" not in request.source.strip():
            return []
        return [cell for cell in lesson.cells if cell.has_source(request.source)]

    def _rank(self, lesson: LessonFile, request: Request, cell: Cell) -> tuple[bool, bool, bool, bool, int]:
        """Return a sort key for cells that look alike; the most likely cell has the smallest."""
        previous = next((other for other in lesson.cells if other.id == self._previous_id), lesson.cells[0])
        cells_between = (lesson.cells.index(cell) - lesson.cells.index(previous) - 1) % len(lesson.cells)
        return (
            cell.id != self._ids.get(request.handle),
            cell.id in self._ids.values(),  # it has another handle
            cells_between > 0,
            cell.section != previous.section,
            cells_between,
        )


def _most_similar(lesson: LessonFile, source: str) -> list[Cell]:
    """Return the cells that this source seems to be an edit of."""
    if "\n" not in source.strip():  # one line resembles too many others
        return []
    best_ratio = MIN_SIMILARITY
    best: list[Cell] = []
    for cell in lesson.cells:
        matcher = difflib.SequenceMatcher(None, cell.source.split(), source.split(), autojunk=False)
        ratio = matcher.ratio()
        if ratio > best_ratio:
            best_ratio = ratio
            best = [cell]
        elif ratio == best_ratio:
            best.append(cell)
    return best
