"""Notice that an experiment has stopped making progress, and say which workers are holding it up."""

import time
import traceback
from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path

from labkit.base.words import MAX_NAMED, duration, plural
from labkit.clients.worker import Worker
from labkit.ledger import Kind, Ledger, Outcome, WorkerRecord
from labkit.programs.probe.threads import current_frames
from labkit.programs.program_launcher import Programs
from labkit.programs.tracebacks import LIBRARIES

LOOP_REQUEUES = 3  # of one task
_PACKAGE = str(Path(__file__).parents[1])


class Stall:
    """Measures for how much longer than planned an experiment has gone without finishing a task.

    ``patience`` is the number of seconds that are planned on top of the tasks' own times.
    """

    def __init__(self, ledger: Ledger, seconds_per_dot: float, patience: float = 0.0) -> None:
        self._patience = patience
        self._ledger = ledger
        self._seconds_per_dot = seconds_per_dot
        self._progress: object = None
        self._since = time.monotonic()
        self._planned: float | None = None
        self._was_excused = False

    @property
    def seconds(self) -> float:
        """The time since the last progress."""
        return time.monotonic() - self._since

    def update(self, progress: object) -> None:
        """Start counting from zero if ``progress`` has changed, or a task has been processed for the first time."""
        progress = (progress, len(self._ledger.task_columns()[1].replace(b"\0", b"")))
        if progress != self._progress:
            self._progress = progress
            self._since = time.monotonic()
            self._planned = None
            self._was_excused = False

    def excuse_pause(self) -> None:
        """Start over after the lab was suspended. This works once per stall, because a hung broker looks the same."""
        if not self._was_excused:
            self._was_excused = True
            self._since = time.monotonic()

    def exceeds(self, limit: float) -> bool:
        """Return True after ``limit`` seconds, plus the longest that a task should take or a producer should pause."""
        if self.seconds < limit:
            return False
        if self._planned is None:
            held = filter(None, map(self._ledger.task, self._ledger.task_ids(Outcome.IN_FLIGHT)))
            work = [task.cost * self._seconds_per_dot for task in held]
            self._planned = max([0.0, *work, *(task.delay for task in self._ledger.unrecorded_tasks())])
        return self.seconds >= limit + self._planned + self._patience


def describe_loop(ledger: Ledger, min_requeues: int = LOOP_REQUEUES) -> str:
    """Return which unfinished task keeps being requeued, and why that doesn't end; "" if there is none."""
    requeues = Counter(event.task_id or "" for event in ledger.events({Kind.REQUEUED}))
    for task_id, count in requeues.most_common():
        if count >= min_requeues and ledger.outcome(task_id) in (Outcome.WAITING, Outcome.IN_FLIGHT):
            return (
                f"Task {ledger.label(task_id)} has been requeued {count:,} times. A requeued message goes back to a"
                " worker, which starts on it again (requeue=True is the default for basic_nack and basic_reject)."
            )
    return ""


def describe_holders(ledger: Ledger, programs: Programs, workers: Sequence[Worker]) -> Iterator[str]:
    """Yield a sentence about any redelivery loop, and one for each worker that holds tasks, with the line it's on."""
    if loop := describe_loop(ledger):
        yield loop
    positions = {name: programs.probes.position(program) for name, program in programs.by_name.items()}
    positions |= {worker.name: _position(worker) for worker in workers}
    holders = [record for record in ledger.worker_records().values() if record.held or record.running]
    for record in holders[:MAX_NAMED]:
        position = positions.get(record.name, "")
        yield f"{record.name} {_holding(ledger, record)}{', and is at:' + position if position else '.'}"


def _holding(ledger: Ledger, record: WorkerRecord) -> str:
    current = record.current
    if current is not None and current.started is not None and not record.work_hidden:
        seconds = duration(ledger.now() - current.started)
        return f"has been working on task {ledger.label(ledger.task_id(current.task))} for {seconds}"
    if record.work_hidden or any(delivery.result for delivery in record.held.values()):
        return f"hasn't acknowledged {plural(len(record.held), 'message')}"
    return f"has received {plural(len(record.held), 'message')} without starting on any"


def _position(worker: Worker) -> str:
    """Return the line of the user's handler that a built-in worker is running, on a new line; "" if there is none."""
    with current_frames() as frames:
        frame = frames.get(worker.ident or 0) if worker.is_alive() else None
        stack = list(traceback.extract_stack(frame)) if frame else []
    for step in reversed(stack):
        if not step.filename.startswith((*LIBRARIES, _PACKAGE)):
            return f"\n  {Path(step.filename).name}, line {step.lineno}: {step.line}"
    return ""
