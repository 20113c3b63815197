"""Explain why each worker received the tasks that it did, and why some workers were idle."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from math import inf

from labkit.base.words import MAX_NAMED, duration, listed, plural
from labkit.ledger.notices import NoticeKind
from labkit.results.explanation.disturbances import disturbances_of
from labkit.results.explanation.limits import compared_limits, unusual_capacities
from labkit.results.explanation.sharing import Sharing
from labkit.results.explanation.wording import all_of, name, names, pronouns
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


@dataclass(frozen=True)
class NoDeliveries(Finding):
    """No worker received a task."""

    def text(self) -> str:
        return "None of the lab's workers received anything"


@dataclass(frozen=True)
class Shares(Finding):
    """How many tasks each worker was the first to receive. ``initially`` is True if some were redelivered later."""

    received: tuple[tuple[str, int], ...]
    initially: bool = False

    def text(self) -> str:
        return self.clause("Each worker")

    def clause(self, each: str = "each worker") -> str:
        """Return the text for the middle of a sentence."""
        counts = [count for _, count in self.received]
        received = "initially received" if self.initially else "received"
        if len(counts) > 1 and min(counts) == max(counts):
            return f"{each} {received} {plural(counts[0], 'task')}"
        if len(counts) > MAX_NAMED:
            return f"{each} {received} between {min(counts):,} and {max(counts):,} tasks"
        (first, first_count), *others = sorted(self.received, key=lambda share: not share[1])
        shares = [f"{name(first)} {received} {plural(first_count, 'task')}"]
        for worker, count in others:
            shares.append(f"{name(worker)} got {count:,}" if count else f"{name(worker)} got none")
        return listed(shares)


@dataclass(frozen=True)
class Turns(Finding):
    """The tasks went to the workers in a fixed rotation. ``prefetch`` is a count that they all had, or 0."""

    shares: Shares
    prefetch: int = 0

    def text(self) -> str:
        who = names(worker for worker, count in self.shares.received if count)
        rule = f"RabbitMQ delivered the tasks to {who} in turn, whether or not they were busy"
        if self.prefetch:
            rule = (
                f"`prefetch_count={self.prefetch}` left room for every task, so RabbitMQ delivered them to {who} in"
                " turn"
            )
        return f"{rule}; {self.shares.clause()}"


@dataclass(frozen=True)
class WaitedForRoom(Finding):
    """Tasks waited in the queue because of a ``limit`` that every worker had, which may be one prefetch count."""

    shares: Shares
    limit: int
    is_prefetch: bool = True

    def text(self) -> str:
        subject = f"With `prefetch_count={self.limit}`, tasks" if self.is_prefetch else "Tasks"
        few = "no" if self.limit == 1 else f"fewer than {self.limit:,}"
        return f"{subject} waited in the queue until a worker had {few} unacknowledged messages; {self.shares.clause()}"


def _only_worker(facts: RunFacts, sharing: Sharing) -> Finding:
    (worker,) = sharing.workers
    if sharing.backlog:
        return KeptForWorker(worker, len(sharing.backlog), facts.counts.total)
    if len(sharing.order) < facts.counts.total:
        return Shares(((worker, len(sharing.order)),))
    return OnlyWorker(worker, len(sharing.order))


@dataclass(frozen=True)
class OnlyWorker(Finding):
    """The only worker received all of the tasks."""

    worker: str
    tasks: int

    def text(self) -> str:
        them = pronouns(self.worker).them
        return (
            f"{name(self.worker)} was the only worker, so RabbitMQ delivered {all_of(self.tasks)} to {them}"
        )


@dataclass(frozen=True)
class KeptForWorker(Finding):
    """So many ``tasks`` of the ``total`` were published before the only worker subscribed."""

    worker: str
    tasks: int
    total: int

    def text(self) -> str:
        them = "it" if self.tasks == 1 else "them"
        return (
            f"{_tasks_were(self.tasks, self.total)} published before there was a worker, so RabbitMQ kept {them} in"
            f" the queue until {name(self.worker)} arrived"
        )


def _backlog_to_first(facts: RunFacts, sharing: Sharing) -> BacklogToFirst:
    first = sharing.workers[0]
    window = sharing.windows[first].steady
    prefetch = 0 if window.capacity == inf else window.prefetch or None
    return BacklogToFirst(first, len(sharing.backlog), facts.counts.total, prefetch)


@dataclass(frozen=True)
class BacklogToFirst(Finding):
    """The first worker received a whole backlog. Its ``prefetch`` is 0 for no limit, or None if it isn't one count."""

    worker: str
    tasks: int
    total: int
    prefetch: int | None

    def text(self) -> str:
        setting = ""
        if self.prefetch is not None:
            setting = (
                f" with `prefetch_count={self.prefetch}`" if self.prefetch else " without a prefetch limit"
            )
        return (
            f"{_tasks_were(self.tasks, self.total)} already waiting when {name(self.worker)} subscribed{setting}, so"
            f" RabbitMQ delivered the whole backlog to {pronouns(self.worker).them}"
        )


