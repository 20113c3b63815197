"""Run a notebook from top to bottom, and list at the end of the test run how many of its code cells ran."""

from labkit.lesson.cell_hooks import NOT_READY
from support.notebooks.changed_lessons import text_of
from support.notebooks.kernels import client_of, kernel_of, problems, run

PROPERTY = "code cells"


def run_from_top_to_bottom(name, notebook, folder, request, after_cell=lambda client, cell: None, only=None):
    """Run each cell (or ``only`` these) once in a new kernel, and fail unless all ran without an error or a warning."""
    code_cells = only or [cell for cell in notebook.cells if cell.cell_type == "code"]
    ran = []
    try:
        with kernel_of(client_of(notebook, folder)) as client:
            for cell in code_cells:
                run(client, cell)
                if cell.execution_count and NOT_READY not in text_of(cell):
                    ran.append(cell)
                after_cell(client, cell)
    finally:
        line = f"{name}: {len(ran)} of {len(code_cells)} code cells ran"
        request.node.user_properties.append((PROPERTY, line))
    assert [cell.id for cell in ran] == [cell.id for cell in code_cells]
    assert not problems(notebook), problems(notebook)  # pytest shows no values in a helper module
