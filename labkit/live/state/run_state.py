"""Follow a ledger event by event, and know where every task and worker is at the present moment."""

import math
import re
from bisect import bisect_right
from itertools import islice

from labkit.ledger import Delivery, Event, Kind, Ledger, TaskStates, WorkerRecord
from labkit.ledger.event_log import Columns
from labkit.ledger.events import NO_SUCH_QUEUE
from labkit.ledger.evidence import Evidence
from labkit.ledger.interventions import RELEVANT_KINDS, Intervention, interventions
from labkit.ledger.task_states import IN_FLIGHT, WAITING
from labkit.live.state.observations import observations_of
from labkit.live.state.worker_log import WorkerLog
from labkit.results.explanation.account import account_of
from labkit.results.explanation.ending import Account
from labkit.results.explanation.tally import Sightings
from labkit.results.run_facts.conditions import Conditions
from labkit.results.run_facts.facts import RunFacts
from labkit.results.run_facts.run_history import EXITS
from labkit.results.run_facts.scaling import Scaling

CLOCK_STARTS = frozenset((int(Kind.PUBLISHED), int(Kind.STARTED)))  # the first of these is 0 s on a chart
# The last of these is the end of a chart: work that ended, and a broker that is running again.
CLOCK_ENDS = frozenset(
    int(kind)
    for kind in (
        Kind.FINISHED,
        Kind.FAILED,
        Kind.ACKNOWLEDGED,
        Kind.REJECTED,
        Kind.REQUEUED,
        Kind.DEAD_LETTERED,
        Kind.CRASHED,
        Kind.BROKER_UP,
    )
)
CONNECTION_EVENT = re.compile(b"[%s]" % re.escape(bytes(sorted(RELEVANT_KINDS))))
RETURN_EVENT = re.compile(re.escape(bytes([Kind.RETURNED])))
REFUSALS = frozenset((int(Kind.REJECTED), int(Kind.DELAYED)))


