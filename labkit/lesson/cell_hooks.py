"""What a lesson's kernel does before it runs a cell, so that cells can be run in any order.

It runs the set-up cell if that has not run, or its lab was closed. When a section begins, the experiment of the section
before ends, so that no worker, name or queue of it is in the way. A cell that uses up what those above it have made
gets it anew when it is run again. A cell whose inputs are missing or stale is not run, and an outcome cell is told what
the learner has changed.
"""

import html
import os
import re
from pathlib import Path
from typing import Any

lazy from IPython.utils.capture import capture_output

from labkit.base.log import ignoring
from labkit.base.notebook import STOPPED, in_notebook, interrupted, show, take_interventions
from labkit.compare.course_file import load_course
from labkit.errors import LabError, SetupError
from labkit.lab import open_labs
from labkit.lesson import changes
from labkit.lesson.cards import card, html_lines
from labkit.lesson.cell_finder import CellFinder, Request
from labkit.lesson.cell_history import CellHistory, Execution
from labkit.lesson.cell_names import acts_on_lab, names_in
from labkit.lesson.kept_programs import keep, keep_arguments, mention_edits, provide
from labkit.lesson.lesson_file import SET_UP, Cell, LessonFile, find_lesson
from labkit.lesson.notebook_paths import VS_CODE_VARIABLE
from labkit.lesson.program_file import ProgramFile
from labkit.lesson.restart_button import offer_restarts
from labkit.live.display import show_players
from labkit.setup.course_folder import KEEPS

CLOSES = "lab.close()"
NOT_READY = "There's no result to show yet"
# The key in an output's metadata that tells the slides which cell to run first.
NEEDS_KEY = "labkit_needs"


