"""Reduce a strategy's layout to the numbers that decide its dispatch. Queues and workers are numbered from 0."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from labkit.base import checks
from labkit.compare.strategies.layout import Layout, PlannedSettings, queue_type_of

NO_LIMIT = 0
# https://www.rabbitmq.com/docs/confirms
QUORUM_DEFAULT_PREFETCH = 2000


Consumer = tuple[int, int]  # a worker and its prefetch limit


class Consumers(NamedTuple):
    """Consumers of one queue that have the same consumer priority."""

    members: Sequence[Consumer]
    priority: int = 0


@dataclass
class ModelQueue:
    """A queue with its consumers, in the order in which they subscribe."""

    consumers: list[Consumers] = field(default_factory=list)
    is_quorum: bool = False


class ModelWorker(NamedTuple):
    """A worker. If it has ``polled_queues``, it sleeps for ``poll_interval`` seconds whenever they are all empty."""

    speed: float = 1.0
    slots: int = 1
    acks_early: bool = False
    polled_queues: tuple[int, ...] = ()
    poll_interval: float = 0.0


@dataclass(frozen=True)
class ModelTopology:
    """The queues and workers of a strategy, and where each task goes.

    Attributes:
        queues: The queues.
        workers: The workers.
        routes: The queue of each task, or None if all tasks go to the first one.
        priorities: The priority that each task has in its queue, or None if all tasks have the same.
    """

    queues: Sequence[ModelQueue]
    workers: Sequence[ModelWorker]
    routes: Sequence[int] | None = None
    priorities: Sequence[int] | None = None

    @classmethod
    def one_queue(cls, speeds: Sequence[float], prefetch: int | None) -> ModelTopology:
        """Return the topology of ``Strategy(prefetch=prefetch)``, without having to look at any task."""
        consumers = Consumers([(worker, prefetch or NO_LIMIT) for worker in range(len(speeds))])
        return cls([ModelQueue([consumers])], [ModelWorker(speed) for speed in speeds])

    @classmethod
    def of(
        cls, layout: Layout, task_ids: Iterable[str], speeds: Sequence[float], pace: float, queue_type: str
    ) -> ModelTopology:
        """Return the topology of a checked layout. It ignores whatever ``check_model`` would name.

        Args:
            layout: The result of ``checked_layout``.
            task_ids: The tasks, in order of arrival.
            speeds: The speed of each worker.
            pace: How long one dot takes, in seconds.
            queue_type: The type of the queues whose arguments don't name one.
        """
        numbers = {name: number for number, name in enumerate(layout.queues)}
        workers = [
            _worker(settings, speed, pace, map(numbers.__getitem__, queues))
            for settings, speed, queues in zip(
                layout.worker_settings, speeds, layout.subscriptions, strict=True
            )
        ]
        return cls(_queues(layout, queue_type), workers, *_routes(layout, task_ids, numbers))


def _worker(settings: PlannedSettings, speed: float, pace: float, queues: Iterable[int]) -> ModelWorker:
    worker = ModelWorker(
        settings.true_speed(speed, pace), settings.concurrency, settings.ack_when == "before"
    )
    if settings.poll_interval is None:
        return worker
    return worker._replace(polled_queues=tuple(queues), poll_interval=settings.poll_interval)


def _queues(layout: Layout, queue_type: str) -> list[ModelQueue]:
    queues = {
        name: ModelQueue(is_quorum=queue_type_of(arguments, queue_type) == "quorum")
        for name, arguments in layout.queues.items()
    }
    for workers, names, settings in layout.roles:
        if settings.polls:
            continue
        # The queues share these lists, since a queue per customer can mean millions of consumers.
        members: dict[int, list[Consumer]] = {}
        for name in names:
            own = settings.on_queue(name)
            queue = queues[name]
            limit = _limit(own, queue)
            if limit not in members:
                members[limit] = [(worker, limit) for worker in workers]
            queue.consumers.append(Consumers(members[limit], own.priority or 0))
    for name, queue in queues.items():
        if layout.queues[name].get("x-single-active-consumer") and queue.consumers:
            # A classic queue ignores consumer priorities here.
            candidates = queue.consumers if queue.is_quorum else queue.consumers[:1]
            active = max(candidates, key=lambda consumers: consumers.priority)
            queue.consumers = [active._replace(members=active.members[:1])]
    return list(queues.values())


def _limit(settings: PlannedSettings, queue: ModelQueue) -> int:
    if settings.ack == "automatic":
        return NO_LIMIT
    default = QUORUM_DEFAULT_PREFETCH if queue.is_quorum else NO_LIMIT
    return int(settings.prefetch or default)


def _routes(
    layout: Layout, task_ids: Iterable[str], numbers: Mapping[str, int]
) -> tuple[list[int] | None, list[int] | None]:
    """Return each task's queue and priority, or None for either if it doesn't tell tasks apart."""
    queue_of = {destination: numbers[destination.queue] for destination in layout.distinct_destinations}
    priority_of = {}
    for destination in layout.distinct_destinations:
        highest = layout.queues[destination.queue].get("x-max-priority")
        priority = destination.priority or 0
        priority_of[destination] = min(priority, highest or 0) if checks.is_whole(highest) else priority
    has_routes = any(queue_of.values()) and not layout.is_chosen_live
    has_priorities = len(set(priority_of.values())) > 1
    if not has_routes and not has_priorities:
        return None, None
    destinations = list(map(layout.destinations.__getitem__, task_ids))
    routes = list(map(queue_of.__getitem__, destinations)) if has_routes else None
    priorities = list(map(priority_of.__getitem__, destinations)) if has_priorities else None
    return routes, priorities
