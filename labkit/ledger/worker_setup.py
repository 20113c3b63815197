"""Describe one worker of a run: who it was, and which settings were in force."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Literal, NamedTuple

from labkit.ledger.limits import Limits

WorkerKind = Literal["thread", "process", "program", "simulated"]


@dataclass(frozen=True)
class Subscription:
    """How a worker receives its tasks.

    ``queue``        its first queue; "" if that isn't known
    ``prefetch``     the prefetch count of each of its consumers, or the most generous one if they differ; 0 means no
                     limit, and doesn't apply if it polls
    ``queues``       all of its queues
    ``priority``     its consumer priority; None if it has none, or if its consumers differ
    ``polls``        True if it calls ``basic_get`` instead of subscribing
    ``concurrency``  its number of slots; 1 if that isn't known
    ``prefetches``   the prefetch count for each of the ``queues``; empty unless they differ
    ``priorities``   the consumer priority for each of the ``queues``; empty unless they differ
    """

    queue: str
    prefetch: int
    queues: tuple[str, ...] = ()
    priority: int | None = None
    polls: bool = False
    concurrency: int = 1
    prefetches: tuple[int, ...] = ()
    priorities: tuple[int | None, ...] = ()

    def __post_init__(self) -> None:
        if self.queue and not self.queues:
            object.__setattr__(self, "queues", (self.queue,))

    @classmethod
    def of_consumers(
        cls,
        queues: Sequence[str],
        prefetches: Sequence[int],
        priorities: Sequence[int | None],
        *,
        polls: bool = False,
        concurrency: int = 1,
    ) -> Subscription:
        """Return the subscription of a worker that has this prefetch count and this priority on each queue."""
        same_prefetch = len(set(prefetches)) == 1
        same_priority = len(set(priorities)) == 1
        return cls(
            queue=queues[0],
            prefetch=max(prefetches) if all(prefetches) else 0,
            queues=tuple(queues),
            priority=priorities[0] if same_priority else None,
            polls=polls,
            concurrency=concurrency,
            prefetches=() if same_prefetch else tuple(prefetches),
            priorities=() if same_priority else tuple(priorities),
        )

    def prefetch_of(self, queue: str) -> int:
        """Return the prefetch count of the worker's consumer on this queue; 0 means no limit."""
        return dict(zip(self.queues, self.prefetches, strict=False)).get(queue, self.prefetch)

    def priority_of(self, queue: str) -> int | None:
        """Return the priority of the worker's consumer on this queue, or None if it has none."""
        return dict(zip(self.queues, self.priorities, strict=False)).get(queue, self.priority)


class Change(NamedTuple):
    """A new value that a running worker got for one of its settings, at a time of the ledger."""

    time: float
    setting: str
    value: Any


@dataclass(frozen=True)
class WorkerSetup:
    """One worker, with the settings that it started with. ``Run.team`` has one for each worker.

    The attributes that aren't listed here are the arguments of ``Lab.workers``. A setting is None if it wasn't used,
    or if the lab doesn't know it, as with the speed of your own program.

    Attributes:
        name: The name that the run shows. A second live "Ada" is "Ada (2)", but a restarted one is "Ada" again.
        id: A number that no other worker of the run has, counting from 1.
        kind: "thread", "process", "program" or "simulated". It's None if the run doesn't say.
        since: When the worker joined, in seconds since the ledger was created.
        subscription: Its ``queues``, ``prefetch`` count (0 for no limit), ``priority`` and ``concurrency``.
        handlers: The kinds of task that it had a handler for.
        retry_delays: The delays of its ``retries``, in seconds.
        retry_limit: The number of attempts that its ``retries`` allowed.
        changes: The ``time``, ``setting`` and ``value`` of each later change, such as a new speed.
        limits: For a program that a tap observed, its prefetch limits after each change: the ``time``, and its
            ``channels``, each with its ``consumers``, its ``shared`` limit and what canceled consumers have ``kept``.
        other_settings: The settings that have no attribute of their own, by name.
    """

    name: str
    id: int = 0
    kind: WorkerKind | None = None
    since: float = 0.0
    subscription: Subscription | None = None
    ack: str | None = None
    ack_when: str | None = None
    on_error: str | None = None
    own_thread: bool | None = None
    reconnect: bool | None = None
    speed: float | None = None
    seconds_per_dot: float | None = None
    latency: float | None = None
    handlers: tuple[str, ...] | None = None
    retry_delays: tuple[float, ...] | None = None
    retry_limit: int | None = None
    dead_letters: bool | None = None
    dead_letter_queue: str | None = None
    poll_interval: float | None = None
    crash_in: int | None = None
    crash_when: str | None = None
    changes: tuple[Change, ...] = ()
    limits: tuple[Limits, ...] = ()
    other_settings: Mapping[str, Any] = field(default_factory=dict, repr=False, hash=False)

    def history(self, setting: str) -> list[Any]:
        """Return each value that a setting has had, oldest first."""
        later = [change.value for change in self.changes if change.setting == setting]
        first = self.other_settings[setting] if setting in self.other_settings else getattr(self, setting)
        return [first, *later]

    @property
    def slots(self) -> int:
        """How many tasks the worker could process at the same time, or 1 if that isn't known."""
        return 1 if self.subscription is None else self.subscription.concurrency

    @property
    def acks_before_work(self) -> bool:
        """True if the worker was ever set to call ``basic_ack`` before it processes a task."""
        return self.ack in ("manual", None) and "before" in self.history("ack_when")
