"""Present the model's replay as a run, so that it gets the same measures, verdicts and charts as a real one.

Recording a large replay event by event would take ten times as long as simulating it. So the facts that every verdict
needs come straight from the replay, and the ledger is written only if something else asks for it.
"""

import copy
import math
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from operator import itemgetter
from typing import Any

import numpy as np
import numpy.typing as npt

from labkit.ledger import Kind, Ledger, Span
from labkit.ledger.connections import ConnectionTimes
from labkit.ledger.events import Counts
from labkit.ledger.evidence import Evidence
from labkit.ledger.roster import Roster
from labkit.ledger.worker_record import WorkerRecord, separate_lanes
from labkit.loads import Loads
from labkit.results.one_run.run import Run
from labkit.results.one_run.task_frames import Columns, TaskColumns, attributes
from labkit.results.run_facts.conditions import Conditions
from labkit.results.run_facts.facts import RunFacts
from labkit.results.run_facts.fault_records import FaultRecord
from labkit.results.run_facts.task_measures import TaskTimes, Waits
from labkit.tasks import Task
from labkit.tasks.schedule import bursts

Seconds = npt.NDArray[np.float64]
EventRow = tuple[float, Kind, str | None, str | None, str | None, int]


@dataclass(frozen=True, eq=False)
class Replayed:
    """When each task was delivered, started and finished, in seconds, and the number of its worker."""

    delivered: Seconds
    started: Seconds
    finished: Seconds
    workers: npt.NDArray[np.int64]

    def faster(self, factor: float) -> Replayed:
        """Return the same replay with all times divided by this factor."""
        return Replayed(self.delivered / factor, self.started / factor, self.finished / factor, self.workers)


class SimulatedWorkload:
    """Tasks with their times as arrays, and the facts about them that are the same for every strategy.

    Attributes:
        tasks: The tasks, in order of arrival.
        pace: How long one dot takes, in seconds.
        ids: The ID of each task.
        arrivals: When each task arrives, in seconds after the first one.
        seconds: How long each task takes at speed 1.
    """

    def __init__(self, tasks: list[Task], pace: float) -> None:
        self.tasks = tasks
        self.pace = pace
        self.ids = [task.id for task in tasks]
        self.arrivals: Seconds = np.cumsum([0.0, *(task.delay for task in tasks[1:])])
        self.seconds: Seconds = np.array([task.cost for task in tasks], dtype=float) * pace
        self._groups: dict[object, frozenset[str]] = {}
        self._members: dict[object, npt.NDArray[np.bool_]] = {}

    def __reduce__(self) -> tuple[object, ...]:
        return SimulatedWorkload, (self.tasks, self.pace)

    def by_id(self, values: Seconds) -> dict[str, float]:
        """Return one value per task as a dictionary."""
        return dict(zip(self.ids, values.tolist(), strict=True))

    @cached_property
    def arrival_of(self) -> dict[str, float]:
        """When each task arrives, by task ID."""
        return self.by_id(self.arrivals)

    @cached_property
    def burst_tasks(self) -> list[list[str]]:
        """The task IDs of each burst."""
        return [self.ids[positions.start : positions.stop] for positions in bursts(self.tasks, self.pace)]

    def task_ids(self, label_of: Callable[[Task], str], labels: frozenset[str]) -> frozenset[str]:
        """Return the IDs of the tasks with one of these labels."""
        if (label_of, labels) not in self._groups:
            members = frozenset(task.id for task in self.tasks if label_of(task) in labels)
            self._groups[label_of, labels] = members
        return self._groups[label_of, labels]

    def members(self, label_of: Callable[[Task], str], labels: frozenset[str]) -> npt.NDArray[np.bool_]:
        """Return for each task whether it has one of these labels."""
        if (label_of, labels) not in self._members:
            self._members[label_of, labels] = np.array([label_of(task) in labels for task in self.tasks])
        return self._members[label_of, labels]


