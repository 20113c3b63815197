"""Say in one sentence why a strategy was slower than another, if the record shows it.

A cause counts only if it accounts for more than half of the difference. That many seconds are called ``enough``.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Sequence
from itertools import accumulate
from statistics import fmean, median

from labkit.base.words import called, plural, some
from labkit.results import routing_causes
from labkit.results import worker_activity as activity
from labkit.results.facts import RunFacts
from labkit.results.focus import Group, class_of
from labkit.results.measures import FINISH_MEAN, NOISE_SECONDS, Measure
from labkit.results.phrases import one_line, quoted, worker_names
from labkit.results.strategy_result import Result
from labkit.results.task_measures import TaskTimes
from labkit.results.worker_activity import MAJORITY, TaskWait
from labkit.tasks import Task

MIN_IDLE_SHARE = 0.1  # of the total time; workers with less idle time are as good as fully used
# The tasks that stand for an average, as shares of the time that tasks lost
SAMPLES = (0.5, 0.3, 0.7, 0.1, 0.9)
MIN_FETCHES = 3  # that show how long a worker usually waits for a delivery


def of_difference(measure: Measure, better: Result, worse: Result) -> str:
    """Return why ``worse`` lost on this measure, without a period, or "" if no single cause stands out."""
    if not all(result.facts.waits_are_known and result.facts.attempts for result in (better, worse)):
        return ""
    # These causes assume a fixed team. ``scaling_causes`` has the others.
    if better.facts.scaling or worse.facts.scaling:
        return ""
    if cause := routing_causes.of_difference(measure, better, worse):
        return cause
    enough = MAJORITY * (measure.value(worse) - measure.value(better))
    if measure.quantity == "total":
        cause = _longer_run(better, worse, enough)
    else:
        cause = _later_tasks(measure, better, worse, enough)
    if cause:
        return f"With {quoted(worse.name)}, {cause}"
    return _smaller_team(measure, better, worse, enough) if worse.slots < better.slots else ""


def _smaller_team(measure: Measure, better: Result, worse: Result, enough: float) -> str:
    """Return the cause if the missing workers could have taken over enough work, or if tasks waited for a worker."""
    if measure.quantity == "total":
        seconds = sum(worse.facts.busy_seconds.values()) * (1 / worse.slots - 1 / better.slots)
    else:
        wait = activity.task_wait(worse.facts, _representatives(measure, better, worse)[0])
        seconds = sum(wait.work.values()) / worse.slots if not wait.idle_workers else 0.0
    if seconds <= enough:
        return ""
    team = plural(worse.slots, "worker")
    if any(result.slots > result.workers for result in (better, worse)):
        team = plural(worse.slots, "slot")
        if worse.workers > 1:
            team += " in total"
    return f"{quoted(worse.name)} had only {team}, while {quoted(better.name)} had {better.slots:,}"


def of_tie(results: Sequence[Result]) -> str:
    """Return why no strategy could do better than the others, or "" if the record doesn't show that."""
    if any(result.facts.scaling for result in results):
        return ""
    joined = [newcomer for result in results for newcomer in activity.newcomers(result.facts)[:1]]
    if len(joined) == len(results):
        low = min(newcomer.finished for newcomer in joined)
        high = max(newcomer.finished for newcomer in joined)
        return f"The new worker finished {'' if low == high else f'{low:,} to '}{plural(high, 'task')} in each run"
    if not all(result.facts.waits_are_known and result.facts.busy_shares for result in results):
        return ""
    if all(result.longest_wait * result.facts.conditions.speed_up <= NOISE_SECONDS for result in results):
        return "A worker was free for every task, so there was no waiting for a strategy to reduce"
    if all(activity.idle_share(result.facts, result.facts.workers) < MIN_IDLE_SHARE for result in results):
        return "The workers were almost always busy in each run, so there was little idle time for a strategy to use"
    return ""


