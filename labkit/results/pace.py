"""Measure how fast programs worked, and tell whether two runs did the same work."""

from __future__ import annotations

from collections import defaultdict
from statistics import median

from labkit.results.facts import RunFacts

SAME_PACE = 1.25  # the ratio up to which two paces count as the same
MIN_SECONDS = 0.05  # a shorter attempt is mostly overhead


def has_programs(facts: RunFacts) -> bool:
    """Return True if the run shows the work of a program, whose pace the lab doesn't set."""
    return any(record.probed for record in facts.records.values())


def paces_of(facts: RunFacts) -> dict[str, float]:
    """Return the seconds that each worker typically spent on a dot. If no task has dots, a task counts as one."""
    costs = {task.id: task.cost for task in facts.tasks}
    if not any(costs.values()):
        costs = dict.fromkeys(costs, 1.0)
    measured: defaultdict[str, list[float]] = defaultdict(list)
    skipped = {(event.worker, event.task_id) for event in facts.skips}
    for attempt in facts.attempts:
        if (
            attempt.how == "finished"
            and costs[attempt.task_id]
            and (attempt.worker, attempt.task_id) not in skipped
        ):
            measured[attempt.worker].append((attempt.ended - attempt.started) / costs[attempt.task_id])
    return {worker: median(paces) for worker, paces in measured.items()}


def difference_in_work(first: RunFacts, second: RunFacts) -> str:
    """Return why the second run's total time can't be compared with the first's, as a clause; "" if it can."""
    counts = [len(facts.tasks) for facts in (first, second)]
    if counts[0] != counts[1]:
        return f"the first had {counts[0]:,} tasks and the second had {counts[1]:,}"
    if sorted(task.cost for task in first.tasks) != sorted(task.cost for task in second.tasks):
        return "their tasks had different lengths"
    paces = [facts.once(paces_of).values() for facts in (first, second)]
    if not ((has_programs(first) or has_programs(second)) and all(paces)):
        return ""
    before, after = (median(own) for own in paces)
    longest_task = max(task.cost for task in first.tasks) or 1.0
    slow = max(before, after)
    if slow * longest_task < MIN_SECONDS or slow <= SAME_PACE * min(before, after):
        return ""
    unit = "dot" if any(task.cost for task in first.tasks) else "task"
    return f"a {unit} took {first.time_text(before)} in the first and {second.time_text(after)} in the second"
