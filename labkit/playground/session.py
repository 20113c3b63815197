"""Run one comparison in an open lab, and inject faults into it by hand."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable, Sequence

from labkit.compare import Comparison, Fault, Lane, Race, RaceObserver, compare
from labkit.compare.faults import BROKER_FAULTS
from labkit.compare.labs import HasWorkers
from labkit.errors import CancelledError, UsageError
from labkit.lab import Lab
from labkit.playground.scheduled_fault import ScheduledFault, act, happen, running_lane
from labkit.playground.settings import MAX_RUN_SECONDS, Settings
from labkit.playground.worker_pool import WorkerPool

RUN_TIMEOUT = 2 * MAX_RUN_SECONDS  # generous, because a worker may be paused by hand
FAULT_CLOCK_DELAY = 0.1  # seconds that the comparison gets to notice its first task


class Session(RaceObserver):
    """One press of Run. ``changed`` is called, from any thread, when a strategy begins or ends."""

    def __init__(self, lab: Lab, settings: Settings, changed: Callable[[], object]) -> None:
        self.lab = lab
        self.race: Race | None = None
        self.turn: Lane | None = None  # the lane that began last
        self._settings = settings
        self._changed = changed
        self._scheduled: list[happen] = []
        self._broker_fault: happen | None = None
        self._lock = threading.Lock()
        self._is_over = False

    def run(self, observers: Sequence[RaceObserver]) -> None:
        """Run every strategy. Raises CancelledError if the lab is cancelled or a cell is interrupted."""
        settings = self._settings
        arguments = settings.arguments()
        tasks = None if settings.source.scenario else settings.tasks()
        workers: HasWorkers = self.lab
        with contextlib.ExitStack() as cleanup:
            if settings.worker_kind != "threads":
                cleanup.enter_context(self.lab.tap())
                pool = WorkerPool(self.lab, settings.worker_kind, settings.command)
                arguments["seconds_per_dot"] = pool.seconds_per_dot
                workers = pool
            cleanup.callback(self._end_faults)
            for fault in settings.faults_for_happen():
                self._schedule(fault)
            compare(
                workers,
                settings.runnable_strategies(),
                tasks,
                **arguments,
                timeout=RUN_TIMEOUT,
                observers=[self, *observers],
                on_progress=lambda _: None,
            )

    @property
    def results(self) -> Comparison | None:
        """The results of the strategies that have finished; None if there are none."""
        lanes = self.race.lanes if self.race else []
        results = tuple(lane.result for lane in lanes if lane.result is not None and lane.result.published)
        return Comparison(results) if results else None

    def race_begins(self, race: Race) -> None:
        self.race = race
        for scheduled in self._scheduled:
            scheduled.race_begins(race)

    def lane_begins(self, lane: Lane) -> None:
        self.turn = lane
        self._changed()

    def lane_ends(self, lane: Lane) -> None:
        if lane.result is not None and not lane.result.published:
            # An interrupted cell ends the experiment of every lab, also just before it has published anything.
            raise CancelledError("Stopped.")
        self._changed()

    # --- faults ------------------------------------------------------------------------------

    def labs(self) -> list[Lab]:
        """Return the lab of each strategy that is running."""
        return [lane.lab for lane in self.race.lanes if lane.running] if self.race else []

    def seconds_since_start(self) -> float | None:
        """Return the time since the first task of the running strategies; None while a fault can't hit them."""
        ages = []
        for lab in self.labs():
            ledger = lab.ledger
            first = ledger.first_task_time()
            if first is None:
                return None
            ages.append(ledger.now() - first)
        return max(ages) if ages and min(ages) >= FAULT_CLOCK_DELAY else None

    def inject(self, what: str, worker: str | None, *, repeat: bool) -> ScheduledFault:
        """Inject a fault into all running strategies now, and return it; see ``Playground.act``."""
        race = self.race
        lane = running_lane(race)
        seconds = self.seconds_since_start()
        if race is None or lane is None or seconds is None:
            raise UsageError("Nothing is running.", do="Inject the fault while tasks are being processed.")
        if repeat and race.in_turn and lane.number > 1:
            raise UsageError(
                "The first strategy has already finished, so this fault can't be applied to all strategies.",
                do="Schedule the fault instead, and run the comparison again.",
            )
        after = round(seconds, 1)
        if self._settings.worker_kind == "threads":
            race.inject(what, worker)
        elif what not in BROKER_FAULTS:
            act(self.lab, what, worker)
            lane.faults.append(Fault(what, worker, after))
        elif self._broker_fault is not None and self._broker_fault.is_alive():
            raise UsageError("RabbitMQ is already restarting.", do="Wait until it's back up.")
        else:
            self._broker_fault = self._schedule(ScheduledFault(what, after=0, which=1), follows_race=False)
            lane.faults.append(Fault(what, None, after))
        if race.in_turn and repeat:
            for later in race.lanes[1:]:
                self._schedule(ScheduledFault(what, worker, after, later.number))
        return ScheduledFault(what, worker, after, lane.number if race.in_turn and not repeat else None)

    def _schedule(self, fault: ScheduledFault, *, follows_race: bool = True) -> happen:
        scheduled = happen(self.lab, **vars(fault))
        if self.race is not None and follows_race:
            scheduled.race_begins(self.race)
        with self._lock:
            if not self._is_over:
                self._scheduled.append(scheduled.__enter__())
        return scheduled

    def _end_faults(self) -> None:
        """Cancel the faults that aren't due yet, and wait for a broker that is restarting."""
        with self._lock:
            self._is_over = True
        for scheduled in self._scheduled:
            scheduled.__exit__()
