"""Read the conditions of a run from the records of its workers and from its ``about``."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from labkit.base.words import natural
from labkit.ledger import WorkerSetup
from labkit.results.run_facts.about_values import (
    as_list,
    as_mapping,
    as_numbers,
    as_positive,
    as_sentences,
    as_text,
)


@dataclass(frozen=True)
class Conditions:
    """What the runner recorded about a run. Times are in seconds on the clock, so they include any speed-up.

    Attributes:
        title: The name of the workload, or "".
        description: A description of the workload, or "".
        focus: The focus that was asked for, or "".
        in_turn: A sentence that explains why the strategies didn't race, or "".
        notes: Further sentences for the verdict.
        strategy: The strategy's settings.
        queue_arguments: The arguments of all queues, merged.
        is_baseline: True if this run was chosen as the baseline.
        busy: True if the runner saw other programs keep the computer busy. That is only one sign of a busy
            computer, so ask ``RunFacts.was_busy`` instead.
        simulated: True if the model worked out the run, and no broker was involved.
        speed_up: How many times as fast as the workload's own clock the run was.
        latency: The one-way delay between the workers and the broker.
        seconds_per_dot: How long one dot was planned to take, or 0 if that is unknown.
        speeds: The initial speed of each worker that a comparison had available, by name. It's empty for other runs.
        team: The record of each worker, in the order in which they joined.
        is_random: True if the tasks were drawn at random, or if the producer chose their queues, which involves chance.
        program_notes: Sentences about the run's programs, for its explanation.
        caveats: Sentences that say why the strategy's label may not describe what ran.
        command: The command that started the workers, or "".
    """

    title: str
    description: str
    focus: str
    in_turn: str
    notes: tuple[str, ...]
    strategy: Mapping[str, Any]
    queue_arguments: Mapping[str, Any]
    is_baseline: bool
    busy: bool
    simulated: bool
    speed_up: float
    latency: float
    seconds_per_dot: float
    speeds: Mapping[str, float]
    team: tuple[WorkerSetup, ...]
    is_random: bool = False
    program_notes: tuple[str, ...] = ()
    caveats: tuple[str, ...] = ()
    command: str = ""

    @classmethod
    def from_about(
        cls, about: Mapping[str, Any], recorded: Iterable[WorkerSetup] = (), names: Iterable[str] = ()
    ) -> Conditions:
        """Return the conditions of a run whose ledger has these ``recorded`` workers, and events with these ``names``.

        A field that is missing or has the wrong type gets a neutral value.
        """
        team = tuple(recorded) or tuple(WorkerSetup(name, number) for number, name in enumerate(names, 1))
        # A worker that the strategy has no use for never starts, but still counts toward the ideal time.
        speeds = as_numbers(about.get("speeds"))
        speeds |= {setup.name: setup.speed for setup in team if setup.speed and setup.name in speeds}
        queue_arguments: dict[str, Any] = {}
        for arguments in as_mapping(about.get("queue_arguments")).values():
            queue_arguments.update(as_mapping(arguments))
        return cls(
            title=as_text(about.get("title")),
            description=as_text(about.get("description")),
            focus=as_text(about.get("focus")),
            in_turn=as_text(about.get("in_turn")),
            notes=tuple(filter(None, map(as_text, as_list(about.get("notes"))))),
            program_notes=tuple(filter(None, map(as_text, as_list(about.get("program_notes"))))),
            caveats=as_sentences(about.get("caveats")),
            command=as_text(about.get("command")),
            strategy=as_mapping(about.get("strategy")),
            queue_arguments=queue_arguments,
            is_baseline=about.get("baseline") is True,
            busy=about.get("busy") is True,
            simulated=about.get("simulated") is True,
            speed_up=as_positive(about.get("speed_up")) or 1.0,
            latency=as_positive(about.get("latency")),
            # Without the speeds, this is only the lab's default, which the workers may not have used.
            seconds_per_dot=as_positive(about.get("seconds_per_dot")) if speeds else 0.0,
            speeds=speeds,
            team=team,
            is_random=about.get("random_workload") is True or about.get("chooses_queues") is True,
        )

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
