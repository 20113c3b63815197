"""The findings about tasks that went back to the queue, or were processed more than once."""

from dataclasses import dataclass
from enum import Enum

from labkit.results.explanation.ending import repeat_words
from labkit.results.explanation.wording import TaskWords, names, pronouns, times
from labkit.results.finding import Finding


@dataclass(frozen=True)
class Returned(Finding):
    """The ``holders`` left without acknowledging tasks, of which this many were ``redelivered`` to the ``heirs``."""

    tasks: TaskWords
    holders: tuple[str, ...]
    redelivered: int = 0
    heirs: tuple[str, ...] = ()

    def text(self) -> str:
        tasks = self.tasks
        reason = f"no ack for {tasks.it} had arrived from"
        holders = names(self.holders)
        if not self.redelivered:
            return f"RabbitMQ put {tasks} back in the queue, because {reason} {holders}"
        heirs = names(self.heirs)
        if self.redelivered < tasks.count:
            return (
                f"RabbitMQ requeued {tasks} because {reason} {holders}, and redelivered {self.redelivered:,} of"
                f" them to {heirs}"
            )
        if len(self.holders) == 1 and self.holders == self.heirs:
            holders = pronouns(self.holders[0]).them
        return f"RabbitMQ redelivered {tasks} to {heirs}, because {reason} {holders}"


@dataclass(frozen=True)
class Released(Finding):
    """Workers gave tasks back without rejecting them, and stayed connected."""

    workers: tuple[str, ...]
    tasks: TaskWords

    def text(self) -> str:
        return (
            f"{names(self.workers)} closed a channel or called `basic_recover` while holding {self.tasks}, which"
            " RabbitMQ then requeued"
        )


class Repetition(Enum):
    """Why tasks were finished more than once."""

    KEPT_WORKING = ": {who} kept working on messages that RabbitMQ had already taken back"
    FINISHED_FIRST = ": {who} had already finished {tasks.it}, but RabbitMQ had no way of knowing that"
    PUBLISHED_AGAIN = ", because {tasks.they} had been published more than once"
    UNKNOWN = ""


@dataclass(frozen=True)
class Duplicated(Finding):
    """Tasks were finished up to ``max_times`` times. ``verb`` is what the lab saw of that, such as "acknowledged"."""

    tasks: TaskWords
    max_times: int
    verb: str
    cause: Repetition = Repetition.UNKNOWN
    workers: tuple[str, ...] = ()

    def text(self) -> str:
        cause = self.cause.value.format(who=names(self.workers), tasks=self.tasks)
        return f"{self.tasks.subject} {self.tasks.was} {repeat_words(self.verb, self.max_times)}{cause}"


@dataclass(frozen=True)
class MaybeRepeated(Finding):
    """The lab dropped an ack from workers whose work it can't see, and these tasks were acknowledged later."""

    workers: tuple[str, ...]
    tasks: TaskWords

    def text(self) -> str:
        return f"Any work that {names(self.workers)} did on {self.tasks} may have been repeated"


class Retry(Enum):
    """How tasks got another attempt."""

    REQUEUED = (
        "{who} rejected {tasks} with `requeue=True`{how_often}, so RabbitMQ put {tasks.it} back in the queue"
    )
    REPUBLISHED = "{who} republished {tasks} for another attempt{how_often}"
    DEAD_LETTERED = "{tasks.subject} {tasks.was} dead-lettered and came back for another attempt{how_often}"


@dataclass(frozen=True)
class Retried(Finding):
    """Workers sent tasks back ``count`` times in total. If all were acknowledged later, the ``finishers`` did so."""

    how: Retry
    workers: tuple[str, ...]
    tasks: TaskWords
    count: int
    finishers: tuple[str, ...] = ()

    def text(self) -> str:
        how_often = ""
        if self.count != self.tasks.count:
            how_often = f" {times(self.count)}{self.tasks.choose('', ' in total')}"
        sentence = self.how.value.format(who=names(self.workers), tasks=self.tasks, how_often=how_often)
        if self.finishers:
            sentence += f"; in the end, {names(self.finishers)} acknowledged {self.tasks.it}"
        return sentence


@dataclass(frozen=True)
class Starved(Finding):
    """The ``requeued`` tasks were redelivered while these ``tasks``, which no worker ever received, were waiting."""

    requeued: TaskWords
    tasks: TaskWords

    def text(self) -> str:
        return f"RabbitMQ redelivered {self.requeued} ahead of {self.tasks}, which {self.tasks.was} never delivered"


@dataclass(frozen=True)
class LeftEmptyHanded(Finding):
    """Workers left while they had nothing to acknowledge."""

    workers: tuple[str, ...]

    def text(self) -> str:
        return f"{names(self.workers)} had no unacknowledged messages at that point, so there was nothing to redeliver"
