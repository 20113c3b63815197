"""Run one strategy of a comparison: declare its queues, start its workers, publish, and measure the result."""

from __future__ import annotations

import threading
from collections import Counter
from collections.abc import Callable
from itertools import groupby
from typing import Any

from labkit.clients.producer import Route
from labkit.clients.worker import State, Worker
from labkit.compare.faults import BROKER_FAULTS, JOIN, WORKER_FAULTS, Fault
from labkit.compare.labs import has_lanes
from labkit.compare.layout import DEFAULT_QUEUE
from labkit.compare.measurement import measure
from labkit.compare.planning import ComparisonPlan, Entry
from labkit.errors import BrokerError, LabError
from labkit.ledger import Ledger
from labkit.log import ignoring
from labkit.machine_load import LoadWatch
from labkit.results.circumstances import quoted
from labkit.results.run import Run
from labkit.results.strategy_result import Result

PREFIX = "compare"  # of the queues when strategies run in turn, in the lab itself
EXCHANGE = "by-key"
CONFIRM_WINDOW = 1000  # messages; waiting for each confirm would spread out tasks that should arrive at once
EXTRA_RUN_TIME = 60.0  # seconds that a run may take beyond three times its estimate


class Lane:
    """One strategy's part in a race.

    Attributes:
        number: The lane's position, counting from 1.
        strategy: The strategy that runs in this lane.
        lab: The lab that it runs in, or None until the lane begins.
        result: The result, or None until the lane has finished.
    """

    def __init__(
        self, number: int, entry: Entry, plan: ComparisonPlan, *, loads: bool, timeout: float | None
    ) -> None:
        self.number = number
        self.strategy = entry.strategy
        self.lab: Any = None  # a Lab, or a stand-in for one
        self.result: Result | None = None
        self.ledger: Ledger | None = None  # set at the start; the lab's own is replaced when the run ends
        self.running = False  # True from the start until its workers have stopped
        self.faults: list[Fault] = []  # those that really happened
        self._entry = entry
        self._plan = plan
        self._loads = loads
        self._timeout = EXTRA_RUN_TIME + 3 * entry.seconds if timeout is None else timeout
        self._names = list(entry.names)
        self._speeds = list(entry.speeds)
        self._queues: dict[str, str] = {}  # full names, by short name
        self._publishing: dict[str, Any] = {}  # the producer's settings
        self._notes = [*plan.notes, *entry.layout.notes]
        self._joining = threading.Lock()
        self._joins_tried = 0
        self._load = LoadWatch()

    # --- the run -----------------------------------------------------------------------------

    def prepare(self) -> None:
        """Declare the queues, and start the workers or, with ``publish_first``, publish the tasks."""
        self._declare_queues()
        self._publishing = self._producer_settings()
        if self.strategy.publish_first:
            self._publish(timeout=self._timeout)
        else:
            self._start_team()

    def start(self) -> None:
        """Start the run, so that the workers get their first tasks."""
        if self.strategy.publish_first:
            self._start_team()
        else:
            self._publish(wait=False)
        self.running = True
        self.ledger = self.lab.ledger if has_lanes(self.lab) else None

    def wait_for_new_workers(self, is_cancelled: Callable[[], bool]) -> None:
        """Wait until the workers that are scheduled to join have done so, since they may replace crashed ones."""
        joins = [fault.after for fault in self._plan.faults if fault.what == JOIN]

        def is_over() -> bool:
            return self._joins_tried >= len(joins) or not self.has_work_left() or is_cancelled()

        if joins:
            self.lab.wait(is_over, "a worker to join", max(joins) + self._timeout)

    def finish(self) -> Run:
        """Wait until nothing more can happen to any task, and return the run."""
        try:
            with self._load:
                run: Run = self.lab.finish(name=self.strategy.label, timeout=self._timeout)
        finally:
            self.running = False
        return run

    def tasks_over(self) -> int:
        """Return how many tasks are done or can no longer be done."""
        if self.result is not None:
            return len(self._plan.tasks)
        if self.ledger is None:
            return 0
        counts = self.ledger.counts()
        return counts.published - counts.waiting - counts.in_flight

    def record_result(self, run: Run) -> None:
        """Describe the comparison in ``run.about``, and measure the run."""
        plan = self._plan
        faults = self._faults_that_hit(run)
        happened = Counter(fault.what for fault in faults)
        for fault in plan.faults:
            happened[fault.what] -= 1
            if happened[fault.what] < 0:
                self._notes.append(
                    f"At least one run had already finished before this fault was due: {fault}."
                )
        run.about |= {
            "strategy": self.strategy.settings(),
            "queue_arguments": {name: dict(values) for name, values in self._entry.layout.queues.items()},
            "title": plan.title,
            "description": plan.description,
            "speed_up": plan.speed_up,
            "latency": plan.latency,
            "seconds_per_dot": plan.pace,
            "speeds": dict(zip(self._names, self._speeds, strict=True)),
            "poll_intervals": self._poll_intervals(),
            "baseline": plan.baseline == self.number - 1,
            "busy": self._load.busy_with_other_programs,
            "in_turn": plan.ran_in_turn,
            "notes": self._notes,
            "faults": [
                {"what": fault.what, "worker": fault.worker, "after": fault.after, "text": str(fault)}
                for fault in faults
            ],
        }
        if plan.focus:
            run.about["focus"] = plan.focus
        self.result = measure(run, self.strategy, plan.tasks, self._speeds, plan.pace)

    def _poll_intervals(self) -> dict[str, float]:
        """Return the seconds that each polling worker sleeps, by its name."""
        intervals = {}
        for worker, name in enumerate(self._names):
            if interval := self._entry.worker_settings(worker, self._speeds).get("poll_interval"):
                intervals[name] = interval
        return intervals

    def _faults_that_hit(self, run: Run) -> list[Fault]:
        """Return its faults. A broker takes seconds to go down, so its faults are timed and confirmed by the ledger."""
        start = run.ledger.first_task_time() or 0.0
        outages = [went_down - start for went_down, _ in run.ledger.downtimes()]
        if run.counts.done == run.counts.total:
            outages = [seconds for seconds in outages if seconds < run.makespan]
        faults = []
        for fault in self.faults:
            if fault.what not in BROKER_FAULTS:
                faults.append(fault)
            elif outages:
                faults.append(Fault(fault.what, after=round(outages.pop(0), 1)))
        return faults

    def end_turn(self) -> None:
        """Clean up after a run that used the lab itself because the strategies didn't race."""
        if not has_lanes(self.lab):
            return
        with ignoring(BrokerError):  # the lab deletes its queues when it closes
            if self.result is None:
                self.lab.begin()
            for queue in self._queues.values():
                self.lab.delete(queue)

    def _name(self, short: str) -> str:
        """Return a name that can't be that of a lesson's queue; a racing lane adds a prefix of its own."""
        if self._plan.races:
            return short
        if short == DEFAULT_QUEUE and not has_lanes(self.lab):
            return PREFIX  # the name that a user's own worker program may rely on
        return f"{PREFIX}/{short}"

    def _declare_queues(self) -> None:
        for short, arguments in self._entry.layout.queues.items():
            more = {"arguments": dict(arguments)} if arguments else {}
            self._queues[short] = self.lab.queue(self._name(short), type=self.strategy.queue_type, **more)

    def _producer_settings(self) -> dict[str, Any]:
        layout = self._entry.layout
        settings: dict[str, Any] = {"confirms": CONFIRM_WINDOW if self.strategy.confirms else False}
        if layout.uses_hash_exchange:
            keys = {task.id: task.key or task.id for task in self._plan.tasks}
            queues = list(self._queues.values())
            exchange, queue_of = self.lab.hash_exchange(
                self._name(EXCHANGE), queues, dict.fromkeys(keys.values())
            )
            settings["exchange"] = exchange
            settings["routes"] = {
                task_id: Route(queue_of[key], routing_key=key) for task_id, key in keys.items()
            }
        elif len(self._queues) > 1 or any(
            priority is not None for _, priority in layout.destinations.values()
        ):
            settings["routes"] = {
                task_id: Route(self._queues[queue], priority)
                for task_id, (queue, priority) in layout.destinations.items()
            }
        return settings

    def _publish(self, **settings: Any) -> None:
        first_queue = next(iter(self._queues.values()))
        self.lab.publish(first_queue, self._plan.tasks, **self._publishing, **settings)

    def _start_team(self) -> None:
        """Start the workers in order, those with the same queues and settings in one call."""
        roles = [
            (queues, self._entry.worker_settings(worker, self._speeds))
            for worker, queues in enumerate(self._entry.layout.subscriptions)
        ]
        for (queues, settings), workers in groupby(range(len(roles)), key=roles.__getitem__):
            if queues:
                self._start_workers(list(workers), queues, settings)

    def _start_workers(
        self, workers: list[int], queues: tuple[str, ...], own_settings: dict[str, Any]
    ) -> None:
        names = [self._queues[queue] for queue in queues]
        settings = {
            "names": [self._names[worker] for worker in workers],
            "speed": [self._speeds[worker] for worker in workers],
            "seconds_per_dot": self._plan.pace,
            "latency": self._plan.latency,
            "loads": self._loads,
            **own_settings,
        }
        self.lab.workers(len(workers), names[0] if len(names) == 1 else names, **settings)

    # --- faults ------------------------------------------------------------------------------

    def has_worker(self, name: str | None) -> bool:
        """Return True if a worker with this name is running."""
        return self._worker(name) is not None

    def _worker(self, name: str | None) -> Worker | None:
        by_number = {f"worker-{number}": own for number, own in enumerate(self._names, 1)}
        if name not in self._names:
            name = by_number.get(name or "")
        workers: list[Worker] = self.lab.active
        for worker in workers:
            if worker.name == name and worker.is_alive() and worker.state != State.CRASHED:
                return worker
        return None

    def has_work_left(self) -> bool:
        """Return True if the lane has started and some of its tasks have yet to be published or processed."""
        return self.running and self.tasks_over() < len(self._plan.tasks)

    def inject(self, fault: Fault) -> None:
        """Apply a fault to one of the lane's workers, or add a worker."""
        if fault.what == JOIN:
            with self._joining:
                self.faults.append(fault)  # first, because the new worker may finish the run
                try:
                    self._add_worker()
                except LabError:
                    self.faults.remove(fault)
                    raise
                finally:
                    self._joins_tried += 1
        elif (worker := self._worker(fault.worker)) is not None:
            self.faults.append(Fault(fault.what, worker.name, fault.after))
            WORKER_FAULTS[fault.what](worker)

    def _add_worker(self) -> None:
        worker = len(self._names)
        queues = self.strategy.subscription(worker, list(self._queues))
        if not queues:
            self._notes.append(
                f"With {quoted(self.strategy.label)}, the new worker had no queue to consume from."
            )
            return
        name = f"worker-{worker + 1}"
        self._names.append(f"{name} (new)" if name in self._names else name)
        self._speeds.append(1.0)
        self._start_workers([worker], queues, self._entry.worker_settings(worker, self._speeds))