# --- the total time --------------------------------------------------------------------------


def _longer_run(better: Result, worse: Result, enough: float) -> str:
    """Return the cause of the extra time, as seen from the worker that finished last. Faults are checked first."""
    facts = worse.facts
    last = activity.last_attempt(facts)
    if cause := _reconnecting(facts, enough) or _joining(better, worse, enough):
        return cause
    rival = activity.last_attempt(better.facts).worker
    # Waiting just as long for each of more tasks isn't a matter of slow deliveries.
    more_tasks = facts.deliveries_per_worker[last.worker] / better.facts.deliveries_per_worker[rival]
    better_fetching = activity.fetching_per_slot(better.facts, rival) * max(1.0, more_tasks)
    if activity.fetching_per_slot(facts, last.worker) - better_fetching > enough:
        fetches = activity.fetch_times(facts, last.worker)
        how = (
            "polling for"
            if last.worker in facts.conditions.poll_intervals
            else "waiting for RabbitMQ to deliver"
        )
        return f"{worker_names([last.worker])} spent an average of {facts.time_text(fmean(fetches))} {how} each task"
    if cause := _slow_deliveries(better, worse, enough):
        return cause
    if worse.slots < better.slots:
        return ""
    # The wait for a first attempt says nothing about why a later attempt ended so late.
    wait = activity.task_wait(facts, last.task_id) if facts.first_attempts[last.task_id] is last else None
    if wait and facts.conditions.any_pool([last.worker]) and (cause := _unused_slots(facts, wait, enough)):
        return cause
    if facts.busy_per_slot[last.worker] - max(better.facts.busy_per_slot.values()) > enough:
        return _uneven_work(better, worse, last.worker, enough)
    return _wait(facts, wait, None, enough) if wait else ""


def _reconnecting(facts: RunFacts, enough: float) -> str:
    """Return the cause if the worker that finished last got too much of a shared backlog when it reconnected."""
    worker = activity.last_attempt(facts).worker
    if worker not in facts.reconnected:
        return ""
    queues = {tuple(subscription.queues) for subscription in facts.ledger.routing.subscriptions.values()}
    back = facts.connections[worker].connected[-1][0]
    if len(queues) > 1 or all(
        attempt.worker == worker for attempt in facts.attempts if attempt.started < back
    ):
        return ""
    remaining = [attempt for attempt in facts.attempts if attempt.ended > back]
    others = [attempt for attempt in remaining if attempt.worker != worker]
    batch = [
        attempt
        for attempt in remaining
        if attempt.worker == worker and attempt.delivered <= back + activity.DELIVERY_LAG
    ]
    if (
        len(batch) < 2
        or activity.excess_work(facts, worker, batch + others, activity.final_team(facts)) <= enough
    ):
        return ""
    if len(batch) == len(remaining):
        return f"{worker_names([worker])} was the first to resubscribe, and got all {len(batch):,} remaining tasks"
    share = f"{len(batch):,} of the {len(remaining):,} remaining tasks"
    return f"{worker_names([worker])} got {share} as soon as it reconnected"


def _slow_deliveries(better: Result, worse: Result, enough: float) -> str:
    """Return the cause if some workers of a shared queue waited for every delivery."""

    def usual_fetches(facts: RunFacts) -> dict[str, list[float]]:
        # The median leaves out a single long wait, such as that of a standby worker.
        times = {name: activity.fetch_times(facts, name) for name in facts.workers}
        return {name: [median(own)] * len(own) for name, own in times.items() if len(own) >= MIN_FETCHES}

    facts = worse.facts
    if len(worse.run.about.get("queue_arguments", ())) != 1 or facts.conditions.poll_intervals:
        return ""
    fetches = usual_fetches(facts)
    longest = max((own[0] for own in fetches.values()), default=0.0)
    slow = {name: own for name, own in fetches.items() if own[0] > MAJORITY * longest}
    extra = sum(map(sum, slow.values())) - sum(map(sum, usual_fetches(better.facts).values()))
    if extra / worse.slots <= enough:
        return ""
    usual = facts.time_text(median(own[0] for own in slow.values()))
    return f"{worker_names(facts.conditions.in_order(slow))} typically waited {usual} for RabbitMQ to deliver each task"


