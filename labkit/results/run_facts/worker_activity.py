"""Measure what the workers of a run were doing, as evidence for why it took as long as it did."""

from collections.abc import Collection, Container, Iterable, Sequence
from typing import NamedTuple

from labkit.faults import speed_factor
from labkit.ledger import Span
from labkit.results.run_facts.facts import RunFacts
from labkit.results.run_facts.slot_use import Period, SlotFinder, most_in_use, seconds_full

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
        paused_seconds: How many seconds of that time its worker was paused.
        idle_workers: The workers that were connected but idle, or had a free slot, for most of that time.
        work: How many seconds of that time the workers spent on each other task, by task ID.
        started_first: The IDs of the tasks that were started during that time.
        idle_seconds: How many seconds of that time each worker was idle or had a free slot, by name.
        busy_workers: The workers that processed anything during that time.
    """

    attempt: Span
    seconds: float
    was_prefetched: bool
    paused_seconds: float
    idle_workers: list[str]
    work: dict[str, float]
    started_first: list[str]
    idle_seconds: dict[str, float]
    busy_workers: list[str]

    @property
    def was_paused(self) -> bool:
        """True if the task's worker was paused for most of the wait."""
        return self.paused_seconds > MAJORITY * self.seconds


def task_wait(facts: RunFacts, task_id: str) -> TaskWait:
    """Return what was going on while this task waited."""
    attempt = facts.first_attempts[task_id]
    begin = facts.times.ready[task_id]
    seconds = facts.times.waited[task_id]

    def overlap(periods: Iterable[tuple[float, float]]) -> float:
        return sum(max(0.0, min(end, attempt.started) - max(start, begin)) for start, end in periods)

    work: dict[str, float] = {}
    periods: dict[str, list[Period]] = {name: [] for name in facts.evidence}
    for other in facts.attempts:
        if shared := overlap([(other.started, other.ended)]):
            work[other.task_id] = work.get(other.task_id, 0.0) + shared
            periods[other.worker].append((max(other.started, begin), min(other.ended, attempt.started)))
    busy = {name: seconds_full(own, facts.conditions.slots_of(name)) for name, own in periods.items()}
    paused = {name: overlap(times.paused) for name, times in facts.connections.items()}
    idle = {
        name: overlap(times.connected) - paused[name] - busy[name]
        for name, times in facts.connections.items()
    }
    return TaskWait(
        attempt=attempt,
        seconds=seconds,
        was_prefetched=attempt.started - attempt.delivered > MAJORITY * seconds,
        paused_seconds=paused.get(attempt.worker, 0.0),
        idle_workers=[name for name in idle if idle[name] > MAJORITY * seconds],
        work=work,
        started_first=[
            other for other, time in facts.times.started.items() if begin <= time < attempt.started
        ],
        idle_seconds=idle,
        busy_workers=[name for name in periods if periods[name]],
    )


def newcomers(facts: RunFacts) -> list[Newcomer]:
    """Return the workers that were added during the run."""
    joins = [fault for fault in facts.faults if fault.kind == "join"]
    named = {fault.worker for fault in joins}
    added = []
    for name, times in facts.connections.items() if joins else ():
        joined = times.connected[0][0] if times.connected else 0.0
        # The time alone misses a newcomer if the tasks were published before the first worker connected.
        if joined > 0 and (name in named or joined > joins[0].after - FAULT_TIME_ROUNDING):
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
    """Return the share of their time in the run in which these workers' slots were idle, on average."""
    shares = [facts.busy_shares[name] for name in workers]
    return 1 - sum(shares) / len(shares)


def last_attempt(facts: RunFacts) -> Span:
    """Return the attempt that ended last."""
    return max(facts.attempts, key=lambda attempt: attempt.ended)


def excess_work(facts: RunFacts, worker: str, attempts: Sequence[Span], team: Collection[str]) -> float:
    """Return how much sooner a worker would have finished if the team had shared these attempts evenly."""
    work = sum(map(facts.working_time, attempts))
    own = sum(facts.working_time(attempt) for attempt in attempts if attempt.worker == worker)
    return own / facts.conditions.slots_of(worker) - work / sum(map(facts.conditions.slots_of, team))


def final_team(facts: RunFacts) -> list[str]:
    """Return the workers that were still connected when the last attempt started."""
    moment = last_attempt(facts).started
    return [name for name, times in facts.connections.items() if not times.left_before(moment)]


def fetch_times(facts: RunFacts, worker: str) -> list[float]:
    """Return how long a worker's slot was idle before each task although that task had already been published."""
    times = []
    finder = SlotFinder() if facts.conditions.slots_of(worker) > 1 else None
    free: dict[int, float] = {}  # since when, by slot
    for attempt in facts.attempts:
        if attempt.worker == worker:
            slot = 0 if finder is None else finder.slot_of(attempt)
            could_start = max(free.get(slot, 0.0), facts.times.ready[attempt.task_id])
            if not facts.plan.is_disrupted(could_start, attempt.started):
                times.append(max(0.0, attempt.started - could_start))
            free[slot] = max(free.get(slot, 0.0), attempt.ended)
    return times


def slots_used(facts: RunFacts, worker: str) -> int:
    """Return the largest number of tasks that a worker processed at the same time, but at least 1."""
    attempts = (attempt for attempt in facts.attempts if attempt.worker == worker)
    return max(1, most_in_use((attempt.started, attempt.ended) for attempt in attempts))


def fetching_per_slot(facts: RunFacts, worker: str) -> float:
    """Return the sum of ``fetch_times`` for the average slot that the worker used."""
    seconds = sum(fetch_times(facts, worker))
    if facts.conditions.slots_of(worker) == 1:
        return seconds
    return seconds / slots_used(facts, worker)


def slower_workers(facts: RunFacts) -> list[str]:
    """Return the workers that were slower than the fastest one from the start, or were slowed down."""
    speeds = facts.conditions.speeds
    slowed = {fault.worker for fault in facts.faults if speed_factor(fault.kind) < 1}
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
