"""Record a lesson's opening experiment on a real broker, with the programs that the lesson's cells save."""

from __future__ import annotations

import contextlib
import importlib
import os
import tempfile
from dataclasses import replace
from pathlib import Path
from types import ModuleType

import nbformat

from labkit import exercises
from labkit.brokers.private_broker import PrivateBroker
from labkit.lab import Lab
from labkit.setup.course_folder import current_course, lesson_folder, notebooks_in
from labkit.site.programs import PROGRAM


def find_opening(lesson: str) -> ModuleType | None:
    """Return the module with the opening of the built-in notebook with this name, or None if it has no opening."""
    name = f"lesson_{lesson.partition('_')[0]}/opening" if lesson[0].isdigit() else f"{lesson}_opening"
    if current_course() or not (Path(exercises.__file__).parent / f"{name}.py").exists():
        return None
    return importlib.import_module(f"{exercises.__name__}.{name.replace('/', '.')}")


def opening_path(executed: Path, lesson: str) -> Path:
    """Return the file in which the folder ``executed`` keeps a lesson's opening run."""
    return executed / "openings" / f"{lesson}.jsonl"


def record_opening(lesson: str, opening: ModuleType, executed: Path, home: Path | None) -> None:
    """Run the opening experiment of the notebook with this name, and save the run in the folder ``executed``.

    ``home`` is the folder of a private broker, or None for the lab's own broker. Raises LabError if the run fails.
    """
    nodes = getattr(opening, "NODES", None)
    broker = None if home is None else PrivateBroker(root=home, cluster=nodes is not None)
    with contextlib.ExitStack() as undo:
        folder = Path(undo.enter_context(tempfile.TemporaryDirectory(prefix="labkit-opening-")))
        _write_programs(lesson, folder)
        undo.callback(os.chdir, Path.cwd())
        os.chdir(folder)
        if broker is not None and nodes:
            # Three idle nodes would compete with the recordings that follow.
            undo.callback(broker.delete)
        lab = Lab("opening", broker=broker, nodes=nodes, progress=False, on_progress=lambda _: None)
        run = opening.experiment(undo.enter_context(lab))
    path = opening_path(executed, lesson)
    path.parent.mkdir(exist_ok=True)
    # The picture would show the name as its title.
    replace(run, name="").save(path)


def _write_programs(lesson: str, folder: Path) -> None:
    """Write the programs that a learner has after taking the course up to the end of this lesson."""
    for path in notebooks_in(lesson_folder()):
        if path.stem > lesson:
            break
        for cell in nbformat.read(path, as_version=4).cells:
            if program := PROGRAM.fullmatch(cell.source):
                (folder / program["file"]).write_text(program["code"], encoding="utf-8")
