"""Lay out the facts of a run as columns, with a row for each task or for each delivery."""

import math
from collections.abc import Iterable
from functools import cached_property
from typing import Any

lazy from pandas import DataFrame

from labkit.base import checks
from labkit.base.frames import data_frame
from labkit.ledger import Kind
from labkit.ledger.events import Outcome
from labkit.ledger.evidence import Evidence
from labkit.ledger.worker_record import Delivery
from labkit.results.run_facts.facts import RunFacts
from labkit.results.run_facts.task_measures import overtakers
from labkit.tasks import Task

Columns = dict[str, Any]
Moments = list[float | None]  # on the ledger's clock, by task number
_WHO = {
    "task": "str",
    "worker": "str",
    "key": "str",
    "task_class": "str",
    "priority": "Int64",
    "cost": "float64",
}
_TASK_TIMES = ("published", "delivered", "started", "finished", "wait", "duration", "time_to_finish")
DTYPES = {
    "task": {
        **_WHO,
        **dict.fromkeys(_TASK_TIMES, "float64"),
        "outcome": "str",
        "deliveries": "int64",
        "times_done": "int64",
        "out_of_order": "bool",
    },
    "delivery": {
        **_WHO,
        "delivery": "int64",
        "redelivered": "bool",
        **dict.fromkeys(("delivered", "started", "ended", "duration"), "float64"),
        "outcome": "str",
    },
}
# What became of a delivery whose work the lab didn't see end, by the event that took it from its worker
_OUTCOMES = {
    0: "in flight",
    Kind.ACKNOWLEDGED: "done",
    Kind.HANDED_OVER: "handed over",
    Kind.REJECTED: "rejected",
    Kind.DEAD_LETTERED: "rejected",
}


def task_frame(source: TaskColumns, per: str) -> DataFrame:
    """Return a row per "task" or per "delivery"."""
    checks.one_of("per", per, DTYPES)
    return data_frame(source.per_task() if per == "task" else source.per_delivery(), DTYPES[per])


def attributes(tasks: Iterable[Task | None]) -> Columns:
    """Return the columns that describe these tasks. None stands for a message that the lab knows only by its ID."""
    tasks = list(tasks)
    return {
        "key": [task and (task.key or None) for task in tasks],
        "task_class": [task and (task.task_class or None) for task in tasks],
        "priority": [task and task.priority for task in tasks],
        "cost": [task and task.cost for task in tasks],
    }


