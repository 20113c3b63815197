"""Keep track of where each task of a run is, and of what the lab knows about the finished ones."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import compress

from labkit.ledger import Kind, Outcome, WorkerRecord
from labkit.ledger.task_states import DONE, LOST, MAX_TIMES_DONE, WAITING
from labkit.results.explanation import ending
from labkit.results.run_facts.facts import RunFacts

# Places in addition to the ledger's outcomes
REJECTED = len(Outcome)
RETRYING = REJECTED + 1
# A task's place, by its outcome and by how its last delivery ended
_REFUSED: dict[tuple[int, int], int] = {(LOST, Kind.REJECTED): REJECTED, (WAITING, Kind.DELAYED): RETRYING}


@dataclass
class Sightings:
    """What a live picture learned from programs' output and from the broker. The run itself doesn't record this.

    Attributes:
        places: Where tasks turned out to be, by task number.
        unacked_finishes: How often a program reported finishing a task that it didn't acknowledge, by task number.
        last_unacked_finish: The ledger's time of the last such report.
        finished: How many tasks each program that reports its work has finished, by name.
        observed: The workers whose work is known in full.
        programs: The workers that the lab started as programs. If one of them vanishes, it has crashed.
    """

    places: dict[int, int] = field(default_factory=dict)
    unacked_finishes: Counter[int] = field(default_factory=Counter)
    last_unacked_finish: float = 0.0
    finished: dict[str, int] = field(default_factory=dict)
    observed: set[str] = field(default_factory=set)
    programs: set[str] = field(default_factory=set)


class Tally:
    """The place of each task, and how often it has been finished. Tasks are identified by their numbers.

    ``columns`` are those of ``Ledger.task_columns``. ``last_ends`` has the kind of event that ended a task's last
    delivery, at least for the tasks that were refused.
    """

    def __init__(
        self, columns: tuple[bytes, bytes], last_ends: Mapping[int, int], sightings: Sightings
    ) -> None:
        outcomes, self._times_done = columns
        self.places = bytearray(outcomes)
        for task, end in last_ends.items():
            self.places[task] = _REFUSED.get((self.places[task], end), self.places[task])
        for task, place in sightings.places.items():
            self.places[task] = place
        if sightings.unacked_finishes:
            times_done = bytearray(self._times_done)
            for task, times in sightings.unacked_finishes.items():
                times_done[task] = min(MAX_TIMES_DONE, times_done[task] + times)
            self._times_done = bytes(times_done)
        self._sightings = sightings

    @property
    def total(self) -> int:
        """The number of tasks, including those that were never published."""
        return len(self.places)

    def count(self, *places: int) -> int:
        """Return the number of tasks in these places."""
        return sum(map(self.places.count, places))

    def tasks(self, place: int) -> Iterator[int]:
        """Yield the tasks in a place, in the order they were published."""
        task = -1
        while (task := self.places.find(place, task + 1)) >= 0:
            yield task

    def times_done(self, task: int) -> int:
        """Return how often a task is known to have been finished."""
        return self._times_done[task]

    def done_twice(self) -> list[int]:
        """Return the tasks that were finished more than once."""
        # This is asked for every frame, and searching the bytes is much faster than looking at each task.
        if not self._times_done.strip(b"\0\1"):
            return []
        return [task for task, times in enumerate(self._times_done) if times > 1]

    def most_done(self) -> int:
        """Return how often the most repeated task was finished."""
        return max(self._times_done, default=0)

    def places_of_finished(self) -> bytes:
        """Return the place of each task that has been finished at least once."""
        return bytes(compress(self.places, self._times_done))

    def worker_word(self, worker: WorkerRecord) -> str:
        """Return what the lab knows about each attempt that this worker has finished."""
        if not worker.is_process:
            return ending.DONE
        if worker.probed or worker.name in self._sightings.observed:
            return ending.HANDLED
        return worker.evidence.value

    def work_word(self, workers: Sequence[WorkerRecord]) -> str:
        """Return what the lab knows about the attempts that these workers have finished."""
        return ending.HANDLED if self._sightings.unacked_finishes else _either(self._words(workers))

    def done_word(self, workers: Sequence[WorkerRecord], *, skipped: int) -> str:
        """Return what the lab knows about the tasks that count as done, other than the ``skipped`` ones."""
        words = self._words(workers)
        if ending.HANDLED in words and not skipped and self._acks_are_the_done_tasks(workers):
            words = (words - {ending.HANDLED}) | {ending.ACKNOWLEDGED}
        return _either(words)

    def _words(self, workers: Sequence[WorkerRecord]) -> set[str]:
        active = [worker for worker in workers if worker.done or self._sightings.finished.get(worker.name)]
        return {
            ending.ACKNOWLEDGED if worker.foreign else self.worker_word(worker)
            for worker in active or workers
        }

    def _acks_are_the_done_tasks(self, workers: Sequence[WorkerRecord]) -> bool:
        """Return False if a number of "acknowledged" tasks would be wrong, because a lost task had an ack too."""
        if any(worker.auto_ack or worker.automatic for worker in workers):
            return False
        # A callback that sends its ack returns a moment later.
        unfinished = sum(len(worker.held) - worker.unacknowledged for worker in workers)
        return sum(worker.acknowledged for worker in workers) - unfinished == self.count(DONE)


def _either(words: set[str]) -> str:
    known = [word for word in (ending.DONE, ending.HANDLED, ending.ACKNOWLEDGED) if word in words]
    return " or ".join(known) or ending.DONE


def tally_of(facts: RunFacts, sightings: Sightings) -> Tally:
    """Return where the tasks of a run ended up."""
    return Tally(facts.ledger.task_columns(), facts.once(_last_ends), sightings)


def _last_ends(facts: RunFacts) -> dict[int, int]:
    """Return the kind of event that ended each task's last delivery, if any task was refused."""
    if not any(facts.ledger.events({Kind.REJECTED, Kind.DELAYED, Kind.RETRIED})):
        return {}
    return {delivery.task: delivery.end for delivery in facts.ledger.deliveries()}
