"""The reasons why a fixed team was slower with one strategy than with another, or why neither could be faster."""

from dataclasses import dataclass
from typing import NamedTuple

from labkit.base.words import called, duration, plural, some
from labkit.results.finding import Finding
from labkit.results.phrases import one_line, quoted, worker_names

# --- the total time --------------------------------------------------------------------------


class Idleness(NamedTuple):
    """The ``share`` of the run in which these workers, or the slots of their pools, were idle on average."""

    workers: tuple[str, ...]
    share: float
    has_pool: bool = False

    def text(self) -> str:
        names = worker_names(self.workers)
        if self.has_pool:
            return f"the slots of {names} were idle {self.share:.0%} of the time"
        return f"{names} {'was' if len(self.workers) == 1 else 'were'} idle {self.share:.0%} of the time"


@dataclass(frozen=True)
class UnevenWork(Finding):
    """One worker got ``seconds`` of work."""

    worker: str
    seconds: float
    idleness: Idleness

    def text(self) -> str:
        return f"{worker_names([self.worker])} got {duration(self.seconds)} of work, while {self.idleness.text()}"


@dataclass(frozen=True)
class OnlyOneWorker(Finding):
    """One worker got every task."""

    worker: str
    others: tuple[str, ...]

    def text(self) -> str:
        return (
            f"{worker_names([self.worker])} processed every task, while {worker_names(self.others)} got none"
        )


@dataclass(frozen=True)
class LongTasksTogether(Finding):
    """All ``tasks`` of more than average cost went to only some of the workers."""

    tasks: int
    workers: tuple[str, ...]
    idleness: Idleness

    def text(self) -> str:
        holders = worker_names(self.workers)
        return f"the {self.tasks:,} longest tasks all went to {holders}, so {self.idleness.text()}"


@dataclass(frozen=True)
class SlowWorkers(Finding):
    """The slower workers finished more ``tasks`` than they did with the ``rival`` strategy."""

    workers: tuple[str, ...]
    tasks: int
    rival: str
    rival_tasks: int

    def text(self) -> str:
        them = "it" if len(self.workers) == 1 else "them"
        fewer = f"{self.rival_tasks:,}" if self.rival_tasks else "none"
        return (
            f"{worker_names(self.workers)} got {plural(self.tasks, 'task')} despite being slower;"
            f" {quoted(self.rival)} gave {them} {fewer}"
        )


@dataclass(frozen=True)
class SlowDeliveries(Finding):
    """Before each task, a worker was idle for an average of ``seconds``, although it had been published."""

    worker: str
    seconds: float
    is_polling: bool = False

    def text(self) -> str:
        how = "polling for" if self.is_polling else "waiting for RabbitMQ to deliver"
        return f"{worker_names([self.worker])} spent an average of {duration(self.seconds)} {how} each task"


@dataclass(frozen=True)
class LittleLeftToJoin(Finding):
    """A new worker found few tasks ``queued``, and ``finished`` fewer than it did with the ``rival`` strategy."""

    worker: str
    queued: int
    finished: int
    rival: str
    rival_finished: int

    def text(self) -> str:
        left = f"only {plural(self.queued, 'task was', 'tasks were')}" if self.queued else "no tasks were"
        finished = f"{self.finished:,}" if self.finished else "none"
        return (
            f"{left} left in the queue when {worker_names([self.worker])} joined, so it finished {finished},"
            f" versus {self.rival_finished:,} with {quoted(self.rival)}"
        )


@dataclass(frozen=True)
class UnusedSlots(Finding):
    """Tasks waited for a worker that never had more than ``used`` of its ``slots`` in use."""

    worker: str
    used: int
    slots: int

    def text(self) -> str:
        return f"{worker_names([self.worker])} never used more than {self.used:,} of its {self.slots:,} slots"


# --- the wait of one task --------------------------------------------------------------------


class Wait(NamedTuple):
    """How long the task with this label waited. Its class or customer is given only if the measure is about that."""

    task: str
    seconds: float
    task_class: str = ""
    customer: str = ""

    def text(self) -> str:
        name = f"task {one_line(self.task)}"
        if self.task_class:
            name += f", one of the {_label(self.task_class)} tasks,"
        elif self.customer:
            name += f" from {_label(self.customer)}"
        return f"{name} waited {duration(self.seconds)}"

    def part_text(self, seconds: float) -> str:
        """Return the words for a part of the wait."""
        if duration(seconds) == duration(self.seconds):
            return "the whole time"
        return f"for {duration(seconds)} of that time"