class RunState(TaskStates):
    """The state of a run; ``read()`` applies the new events of its ledger, up to a given moment.

    The lab's cleanup is left out, from the state as well as from ``ledger``.
    """

    def __init__(self, ledger: Ledger) -> None:
        self._whole_ledger = ledger
        self.ledger = ledger.before_cleanup()
        self.highest_cost = 0.0  # of a task so far, in dots
        self.lowest_cost = math.inf
        self.clock_start: float | None = None  # seconds of the ledger at the first task
        self.first_connections: dict[str, float] = {}  # by worker, in seconds of the ledger
        self.last_deliveries: dict[int, float] = {}  # by the worker's number
        self._last_end = 0.0  # when work ended last
        self._task_costs: list[float | None] = []
        self.observations = observations_of(ledger)
        self.logs: list[WorkerLog] = []  # by worker
        self.times_delivered: list[int] = []  # by task
        self.last_refusal: dict[int, int] = {}  # by task: REJECTED or DELAYED, until it is delivered again
        self.returned: set[int] = set()  # the unroutable tasks that RabbitMQ gave back to their producer
        self.restarts = 0  # how often the broker has come back
        # What the lab did to cause the latest change in each connection, by worker. The broker's name is "".
        self.causes: dict[str, Intervention] = {}
        self._connection_events: list[Event] = []
        self._latest_events: dict[str, Event] = {}  # of each connection, by worker
        self._open: list[Delivery] = []
        self._reports_read = 0
        self._labels: dict[int, str] = {}
        super().__init__(keep_deliveries=True, costs=self._task_costs)

    def read(self, until: float | None = None) -> int:
        """Apply the new events and program reports (up to ``until`` seconds) and return how many there were."""
        return self._read_events(until) + self._read_reports(math.inf if until is None else until)

    def _read_events(self, until: float | None) -> int:
        # The lock keeps the cleanup from beginning between these two steps.
        with self._whole_ledger.locked():
            self.ledger = self._whole_ledger.before_cleanup()
            columns = self.ledger.columns(self.event_count)
        if until is not None:
            count = bisect_right(columns[0], until)
            times, kinds, tasks, workers, deliveries = columns
            columns = times[:count], kinds[:count], tasks[:count], workers[:count], deliveries[:count]
        if not columns[0]:
            return 0
        if self.clock_start is None:
            self.clock_start = next(
                (at for at, kind in zip(*columns[:2], strict=True) if kind in CLOCK_STARTS), None
            )
        ends = (
            at
            for at, kind in zip(reversed(columns[0]), reversed(columns[1]), strict=True)
            if kind in CLOCK_ENDS
        )
        self._last_end = next(ends, self._last_end)
        known = max(len(self.state), max(columns[2]) + 1)
        for number in range(len(self.state), known):
            task = self.ledger.task(self.ledger.task_id(number))
            cost = None if task is None else task.cost
            self._task_costs.append(cost)
            if cost is not None:
                self.highest_cost = max(self.highest_cost, cost)
                self.lowest_cost = min(self.lowest_cost, cost)
        worker_count = max(len(self.workers), max(columns[3]) + 1)
        self.apply(columns, self.ledger.notes, known, self.ledger.workers[:worker_count])
        self._read_connections(columns)
        self._read_returns(columns)
        self.restarts += columns[1].tobytes().count(Kind.BROKER_UP)
        self._follow_deliveries()
        return len(columns[0])

    def _read_returns(self, columns: Columns) -> None:
        _, kinds, tasks, _, _ = columns
        first = self.event_count - len(kinds)
        for match in RETURN_EVENT.finditer(kinds.tobytes()):
            # The ledger has the same kind of event, with this note, for a message that was silently discarded.
            if self.ledger.notes.get(first + match.start()) != NO_SUCH_QUEUE:
                self.returned.add(tasks[match.start()])

    def _read_connections(self, columns: Columns) -> None:
        times, kinds, _, workers, _ = columns
        first = self.event_count - len(times)
        positions = [match.start() for match in CONNECTION_EVENT.finditer(kinds.tobytes())]
        for position in positions:
            name = self.workers[workers[position]].name if workers[position] >= 0 else None
            note = self.ledger.notes.get(first + position)
            event = Event(times[position], Kind(kinds[position]), None, name, note)
            self._connection_events.append(event)
            self._latest_events[name or ""] = event
            if event.kind is Kind.CONNECTED and name is not None:
                self.first_connections.setdefault(name, event.time)
        if positions and self.ledger.actions:
            latest = {name: (event.time, event.kind) for name, event in self._latest_events.items()}
            self.causes = {
                deed.client: deed
                for deed in interventions(self.ledger.actions, self._connection_events)
                if latest.get(deed.client) == (deed.time, deed.effect)
            }

    def _follow_deliveries(self) -> None:
        """Pass new and finished deliveries on to their workers' logs."""
        self.logs.extend(WorkerLog() for _ in self.workers[len(self.logs) :])
        self.times_delivered.extend([0] * (len(self.state) - len(self.times_delivered)))
        new = self.deliveries[:]
        self.deliveries.clear()
        # Any such worker may be a program: one can get tasks before the lab has finished starting it.
        may_report = [
            worker.work_hidden and not log.overflowed
            for worker, log in zip(self.workers, self.logs, strict=True)
        ]
        for delivery in new:
            self.times_delivered[delivery.task] += 1
            self.last_deliveries[delivery.worker] = delivery.delivered
            if may_report[delivery.worker]:
                task = self.ledger.task(self.ledger.task_id(delivery.task))
                self.logs[delivery.worker].expect_reports(delivery, task.body if task else b"")
        deliveries = self._open + new
        leftovers = {delivery for worker in self.workers for delivery in worker.leftovers.values()}
        self._open = [delivery for delivery in deliveries if not delivery.end or delivery in leftovers]
        for delivery in deliveries:
            if self.last_refusal:
                self.last_refusal.pop(delivery.task, None)
            if delivery.end and delivery not in leftovers:
                self.logs[delivery.worker].close(delivery)
                if delivery.end in REFUSALS:
                    self.last_refusal[delivery.task] = delivery.end

    def _read_reports(self, until: float) -> int:
        reports = [
            report for report in self.observations.reports[self._reports_read :] if report.time <= until
        ]
        self._reports_read += len(reports)
        for report in reports:
            for worker, log in zip(self.workers, self.logs, strict=True):
                if worker.name == report.worker:
                    log.add_report(report)
        return len(reports)

    def clock(self, now: float) -> float:
        """Return the time on a chart, in seconds since the first task, for ``now``, the ledger's time."""
        return 0.0 if self.clock_start is None else max(0.0, now - self.clock_start)

    @property
    def scaling(self) -> Scaling | None:
        """The record of the run's scaler, with the ledger's times; None for a fixed team."""
        dispatch = self.observations.dispatch
        return None if dispatch is None else dispatch.scaling

    def was_there(self, worker: str, since: float) -> bool:
        """Return True if the worker is connected, or has been at any time since this time of the ledger."""
        event = self._latest_events.get(worker)
        return event is not None and (event.kind is Kind.CONNECTED or event.time >= since)

    def was_removed(self, worker: str) -> bool:
        """Return True if this worker is gone because the scaler removed it."""
        event = self._latest_events.get(worker)
        if self.scaling is None or event is None:
            return False
        return event.kind in EXITS and self.scaling.removed(worker, event.time)

    def was_interrupted(self, worker: WorkerRecord) -> bool:
        """Return True if the worker is gone, and left a task unfinished."""
        event = self._latest_events.get(worker.name)
        return event is not None and self.logs[self.workers.index(worker)].last_interruption == event.time

    @property
    def race_start(self) -> float | None:
        """When there were both tasks and a worker or a scaler, which is when a comparison starts timing; else None."""
        beginnings = list(self.first_connections.values())
        if self.scaling is not None:
            beginnings.append(self.scaling.began)
        if self.clock_start is None or not beginnings:
            return None
        return max(self.clock_start, min(beginnings))

    def end(self, otherwise: float) -> float:
        """Return when the work ended, in the ledger's time, or ``otherwise`` if that is not known."""
        if self.ledger.cleanup is not None:
            otherwise = min(otherwise, self.ledger.cleanup.time)
        return (
            otherwise
            if any(worker.evidence is Evidence.DELIVERIES for worker in self.workers)
            else self._last_end or otherwise
        )

    def account(self, sightings: Sightings, speed_up: float, facts: RunFacts | None = None) -> Account:
        """Return how the run ended, if it ended with the last event that was read. Pass its facts, if known."""
        about = Conditions(speed_up=speed_up, scaling=self.scaling).to_about()
        if len(self.ledger) == self.event_count:
            account = account_of(facts or RunFacts(self.ledger, about), sightings)
            if len(self.ledger) == self.event_count:
                return account
        # The picture was closed while the workers kept going, and its caption has to match what it shows.
        shown = Ledger.from_events(
            (event.time, event.kind, event.task_id, event.worker, event.note, event.delivery)
            for event in islice(self.ledger.events(), self.event_count)
        )
        shown.actions = tuple(action for action in self.ledger.actions if action.time <= shown.now())
        return account_of(RunFacts(shown, about), sightings)

    @property
    def has_final_count(self) -> bool:
        """True once ``Lab.finish`` has counted the queues, and recorded which tasks are missing."""
        return self._whole_ledger.depths is not None

    @property
    def all_finished(self) -> bool:
        """Return True if tasks were published, and none is waiting or with a worker."""
        return bool(self.state) and not any(self.state.count(place) for place in (WAITING, IN_FLIGHT))

    # --- for the picture ---------------------------------------------------------------------

    def skips(self, worker: WorkerRecord) -> int:
        """Return how many of a worker's finished deliveries it seems to have skipped, acknowledged or not."""
        if not worker.probed:
            return 0
        log = self.logs[self.workers.index(worker)]
        return len(log.skipped_tasks) + sum(delivery.skipped for delivery in worker.held.values())

    def cost(self, t: int) -> float | None:
        """Return the cost of the task in dots, or None if it is not known."""
        return self._task_costs[t]

    def label(self, t: int) -> str:
        """Return the task's label in the ledger."""
        if t not in self._labels:
            self._labels[t] = self.ledger.label(self.ledger.task_id(t))
        return self._labels[t]
