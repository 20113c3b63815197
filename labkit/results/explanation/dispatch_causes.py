"""Say why each worker received the tasks that it did, and why some workers were idle."""

from __future__ import annotations

from collections.abc import Iterator

from labkit.base.words import listed, plural
from labkit.results.explanation.disturbances import disturbances_of
from labkit.results.explanation.sharing import Sharing
from labkit.results.explanation.wording import MAX_NAMED, all_of, name, names, pronouns
from labkit.results.facts import RunFacts
from labkit.results.run_history import history_of

# In a shorter run, the time that workers spend idle is mostly the broker's and the computer's overhead.
MIN_BUSY_SECONDS = 0.1
LOWER_SPEED = "at a lower speed"


def dispatch(facts: RunFacts) -> Iterator[str]:
    """Yield at least one sentence about how the tasks were shared."""
    sharing = facts.once(Sharing)
    if not sharing.order:
        yield "None of the lab's workers received anything"
    elif len(sharing.workers) == 1:
        yield _only_worker(facts, sharing)
    elif sharing.first_took_backlog:
        yield _backlog_to_first(facts, sharing)
        yield _latecomers(sharing) if sharing.too_late else _shares(facts, sharing)
    elif sharing.took_turns:
        yield f"{_turns(sharing)}; {_shares(facts, sharing, 'each worker')}"
    elif limit := sharing.shared_limit:
        room = (
            "had no unacknowledged messages"
            if limit == 1
            else f"had fewer than {limit:,} unacknowledged messages"
        )
        yield (
            f"With `prefetch_count={limit}`, tasks waited in the queue until a worker {room};"
            f" {_shares(facts, sharing, 'each worker')}"
        )
        if sharing.latecomers:
            yield _latecomers(sharing)
    else:
        yield _shares(facts, sharing)
        yield from _mixed_limits(sharing)
        if sharing.latecomers and sharing.has_one_queue:
            yield _latecomers(sharing)


def _backlog(facts: RunFacts, sharing: Sharing) -> str:
    count = len(sharing.backlog)
    tasks = plural(count, "task")
    if count == facts.counts.total:
        tasks = all_of(count)
    return f"{tasks} {'was' if count == 1 else 'were'}"


def _only_worker(facts: RunFacts, sharing: Sharing) -> str:
    (worker,) = sharing.workers
    own = pronouns(worker)
    if sharing.backlog:
        them = "it" if len(sharing.backlog) == 1 else "them"
        return (
            f"{_backlog(facts, sharing)} published before there was a worker, so RabbitMQ kept {them} in the queue"
            f" until {name(worker)} arrived"
        )
    if len(sharing.order) < facts.counts.total:
        return f"{name(worker)} received {plural(len(sharing.order), 'task')}"
    return f"{name(worker)} was the only worker, so RabbitMQ delivered {all_of(len(sharing.order))} to {own.them}"


def _backlog_to_first(facts: RunFacts, sharing: Sharing) -> str:
    first = sharing.workers[0]
    limit = sharing.prefetch(first)
    setting = f"with `prefetch_count={limit}`" if limit else "without a prefetch limit"
    return (
        f"{_backlog(facts, sharing)} already waiting when {name(first)} subscribed {setting}, so RabbitMQ delivered"
        f" the whole backlog to {pronouns(first).them}"
    )


def _turns(sharing: Sharing) -> str:
    limits = set(map(sharing.prefetch, sharing.workers))
    who = names(sharing.order)
    if len(limits) == 1 and (limit := min(limits)):
        return (
            f"`prefetch_count={limit}` left room for every task, so RabbitMQ delivered them to {who} in turn"
        )
    return f"RabbitMQ delivered the tasks to {who} in turn, whether or not they were busy"


