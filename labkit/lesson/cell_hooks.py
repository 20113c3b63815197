"""What a lesson's kernel does before it runs a cell, so that cells can be run in any order.

It runs the set-up cell if that has not run, or its lab was closed. When a section begins, the experiment of the section
before ends, so that no worker, name or queue of it is in the way. A cell that uses up what those above it have made
gets it anew when it is run again.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

from labkit.clients.program import lesson_versions
from labkit.errors import LabError
from labkit.lab import open_labs
from labkit.lesson.kept_programs import keep
from labkit.lesson.lesson_file import KEEPS, SET_UP, Cell, LessonFile, find_lesson
from labkit.live.display import show_players
from labkit.log import ignoring
from labkit.notebook import STOPPED, in_notebook, interrupted

CLOSES = "lab.close()"


class CellHooks:
    """``before`` and ``after`` run with each cell of one kernel; ``visit`` gets the cell's syntax tree."""

    def __init__(self, shell: Any) -> None:
        self._shell = shell
        self._section: str | None = None  # that of the present experiment
        self._ran: dict[
            str, str
        ] = {}  # the source of its cells by their ids, in the order in which they first ran
        self._taps: list[open_labs.Tap] = []  # those of the set-up cell
        self._skipped = False  # a cell above the present one, in the same section
        self._in_hook = False  # True while ``before`` runs other cells
        self._refusal = ""  # why the present cell must not run

    def before(self, info: Any) -> None:
        """Prepare the lab for this cell; ``info`` is what IPython tells about it."""
        source, cell_id = info.raw_cell, getattr(info, "cell_id", None)
        if self._in_hook:
            return
        self._skipped, self._refusal = False, ""
        if SET_UP.search(source):
            self._section = None
        elif lesson := find_lesson(self._shell.user_ns, source):
            try:
                if self._set_up(lesson, source):
                    cell = lesson.find(cell_id, source, self._section)
                    if lesson.independent and cell:
                        self._enter_section(lesson, cell, source)
                        self._skipped = any(above.id not in self._ran for above in lesson.above(cell))
                    self._write_programs(lesson.programs(cell), source, saved=cell is not None)
            except KeyboardInterrupt:
                self._refusal = STOPPED

    def visit(self, tree: Any) -> Any:
        """Keep IPython from running a refused cell, in the way that it provides for transformers of the syntax tree."""
        if self._refusal:
            from IPython.core.error import InputRejected

            refused = InputRejected(self._refusal)
            refused._render_traceback_ = lambda: [self._refusal]  # type: ignore[attr-defined]
            raise refused
        return tree

    def after(self, result: Any) -> None:
        """If the cell failed in a section that was not run from its beginning, say so. Offer to play its runs."""
        show_players(getattr(result.result, "playable_runs", ()))
        error = result.error_in_exec
        if self._skipped and error is not None and not interrupted(error):
            print("This cell may need those above it: run all cells from the last heading on.")

    def _set_up(self, lesson: LessonFile, source: str) -> bool:
        """Run the set-up cell unless its lab is open. Return False if there is none afterwards."""
        lab = self._shell.user_ns.get("lab")
        if open_labs.is_open(lab):
            return True
        if lab is not None and source.startswith(CLOSES):
            return False
        print("The set-up cell at the top had to run first. It runs now.")
        self._section = None
        if not (succeeded := self._run(lesson.set_up).success):
            self._refusal = "The set-up cell did not succeed, so this cell was not run."
        return succeeded

    def _run(self, source: str) -> Any:
        """Run another cell before the present one, and return IPython's result."""
        self._in_hook = True
        try:
            return self._shell.run_cell(source, store_history=False)
        finally:
            self._in_hook = False

    def _enter_section(self, lesson: LessonFile, cell: Cell, source: str) -> None:
        """Begin an experiment if this cell begins a section, perhaps again, or has used up what it needs."""
        if cell.section != self._section or cell.id == next(iter(self._ran), None):
            self._begin(cell.section)
        elif cell.uses_up and cell.id in self._ran:
            self._run_again({one.id: self._ran[one.id] for one in lesson.above(cell) if one.id in self._ran})
        self._ran[cell.id] = source

    def _begin(self, section: str) -> None:
        if self._section is None:
            self._taps = open_labs.taps()
        else:
            with ignoring(LabError):  # if the broker is down, the cell itself says so
                open_labs.begin_all(keep=self._taps)
        self._section, self._ran = section, {}

    def _run_again(self, sources: dict[str, str]) -> None:
        """Run these cells of the section in a new experiment. Their outputs are in the notebook already."""
        from IPython.utils.capture import capture_output

        print("This cell needs those above it, so they run again first.")
        self._begin(self._section or "")
        for cell_id, source in sources.items():
            with capture_output():
                result = self._run(source)
            if not result.success:
                self._refusal = "One of them did not succeed, so this cell was not run."
                return
            self._ran[cell_id] = source

    def _write_programs(self, writing: dict[str, str], source: str, *, saved: bool) -> None:
        """Write the programs whose cells were skipped: all if this cell names one, and those that are missing.

        A helper may start a program, and a program may import another. A cell that was never ``saved`` has no place in
        the lesson, so it gets programs only if it names one.
        """
        named = any(name in source for name in writing)
        if KEEPS.match(source) or source.startswith(CLOSES) or not (named or saved):
            return
        for name in [name for name in writing if name not in lesson_versions]:
            line, _, text = writing[name].partition("\n")
            missing = not Path(name).exists()
            if line.startswith("%%keep") and (named or missing):
                keep(line.removeprefix("%%keep"), text)
            elif missing:
                Path(name).write_text(text, encoding="utf-8")


def register() -> None:
    """Do this before each cell from now on, if this Python is a notebook's kernel."""
    if in_notebook():
        from IPython import get_ipython

        shell = get_ipython()
        hooks = CellHooks(shell)
        shell.register_magic_function(keep, "cell")  # %%keep
        shell.ast_transformers.append(hooks)
        shell.events.register("pre_run_cell", hooks.before)
        shell.events.register("post_run_cell", hooks.after)


register()
