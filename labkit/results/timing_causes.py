"""Say in one sentence why a strategy was slower than another, if the record shows it."""

from __future__ import annotations

from collections.abc import Sequence
from statistics import fmean

from labkit.results import worker_activity as activity
from labkit.results.facts import RunFacts
from labkit.results.focus import Group, class_of
from labkit.results.measures import NOISE_SECONDS, Measure
from labkit.results.phrases import one_line, quoted, worker_names
from labkit.results.strategy_result import Result
from labkit.results.worker_activity import MAJORITY, TaskWait
from labkit.tasks import Task
from labkit.words import called, plural, some

MIN_IDLE_SHARE = 0.1  # of the total time; workers with less idle time are as good as fully used


def of_difference(measure: Measure, better: Result, worse: Result) -> str:
    """Return why ``worse`` lost on this measure, without a period, or "" if no single cause stands out."""
    if not all(result.facts.waits_are_known and result.facts.attempts for result in (better, worse)):
        return ""
    if cause := _joining(better, worse):
        return cause
    is_total = measure.quantity == "total"
    if cause := _longer_run(better, worse) if is_total else _later_task(measure, better, worse):
        return f"With {quoted(worse.name)}, {cause}"
    if worse.slots < better.slots:
        return _smaller_team(better, worse)
    return ""


def _smaller_team(better: Result, worse: Result) -> str:
    team = plural(worse.slots, "worker")
    if any(result.slots > result.workers for result in (better, worse)):
        team = plural(worse.slots, "slot")
        if worse.workers > 1:
            team += " in total"
    return f"{quoted(worse.name)} had only {team}, while {quoted(better.name)} had {better.slots:,}"


def of_tie(results: Sequence[Result]) -> str:
    """Return why no strategy could do better than the others, or "" if the record doesn't show that."""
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


def _joining(better: Result, worse: Result) -> str:
    """Return the cause if a new worker got less to do because the backlog had already been delivered."""
    for helpful, idle in zip(activity.newcomers(better.facts), activity.newcomers(worse.facts), strict=False):
        if idle.finished < helpful.finished and idle.queued < helpful.queued:
            left = f"only {plural(idle.queued, 'task was', 'tasks were')}" if idle.queued else "no tasks were"
            return (
                f"With {quoted(worse.name)}, {left} left in the queue when {worker_names([idle.name])} joined, so it"
                f" finished {f'{idle.finished:,}' if idle.finished else 'none'}; with {quoted(better.name)}, it"
                f" finished {helpful.finished:,}"
            )
    return ""


# --- the total time --------------------------------------------------------------------------


def _longer_run(better: Result, worse: Result) -> str:
    """Return the cause that accounts for most of the extra time, as seen from the worker that finished last."""
    facts = worse.facts
    last = activity.last_attempt(facts)
    enough = MAJORITY * (worse.makespan - better.makespan)
    better_fetching = activity.fetching_per_slot(better.facts, activity.last_attempt(better.facts).worker)
    if activity.fetching_per_slot(facts, last.worker) - better_fetching > enough:
        fetches = activity.fetch_times(facts, last.worker)
        how = (
            "polling for"
            if last.worker in facts.conditions.poll_intervals
            else "waiting for RabbitMQ to deliver"
        )
        return f"{worker_names([last.worker])} spent an average of {facts.time_text(fmean(fetches))} {how} each task"
    if worse.slots < better.slots:
        return ""
    if facts.conditions.any_pool([last.worker]) and (cause := _unused_slots(facts, last.task_id, enough)):
        return cause
    if facts.busy_per_slot[last.worker] - max(better.facts.busy_per_slot.values()) > enough:
        return _uneven_work(better, worse, last.worker)
    return _wait(facts, activity.task_wait(facts, last.task_id), None)


