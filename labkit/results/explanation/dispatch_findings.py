"""The findings about how RabbitMQ shared the tasks among the workers, and how busy that kept them."""

from dataclasses import dataclass

from labkit.base.words import MAX_NAMED, duration, listed, plural
from labkit.results.explanation.wording import all_of, name, names, pronouns
from labkit.results.finding import Finding


@dataclass(frozen=True)
class NoDeliveries(Finding):
    """No worker received a task."""

    def text(self) -> str:
        return "None of the lab's workers received anything"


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


def _tasks_were(count: int, total: int) -> str:
    tasks = all_of(count) if count == total else plural(count, "task")
    return f"{tasks} {'was' if count == 1 else 'were'}"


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
