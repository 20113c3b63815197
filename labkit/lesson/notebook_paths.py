"""List the files that may be the notebook of this kernel. Only some front ends say which one it is."""

import functools
import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import psutil

from labkit.base.log import ignoring
from labkit.base.paths import COPIES, work_folder
from labkit.base.processes import INSPECTION_ERRORS
from labkit.setup.course_folder import lesson_folder, notebooks_in

VS_CODE_VARIABLE = "__vsc_ipynb_file__"
MAX_ANCESTORS = 3  # on Windows, launchers stand between a kernel and the program that started it


def named_notebook(variables: Mapping[str, Any]) -> Path | None:
    """Return the path that VS Code or Jupyter gave the kernel. It is out of date if the notebook was renamed."""
    name = variables.get(VS_CODE_VARIABLE) or os.environ.get("JPY_SESSION_NAME")
    return Path(name) if name else None


def likely_notebooks() -> list[Path]:
    """Return the notebooks that nbconvert, nbclient or papermill may be running, the most likely first."""
    paths = list(_on_command_line())
    with ignoring(OSError):  # the working directory may have been deleted
        paths += notebooks_in(Path.cwd())
        paths += notebooks_in(work_folder() / COPIES)
    return paths + notebooks_in(lesson_folder())


@functools.cache
def _on_command_line() -> tuple[Path, ...]:
    """Return the notebooks on the command line of the program that started this kernel."""
    with ignoring(*INSPECTION_ERRORS):
        for process in psutil.Process().parents()[:MAX_ANCESTORS]:
            with ignoring(*INSPECTION_ERRORS):
                names = [argument for argument in process.cmdline() if argument.endswith(".ipynb")]
                if names:
                    return tuple(Path(process.cwd(), name) for name in names)
    return ()
