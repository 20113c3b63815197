"""The findings about tasks that were unacknowledged or waiting at the end, or whose fate the lab can't see."""

from dataclasses import dataclass
from enum import Enum

from labkit.base.words import plural
from labkit.results.explanation.wording import as_plain_text, names, queue_names
from labkit.results.finding import Finding


def _waiting(count: int) -> str:
    return "the waiting task" if count == 1 else f"the {count:,} waiting tasks"


def _them(count: int) -> str:
    return "it" if count == 1 else "them"


@dataclass(frozen=True)
class StillHeld(Finding):
    """Workers hadn't acknowledged this many messages when the run ended."""

    workers: tuple[str, ...]
    messages: int

    def text(self) -> str:
        messages = plural(self.messages, "message")
        if len(self.workers) > 1:
            messages = f"a total of {messages}"
        return (
            f"{names(self.workers)} still held {messages} at the end, because RabbitMQ keeps"
            " waiting for an ack until the worker disconnects or any applicable consumer timeout expires"
        )


@dataclass(frozen=True)
class WaitingElsewhere(Finding):
    """This many tasks are waiting in ``queues``, and the workers used only the ``consumed`` ones."""

    tasks: int
    queues: tuple[str, ...]
    workers: tuple[str, ...]
    consumed: tuple[str, ...]

    def text(self) -> str:
        return (
            f"{plural(self.tasks, 'task is', 'tasks are')} waiting in {queue_names(self.queues)}, but"
            f" {names(self.workers)} consumed from {queue_names(self.consumed)}"
        )


@dataclass(frozen=True)
class NoConsumer(Finding):
    """This many tasks are waiting, and no worker was consuming from their queues at the end."""

    tasks: int
    had_workers: bool

    def text(self) -> str:
        if self.had_workers:
            return f"No worker was left to receive {_waiting(self.tasks)}"
        return f"No worker subscribed to the queue, so RabbitMQ kept {_waiting(self.tasks)}"


@dataclass(frozen=True)
class Unsubscribed(Finding):
    """This many tasks are waiting, and the workers that used to consume from their queues are still connected."""

    tasks: int
    workers: tuple[str, ...]

    def text(self) -> str:
        return f"{names(self.workers)} no longer had a consumer on the queue, so RabbitMQ kept {_waiting(self.tasks)}"


@dataclass(frozen=True)
class HeldBack(Finding):
    """This many tasks are waiting, and none of the workers on their queues had room for another one."""

    tasks: int
    workers: tuple[str, ...]

    def text(self) -> str:
        return (
            f"RabbitMQ held back {_waiting(self.tasks)} because {names(self.workers)} had reached the prefetch"
            " limit"
        )


@dataclass(frozen=True)
class HandedOver(Finding):
    """Workers whose work the lab can't see received this many messages with automatic acknowledgement."""

    workers: tuple[str, ...]
    messages: int
    killed: tuple[str, ...] = ()

    def text(self) -> str:
        doubt = "nothing shows whether the work was done"
        if self.killed:
            doubt = f"the lab can't tell whether {names(self.killed)} left any work unfinished"
        return (
            f"{names(self.workers)} received {plural(self.messages, 'message')} with `auto_ack=True`, so RabbitMQ"
            f" deleted {_them(self.messages)} on delivery, and {doubt}"
        )


@dataclass(frozen=True)
class HastyAcks(Finding):
    """Workers whose work the lab can't see acknowledged tasks right after their delivery, and may have crashed."""

    workers: tuple[str, ...]
    crashed: bool = False

    def text(self) -> str:
        risk = "an ack doesn't prove that the work was done"
        if self.crashed:
            risk = "the lab can't tell whether any work was lost"
        return f"{names(self.workers)} acknowledged tasks almost as soon as they arrived, so {risk}"


class EarlyAck(Enum):
    """How a task was acknowledged before its work had ended."""

    AUTOMATIC = "used `auto_ack=True` for {tasks}"
    BEFORE_WORK = "acknowledged {tasks} before doing the work"
    # A callback may have done part of the work, or all that matters.
    IN_CALLBACK = "acknowledged {tasks} before the end of the callback"


@dataclass(frozen=True)
class LuckyAcks(Finding):
    """Workers acknowledged this many tasks early, and finished all of them."""

    workers: tuple[str, ...]
    tasks: int
    how: EarlyAck

    def text(self) -> str:
        habit = self.how.value.format(tasks=plural(self.tasks, "task"))
        return f"{names(self.workers)} {habit} but finished {_them(self.tasks)}, so nothing was lost"


@dataclass(frozen=True)
class Unidentified(Finding):
    """The lab knows how many tasks left their queue, but not which."""

    def text(self) -> str:
        return (
            "RabbitMQ reports only how many messages are left, so the lab can't tell which ones, and its tables and"
            " pictures show the likeliest"
        )


@dataclass(frozen=True)
class Incomplete(Finding):
    """The record doesn't add up, and this is the first of its problems."""

    problem: str

    def text(self) -> str:
        return f"These numbers may be incomplete, because {as_plain_text(self.problem).rstrip('.')}"
