"""Provide the run that fair dispatch is compared with, without making the room watch round-robin a second time."""

from collections.abc import Sequence
from dataclasses import replace

from labkit.base.progress import waiting
from labkit.lab import Lab
from labkit.ledger.worker_setup import WorkerSetup
from labkit.results.one_run.run import Run
from labkit.tasks import Task

NAME = "no limit"
QUEUE = "emails"


class Baseline:
    """The same tasks on the same workers, but without a prefetch limit."""

    def __init__(self, lab: Lab) -> None:
        self._lab = lab
        self._earlier: Run | None = None

    def remember(self, run: Run) -> None:
        """Keep the run from the round-robin topic."""
        self._earlier = run

    def matching(self, run: Run, workload: Sequence[Task]) -> Run:
        """Return the baseline for a run of this workload. It's run now if round-robin was skipped or was different."""
        if self._earlier and _is_baseline(self._earlier, run):
            return replace(self._earlier, name=NAME)
        had_progress = self._lab.progress
        self._lab.progress = False
        try:
            with waiting("Running the same tasks without a limit, for comparison"):
                self._lab.queue(QUEUE)
                for worker in run.team:
                    concurrency = _concurrency(worker)
                    speed = worker.speed or 1
                    self._lab.workers(1, QUEUE, names=[worker.name], speed=speed, concurrency=concurrency)
                return self._lab.run(workload, QUEUE, name=NAME)
        finally:
            self._lab.progress = had_progress


def _is_baseline(earlier: Run, run: Run) -> bool:
    if any(worker.subscription is None or worker.subscription.prefetch for worker in earlier.team):
        return False
    same_tasks = [task.cost for task in earlier.facts.tasks] == [task.cost for task in run.facts.tasks]
    return same_tasks and list(map(_settings, earlier.team)) == list(map(_settings, run.team))


def _settings(worker: WorkerSetup) -> tuple[WorkerSetup, int]:
    """Return a worker's setup without its prefetch limit, and without what differs from run to run anyway."""
    return replace(worker, id=0, since=0.0, subscription=None), _concurrency(worker)


def _concurrency(worker: WorkerSetup) -> int:
    return worker.subscription.concurrency if worker.subscription else 1
