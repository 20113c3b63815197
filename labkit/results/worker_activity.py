"""Measure what the workers of a run were doing, as evidence for why it took as long as it did."""

from __future__ import annotations

from collections.abc import Container, Iterable
from typing import NamedTuple

from labkit.ledger import Span
from labkit.results.facts import RunFacts

MAJORITY = 0.5  # the share of a time that something must take up to count as its cause
FAULT_TIME_ROUNDING = 0.05  # seconds


class Newcomer(NamedTuple):
    """A worker that joined during the run, the tasks that were ``queued`` at that moment, and those it ``finished``."""

    name: str
    queued: int
    finished: int


class TaskWait(NamedTuple):
    """What was going on while one task waited for its first attempt.

    Attributes:
        attempt: The attempt that ended the wait.
        seconds: How long the task waited.
        was_prefetched: True if the task spent most of that time at its worker, and not in the queue.
        was_paused: True if its worker was paused for most of that time.
        idle_workers: The workers that were connected but idle for most of that time.
        work: How many seconds of that time the workers spent on each other task, by task ID.
        started_first: The IDs of the tasks that were started during that time.
    """

    attempt: Span
    seconds: float
    was_prefetched: bool
    was_paused: bool
    idle_workers: list[str]
    work: dict[str, float]
    started_first: list[str]


def task_wait(facts: RunFacts, task_id: str) -> TaskWait:
    """Return what was going on while this task waited."""
    attempt = facts.first_attempts[task_id]
    begin = facts.times.ready[task_id]
    seconds = facts.times.waited[task_id]

    def overlap(periods: Iterable[tuple[float, float]]) -> float:
        return sum(max(0.0, min(end, attempt.started) - max(start, begin)) for start, end in periods)

    work: dict[str, float] = {}
    busy = dict.fromkeys(facts.records, 0.0)
    for other in facts.attempts:
        if shared := overlap([(other.started, other.ended)]):
            work[other.task_id] = work.get(other.task_id, 0.0) + shared
            busy[other.worker] += shared
    paused = {name: overlap(times.paused) for name, times in facts.connections.items()}
    idle = {
        name: overlap(times.connected) - paused[name] - busy[name]
        for name, times in facts.connections.items()
    }
    return TaskWait(
        attempt=attempt,
        seconds=seconds,
        was_prefetched=attempt.started - attempt.delivered > MAJORITY * seconds,
        was_paused=paused.get(attempt.worker, 0.0) > MAJORITY * seconds,
        idle_workers=[name for name in idle if idle[name] > MAJORITY * seconds],
        work=work,
        started_first=[
            other for other, time in facts.times.started.items() if begin <= time < attempt.started
        ],
    )


def newcomers(facts: RunFacts) -> list[Newcomer]:
    """Return the workers that were added during the run."""
    joins = [fault.after for fault in facts.faults if fault.kind == "join"]
    added = []
    for name, times in facts.connections.items() if joins else ():
        joined = times.connected[0][0] if times.connected else 0.0
        if joined > max(0.0, joins[0] - FAULT_TIME_ROUNDING):
            delivered = {attempt.task_id for attempt in facts.attempts if attempt.delivered < joined}
            queued = sum(
                ready <= joined and task_id not in delivered for task_id, ready in facts.times.ready.items()
            )
            added.append(Newcomer(name, queued, facts.tasks_per_worker[name]))
    return added


def undisturbed_workers(facts: RunFacts) -> list[str]:
    """Return the workers that were there all along, and that no fault was aimed at."""
    disturbed = {fault.worker for fault in facts.faults} | {newcomer.name for newcomer in newcomers(facts)}
    return [name for name in facts.workers if name not in disturbed]


def idle_share(facts: RunFacts, workers: Iterable[str]) -> float:
    """Return the share of the total time in which these workers were idle, on average."""
    shares = [facts.busy_shares[name] for name in workers]
    return 1 - sum(shares) / len(shares)


def last_attempt(facts: RunFacts) -> Span:
    """Return the attempt that ended last."""
    return max(facts.attempts, key=lambda attempt: attempt.ended)


def fetch_times(facts: RunFacts, worker: str) -> list[float]:
    """Return how long a worker was idle before each task although that task had already been published."""
    times = []
    free = 0.0
    for attempt in facts.attempts:
        if attempt.worker == worker:
            could_start = max(free, facts.times.ready[attempt.task_id])
            if not facts.plan.is_disrupted(could_start, attempt.started):
                times.append(max(0.0, attempt.started - could_start))
            free = max(free, attempt.ended)
    return times


def slower_workers(facts: RunFacts) -> list[str]:
    """Return the workers that were slower than the fastest one from the start, or were slowed down."""
    speeds = facts.conditions.speeds
    slowed = {fault.worker for fault in facts.faults if fault.kind == "slow down"}
    fastest = max(speeds.values(), default=0.0)
    return [name for name in facts.workers if name in slowed or speeds.get(name, fastest) < fastest]


def tasks_finished_by(facts: RunFacts, workers: Iterable[str]) -> int:
    """Return how many tasks these workers finished together."""
    return sum(facts.tasks_per_worker.get(name, 0) for name in workers)


def long_tasks(facts: RunFacts) -> set[str]:
    """Return the IDs of the tasks of more than average cost."""
    costs = [task.cost for task in facts.tasks]
    # Rounding can put the average of equal costs just below them.
    limit = max(sum(costs) / len(costs), min(costs))
    return {task.id for task in facts.tasks if task.cost > limit}


def workers_of(facts: RunFacts, task_ids: Container[str]) -> list[str]:
    """Return the workers that made an attempt at any of these tasks."""
    workers = {attempt.worker for attempt in facts.attempts if attempt.task_id in task_ids}
    return [name for name in facts.workers if name in workers]
