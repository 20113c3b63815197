"""Run one strategy of a comparison: declare its queues, start its workers, publish, and measure the result."""

import contextlib
from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Any

from labkit.base.machine_load import LoadWatch
from labkit.clients.producer import Route
from labkit.compare.fault_injection.lane_faults import LaneInjector
from labkit.compare.preparation import failure_handling, timers
from labkit.compare.preparation.planning import ComparisonPlan
from labkit.compare.racing.lane_team import LaneTeam
from labkit.compare.racing.load_routing import LoadRouter
from labkit.compare.racing.measurement import planned_conditions
from labkit.compare.racing.own_command import UNSEEN_STARTS, early_acks, mismatches
from labkit.compare.racing.worker_kinds import Warnings
from labkit.compare.strategies.scaling.scaler import Scaler
from labkit.compare.strategies.scaling.strategy import Autoscale
from labkit.compare.strategies.scaling.team import ScaledTeam
from labkit.experiments import hash_exchange
from labkit.experiments.fault_schedule import Fault
from labkit.experiments.requeue_loops import LoopWatch
from labkit.experiments.workspace import Workspace
from labkit.ledger import Ledger
from labkit.results.one_run.run import Run
from labkit.results.phrases import quoted
from labkit.results.ranking.strategy_result import Result
from labkit.results.run_facts.scaling import Scaling

EXCHANGE = "by-key"
CONFIRM_WINDOW = 1000  # messages; waiting for each confirm would spread out tasks that should arrive at once
EXTRA_RUN_TIME = 60.0  # seconds that a run may take beyond three times its estimate
LOOP_GRACE = 2.0  # seconds in which the tasks behind a requeue loop can still reach a worker


