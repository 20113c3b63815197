"""Choose the measure by which a study ranks its strategies."""

from collections.abc import Sequence

from labkit.base import checks
from labkit.base.words import brief, some
from labkit.compare.model.replay import simulated_result
from labkit.compare.preparation.planning import ComparisonPlan
from labkit.errors import UsageError
from labkit.results.comparisons.comparison_records import MAX_CLASSES
from labkit.results.curves.curves import AVERAGE_FINISH, AVERAGE_WAIT, OUT_OF_ORDER, TOTAL_TIME, Quantity
from labkit.results.one_run.simulated import SimulatedWorkload
from labkit.results.ranking import focus
from labkit.results.run_facts.conditions import Conditions
from labkit.tasks import Task

# The parts of a measure's name, with their words in a column's name and in a sentence
TIMES = {"wait": ("waiting", "wait"), "finish": ("finish", "time to finish")}
STATISTICS = {
    "mean": ("mean", "average"),
    "median": ("median", "median"),
    "p95": ("95_percent", "95th-percentile"),
    "p99": ("99_percent", "99th-percentile"),
    "max": ("longest", "maximum"),
}
MEASURES = {
    f"{time}-{statistic}": Quantity(f"{prefix}_{suffix}_seconds", f"{adjective} {noun}")
    for time, (prefix, noun) in TIMES.items()
    for statistic, (suffix, adjective) in STATISTICS.items()
}


def parse_measure(measure: object) -> tuple[Quantity, str]:
    """Return the quantity for a string such as "wait-p99" or "finish-mean:long", and its class or ""."""
    name, _, label = (part.strip() for part in str(measure).partition(":"))
    quantity = MEASURES.get(name.lower().replace("_", "-"))
    if quantity is None:
        do = f"Use one of these: {', '.join(MEASURES)}. For one class of tasks, add its name, as in wait-p99:long."
        raise checks.refused("measure", measure, do)
    if label:
        quantity = Quantity(
            f"class_{label}_{quantity.column}", f"{quantity.noun} for {focus.class_name(label)}"
        )
    return quantity, label


def measured_classes(tasks: Sequence[Task]) -> list[str]:
    """Return the classes that have measures of their own."""
    return list(filter(None, dict.fromkeys(map(focus.class_of, tasks))))[:MAX_CLASSES]


def check_class(label: str, tasks: Sequence[Task], place: str) -> None:
    """Raise UsageError unless the tasks have this class. ``place`` is "", or a phrase such as " when spread is 0"."""
    classes = measured_classes(tasks)
    if label in classes:
        return
    do = "Leave out the class. Tasks without one count as short or long, but only if their durations differ."
    raise UsageError(
        f"There are no measures for a class named {brief(label)} in this workload{place}.",
        do=f"Use one of its classes: {some([*map(brief, classes)])}." if classes else do,
        field="measure",
    )


def deciding_quantity(plans: Sequence[ComparisonPlan]) -> Quantity:
    """Return what the focus asks for, or else the total time of a backlog, or how long arriving tasks wait."""
    plan = plans[-1]
    if plan.focus in ("class", "key", "order") and (quantity := _for_groups(plan)):
        return quantity
    if plan.focus != "finish" and not any(task.delay for task in plan.tasks):
        return TOTAL_TIME
    speeds = {speed for entry in plan.entries for speed in entry.speeds}
    # A short wait says little if a slow worker then takes the task, or if a fault or a failure makes it start over.
    starts_over = plan.faults or plan.setup.has_failures
    return AVERAGE_FINISH if plan.focus == "finish" or starts_over or len(speeds) > 1 else AVERAGE_WAIT


def _for_groups(plan: ComparisonPlan) -> Quantity | None:
    """Return the measure of a focus on classes or keys, or None if the tasks don't have those."""
    entry = plan.entries[0]
    speeds = dict(zip(entry.names, entry.speeds, strict=True))
    workload = SimulatedWorkload(plan.tasks, plan.pace)
    results = [
        simulated_result(
            entry.strategy, entry.layout, speeds, workload, entry.prediction, Conditions(focus=plan.focus)
        )
    ]
    if focus.focus_of(results) != plan.focus:
        return None
    if plan.focus == "order":
        return OUT_OF_ORDER
    group = focus.groups_of(results, plan.focus)[0]
    prefix = "other_keys" if plan.focus == "key" else f"class_{min(group.labels)}"
    return Quantity(f"{prefix}_waiting_median_seconds", f"median wait for {group.name}")
