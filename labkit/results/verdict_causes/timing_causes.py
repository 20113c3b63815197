"""Find why a strategy was slower than another, if the record shows it.

A cause counts only if it accounts for more than half of the difference. That many seconds are called ``enough``.
"""

from collections import defaultdict
from collections.abc import Callable, Sequence
from itertools import groupby, pairwise
from math import inf
from operator import attrgetter
from statistics import fmean
from typing import NamedTuple

from labkit.results.finding import Finding
from labkit.results.ranking.focus import Group, key_of
from labkit.results.ranking.measures import Measure, task_measure
from labkit.results.ranking.strategy_result import Result
from labkit.results.run_facts import worker_activity as activity
from labkit.results.run_facts.facts import RunFacts
from labkit.results.run_facts.task_measures import TaskTimes
from labkit.results.run_facts.worker_activity import MAJORITY, TaskWait
from labkit.results.verdict_causes import timing_findings as kinds
from labkit.results.verdict_causes.cause import attributed

MIN_IDLE_SHARE = 0.1  # of the total time; workers with less idle time are as good as fully used
# Tasks in a row for one worker. Even with two workers, only 4% of random choices are part of such a streak.
MIN_STREAK = 8


def of_difference(measure: Measure, better: Result, worse: Result) -> Finding | None:
    """Return why ``worse`` lost on this measure, or None if no single cause stands out."""
    if not all(result.facts.waits_are_known and result.facts.attempts for result in (better, worse)):
        return None
    if measure.value(worse) == inf:
        return None
    if worse.failed_attempts and (retry := _of_tasks(measure, better, worse, _late_retry)):
        return attributed(worse.name, retry)
    # The other causes assume that both runs did the same work.
    if any(result.missing or result.failed_attempts for result in (better, worse)):
        return None
    # Two programs may differ in how fast they work, rather than in which tasks they got.
    if better.facts.conditions.command != worse.facts.conditions.command:
        return None
    if better.facts.scaling or worse.facts.scaling:
        return None
    enough = MAJORITY * (measure.value(worse) - measure.value(better))
    if measure.quantity == "total":
        return attributed(worse.name, _longer_run(better, worse, enough))
    return attributed(worse.name, _later_tasks(measure, better, worse, enough))


def of_tie(measure: Measure, results: Sequence[Result]) -> Finding | None:
    """Return why no strategy could do better than the others, or None if the record doesn't show that."""
    for result in results:
        facts = result.facts
        if facts.scaling or result.failed_attempts or not (facts.waits_are_known and facts.busy_shares):
            return None
    if all(result.longest_wait <= MIN_IDLE_SHARE * fmean(result.facts.work.values()) for result in results):
        return kinds.NoWaiting()
    # Even a team that is never idle can favor some tasks over others.
    if measure.quantity != "total":
        return None
    if all(activity.idle_share(result.facts, result.facts.workers) < MIN_IDLE_SHARE for result in results):
        return kinds.NoIdleTime()
    return None


# --- the total time --------------------------------------------------------------------------


def _longer_run(better: Result, worse: Result, enough: float) -> Finding | None:
    """Return the cause of the extra time, as seen from the worker that finished last. Faults are checked first."""
    facts = worse.facts
    last = activity.last_attempt(facts)
    if cause := _joining(better, worse, enough):
        return cause
    ends = {attempt.worker: attempt.ended for attempt in sorted(facts.attempts, key=attrgetter("ended"))}
    first_to_stop = min((ends.get(name, 0.0) for name in activity.undisturbed_workers(facts)), default=0.0)
    # If the whole team ran late, it doesn't matter which worker happened to be last.
    if len(facts.workers) > 1 and last.ended - first_to_stop <= enough:
        return _slow_deliveries(better, worse, _hardest_worker(facts), _hardest_worker(better.facts), enough)
    if cause := _slow_deliveries(
        better, worse, last.worker, activity.last_attempt(better.facts).worker, enough
    ):
        return cause
    # A smaller team needs no explanation.
    if worse.slots < better.slots:
        return None
    # The wait for a first attempt says nothing about why a later attempt ended so late.
    wait = activity.task_wait(facts, last.task_id) if facts.first_attempts[last.task_id] is last else None
    in_pool_buffer = wait and facts.conditions.any_pool([last.worker]) and wait.was_prefetched
    if (
        wait
        and in_pool_buffer
        and not wait.was_paused
        and (cause := _idle_elsewhere(facts, wait, None, enough))
    ):
        return cause
    if facts.busy_per_slot[last.worker] - max(better.facts.busy_per_slot.values()) > enough:
        return _uneven_work(better, worse, last.worker, enough)
    return _wait(facts, wait, None, enough) if wait else None