class CellHooks:
    """``before`` and ``after`` run with each cell of one kernel; ``visit`` gets the cell's syntax tree."""

    def __init__(self, shell: Any) -> None:
        self._shell = shell
        self._section: str | None = None  # that of the present experiment
        # The source of its cells by their ids, in the order in which they first ran
        self._ran: dict[str, str] = {}
        self._executions: list[Execution] = []  # in the present experiment, including those of unsaved cells
        self._taps: list[open_labs.Tap] = []  # those of the set-up cell
        self._skipped = False  # a step of the experiment above the present cell, in the same section
        self._in_hook = False  # True while ``before`` runs other cells
        self._refusal = ""  # why the present cell must not run
        self._postponed = False  # the present cell has to wait for a cell above it
        self._is_written = False  # ``before`` has saved the present cell's program in place of %%writefile
        self._is_guarded = False  # the present cell reports a changed experiment
        self._history = CellHistory(shell.user_ns)
        self._execution: Execution | None = None  # of the present cell
        self._finder = CellFinder()
        self._folder_checked = False

    def before(self, info: Any) -> None:
        """Prepare the lab for this cell; ``info`` is what IPython tells about it."""
        if self._in_hook:
            return
        request = Request.from_message(info.raw_cell, self._shell.get_parent())
        lesson = self._find_lesson(request)
        self._reset()
        if not (info.store_history or (lesson and lesson.count_cells([request.source.strip()]))):
            return  # the front end's own code: VS Code sends some to list variables, for example
        cell = self._finder.find(lesson, request) if lesson else None
        if SET_UP.search(request.source):
            self._start_set_up(lesson, request.source)
        elif lesson:
            self._enter_folder()
            try:
                if self._set_up(lesson, request.source):
                    self._prepare(lesson, cell, request.source)
            except KeyboardInterrupt:
                self._refusal = STOPPED
            except SetupError as error:
                self._refusal = str(error)

    def catch_up(self) -> None:
        """Take note of the set-up cell if it is running now: in most kernels, its imports register the hooks."""
        message = self._shell.get_parent()
        request = Request.from_message(message.get("content", {}).get("code", ""), message)
        if SET_UP.search(request.source) and (lesson := self._find_lesson(request)):
            self._finder.find(lesson, request)
            self._start_set_up(lesson, request.source)

    def visit(self, tree: Any) -> Any:
        """Keep IPython from running a refused cell, in the way that it provides for transformers of the syntax tree."""
        if self._refusal:
            from IPython.core.error import InputRejected

            refused = InputRejected(self._refusal)
            refused._render_traceback_ = lambda: [self._refusal]  # type: ignore[attr-defined]
            raise refused
        if self._postponed or self._is_written:
            tree.body = []
        elif self._is_guarded and tree.body:
            return changes.guarded(tree)
        return tree

    def after(self, result: Any) -> None:
        """If the cell failed in a section that was not run from its beginning, say so. Offer to play its runs."""
        show_players(getattr(result.result, "playable_runs", ()))
        if self._execution is not None and not self._in_hook:
            self._execution.load.stop()
            self._execution.succeeded = result.success
            self._execution.changes += take_interventions()
            self._execution = None
        error = result.error_in_exec
        if self._skipped and error is not None and not interrupted(error):
            print("You skipped a step of this experiment. Run this section's cells in order, from the top.")

    def _reset(self) -> None:
        """Forget what concerned the previous cell."""
        self._skipped = False
        self._postponed = False
        self._is_written = False
        self._is_guarded = False
        self._refusal = ""
        if self._execution is not None:
            self._execution.load.stop()
        self._execution = None
        changes.current = changes.CellOutcome()

    def _find_lesson(self, request: Request) -> LessonFile | None:
        return find_lesson(self._shell.user_ns, request.source, trust_name=bool(request.handle))

    def _start_set_up(self, lesson: LessonFile | None, source: str) -> None:
        self._section = None
        if lesson:
            self._enter_folder()
            self._execution = self._record(lesson, lesson.cells[0], source)

    def _enter_folder(self) -> None:
        """Move to the notebook's folder, where the learner's programs are, if VS Code started the kernel elsewhere.

        This happens only once, so the learner can still change directories.
        """
        notebook = self._shell.user_ns.get(VS_CODE_VARIABLE)
        if notebook and not self._folder_checked:
            self._folder_checked = True
            with ignoring(OSError):  # a remote kernel doesn't have that folder
                os.chdir(Path(notebook).parent)

    def _prepare(self, lesson: LessonFile, cell: Cell | None, source: str) -> None:
        """Get the lab and the programs ready for a cell, or postpone it. ``cell`` is None if it was never saved."""
        if lesson.independent and cell:
            self._enter_section(lesson, cell)
            if needed := self._first_needed(lesson, cell, source):
                self._postpone(cell, needed)
                return
            self._ran[cell.id] = source
        _adopt_programs(lesson)
        self._replace_writefile(source)
        self._write_programs(lesson, cell, source)
        self._execution = self._record(lesson, cell, source)
        self._execution.load.start()
        if lesson.independent and cell:
            self._skipped = any(self._was_skipped(step) for step in lesson.above(cell))
        changes.current.adapted = bool(cell and cell.adapted)
        if cell and cell.is_outcome:
            steps = [
                self._latest_version(step) or self._history.latest(step)
                for step in lesson.experiment_of(cell)
            ]
            inputs = [self._shell.user_ns.get(name) for name in sorted(names_in(source).inputs)]
            executions = [*filter(None, steps), self._execution]
            changes.current = changes.CellOutcome(
                changes=self._history.changes_behind(executions),
                loads=self._history.loads_behind(executions),
                runs=changes.runs_among(inputs),
                adapted=cell.adapted,
                wording=cell.wording,
            )
            self._is_guarded = cell.adapted or bool(changes.current.changes)

    def _record(self, lesson: LessonFile, cell: Cell | None, source: str) -> Execution:
        execution = self._history.start(cell, source, changes.changes_in(lesson, cell, source))
        self._executions.append(execution)
        return execution

    def _latest_version(self, step: Cell) -> Execution | None:
        """Return the present experiment's latest run of this step or of the learner's copy of it, if there is one."""
        for execution in reversed(self._executions):
            if execution.performs(step):
                return execution
        return None

    def _first_needed(self, lesson: LessonFile, cell: Cell, source: str) -> Cell | None:
        """Return the first cell of the section that has to run, or run again, before this one."""
        needed = [self._history.first_stale(lesson, cell, source)]
        for step in lesson.experiment_of(cell) if cell.is_outcome else ():
            execution = self._latest_version(step)
            if execution is None and (not acts_on_lab(step.source) or self._is_baseline(lesson, step, cell)):
                execution = self._history.latest(step)
            if not (execution and execution.succeeded):
                needed.append(step)
        return min(filter(None, needed), key=lesson.cells.index, default=None)

    def _is_baseline(self, lesson: LessonFile, step: Cell, outcome: Cell) -> bool:
        """Return True if this step is a finished run that a later one is compared with, so it needn't be repeated."""
        return step != lesson.experiment_of(outcome)[-1] and self._has_finished_run(step)

    def _was_skipped(self, step: Cell) -> bool:
        """Return True if the experiment lacks this step. A finished run outlasts a visit to another section."""
        if not (step.uses_lab and acts_on_lab(step.source)):
            return False
        return self._latest_version(step) is None and not self._has_finished_run(step)

    def _has_finished_run(self, step: Cell) -> bool:
        execution = self._history.latest(step)
        values = [self._shell.user_ns.get(name) for name in names_in(step.source).assigns]
        return bool(execution and execution.succeeded and changes.runs_among(values))

    def _postpone(self, cell: Cell, needed: Cell) -> None:
        """Show which cell has to run first, instead of running this one."""
        self._postponed = True
        self._ran.pop(cell.id, None)
        self._executions = [earlier for earlier in self._executions if not earlier.performs(cell)]
        execution = self._history.latest(needed)
        first_line = needed.source.strip().partition("\n")[0]
        metadata = {}
        if execution is not None and not execution.succeeded:
            advice = (
                "An earlier cell didn't finish. Fix any mistake that it reported, run it again, and continue from"
                " there. That cell starts with this line:"
            )
        else:
            metadata[NEEDS_KEY] = needed.id
            advice = (
                "An earlier cell has to run first. Run it and continue from there. That cell starts with"
                " this line:"
            )
        markup = f"{html_lines(advice)}<code>{html.escape(first_line)}</code>"
        text = f"{NOT_READY}. {advice}\n{first_line}\n"
        show(text, card("hint", html.escape(NOT_READY), markup), metadata)

    def _set_up(self, lesson: LessonFile, source: str) -> bool:
        """Run the set-up cell unless its lab is open. Return False if there is none afterwards."""
        lab = self._shell.user_ns.get("lab")
        if open_labs.is_open(lab):
            return True
        if lab is not None and source.startswith(CLOSES):
            return False
        print("Running the setup cell at the top first.")
        self._section = None
        if not (succeeded := self._run(lesson, lesson.cells[0], lesson.set_up)):
            self._refusal = "The setup cell failed, so this cell didn't run."
        return succeeded

    def _run(self, lesson: LessonFile, cell: Cell, source: str) -> bool:
        """Run another cell before the present one, and return whether it succeeded."""
        execution = self._record(lesson, cell, source)
        self._in_hook = True
        try:
            with execution.load:
                execution.succeeded = bool(self._shell.run_cell(source, store_history=False).success)
        finally:
            self._in_hook = False
        return execution.succeeded

    def _enter_section(self, lesson: LessonFile, cell: Cell) -> None:
        """Begin an experiment if this cell begins a section, perhaps again, or has used up what it needs."""
        ran_above = [above for above in lesson.above(cell) if above.id in self._ran]
        # A cell that has to wait for a step above it mustn't discard that step when it runs again.
        starts_over = cell.id == next(iter(self._ran), None) and not any(
            above.uses_lab for above in ran_above
        )
        if cell.section != self._section or starts_over:
            self._begin(cell.section)
        elif cell.uses_up and cell.id in self._ran:
            self._run_again(lesson, ran_above)

    def _begin(self, section: str) -> None:
        if self._section is None:
            self._taps = open_labs.taps()
        else:
            with ignoring(LabError):  # if the broker is down, the cell itself says so
                open_labs.begin_all(keep=self._taps)
        take_interventions()  # they concerned the experiment that has just ended
        self._section = section
        self._ran = {}
        self._executions = []

    def _run_again(self, lesson: LessonFile, cells: list[Cell]) -> None:
        """Run these cells of the section in a new experiment. Their outputs are in the notebook already."""
        print("This cell needs a fresh start, so the lab is rerunning the cells above it first.")
        sources = self._ran
        self._begin(self._section or "")
        for cell in cells:
            with capture_output():
                succeeded = self._run(lesson, cell, sources[cell.id])
            if not succeeded:
                self._refusal = "One of the cells above failed, so this cell didn't run."
                return
            self._ran[cell.id] = sources[cell.id]

    def _replace_writefile(self, source: str) -> None:
        """Save a ``%%writefile`` cell as ``%%keep`` would, because IPython overwrites edits to the file."""
        line, _, text = source.partition("\n")
        if line.startswith("%%writefile") and (arguments := keep_arguments(line)):
            keep(arguments, text)
            self._is_written = True

    def _write_programs(self, lesson: LessonFile, cell: Cell | None, source: str) -> None:
        """Provide the programs of the cells above: all of them if this cell names one, and those that are missing.

        A helper may start a program, and a program may import another. A cell that was never saved has no place in
        the lesson, so it gets programs only if it names one.
        """
        writers = lesson.program_cells(cell)
        named = [name for name in writers if re.search(rf"\b{re.escape(name)}", source)]
        if KEEPS.match(source) or source.startswith(CLOSES) or not (named or cell):
            return
        for name, writer in writers.items():
            line, _, text = writer.source.partition("\n")
            arguments = keep_arguments(line)
            if arguments and (named or not Path(name).exists()):
                provide(arguments, text, lesson.saved_at)
                if name in named:
                    mention_edits(name)


def _adopt_programs(lesson: LessonFile) -> None:
    """Record the unedited files that have no record, because ``%%writefile`` wrote them."""
    for name, writer in lesson.program_cells(None).items():
        file = ProgramFile(name)
        if file.path.is_file() and file.origin() is None:
            text = writer.source.partition("\n")[2]
            with ignoring(OSError):
                if file.contains(text) or not changes.program_differs(name, writer):
                    file.adopt()


def register() -> None:
    """Do this before each cell from now on, if this Python is a notebook's kernel."""
    if in_notebook():
        from IPython import get_ipython

        load_course()
        shell = get_ipython()
        hooks = CellHooks(shell)
        shell.register_magic_function(keep, "cell")  # %%keep
        shell.ast_transformers.append(hooks)
        shell.events.register("pre_run_cell", hooks.before)
        shell.events.register("post_run_cell", hooks.after)
        offer_restarts(shell)
        hooks.catch_up()


register()
