"""Run a course's notebook as a student would, and find what they would trip over.

Problems are errors, outcomes that match none of the options, and solutions that fail their own checker. Not every
reordering of reworded options can be detected, so the right answers are listed for the teacher to read.
"""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import unquote

import nbformat
from nbformat import NotebookNode

from labkit.base.words import listed
from labkit.exercises.shared.exercise import CORRECT
from labkit.lesson.cell_names import names_in
from labkit.lesson.handout import ExecutedNotebook, plain_text
from labkit.lesson.lesson_file import OUTCOME, lesson_in
from labkit.lesson.predictions import ASKED, OUTCOME_KEY
from labkit.setup.course_folder import (
    NOTEBOOK_LINK,
    notebook_text,
    notebooks_in,
    omitted_lessons,
    read_notebook,
)
from labkit.teaching.course.originals import ANSWER
from labkit.teaching.course.solutions import solution_checks

MAY_FAIL = "raises-exception"  # nbclient's tag for a cell whose error doesn't end the run
# The lesson refuses to run a cell after the one that it needs has failed.
FOLLOW_UP_ERROR = "InputRejected"
SOLUTION_ID = "labkit-solution-"  # the start of the ID of a cell that checks a solution
HEADING = re.compile(r"^#+ +(.+)$", re.MULTILINE)


@dataclass(frozen=True)
class CellFinding:
    """What to tell the teacher about a cell, counted from 1, below a ``heading``.

    Only a problem has ``advice``. A right answer ``is_unconfirmed`` if it rests on the order of reworded options.
    """

    cell: int
    heading: str
    text: str
    advice: str = ""
    is_unconfirmed: bool = False


def write_trial(path: Path, folder: Path) -> Path:
    """Write a copy of a notebook that also checks its solutions, and continues after an error. Return its path."""
    notebook = nbformat.reads(notebook_text(read_notebook(path)), as_version=4)
    cells = []
    for number, cell in enumerate(notebook.cells, 1):
        cell.setdefault("id", f"cell-{number}")
        cell.metadata.number = number
        cells.append(cell)
        if cell.cell_type != "code":
            continue
        cell.outputs = []
        cell.metadata.pop("execution", None)
        cell.metadata.should_fail = MAY_FAIL in cell.metadata.get("tags", ())
        cell.metadata.tags = sorted({*cell.metadata.get("tags", ()), MAY_FAIL})
        for code in solution_checks(cell.source):
            metadata = {"number": number, "tags": [MAY_FAIL]}
            cells.append(nbformat.v4.new_code_cell(code, id=f"{SOLUTION_ID}{len(cells)}", metadata=metadata))
    notebook.cells = cells
    notebook.nbformat_minor = max(notebook.nbformat_minor, 5)  # the first version with IDs
    nbformat.write(notebook, folder / path.name)
    return folder / path.name


def findings_in(trial: ExecutedNotebook, course: Path) -> list[CellFinding]:
    """Return the problems in a trial that has run, and the right answer to each prediction that isn't the lab's."""
    cells = trial.notebook.cells
    # A solution is checked under the number of its exercise, whose own error comes first.
    errors = dict(reversed(list(_errors(trial))))
    found = [*errors.items(), *_outcomes(cells), *_dead_links(cells, course), *_missing_setup(trial.notebook)]
    found += _solved_exercises(cells)
    if not errors:
        found += _unjudged(cells)
    found.sort(key=lambda entry: entry[0])
    return [CellFinding(number, _heading_above(number, cells), *message) for number, message in found]


# A cell's number, and the fields of its finding from ``text`` on
Entry = tuple[int, tuple[str, str] | tuple[str, str, bool]]


def _errors(trial: ExecutedNotebook) -> Iterator[Entry]:
    for cell in trial.notebook.cells:
        for output in cell.get("outputs", ()):
            is_error = output.output_type == "error" and output.ename != FOLLOW_UP_ERROR
            if is_error and not cell.metadata.get("should_fail"):
                message = " ".join(output.evalue.split())
                if cell.id.startswith(SOLUTION_ID):
                    yield cell.metadata.number, (message, "Fix the exercise's solution or its checker.")
                else:
                    advice = "Run this section in JupyterLab to see the whole error."
                    yield cell.metadata.number, (f"{output.ename}: {message}", advice)
    if trial.problem:
        started = [cell for cell in trial.notebook.cells if cell.metadata.get("execution")]
        last = (started or trial.notebook.cells)[-1]
        advice = "Fix this cell. The cells below it weren't checked."
        yield last.metadata.number, (f"The lesson stopped here: {trial.problem}", advice)


def _outcomes_in(cell: NotebookNode) -> list[dict[str, Any]]:
    metadata = [output.get("metadata", {}) for output in cell.get("outputs", ())]
    return [entry[OUTCOME_KEY] for entry in metadata if OUTCOME_KEY in entry]


