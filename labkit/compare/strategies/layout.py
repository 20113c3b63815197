"""Describe what a strategy sets up for one workload: its queues, where each task goes, and who consumes what."""

import math
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cached_property
from itertools import groupby
from typing import Any, NamedTuple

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


def true_speed(settings: Mapping[str, Any], speed: float, pace: float) -> float:
    """Return a worker's speed at the comparison's pace. Its settings may replace both the ``speed`` and the pace."""
    own_speed: float = settings.get("speed", speed)
    own_pace: float = settings.get("seconds_per_dot", pace)
    if not pace or own_pace == pace:
        return own_speed
    return own_speed * pace / own_pace if own_pace else math.inf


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
    settings: Mapping[str, Any]


@dataclass(frozen=True)
class Layout:
    """A strategy's answers for one workload and one team of workers."""

    queues: Mapping[str, Mapping[str, Any]]  # the arguments of each queue, by its short name
    destinations: Mapping[str, Destination]  # by task id
    subscriptions: tuple[tuple[str, ...], ...]  # the queues of each worker
    uses_hash_exchange: bool = False  # the broker, not ``destinations``, then chooses each task's queue
    notes: tuple[str, ...] = ()  # sentences for the user, before the run and in the verdict
    worker_settings: tuple[Mapping[str, Any], ...] = ()  # of each worker; ``checked_layout`` adds them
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
