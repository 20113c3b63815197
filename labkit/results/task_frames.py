"""Lay out the facts of a run as columns, with a row for each task or for each delivery."""

from __future__ import annotations

import math
from collections.abc import Iterable
from functools import cached_property
from typing import TYPE_CHECKING, Any

from labkit.base import checks
from labkit.base.frames import TEXT, data_frame
from labkit.ledger import Kind
from labkit.ledger.evidence import Evidence
from labkit.ledger.worker_record import Delivery
from labkit.results.facts import RunFacts
from labkit.tasks import Task

if TYPE_CHECKING:
    from pandas import DataFrame

Columns = dict[str, Any]
_WHO = {"task": TEXT, "worker": TEXT, "key": TEXT, "task_class": TEXT, "priority": "Int64", "cost": "float64"}
_TASK_TIMES = ("published", "delivered", "started", "finished", "wait", "duration", "time_to_finish")
DTYPES = {
    "task": {
        **_WHO,
        **dict.fromkeys(_TASK_TIMES, "float64"),
        "outcome": TEXT,
        "deliveries": "int64",
        "times_done": "int64",
        "out_of_order": "bool",
    },
    "delivery": {
        **_WHO,
        "delivery": "int64",
        "redelivered": "bool",
        **dict.fromkeys(("delivered", "started", "ended", "duration"), "float64"),
        "outcome": TEXT,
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
        """Return the columns of ``DTYPES["task"]``, in the order of publishing."""
        facts = self.facts
        ledger = facts.ledger
        times = facts.times
        numbers = {task_id: number for number, task_id in enumerate(ledger.task_ids())}
        outcomes = list(ledger.outcomes().values())
        _, times_done = ledger.task_columns()
        by_task: list[tuple[Delivery, ...]] = [()] * len(numbers)
        counts = [0] * len(numbers)
        for delivery in self._deliveries:
            first, deciding = by_task[delivery.task] or (delivery, delivery)
            by_task[delivery.task] = first, min(delivery, deciding, key=_done_at)
            counts[delivery.task] += 1
        shift = facts.start - self._origin
        columns: Columns = {name: [] for name in DTYPES["task"]}
        for task in facts.tasks:
            number = numbers[task.id]
            row: dict[str, Any] = {
                "task": task.id,
                "published": self._time(facts.published.get(task.id)),
                "finished": times.finished.get(task.id, math.nan) + shift,
                "outcome": outcomes[number].value,
                "deliveries": counts[number],
                "times_done": times_done[number],
                "out_of_order": task.id in facts.out_of_order,
            }
            attempt = facts.first_attempts.get(task.id)
            if attempt and attempt.worker not in self._opaque and attempt.how != "handed over":
                row["started"] = attempt.started + shift
            if task.id in facts.published:
                row["wait"] = times.waited[task.id] if "started" in row else None
                row["time_to_finish"] = times.took.get(task.id)
            if counts[number]:
                first, deciding = by_task[number]
                row["worker"] = self._names[deciding.worker]
                row["delivered"] = self._time(first.delivered)
                row["duration"] = self._duration(deciding) if _outcome(deciding) == "done" else None
            for name, column in columns.items():
                column.append(row.get(name))
        return columns | attributes(map(ledger.task, columns["task"]))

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
        return {attempt.worker for attempt in self.facts.attempts if attempt.how == "held"}

    def _time(self, moment: float | None) -> float:
        return math.nan if moment is None else moment - self._origin

    def _started(self, delivery: Delivery) -> float:
        if delivery.end == Kind.HANDED_OVER or self._names[delivery.worker] in self._opaque:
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
