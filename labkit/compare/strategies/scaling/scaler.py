"""Poll the management API while a lane runs, and resize the lane's team."""

import threading
from collections.abc import Callable
from contextlib import closing

from labkit.base.log import logger
from labkit.compare.strategies.scaling.rule import ScalingRule
from labkit.compare.strategies.scaling.strategy import Autoscale
from labkit.compare.strategies.scaling.team import ScaledTeam
from labkit.errors import LabError
from labkit.experiments.workspace import Workspace
from labkit.management import Management
from labkit.results.run_facts.cost import CUT_SHORT
from labkit.results.run_facts.scaling import NO_API, NO_PROGRESS, Reading, Scaling

MAX_FRUITLESS_ROUNDS = 3  # times in a row that the scaler removes every worker before any task finishes
MAX_API_DELAY = 10.0  # seconds; with RabbitMQ's defaults, a count can be two five-second samples old
API_PATIENCE = 30.0  # seconds without counts after which a run without any worker ends


class Scaler:
    """The autoscaler of one lane, whose ``queue`` gets this many ``tasks``. It supervises the lane's experiment.

    Attributes:
        patience: How many seconds the scaler itself may go without letting a task finish.
    """

    def __init__(
        self,
        workspace: Workspace,
        strategy: Autoscale,
        queue: str,
        team: ScaledTeam,
        tasks: int,
        has_work_left: Callable[[], bool],
    ) -> None:
        cycle = (
            strategy.startup + strategy.cooldown + strategy.grace + 2 * (strategy.interval + MAX_API_DELAY)
        )
        self.patience = MAX_FRUITLESS_ROUNDS * cycle
        self._management = workspace.management
        self._ledger = workspace.ledger
        self._strategy = strategy
        self._queue = queue
        self._team = team
        self._tasks = tasks
        self._has_work_left = has_work_left
        self._rule = ScalingRule(strategy)
        self._began = 0.0
        self._readings: list[Reading] = []
        self._gave_up = ""
        self._error: BaseException | None = None
        self._tasks_left = tasks
        self._fruitless_rounds = 0
        self._round_began = 0.0
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._run, name="scaler", daemon=True)

    def start(self) -> None:
        """Take charge of the first workers, and begin to poll."""
        self._began = self._ledger.now()
        self._team.adopt(self._strategy.min_workers)
        self._thread.start()

    def stop(self) -> None:
        """Leave the team as it is from now on."""
        self._stopped.set()
        if self._thread.is_alive():
            self._thread.join()
        self._team.close()

    def may_add_workers(self) -> bool:
        """Return True unless the scaler has stopped, failed or given up."""
        return self._thread.is_alive()

    def raise_if_failed(self) -> None:
        """Raise the error that made the scaler stop, such as that of a command that exits before it subscribes."""
        if error := self._error or self._team.error:
            raise error

    def record(self) -> Scaling:
        """Return what the scaler saw and did, with the ledger's times."""
        return Scaling(self._began, tuple(self._readings), tuple(self._team.shifts()), self._gave_up)

    def notes(self) -> list[str]:
        """Return a clause about any worker that couldn't start."""
        refusal = self._team.refusal
        return [] if refusal is None else [f"at least one new worker couldn't start. {refusal.what}"]

    def _run(self) -> None:
        try:
            with closing(self._management.copy()) as management:
                while not (self._gave_up or self._team.error):
                    if self._has_work_left():
                        self._step(management)
                    if self._stopped.wait(self._strategy.interval):
                        return
        except BaseException as error:
            # The lane raises it.
            self._error = error

    def _step(self, management: Management) -> None:
        reading = self._poll(management)
        if not self._readings or self._readings[-1][1:] != reading[1:]:
            self._readings.append(reading)
        self._gave_up = self._reason_to_give_up()
        if not (self._gave_up or self._stopped.is_set()):
            self._team.resize(reading.workers)

    def _poll(self, management: Management) -> Reading:
        try:
            queue = management.queue(self._queue)
        except LabError as error:
            logger.debug("The scaler got no counts", exc_info=error)
            self._rule.hold(self._ledger.now())
            return Reading(self._ledger.now(), None, None, self._rule.size)
        now = self._ledger.now()
        if queue.reported:
            self._rule.observe(now, queue.ready, queue.unacknowledged)
        else:
            # A queue that is new, or back from a restart, only seems to be empty.
            self._rule.hold(now)
        return Reading(now, queue.ready, queue.unacknowledged, self._rule.size)

    def _reason_to_give_up(self) -> str:
        """Return why the remaining tasks can't be expected to finish, or "" if they can."""
        latest = self._readings[-1]
        now = self._ledger.now()
        if latest.ready is None:
            is_hopeless = not latest.workers and now - latest.time > API_PATIENCE
            return NO_API if is_hopeless and self._team.is_empty else ""
        counts = self._ledger.counts()
        tasks_left = self._tasks - counts.published + counts.waiting + counts.in_flight
        # A task that has yet to arrive could change the scaler's mind.
        if tasks_left < self._tasks_left or counts.published < self._tasks:
            self._tasks_left = tasks_left
            self._fruitless_rounds = 0
            self._round_began = now
        elif self._team.is_empty and self._has_interrupted_since(self._round_began):
            self._fruitless_rounds += 1
            self._round_began = now
        return NO_PROGRESS if self._fruitless_rounds >= MAX_FRUITLESS_ROUNDS else ""

    def _has_interrupted_since(self, time: float) -> bool:
        """Return True if a worker that the scaler had dismissed has left a task unfinished since then."""
        record = self.record()
        if not any(shift.was_dismissed and shift.left > time for shift in record.shifts):
            return False
        return any(
            attempt.how in CUT_SHORT
            and attempt.ended > time
            and record.removed(attempt.worker, attempt.ended)
            for attempt in self._ledger.spans()
        )
