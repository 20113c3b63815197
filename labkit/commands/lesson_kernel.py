"""An IPython extension for the lab's kernels: a lesson's cells can be run in any order, and ``!python`` is the lab's.

The kernel in ``labkit/setup/jupyter`` loads it, and so does any kernel that runs in ``.venv`` (``venv_files``). In
any other Jupyter, ``lessons.js`` loads it before it runs a lesson's cell.
"""

import gc
import os
import sys
import time
from pathlib import Path
from typing import Any

from labkit.base.garbage import collector_paused
lazy from labkit.lesson import votes

PRESENCE_INTERVAL = 20  # minimum seconds between two reports of the lesson that a learner is in
VS_CODE_NOTEBOOK = "__vsc_ipynb_file__"  # the variable in which VS Code gives a kernel its notebook's path


def load_ipython_extension(shell: Any) -> None:
    """Prepare the kernel of a lesson. Any other kernel starts as quickly as usual."""
    _put_python_on_path()
    if notebook := os.environ.get("JPY_SESSION_NAME"):  # Jupyter sets it to the path of the notebook
        _prepare_for(shell, Path(notebook))
    else:
        _wait_for_vs_code(shell)


def _put_python_on_path() -> None:
    """Make ``python`` in a shell command mean this kernel's Python, even if its environment wasn't activated."""
    python_folder = str(Path(sys.executable).parent)
    path = os.environ.get("PATH", os.defpath)
    if path.split(os.pathsep)[0] != python_folder:
        os.environ["PATH"] = f"{python_folder}{os.pathsep}{path}"


def _wait_for_vs_code(shell: Any) -> None:
    """Prepare the kernel once VS Code has named the notebook, which it does by running code in the kernel."""

    def prepare_if_named() -> None:
        if notebook := shell.user_ns.get(VS_CODE_NOTEBOOK):
            shell.events.unregister("pre_execute", prepare_if_named)
            _prepare_for(shell, Path(notebook))

    # This event comes before pre_run_cell, so the lesson's hooks already apply to the cell that is about to run.
    shell.events.register("pre_execute", prepare_if_named)


def _prepare_for(shell: Any, notebook: Path) -> None:
    """Register the lesson's hooks if the notebook may be a lesson."""
    if not notebook.is_file() or b"labkit" in notebook.read_bytes():  # a renamed notebook is found later
        with collector_paused():
            from labkit.lesson import votes  # importing the package registers what runs before a cell

            # These modules stay for good. Without them, a full garbage collection pauses the workers for half as long.
            gc.freeze()
        if votes.CLASS in os.environ:
            _report_presence(shell)


def _report_presence(shell: Any) -> None:
    """Tell the teacher's page that a learner is in this lesson: now, and again as they run its cells."""
    next_report = time.monotonic()

    def report(_cell: object = None) -> None:
        nonlocal next_report
        if time.monotonic() >= next_report:
            next_report = time.monotonic() + PRESENCE_INTERVAL
            votes.send("asked", "")

    report()
    shell.events.register("pre_run_cell", report)
