"""Read the conditions of a run from its ``about``, which may be missing, edited or from an earlier release."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, TypeGuard

from labkit.base.words import natural
from labkit.ledger.evidence import MOST_PARALLEL
from labkit.results.phrases import one_line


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
        busy: True if other programs kept the computer busy.
        simulated: True if the model worked out the run, and no broker was involved.
        speed_up: How many times as fast as the workload's own clock the run was.
        latency: The one-way delay between the workers and the broker.
        seconds_per_dot: How long one dot was planned to take, or 0 if that is unknown.
        speeds: The speed of each worker, by name.
        poll_intervals: How long each polling worker slept when it found no task, by name.
        workers: The names of the workers that were set up, in order.
        final_speeds: The speed of each of those workers at the end of the run, by name.
        planned_crashes: The ``crash_in`` setting of those workers that had one, by name.
        slots: How many tasks each worker could process at the same time, by name. A missing name means 1.
        is_random: True if the tasks were drawn at random, or if the producer chose their queues, which involves chance.
        program_notes: Sentences about the run's programs, for its explanation.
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
    poll_intervals: Mapping[str, float]
    workers: tuple[str, ...]
    final_speeds: Mapping[str, float]
    planned_crashes: Mapping[str, int]
    slots: Mapping[str, int] = field(default_factory=dict)
    is_random: bool = False
    program_notes: tuple[str, ...] = ()

    @classmethod
    def from_about(cls, about: Mapping[str, Any]) -> Conditions:
        """Return the conditions. A field that is missing or has the wrong type gets a neutral value."""
        speeds = _numbers(about.get("speeds"))
        queue_arguments: dict[str, Any] = {}
        for arguments in _mapping(about.get("queue_arguments")).values():
            queue_arguments.update(_mapping(arguments))
        return cls(
            title=_text(about.get("title")),
            description=_text(about.get("description")),
            focus=_text(about.get("focus")),
            in_turn=_text(about.get("in_turn")),
            notes=tuple(filter(None, map(_text, as_list(about.get("notes"))))),
            program_notes=tuple(filter(None, map(_text, as_list(about.get("program_notes"))))),
            strategy=_mapping(about.get("strategy")),
            queue_arguments=queue_arguments,
            is_baseline=about.get("baseline") is True,
            busy=about.get("busy") is True,
            simulated=about.get("simulated") is True,
            speed_up=_positive(about.get("speed_up")) or 1.0,
            latency=_positive(about.get("latency")),
            # Without the speeds, this is only the lab's default, which the workers may not have used.
            seconds_per_dot=_positive(about.get("seconds_per_dot")) if speeds else 0.0,
            speeds=speeds,
            poll_intervals=_numbers(about.get("poll_intervals")),
            workers=tuple(str(_mapping(worker).get("name")) for worker in as_list(about.get("workers"))),
            final_speeds=_worker_setting(about, "speed"),
            planned_crashes={name: int(task) for name, task in _worker_setting(about, "crash_in").items()},
            slots=_slots(about.get("slots")),
            is_random=about.get("random_workload") is True or about.get("chooses_queues") is True,
        )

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


def is_number(value: object) -> TypeGuard[float]:
    """Return True for a finite number."""
    return isinstance(value, int | float) and math.isfinite(value)


def as_list(value: object) -> list[Any]:
    """Return the value if it is a list, or else an empty list."""
    return value if isinstance(value, list) else []


def _mapping(value: object) -> Mapping[str, Any]:
    return value if isinstance(value, Mapping) else {}


def _text(value: object) -> str:
    return one_line(value) if isinstance(value, str) else ""


def _positive(value: object) -> float:
    return max(0.0, value) if is_number(value) else 0.0


def _worker_setting(about: Mapping[str, Any], setting: str) -> dict[str, float]:
    workers = map(_mapping, as_list(about.get("workers")))
    return _numbers({str(worker.get("name")): worker.get(setting) for worker in workers})


def _slots(value: object) -> dict[str, int]:
    return {name: int(count) for name, count in _numbers(value).items() if 1 <= count <= MOST_PARALLEL}


def _numbers(value: object) -> dict[str, float]:
    return {name: number for name, number in _mapping(value).items() if _positive(number)}