class Lane:
    """One strategy's part in a race.

    Attributes:
        number: The lane's position, counting from 1.
        strategy: The strategy that runs in this lane.
        workspace: Where it runs. This is set when the lane begins.
        result: The result, or None until the lane has finished.
    """

    # These are set when the lane is opened.
    workspace: Workspace
    _team: LaneTeam
    _injector: LaneInjector

    def __init__(self, number: int, plan: ComparisonPlan, warnings: Warnings) -> None:
        entry = plan.entries[number - 1]
        self.number = number
        self.strategy = entry.strategy
        self.result: Result | None = None
        self.ledger: Ledger | None = None  # set at the start; the workspace's is replaced when the run ends
        self.running = False  # True from the start until its workers have stopped
        self.faults: list[Fault] = []  # those that have been injected
        self._entry = entry
        self._plan = plan
        timeout = plan.setup.timeout
        self._failure_delay = failure_handling.max_delay(entry.layout, plan.faults)
        attempts = failure_handling.max_attempts(entry.layout, self.strategy.queue_type)
        usual_timeout = EXTRA_RUN_TIME + 3 * entry.seconds * attempts + self._failure_delay
        self._timeout = usual_timeout if timeout is None else timeout
        self._pace = plan.pace
        if self.strategy.command and plan.setup.worker_kind != "command":
            self._pace = 0.0  # the plan's is that of the other lanes' workers
        self._publishing: dict[str, Any] = {}  # the producer's settings
        self._router: LoadRouter | None = None
        self._scaler: Scaler | None = None
        self._notes = [*plan.notes, *warnings.notes]
        self._caveats = list(warnings.caveats)
        self._load = LoadWatch()

    # --- the run -----------------------------------------------------------------------------

    @contextlib.contextmanager
    def opened(self, parent: Workspace) -> Iterator[LaneInjector]:
        """Open a workspace for this lane alone, and yield what injects faults into it."""
        workspace = parent.lane(tapped=self._plan.setup.kind_of(self.strategy) != "threads")
        with contextlib.closing(workspace):
            self._team = LaneTeam(workspace, self._entry, self._plan)
            self._injector = LaneInjector(workspace, self._team.names, self._add_worker, self.has_work_left)
            self._team.route = self._injector.route
            self.faults = self._injector.faults
            self.workspace = workspace
            try:
                yield self._injector
            finally:
                self.running = False

    def cancel(self) -> None:
        """Raise CancelledError in the lane's thread, if the lane has been opened."""
        if hasattr(self, "workspace"):
            self.workspace.cancel()

    def prepare(self) -> None:
        """Declare the queues, and start the workers or, with ``publish_first``, publish the tasks."""
        self._team.queues.declare(self._entry.layout.queues)
        self._prepare_failures()
        self._publishing = self._producer_settings()
        if isinstance(self.strategy, Autoscale):
            self._prepare_scaler(self.strategy)
        if self.strategy.publish_first:
            self._publish(wait=True)
        else:
            self._start_team()

    def start(self) -> None:
        """Start the run, so that the workers get their first tasks."""
        if self.strategy.publish_first:
            self._start_team()
        else:
            self._publish(wait=False)
        self.ledger = self.workspace.ledger
        if self._scaler is not None:
            self._injector.scaler_began = self.workspace.ledger.now()
        self.running = True
        if self._scaler is not None:
            self._scaler.start()
        self._injector.started = True

    def wait_for_new_workers(self, is_cancelled: Callable[[], bool]) -> None:
        """Wait for the workers that are scheduled to join or get their network back, since they may finish the run."""

        def is_over() -> bool:
            return not self._injector.pending_recoveries() or not self.has_work_left() or is_cancelled()

        if pending := self._injector.pending_recoveries():
            last = max(fault.after for fault in pending)
            self.workspace.experiment.wait_until(is_over, "a scheduled fault", last + self._timeout)

    def finish(self) -> Run:
        """Wait until nothing more can happen to any task, and return the run."""
        # There is no telling how long a command takes, so it may go on for as long as tasks keep finishing.
        # The same goes for a scaler, whose team the estimate can't foresee.
        is_open_ended = (self._team.kind == "command" and not self._pace) or self._scaler is not None
        timeout = self._plan.setup.timeout if is_open_ended else self._timeout
        try:
            with self._load:
                run = self.workspace.finish(self.strategy.label, timeout)
        finally:
            self.running = False
        if self._scaler is not None:
            self._scaler.raise_if_failed()
        return run

    def tasks_over(self) -> int:
        """Return how many tasks are done or can no longer be done."""
        if self.result is not None:
            return len(self._plan.tasks)
        if self.ledger is None:
            return 0
        counts = self.ledger.counts()
        return counts.published - counts.waiting - counts.in_flight

    def has_work_left(self) -> bool:
        """Return True if the lane has started and some of its tasks have yet to be published or processed."""
        return self.running and self.tasks_over() < len(self._plan.tasks)

    def scaling(self) -> Scaling | None:
        """Return what the lane's autoscaler has seen and done so far, with the ledger's times; None if it has none."""
        return None if self._scaler is None else self._scaler.record()

    def record_result(self, run: Run) -> None:
        """Describe the comparison in ``run.about``, and measure the run."""
        plan = self._plan
        faults = run.about.setdefault("faults", [])
        self._notes += self._injector.notes([fault["what"] for fault in faults], plan.speed_up)
        if self._scaler is not None:
            self._notes += [f"With {quoted(self.strategy.label)}, {note}" for note in self._scaler.notes()]
        command = ""
        speeds = dict(zip(self._team.names, self._team.speeds, strict=True))
        if self._team.kind == "command":
            command = str(self._team.command)
            self._record_command(run)
            if not self._pace:
                speeds = dict.fromkeys(speeds, 1.0)
        conditions = replace(
            planned_conditions(plan, self.number - 1),
            strategy=self.strategy.settings(),
            queue_arguments={name: dict(values) for name, values in self._entry.layout.queues.items()},
            chooses_queues=self._router is not None,
            scaling=self.scaling(),
            seconds_per_dot=self._pace,
            team=tuple(run.ledger.routing.roster),
            speeds=speeds,
            command=command,
            busy=self._load.busy_with_other_programs,
            scheduled_faults=tuple(fault.what for fault in plan.faults if fault.hits(None)),
            in_turn=plan.ran_in_turn,
            caveats=tuple(self._caveats),
            notes=tuple(self._notes),
        )
        run.about |= conditions.to_about()
        self.result = Result.from_run(run)

    def _record_command(self, run: Run) -> None:
        """Record where the tap's view of the user's command differs from the label or is incomplete."""
        command = self._team.command
        attempts = run.ledger.spans()
        self._caveats[:0] = mismatches(self.strategy, command, self._team.planned, run.ledger.routing.roster)
        self._caveats += early_acks(self.strategy, attempts, self._plan.tasks)
        if any(attempt.redelivered for attempt in attempts):
            self._notes.append(UNSEEN_STARTS)

    def _producer_settings(self) -> dict[str, Any]:
        layout = self._entry.layout
        settings: dict[str, Any] = {"confirms": CONFIRM_WINDOW if self.strategy.confirms else False}
        if layout.is_chosen_live:
            queues = list(self._team.queues.names.values())
            self._router = LoadRouter(self._entry, queues, self.workspace.ledger, self.workspace.management)
            self.workspace.at_end(self._router.stop)
            settings["routes"] = self._router.route
        elif layout.uses_hash_exchange:
            keys = {task.id: task.key or task.id for task in self._plan.tasks}
            queues = list(self._team.queues.names.values())
            exchange, queue_of = hash_exchange.declare(
                self.workspace.session, EXCHANGE, queues, dict.fromkeys(keys.values())
            )
            settings["exchange"] = exchange
            settings["routes"] = {
                task_id: Route(queue_of[key], layout.destinations[task_id].priority, routing_key=key)
                for task_id, key in keys.items()
            }
        elif len(self._team.queues.names) > 1 or any(
            priority is not None for _, priority in layout.destinations.values()
        ):
            settings["routes"] = {
                task_id: Route(self._team.queues.names[queue], priority)
                for task_id, (queue, priority) in layout.destinations.items()
            }
        return settings

    def _publish(self, *, wait: bool) -> None:
        first_queue = next(iter(self._team.queues.names.values()))
        self.workspace.experiment.add_producer(
            first_queue, self._plan.tasks, None, self._publishing, wait=wait, timeout=self._timeout
        )

    def _prepare_failures(self) -> None:
        experiment = self.workspace.experiment
        layout = self._entry.layout
        experiment.failures.choose(*self._plan.failing)
        experiment.failure_delay = self._failure_delay
        if not any(settings.on_error == "requeue" for settings in layout.worker_settings):
            return
        grace = LOOP_GRACE + max(settings.poll_interval or 0.0 for settings in layout.worker_settings)
        if isinstance(self.strategy, Autoscale):
            grace += LOOP_GRACE + self.strategy.interval + self.strategy.startup
        limit = failure_handling.delivery_limit(layout, self.strategy.queue_type)
        experiment.loop_watch = LoopWatch(experiment.ledger, experiment.failures, limit, grace)

    def _prepare_scaler(self, strategy: Autoscale) -> None:
        workspace = self.workspace
        (queue,) = self._team.queues.names.values()
        team = ScaledTeam(workspace, strategy, self._team.names, lambda worker: self._team.start([worker]))
        self._scaler = Scaler(workspace, strategy, queue, team, len(self._plan.tasks), self.has_work_left)
        workspace.experiment.supervise(self._scaler, loads=self._plan.setup.loads)

    def _start_team(self) -> None:
        workers = range(len(self._entry.layout.subscriptions))
        if isinstance(self.strategy, Autoscale):
            workers = workers[: self.strategy.min_workers]
        self._team.start(workers)

    def _add_worker(self, name: str) -> None:
        worker = len(self._team.names)
        if self._router is not None:
            self._declare_new_queues(worker + 1)
        wanted = self.strategy.subscription(worker, list(self._team.queues.names))
        queues = tuple(queue for queue in wanted if queue in self._team.queues.names)
        if not queues:
            self._notes.append(
                f"With {quoted(self.strategy.label)}, the new worker had no queue to consume from."
            )
            return
        self._team.join(name, queues)
        if self._router is not None:
            for queue in queues:
                self._router.add_queue(self._team.queues.names[queue])

    def _declare_new_queues(self, workers: int) -> None:
        """Declare the queues that the strategy adds for a team of this size."""
        names = self.strategy.queue_names(self._plan.tasks, workers)
        queues = {
            name: self.strategy.queue_arguments(name) for name in names if name not in self._team.queues.names
        }
        layout = replace(self._entry.layout, queues=queues)
        self._team.queues.declare(timers.scaled_layout(layout, self._plan.speed_up).queues)