@dataclass(frozen=True)
class IdleElsewhere(Finding):
    """A task waited for one ``worker`` while another one was idle, or had a free slot, for ``idle_seconds``."""

    wait: Wait
    worker: str
    was_prefetched: bool
    idle_worker: str
    idle_seconds: float
    has_pool: bool = False

    def text(self) -> str:
        place = "in the prefetch buffer of" if self.was_prefetched else "in the queue for"
        state = "had a free slot" if self.has_pool else "was idle"
        return (
            f"{self.wait.text()} {place} {worker_names([self.worker])}, while {worker_names([self.idle_worker])}"
            f" {state} {self.wait.part_text(self.idle_seconds)}"
        )


@dataclass(frozen=True)
class PausedWorker(Finding):
    """A task waited for a worker that was paused."""

    wait: Wait
    worker: str
    paused_seconds: float

    def text(self) -> str:
        part = self.wait.part_text(self.paused_seconds)
        return f"{self.wait.text()} for {worker_names([self.worker])}, which was paused {part}"


@dataclass(frozen=True)
class LatePoll(Finding):
    """A task waited for a worker that had room, but polled only every ``interval`` seconds."""

    wait: Wait
    worker: str
    interval: float

    def text(self) -> str:
        worker = worker_names([self.worker])
        return f"{self.wait.text()} because {worker} polled only every {duration(self.interval)}"


@dataclass(frozen=True)
class StaleLoads(Finding):
    """Going by old loads, the producer chose the same queue ``streak`` times in a row."""

    streak: int

    def text(self) -> str:
        return (
            f"the producer's loads were out of date, so it published {self.streak:,} tasks in a row to the same"
            " worker's queue"
        )


@dataclass(frozen=True)
class BehindOtherGroups(Finding):
    """A task waited behind ``tasks`` of the classes or the customers with these ``labels``."""

    wait: Wait
    tasks: int
    labels: tuple[str, ...]
    are_classes: bool

    def text(self) -> str:
        if not self.are_classes:
            customers = some([_label(label) or "no customer" for label in self.labels], 3)
            others = f"{plural(self.tasks, 'task')} from {customers}"
        elif len(self.labels) == 1:
            others = plural(self.tasks, f"{_label(self.labels[0]) or 'unlabeled'} task")
        else:
            others = f"{self.tasks:,} tasks of other classes"
        return f"{self.wait.text()} while the workers were mostly busy with {others}"


@dataclass(frozen=True)
class BehindLaterTasks(Finding):
    """Later ``tasks`` were started while one waited, in the prefetch buffer of the ``holder`` if there is one."""

    wait: Wait
    tasks: int
    holder: str = ""

    def text(self) -> str:
        place = f" in the prefetch buffer of {worker_names([self.holder])}," if self.holder else ""
        return f"{self.wait.text()}{place} while {plural(self.tasks, 'newer task')} went first"


@dataclass(frozen=True)
class LateRetry(Finding):
    """After its ``failures``, a task waited ``seconds`` in all for the next attempt."""

    task: str
    failures: int
    seconds: float

    def text(self) -> str:
        how_often = {1: "once", 2: "twice"}.get(self.failures, f"{self.failures:,} times")
        waited = f"{'a total of ' if self.failures > 1 else ''}{duration(self.seconds)}"
        return f"task {one_line(self.task)} failed {how_often}, and waited {waited} to be retried"


def _label(label: str) -> str:
    return called(one_line(label))


# --- ties ------------------------------------------------------------------------------------


@dataclass(frozen=True)
class NoWaiting(Finding):
    """No task waited noticeably in any run."""

    def text(self) -> str:
        return "Every task started almost immediately, so there was no waiting to reduce"


@dataclass(frozen=True)
class NoIdleTime(Finding):
    """The workers were hardly ever idle in any run."""

    def text(self) -> str:
        return "The workers were almost always busy in each run, so there was little idle time to use"
