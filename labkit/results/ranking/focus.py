"""Decide what a comparison is about, and which two groups of tasks it contrasts."""

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from operator import attrgetter
from statistics import fmean, variance

from labkit.base.words import called
from labkit.results.phrases import one_line
from labkit.results.ranking.strategy_result import Result
from labkit.results.run_facts.facts import RunFacts
from labkit.results.run_facts.fault_records import OUTAGE, FaultRecord
from labkit.results.run_facts.notes import has_added_classes, has_added_priorities
from labkit.results.run_facts.task_measures import Waits, grouped
from labkit.tasks import Task

FLOOD_SHARE = 0.5  # of all tasks or of all work: the busiest customers flood the queue if they have more
FLOOD_FACTOR = 2  # times as much as each other customer has, on average
FLOOD_DEVIATIONS = 4  # standard deviations by which a flood is more uneven than random keys are
MIN_TASKS_FOR_TEST = 20
BUSY_CUSTOMER_SHARE = 1 / 3  # of the largest backlog: a customer with at least this is one of the busiest
ASSUMED_PACE = 1.0  # seconds per dot of a command that sets its own pace, as in RabbitMQ's tutorial
SHORT = "short"
LONG = "long"
MAX_CLASS_LENGTH = 20  # characters
class_of: Callable[[Task], str] = attrgetter("task_class")
key_of: Callable[[Task], str] = attrgetter("key")


@dataclass(frozen=True)
class ByDuration:
    """A function that classifies a task without a class: it's short if it costs less than the ``average``."""

    average: float

    def __call__(self, task: Task) -> str:
        return SHORT if task.cost < self.average else LONG


@dataclass(frozen=True)
class Group:
    """The tasks whose class or key is one of ``labels``."""

    name: str  # for a sentence: "short tasks", "the busiest customer"
    label_of: Callable[[Task], str]
    labels: frozenset[str]

    @property
    def tasks_name(self) -> str:
        """The tasks themselves, for a sentence: "the short tasks", "the other customers' tasks"."""
        if self.label_of is not key_of:
            return f"the {self.name}"
        return f"{self.name}'{'' if self.name.endswith('s') else 's'} tasks"

    def task_ids(self, result: Result) -> frozenset[str]:
        """Return the IDs of these tasks in one strategy's run."""
        return result.facts.task_ids(self.label_of, self.labels)

    def waits(self, result: Result) -> Waits:
        """Return how long these tasks waited with one strategy."""
        return result.facts.waits_of_group(self.label_of, self.labels)


def requested_focus(results: Sequence[Result]) -> str:
    """Return the focus that the user or the scenario asked for, or ""."""
    return next(filter(None, (result.facts.conditions.focus for result in results)), "")


def requested_deadline(results: Sequence[Result]) -> float | None:
    """Return the deadline that the user asked for, in the workload's own seconds, or None."""
    return next(filter(None, (result.facts.conditions.deadline for result in results)), None)


def requested_faults(results: Sequence[Result]) -> set[str]:
    """Return the kinds of the faults that the user asked for, even if they hit no run.

    In a comparison, any other crash is a strategy's own doing. In any other run, every fault is the user's.
    """
    kinds = set()
    for result in results:
        conditions = result.facts.conditions
        if not conditions.compared:
            kinds |= {fault.kind for fault in result.facts.faults}
        # A fault can hit without having been scheduled, such as one from a button.
        kinds |= {fault.kind for fault in conditions.faults}
        kinds |= {FaultRecord(what, "", 0.0).kind for what in conditions.scheduled_faults}
    return kinds


def focus_of(results: Sequence[Result]) -> str:
    """Return "time", "finish", "class", "key", "order" or "safety": what the runs ask for, if it applies.

    Otherwise, the first match decides: "safety" if the user asked for a crash or an outage, "class" if the user's tasks
    have several classes, "key" if a key repeats and the busiest customers flood the queue, "order" if one of several
    keys repeats, and finally "time". With a deadline, nothing is guessed, and the focus is "finish". It never depends
    on the strategies.
    """
    if not results:
        return "time"
    facts = fullest(results)
    possible = _possible_focuses(facts)
    requested = requested_focus(results)
    if possible.get(requested) or (requested == "class" and class_groups(results)):
        return requested
    if requested_deadline(results):
        return "finish"
    if requested_faults(results) & {"crash", OUTAGE}:
        return "safety"
    guesses = plausible_focuses(results)
    if has_added_classes(facts.conditions) and "class" in guesses:
        guesses.remove("class")
    # A key that all tasks share is usually just a constant column of an export.
    return "time" if guesses[0] == "order" and not possible["key"] else guesses[0]


def plausible_focuses(results: Sequence[Result]) -> list[str]:
    """Return what someone with these tasks may care about, the most likely focus first."""
    facts = fullest(results)
    possible = _possible_focuses(facts)
    possible["key"] = possible["key"] and possible["order"] and _is_flooded(results)
    return [focus for focus in ("class", "key", "order", "time") if possible[focus]]


def _possible_focuses(facts: RunFacts) -> dict[str, bool]:
    keys = grouped(facts.tasks, key_of)
    return {
        "time": True,
        "finish": True,
        "safety": True,
        "class": len(grouped(facts.tasks, class_of)) > 1,
        "key": len(keys) > 1,
        "order": any(key and len(tasks) > 1 for key, tasks in keys.items()),
    }


