"""Edit and run the cells of a real lesson in a kernel, as a learner does."""

import ast
import contextlib

import nbformat

from labkit.lesson.changed_card import TITLE
from support.notebooks.kernels import client_of, kernel_of, problems, run, sections_of
from support.notebooks.lessons import LESSONS, number_of

YOUR_VERSION = "so this result comes from your own version"
# An edit to producer.py: pika's I/O thread falls behind, as on a busy machine, so "published" is printed too early.
SLOW_IO_THREAD = (
    "        channel.basic_publish(",
    "        connection.add_callback_threadsafe(lambda: time.sleep(0.4))\n        channel.basic_publish(",
)


class Learner:
    """Works in one lesson's kernel; ``folder`` holds the notebook and the learner's programs."""

    def __init__(self, client, folder):
        self.client = client
        self.folder = folder

    def cell(self, cell_id):
        return next(cell for cell in self.client.nb.cells if cell.id == cell_id)

    def run(self, cell_id, *edits):
        """Run one cell with these unsaved (old, new) edits. Return everything it shows, errors included."""
        cell = nbformat.v4.new_code_cell(self.cell(cell_id).source, id=cell_id)
        cell.metadata["tags"] = ["raises-exception"]
        for old, new in edits:
            assert old in cell.source, f"{cell_id} does not contain {old!r}"
            cell.source = cell.source.replace(old, new)
        run(self.client, cell)
        self.errors = problems(nbformat.v4.new_notebook(cells=[cell]))
        return text_of(cell)

    def outcome(self, outcome_id, edits=None):
        """Run a section from its heading to this cell, and return what the cell shows. No cell may fail.

        ``edits`` maps the id of a cell to one (old, new) pair, or to a list of them.
        """
        edits = dict(edits or {})
        shown = ""
        for cell in self._section_up_to(outcome_id):
            pairs = edits.pop(cell.id, [])
            shown = self.run(cell.id, *([pairs] if isinstance(pairs, tuple) else pairs))
            assert self.errors == [], f"{cell.id}: {shown}"
        assert not edits, f"not in this section: {list(edits)}"
        return shown

    def value(self, expression):
        """Return the value of an expression in the kernel. It must be made of literals, such as numbers or strings."""
        cell = nbformat.v4.new_code_cell(f"print(repr(({expression})))")
        run(self.client, cell)
        return ast.literal_eval(text_of(cell))

    def explained(self, outcome_id, edits, expression):
        """Run a changed section, check that its card starts by explaining ``run``, and return an expression's value."""
        shown = self.outcome(outcome_id, edits)
        assert f"{TITLE}\n{self.value('run.explain()')}\n" in shown, shown
        return self.value(expression)

    def _section_up_to(self, cell_id):
        for section in sections_of(self.client.nb.cells):
            cell_ids = [cell.id for cell in section]
            if cell_id in cell_ids:
                return section[: cell_ids.index(cell_id) + 1]
        raise AssertionError(f"There is no cell {cell_id}.")


def text_of(cell):
    parts = []
    for output in cell.outputs:
        parts.append(output.get("text") or output.get("data", {}).get("text/plain", ""))
        parts += output.get("traceback", ())
    return "\n".join(parts)


def learner_in(number, folder):
    """Return ``learner_with`` for the lesson with this number."""
    (path,) = (path for path in LESSONS if number_of(path) == number)
    return learner_with(nbformat.read(path, as_version=4), folder)


@contextlib.contextmanager
def learner_with(notebook, folder):
    """Open the notebook in a kernel that works in ``folder``, and run its setup cell."""
    with kernel_of(client_of(notebook, folder)) as client:
        code_cells = [cell for cell in notebook.cells if cell.cell_type == "code"]
        run(client, code_cells[0])
        yield Learner(client, folder)
        run(client, code_cells[-1])