class TaskColumns:
    """The columns of a recorded run. Times count from its first task, as they do on its charts."""

    def __init__(self, facts: RunFacts) -> None:
        self.facts = facts

    def per_task(self) -> Columns:
        """Return the columns of ``DTYPES["task"]``, in the order in which the tasks first appeared.

        The times equal ``facts.times``, but lists by task number are several times as fast as its dictionaries.
        """
        ledger = self.facts.ledger
        task_ids = ledger.task_ids()
        tasks = [ledger.task(task_id) for task_id in task_ids]
        states, times_done = ledger.task_columns()
        outcomes = [outcome.value for outcome in Outcome]
        published, finished = self._published_and_finished(len(tasks))
        started = self._first_starts(len(tasks))
        keyed = {task: time for task, time in zip(tasks, finished, strict=True) if task and task.key}
        overtaken = overtakers([*keyed], {task.id: time for task, time in keyed.items() if time is not None})
        return {
            "task": task_ids,
            **attributes(tasks),
            **self._delivery_totals(len(tasks)),
            "published": [*map(self._time, published)],
            "started": [*map(self._time, started)],
            "finished": [*map(self._time, finished)],
            "wait": [*map(self._since_ready, published, started, strict=False)],
            "time_to_finish": [*map(self._since_ready, published, finished, strict=False)],
            "outcome": [outcomes[state] for state in states],
            "times_done": [*times_done],
            "out_of_order": [task_id in overtaken for task_id in task_ids],
        }

    def _published_and_finished(self, count: int) -> tuple[Moments, Moments]:
        published: Moments = [None] * count
        finished: Moments = [None] * count
        by_kind: dict[int, Moments] = {Kind.PUBLISHED: published, Kind.FINISHED: finished}
        # Behind a tap, only the acknowledgement shows that a task has finished.
        foreign = {number for number, name in enumerate(self._names) if self.facts.records[name].foreign}
        for time, kind, task, worker, _ in zip(*self.facts.ledger.columns(), strict=True):
            moments = finished if worker in foreign and kind == Kind.ACKNOWLEDGED else by_kind.get(kind)
            if moments is not None and task >= 0 and moments[task] is None:
                moments[task] = time
        return published, finished

    def _first_starts(self, count: int) -> Moments:
        earliest = [math.inf] * count
        starts: Moments = [None] * count
        for delivery in self._deliveries:
            start = delivery.started
            if start is None and (
                delivery.end == Kind.HANDED_OVER or delivery.mode.evidence is Evidence.ANSWERS
            ):
                start = delivery.delivered
            if start is not None and start < earliest[delivery.task]:
                earliest[delivery.task] = start
                starts[delivery.task] = None if self._is_hidden(delivery) else start
        return starts

    def _delivery_totals(self, count: int) -> Columns:
        delivered = [math.nan] * count
        durations = [math.nan] * count
        workers: list[str | None] = [None] * count
        counts = [0] * count
        first_done = [math.inf] * count
        for delivery in self._deliveries:
            task = delivery.task
            counts[task] += 1
            if counts[task] == 1:
                delivered[task] = self._time(delivery.delivered)
            if (done_at := _done_at(delivery)) <= first_done[task]:
                first_done[task] = done_at
                workers[task] = self._names[delivery.worker]
                durations[task] = self._duration(delivery) if done_at < math.inf else math.nan
        return {"worker": workers, "delivered": delivered, "duration": durations, "deliveries": counts}

    def per_delivery(self) -> Columns:
        """Return the columns of ``DTYPES["delivery"]``, in the order of delivery."""
        ledger = self.facts.ledger
        deliveries = self._deliveries
        task_ids = ledger.task_ids()
        counts = [0] * len(task_ids)
        numbers = []
        for delivery in deliveries:
            counts[delivery.task] += 1
            numbers.append(counts[delivery.task])
        return {
            "task": [task_ids[delivery.task] for delivery in deliveries],
            "worker": [self._names[delivery.worker] for delivery in deliveries],
            **attributes(ledger.task(task_ids[delivery.task]) for delivery in deliveries),
            "delivery": numbers,
            "redelivered": [delivery.redelivered for delivery in deliveries],
            "delivered": [self._time(delivery.delivered) for delivery in deliveries],
            "started": [self._started(delivery) for delivery in deliveries],
            "ended": [self._time(delivery.ended) for delivery in deliveries],
            "duration": [self._duration(delivery) for delivery in deliveries],
            "outcome": [_outcome(delivery) for delivery in deliveries],
        }

    @cached_property
    def _deliveries(self) -> list[Delivery]:
        return self.facts.ledger.deliveries()

    @cached_property
    def _names(self) -> list[str]:
        return self.facts.ledger.workers

    @cached_property
    def _origin(self) -> float:
        return self.facts.first_task or 0.0

    @cached_property
    def _opaque(self) -> set[str]:
        """The workers of which the lab can't tell when they started a task."""
        if not any(delivery.mode.evidence is Evidence.ANSWERS for delivery in self._deliveries):
            return set()
        return {attempt.worker for attempt in self.facts.attempts if attempt.how == "held"}

    def _time(self, moment: float | None) -> float:
        return math.nan if moment is None else moment - self._origin

    def _since_ready(self, published: float | None, moment: float | None) -> float:
        if published is None or moment is None:
            return math.nan
        start = self.facts.start
        return max(0.0, moment - start - max(0.0, published - start))

    def _is_hidden(self, delivery: Delivery) -> bool:
        return delivery.end == Kind.HANDED_OVER or self._names[delivery.worker] in self._opaque

    def _started(self, delivery: Delivery) -> float:
        if self._is_hidden(delivery):
            return math.nan
        starts_on_delivery = delivery.mode.evidence is Evidence.ANSWERS and delivery.mode.parallel is None
        return self._time(delivery.delivered if starts_on_delivery else delivery.started)

    def _duration(self, delivery: Delivery) -> float:
        return self._time(delivery.ended) - self._started(delivery)


def _outcome(delivery: Delivery) -> str:
    if delivery.result:
        return "done" if delivery.result == Kind.FINISHED else "failed"
    if delivery.end == Kind.ACKNOWLEDGED and delivery.mode.evidence is not Evidence.ANSWERS:
        return "skipped"
    return _OUTCOMES.get(delivery.end, "lost" if delivery.acked_early else "requeued")


def _done_at(delivery: Delivery) -> float:
    return delivery.ended if delivery.ended is not None and _outcome(delivery) == "done" else math.inf