def class_groups(results: Sequence[Result]) -> list[Group]:
    """Return the class that should finish soonest, and all other tasks; nothing if there is only one class.

    That class is the one to which the user gave the highest priority, or else the one with the shortest tasks. If the
    user asks for the focus "class" and the tasks have none, they are split by duration.
    """
    tasks = fullest(results).tasks if results else []
    label_of = class_of
    if len(set(map(class_of, tasks))) == 1 and requested_focus(results) == "class":
        label_of = ByDuration(fmean(task.cost for task in tasks))
    classes = grouped(tasks, label_of)
    if len(classes) < 2:
        return []
    has_own_priorities = not has_added_priorities(fullest(results).conditions)

    def urgency(label: str) -> tuple[float, float]:
        priority = fmean(task.priority for task in classes[label]) if has_own_priorities else 0.0
        return priority, -fmean(task.cost for task in classes[label])

    favored = max(classes, key=urgency)
    others = [label for label in classes if label != favored]
    others_name = class_name(others[0]) if len(others) == 1 else "other tasks"
    return [
        Group(class_name(favored), label_of, frozenset([favored])),
        Group(others_name, label_of, frozenset(others)),
    ]


def key_groups(results: Sequence[Result]) -> list[Group]:
    """Return the other customers, and the busiest ones; nothing if there is only one key."""
    keys = frozenset(map(key_of, fullest(results).tasks if results else ()))
    if len(keys) < 2:
        return []
    busiest = _busiest_keys(results)
    others = keys - busiest
    return [
        Group("the other customer" if len(others) == 1 else "the other customers", key_of, others),
        Group("the busiest customer" if len(busiest) == 1 else "the busiest customers", key_of, busiest),
    ]


def groups_of(results: Sequence[Result], focus: str) -> list[Group]:
    """Return the group whose times decide the comparison and the group that pays for it; nothing for another focus."""
    if focus == "class":
        return class_groups(results)
    return key_groups(results) if focus == "key" else []


def class_name(label: str) -> str:
    """Return the tasks of a class as a noun: "short tasks"."""
    return f"{called(one_line(label), MAX_CLASS_LENGTH) or 'unlabeled'} tasks"


def _busiest_keys(results: Sequence[Result]) -> frozenset[str]:
    """Return the keys that build up a backlog, but never all keys.

    Neither the number of tasks nor the amount of work shows that: a steady trickle of many tasks doesn't fill the
    queue, and neither does one long task.
    """
    facts = fullest(results)
    pace = _planned_pace(results)
    keys = grouped(facts.tasks, key_of)
    backlogs = {key: _own_wait(facts, tasks, pace) for key, tasks in keys.items()}
    worst = max(keys, key=lambda key: (backlogs[key], len(keys[key])))
    busiest = frozenset(key for key in keys if backlogs[key] >= BUSY_CUSTOMER_SHARE * backlogs[worst])
    return busiest if len(busiest) < len(keys) else frozenset([worst])


def _planned_pace(results: Sequence[Result]) -> float:
    """Return the seconds that a dot was meant to take. A measured pace would differ from one strategy to the next."""
    planned = max(result.facts.conditions.seconds_per_dot for result in results)
    return planned or ASSUMED_PACE / results[0].facts.conditions.speed_up


def _own_wait(facts: RunFacts, tasks: Sequence[Task], pace: float) -> float:
    """Return how long these tasks would wait on average if they had one worker to themselves."""
    free = 0.0
    waits = []
    for task in tasks:
        arrival = facts.arrivals[task.id]
        start = max(free, arrival)
        waits.append(start - arrival)
        free = start + task.cost * pace
    return fmean(waits)


def _is_flooded(results: Sequence[Result]) -> bool:
    """Return True if the busiest customers have most of the tasks or of the work, and far more than the others."""
    facts = fullest(results)
    busiest = _busiest_keys(results)
    keys = grouped(facts.tasks, key_of)
    costs = {task.id: task.cost for task in facts.tasks}
    for weights in (dict.fromkeys(costs, 1.0), costs):
        loads = {key: sum(weights[task.id] for task in tasks) for key, tasks in keys.items()}
        total = sum(loads.values())
        own = sum(loads[key] for key in busiest)
        usual = (total - own) / (len(keys) - len(busiest))
        is_most = own > FLOOD_SHARE * total and own / len(busiest) >= FLOOD_FACTOR * usual
        if is_most and not _may_be_random(list(loads.values()), list(weights.values())):
            return True
    return False


def _may_be_random(loads: Sequence[float], weights: Sequence[float]) -> bool:
    """Return True if dealing tasks of these weights to the keys at random could give such uneven loads.

    This is a chi-squared test. A workload that is too small for it is taken at face value.
    """
    if len(weights) < MIN_TASKS_FOR_TEST:
        return False
    variance_by_chance = sum(weight**2 for weight in weights) / len(loads)
    margin = FLOOD_DEVIATIONS * math.sqrt(2 / (len(loads) - 1))
    return variance(loads) <= variance_by_chance * (1 + margin)


def fullest(results: Sequence[Result]) -> RunFacts:
    """Return the facts with the whole workload, which is the same for every strategy unless a run was cut short."""
    return max((result.facts for result in results), key=lambda facts: len(facts.tasks))
