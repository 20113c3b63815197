"""Remember which run of which cell produced each variable, so that a lesson never reports a stale result."""

from collections.abc import Collection, Iterator
from dataclasses import dataclass, field

from labkit.base.machine_load import LoadWatch
from labkit.lesson.cell_names import names_in
from labkit.lesson.lesson_file import Cell, LessonFile


@dataclass(eq=False)
class Execution:
    """One run of a cell; ``cell`` is None for a cell that was never saved.

    ``changes`` says how this run differed from the original lesson. ``inputs`` are the runs whose variables it read.
    ``load`` tells how busy the computer was meanwhile.
    """

    cell: Cell | None
    source: str
    changes: list[str] = field(default_factory=list)
    inputs: list[Execution] = field(default_factory=list)
    succeeded: bool = False
    load: LoadWatch = field(default_factory=LoadWatch)

    def performs(self, step: Cell) -> bool:
        """Return True if this is a run of that step, or of a copy that takes its place.

        A cell that the learner has added counts as a copy if it uses the lab to assign all of the step's variables.
        """
        if self.cell is not None:
            if self.cell.id == step.id or self.cell.is_copy_of(step):
                return True
            # Only the lesson's own cells have labels, and none of them replaces another.
            if bool(self.cell.label) == bool(step.label):
                return False
        names = names_in(self.source)
        results = names_in(step.source).assigns
        return "lab" in names.inputs and bool(results) and results <= names.assigns


class CellHistory:
    """The latest run of each cell in one kernel; ``variables`` are the names that the kernel has defined."""

    def __init__(self, variables: Collection[str]) -> None:
        self._variables = variables
        self._by_cell: dict[str, Execution] = {}
        self._by_variable: dict[str, Execution] = {}

    def start(self, cell: Cell | None, source: str, changes: list[str]) -> Execution:
        """Record that a cell is about to run. Its variables are stale until the caller sets ``succeeded``."""
        names = names_in(source)
        inputs = [self._by_variable[name] for name in sorted(names.inputs) if name in self._by_variable]
        execution = Execution(cell, source, changes, inputs)
        self._by_variable |= dict.fromkeys(names.assigns, execution)
        if cell is not None:
            self._by_cell[cell.id] = execution
        return execution

    def latest(self, cell: Cell) -> Execution | None:
        """Return the latest run of a cell, or None if it hasn't run."""
        return self._by_cell.get(cell.id)

    def first_stale(self, lesson: LessonFile, cell: Cell, source: str) -> Cell | None:
        """Return the cell of this section that has to run first, or None if this cell's inputs are current."""
        needed = names_in(source).inputs
        providers = {
            name: above for above in lesson.above(cell) for name in self._provided_by(above) & needed
        }
        stale = [provider for name, provider in providers.items() if not self._is_current(name, cell.section)]
        if not stale:
            return None
        first = min(stale, key=lesson.cells.index)
        return self.first_stale(lesson, first, self._source_of(first)) or first

    def changes_behind(self, executions: list[Execution]) -> list[str]:
        """Return what the learner changed in these runs and in all runs that they depend on."""
        changes = (change for execution in _with_inputs(executions) for change in execution.changes)
        return list(dict.fromkeys(changes))

    def loads_behind(self, executions: list[Execution]) -> list[LoadWatch]:
        """Return the computer's load during these runs and during all runs that they depend on."""
        return [execution.load for execution in _with_inputs(executions)]

    def _source_of(self, cell: Cell) -> str:
        # The learner may have run an edit that isn't saved yet.
        execution = self.latest(cell)
        return execution.source if execution else cell.source

    def _provided_by(self, cell: Cell) -> frozenset[str]:
        names = names_in(self._source_of(cell))
        return names.assigns | {name for name in names.imports if name not in self._variables}

    def _is_current(self, name: str, section: str) -> bool:
        execution = self._by_variable.get(name)
        if execution is None:
            return name in self._variables
        if not execution.succeeded or (execution.cell and execution.cell.section != section):
            return False
        return not any(self._superseded(earlier, section) for earlier in _with_inputs(execution.inputs))

    def _superseded(self, execution: Execution, section: str) -> bool:
        cell = execution.cell
        return cell is not None and cell.section == section and self.latest(cell) is not execution


def _with_inputs(executions: list[Execution]) -> Iterator[Execution]:
    """Yield these runs and everything they depend on, each once."""
    seen: set[Execution] = set()
    pending = list(executions)
    while pending:
        execution = pending.pop(0)
        if execution not in seen:
            seen.add(execution)
            pending += execution.inputs
            yield execution
