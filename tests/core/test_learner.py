"""The core of a lesson as a learner runs it: every cell once, in a Jupyter kernel, from top to bottom."""

import pytest
from support.notebooks.cell_log import run_from_top_to_bottom
from support.notebooks.kernels import core
from support.notebooks.lessons import FOLDER

pytestmark = [pytest.mark.quick, pytest.mark.realtime]

LESSON = FOLDER / "02_lost_messages.ipynb"


def test_the_core_of_a_lesson_runs(broker, tmp_path, request):
    run_from_top_to_bottom(f"core of {LESSON.name}", core(LESSON), tmp_path, request)
