"""The reasons why tasks went missing, were processed twice or finished out of order."""

from dataclasses import dataclass

from labkit.base.words import plural
from labkit.results.finding import Finding
from labkit.results.phrases import one_line, worker_names


@dataclass(frozen=True)
class AcknowledgedEarly(Finding):
    """These workers left with unfinished tasks that had been acknowledged."""

    workers: tuple[str, ...]
    on_delivery: bool

    def text(self) -> str:
        when = "on delivery" if self.on_delivery else "before the work was done"
        return (
            f"tasks were acknowledged {when}, so RabbitMQ couldn't redeliver the ones that"
            f" {worker_names(self.workers)} left unfinished"
        )


@dataclass(frozen=True)
class NeverAcknowledged(Finding):
    """No worker ever sends an acknowledgement."""

    def text(self) -> str:
        return "the workers never acknowledged their tasks"


@dataclass(frozen=True)
class NoConsumerLeft(Finding):
    """The ``workers`` of some ``queues`` are gone. Without any ``workers``, the whole team is."""

    workers: tuple[str, ...] = ()
    queues: int = 0

    def text(self) -> str:
        if not self.workers:
            return "no worker was left to process the remaining tasks"
        queues = "queue" if self.queues == 1 else "queues"
        return f"no worker was left to consume from the {queues} of {worker_names(self.workers)}"


@dataclass(frozen=True)
class LostAcknowledgements(Finding):
    """How many tasks were redelivered because the broker hadn't stored their acks, or a worker couldn't send them."""

    not_stored: int
    not_sent: int

    def text(self) -> str:
        if self.not_stored and self.not_sent:
            acks = plural(self.not_stored, "acknowledgement was", "acknowledgements were")
            return (
                f"{acks} lost when the broker went down, and"
                f" {self.not_sent:,} couldn't be sent because a worker's connection had ended"
            )
        if self.not_stored:
            acks = plural(self.not_stored, "acknowledgement")
            reason = f"the broker hadn't yet stored {acks} when it went down"
        else:
            tasks = plural(self.not_sent, "task")
            reason = f"{tasks} couldn't be acknowledged because a worker's connection had ended"
        them = "that task" if 1 in (self.not_stored, self.not_sent) else "those tasks"
        return f"{reason}, so RabbitMQ redelivered {them}"


@dataclass(frozen=True)
class OvertakenOnRedelivery(Finding):
    """A redelivered ``task`` finished after a later ``rival`` with the same key."""

    task: str
    rival: str

    def text(self) -> str:
        return (
            f"task {one_line(self.task)} had to be redelivered, and task {one_line(self.rival)}, which has the same"
            " key, finished first"
        )


@dataclass(frozen=True)
class OvertakenElsewhere(Finding):
    """A later ``rival`` with the same key as the ``task`` finished first, at another worker."""

    task: str
    rival: str
    worker: str
    rival_worker: str

    def text(self) -> str:
        return (
            f"tasks with the same key went to different workers, so {worker_names([self.rival_worker])} finished"
            f" task {one_line(self.rival)} before {worker_names([self.worker])} finished task {one_line(self.task)}"
        )


@dataclass(frozen=True)
class OvertakenInPool(Finding):
    """A later ``rival`` with the same key as the ``task`` finished first, in another slot of the same worker."""

    task: str
    rival: str
    worker: str

    def text(self) -> str:
        return (
            f"{worker_names([self.worker])} processed tasks with the same key at the same time, and finished"
            f" task {one_line(self.rival)} before task {one_line(self.task)}"
        )