def _unused_slots(facts: RunFacts, task_id: str, enough: float) -> str:
    """Return the cause if a task sat in a pool's buffer while another worker had room for over ``enough`` seconds."""
    wait = activity.task_wait(facts, task_id)
    holder = wait.attempt.worker
    others = {
        name: seconds for name, seconds in wait.idle_seconds.items() if name != holder and seconds > enough
    }
    if not others or not wait.was_prefetched or wait.was_paused:
        return ""
    if wait.idle_workers:
        return _wait(facts, wait, None)
    idlest = max(others, key=others.__getitem__)
    state = "had free slots" if facts.conditions.any_pool([idlest]) else "was idle"
    task = next(task for task in facts.tasks if task.id == task_id)
    return (
        f"task {one_line(task.label)} waited {facts.time_text(wait.seconds)} in the prefetch buffer of"
        f" {worker_names([holder])}, while {worker_names([idlest])} {state} for {facts.time_text(others[idlest])}"
        " of that time"
    )


def _uneven_work(better: Result, worse: Result, busiest: str) -> str:
    facts = worse.facts
    if busiest in activity.slower_workers(facts) and (cause := _slow_workers(better, worse, [busiest])):
        return cause
    others = [name for name in activity.undisturbed_workers(facts) if name != busiest]
    if not others:
        return ""
    if activity.workers_of(facts, facts.first_attempts) == [busiest]:
        return f"{worker_names([busiest])} processed every task, while {worker_names(others)} got none"
    long_tasks = activity.long_tasks(facts)
    holders = activity.workers_of(facts, long_tasks)
    spared = [name for name in others if name not in holders]
    if spared and busiest in holders and len(long_tasks) > len(holders):
        return (
            f"the {len(long_tasks):,} longest tasks all went to {worker_names(holders)}, so {_were(facts, spared)} idle"
            f" {activity.idle_share(facts, spared):.0%} of the time"
        )
    idlest = min(others, key=facts.busy_per_slot.__getitem__)
    if activity.idle_share(facts, [idlest]) < MIN_IDLE_SHARE:
        return ""
    return (
        f"{worker_names([busiest])} got {facts.time_text(facts.busy_seconds[busiest])} of work, while"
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


def _later_task(measure: Measure, better: Result, worse: Result) -> str:
    """Return what held up a task that is representative of the measure."""
    facts = worse.facts
    task_id = _representative(measure, worse)
    attempt = facts.first_attempts[task_id]
    slower = activity.slower_workers(facts)
    wait = activity.task_wait(facts, task_id)
    extra_time = measure.value(worse) - measure.value(better)
    mostly_waited = measure.quantity == "wait" or wait.seconds > MAJORITY * extra_time
    if attempt.worker in slower and (wait.was_prefetched or not mostly_waited):
        cause = _slow_workers(better, worse, slower)
        if cause:
            return cause
    if not mostly_waited or worse.slots < better.slots:
        return ""
    return _wait(facts, wait, measure.group)


def _representative(measure: Measure, result: Result) -> str:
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
    # An average of equal times can exceed them by a rounding error.
    limit = min(measure.value(result), max(map(seconds.__getitem__, candidates)))
    return min((task_id for task_id in candidates if seconds[task_id] >= limit), key=seconds.__getitem__)


def _wait(facts: RunFacts, wait: TaskWait, group: Group | None) -> str:
    reason = (
        _idle_workers(facts, wait)
        if wait.idle_workers or wait.was_paused
        else _other_tasks(facts, wait, group)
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


def _idle_workers(facts: RunFacts, wait: TaskWait) -> str:
    """Return why a task waited although some worker wasn't processing anything, or had a free slot."""
    name = wait.attempt.worker
    worker = worker_names([name])
    if wait.was_paused:
        return f"for {worker}, which was paused"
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


def _other_tasks(facts: RunFacts, wait: TaskWait, group: Group | None) -> str:
    """Return which tasks kept the workers busy while this one waited."""
    if group is not None:
        outsiders = [
            task for task in facts.tasks if task.id in wait.work and group.label_of(task) not in group.labels
        ]
        if sum(wait.work[task.id] for task in outsiders) > MAJORITY * sum(wait.work.values()):
            tasks = _described(group, outsiders, "task" if len(outsiders) == 1 else "tasks")
            return f"while the workers were mostly busy with {len(outsiders):,} {tasks}"
    positions = {task.id: position for position, task in enumerate(facts.tasks)}
    later = sum(positions[task_id] > positions[wait.attempt.task_id] for task_id in wait.started_first)
    return f"while {plural(later, 'task')} that had been published after it went first" if later else ""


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
