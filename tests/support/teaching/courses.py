"""Make and edit a course, as a teacher does."""

import nbformat

from labkit.setup.course_folder import COURSE_VARIABLE
from labkit.teaching.course.new_course import create_course


def course_in_use(parent, monkeypatch):
    """Create a course, select it, and return its folder."""
    folder = parent / "Kurs für alle"
    create_course(folder)
    monkeypatch.setenv(COURSE_VARIABLE, str(folder))
    return folder


def edit(course, number, keep=None, **edits):
    """Change a lesson and return its path. Each keyword is a cell's ID, with a list of (old, new) pairs.

    With ``keep``, the cells with other IDs are deleted.
    """
    (path,) = course.glob(f"{number}_*.ipynb")
    notebook = nbformat.read(path, as_version=4)
    cells = {cell.id: cell for cell in notebook.cells}
    for name, pairs in edits.items():
        cell = cells[name.replace("_", "-")]
        for old, new in pairs:
            assert old in cell.source, f"{cell.id} does not contain {old!r}"
            cell.source = cell.source.replace(old, new)
    if keep:
        notebook.cells = [cells[name] for name in keep.split()]
    nbformat.write(notebook, path)
    return path
