"""Declare the conditions of a run, and convert them to and from the plain data in ``run.about``."""

import copy
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, fields
from functools import cached_property, partial
from typing import Any

from labkit.base.words import natural
from labkit.ledger import WorkerSetup
from labkit.results.run_facts.about_values import (
    as_mapping,
    as_mappings,
    as_numbers,
    as_positive,
    as_sentences,
    as_text,
    as_texts,
    is_true,
)
from labkit.results.run_facts.fault_records import FaultRecord, as_faults
from labkit.results.run_facts.scaling import Scaling
from labkit.results.run_facts.team import about_team

# Where a run comes from
LAB = "lab"
RACE = "race"
MODEL = "model"


def _entry(parse: Callable[[object], object], *always_in: str) -> Any:
    """Declare a key of ``about``. ``parse`` turns a missing or damaged value into the default.

    The default is written only for the origins in ``always_in``, where scripts can count on the key.
    """
    return field(default_factory=partial(parse, None), metadata={"parse": parse, "always_in": always_in})


@dataclass(frozen=True)
class Conditions:
    """What the runner recorded about a run. Times are in seconds on the clock, so they include any speed-up."""

    # The workload
    title: str = _entry(as_text, RACE, MODEL)
    description: str = _entry(as_text, RACE, MODEL)
    failing: str = _entry(as_text)  # how many tasks the lab made fail: "6 tasks fail once"
    random_workload: bool = _entry(is_true, MODEL)  # the tasks were drawn at random
    # How many times as fast as the workload's own clock the run was
    speed_up: float = _entry(lambda value: as_positive(value) or 1.0, RACE, MODEL)
    seconds_per_dot: float = _entry(as_positive, LAB, RACE, MODEL)  # the runner's setting; see ``pace``

    # The strategy and its queues
    strategy: Mapping[str, Any] = _entry(as_mapping)  # its settings
    baseline: bool = _entry(is_true, RACE, MODEL)  # it was chosen as the baseline
    queues: tuple[str, ...] = _entry(as_texts, LAB)  # in the order in which they were declared
    queue_arguments: Mapping[str, Mapping[str, Any]] = _entry(as_mappings)  # by queue
    chooses_queues: bool = _entry(is_true)  # the producer chose each task's queue as it published
    scaling: Scaling | None = _entry(Scaling.from_about)  # with the ledger's times

    # The workers
    team: tuple[WorkerSetup, ...] = ()  # in the order in which they joined
    speeds: Mapping[str, float] = _entry(as_numbers)  # initial, by name; empty outside a comparison
    latency: float = _entry(as_positive, RACE, MODEL)  # one way, between the workers and the broker
    command: str = _entry(as_text)  # the user's command that started them

    # The circumstances
    compared: bool = False  # the run was part of a comparison
    simulated: bool = _entry(is_true)  # the model worked out the run, and no broker was involved
    busy: bool = _entry(is_true, RACE)  # only one sign of a busy computer, so ask ``RunFacts.was_busy``
    faults: tuple[FaultRecord, ...] = ()  # injected, and hit; ``faults_that_hit`` writes their entry
    scheduled_faults: tuple[str, ...] = _entry(as_texts)  # their names, whether or not they hit

    # For the verdict and the explanation
    focus: str = _entry(as_text, MODEL)  # the focus that was asked for
    deadline: float = _entry(as_positive)  # as it was asked for, in the workload's own seconds, or 0
    in_turn: str = _entry(as_text, RACE)  # why the strategies didn't race
    caveats: tuple[str, ...] = _entry(as_sentences)  # why the strategy's label may not describe what ran
    notes: tuple[str, ...] = _entry(as_texts, RACE, MODEL)  # further sentences for the verdict
    program_notes: tuple[str, ...] = _entry(as_texts)  # sentences about the run's programs

    @classmethod
    def from_about(
        cls, about: Mapping[str, Any], recorded: Iterable[WorkerSetup] = (), names: Iterable[str] = ()
    ) -> Conditions:
        """Return the conditions of a run whose ledger has ``recorded`` workers, and events with these ``names``."""
        team = tuple(recorded) or tuple(WorkerSetup(name, number) for number, name in enumerate(names, 1))
        values = {key: entry["parse"](about.get(key)) for key, entry in _ENTRIES.items()}
        # A worker that the strategy has no use for never starts, but still counts toward the ideal time.
        speeds = values["speeds"]
        speeds |= {setup.name: setup.speed for setup in team if setup.speed and setup.name in speeds}
        return cls(**values, faults=as_faults(about.get("faults")), compared="strategy" in about, team=team)

    def to_about(self) -> dict[str, Any]:
        """Return the entries for ``run.about``."""
        origin = LAB
        if self.compared:
            origin = MODEL if self.simulated else RACE
        about = about_team(self.team, compared=self.compared)
        for key, entry in _ENTRIES.items():
            value = getattr(self, key)
            if isinstance(value, Scaling):
                about[key] = value.to_about()
            elif origin in entry["always_in"] or value != entry["parse"](None):
                about[key] = list(value) if isinstance(value, tuple) else copy.deepcopy(value)
        return about

    @property
    def pace(self) -> float:
        """How long one dot was planned to take, or 0 if that is unknown."""
        # Without the speeds, the setting is only the lab's default, which the workers may not have used.
        return self.seconds_per_dot if self.speeds else 0.0

    @property
    def is_random(self) -> bool:
        """True if another seed would change the run."""
        return self.random_workload or self.chooses_queues

    def any_queue_has(self, argument: str) -> bool:
        """Return True if any of the strategy's queues was declared with this argument."""
        return any(argument in arguments for arguments in self.queue_arguments.values())

    def any_queue_is(self, queue_type: str) -> bool:
        """Return True if any of the strategy's queues was declared with this type, such as "quorum"."""
        return any(arguments.get("x-queue-type") == queue_type for arguments in self.queue_arguments.values())

    @cached_property
    def workers(self) -> tuple[str, ...]:
        """The names of the built-in threads, or of the model's workers, in order."""
        return tuple(
            dict.fromkeys(setup.name for setup in self.team if setup.kind in ("thread", "simulated"))
        )

    @cached_property
    def final_speeds(self) -> dict[str, float]:
        """The speed of each worker at the end, by name, unless it's unknown or a predecessor's was different."""
        speeds: dict[str, float | None] = {}
        for setup in self.team:
            speed = setup.history("speed")[-1] if setup.kind else None
            speeds[setup.name] = speed if speeds.get(setup.name, speed) == speed else None
        return {name: speed for name, speed in speeds.items() if speed}

    @cached_property
    def poll_intervals(self) -> dict[str, float]:
        """How long each polling worker slept when it found no task, by name."""
        return {setup.name: setup.poll_interval for setup in self.team if setup.poll_interval}

    @cached_property
    def planned_crashes(self) -> dict[str, int]:
        """The ``crash_in`` setting of the workers that had one, by name."""
        return {setup.name: setup.crash_in for setup in self.team if setup.crash_in}

    @cached_property
    def slots(self) -> dict[str, int]:
        """The most tasks that each worker could process at the same time, by name. A missing name means 1."""
        slots: dict[str, int] = {}
        for setup in self.team:
            is_listed = setup.slots > 1 or setup.name in self.speeds
            if is_listed and setup.slots > slots.get(setup.name, 0):
                slots[setup.name] = setup.slots
        return slots

    def slots_of(self, worker: str) -> int:
        """Return how many tasks this worker could process at the same time."""
        return self.slots.get(worker, 1)

    def any_pool(self, workers: Iterable[str]) -> bool:
        """Return True if any of these workers had more than one slot."""
        return any(self.slots_of(worker) > 1 for worker in workers)

    def in_order(self, workers: Iterable[str]) -> list[str]:
        """Return the workers in the order in which they were set up, and then the others by name."""
        order = {name: number for number, name in enumerate(self.workers)}
        return sorted(workers, key=lambda name: (order.get(name, len(self.workers)), natural(name)))


_ENTRIES = {entry.name: entry.metadata for entry in fields(Conditions) if entry.metadata}