def _hardest_worker(facts: RunFacts) -> str:
    return max(facts.workers, key=facts.deliveries_per_worker.__getitem__)


def _slow_deliveries(better: Result, worse: Result, worker: str, rival: str, enough: float) -> Finding | None:
    """Return the cause if the worker spent much longer waiting for its tasks than the ``rival`` in the better run."""
    facts = worse.facts
    # Waiting just as long for each of more tasks isn't a matter of slow deliveries.
    more_tasks = facts.deliveries_per_worker[worker] / better.facts.deliveries_per_worker[rival]
    better_fetching = activity.fetching_per_slot(better.facts, rival) * max(1.0, more_tasks)
    if activity.fetching_per_slot(facts, worker) - better_fetching <= enough:
        return None
    seconds = facts.workload_seconds(fmean(activity.fetch_times(facts, worker)))
    return kinds.SlowDeliveries(worker, seconds, worker in facts.conditions.poll_intervals)


def _joining(better: Result, worse: Result, enough: float) -> Finding | None:
    """Return the cause if a new worker got less to do because the backlog had already been delivered."""
    for helpful, idle in zip(activity.newcomers(better.facts), activity.newcomers(worse.facts), strict=False):
        work = better.facts.busy_seconds[helpful.name] - worse.facts.busy_seconds[idle.name]
        others = [name for name in activity.final_team(worse.facts) if name != idle.name]
        saving = work / max(1, sum(map(worse.facts.conditions.slots_of, others)))
        if idle.finished < helpful.finished and idle.queued < helpful.queued and saving > enough:
            return kinds.LittleLeftToJoin(
                idle.name, idle.queued, idle.finished, better.name, helpful.finished
            )
    return None


def _uneven_work(better: Result, worse: Result, busiest: str, enough: float) -> Finding | None:
    facts = worse.facts
    count = activity.tasks_finished_by(facts, [busiest])
    extra_share = 1 - activity.tasks_finished_by(better.facts, [busiest]) / max(1, count)
    if busiest in activity.slower_workers(facts) and extra_share * facts.busy_per_slot[busiest] > enough:
        return _slow_workers(better, worse, [busiest])
    others = [name for name in activity.undisturbed_workers(facts) if name != busiest]
    if not others:
        return None
    if activity.workers_of(facts, facts.first_attempts) == [busiest]:
        return kinds.OnlyOneWorker(busiest, tuple(others))
    long_tasks = activity.long_tasks(facts)
    holders = activity.workers_of(facts, long_tasks)
    spared = [name for name in others if name not in holders]
    long_attempts = [attempt for attempt in facts.attempts if attempt.task_id in long_tasks]
    excess = activity.excess_work(facts, busiest, long_attempts, {busiest, *others, *holders})
    was_dispatch = not any(attempt.redelivered for attempt in long_attempts)
    if spared and was_dispatch and excess > enough and len(long_tasks) > len(holders):
        return kinds.LongTasksTogether(len(long_tasks), tuple(holders), _idleness(facts, spared))
    idlest = min(others, key=facts.busy_per_slot.__getitem__)
    if activity.idle_share(facts, [idlest]) < MIN_IDLE_SHARE:
        return None
    work = facts.workload_seconds(facts.busy_seconds[busiest])
    return kinds.UnevenWork(busiest, work, _idleness(facts, [idlest]))


def _idleness(facts: RunFacts, workers: Sequence[str]) -> kinds.Idleness:
    return kinds.Idleness(
        tuple(workers), activity.idle_share(facts, workers), facts.conditions.any_pool(workers)
    )


def _slow_workers(better: Result, worse: Result, workers: Sequence[str]) -> Finding | None:
    count = activity.tasks_finished_by(worse.facts, workers)
    fewer = activity.tasks_finished_by(better.facts, workers)
    if count <= fewer:
        return None
    return kinds.SlowWorkers(tuple(workers), count, better.name, fewer)


# --- the times of individual tasks -----------------------------------------------------------


def _later_tasks(measure: Measure, better: Result, worse: Result, enough: float) -> Finding | None:
    """Return what held up the tasks that the measure depends on."""
    slower = activity.slower_workers(worse.facts)
    is_slowness = slower and _saving(measure, better, worse, slower) > enough
    if is_slowness and (cause := _of_tasks(measure, better, worse, _slow_worker)):
        return cause
    # A smaller team needs no explanation.
    if worse.slots < better.slots:
        return None
    return _of_tasks(measure, better, worse, _long_wait)


class _Setback(NamedTuple):
    """A task of the worse run that lost ``seconds`` against the task with ``rival_id`` in the better run."""

    measure: Measure
    better: Result
    worse: Result
    task_id: str
    rival_id: str
    seconds: float

    @property
    def enough(self) -> float:
        return MAJORITY * self.seconds


