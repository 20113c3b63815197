"""Measure how fast programs worked, and tell whether two runs did the same work."""

from itertools import chain
from statistics import median

from labkit.results.run_facts.facts import RunFacts

SAME_PACE = 0.15  # the share by which the times for the same task may differ
MIN_SECONDS = 0.01  # a shorter attempt is mostly overhead
NOISE = 0.05  # seconds that a busy computer can add to a task


def has_programs(facts: RunFacts) -> bool:
    """Return True if the run shows the work of a program, whose pace the lab doesn't set."""
    return any(record.probed for record in facts.records.values())


def durations_of(facts: RunFacts) -> dict[float, dict[str, list[float]]]:
    """Return how long each finished attempt took, by the task's cost and the worker. Skipped work is left out."""
    costs = {task.id: task.cost for task in facts.tasks}
    skipped = {(event.worker, event.task_id) for event in facts.skips}
    durations: dict[float, dict[str, list[float]]] = {}
    for attempt in facts.attempts:
        if attempt.how == "finished" and (attempt.worker, attempt.task_id) not in skipped:
            by_worker = durations.setdefault(costs[attempt.task_id], {})
            by_worker.setdefault(attempt.worker, []).append(attempt.ended - attempt.started)
    return durations


def times_as_long(facts: RunFacts, worker: str, rival: str) -> float:
    """Return how many times as long a worker took as its rival for tasks of the same cost; 0 if there are none.

    A program needn't go by the dots, so tasks of different costs say nothing about its speed. Nor does a rival that
    returned immediately, because it may not have done the work.
    """
    ratios = []
    for by_worker in facts.once(durations_of).values():
        own = median(by_worker.get(worker, [0.0]))
        other = median(by_worker.get(rival, [0.0]))
        if own > 2 * NOISE and other >= MIN_SECONDS:
            ratios.append(own / other)
    return median(ratios) if ratios else 0.0


def difference_in_work(first: RunFacts, second: RunFacts) -> str:
    """Return why the second run's total time can't be compared with the first's, as a clause; "" if it can."""
    counts = [len(facts.tasks) for facts in (first, second)]
    if counts[0] != counts[1]:
        return f"the first had {counts[0]:,} tasks and the second had {counts[1]:,}"
    if sorted(task.cost for task in first.tasks) != sorted(task.cost for task in second.tasks):
        return "their tasks had different lengths"
    if not (has_programs(first) or has_programs(second)):
        return ""
    earlier = first.once(durations_of)
    later = second.once(durations_of)
    for cost in sorted(earlier.keys() & later.keys(), reverse=True):
        before, after = (median(chain(*durations[cost].values())) for durations in (earlier, later))
        if abs(before - after) > max(NOISE, SAME_PACE * min(before, after)):
            times = f"{first.time_text(before)} in the first and {second.time_text(after)} in the second"
            return f"the same task took {times}"
    return ""
