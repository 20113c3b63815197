"""The six items of the check, and running the trial behind each one."""

import ast
import contextlib
from collections.abc import Callable, Collection
from dataclasses import dataclass
from enum import Enum
from pathlib import Path

from labkit.base.log import ignoring
from labkit.base.progress import waiting
from labkit.exercises.lesson_05a import producer_trials, worker_trials
from labkit.exercises.lesson_05a.failures import Failure
from labkit.exercises.lesson_05a.workbench import ProgramFiles, Workbench, open_workbench
from labkit.exercises.shared.outages import watching_for_outage
from labkit.lab import Lab

Trial = Callable[[Workbench], str]


class Tick(Enum):
    """How an item came out. Each value is the symbol that the checklist shows."""

    PASSED = "✔"
    FAILED = "✘"
    NOT_CHECKED = "○"


@dataclass(frozen=True)
class Item:
    """One line of the checklist.

    Attributes:
        title: What a pass means.
        lesson: The number of the lesson that teaches it.
        both: The trial that needs both programs, if there is one.
        producer: The trial to run if only the producer works.
        worker: The trial to run if only the worker works.
        needs_both: Whether a trial of one program is too little for a tick.
        restarts: Whether the trial restarts the broker.
    """

    title: str
    lesson: str
    both: Trial | None = None
    producer: Trial | None = None
    worker: Trial | None = None
    needs_both: bool = False
    restarts: bool = False


@dataclass(frozen=True)
class ItemResult:
    """An item's tick with its evidence. A failed item also has the ``lesson`` to revisit, and may have ``output``."""

    title: str
    tick: Tick
    evidence: str
    output: str = ""
    lesson: str = ""


ITEMS = {
    "results": Item(
        "The results are right",
        "05a",
        both=producer_trials.results_are_right,
        producer=producer_trials.producer_works,
        worker=producer_trials.worker_works,
        needs_both=True,
    ),
    "fair": Item("The work is shared fairly", "05", worker=worker_trials.work_is_shared),
    "kill": Item("`kill -9` loses nothing", "03", worker=worker_trials.kill_loses_nothing),
    "restart": Item(
        "A restart loses nothing",
        "04",
        both=producer_trials.worker_joins_after_restart,
        producer=producer_trials.restart_loses_nothing,
        restarts=True,
    ),
    "malformed": Item(
        "A malformed task neither stalls nor loops",
        "03b",
        worker=worker_trials.malformed_tasks_are_discarded,
    ),
    "retry": Item("A task that fails once is retried", "03b", worker=worker_trials.failed_task_is_retried),
}


def is_empty(file: Path) -> bool:
    """Return True if the file is missing, or has nothing but comments."""
    if not file.is_file():
        return True
    with ignoring(SyntaxError, ValueError):  # running the program shows what's wrong
        return not ast.parse(file.read_bytes()).body
    return False


def run_checklist(
    lab: Lab, files: ProgramFiles, names: Collection[str] = tuple(ITEMS)
) -> dict[str, ItemResult]:
    """Run the trials of the items with these names, one after the other, and return their results by name."""
    # Why a program can't take part in a trial, by the name of its file
    obstacles = {
        file.name: f"`{file.name}` is still empty."
        for file in (files.producer, files.worker)
        if is_empty(file)
    }
    results = {}
    for number, name in enumerate(names, 1):
        with waiting(f"Running check {number} of {len(names)}"):
            results[name] = _run_item(lab, files, ITEMS[name], obstacles)
    return results


def _run_item(lab: Lab, files: ProgramFiles, item: Item, obstacles: dict[str, str]) -> ItemResult:
    """Return the item's result, and add to the ``obstacles`` if a program turns out not to work at all."""
    without_producer = obstacles.get(files.producer.name, "")
    without_worker = obstacles.get(files.worker.name, "")
    if item.both and not (without_producer or without_worker):
        trial = item.both
    elif item.producer and not without_producer:
        trial = item.producer
    elif item.worker and not without_worker:
        trial = item.worker
    else:
        obstacle = without_producer if item.producer else without_worker
        return ItemResult(item.title, Tick.NOT_CHECKED, obstacle)
    try:
        evidence = _run_trial(lab, files, trial, restarts=item.restarts)
    except Failure as failure:
        if failure.unusable:
            obstacles[failure.unusable] = f"Fix `{failure.unusable}` first."
        return ItemResult(
            item.title, Tick.FAILED, failure.evidence, failure.output, failure.lesson or item.lesson
        )
    if item.needs_both and trial is not item.both:
        return ItemResult(item.title, Tick.NOT_CHECKED, f"{evidence} {without_producer or without_worker}")
    return ItemResult(item.title, Tick.PASSED, evidence)


def _run_trial(lab: Lab, files: ProgramFiles, trial: Trial, *, restarts: bool) -> str:
    with contextlib.ExitStack() as stack:
        if not (restarts and lab.broker.can_restart):
            stack.enter_context(watching_for_outage(lab.parameters("outage watch")))
        return trial(stack.enter_context(open_workbench(lab, files)))