def _joining(better: Result, worse: Result, enough: float) -> str:
    """Return the cause if a new worker got less to do because the backlog had already been delivered."""
    for helpful, idle in zip(activity.newcomers(better.facts), activity.newcomers(worse.facts), strict=False):
        work = better.facts.busy_seconds[helpful.name] - worse.facts.busy_seconds[idle.name]
        others = [name for name in activity.final_team(worse.facts) if name != idle.name]
        saving = work / max(1, sum(map(worse.facts.conditions.slots_of, others)))
        if idle.finished < helpful.finished and idle.queued < helpful.queued and saving > enough:
            left = f"only {plural(idle.queued, 'task was', 'tasks were')}" if idle.queued else "no tasks were"
            return (
                f"{left} left in the queue when {worker_names([idle.name])} joined, so it finished"
                f" {f'{idle.finished:,}' if idle.finished else 'none'}; with {quoted(better.name)}, it finished"
                f" {helpful.finished:,}"
            )
    return ""


def _unused_slots(facts: RunFacts, wait: TaskWait, enough: float) -> str:
    """Return the cause if a task sat in a pool's buffer while another worker had room for over ``enough`` seconds."""
    holder = wait.attempt.worker
    others = {
        name: seconds for name, seconds in wait.idle_seconds.items() if name != holder and seconds > enough
    }
    if not others or not wait.was_prefetched or wait.was_paused:
        return ""
    if wait.idle_workers:
        return _wait(facts, wait, None, enough)
    idlest = max(others, key=others.__getitem__)
    state = "had free slots" if facts.conditions.any_pool([idlest]) else "was idle"
    task = next(task for task in facts.tasks if task.id == wait.attempt.task_id)
    return (
        f"task {one_line(task.label)} waited {facts.time_text(wait.seconds)} in the prefetch buffer of"
        f" {worker_names([holder])}, while {worker_names([idlest])} {state} for {facts.time_text(others[idlest])}"
        " of that time"
    )


def _uneven_work(better: Result, worse: Result, busiest: str, enough: float) -> str:
    facts = worse.facts
    count = activity.tasks_finished_by(facts, [busiest])
    extra_share = 1 - activity.tasks_finished_by(better.facts, [busiest]) / max(1, count)
    if busiest in activity.slower_workers(facts) and extra_share * facts.busy_per_slot[busiest] > enough:
        return _slow_workers(better, worse, [busiest])
    others = [name for name in activity.undisturbed_workers(facts) if name != busiest]
    if not others:
        return ""
    if activity.workers_of(facts, facts.first_attempts) == [busiest]:
        return f"{worker_names([busiest])} processed every task, while {worker_names(others)} got none"
    long_tasks = activity.long_tasks(facts)
    holders = activity.workers_of(facts, long_tasks)
    spared = [name for name in others if name not in holders]
    long_attempts = [attempt for attempt in facts.attempts if attempt.task_id in long_tasks]
    excess = activity.excess_work(facts, busiest, long_attempts, {busiest, *others, *holders})
    was_dispatch = not any(attempt.redelivered for attempt in long_attempts)
    if spared and was_dispatch and excess > enough and len(long_tasks) > len(holders):
        return (
            f"the {len(long_tasks):,} longest tasks all went to {worker_names(holders)}, so {_were(facts, spared)} idle"
            f" {activity.idle_share(facts, spared):.0%} of the time"
        )
    idlest = min(others, key=facts.busy_per_slot.__getitem__)
    if activity.idle_share(facts, [idlest]) < MIN_IDLE_SHARE:
        return ""
    work = f"{facts.time_text(facts.busy_seconds[busiest])} of work"
    redelivered = sum(
        facts.working_time(attempt)
        for attempt in facts.attempts
        if attempt.worker == busiest and attempt.redelivered
    )
    if redelivered / facts.conditions.slots_of(busiest) > enough:
        work += f", including {facts.time_text(redelivered)} of redelivered tasks"
    return (
        f"{worker_names([busiest])} got {work}, while"
        f" {_were(facts, [idlest])} idle {activity.idle_share(facts, [idlest]):.0%} of the time"
    )


