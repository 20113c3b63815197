"""Run experiments one after another in a workspace, or at the same time in its lanes."""

import contextlib
import threading
from collections.abc import Callable, Iterator
from typing import Any, Protocol

from labkit.base.progress import waiting
from labkit.clients.worker import Worker
from labkit.errors import UsageError
from labkit.experiments import broker_faults, completion
from labkit.experiments.experiment import Experiment
from labkit.experiments.lab_session import LabSession
from labkit.experiments.lanes import SEPARATOR, Lanes, LaneSession
from labkit.experiments.open_taps import OpenTaps
from labkit.ledger import Ledger
from labkit.loads import Sample
from labkit.management.api_objects import Queue
from labkit.programs.program import Program
from labkit.programs.programs_by_name import ProgramsByName
from labkit.results.one_run.run import Run
lazy from labkit.experiments.lab_tap import LabTap


class Guest(Protocol):
    """Something that runs in a workspace's lanes, such as a race."""

    def cancel(self) -> None:
        """Stop, without waiting."""


class Workspace:
    """A session with the broker, its open taps and its current experiment.

    A ``Lab`` has a workspace, and so does each lane of a race. The methods of ``Lab`` describe what these ones do.

    Attributes:
        lane_name: The name of the lane, or "" for a lab's own workspace.
        lanes: The open lanes, which a lane shares with its lab and with its siblings.
        guest: What ``hosting`` is running at the moment, or None.
    """

    def __init__(
        self,
        session: LabSession,
        seconds_per_dot: float,
        *,
        progress: bool = False,
        lanes: Lanes[Workspace] | None = None,
    ) -> None:
        self.session = session
        self.broker = session.broker
        self.management = session.management
        self.seconds_per_dot = seconds_per_dot
        self.progress = progress
        self.lane_name = session.prefix.removesuffix(SEPARATOR)
        self.lanes = Lanes(self, session) if lanes is None else lanes
        self.guest: Guest | None = None
        self.taps = OpenTaps()
        self.management.tapped_name = self.taps.client_name
        self.experiment = Experiment(session, self.taps)
        self._begin_lock = threading.RLock()  # held while one experiment replaces another

    # --- lanes ------------------------------------------------------------------------------

    def lane(self, name: str | None = None, *, tapped: bool = False) -> Workspace:
        """Open a lane. It shows no progress, because several lanes would overwrite each other's line."""
        if self.lane_name and name is not None:
            raise UsageError(
                f"Lane {self.lane_name!r} can't have lanes.",
                do="Open the new lane on the parent lab instead.",
            )
        self.session.raise_if_cancelled()

        def create(session: LaneSession) -> Workspace:
            return Workspace(session, self.seconds_per_dot, lanes=self.lanes)

        if name is None:
            name = self.lanes.unused_name(self.lane_name or "lane")
        lane = self.lanes.open(name, create)
        if tapped and not lane.taps.borrow_from(self.taps):
            lane.tap()
        return lane

    def _own_lanes(self) -> list[Workspace]:
        return [] if self.lane_name else list(self.lanes)

    @contextlib.contextmanager
    def hosting(self, guest: Guest) -> Iterator[None]:
        """Cancel the guest if, within this block, the workspace is cancelled or begins a new experiment."""
        self.guest = guest
        try:
            yield
        finally:
            self.guest = None

    # --- setting up -------------------------------------------------------------------------

    def declare(self, name: str, arguments: dict[str, Any], *, durable: bool = True) -> str:
        """Declare an empty queue with this full name, and return the name. ``arguments`` include its type."""
        self.session.raise_if_cancelled()
        if name in self.experiment.queues:
            self.begin()
        self.session.declare(name, arguments, durable=durable)
        queue = Queue(name, str(arguments["x-queue-type"]), durable, arguments)
        self.experiment.use(name, fresh=True, delays=queue.delays)
        self.ledger.routing.add_queue(queue)
        return name

    def tap(self, *, port: int = 0, loads: bool | None = None, **settings: Any) -> LabTap:
        """Open a tap that records in the ledger of whichever experiment is current."""
        tap = self.taps.open(self.session, self.ledger, port=port, loads=loads, **settings)
        self.experiment.measure_taps()
        return tap

    def restart_broker(self, timeout: float | None = None) -> float:
        """Restart the broker gracefully, and return how many seconds it was down."""
        with waiting("Restarting RabbitMQ", shown=self.progress):
            self.experiment.missing.record_unroutable()
            return broker_faults.restart(self.session, self.lanes, timeout)

    def kill_broker(self, timeout: float | None = None) -> float:
        """Kill the broker, start it again, and return how many seconds it was down."""
        with waiting("Killing RabbitMQ and starting it again", shown=self.progress):
            self.experiment.missing.record_unroutable()
            return broker_faults.kill(self.session, self.lanes, timeout)

    # --- the current experiment -------------------------------------------------------------

    @property
    def ledger(self) -> Ledger:
        """The record of the current experiment."""
        return self.experiment.ledger

    @property
    def active(self) -> list[Worker]:
        """The experiment's workers, or else those of the lanes."""
        workers = self.experiment.workers  # not a copy: callers add workers that they have started
        return workers or [worker for lane in self._own_lanes() for worker in lane.active] or workers

    @property
    def programs(self) -> dict[str, Program]:
        """The experiment's processes and programs by name, or else those of the lanes."""
        if programs := self.experiment.programs.by_name:
            return programs
        of_lanes = {name: program for lane in self._own_lanes() for name, program in lane.programs.items()}
        return ProgramsByName(of_lanes, self.active, self.experiment.previous_programs)

    @property
    def samples(self) -> list[Sample]:
        """The samples of the broker's metrics so far, oldest first."""
        sampler = self.experiment.sampler
        return sampler.samples if sampler is not None else []

    def at_end(self, callback: Callable[[], object]) -> None:
        """Call this function when the current experiment ends."""
        self.experiment.at_end.callback(callback)

    # --- ending -----------------------------------------------------------------------------

    def finish(self, name: str, timeout: float | None) -> Run:
        """Wait until nothing more can happen to any task, return the run, and begin the next experiment."""
        experiment = self.experiment
        try:
            run = completion.finish(
                self.session,
                experiment,
                name,
                timeout,
                progress=self.progress,
                seconds_per_dot=self.seconds_per_dot,
            )
            experiment.raise_if_abandoned()
        finally:
            # Also if an ``at_end`` callback raised: a stopped experiment cannot be continued.
            if experiment.stopped and not experiment.abandoned:
                self.experiment = Experiment(self.session, self.taps)
                self.experiment.previous_programs = dict(experiment.programs.by_name)
        return run

    def begin(self) -> None:
        """Stop the guest, the lanes and the current experiment, and begin a new experiment."""
        self._cancel_guest()
        with self._begin_lock:  # the thread that gets CancelledError closes the workspace meanwhile
            self.experiment.abandoned = True  # a thread that waits in ``finish`` gets CancelledError
            try:
                # An ExitStack runs these in reverse order, and an error in one doesn't skip the others.
                with contextlib.ExitStack() as cleanup:
                    cleanup.callback(self.experiment.stop)
                    for lane in self._own_lanes():
                        lane.cancel()
                        cleanup.callback(lane.close)
            finally:
                self.experiment = Experiment(self.session, self.taps)

    def purge(self, queues: list[str]) -> None:
        """Empty these queues."""
        # Purging while another thread closes the workspace would re-create its virtual host.
        with self._begin_lock:
            self.session.purge(queues)

    def cancel(self) -> None:
        """Raise CancelledError in the threads that use this workspace or its lanes."""
        self.session.cancel()
        self.experiment.cancel()
        self._cancel_guest()
        for lane in self._own_lanes():
            lane.cancel()

    def _cancel_guest(self) -> None:
        if (guest := self.guest) is not None:
            guest.cancel()

    def close(self) -> None:
        """Stop everything, and delete what the session has declared. No error skips a step."""
        self.ledger.record_cleanup()
        if self.lane_name:
            self.cancel()  # its own thread must not start anything more
        with contextlib.ExitStack() as cleanup:
            cleanup.callback(self.lanes.discard, self)
            cleanup.callback(self.close_session)
            cleanup.callback(self.begin)
            self.taps.give_back()
            for tap in self.taps:
                cleanup.callback(tap.close)

    def close_session(self) -> None:
        """Delete what the session has declared, and release its virtual host."""
        with self._begin_lock:
            self.session.close()
