"""Run one comparison in an open lab, and inject faults into it by hand."""

from collections.abc import Callable, Sequence
from dataclasses import replace

from labkit.compare import Comparison, Fault, Lane, Race, RaceObserver
from labkit.compare.compare import run_comparison
from labkit.errors import UsageError
from labkit.experiments.fault_schedule import ScheduledFault
from labkit.experiments.workspace import Workspace
from labkit.faults import JOIN, fault_named
from labkit.lab import Lab
from labkit.playground.limits import MAX_RUN_SECONDS
from labkit.playground.settings import Settings, check_join

RUN_TIMEOUT = 2 * MAX_RUN_SECONDS  # generous, because a worker may be paused by hand
FIRST_TASK_DELAY = 0.1  # seconds in which the first tasks reach the workers


class RaceSession(RaceObserver):
    """One press of Run. ``changed`` is called, from any thread, when a strategy begins or ends."""

    def __init__(self, lab: Lab, settings: Settings, changed: Callable[[], object]) -> None:
        self.lab = lab
        self.race: Race | None = None
        self.turn: Lane | None = None  # the lane that began last
        self._settings = settings
        self._changed = changed
        self._repeated: list[Fault] = []  # injected into the first turn, and due in the later ones

    def run(self, observers: Sequence[RaceObserver]) -> None:
        """Run every strategy. Raises CancelledError if the lab is cancelled or a cell is interrupted."""
        setup = replace(self._settings._race_setup(), timeout=RUN_TIMEOUT)
        run_comparison(self.lab, setup, [self, *observers])

    @property
    def results(self) -> Comparison | None:
        """The results of the strategies that have finished; None if there are none."""
        lanes = self.race.lanes if self.race else []
        results = tuple(lane.result for lane in lanes if lane.result is not None)
        return Comparison(results) if results else None

    def race_begins(self, race: Race) -> None:
        self.race = race

    def lane_begins(self, lane: Lane) -> None:
        if self.race is not None and self.race.clock is not None:
            self.race.clock.schedule(self._repeated[:])
        self.turn = lane
        self._changed()

    def lane_ends(self, lane: Lane) -> None:
        self._changed()

    # --- faults ------------------------------------------------------------------------------

    def running_lanes(self) -> list[Workspace]:
        """Return the workspace of each strategy that is running."""
        return [lane.workspace for lane in self.race.lanes if lane.running] if self.race else []

    def seconds_since_start(self) -> float | None:
        """Return the time since the first task of the running strategies; None while a fault can't hit them."""
        clock = self.race.clock if self.race else None
        seconds = clock.elapsed() if clock is not None and self.running_lanes() else None
        return seconds if seconds is not None and seconds >= FIRST_TASK_DELAY else None

    def inject(self, what: str, worker: str | None, *, repeat: bool) -> ScheduledFault:
        """Inject a fault into all running strategies now, and return it; see ``Playground.act``."""
        race = self.race
        lane = self.turn
        if race is None or race.clock is None or lane is None or self.seconds_since_start() is None:
            raise UsageError("Nothing is running.", do="Inject the fault while tasks are being processed.")
        if repeat and race.in_turn and lane.number > 1:
            raise UsageError(
                "The first strategy has already finished, so this fault can't be applied to all strategies.",
                do="Schedule the fault instead, and run the comparison again.",
            )
        if fault_named(what).name == JOIN:
            for affected in [lane] if race.in_turn and not repeat else race.lanes:
                check_join(affected.strategy)
        fault = race.clock.inject(what, worker)
        if race.in_turn and repeat:
            self._repeated.append(fault)
        return ScheduledFault(**vars(fault), which=lane.number if race.in_turn and not repeat else None)
