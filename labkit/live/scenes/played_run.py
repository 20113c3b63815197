"""Go to any moment of a finished run, and get the picture of that moment from the run's ledger."""

from labkit.errors import UsageError
from labkit.ledger import Delivery, WorkerRecord
from labkit.live.scenes.picture import Picture
from labkit.live.state.dispatch import Dispatch
from labkit.live.state.observations import DeclaredQueue, observations_of
from labkit.live.state.run_state import RunState
from labkit.results.one_run.run import Run

AFTER_LAST_EVENT = 0.05  # seconds of the run that are still shown


class PlayedRun:
    """The picture of a run at ``position``, in seconds since its ledger began.

    Raises UsageError for a run without events.
    """

    def __init__(self, run: Run) -> None:
        ledger = run.facts.ledger
        self.run = run
        self.times = ledger.columns()[0]
        if not self.times:
            what = "This run has no events to play."
            raise UsageError(what, do="Choose a run that has recorded events.")
        _read_settings(run)
        self.began = self.times[0]  # seconds
        end = self.times[-1] if ledger.cleanup is None else ledger.cleanup.time
        self.length = max([end, *self.observed_times()]) + AFTER_LAST_EVENT
        self._ends = {(span.worker, span.task_id, span.started): span.ended for span in ledger.spans()}
        whole = RunState(run.ledger)
        whole.read()
        self.clock_start = whole.clock_start or 0.0  # like the time axis of the charts
        self.race_start = whole.race_start
        self.work_end = whole.end(end)
        self.position = self.length + 1
        self.seek(self.began)

    def observed_times(self) -> list[float]:
        """Return the times of things that only the live picture saw, such as a program's output."""
        seen = observations_of(self.run.ledger)
        reported = [report.time for report in seen.reports]
        return [*reported, *seen.lost_in_restart.values(), *seen.gone_in_restart.values()]

    def scaler_times(self) -> list[float]:
        """Return when a scaler asked for a worker or saw one leave, which changes the picture without an event."""
        shifts = () if self.state.scaling is None else self.state.scaling.shifts
        return [time for shift in shifts for time in (shift.requested, shift.left) if time < self.work_end]

    def seek(self, seconds: float) -> None:
        """Move to a position, in seconds since recording began, without redrawing the picture."""
        seconds = min(max(float(seconds), self.began), self.length)
        if seconds < self.position:
            self.state = RunState(self.run.ledger)
        self.position = seconds
        self.state.read(seconds)

    def seek_next(self) -> None:
        """Move to the next event without redrawing the picture."""
        more = self.state.event_count < len(self.times)
        self.seek(max(self.position, self.times[self.state.event_count]) if more else self.length)

    def picture(self) -> Picture:
        """Return the picture at the current position."""
        samples = [sample for sample in self.run.loads.samples if sample.time <= self.position]
        latest = samples[-1] if samples else None
        return Picture(
            self.state,
            now=self.position,
            pace=self.task_pace,
            title=self.run.name,
            sample=latest,
            final=self.position >= self.length,
            facts=self.run.facts,
        )

    def pace(self, worker: WorkerRecord) -> tuple[float, float]:
        """Return ``task_pace`` for a worker's current task, which is the oldest one if it has a pool."""
        return (0.0, 0.0) if worker.current is None else self.task_pace(worker.current)

    def task_pace(self, delivery: Delivery) -> tuple[float, float]:
        """Return the fraction of a running task that is done, and the fraction that gets done per second."""
        worker = self.state.workers[delivery.worker]
        since = delivery.started or 0.0
        attempt = (worker.name, self.state.ledger.task_id(delivery.task), since)
        seconds = self._ends.get(attempt, self.position) - since
        if seconds <= 0:
            return 0.0, 0.0
        return min(1.0, (self.position - since) / seconds), 0.0 if worker.paused else 1 / seconds


def _read_settings(run: Run) -> None:
    """Fill in the queues and the dispatch settings from what the run has saved, unless a live view has seen them."""
    seen = observations_of(run.ledger)
    routing = run.ledger.routing
    conditions = run.facts.conditions
    queues = conditions.queues
    if conditions.compared or conditions.scaling is not None or conditions.speed_up != 1:
        seen.dispatch = Dispatch.of(run)
    # The model doesn't record which queue a task was in.
    if not seen.queues and not conditions.simulated:
        consumed = [queue for subscription in routing.subscriptions.values() for queue in subscription.queues]
        names = list(dict.fromkeys([*routing.queue_of.values(), *consumed]))
        names.sort(key=lambda name: queues.index(name) if name in queues else len(queues))
        if not names and len(queues) == 1:
            names = list(queues)
        seen.queues.update(dict.fromkeys(names, DeclaredQueue()))
