"""Run a notebook from top to bottom, and list at the end of the test run how many of its code cells ran."""

from labkit.base.machine_load import TOO_BUSY
from labkit.lesson.cell_hooks import NOT_READY
from support.changed_lessons import text_of
from support.kernels import client_of, kernel_of, problems, run

PROPERTY = "code cells"


def run_from_top_to_bottom(name, notebook, folder, request):
    """Run each cell once in a new kernel, and fail unless all of them ran without an error or a warning."""
    code_cells = [cell for cell in notebook.cells if cell.cell_type == "code"]
    ran = []
    try:
        with kernel_of(client_of(notebook, folder)) as client:
            for cell in code_cells:
                run(client, cell)
                if cell.execution_count and NOT_READY not in text_of(cell):
                    ran.append(cell)
    finally:
        line = f"{name}: {len(ran)} of {len(code_cells)} code cells ran"
        if undecided := [cell.id for cell in ran if TOO_BUSY in text_of(cell)]:
            line += f" ({TOO_BUSY}: {', '.join(undecided)})"
        request.node.user_properties.append((PROPERTY, line))
    assert [cell.id for cell in ran] == [cell.id for cell in code_cells]
    assert not problems(notebook), problems(notebook)  # pytest shows no values in a helper module
