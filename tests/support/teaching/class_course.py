"""A teacher's course that has just the predictions and exercises that a test sends to a class."""

import nbformat

from labkit.setup.course_folder import COURSE_VARIABLE


def use_course(monkeypatch, folder, exercises, predictions=None):
    """Write and select a course. ``exercises`` are the titles by lesson, and each lesson has all ``predictions``."""
    folder.mkdir(exist_ok=True)
    for name, titles in exercises.items():
        lines = [f"Exercise({title!r})" for title in titles]
        lines += [f"predict({text!r}, options={options!r})" for text, options in (predictions or {}).items()]
        notebook = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell("\n".join(lines))])
        nbformat.write(notebook, folder / f"{name}.ipynb")
    monkeypatch.setenv(COURSE_VARIABLE, str(folder))