def _outcomes(cells: list[NotebookNode]) -> Iterator[Entry]:
    for cell in cells:
        for outcome in _outcomes_in(cell):
            if outcome["unmatched"] and _is_ours(cell):
                text = f"This time, the lab's own experiment fell between its options: {outcome['shown']}."
                yield cell.metadata.number, (text, "")
            elif outcome["unmatched"]:
                yield cell.metadata.number, _mismatch(outcome)
            elif not _is_ours(cell):
                adapted = cell.metadata.get("labkit", {}).get("adapted", False)
                yield (
                    cell.metadata.number,
                    (_right_answer(outcome, adapted), "", bool(outcome["by_position"])),
                )


def _mismatch(outcome: dict[str, Any]) -> tuple[str, str]:
    question = f"Question: {outcome['question']}\n"
    unmatched = listed([f"“{text}”" for text in outcome["unmatched"]])
    if not outcome["options"]:
        return f"{question}The outcome {unmatched} isn't a number.", "Reveal a number, or offer options."
    options = ", ".join(f"“{option}”" for option in outcome["options"])
    advice = (
        f"Correct the prediction's options, or say which one means that: {_mapping(outcome['unmatched'])}"
    )
    return f"{question}The lab can't match the outcome {unmatched} to any of these: {options}.", advice


def _mapping(outcomes: Iterable[str]) -> str:
    entries = ", ".join(f"{text!r}: 'your option'" for text in outcomes)
    return f"predict(…, outcomes={{{entries}}})"


def _right_answer(outcome: dict[str, Any], adapted: bool) -> str:
    lines = [f"Question: {outcome['question']}", f"Right answer: {outcome['shown']}"]
    for ours, theirs in outcome["by_position"].items():
        lines.append(f"Matched by position, so check it: “{theirs}” = “{ours}”")
    if outcome["by_position"]:
        lines.append(f"To confirm or correct that: {_mapping(outcome['by_position'])}")
    if outcome["own_why"]:
        lines.append(f"Your explanation: {outcome['own_why']}")
    elif adapted:
        lines.append("You changed the experiment, so students get this instead of the lab's own explanation:")
        lines += outcome["explanation"]
    return "\n".join(lines)


def _is_ours(cell: NotebookNode) -> bool:
    """Return True for an outcome cell whose experiment and prediction are the lab's own."""
    return bool(ANSWER.search(cell.source)) and not {"adapted", "wording"} & {
        *cell.metadata.get("labkit", ())
    }


def _unjudged(cells: list[NotebookNode]) -> Iterator[Entry]:
    revealed = {outcome["question"] for cell in cells for outcome in _outcomes_in(cell)}
    for position, cell in enumerate(cells):
        asked = [text for text in map(plain_text, cell.get("outputs", ())) if text.startswith(ASKED)]
        if all(any(text.startswith(f"{ASKED}{question}") for question in revealed) for text in asked):
            continue
        names = names_in(cell.source).assigns
        readers = [later for later in cells[position:] if names & names_in(later.source).inputs]
        outcome_cell = next((reader for reader in readers if ANSWER.search(reader.source)), None)
        advice = "Compute the outcome from the run, and pass it to the prediction's reveal(outcome, why)."
        if outcome_cell is None:
            yield cell.metadata.number, ("This prediction is never judged.", advice)
        # One of the lab's own predictions stays open on a broker where it can't be measured.
        elif outcome_cell.metadata.get("labkit", {}).get("adapted"):
            text = (
                "The lab's code can't work out the outcome of your version, so the prediction isn't judged."
            )
            yield (
                outcome_cell.metadata.number,
                (text, f"Keep the workers' names, or replace this call. {advice}"),
            )


def _solved_exercises(cells: list[NotebookNode]) -> Iterator[Entry]:
    for cell in cells:
        is_solved = any(plain_text(output).startswith(CORRECT) for output in cell.get("outputs", ()))
        if is_solved and not cell.id.startswith(SOLUTION_ID):
            yield cell.metadata.number, ("The starter code already passes this exercise's check.", "")


def _dead_links(cells: list[NotebookNode], course: Path) -> Iterator[Entry]:
    reported = set()
    for cell in cells:
        for _, target in NOTEBOOK_LINK.findall(cell.source) if cell.cell_type == "markdown" else ():
            if target not in reported and not (course / unquote(target)).exists():
                reported.add(target)
                text = f"This cell has the first link to {target}, which isn't in the course."
                if target in omitted_lessons(notebooks_in(course)):
                    text += " Students get plain text instead of these links."
                yield cell.metadata.number, (text, "")


def _missing_setup(notebook: NotebookNode) -> Iterator[Entry]:
    code_cells = [cell for cell in notebook.cells if cell.cell_type == "code"]
    if lesson_in(notebook) is None and any(OUTCOME.search(cell.source) for cell in code_cells):
        text = "The first code cell doesn't create the lab, so students' own changes won't be recognized."
        yield code_cells[0].metadata.number, (text, 'Give it a line such as: lab = Lab("20")')


def _heading_above(number: int, cells: list[NotebookNode]) -> str:
    texts = [cell.source for cell in cells if cell.cell_type == "markdown" and cell.metadata.number <= number]
    headings = HEADING.findall("\n".join(texts))
    return headings[-1] if headings else ""
