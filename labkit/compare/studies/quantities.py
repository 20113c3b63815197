"""Choose the measure by which a study ranks its strategies."""

from __future__ import annotations

from collections.abc import Sequence

from labkit.compare.model.replay import simulated_result
from labkit.compare.planning import ComparisonPlan
from labkit.results import focus
from labkit.results.curves.curves import AVERAGE_FINISH, AVERAGE_WAIT, OUT_OF_ORDER, TOTAL_TIME, Quantity
from labkit.results.simulated import SimulatedWorkload


def deciding_quantity(plans: Sequence[ComparisonPlan]) -> Quantity:
    """Return what the focus asks for, or else the total time of a backlog, or how long arriving tasks wait."""
    plan = plans[-1]
    if plan.focus in ("class", "key", "order") and (quantity := _for_groups(plan)):
        return quantity
    if plan.focus != "finish" and not any(task.delay for task in plan.tasks):
        return TOTAL_TIME
    speeds = {speed for entry in plan.entries for speed in entry.speeds}
    # A short wait says little if a slow worker then takes the task, or if a fault makes it start over.
    return AVERAGE_FINISH if plan.focus == "finish" or plan.faults or len(speeds) > 1 else AVERAGE_WAIT


def _for_groups(plan: ComparisonPlan) -> Quantity | None:
    """Return the measure of a focus on classes or keys, or None if the tasks don't have those."""
    entry = plan.entries[0]
    speeds = dict(zip(entry.names, entry.speeds, strict=True))
    workload = SimulatedWorkload(plan.tasks, plan.pace)
    results = [
        simulated_result(
            entry.strategy, entry.layout, speeds, workload, entry.prediction, {"focus": plan.focus}
        )
    ]
    if focus.focus_of(results) != plan.focus:
        return None
    if plan.focus == "order":
        return OUT_OF_ORDER
    group = focus.groups_of(results, plan.focus)[0]
    prefix = "other_keys" if plan.focus == "key" else f"class_{min(group.labels)}"
    return Quantity(f"{prefix}_waiting_median_seconds", f"median wait for {group.name}")