def _tasks_were(count: int, total: int) -> str:
    tasks = all_of(count) if count == total else plural(count, "task")
    return f"{tasks} {'was' if count == 1 else 'were'}"


def _latecomers(sharing: Sharing) -> Iterator[Finding]:
    if sharing.too_late:
        yield TooLate(tuple(sharing.too_late))
    elif sharing.latecomers:
        worker, missed = list(sharing.latecomers.items())[-1]
        yield Latecomer(worker, missed)


@dataclass(frozen=True)
class TooLate(Finding):
    """These workers subscribed after the last delivery."""

    workers: tuple[str, ...]

    def text(self) -> str:
        return f"By the time {names(self.workers)} subscribed, there was nothing left to deliver"


@dataclass(frozen=True)
class Latecomer(Finding):
    """The last worker to subscribe had ``missed`` so many tasks."""

    worker: str
    missed: int

    def text(self) -> str:
        tasks = plural(self.missed, "task")
        return f"By the time {name(self.worker)} subscribed, RabbitMQ had already delivered {tasks}"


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


@dataclass(frozen=True)
class Balance(Finding):
    """The workers were about equally busy, in seconds per slot. ``slowed`` names one that the lab slowed down."""

    least: float
    most: float
    has_pools: bool = False
    slowed: str = ""

    def text(self) -> str:
        least = duration(self.least)
        most = duration(self.most)
        span = most if most == least else f"between {least} and {most}"
        remark = f"; the lab ran {name(self.slowed)} at a lower speed" if self.slowed else ""
        if self.has_pools:
            return f"Each worker's slots were busy for {span} on average{remark}"
        return f"Each worker was busy for {span}{remark}"


@dataclass(frozen=True)
class Imbalance(Finding):
    """One worker was much busier than another, in seconds per slot.

    The known reasons are the workers that got all ``long_tasks``, and the worker that the lab had ``slowed``.
    """

    busiest: str
    most: float
    idlest: str
    least: float
    has_pools: bool = False
    long_tasks: tuple[str, ...] = ()
    slowed: str = ""

    def text(self) -> str:
        reasons = []
        if self.long_tasks:
            reasons.append(f"every long task went to {names(self.long_tasks)}")
        if self.slowed:
            reasons.append(f"the lab ran {name(self.slowed)} at a lower speed")
        because = f", because {listed(reasons)}" if reasons else ""
        per_slot = " per slot" if self.has_pools else ""
        return (
            f"{name(self.busiest)} was busy for {duration(self.most)}{per_slot} and {name(self.idlest)} for only"
            f" {duration(self.least)}{because}"
        )


def _slowest(facts: RunFacts, sharing: Sharing) -> str:
    """Return the worker that was slower than all the others, or "" if there is none."""
    speeds = facts.conditions.final_speeds
    if not speeds.keys() >= set(sharing.workers):
        return ""
    slowest, second, *_ = sorted(sharing.workers, key=speeds.__getitem__)
    return slowest if speeds[slowest] < speeds[second] else ""


def names_slow_worker(findings: Iterable[object]) -> bool:
    """Return True if one of the findings already says that the lab slowed a worker down."""
    return any(isinstance(finding, Balance | Imbalance) and finding.slowed for finding in findings)