class SimulatedFacts(RunFacts):
    """The facts of a replay. They equal what ``RunFacts`` would compute from ``ledger``."""

    def __init__(
        self, about: Mapping[str, Any], original: Conditions, workload: SimulatedWorkload, replayed: Replayed
    ) -> None:
        # A user can edit ``about``, but that doesn't change which workers the replay had.
        team = {setup.name: setup for setup in original.team}
        self.conditions = Conditions.from_about(about, original.team)
        self.workload = workload
        self.replayed = replayed
        self._computed = {}
        self._team = team
        self._names = list(original.speeds)
        count = len(workload.tasks)
        self.counts = Counts(count, waiting=0, in_flight=0, done=count, dead_lettered=0, unroutable=0, lost=0)
        self.tasks = workload.tasks
        self.arrivals = workload.arrival_of
        self.workers = list(team)
        # Nothing ever goes wrong in the model, and the workers are there from the start.
        self.start = 0.0
        self.first_task = 0.0
        self.head_start = 0.0
        self.downtime = 0.0
        self.redelivered = 0
        self.faults: list[FaultRecord] = []
        self.outages = []
        self.done_word = Evidence.WORK.value
        self.waits_are_known = True
        self.evidence = dict.fromkeys(team, Evidence.WORK)
        self.was_busy = False
        self.disruptions = []
        self.connections = {name: ConnectionTimes([(0.0, math.inf)]) for name in team}

    def task_ids(self, label_of: Callable[[Task], str], labels: frozenset[str]) -> frozenset[str]:
        return self.workload.task_ids(label_of, labels)

    def waits_of_group(self, label_of: Callable[[Task], str], labels: frozenset[str]) -> Waits:
        return self.once(_waits_of_group, label_of, labels)

    def waits_by(self, label_of: Callable[[Task], str]) -> dict[str, Waits]:
        groups: defaultdict[str, list[float]] = defaultdict(list)
        for label, wait in zip(map(label_of, self.tasks), self._wait_per_task.tolist(), strict=True):
            groups[label].append(wait)
        return {label: Waits.from_seconds(waits) for label, waits in groups.items() if label}

    @property
    def _wait_per_task(self) -> Seconds:
        """How long each task waited, in order of arrival."""
        return np.maximum(self.replayed.started - self.workload.arrivals, 0.0)

    @cached_property
    def times(self) -> TaskTimes:
        workload = self.workload
        started = workload.by_id(self.replayed.started)
        finished = workload.by_id(self.replayed.finished)
        total = float(self.replayed.finished.max())
        return TaskTimes(workload.arrival_of, started, finished, total, workload.burst_tasks)

    @cached_property
    def deliveries_per_worker(self) -> dict[str, int]:
        return self.tasks_per_worker

    @cached_property
    def tasks_per_worker(self) -> dict[str, int]:
        return {name: int(count) for name, count in self._sum_per_worker(None).items()}

    @cached_property
    def busy_seconds(self) -> dict[str, float]:
        return self._sum_per_worker(self.replayed.finished - self.replayed.started)

    def _sum_per_worker(self, values: Seconds | None) -> dict[str, float]:
        sums = np.bincount(self.replayed.workers, values, len(self._names)).tolist()
        return {name: total for name, total in zip(self._names, sums, strict=True) if name in self._team}

    @cached_property
    def attempts(self) -> list[Span]:
        replayed = self.replayed
        order = np.lexsort((replayed.finished, replayed.delivered, replayed.started))
        columns = (order, replayed.workers[order], replayed.delivered[order], replayed.started[order])
        attempts = []
        for task, worker, delivered, started, ended in zip(
            *(column.tolist() for column in columns), replayed.finished[order].tolist(), strict=True
        ):
            task_id = self.workload.ids[task]
            attempts.append(Span(task_id, self._names[worker], delivered, started, ended, "finished"))
        if any(count > 1 for count in self.conditions.slots.values()):
            separate_lanes(attempts)
        return attempts

    @cached_property
    def records(self) -> dict[str, WorkerRecord]:  # type: ignore[override]
        return self.ledger.worker_records()

    @cached_property
    def ledger(self) -> Ledger:  # type: ignore[override]
        # The sort is stable, which keeps the steps of a task in order even if they take no time.
        ledger = Ledger.from_events(sorted(self._events(), key=itemgetter(0)))
        ledger.add(self.tasks)
        ledger.routing.roster = Roster(self._team.values())
        return ledger

    def _events(self) -> Iterator[EventRow]:
        for name, setup in self._team.items():
            yield 0.0, Kind.CONNECTED, None, name, setup.ack, 0
        for task_id, arrival in self.arrivals.items():
            yield arrival, Kind.PUBLISHED, task_id, None, None, 0
        for tag, attempt in enumerate(self.attempts, 1):
            setup = self._team[attempt.worker]
            steps = [(attempt.delivered, Kind.DELIVERED), (attempt.started, Kind.STARTED)]
            if setup.ack == "manual" and setup.ack_when == "before":
                steps.append((attempt.started, Kind.ACKNOWLEDGED))
            steps.append((attempt.ended, Kind.FINISHED))
            if setup.ack == "manual" and setup.ack_when == "after":
                steps.append((attempt.ended, Kind.ACKNOWLEDGED))
            for time, kind in steps:
                yield time, kind, attempt.task_id, attempt.worker, None, tag


