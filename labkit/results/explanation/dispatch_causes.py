"""Find out why each worker received the tasks that it did, and why some workers were idle."""

from collections.abc import Iterable, Iterator
from math import inf

from labkit.ledger.notices import NoticeKind
from labkit.results.explanation.dispatch_findings import (
    BacklogToFirst,
    Balance,
    Imbalance,
    KeptForWorker,
    Latecomer,
    NoDeliveries,
    OnlyWorker,
    Shares,
    TooLate,
    Turns,
    WaitedForRoom,
)
from labkit.results.explanation.disturbances import disturbances_of
from labkit.results.explanation.limit_causes import compared_limits, unusual_capacities
from labkit.results.explanation.sharing import Sharing
from labkit.results.finding import Finding
from labkit.results.run_facts.facts import RunFacts
from labkit.results.run_facts.run_history import history_of

# In a shorter run, the time that workers spend idle is mostly the broker's and the computer's overhead.
MIN_BUSY_SECONDS = 0.1


def dispatch(facts: RunFacts) -> Iterator[Finding]:
    """Yield at least one finding about how the tasks were shared."""
    sharing = facts.once(Sharing)
    if not sharing.order:
        yield NoDeliveries()
        return
    received = tuple((worker, sharing.received[worker]) for worker in sharing.workers)
    shares = Shares(received, initially=bool(facts.repeated_deliveries))
    capacities = unusual_capacities(facts)
    if any(notice.kind is NoticeKind.POLLS for notice in facts.ledger.notices):
        # The record doesn't show when a program began to poll, and RabbitMQ doesn't dispatch to it.
        yield shares
    elif len(sharing.workers) == 1:
        yield _only_worker(facts, sharing)
        yield from capacities
    elif sharing.first_took_backlog:
        yield _backlog_to_first(facts, sharing)
        yield from _latecomers(sharing) if sharing.too_late else [shares]
    elif sharing.took_turns:
        yield Turns(shares, sharing.common_prefetch)
    elif sharing.shared_limit:
        yield from capacities
        yield WaitedForRoom(shares, sharing.shared_limit, is_prefetch=bool(sharing.common_prefetch))
        yield from _latecomers(sharing)
    else:
        yield shares
        yield from capacities or compared_limits(facts)
        if sharing.has_one_queue:
            yield from _latecomers(sharing)


def _only_worker(facts: RunFacts, sharing: Sharing) -> Finding:
    (worker,) = sharing.workers
    if sharing.backlog:
        return KeptForWorker(worker, len(sharing.backlog), facts.counts.total)
    if len(sharing.order) < facts.counts.total:
        return Shares(((worker, len(sharing.order)),))
    return OnlyWorker(worker, len(sharing.order))


def _backlog_to_first(facts: RunFacts, sharing: Sharing) -> BacklogToFirst:
    first = sharing.workers[0]
    window = sharing.windows[first].steady
    prefetch = 0 if window.capacity == inf else window.prefetch or None
    return BacklogToFirst(first, len(sharing.backlog), facts.counts.total, prefetch)


def _latecomers(sharing: Sharing) -> Iterator[Finding]:
    if sharing.too_late:
        yield TooLate(tuple(sharing.too_late))
    elif sharing.latecomers:
        worker, missed = list(sharing.latecomers.items())[-1]
        yield Latecomer(worker, missed)


def idleness(facts: RunFacts) -> Iterator[Finding]:
    """Yield a finding about how evenly the work was shared, for a run in which nothing went wrong."""
    sharing = facts.once(Sharing)
    workers = sharing.workers
    if len(workers) < 2 or facts.counts.done < facts.counts.total or facts.repeated_deliveries:
        return
    # A scaler's workers run for different lengths of time, so their busy times say nothing about idleness.
    if facts.scaling is not None:
        return
    if not sharing.shows_work or disturbances_of(facts) or len(sharing.received) < len(workers):
        return
    busy = facts.busy_per_slot
    busiest = max(workers, key=busy.__getitem__)
    idlest = min(workers, key=busy.__getitem__)
    if busy[busiest] < MIN_BUSY_SECONDS:
        return
    most = facts.workload_seconds(busy[busiest])
    least = facts.workload_seconds(busy[idlest])
    has_pools = facts.conditions.any_pool(workers)
    slowest = _slowest(facts, sharing)
    if history_of(facts).idlest() is None:
        yield Balance(least, most, has_pools, slowest)
        return
    long_tasks: tuple[str, ...] = ()
    if busiest in sharing.with_long_tasks and idlest not in sharing.with_long_tasks:
        long_tasks = tuple(sharing.with_long_tasks)
    slowed = slowest if slowest == busiest else ""
    yield Imbalance(busiest, most, idlest, least, has_pools, long_tasks, slowed)


def names_slow_worker(findings: Iterable[object]) -> bool:
    """Return True if one of the findings already says that the lab slowed a worker down."""
    return any(isinstance(finding, Balance | Imbalance) and finding.slowed for finding in findings)


def _slowest(facts: RunFacts, sharing: Sharing) -> str:
    """Return the worker that was slower than all the others, or "" if there is none."""
    speeds = facts.conditions.final_speeds
    if not speeds.keys() >= set(sharing.workers):
        return ""
    slowest, second, *_ = sorted(sharing.workers, key=speeds.__getitem__)
    return slowest if speeds[slowest] < speeds[second] else ""
