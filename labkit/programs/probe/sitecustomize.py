"""Load the probe before a program starts. The lab puts this folder on the program's PYTHONPATH."""

from __future__ import annotations

import importlib.machinery
import importlib.util
import os
import sys
from pathlib import Path

REPORT_VARIABLE = "LABKIT_PROBE_REPORT"
WORK_VARIABLE = "LABKIT_PROBE_WORK"  # set if the lab wants reports about every delivery
MAX_REJECTION_REPORTS = 200
PACKAGE = "labkit_probe"


def _start() -> None:
    """Install the probe, hide it from child processes, and load the ``sitecustomize`` that this one shadows."""
    folder, _, other_folders = os.environ.pop("PYTHONPATH").partition(os.pathsep)
    if other_folders:
        os.environ["PYTHONPATH"] = other_folders
    sys.path.remove(folder)
    # As a package, the probe's modules can't be mistaken for the program's own.
    package = importlib.machinery.ModuleSpec(PACKAGE, None)
    package.submodule_search_locations = [folder]
    sys.modules[PACKAGE] = importlib.util.module_from_spec(package)
    observer = importlib.import_module(f"{PACKAGE}.observer")
    observer.Probe(Path(os.environ.pop(REPORT_VARIABLE)), bool(os.environ.pop(WORK_VARIABLE, ""))).install()
    shadowed = importlib.machinery.PathFinder.find_spec("sitecustomize")
    if shadowed is not None and shadowed.loader is not None:
        shadowed.loader.exec_module(importlib.util.module_from_spec(shadowed))


if __name__ == "sitecustomize" and REPORT_VARIABLE in os.environ:
    _start()
