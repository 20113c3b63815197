"""Refer to workers, tasks and counts in an explanation."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from labkit.base.words import MAX_NAMED, called, listed, natural, plural
from labkit.results.phrases import MAX_NAME_LENGTH, one_line

MAX_REASON_LENGTH = 90  # characters of the broker's reason for closing something
_ORDINALS = ("first", "second", "third", "fourth", "fifth", "sixth", "seventh", "eighth", "ninth", "tenth")


class Pronouns(NamedTuple):
    """The words that stand for a worker."""

    they: str
    them: str
    their: str


_SHE = Pronouns("she", "her", "her")
_HE = Pronouns("he", "him", "his")
_LESSON_WORKERS = {"Ada": _SHE, "Ben": _HE, "Cleo": _SHE, "Dev": _HE, "Eve": _SHE, "Finn": _HE}


def pronouns(worker: str) -> Pronouns:
    """Return a worker's pronouns. Any worker that isn't one of the lessons' characters is "it"."""
    return _LESSON_WORKERS.get(worker.partition(" (")[0], Pronouns("it", "it", "its"))


def as_plain_text(text: str) -> str:
    """Return a user's text on one line, and without the backticks that mark code in an explanation."""
    return one_line(text).replace("`", "'")


def name(worker: str) -> str:
    """Return a worker's name for a sentence."""
    return called(as_plain_text(worker))


def names(workers: Iterable[str]) -> str:
    """Return "Ada and Ben", or "7 workers" if there are too many to name. Each worker counts once."""
    distinct = sorted(set(workers), key=natural)
    if len(distinct) > MAX_NAMED:
        return plural(len(distinct), "worker")
    return listed([name(worker) for worker in distinct])


def queue_names(queues: Iterable[str | None], conjunction: str = "and") -> str:
    """Return the names of queues as code, each once."""
    distinct = sorted({queue for queue in queues if queue})
    parts = [f"`{called(as_plain_text(queue), MAX_NAME_LENGTH)}`" for queue in distinct[:MAX_NAMED]]
    if unnamed := len(distinct) - len(parts):
        parts.append(f"{unnamed:,} more")
    return listed(parts, conjunction)


@dataclass(frozen=True)
class TaskWords:
    """Some tasks, which read "task 3", "tasks 3 and 5" or "7 tasks", and the words that agree with them."""

    labels: Sequence[str]
    named: bool = True

    def __post_init__(self) -> None:
        object.__setattr__(self, "labels", tuple(self.labels))

    def choose(self, singular: str, several: str) -> str:
        """Return the form that suits the number of tasks."""
        return singular if self.count == 1 else several

    @property
    def count(self) -> int:
        return len(self.labels)

    @property
    def it(self) -> str:
        return self.choose("it", "them")

    @property
    def they(self) -> str:
        return self.choose("it", "they")

    @property
    def was(self) -> str:
        return self.choose("was", "were")

    @property
    def messages(self) -> str:
        return self.choose("message", "messages")

    @property
    def subject(self) -> str:
        """The tasks at the start of a sentence."""
        return sentence_case(str(self))

    def __str__(self) -> str:
        if not self.named or self.count > MAX_NAMED or len(set(self.labels)) < self.count:
            return plural(self.count, "task")
        return f"{self.choose('task', 'tasks')} {listed([as_plain_text(label) for label in self.labels])}"


def sentence_case(clause: str) -> str:
    """Capitalize a clause, unless it starts with a worker's name."""
    if clause.partition(" ")[0] in ("the", "task", "tasks", "all", "both", "this"):
        return clause[0].upper() + clause[1:]
    return clause


def times(count: int) -> str:
    """Return "once", "twice" or "3 times"."""
    return {1: "once", 2: "twice"}.get(count, f"{count:,} times")


def all_of(count: int, noun: str = "task") -> str:
    """Return "the task", "both tasks" or "all 3 tasks"."""
    return {1: f"the {noun}", 2: f"both {noun}s"}.get(count, f"all {plural(count, noun)}")


def ordinal(number: int) -> str:
    """Return "third" or "21st"."""
    if 1 <= number <= len(_ORDINALS):
        return _ORDINALS[number - 1]
    if number % 100 in (11, 12, 13):
        return f"{number:,}th"
    return f"{number:,}" + {1: "st", 2: "nd", 3: "rd"}.get(number % 10, "th")