def _slow_workers(better: Result, worse: Result, workers: Sequence[str]) -> str:
    count = activity.tasks_finished_by(worse.facts, workers)
    fewer = activity.tasks_finished_by(better.facts, workers)
    if count <= fewer:
        return ""
    return (
        f"{worker_names(workers)} got {plural(count, 'task')} despite being slower;"
        f" {quoted(better.name)} gave {'it' if len(workers) == 1 else 'them'} {f'{fewer:,}' if fewer else 'none'}"
    )


# --- the times of individual tasks -----------------------------------------------------------


def _later_tasks(measure: Measure, better: Result, worse: Result, enough: float) -> str:
    """Return what held up the tasks that are representative of the measure."""
    facts = worse.facts
    waits = [activity.task_wait(facts, task_id) for task_id in _representatives(measure, better, worse)]
    slower = activity.slower_workers(facts)
    is_slowness = any(
        wait.attempt.worker in slower
        and (wait.was_prefetched or wait.seconds <= enough)
        and not wait.was_paused
        for wait in waits
    )
    if (
        is_slowness
        and _saving(measure, better, worse, slower) > enough
        and (cause := _slow_workers(better, worse, slower))
    ):
        return cause
    if worse.slots < better.slots:
        return ""
    # Most of the tasks that stand for an average must have waited for the same reason as the example.
    causes = [
        _wait(facts, wait, measure.group, enough)
        for wait in waits
        if bool(wait.idle_workers) == bool(waits[0].idle_workers) and wait.was_paused == waits[0].was_paused
    ]
    return causes[0] if sum(map(bool, causes)) > MAJORITY * len(waits) else ""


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


def _representatives(measure: Measure, better: Result, worse: Result) -> list[str]:
    """Return the IDs of the tasks that stand for a measure: one for a percentile, and several for an average."""
    if measure.heading != FINISH_MEAN.heading:
        return [_task_at(measure, worse)]
    lost = {
        task_id: max(0.0, worse.facts.times.took[task_id] - better.facts.times.took[other_id])
        for task_id, other_id in _counterparts(better, worse).items()
    }
    task_ids = sorted(lost, key=lost.__getitem__)
    totals = list(accumulate(map(lost.__getitem__, task_ids)))
    return [task_ids[bisect_left(totals, share * totals[-1])] for share in SAMPLES]


def _task_at(measure: Measure, result: Result) -> str:
    """Return the ID of the first task whose time is at least the measure's value."""
    times = result.facts.times
    if measure.quantity == "burst":
        bursts = zip(times.bursts, times.burst_tasks, strict=True)
        _, task_ids = min(burst for burst in bursts if burst[0] >= measure.value(result))
        return max(task_ids, key=times.finished.__getitem__)
    seconds = times.waited if measure.quantity == "wait" else times.took
    candidates = [
        task_id for task_id in seconds if not measure.group or task_id in measure.group.task_ids(result)
    ]
    limit = measure.value(result)
    return min((task_id for task_id in candidates if seconds[task_id] >= limit), key=seconds.__getitem__)