def _waits_of_group(facts: SimulatedFacts, label_of: Callable[[Task], str], labels: frozenset[str]) -> Waits:
    waits = facts._wait_per_task[facts.workload.members(label_of, labels)]
    return Waits.from_seconds(np.sort(waits).tolist())


class SimulatedColumns(TaskColumns):
    """The columns of a replay. They equal what ``TaskColumns`` would compute from its ledger."""

    facts: SimulatedFacts

    def per_task(self) -> Columns:
        workload = self.facts.workload
        replayed = self.facts.replayed
        columns = attributes(workload.tasks)
        overtaken = self.facts.out_of_order if any(columns["key"]) else ()
        once = np.ones(len(workload.ids), dtype=np.int64)
        return columns | {
            "task": workload.ids,
            "worker": np.array(self.facts._names, dtype=object)[replayed.workers],
            "published": workload.arrivals,
            "delivered": replayed.delivered,
            "started": replayed.started,
            "finished": replayed.finished,
            "wait": np.maximum(replayed.started - workload.arrivals, 0.0),
            "duration": replayed.finished - replayed.started,
            "time_to_finish": np.maximum(replayed.finished - workload.arrivals, 0.0),
            "outcome": ["done"] * len(once),
            "deliveries": once,
            "times_done": once,
            "out_of_order": [task_id in overtaken for task_id in workload.ids],
        }

    def per_delivery(self) -> Columns:
        replayed = self.facts.replayed
        order = np.lexsort((replayed.finished, replayed.started, replayed.delivered))
        columns = {
            name: np.asarray(column, dtype=object if isinstance(column, list) else None)[order]
            for name, column in self.per_task().items()
        }
        return columns | {
            "delivery": columns["deliveries"],
            "redelivered": columns["deliveries"] > 1,
            "ended": columns["finished"],
        }


class SimulatedRun(Run):
    """A run that the model worked out. It has no ``loads``, because no broker was there to count."""

    _facts: SimulatedFacts | None

    def __init__(
        self, name: str, conditions: Conditions, workload: SimulatedWorkload, replayed: Replayed
    ) -> None:
        self.name = name
        self.loads = Loads()
        self.about = conditions.to_about()
        self._replay = (conditions, workload, replayed)
        self._facts = None

    @property
    def facts(self) -> SimulatedFacts:
        if self._facts is None or self._facts_source != (self.about,):
            about = copy.deepcopy(self.about)
            self._facts = SimulatedFacts(about, *self._replay)
            self._facts_source = (about,)
        return self._facts

    @property
    def ledger(self) -> Ledger:  # type: ignore[override]
        return self.facts.ledger

    def _columns(self) -> SimulatedColumns:
        return SimulatedColumns(self.facts)