def _of_tasks(
    measure: Measure, better: Result, worse: Result, cause_of: Callable[[_Setback], Finding | None]
) -> Finding | None:
    """Return the cause for the task that sets the measure.

    For an average, the tasks with one kind of cause must have lost enough time together, and the worst is the example.
    """
    gap = measure.value(worse) - measure.value(better)
    if not _is_average(measure):
        return cause_of(
            _Setback(measure, better, worse, _task_at(measure, worse), _task_at(measure, better), gap)
        )
    late = worse.facts.times.took
    early = better.facts.times.took
    task_ids = late.keys() & measure.group.task_ids(worse) if measure.group else late.keys()
    setbacks = [
        _Setback(measure, better, worse, task_id, rival_id, late[task_id] - early[rival_id])
        for task_id, rival_id in _counterparts(better, worse).items()
        if task_id in task_ids and late[task_id] > early.get(rival_id, inf)
    ]
    examples: dict[type[Finding], Finding] = {}
    seconds: defaultdict[type[Finding], float] = defaultdict(float)
    for setback in sorted(setbacks, key=lambda setback: -setback.seconds):
        if finding := cause_of(setback):
            kind = type(finding)
            examples.setdefault(kind, finding)
            seconds[kind] += setback.seconds
            if seconds[kind] > MAJORITY * gap * len(task_ids):
                return examples[kind]
    return None


def _late_retry(setback: _Setback) -> Finding | None:
    facts = setback.worse.facts
    pauses = _retry_pauses(facts, setback.task_id)
    if sum(pauses) - sum(_retry_pauses(setback.better.facts, setback.rival_id)) <= setback.enough:
        return None
    return kinds.LateRetry(
        facts.ledger.label(setback.task_id), len(pauses), facts.workload_seconds(sum(pauses))
    )


def _retry_pauses(facts: RunFacts, task_id: str) -> list[float]:
    """Return the seconds from each of a task's failed attempts until its next one."""
    attempts = [attempt for attempt in facts.attempts if attempt.task_id == task_id]
    return [later.started - earlier.ended for earlier, later in pairwise(attempts) if earlier.how == "failed"]


def _slow_worker(setback: _Setback) -> Finding | None:
    """Return the cause if the task lost its time at a slower worker, rather than in the queue or in a pause."""
    facts = setback.worse.facts
    slower = activity.slower_workers(facts)
    wait = activity.task_wait(facts, setback.task_id)
    was_at_worker = wait.was_prefetched or wait.seconds <= setback.enough
    if wait.attempt.worker not in slower or not was_at_worker or wait.was_paused:
        return None
    return _slow_workers(setback.better, setback.worse, slower)


def _long_wait(setback: _Setback) -> Finding | None:
    facts = setback.worse.facts
    wait = activity.task_wait(facts, setback.task_id)
    return _stale_loads(facts, wait, setback.enough) or _wait(
        facts, wait, setback.measure.group, setback.enough
    )


def _stale_loads(facts: RunFacts, wait: TaskWait, enough: float) -> Finding | None:
    """Return the cause if the task waited behind a streak of tasks that the producer had routed by old loads."""
    settings = facts.conditions.strategy
    if not facts.conditions.chooses_queues or not (settings.get("loads") == "api" or settings.get("refresh")):
        return None
    task_ids = [task.id for task in facts.tasks]
    streaks = (
        list(ids) for _, ids in groupby(task_ids, key=lambda task_id: facts.first_attempts[task_id].worker)
    )
    streak = next(streak for streak in streaks if wait.attempt.task_id in streak)
    work = sum(wait.work.get(task_id, 0.0) for task_id in streak)
    if len(streak) < MIN_STREAK or work / facts.conditions.slots_of(wait.attempt.worker) <= enough:
        return None
    return kinds.StaleLoads(len(streak))


def _counterparts(better: Result, worse: Result) -> dict[str, str]:
    """Return the ID that each task of the worse run has in the better one."""
    return {task.id: other.id for task, other in zip(worse.facts.tasks, better.facts.tasks, strict=False)}


def _saving(measure: Measure, better: Result, worse: Result, workers: Sequence[str]) -> float:
    """Return how much the measure would improve if these workers' tasks had been as quick as in the better run."""
    times = worse.facts.times
    started = dict(times.started)
    finished = dict(times.finished)
    for task_id, other_id in _counterparts(better, worse).items():
        if worse.facts.first_attempts[task_id].worker in workers:
            started[task_id] = times.ready[task_id] + better.facts.times.waited[other_id]
            finished[task_id] = times.ready[task_id] + better.facts.times.took[other_id]
    improved = TaskTimes(times.ready, started, finished, times.total, times.burst_tasks)
    return measure.value(worse) - measure.of_times(worse, improved)


