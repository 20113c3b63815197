"""Run the core lessons and their self-checks. This is ``labkit test`` for an installed package, which has no tests."""

import tempfile
from collections.abc import Sequence
from pathlib import Path

import nbformat
from nbformat import NotebookNode

from labkit.base.paths import state_directory
from labkit.base.progress import say
from labkit.base.words import plural
from labkit.commands.broker.temporary_brokers import temporary_brokers
from labkit.commands.shared import arguments
from labkit.lesson.handout import run_notebooks
from labkit.setup.course_folder import CORE_LESSONS, NOTEBOOKS

RESTARTS_BROKER = "04"
BROKERS = 3  # the lessons mostly wait, so this suits two cores as well
DEEPER = "## Deeper"


def check_core_lessons(*, yes: bool) -> int:
    """Run each core lesson up to its *Deeper* sections. Return 0 if they all passed, and 1 otherwise."""
    numbers = list(CORE_LESSONS)
    say("Checking the core lessons on RabbitMQ. This takes a few minutes.")
    with (
        tempfile.TemporaryDirectory(prefix="test-", dir=state_directory()) as folder,
        temporary_brokers(Path(folder), min(BROKERS, len(numbers)), yes=yes) as homes,
    ):
        if None in homes and RESTARTS_BROKER in numbers and _can_restart(yes):
            numbers.remove(RESTARTS_BROKER)
            say(
                f"Skipping lesson {RESTARTS_BROKER}, which would restart your broker."
                f" To run it anyway: python3 -m labkit report {RESTARTS_BROKER}"
            )
        failures = _count_failures([_write_core(number, Path(folder)) for number in numbers], homes)
    if failures:
        say(f"\n{failures} of {plural(len(numbers), 'lesson')} failed.")
        say("  → To check this machine for problems, run: python3 -m labkit doctor")
        return 1
    say(f"\n{plural(len(numbers), 'lesson')} passed.")
    return 0


def _count_failures(paths: Sequence[Path], homes: Sequence[Path | None]) -> int:
    """Run the notebooks on the brokers in ``homes``, print a line for each, and return how many failed."""
    failures = 0
    for lesson in run_notebooks(paths, homes):
        say(f"  {'✔' if lesson.good else '✘'} {lesson.summary}")
        failures += not lesson.good
    return failures


def without_deeper(notebook: NotebookNode) -> NotebookNode:
    """Remove a lesson's *Deeper* sections, except for the last cell, which cleans up. Return the notebook."""
    first_lines = [cell.source.partition("\n")[0] for cell in notebook.cells]
    if DEEPER in first_lines:
        notebook.cells = notebook.cells[: first_lines.index(DEEPER)] + notebook.cells[-1:]
    return notebook


def _can_restart(yes: bool) -> bool:
    return arguments.find_broker(yes=yes).can_restart


def _write_core(number: str, folder: Path) -> Path:
    (lesson,) = NOTEBOOKS.glob(f"{number}_*.ipynb")
    nbformat.write(without_deeper(nbformat.read(lesson, as_version=4)), folder / lesson.name)
    return folder / lesson.name
