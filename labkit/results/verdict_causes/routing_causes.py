"""Find why a strategy whose producer chooses the queues was slower, if the record shows it."""

from collections import Counter, defaultdict
from dataclasses import dataclass
from itertools import groupby

from labkit.results.finding import Finding
from labkit.results.phrases import worker_names
from labkit.results.ranking.measures import Measure
from labkit.results.ranking.strategy_result import Result
from labkit.results.run_facts import worker_activity as activity
from labkit.results.run_facts.facts import RunFacts
from labkit.results.run_facts.worker_activity import MAJORITY
from labkit.results.verdict_causes.cause import attributed

# Tasks in a row for one worker. Even with two workers, only 4% of random choices are part of such a streak.
MIN_STREAK = 8


@dataclass(frozen=True)
class JoinedAfterRouting(Finding):
    """These workers joined after the producer had chosen a queue for every task."""

    workers: tuple[str, ...]

    def text(self) -> str:
        workers = worker_names(self.workers)
        return f"every task had already been published to another worker's queue when {workers} joined"


@dataclass(frozen=True)
class StaleLoads(Finding):
    """The producer kept choosing the same queue, up to ``streak`` times in a row."""

    streak: int

    def text(self) -> str:
        return (
            f"the producer's loads were out of date, so it published up to {self.streak:,} tasks in a row to the"
            " same worker's queue"
        )


@dataclass(frozen=True)
class WrongQueues(Finding):
    """For this ``share`` of all waiting, a task's own worker was busy while another one was idle."""

    share: float

    def text(self) -> str:
        return (
            "tasks waited for the worker that the producer had chosen, although another worker was idle for"
            f" {self.share:.0%} of that time"
        )


def of_difference(measure: Measure, better: Result, worse: Result) -> Finding | None:
    """Return how the producer's choices made ``worse`` lose, or None if they don't explain that."""
    if not worse.facts.conditions.chooses_queues or measure.group is not None:
        return None
    if worse.facts.faults:
        return attributed(worse.name, _late_newcomer(better, worse))
    if _is_comparable(better, worse) and measure.quantity != "total":
        return attributed(worse.name, _avoidable_waiting(better, worse))
    return None


def late_workers(facts: RunFacts) -> list[str]:
    """Return the workers that joined after the last task had been published, and finished nothing."""
    idle = [newcomer.name for newcomer in activity.newcomers(facts) if not newcomer.finished]
    last_published = max(facts.arrivals.values()) - facts.head_start
    return [name for name in idle if facts.connections[name].connected[0][0] > last_published]


def _late_newcomer(better: Result, worse: Result) -> Finding | None:
    if any(fault.kind != "join" for fault in worse.facts.faults):
        return None
    late = late_workers(worse.facts)
    missed_work = sum(better.facts.busy_seconds.get(name, 0.0) for name in late)
    if not 0 < MAJORITY * (worse.makespan - better.makespan) * (worse.slots - len(late)) < missed_work:
        return None
    return JoinedAfterRouting(tuple(late))


def _is_comparable(better: Result, worse: Result) -> bool:
    """Return True if both runs had the same team of equal workers, each with one slot and, in ``worse``, one queue."""
    is_same_team = better.facts.conditions.speeds == worse.facts.conditions.speeds
    has_one_slot_each = (
        better.slots == worse.slots == worse.workers == len(worse.facts.conditions.queue_arguments)
    )
    return is_same_team and has_one_slot_each and not activity.slower_workers(worse.facts)


def _avoidable_waiting(better: Result, worse: Result) -> Finding | None:
    """Return the cause if waiting for a busy worker while another was idle makes up most of the extra waiting."""
    facts = worse.facts
    avoidable = _avoidable_waits(facts)
    total = sum(avoidable.values())
    waited = sum(facts.times.waited.values())
    extra = waited - sum(better.facts.times.waited.values())
    excess = total - sum(_avoidable_waits(better.facts).values())
    if not 0 < MAJORITY * extra < excess:
        return None
    settings = facts.conditions.strategy
    if settings.get("loads") == "api" or settings.get("refresh"):
        in_order = [task.id for task in facts.tasks if task.id in avoidable]
        by_worker = groupby(in_order, key=lambda task_id: facts.first_attempts[task_id].worker)
        streaks = [streak for streak in (list(ids) for _, ids in by_worker) if len(streak) >= MIN_STREAK]
        if sum(avoidable[task_id] for streak in streaks for task_id in streak) > MAJORITY * excess:
            return StaleLoads(max(map(len, streaks)))
    return WrongQueues(total / waited)


def _avoidable_waits(facts: RunFacts) -> dict[str, float]:
    """Return how long each task waited for its busy worker while another worker was idle, by task ID."""
    # Each event is a time, a worker, a change in its number of running tasks, and a task whose wait begins or ends.
    events = [(attempt.started, attempt.worker, 1, "") for attempt in facts.attempts]
    events += [(attempt.ended, attempt.worker, -1, "") for attempt in facts.attempts]
    for task_id, attempt in facts.first_attempts.items():
        events.append((facts.times.ready[task_id], attempt.worker, 0, task_id))
        events.append((attempt.started, attempt.worker, 0, task_id))
    # The first clock runs while any worker is idle. A worker's own clock follows it while that worker is busy.
    idle_clock = 0.0
    offsets: defaultdict[str, float] = defaultdict(float)
    running: Counter[str] = Counter()
    busy = 0
    previous = 0.0
    waits: dict[str, float] = {}
    for time, worker, change, task_id in sorted(events):
        if busy < len(facts.workers):
            idle_clock += time - previous
        previous = time
        busy += change
        running[worker] += change
        offsets[worker] -= change * idle_clock
        if task_id:
            waits[task_id] = offsets[worker] + running[worker] * idle_clock - waits.get(task_id, 0.0)
    return waits