def _shares(facts: RunFacts, sharing: Sharing, each: str = "Each worker") -> str:
    counts = [sharing.received[worker] for worker in sharing.workers]
    received = "initially received" if facts.repeated_deliveries else "received"
    if min(counts) == max(counts):
        return f"{each} {received} {plural(counts[0], 'task')}"
    if len(counts) > MAX_NAMED:
        return f"{each} {received} between {min(counts):,} and {max(counts):,} tasks"
    first, *others = sorted(sharing.workers, key=lambda worker: not sharing.received[worker])
    shares = [f"{name(first)} {received} {plural(sharing.received[first], 'task')}"]
    for worker in others:
        count = sharing.received[worker]
        shares.append(f"{name(worker)} got {count:,}" if count else f"{name(worker)} got none")
    return listed(shares)


def _mixed_limits(sharing: Sharing) -> Iterator[str]:
    unlimited = [worker for worker in sharing.workers if not sharing.prefetch(worker)]
    limited = [worker for worker in sharing.workers if sharing.prefetch(worker)]
    if sharing.has_one_queue and unlimited and limited:
        yield f"A prefetch limit applied to {names(limited)}, but not to {names(unlimited)}"
    elif (
        sharing.has_one_queue and len(limits := set(map(sharing.prefetch, sharing.workers))) == 1 and limited
    ):
        held = plural(min(limits), "unacknowledged message")
        yield f"With `prefetch_count={min(limits)}`, each worker could hold {held}"


def _latecomers(sharing: Sharing) -> str:
    if sharing.too_late:
        return f"By the time {names(sharing.too_late)} subscribed, there was nothing left to deliver"
    worker, missed = list(sharing.latecomers.items())[-1]
    return f"By the time {name(worker)} subscribed, RabbitMQ had already delivered {plural(missed, 'task')}"


def idleness(facts: RunFacts) -> Iterator[str]:
    """Yield a sentence about how evenly the work was shared, for a run in which nothing went wrong."""
    sharing = facts.once(Sharing)
    workers = sharing.workers
    if len(workers) < 2 or facts.counts.done < facts.counts.total or facts.repeated_deliveries:
        return
    # A scaler's workers run for different lengths of time, so their busy times say nothing about idleness.
    if facts.scaling is not None:
        return
    if (
        not sharing.shows_work
        or disturbances_of(facts)
        or not all(sharing.received[worker] for worker in workers)
    ):
        return
    busy = facts.busy_per_slot
    busiest = max(workers, key=busy.__getitem__)
    idlest = min(workers, key=busy.__getitem__)
    if busy[busiest] < MIN_BUSY_SECONDS:
        return
    most = facts.time_text(busy[busiest])
    least = facts.time_text(busy[idlest])
    has_pools = facts.conditions.any_pool(workers)
    if history_of(facts).idlest() is None:
        span = most if most == least else f"between {least} and {most}"
        slowest = _slowest(facts, sharing)
        remark = f"; the lab ran {name(slowest)} {LOWER_SPEED}" if slowest else ""
        if has_pools:
            yield f"Each worker's slots were busy for {span} on average{remark}"
        else:
            yield f"Each worker was busy for {span}{remark}"
        return
    reasons = []
    if busiest in sharing.with_long_tasks and idlest not in sharing.with_long_tasks:
        reasons.append(f"every long task went to {names(sharing.with_long_tasks)}")
    if _slowest(facts, sharing) == busiest:
        reasons.append(f"the lab ran {name(busiest)} {LOWER_SPEED}")
    because = f", because {listed(reasons)}" if reasons else ""
    if has_pools:
        yield f"{name(busiest)} was busy for {most} per slot and {name(idlest)} for only {least}{because}"
    else:
        yield f"{name(busiest)} was busy for {most} and {name(idlest)} for only {least}{because}"


def _slowest(facts: RunFacts, sharing: Sharing) -> str:
    """Return the worker that was slower than all the others, or "" if there is none."""
    speeds = facts.conditions.final_speeds
    if not speeds.keys() >= set(sharing.workers):
        return ""
    slowest, second, *_ = sorted(sharing.workers, key=speeds.__getitem__)
    return slowest if speeds[slowest] < speeds[second] else ""
