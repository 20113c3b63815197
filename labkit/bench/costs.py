"""Compare settings of RabbitMQ: publish or consume the same messages with each setting, in turns.

Lesson 12 uses this. The lab's own producer and worker do the work; the rates come from the ledger.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from statistics import median
from typing import TypeVar

from labkit import tasks
from labkit.errors import UsageError
from labkit.lab import Lab
from labkit.ledger import Kind, Ledger
from labkit.tasks import Task

MESSAGES = 400  # in a run
COMPUTED_TASKS = 8  # in a run of ``computing``
MAX_FACTOR = 10_000  # a computed task multiplies the numbers up to this: some hundredths of a second
ROUNDS = 3
RUN_TIMEOUT = 60.0  # seconds for one run
T = TypeVar("T")


@dataclass(frozen=True)
class Setting:
    """How messages are published, stored and consumed.

    ``prefetch``    None: no limit
    ``ack``         "manual" or "automatic"
    ``queue_type``  "classic" or "quorum"
    ``size``        bytes of a message's body
    """

    prefetch: int | None = 100
    ack: str = "manual"
    persistent: bool = True
    confirms: bool | int = False  # a number: in windows of this many messages
    queue_type: str = "classic"
    size: int = 64

    def workload(self, count: int) -> list[Task]:
        """Make ``count`` tasks of this size, without any work in them."""
        body = b"x" * self.size
        return [replace(task, body=body) for task in tasks.equal(count, 0)]


@dataclass(frozen=True)
class Workers:
    """The number of ``workers``, as threads of this Python or as ``processes`` of their own."""

    workers: int = 1
    processes: bool = False


@dataclass
class Rates:
    """Messages a second with each setting, one value for each round."""

    what: str
    by_way: dict[str, list[float]] = field(default_factory=dict)

    def median(self, name: str) -> float:
        """Return the median of this setting's rounds, in messages a second."""
        return median(self.by_way[name])

    def times(self, fast: str, slow: str) -> float:
        """Return how many times as fast one setting is as the other."""
        return self.median(fast) / self.median(slow)

    def overlap(self, one: str, other: str) -> bool:
        """Return True if the rounds of one setting were not all faster than those of the other: it may be chance."""
        one_by_one = self.by_way[one], self.by_way[other]
        return max(map(min, one_by_one)) <= min(map(max, one_by_one))

    def __repr__(self) -> str:
        width = max(map(len, self.by_way))
        return "\n".join(f"{name:{width}}  {self.median(name):9,.0f} a second" for name in self.by_way)


def publishing(
    lab: Lab, ways: Mapping[str, Setting], *, count: int = MESSAGES, rounds: int = ROUNDS
) -> Rates:
    """Publish ``count`` messages with each setting, ``rounds`` times in turns. UsageError without settings."""
    return _measure("published", ways, partial(_publish, lab, count), rounds)


def working(lab: Lab, ways: Mapping[str, Setting], *, count: int = MESSAGES, rounds: int = ROUNDS) -> Rates:
    """Let one worker empty a queue of ``count`` messages with each setting; otherwise as ``publishing``."""
    return _measure("done", ways, partial(_work, lab, count), rounds)


def computing(
    lab: Lab, crews: Mapping[str, Workers], *, count: int = COMPUTED_TASKS, rounds: int = ROUNDS
) -> Rates:
    """Let each group of workers do ``count`` tasks that compute; otherwise as ``publishing``."""
    return _measure("computed", crews, partial(_compute, lab, count), rounds)


def in_turns(what: str, ways: Mapping[str, Callable[[], float]], rounds: int) -> Rates:
    """Call each function once in a round, and return the rates that they return."""
    return Rates(what, alternate(ways, rounds))


def alternate(functions: Mapping[str, Callable[[], T]], rounds: int) -> dict[str, list[T]]:
    """Call each function once per round, and return their results by name."""
    results: dict[str, list[T]] = {name: [] for name in functions}
    for number in range(rounds):
        # The order alternates so that a gradual change in the machine's speed favors no function.
        names = list(functions) if number % 2 == 0 else list(functions)[::-1]
        for name in names:
            results[name].append(functions[name]())
    return results


def _measure(what: str, ways: Mapping[str, T], run: Callable[[T], float], rounds: int) -> Rates:
    if not ways or rounds < 1:
        raise UsageError("There is nothing to measure.", do='Give settings, as {"one": Setting(prefetch=1)}.')
    return in_turns(what, {name: partial(run, way) for name, way in ways.items()}, rounds)


def _publish(lab: Lab, count: int, way: Setting) -> float:
    queue = lab.queue("costs", type=way.queue_type)
    lab.publish(
        queue, way.workload(count), confirms=way.confirms, persistent=way.persistent, timeout=RUN_TIMEOUT
    )
    return _rate(lab.ledger, count, Kind.PUBLISHED, [Kind.PUBLISHED, Kind.CONFIRMED])


def _work(lab: Lab, count: int, way: Setting) -> float:
    queue = lab.queue("costs", type=way.queue_type)
    # With confirms, because a busy broker drops what it has not confirmed to a quorum queue.
    lab.publish(queue, way.workload(count), persistent=way.persistent, timeout=RUN_TIMEOUT)
    lab.wait(lambda: lab.depth(queue)[0] == count, f"{count} messages to be ready", RUN_TIMEOUT)
    lab.workers(1, queue, prefetch=way.prefetch, ack=way.ack, loads=False)
    ledger = lab.finish(timeout=RUN_TIMEOUT).ledger
    # From the subscription on: a worker without a limit has everything before it starts with the first.
    return _rate(ledger, count, Kind.CONNECTED, [Kind.FINISHED, Kind.ACKNOWLEDGED])


def _compute(lab: Lab, count: int, crew: Workers) -> float:
    queue = lab.queue("costs")
    work = [tasks.arithmetic("multiply", 1, MAX_FACTOR) for _ in range(count)]
    with lab.tap():  # records what processes do
        start = lab.processes if crew.processes else lab.workers
        start(crew.workers, queue, prefetch=1, loads=False)
        return count / lab.run(work, queue, timeout=RUN_TIMEOUT).makespan


def _rate(ledger: Ledger, count: int, first: Kind, last: Sequence[Kind]) -> float:
    """Return the messages a second between the first event of one kind and the last event of others."""
    began = next(ledger.events([first])).time
    ended = max(event.time for event in ledger.events(last))
    return count / max(ended - began, 1e-9)
