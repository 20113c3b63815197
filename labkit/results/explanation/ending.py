"""Say how a run ended, in the one vocabulary that captions, explanations, chart titles and summaries share.

``account`` reads these findings from a run's record.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum
from typing import NamedTuple

from labkit.base.words import called, duration, listed, plural
from labkit.ledger import Outcome
from labkit.results.explanation.intervention_text import Disturbance, joined
from labkit.results.finding import Finding
from labkit.results.phrases import capitalized

# What the lab knows about a task that is over. A program may have caught an error, so its tasks aren't "done".
DONE = "done"  # one of the lab's own workers finished it
ACKNOWLEDGED = "acknowledged"  # a program acknowledged it
HANDLED = "handled"  # a program's callback returned, or the program printed that it had finished

# What a picture shows apart from the other lost or queued tasks
REJECTED_WORDS = "rejected"
RETRYING_WORDS = "waiting to be retried"


class Place(Enum):
    """Where a task is, in the order in which sentences list the places. The value is the place in words.

    These are the ledger's outcomes, except that it counts SKIPPED as done and EXPIRED as unknown.
    """

    DONE = DONE
    SKIPPED = "apparently skipped"
    LOST = "lost"
    EXPIRED = "expired"
    DEAD_LETTERED = "dead-lettered"
    UNROUTABLE = "unroutable"
    HANDED_OVER = "handed over (outcome unknown)"
    DONE_ELSEWHERE = "acknowledged elsewhere"
    UNKNOWN = "unaccounted for"
    UNPUBLISHED = "never published"
    IN_FLIGHT = "with a worker"
    WAITING = "queued"

    @classmethod
    def of(cls, outcome: Outcome) -> Place:
        """Return the place of the tasks with this outcome."""
        return cls[outcome.name]


WITH_WORKERS = "with workers"


@dataclass(frozen=True)
class Ending(Finding):
    """Where a run's tasks ended up.

    Attributes:
        places: The number of tasks in each place that has any, in the order of ``Place``. Each task is in exactly one.
        seconds: The time from the first task until the last one finished.
        workers: The number of workers that took part.
        done_word: What is known of the tasks in ``Place.DONE``, such as "acknowledged" or "done or acknowledged".
        work_word: The same for a single attempt, which may not have been acknowledged.
        unacknowledged: How many of the tasks that are queued or with a worker had already been handled.
        done_twice: The number of tasks that were finished more than once, wherever they are.
        most_done: How often the most repeated task was finished.
    """

    places: Mapping[Place, int]
    seconds: float = 0.0
    workers: int = 1
    done_word: str = DONE
    work_word: str = DONE
    unacknowledged: Mapping[Place, int] = field(default_factory=dict)
    done_twice: int = 0
    most_done: int = 1

    @property
    def total(self) -> int:
        """The number of tasks, including those that were never published."""
        return sum(self.places.values())

    @property
    def is_complete(self) -> bool:
        """True if there were tasks, and all of them are done."""
        return self.places.keys() == {Place.DONE}

    def text(self) -> str:
        """Return a clause that accounts for every task: "2 of 20 tasks were done and 18 were lost"."""
        if not self.places:
            return "the lab didn't see any tasks"
        clause = self._clause(list(self.places))
        if self.is_complete and self.seconds:
            return f"{clause} in {duration(self.seconds)}"
        return clause

    def headline(self) -> str:
        """Return the same as ``text``, but only about the tasks that aren't done, if there are any."""
        others = [place for place in self.places if place is not Place.DONE]
        return self._clause(others) if others else self.text()

    def counts_text(self) -> str:
        """Return the places as a list: "7 of 8 tasks done, 1 lost"."""
        known = "known to be " if Place.HANDED_OVER in self.places else ""
        done = self.places.get(Place.DONE, 0)
        parts = [f"{done:,} of {plural(self.total, 'task')} {known}{self.done_word}"]
        for place, count in self.places.items():
            if place is not Place.DONE:
                parts.append(f"{count:,} {self.words(place)}")
        return ", ".join(parts)

    def summary(self) -> str:
        """Return the whole finding as one line: "7 of 8 tasks done, 1 lost; 2 workers, 4.0 s"."""
        summary = self.counts_text()
        if self.done_twice:
            summary += f", {self.done_twice:,} {self.repeat_words}"
        summary += f"; {plural(self.workers, 'worker')}"
        if self.seconds or Place.HANDED_OVER not in self.places:
            summary += f", {duration(self.seconds)}"
        return summary

    def words(self, place: Place) -> str:
        """Return the words for a place that has tasks, such as "still queued"."""
        if place is Place.DONE:
            return self.done_word
        if place not in (Place.IN_FLIGHT, Place.WAITING):
            return str(place.value)
        count = self.places[place]
        words = f"still {place.value}"
        if place is Place.IN_FLIGHT and count > 1 and self.workers > 1:
            words = f"still {WITH_WORKERS}"
        if handled := self.unacknowledged.get(place):
            share = "" if handled == count else f"{handled:,} of them "
            words += f" ({share}{HANDLED} but not {ACKNOWLEDGED})"
        return words

    @property
    def repeat_words(self) -> str:
        """The words for the tasks that were finished more than once, such as "done twice"."""
        return repeat_words(self.work_word, self.most_done)

    def _clause(self, places: Sequence[Place]) -> str:
        first, *others = places
        subject = f"{self.places[first]:,} of {self.total:,} tasks"
        if len(self.places) == 1:
            subject = {1: "the only task", 2: "both tasks"}.get(self.total, f"all {self.total:,} tasks")
        parts = [f"{subject} {self._predicate(first)}"]
        parts += [f"{self.places[place]:,} {self._predicate(place)}" for place in others]
        return listed(parts)

    def _predicate(self, place: Place) -> str:
        if place is Place.EXPIRED:
            return str(place.value)
        return f"{_was(self.places[place])} {self.words(place)}"


