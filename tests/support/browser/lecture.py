"""The lecture at a faster pace, and a check of how readable a slide is."""

from pathlib import Path

import nbformat

from labkit.lesson.program_file import digest
from support.notebooks.lessons import LECTURE

SLIDE_PROBLEMS = Path(__file__).with_name("slide_problems.js").read_text(encoding="utf-8")


def quick_lecture():
    """Return the lecture with shorter tasks. It still counts as unchanged, so its self-checks apply."""
    notebook = nbformat.read(LECTURE, as_version=4)
    for cell in notebook.cells:
        if cell.cell_type == "code":
            cell.source = cell.source.replace("seconds_per_dot=1", "seconds_per_dot=0.25")
            cell.metadata.labkit.checksum = digest(cell.source)
    return notebook
