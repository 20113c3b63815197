"""Make a notebook's present cells the original, from which a lesson tells a learner's changes.

Only the cells' metadata changes. Under the key ``labkit``, each code cell gets:

- ``checksum``: identifies its source.
- ``id``: the cell's ID, because VS Code sends the kernel a cell's metadata but not its ID.
- ``adapted``: if it calls one of the lab's answers, but the experiment behind it isn't the lab's.
- ``wording``: the lab's own options, if it reveals one of the lab's predictions that the teacher has edited.
"""

import ast
import functools
import re
from pathlib import Path
from typing import Any

from labkit.base.file_owners import FileKind
from labkit.base.user_files import save_files
from labkit.lesson.cell_names import names_in
from labkit.lesson.lesson_file import Cell, LessonFile, lesson_in
from labkit.lesson.program_file import digest
from labkit.setup.course_folder import (
    KEEPS,
    NOTEBOOKS,
    has_byte_order_mark,
    notebook_text,
    notebooks_in,
    read_notebook,
)

# A call of the lab's code that has fixed text or checks about one experiment.
ANSWER = re.compile(r"\banswers_\w+\.(?:reveal_\w+|check_\w+|ask_ui_question)\b")
PREDICTS = "predict("
# Renumbering a lesson doesn't change its experiments.
LAB_NAME = re.compile(r"(?<=\bLab\()'[^']*'")
# A course keeps the lessons that it was made with. These results of ``experiment_digest`` belong to experiments of
# release 0.10 that differ from today's, but that the lab's answers still describe.
RELEASED_EXPERIMENTS = {"19ad552ef0a0"}  # lesson 14, reveal-night


def make_original(path: Path) -> None:
    """Update a notebook's file, if it needs that. Raises UsageError if it can't be read or written."""
    notebook = as_original(path)
    if notebook == read_notebook(path) and not has_byte_order_mark(path):
        return
    save_files(path, FileKind("notebook"), notebook_text(notebook), merged=True)


def as_original(path: Path) -> dict[str, Any]:
    """Return a notebook's JSON with up-to-date metadata."""
    notebook = read_notebook(path)
    lesson = lesson_in(notebook)
    if lesson is None:
        return notebook
    stored_cells = [cell for cell in notebook["cells"] if cell["cell_type"] == "code"]
    for stored, cell in zip(stored_cells, lesson.cells, strict=True):
        facts = {"checksum": digest(cell.source), "id": cell.id, **_differences(lesson, cell)}
        stored["metadata"] = dict(sorted({**stored["metadata"], "labkit": facts}.items()))
    return notebook


def edited_lessons(course: Path) -> list[str]:
    """Return the names of the notebooks whose code has changed since they were last made the original."""
    names = []
    for path in notebooks_in(course):
        lesson = lesson_in(read_notebook(path))
        if lesson and any(cell.checksum != digest(cell.source) for cell in lesson.cells):
            names.append(path.name)
    return names


def _differences(lesson: LessonFile, cell: Cell) -> dict[str, object]:
    """Return how a cell that calls one of the lab's answers differs from the lab's own cell."""
    call = ANSWER.search(cell.source)
    if call is None or call[0] not in _our_answers():
        return {}
    our_lesson, our_cell = _our_answers()[call[0]]
    differences: dict[str, object] = {}
    is_released = experiment_digest(lesson, cell) in RELEASED_EXPERIMENTS
    if not is_released and _experiment(lesson, cell) != _experiment(our_lesson, our_cell):
        differences["adapted"] = True
    our_prediction = _prediction(our_lesson, our_cell)
    if _prediction(lesson, cell) != our_prediction:
        differences["wording"] = _wording(our_prediction)
    return differences


@functools.cache
def _our_answers() -> dict[str, tuple[LessonFile, Cell]]:
    """Return the cell in which the lab's own lessons call each of its answers."""
    lessons = filter(None, (lesson_in(read_notebook(path)) for path in notebooks_in(NOTEBOOKS)))
    return {
        call[0]: (lesson, cell)
        for lesson in lessons
        for cell in lesson.cells
        if (call := ANSWER.search(cell.source))
    }


def _cells_behind(lesson: LessonFile, cell: Cell) -> list[Cell]:
    """Return a cell, the steps of its experiment, and the cells that provide their variables, in order."""
    cells = {cell, *lesson.experiment_of(cell)}
    needed: set[str] = set()
    for candidate in reversed(lesson.cells[: lesson.cells.index(cell) + 1]):
        names = names_in(candidate.source)
        if candidate in cells or names.assigns & needed:
            cells.add(candidate)
            needed = (needed - names.assigns) | names.inputs
    return [candidate for candidate in lesson.cells if candidate in cells]


def _sources_behind(lesson: LessonFile, cell: Cell) -> list[str]:
    """Return the sources of the cells and programs that decide what a cell reports."""
    sources = [step.source for step in _cells_behind(lesson, cell)]
    for name, writer in lesson.program_cells(cell).items():
        if writer.section == cell.section or re.search(rf"\b{re.escape(name)}", "\n".join(sources)):
            sources.append(writer.source)
    return sources


def experiment_digest(lesson: LessonFile, cell: Cell) -> str:
    """Return a hash of the experiment that a cell reports. It's the same in every version of Python."""
    return digest("\n".join(source for source in _sources_behind(lesson, cell) if PREDICTS not in source))


def _experiment(lesson: LessonFile, cell: Cell) -> list[str]:
    """Return the code that decides what a cell reports, without comments, imports and predictions."""
    statements = [statement for source in _sources_behind(lesson, cell) for statement in _statements(source)]
    return [LAB_NAME.sub("", statement) for statement in statements if PREDICTS not in statement]


def _statements(source: str) -> list[str]:
    """Return the statements of a cell or its program in a standard format, without the imports."""
    if KEEPS.match(source):
        source = source.partition("\n")[2]
    try:
        body = ast.parse(source).body
    except SyntaxError, ValueError:
        return [source]
    return [ast.unparse(node) for node in body if not isinstance(node, ast.Import | ast.ImportFrom)]


def _prediction(lesson: LessonFile, cell: Cell) -> str:
    """Return the code that asks for the prediction that a cell reveals, or an empty string."""
    inputs = names_in(cell.source).inputs
    for above in reversed(_cells_behind(lesson, cell)):
        if PREDICTS in above.source and (above == cell or names_in(above.source).assigns & inputs):
            return "\n".join(_statements(above.source))
    return ""


def _wording(prediction: str) -> dict[str, list[str]]:
    """Return the options, rows and columns in the code of one of the lab's own predictions."""
    tree = ast.parse(prediction)
    variables = {
        ast.unparse(node.targets[0]): node.value for node in tree.body if isinstance(node, ast.Assign)
    }
    arguments = {node.arg: node.value for node in ast.walk(tree) if isinstance(node, ast.keyword)}
    lists = {"options": arguments["options"]} if "options" in arguments else {}
    if isinstance(grid := arguments.get("grid"), ast.Tuple):
        lists["rows"], lists["columns"] = grid.elts
    return {name: ast.literal_eval(variables.get(ast.unparse(node), node)) for name, node in lists.items()}
