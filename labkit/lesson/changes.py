"""Tell whether the learner has changed an experiment, and report its outcome without an error if so.

A change is a phrase that completes "You …", such as "changed worker.py".
"""

import ast
import contextlib
import traceback
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from labkit.base.log import ignoring, logger
from labkit.base.machine_load import LoadWatch, was_busy
from labkit.base.notebook import show
from labkit.lesson.cards import card, html_lines, paragraph
from labkit.lesson.changed_card import explanations, show_changed
from labkit.lesson.lesson_file import Cell, LessonFile
from labkit.lesson.program_file import digest
from labkit.results.comparisons.comparison import Comparison
from labkit.results.one_run.run import Run

EDITED = "changed the experiment"
PAUSED = "The lab was paused during this experiment"
NO_SUMMARY = "The lab can't summarize this version of the experiment. Its output above shows what happened."


@dataclass
class CellOutcome:
    """What the running cell knows about the experiment behind it; ``reported`` once its result has been shown.

    ``changes`` are the learner's. ``adapted`` means that the teacher has changed the experiment, so that the lab's
    fixed text and checks don't apply. ``wording`` has the lab's own options if the teacher has edited them.
    """

    changes: list[str] = field(default_factory=list)
    runs: list[Run | Comparison] = field(default_factory=list)
    reported: bool = False
    loads: list[LoadWatch] = field(default_factory=list)
    adapted: bool = False
    wording: Mapping[str, list[str]] = field(default_factory=dict)

    def was_busy(self) -> bool:
        """Return True if a verdict would call one of the runs busy, or if the computer was busy during the cells."""
        for result in self.runs:
            runs = result.runs if isinstance(result, Comparison) else [result]
            if any(run.facts.was_busy for run in runs):
                return True
        return was_busy(self.loads)


current = CellOutcome()  # replaced before each cell of a lesson


def changes_in(lesson: LessonFile, cell: Cell | None, source: str) -> list[str]:
    """Return how a cell and the programs that it runs differ from the original lesson.

    In a notebook without checksums, nothing counts as changed.
    """
    if not lesson.cells[0].checksum:
        return []
    changes = [] if cell is not None and digest(source) == cell.checksum else [EDITED]
    if cell is None or cell.is_outcome:
        return changes
    for name, writer in lesson.program_cells(cell).items():
        # A helper function may start the section's program without the cell naming it.
        may_run = name in source or (cell.uses_lab and writer.section == cell.section)
        if may_run and program_differs(name, writer):
            changes.append(f"changed {name}")
    return changes


def program_differs(name: str, writer: Cell) -> bool:
    """Return True if this file differs from the program that its cell had in the original lesson."""
    magic_line = writer.source.partition("\n")[0]
    with ignoring(OSError):  # a missing program gets its own error when it is started
        text = Path(name).read_text(encoding="utf-8", errors="replace")
        return digest(f"{magic_line}\n{text}") != writer.checksum
    return False


def runs_among(values: list[object]) -> list[Run | Comparison]:
    """Return the runs and comparisons among these values, including those in lists, tuples and dictionaries."""
    runs: dict[int, Run | Comparison] = {}
    for value in values:
        if isinstance(value, dict):
            value = list(value.values())
        items = value if isinstance(value, list | tuple) else [value]
        runs |= {id(item): item for item in items if isinstance(item, Run | Comparison)}
    return list(runs.values())


def guarded(tree: ast.Module) -> ast.Module:
    """Return an outcome cell's syntax tree wrapped in ``tolerating_errors``."""
    *statements, last = tree.body
    if isinstance(last, ast.Expr):
        # IPython displays a cell's last value only if it is at the top level.
        last = ast.Expr(ast.Call(_reference("display_value"), [last.value], []))
    guard = ast.withitem(ast.Call(_reference("tolerating_errors"), [], []))
    tree.body = [ast.With([guard], [*statements, last])]
    return ast.fix_missing_locations(tree)


def _reference(function: str) -> ast.expr:
    """Return an expression for a function of this module that works without a name in the learner's namespace."""
    return ast.parse(f"__import__('sys').modules[{__name__!r}].{function}", mode="eval").body


def display_value(value: object) -> None:
    """Display a value as IPython displays the last value of a cell."""
    from IPython.display import display

    if value is not None:
        display(value)


@contextlib.contextmanager
def tolerating_errors() -> Iterator[None]:
    """Explain the runs instead of showing a traceback if an outcome cell can't evaluate a changed experiment."""
    try:
        yield
    except Exception as error:
        # A teacher needs to see the errors in their own code.
        if not (current.changes or _raised_in_answers(error)):
            raise
        logger.debug("The outcome cell does not fit the changed experiment", exc_info=True)
        explain_runs()


def _raised_in_answers(error: Exception) -> bool:
    frames = traceback.walk_tb(error.__traceback__)
    return any(frame.f_globals.get("__name__", "").startswith("labkit.exercises.") for frame, _ in frames)


def explain_runs() -> None:
    """Show what happened in the running cell's experiment, unless the cell has done that already."""
    if not (report_pause() or current.reported):
        show_changed(current.changes, explanations(current.runs) or [paragraph(NO_SUMMARY)])
    current.reported = True


def report_pause() -> bool:
    """Return True if the lab was suspended during the running cell's experiment, and say so in place of an outcome."""
    seconds = sum(watch.paused_seconds for watch in current.loads)
    if seconds and not current.reported:
        advice = (
            f"The pause lasted about {seconds:,.0f} seconds, so the results aren't reliable."
            " Run this section again from the top."
        )
        show(f"{PAUSED}. {advice}", card("hint", PAUSED, html_lines(advice)))
        current.reported = True
    return seconds > 0
