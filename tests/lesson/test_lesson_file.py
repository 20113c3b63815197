"""A kernel finds its lesson in the notebook's file, which JupyterLab may be saving at that very moment."""

import nbformat
from jupyter_server.services.contents.fileio import atomic_writing

from labkit.lesson.lesson_file import find_lesson

SET_UP = 'lab = Lab("01")'


def test_a_lesson_is_found_while_jupyter_saves_it(tmp_path, monkeypatch):
    path = tmp_path / "lesson.ipynb"
    monkeypatch.setenv("JPY_SESSION_NAME", str(path))
    nbformat.write(nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(SET_UP)]), path)
    with atomic_writing(str(path)):
        assert path.read_bytes() == b""
        assert find_lesson({}, "lab.run()").set_up == SET_UP