def _is_average(measure: Measure) -> bool:
    return measure.heading == task_measure("mean", "finish", measure.group).heading


def _task_at(measure: Measure, result: Result) -> str:
    """Return the ID of the first task whose time is at least the measure's value."""
    times = result.facts.times
    if measure.quantity == "total":
        return max(times.finished, key=times.finished.__getitem__)
    seconds = times.waited if measure.quantity == "wait" else times.took
    candidates = [
        task_id for task_id in seconds if not measure.group or task_id in measure.group.task_ids(result)
    ]
    limit = measure.value(result)
    return min((task_id for task_id in candidates if seconds[task_id] >= limit), key=seconds.__getitem__)


def _wait(facts: RunFacts, wait: TaskWait, group: Group | None, enough: float) -> Finding | None:
    """Return why one task waited."""
    worker = wait.attempt.worker
    if wait.was_paused:
        if wait.paused_seconds <= enough:
            return None
        return kinds.PausedWorker(
            _summary(facts, wait, group), worker, facts.workload_seconds(wait.paused_seconds)
        )
    if worker in wait.idle_workers:
        return _late_delivery(facts, wait, group, enough)
    if wait.idle_workers:
        return _idle_elsewhere(facts, wait, group, enough)
    return _other_tasks(facts, wait, group, enough)


def _summary(facts: RunFacts, wait: TaskWait, group: Group | None) -> kinds.Wait:
    task = next(task for task in facts.tasks if task.id == wait.attempt.task_id)
    seconds = facts.workload_seconds(wait.seconds)
    if group is None:
        return kinds.Wait(task.label, seconds)
    if group.label_of is not key_of:
        return kinds.Wait(task.label, seconds, task_class=group.label_of(task))
    return kinds.Wait(task.label, seconds, customer=group.label_of(task))


def _idle_elsewhere(facts: RunFacts, wait: TaskWait, group: Group | None, enough: float) -> Finding | None:
    """Return the cause if a worker other than the task's own had room for over ``enough`` seconds of its wait."""
    worker = wait.attempt.worker
    others = [name for name, seconds in wait.idle_seconds.items() if name != worker and seconds > enough]
    if not others:
        return None
    idlest = max(others, key=wait.idle_seconds.__getitem__)
    return kinds.IdleElsewhere(
        wait=_summary(facts, wait, group),
        worker=worker,
        was_prefetched=wait.was_prefetched,
        idle_worker=idlest,
        idle_seconds=facts.workload_seconds(wait.idle_seconds[idlest]),
        has_pool=facts.conditions.any_pool([idlest]),
    )


def _late_delivery(facts: RunFacts, wait: TaskWait, group: Group | None, enough: float) -> Finding | None:
    """Return why a task waited although its own worker had room for most of that time."""
    worker = wait.attempt.worker
    if wait.idle_seconds[worker] <= enough:
        return None
    interval = facts.conditions.poll_intervals.get(worker, 0.0)
    if interval > enough:
        return kinds.LatePoll(_summary(facts, wait, group), worker, facts.workload_seconds(interval))
    slots = facts.conditions.slots_of(worker)
    used = activity.slots_used(facts, worker)
    if used < slots and wait.work:
        return kinds.UnusedSlots(worker, used, slots)
    return None


def _other_tasks(facts: RunFacts, wait: TaskWait, group: Group | None, enough: float) -> Finding | None:
    """Return which tasks kept the workers busy while this one waited."""
    slots = max(1, sum(map(facts.conditions.slots_of, wait.busy_workers)))
    if group is not None:
        outsiders = [
            task for task in facts.tasks if task.id in wait.work and group.label_of(task) not in group.labels
        ]
        if sum(wait.work[task.id] for task in outsiders) / slots > max(enough, MAJORITY * wait.seconds):
            labels = tuple(dict.fromkeys(map(group.label_of, outsiders)))
            are_classes = group.label_of is not key_of
            return kinds.BehindOtherGroups(_summary(facts, wait, group), len(outsiders), labels, are_classes)
    positions = {task.id: position for position, task in enumerate(facts.tasks)}
    later = [
        task_id for task_id in wait.started_first if positions[task_id] > positions[wait.attempt.task_id]
    ]
    if sum(wait.work.get(task_id, 0.0) for task_id in later) / slots <= enough:
        return None
    holder = wait.attempt.worker if wait.was_prefetched else ""
    return kinds.BehindLaterTasks(_summary(facts, wait, group), len(later), holder)
