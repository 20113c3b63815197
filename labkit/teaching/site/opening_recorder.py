"""Record a lesson's opening experiment on a real broker, with the programs that the lesson's cells save.

The experiment is in the lesson's ``opening.py``, and must not answer any of the lesson's predictions.
"""

import contextlib
import importlib
import os
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from pathlib import Path

import nbformat

from labkit import exercises
from labkit.brokers.private_broker import PrivateBroker
from labkit.lab import Lab
from labkit.results.one_run.run import Run
from labkit.setup.course_folder import NOTEBOOKS, current_course, notebooks_in
from labkit.teaching.site.programs import PROGRAM


@dataclass(frozen=True)
class Opening:
    """A short experiment, and its caption as HTML. ``nodes`` is 3 if it needs a cluster."""

    experiment: Callable[[Lab], Run]
    caption: str
    nodes: int | None = None


def _openings() -> Iterator[tuple[str, Opening]]:
    for path in notebooks_in(NOTEBOOKS):
        number = path.stem.partition("_")[0]
        name = f"lesson_{number}/opening" if number[0].isdigit() else f"{path.stem}_opening"
        if (Path(exercises.__file__).parent / f"{name}.py").exists():
            module = importlib.import_module(f"{exercises.__name__}.{name.replace('/', '.')}")
            yield path.stem, Opening(module.experiment, module.CAPTION, getattr(module, "NODES", None))


#: The openings of the lab's own lessons, by the name of the notebook.
OPENINGS = dict(_openings())


def find_opening(lesson: str) -> Opening | None:
    """Return a lesson's opening, if it has one. A course has none, because a teacher may have changed its lessons."""
    return None if current_course() else OPENINGS.get(lesson)


def opening_path(executed: Path, lesson: str) -> Path:
    """Return the file in which the folder ``executed`` keeps a lesson's opening run."""
    return executed / "openings" / f"{lesson}.jsonl"


def record_opening(lesson: str, executed: Path, home: Path | None) -> None:
    """Run the opening experiment of the notebook with this name, and save the run in the folder ``executed``.

    ``home`` is the folder of a private broker, or None for the lab's own broker. Raises LabError if the run fails.
    """
    opening = OPENINGS[lesson]
    nodes = opening.nodes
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
    for path in notebooks_in(NOTEBOOKS):
        if path.stem > lesson:
            break
        for cell in nbformat.read(path, as_version=4).cells:
            if program := PROGRAM.fullmatch(cell.source):
                (folder / program["file"]).write_text(program["code"], encoding="utf-8")