def _wait(facts: RunFacts, wait: TaskWait, group: Group | None, enough: float) -> str:
    reason = (
        _idle_workers(facts, wait, enough)
        if wait.idle_workers or wait.was_paused
        else _other_tasks(facts, wait, group, enough)
    )
    if not reason:
        return ""
    task = next(task for task in facts.tasks if task.id == wait.attempt.task_id)
    name = f"task {one_line(task.label)}"
    if group is not None and group.label_of(task):
        is_class = group.label_of is class_of
        name = (
            f"{name}, one of the {_described(group, [task], 'tasks')},"
            if is_class
            else _described(group, [task], name)
        )
    return f"{name} waited {facts.time_text(wait.seconds)} {reason}"


def _idle_workers(facts: RunFacts, wait: TaskWait, enough: float) -> str:
    """Return why a task waited although some worker wasn't processing anything, or had a free slot."""
    name = wait.attempt.worker
    worker = worker_names([name])
    if wait.was_paused:
        paused = facts.time_text(wait.paused_seconds)
        part = "" if paused == facts.time_text(wait.seconds) else f" for {paused} of that time"
        return f"for {worker}, which was paused{part}" if wait.paused_seconds > enough else ""
    if max(wait.idle_seconds.values()) <= enough:
        return ""
    if name not in wait.idle_workers:
        where = f"in the prefetch buffer of {worker}" if wait.was_prefetched else f"in the queue for {worker}"
        if facts.conditions.any_pool(wait.idle_workers):
            return f"{where}, while {worker_names(wait.idle_workers)} had free slots most of that time"
        return f"{where}, while {_were(facts, wait.idle_workers)} mostly idle"
    slots = facts.conditions.slots_of(name)
    free = f"although {worker} had a free slot" if slots > 1 else f"although {worker} was free"
    if interval := facts.conditions.poll_intervals.get(name):
        return f"{free}, because it polled only every {facts.time_text(interval)}"
    if slots > 1 and (used := activity.slots_used(facts, name)) < slots and wait.work:
        return f"while {worker} never used more than {used:,} of its {slots:,} slots"
    return f"{free}, because of the network's latency" if facts.conditions.latency else ""


def _other_tasks(facts: RunFacts, wait: TaskWait, group: Group | None, enough: float) -> str:
    """Return which tasks kept the workers busy while this one waited."""
    slots = max(1, sum(map(facts.conditions.slots_of, wait.busy_workers)))
    if group is not None:
        outsiders = [
            task for task in facts.tasks if task.id in wait.work and group.label_of(task) not in group.labels
        ]
        if sum(wait.work[task.id] for task in outsiders) / slots > max(enough, MAJORITY * wait.seconds):
            tasks = _described(group, outsiders, "task" if len(outsiders) == 1 else "tasks")
            return f"while the workers were mostly busy with {len(outsiders):,} {tasks}"
    positions = {task.id: position for position, task in enumerate(facts.tasks)}
    later = [
        task_id for task_id in wait.started_first if positions[task_id] > positions[wait.attempt.task_id]
    ]
    if sum(wait.work.get(task_id, 0.0) for task_id in later) / slots <= enough:
        return ""
    where = (
        f"in the prefetch buffer of {worker_names([wait.attempt.worker])}, " if wait.was_prefetched else ""
    )
    return f"{where}while {plural(len(later), 'task')} that had been published after it went first"


def _described(group: Group, tasks: Sequence[Task], noun: str) -> str:
    """Return the noun with the classes or the customers of these tasks: "long tasks", "tasks from Megastore"."""
    labels = [called(one_line(label)) for label in dict.fromkeys(map(group.label_of, tasks))]
    if group.label_of is class_of:
        return f"{labels[0] or 'unlabeled'} {noun}" if len(labels) == 1 else f"{noun} of other classes"
    return f"{noun} from {some([label or 'no customer' for label in labels], 3)}"


def _were(facts: RunFacts, workers: Sequence[str]) -> str:
    if facts.conditions.any_pool(workers):
        return f"the slots of {worker_names(workers)} were"
    return f"{worker_names(workers)} {'was' if len(workers) == 1 else 'were'}"
