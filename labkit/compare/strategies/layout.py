"""Describe what a strategy sets up for one workload: its queues, where each task goes, and who consumes what."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import groupby
from typing import Any, NamedTuple, Self

from labkit.clients.worker_settings import DEFAULTS, WorkerSettings

DEFAULT_QUEUE = "tasks"
MAX_QUEUES = 64
MAX_SIMULATED_QUEUES = 10_000
MAX_QUEUE_NAME = 200  # bytes; AMQP allows 255, and the lab adds a prefix
MAX_PRIORITY = 255
ROUTING_SEED = 1  # a race and the model draw the same random numbers for ``choose_queue``


def queue_per_worker(workers: int) -> list[str]:
    """Return the name of each worker's own queue."""
    return [f"{DEFAULT_QUEUE}.{number}" for number in range(1, workers + 1)]


def queue_type_of(arguments: Mapping[str, Any], default: str) -> str:
    """Return the type of a queue. Its own arguments take precedence over the strategy's ``default``."""
    return str(arguments.get("x-queue-type", default))


@dataclass(frozen=True, kw_only=True)
class PlannedSettings(WorkerSettings):
    """The settings that a strategy gives a worker. The comparison supplies any speed or pace that isn't its own."""

    has_own_speed: bool = False
    has_own_pace: bool = False

    @property
    def chosen(self) -> dict[str, Any]:
        """The settings that don't have their defaults, by name. A pace has no default here."""
        chosen = {}
        for name, default in vars(DEFAULTS).items():
            if getattr(self, name) != default or (name == "seconds_per_dot" and self.has_own_pace):
                chosen[name] = getattr(self, name)
        return chosen

    def speed_or(self, speed: float) -> float:
        """Return the worker's own speed, or else the comparison's."""
        return self.speed if self.has_own_speed else speed

    def in_force(self, speed: float, pace: float) -> Self:
        """Return the settings that the worker runs with in a comparison that has this speed and this pace."""
        pace = self.seconds_per_dot if self.has_own_pace else pace
        return self.derive(speed=self.speed_or(speed), seconds_per_dot=pace)

    def true_speed(self, speed: float, pace: float) -> float:
        """Return the speed at which the worker would be just as fast at the comparison's pace."""
        speed = self.speed_or(speed)
        if not self.has_own_pace or pace in (0, self.seconds_per_dot):
            return speed
        return speed * pace / self.seconds_per_dot if self.seconds_per_dot else math.inf


class BrokerFeatures(NamedTuple):
    """What a RabbitMQ can do. The defaults stand for a broker that hasn't been asked yet."""

    version: tuple[int, ...] | None = None
    has_hash_exchange: bool | None = None

    def is_older_than(self, *version: int) -> bool:
        """Return True if the broker is known to be older than this version."""
        return self.version is not None and self.version < version

    def __str__(self) -> str:
        return "RabbitMQ " + ".".join(map(str, self.version or ()))


class Destination(NamedTuple):
    """The queue that a task is published to, and its message priority."""

    queue: str
    priority: int | None = None


class Role(NamedTuple):
    """Workers that consume from the same queues with the same settings."""

    workers: list[int]
    queues: tuple[str, ...]
    settings: PlannedSettings


@dataclass(frozen=True)
class Layout:
    """A strategy's answers for one workload and one team of workers."""

    queues: Mapping[str, Mapping[str, Any]]  # the arguments of each queue, by its short name
    destinations: Mapping[str, Destination]  # by task id
    subscriptions: tuple[tuple[str, ...], ...]  # the queues of each worker
    uses_hash_exchange: bool = False  # the broker, not ``destinations``, then chooses each task's queue
    notes: tuple[str, ...] = ()  # sentences for the user, before the run and in the verdict
    worker_settings: tuple[PlannedSettings, ...] = ()  # of each worker; ``checked_layout`` adds them
    is_chosen_live: bool = False  # ``choose_queue`` picks the queues, so ``destinations`` has only priorities
    caveats: tuple[
        str, ...
    ] = ()  # like ``notes``, but they cast doubt on the label, so the verdict starts with them
    grown: Layout | None = None  # with the workers that are scheduled to join, if there are any
    is_scaled: bool = False  # a scaler decides how many of the workers are running

    @cached_property
    def distinct_destinations(self) -> list[Destination]:
        """Each possible destination once, in order of first appearance."""
        distinct = list(dict.fromkeys(self.destinations.values()))
        if self.is_chosen_live:
            return [Destination(queue, priority) for queue in self.queues for _, priority in distinct]
        return distinct

    @cached_property
    def roles(self) -> list[Role]:
        """The workers in order, with neighbors combined if they have the same queues and settings."""
        parts = list(zip(self.subscriptions, self.worker_settings, strict=True))
        groups = groupby(range(len(parts)), key=parts.__getitem__)
        return [Role(list(workers), queues, settings) for (queues, settings), workers in groups]

    def capacity(self, speeds: Sequence[float]) -> float:
        """Return the seconds of work that the workers can do per second, if none of them has its own pace."""
        team = zip(self.worker_settings, speeds, strict=True)
        return float(sum(settings.speed_or(speed) * settings.concurrency for settings, speed in team))
