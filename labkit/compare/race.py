"""Run the strategies of a comparison: all at once on one clock, or in turn."""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Sequence

from labkit.compare.fault_clock import FaultClock, nothing_running
from labkit.compare.labs import HasLanes, HasWorkers, has_lanes
from labkit.compare.lane import Lane
from labkit.compare.planning import ComparisonPlan
from labkit.errors import CancelledError
from labkit.results.strategy_result import Result
from labkit.setup.progress import waiting

POLL_INTERVAL = 0.05  # seconds
STOPPED = "This comparison was stopped before it finished."


class RaceObserver:
    """Follow a comparison as it runs, for example to draw it. The methods may be called from any thread."""

    def race_begins(self, race: Race) -> None:
        """Called before anything runs. With ``repeat``, this is called once per round."""

    def lane_begins(self, lane: Lane) -> None:
        """Called when ``lane.lab`` is set, before its queues are declared."""

    def lane_ends(self, lane: Lane) -> None:
        """Called when ``lane.result`` is set."""

    def race_ends(self, race: Race) -> None:
        """Called when the race is over, even after an error or an interrupt."""


class Race:
    """One round of a comparison, with one lane per strategy.

    Attributes:
        lanes: The lanes, in the order of the strategies.
        in_turn: A sentence that explains why the strategies run one after another. It is empty if they race.
    """

    def __init__(
        self,
        lab: HasWorkers,
        plan: ComparisonPlan,
        observers: Sequence[RaceObserver],
        *,
        loads: bool,
        timeout: float | None,
    ) -> None:
        self.lanes = [
            Lane(number, entry, plan, loads=loads, timeout=timeout)
            for number, entry in enumerate(plan.entries, 1)
        ]
        self.title = plan.title
        self.description = plan.description
        self.focus = plan.focus
        self.in_turn = plan.in_turn
        self.tasks = plan.tasks
        self._lab = lab
        self._plan = plan
        self._observers = observers
        self._clock: FaultClock | None = None
        self._cancelled = threading.Event()
        self._start_line = threading.Barrier(len(self.lanes) if plan.races else 1)
        self._errors: list[BaseException] = []

    def run(self) -> list[Result]:
        """Run every lane, and return the results.

        Raises:
            CancelledError: Another thread called ``cancel``.
        """
        with contextlib.ExitStack() as ending:
            for observer in self._observers:
                ending.callback(observer.race_ends, self)
                observer.race_begins(self)
            if self._plan.races and has_lanes(self._lab):
                self._run_together(self._lab)
            else:
                self._run_in_turn()
        return [lane.result for lane in self.lanes if lane.result is not None]

    def inject(self, what: str, worker: str | None = None) -> None:
        """Inject a fault into all running lanes, and return immediately. The arguments are as for ``Fault``.

        Raises:
            UsageError: The fault is invalid, or nothing is running.
        """
        if (clock := self._clock) is None:
            raise nothing_running()
        clock.inject(what, worker)

    def cancel(self) -> None:
        """Stop the race from another thread. Lanes that have finished keep their results."""
        self._cancelled.set()
        self._start_line.abort()
        if self._plan.races:
            for lane in self.lanes:
                if lane.lab is not None:
                    lane.lab.cancel()
        elif has_lanes(self._lab) and any(lane.running for lane in self.lanes):
            self._lab.begin()

    def _run_in_turn(self) -> None:
        for lane in self.lanes:
            lane.lab = self._lab
            try:
                with self._fault_clock([lane]):
                    self._run_lane(lane)
            finally:
                lane.end_turn()

    def _run_together(self, lab: HasLanes) -> None:
        with contextlib.ExitStack() as cleanup:
            for lane in self.lanes:
                lane.lab = lab.lane(f"lane-{lane.number}")
                cleanup.callback(lane.lab.close)
            cleanup.enter_context(self._fault_clock(self.lanes))
            threads = [
                threading.Thread(
                    target=self._run_racing_lane, args=[lane], name=f"lane {lane.number}", daemon=True
                )
                for lane in self.lanes
            ]
            try:
                for thread in threads:
                    thread.start()
                self._wait_for(threads, show_progress=lab.progress)
            except BaseException:
                self.cancel()
                self._wait_for(threads, show_progress=False)
                raise
            if self._errors:
                raise self._errors[0]

    def _wait_for(self, threads: Sequence[threading.Thread], *, show_progress: bool) -> None:
        with waiting(f"Racing {len(self.lanes)} strategies", shown=show_progress) as show:
            # Not with join(): in Python 3.11 it considers a thread ended after an interrupt.
            while any(thread.is_alive() for thread in threads):
                show(sum(lane.tasks_over() for lane in self.lanes), len(self.lanes) * len(self.tasks))
                time.sleep(POLL_INTERVAL)

    def _run_racing_lane(self, lane: Lane) -> None:
        try:
            self._run_lane(lane)
        except BaseException as error:  # the thread that runs the race raises it
            self._errors.append(error)
            self.cancel()
            lane.lab.begin()  # stops its workers now, while the other lanes stop theirs

    def _run_lane(self, lane: Lane) -> None:
        self._raise_if_cancelled()
        for observer in self._observers:
            observer.lane_begins(lane)
        lane.prepare()
        try:
            self._start_line.wait()
        except threading.BrokenBarrierError:
            self._cancelled.set()
        self._raise_if_cancelled()
        lane.start()
        lane.wait_for_new_workers(self._cancelled.is_set)
        self._raise_if_cancelled()
        run = lane.finish()
        self._raise_if_cancelled()
        lane.record_result(run)
        for observer in self._observers:
            observer.lane_ends(lane)

    def _raise_if_cancelled(self) -> None:
        if self._cancelled.is_set():
            raise CancelledError(STOPPED)

    def _fault_clock(self, lanes: Sequence[Lane]) -> contextlib.AbstractContextManager[object]:
        if not has_lanes(self._lab):
            return contextlib.nullcontext()
        self._clock = FaultClock(self._lab, lanes, self._plan.faults)
        return self._clock
