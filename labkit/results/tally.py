"""Count where a run's tasks are and how the run ended, in the terms that pictures and their captions use."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from math import inf

from labkit.ledger import Kind, Outcome
from labkit.ledger.evidence import Evidence
from labkit.ledger.interventions import Intervention
from labkit.ledger.lab_actions import Action
from labkit.ledger.task_states import IN_FLIGHT, LOST, WAITING
from labkit.results.facts import RunFacts
from labkit.results.run_history import lab_interventions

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
        self._unacked_finishes = sightings.unacked_finishes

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
        return self._times_done[task] + self._unacked_finishes[task]

    def done_twice(self) -> list[int]:
        """Return the tasks that were finished more than once."""
        # This is asked for every frame, and searching the bytes is much faster than looking at each task.
        if not self._unacked_finishes and not self._times_done.strip(b"\0\1"):
            return []
        return [task for task in range(self.total) if self.times_done(task) > 1]

    def done_but_queued(self) -> list[int]:
        """Return the tasks that were finished, but went back to the queue for lack of an acknowledgement."""
        return [task for task in self.tasks(WAITING) if self.times_done(task)]

    def done_but_held(self) -> list[int]:
        """Return the tasks that were finished, but are still with a worker for lack of an acknowledgement."""
        return [task for task in self.tasks(IN_FLIGHT) if self.times_done(task)]


@dataclass(frozen=True)
class Ending:
    """How a run ended.

    Attributes:
        tally: Where the tasks ended up.
        done_word: What is known of the finished tasks: "done", "acknowledged", or "done or acknowledged".
        duration: The seconds from the first task until the last one finished.
        finished: How many tasks each worker finished, by name.
        crashed: The workers that crashed without the lab's help and didn't come back.
        restarts: How often the broker came back after going down.
        repeated_deliveries: How often each task was delivered, by task number, if it was more than once.
        interventions: What the lab did that may have affected the result.
        afterward: The restarts that the lab began only after every task was done, and the kills that came too late
            to have caused the run's losses.
        skipped: The tasks that count as done, although a program seems to have skipped their work.
    """

    tally: Tally
    done_word: str
    duration: float
    finished: Mapping[str, int]
    crashed: Sequence[str]
    restarts: int
    repeated_deliveries: Mapping[int, int]
    interventions: Sequence[Intervention]
    afterward: Sequence[Intervention] = ()
    skipped: Sequence[int] = ()


def tally_of(facts: RunFacts, sightings: Sightings) -> Tally:
    """Return where the tasks of a run ended up."""
    return Tally(facts.ledger.task_columns(), facts.once(_last_ends), sightings)


def ending_of(facts: RunFacts, sightings: Sightings) -> Ending:
    """Return how a run ended. Without any sightings, the answer depends only on what the run recorded."""
    records = [record for name, record in facts.records.items() if name in facts.workers]
    all_observed = all(not record.work_hidden or record.name in sightings.observed for record in records)
    ended_by_lab = {
        deed.client
        for deed in facts.interventions
        if deed.effect is Kind.CRASHED
        and deed.time - facts.start == facts.connections[deed.client].disconnects[-1].time
    }
    repeated = facts.repeated_deliveries
    deeds = _notable_interventions(facts)
    afterward = [deed for deed in deeds if deed.effect is Kind.BROKER_DOWN and deed.time > facts.all_done_at]
    afterward += _kills_after_the_losses(facts, deeds)
    return Ending(
        tally=tally_of(facts, sightings),
        done_word=Evidence.WORK.value if all_observed else facts.done_word,
        duration=max(facts.makespan, sightings.last_unacked_finish - (facts.first_task or 0.0)),
        finished={
            record.name: sightings.finished.get(record.name, facts.tasks_per_worker[record.name])
            for record in records
            if record.connections
        },
        crashed=[
            record.name
            for record in records
            if record.state == "crashed"
            and record.name not in ended_by_lab
            and (not record.work_hidden or record.name in sightings.programs)
        ],
        restarts=max(0, facts.restarts - len(afterward)),
        repeated_deliveries={
            task: repeated[task_id]
            for task, task_id in enumerate(facts.ledger.task_ids())
            if task_id in repeated
        },
        interventions=[deed for deed in deeds if deed not in afterward],
        afterward=afterward,
        skipped=[
            task for task, task_id in enumerate(facts.ledger.task_ids()) if task_id in facts.only_skipped
        ],
    )


def _notable_interventions(facts: RunFacts) -> list[Intervention]:
    """Return what the lab did, except for stopping workers after the last task or as its way of ending a loop."""
    ends = [deed.time for deed in facts.interventions if deed.action is Action.END_LOOP]
    if facts.counts.done == facts.counts.total:
        ends.append((facts.first_task or 0.0) + facts.makespan)
    end = min(ends, default=inf)
    return [deed for deed in lab_interventions(facts) if deed.action is not Action.STOP or deed.time < end]


def _kills_after_the_losses(facts: RunFacts, deeds: Sequence[Intervention]) -> list[Intervention]:
    """Return the kills that came when every task was already done, or had failed and been deleted."""
    counts = facts.counts
    kills = [deed for deed in deeds if deed.effect is Kind.CRASHED]
    if not (kills and counts.lost) or counts.done + counts.lost < counts.total:
        return []
    last_end = 0.0
    for delivery in facts.ledger.deliveries():
        is_deleted = delivery.acked_early or delivery.end in (Kind.ACKNOWLEDGED, Kind.REJECTED)
        if delivery.ended is None or not (delivery.result and is_deleted):
            return []
        last_end = max(last_end, delivery.ended)
    return [kill for kill in kills if kill.time > last_end]


def _last_ends(facts: RunFacts) -> dict[int, int]:
    """Return the kind of event that ended each task's last delivery, if any task was refused."""
    if not any(facts.ledger.events(end for _, end in _REFUSED)):
        return {}
    return {delivery.task: delivery.end for delivery in facts.ledger.deliveries()}
