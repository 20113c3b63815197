"""Describe what the picture shows about a strategy and its workload beyond the events: queue features, task groups."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from labkit.experiments.lanes import SEPARATOR
from labkit.faults import speed_factor
from labkit.ledger import Ledger
from labkit.results.one_run.run import Run
from labkit.results.run_facts.scaling import Scaling
from labkit.tasks import Task

MAX_COLORS = 6  # further groups share one color, as in the charts
MAX_NUMBERED = 48  # tasks; in a larger workload they are drawn without their labels
MAX_LABEL_LENGTH = 4


@dataclass(frozen=True)
class Dispatch:
    """The settings of a strategy that no event shows."""

    single_active: bool = False  # its queues have a single active consumer
    speeds: Mapping[str, float] = field(default_factory=dict)  # by worker
    speed_up: float = 1.0  # the workload's seconds per real second
    scaling: Scaling | None = None  # the record of its scaler so far, with the ledger's times

    @classmethod
    def of(cls, run: Run) -> Dispatch:
        """Return the settings of a finished run."""
        conditions = run.facts.conditions
        single_active = has_single_active_consumer(conditions.queue_arguments.values())
        # The picture shows one speed for the whole run.
        if any(speed_factor(fault.kind) != 1 for fault in run.facts.faults):
            return cls(single_active, speed_up=conditions.speed_up, scaling=conditions.scaling)
        return cls(single_active, conditions.final_speeds, conditions.speed_up, conditions.scaling)


def has_single_active_consumer(queue_arguments: Iterable[Mapping[str, object]]) -> bool:
    """Return True if there are queues, and the arguments of each ask for a single active consumer."""
    settings = [arguments.get("x-single-active-consumer") for arguments in queue_arguments]
    return bool(settings) and all(settings)


def short_name(queue: str) -> str:
    """Return the name of a strategy's queue without its lane: "short" for "lane-1/short"."""
    return queue.split(SEPARATOR, 1)[-1]


class Workload:
    """All tasks of a race, including those that haven't been published yet, grouped by what its ``focus`` is about."""

    def __init__(self, tasks: Sequence[Task], focus: str | None) -> None:
        self.focus = focus or ""
        self.has_groups = any(task.key or task.task_class for task in tasks)
        self.total = len(tasks)
        self.min_cost = min((task.cost for task in tasks), default=0.0)
        self.max_cost = max((task.cost for task in tasks), default=0.0)
        self.numbered = self.total <= MAX_NUMBERED and all(
            task.label.isdecimal() or len(task.label) <= MAX_LABEL_LENGTH for task in tasks
        )
        labels = _group_labels(tasks, focus)
        names = [name for name in dict.fromkeys(labels) if name]
        numbers = {name: number for number, name in enumerate(names[:MAX_COLORS], start=1)}
        self._groups = {}
        self.legend = names[:MAX_COLORS]
        if names:
            other = MAX_COLORS + 1
            self._groups = {
                task.id: numbers.get(label, other) for task, label in zip(tasks, labels, strict=True)
            }
            others = names[MAX_COLORS:]
            if others:
                self.legend.append(others[0] if len(others) == 1 else f"{len(others):,} others")

    @classmethod
    def of(cls, ledger: Ledger, focus: str | None) -> Workload:
        """Return the workload that a ledger knows about."""
        # In this order, a task that is published in between is listed twice instead of not at all.
        unpublished = ledger.unrecorded_tasks()
        published = [ledger.task(task_id) or Task(task_id, b"") for task_id in ledger.task_ids()]
        return cls(list({task.id: task for task in [*published, *unpublished]}.values()), focus)

    def group(self, task_id: str) -> int:
        """Return the number of a task's color, from 1; 0 if tasks aren't colored by group."""
        return self._groups.get(task_id, 0)


def _group_labels(tasks: Sequence[Task], focus: str | None) -> list[str]:
    """Return each task's class or key, whichever the focus is about; nothing if that doesn't tell them apart."""
    classes = [task.task_class for task in tasks]
    keys = [task.key for task in tasks]
    candidates = {"class": [classes], "key": [keys], "order": [keys], "": [classes, keys]}
    return next((labels for labels in candidates.get(focus or "", []) if len(set(labels)) > 1), [])
