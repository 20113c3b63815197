"""Save a program whose cell was edited but not run, so that a check grades the code that is on the screen."""

from pathlib import Path

from labkit.base.notebook import in_notebook
from labkit.lesson.kept_programs import keep, keep_arguments
from labkit.lesson.program_file import ProgramFile, digest
from labkit.setup.course_folder import KEEPS

# The key in a request's metadata under which the lab's JupyterLab extension sends the cells that write programs
CELLS_KEY = "labkit_programs"


def save_edited_program(path: str | Path) -> None:
    """Write this file from its cell, unless it was last written from a cell that still has the same code.

    Edits to the file itself stay in place while the cell is unchanged. Other front ends than JupyterLab and
    Notebook 7 don't send their cells, so nothing happens there.
    """
    file = ProgramFile(str(path))
    origin = file.origin()
    edited = None
    for source in _cells_in_editor():
        line, _, text = source.partition("\n")
        name = KEEPS.match(line)
        arguments = keep_arguments(line)
        if name and arguments and Path(name[1]).absolute() == file.path:
            if origin and origin.digest == digest(text):
                return
            edited = (arguments, text)
    if edited:
        print(f"You've edited the cell that writes {file.path.name}.", end=" ")
        keep(*edited)


def _cells_in_editor() -> list[str]:
    """Return the sources of the cells that write programs, as they were when the running cell was started."""
    if not in_notebook():
        return []
    from IPython import get_ipython

    metadata = get_ipython().get_parent().get("metadata") or {}
    return list(metadata.get(CELLS_KEY, ()))
