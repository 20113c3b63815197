"""Run the strategies of a comparison, each in a fresh lane: all at once on one clock, or in turn."""

import contextlib
import threading
import time
from collections.abc import Sequence
from dataclasses import replace
from typing import Protocol

from labkit.base.progress import waiting
from labkit.compare.fault_injection.fault_clock import FaultClock, nothing_running
from labkit.compare.preparation.planning import ComparisonPlan
from labkit.compare.racing.lane import Lane
from labkit.compare.racing.worker_kinds import Warnings
from labkit.errors import CancelledError, WaitTimeoutError
from labkit.experiments.workspace import Workspace
from labkit.results.ranking.strategy_result import Result

POLL_INTERVAL = 0.05  # seconds
STOPPED = "This comparison was stopped before it finished."


class RaceObserver:
    """Follow a comparison as it runs, for example to draw it. The methods may be called from any thread."""

    needs_turns = False  # True if it can follow only one run at a time

    def race_begins(self, race: Race) -> None:
        """Called before anything runs. With ``repeat``, this is called once per round."""

    def lane_begins(self, lane: Lane) -> None:
        """Called when ``lane.workspace`` is set, before its queues are declared."""

    def lane_ends(self, lane: Lane) -> None:
        """Called when ``lane.result`` is set."""

    def race_ends(self, race: Race) -> None:
        """Called when the race is over, even after an error or an interrupt."""


class RaceHost(Protocol):
    """A ``Lab``, as far as a comparison needs it: a workspace for the lanes, and observers that follow every race."""

    workspace: Workspace
    race_observers: list[RaceObserver]


class Race:
    """One round of a comparison, with one lane per strategy.

    Attributes:
        lanes: The lanes, in the order of the strategies.
        in_turn: A sentence that explains why the strategies run one after another. It is empty if they race.
        clock: What injects faults into the lanes that are running, or None before the first lane begins.
    """

    def __init__(
        self,
        workspace: Workspace,
        plan: ComparisonPlan,
        warnings: Sequence[Warnings],
        observers: Sequence[RaceObserver],
    ) -> None:
        if plan.repeat > 1:
            note = f"Each strategy ran {plan.repeat} times, and only its best run counts."
            plan = replace(plan, notes=(*plan.notes, note))
        self.lanes = [Lane(number, plan, own) for number, own in enumerate(warnings, 1)]
        self.title = plan.title
        self.description = plan.description
        self.focus = plan.focus
        self.speed_up = plan.speed_up
        self.in_turn = plan.in_turn
        self.tasks = plan.tasks
        self.clock: FaultClock | None = None
        self._workspace = workspace
        self._plan = plan
        self._observers = observers
        self._cancelled = threading.Event()
        self._start_line = threading.Barrier(len(self.lanes) if plan.races else 1)
        self._errors: list[BaseException] = []

    def run(self) -> list[Result]:
        """Run every lane, and return the results.

        Raises:
            CancelledError: Another thread called ``cancel``.
        """
        groups = [self.lanes] if self._plan.races else [[lane] for lane in self.lanes]
        with self._workspace.hosting(self), contextlib.ExitStack() as ending:
            for observer in self._observers:
                ending.callback(observer.race_ends, self)
                observer.race_begins(self)
            for lanes in groups:
                self._run_together(lanes)
                self._raise_if_cancelled()
        return [lane.result for lane in self.lanes if lane.result is not None]

    def inject(self, what: str, worker: str | None = None) -> None:
        """Inject a fault into all running lanes. The arguments are as for ``Fault``.

        This doesn't wait for a new worker to start, or for the broker to come back.

        Raises:
            UsageError: The fault is invalid, or nothing is running.
        """
        if self.clock is None or self.clock.elapsed() is None:
            raise nothing_running()
        self.clock.inject(what, worker)

    def cancel(self) -> None:
        """Stop the race from another thread. Lanes that have finished their tasks keep their results."""
        self._cancelled.set()
        self._start_line.abort()
        for lane in self.lanes:
            lane.cancel()

    def _run_together(self, lanes: Sequence[Lane]) -> None:
        with contextlib.ExitStack() as cleanup:
            injectors = [cleanup.enter_context(lane.opened(self._workspace)) for lane in lanes]
            clock = FaultClock(self._workspace, injectors)
            cleanup.callback(clock.close)
            # A fault for only one strategy makes the strategies take turns.
            clock.schedule([fault for fault in self._plan.faults if fault.hits(lanes[0].number)])
            self.clock = clock
            threads = [
                threading.Thread(target=self._run_lane, args=[lane], name=f"lane {lane.number}", daemon=True)
                for lane in lanes
            ]
            try:
                for thread in threads:
                    thread.start()
                self._wait_for(threads, lanes, show_progress=self._workspace.progress)
            except BaseException:
                self.cancel()
                self._wait_for(threads, lanes, show_progress=False)
                raise
        if self._errors:
            error = self._errors[0]
            if isinstance(error, WaitTimeoutError) and not self._workspace.broker.running():
                raise WaitTimeoutError(
                    f"RabbitMQ went down or became unreachable during the comparison. {error.what}",
                    do="Make sure that the broker is running, and then run the comparison again.",
                    limit=error.limit,
                ) from error
            raise error
        if clock.broker_error is not None:
            raise clock.broker_error

    def _wait_for(
        self, threads: Sequence[threading.Thread], lanes: Sequence[Lane], *, show_progress: bool
    ) -> None:
        label = f"Racing {len(lanes)} strategies" if len(lanes) > 1 else lanes[0].strategy.label
        with waiting(label, shown=show_progress) as show:
            while any(thread.is_alive() for thread in threads):
                if show_progress:
                    show(sum(lane.tasks_over() for lane in lanes), len(lanes) * len(self.tasks))
                time.sleep(POLL_INTERVAL)

    def _run_lane(self, lane: Lane) -> None:
        try:
            self._raise_if_cancelled()
            for observer in self._observers:
                observer.lane_begins(lane)
            lane.prepare()
            self._start_line.wait()
            lane.start()
            lane.wait_for_new_workers(self._cancelled.is_set)
            lane.record_result(lane.finish())
            for observer in self._observers:
                observer.lane_ends(lane)
        except BaseException as error:
            # The thread that runs the race raises it. Errors after a cancellation are only its side effects.
            if not self._cancelled.is_set():
                self._errors.append(error)
            self.cancel()
            # This stops its workers now, while the other lanes stop theirs.
            lane.workspace.begin()

    def _raise_if_cancelled(self) -> None:
        if self._cancelled.is_set():
            raise CancelledError(STOPPED)
