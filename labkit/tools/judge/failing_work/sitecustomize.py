"""Make the judge's impossible task fail in a Python worker that only counts its dots.

Such a worker finds no dots in that task, calls ``time.sleep(0)`` and succeeds, so its retry code would never run. Here
that one call raises an error, as real work would if it failed. Python imports this module when it starts. It runs in
the worker's Python, so it must not import the lab.
"""

from __future__ import annotations

import importlib.machinery
import importlib.util
import sys
import time
from pathlib import Path
from types import FrameType

IMPOSSIBLE_OPERATION = "write-to-nobody"

_real_sleep = time.sleep


def sleep(seconds: float) -> None:
    """Sleep, unless this call stands for the work on the impossible task."""
    handling_error = sys.exc_info()[0] is not None
    if seconds == 0 and not handling_error and _has_impossible_task(sys._getframe(1)):
        raise RuntimeError("The judge made this task fail.")
    _real_sleep(seconds)


def _has_impossible_task(frame: FrameType | None) -> bool:
    """Return True if this function, or one of its callers, has the task's body in a variable."""
    marker = f'"operation": "{IMPOSSIBLE_OPERATION}"'
    while frame is not None:
        for value in list(frame.f_locals.values()):
            if isinstance(value, str) and marker in value:
                return True
            if isinstance(value, bytes) and marker.encode() in value:
                return True
        frame = frame.f_back
    return False


def _run_hidden_sitecustomize() -> None:
    """Run the module of the same name that Python would have imported without this one."""
    folder = Path(__file__).resolve().parent
    others = [entry for entry in sys.path if Path(entry).resolve() != folder]
    spec = importlib.machinery.PathFinder.find_spec(__name__, others)
    if spec is not None and spec.loader is not None:
        spec.loader.exec_module(importlib.util.module_from_spec(spec))


if __name__ == "sitecustomize":
    time.sleep = sleep  # type: ignore[assignment]
    _run_hidden_sitecustomize()