class Tasks(NamedTuple):
    """A number of tasks, and their labels if there are few enough to name."""

    number: int = 0
    labels: Sequence[str] = ()

    def were(self) -> str:
        """Return a subject with its verb: "task 3 was", "tasks 4 and 6 were", "7 tasks were"."""
        if not self.labels:
            return f"{plural(self.number, 'task')} {_was(self.number)}"
        noun = "task" if self.number == 1 else "tasks"
        return f"{noun} {listed(self.labels)} {_was(self.number)}"


@dataclass(frozen=True)
class Account(Finding):
    """How a run ended, together with what disturbed it and what happened to single tasks on the way.

    Attributes:
        ending: Where the tasks ended up.
        disturbances: The faults and crashes, in order.
        shares: How many tasks each worker finished, if a few workers finished every task exactly once.
        done_twice: The tasks that were finished more than once.
        redelivered: The tasks that RabbitMQ redelivered.
        maybe_twice: How many of those a disconnected program may already have handled.
        most_delivered: The task with the most deliveries.
        most_deliveries: How often that task was delivered, or 0 if no task was delivered more than twice.
        rejected: The lost tasks that a worker rejected.
        retrying: The queued tasks that are waiting for another attempt.
        dead_end: Why dead-lettered tasks were lost, as the ledger's routing says it, or "".
    """

    ending: Ending
    disturbances: Sequence[Disturbance] = ()
    shares: Mapping[str, int] = field(default_factory=dict)
    done_twice: Tasks = Tasks()
    redelivered: Tasks = Tasks()
    maybe_twice: int = 0
    most_delivered: Tasks = Tasks()
    most_deliveries: int = 0
    rejected: Tasks = Tasks()
    retrying: Tasks = Tasks()
    dead_end: str = ""

    def text(self) -> str:
        """Return the whole account: "After Ben crashed, all 6 tasks were done in 3.0 s; task 4 was redelivered"."""
        outcome = self.ending.text()
        if self.shares and not self.disturbances:
            shares = [
                f"{count:,} by {called(name)}" if count else f"none by {called(name)}"
                for name, count in self.shares.items()
            ]
            outcome += f": {listed(shares)}"
        return _sentence(self.disturbances, outcome, [self._rejections(), *self._details(), self.repeats()])

    def headline(self) -> str:
        """Return a shorter account for a title, without the minor faults and the details."""
        disruptions = [disturbance for disturbance in self.disturbances if disturbance.is_disruption]
        return _sentence(disruptions, self.ending.headline(), [self._rejections(), self.repeats()])

    def repeats(self) -> str:
        """Return the most important thing about the tasks that came up more than once, or ""."""
        if self.done_twice.number:
            return f"{self.done_twice.were()} {self.ending.repeat_words}"
        if self.most_deliveries and not self.maybe_twice:
            return f"{self.most_delivered.were()} delivered {self.most_deliveries:,} times"
        if not self.redelivered.number:
            return ""
        clause = f"{self.redelivered.were()} redelivered"
        if self.maybe_twice == self.redelivered.number:
            return f"{clause} and may have been {HANDLED} twice"
        if self.maybe_twice:
            return f"{clause}, and {self.maybe_twice:,} may have been {HANDLED} twice"
        return clause

    def _rejections(self) -> str:
        return f"{self.rejected.were()} {REJECTED_WORDS} and discarded" if self.rejected.number else ""

    def _details(self) -> Iterator[str]:
        if self.retrying.number:
            yield f"{self.retrying.were()} {RETRYING_WORDS}"
        yield self.dead_end


def repeat_words(work_word: str, most_done: int) -> str:
    """Return the words for tasks that were finished two or more times, and at most ``most_done`` times."""
    return f"{work_word} twice" if most_done == 2 else f"{work_word} more than once"


def _sentence(disturbances: Sequence[Disturbance], outcome: str, remarks: Sequence[str]) -> str:
    before = [disturbance.brief() for disturbance in disturbances if not disturbance.is_late]
    afterward = [disturbance.brief() for disturbance in disturbances if disturbance.is_late]
    if before:
        outcome = f"after {joined(before)}, {outcome}"
    clauses = [outcome, *filter(None, remarks)]
    if afterward:
        clauses.append(f"afterward, {joined(afterward)}")
    return capitalized("; ".join(clauses))


def _was(count: int) -> str:
    return "was" if count == 1 else "were"
