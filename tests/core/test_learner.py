"""The core of a lesson as a learner runs it: every cell once, in a Jupyter kernel, from top to bottom."""

from pathlib import Path

from support.kernels import client_of, core, kernel_of, problems, run

LESSON = Path(__file__).parents[2] / "notebooks" / "02_lost_messages.ipynb"


def test_the_core_of_a_lesson_runs(broker, tmp_path):
    notebook = core(LESSON)
    with kernel_of(client_of(notebook, tmp_path)) as client:
        for cell in notebook.cells:
            run(client, cell)
    assert problems(notebook) == []
