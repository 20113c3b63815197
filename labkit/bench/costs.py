"""Measure how RabbitMQ's settings affect throughput, as lesson 12 does.

Each function runs the same messages with every setting, using the lab's own producer and workers. The settings take
turns for several rounds, so that a change in the machine's load affects all of them equally.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from statistics import median

from labkit import tasks
from labkit.clients.worker_settings import Ack
from labkit.compare.strategies.strategy import QueueType
from labkit.errors import UsageError
from labkit.lab import Lab
from labkit.ledger import Kind, Ledger
from labkit.tasks import Task

__all__ = ["Rates", "Setting", "Workers", "computing", "publishing", "working"]

MESSAGES = 400  # in a run
COMPUTED_TASKS = 8  # in a run of ``computing``
MAX_FACTOR = 10_000  # a computed task multiplies the numbers up to this: some hundredths of a second
ROUNDS = 3
RUN_TIMEOUT = 60.0  # seconds for one run


@dataclass(frozen=True)
class Setting:
    """How messages are published, stored and consumed in one measurement.

    Attributes:
        prefetch: The worker's prefetch count, or None for no limit.
        ack: ``"manual"`` or ``"automatic"``.
        persistent: Whether the messages are persistent.
        confirms: True waits for a publisher confirm after each message. A number allows that many unconfirmed
            messages at a time.
        queue_type: ``"classic"`` or ``"quorum"``.
        size: The size of each message body, in bytes.
    """

    prefetch: int | None = 100
    ack: Ack = "manual"
    persistent: bool = True
    confirms: bool | int = False  # a number: in windows of this many messages
    queue_type: QueueType = "classic"
    size: int = 64

    def workload(self, count: int) -> list[Task]:
        """Return ``count`` tasks of this size that take no time to process."""
        body = b"x" * self.size
        return [replace(task, body=body) for task in tasks.equal(count, 0)]


@dataclass(frozen=True)
class Workers:
    """A pool of workers for ``computing``.

    Attributes:
        workers: The number of workers.
        processes: If True, each worker is a separate process instead of a thread in this one.
    """

    workers: int = 1
    processes: bool = False


@dataclass
class Rates:
    """The throughput measured with each setting.

    Attributes:
        what: What happened to the messages, such as ``"published"``.
        by_setting: The messages per second in each round, by the name of the setting.

    Example:
        >>> rates = Rates("published", {"transient": [900, 1000, 1100], "confirmed": [240, 250, 260]})
        >>> rates.times("transient", "confirmed")
        4.0
    """

    what: str
    by_setting: dict[str, list[float]] = field(default_factory=dict)

    def median(self, name: str) -> float:
        """Return a setting's median throughput, in messages per second."""
        return median(self.by_setting[name])

    def times(self, fast: str, slow: str) -> float:
        """Return the median throughput of the setting ``fast`` divided by that of the setting ``slow``."""
        return self.median(fast) / self.median(slow)

    def overlap(self, first: str, second: str) -> bool:
        """Return True if the two settings' ranges overlap, in which case the difference may be due to chance."""
        samples = [self.by_setting[first], self.by_setting[second]]
        return max(map(min, samples)) <= min(map(max, samples))

    def __repr__(self) -> str:
        width = max(map(len, self.by_setting))
        return "\n".join(f"{name:{width}}  {self.median(name):9,.0f} per second" for name in self.by_setting)


def publishing(
    lab: Lab, settings: Mapping[str, Setting], *, count: int = MESSAGES, rounds: int = ROUNDS
) -> Rates:
    """Measure how fast a producer publishes with each setting.

    Args:
        lab: The lab to run the measurement in.
        settings: The settings to compare, by name.
        count: The number of messages in each run.
        rounds: How many times to measure each setting.

    Returns:
        The messages per second in each round.

    Raises:
        UsageError: If there is nothing to measure.
    """
    return _measure("published", settings, partial(_publish, lab, count), rounds)


def working(
    lab: Lab, settings: Mapping[str, Setting], *, count: int = MESSAGES, rounds: int = ROUNDS
) -> Rates:
    """Measure how fast one worker drains a queue with each setting.

    Args:
        lab: The lab to run the measurement in.
        settings: The settings to compare, by name.
        count: The number of messages in each run.
        rounds: How many times to measure each setting.

    Returns:
        The messages per second in each round.

    Raises:
        UsageError: If there is nothing to measure.
    """
    return _measure("done", settings, partial(_work, lab, count), rounds)


def computing(
    lab: Lab, pools: Mapping[str, Workers], *, count: int = COMPUTED_TASKS, rounds: int = ROUNDS
) -> Rates:
    """Measure how fast each pool of workers processes CPU-bound tasks.

    Args:
        lab: The lab to run the measurement in.
        pools: The worker pools to compare, by name.
        count: The number of tasks in each run.
        rounds: How many times to measure each pool.

    Returns:
        The tasks per second in each round.

    Raises:
        UsageError: If there is nothing to measure.
    """
    return _measure("computed", pools, partial(_compute, lab, count), rounds)


def in_turns(what: str, functions: Mapping[str, Callable[[], float]], rounds: int) -> Rates:
    """Call each function once in a round, and return the rates that they return."""
    return Rates(what, alternate(functions, rounds))


def alternate[T](functions: Mapping[str, Callable[[], T]], rounds: int) -> dict[str, list[T]]:
    """Call each function once per round, and return their results by name."""
    results: dict[str, list[T]] = {name: [] for name in functions}
    for number in range(rounds):
        # The order alternates so that a gradual change in the machine's speed favors no function.
        names = list(functions) if number % 2 == 0 else list(functions)[::-1]
        for name in names:
            results[name].append(functions[name]())
    return results


def _measure[T](what: str, settings: Mapping[str, T], run: Callable[[T], float], rounds: int) -> Rates:
    if not settings or rounds < 1:
        raise UsageError(
            "There is nothing to measure.", do='Pass settings such as {"one": Setting(prefetch=1)}.'
        )
    return in_turns(what, {name: partial(run, setting) for name, setting in settings.items()}, rounds)


def _publish(lab: Lab, count: int, setting: Setting) -> float:
    queue = lab.queue("costs", type=setting.queue_type)
    lab.publish(
        queue,
        setting.workload(count),
        confirms=setting.confirms,
        persistent=setting.persistent,
        timeout=RUN_TIMEOUT,
    )
    return _rate(lab.ledger, count, Kind.PUBLISHED, [Kind.PUBLISHED, Kind.CONFIRMED])


def _work(lab: Lab, count: int, setting: Setting) -> float:
    queue = lab.queue("costs", type=setting.queue_type)
    # With confirms, because a busy broker drops what it has not confirmed to a quorum queue.
    lab.publish(queue, setting.workload(count), persistent=setting.persistent, timeout=RUN_TIMEOUT)
    lab.wait(lambda: lab.depth(queue)[0] == count, f"{count} messages to be ready", RUN_TIMEOUT)
    lab.workers(1, queue, prefetch=setting.prefetch, ack=setting.ack, loads=False)
    ledger = lab.finish(timeout=RUN_TIMEOUT).ledger
    # From the subscription on: a worker without a limit has everything before it starts with the first.
    return _rate(ledger, count, Kind.CONNECTED, [Kind.FINISHED, Kind.ACKNOWLEDGED])


def _compute(lab: Lab, count: int, pool: Workers) -> float:
    queue = lab.queue("costs")
    work = [tasks.arithmetic("multiply", 1, MAX_FACTOR) for _ in range(count)]
    with lab.tap():  # records what processes do
        start = lab.processes if pool.processes else lab.workers
        start(pool.workers, queue, prefetch=1, loads=False)
        return count / lab.run(work, queue, timeout=RUN_TIMEOUT).makespan


def _rate(ledger: Ledger, count: int, first: Kind, last: Sequence[Kind]) -> float:
    """Return the messages a second between the first event of one kind and the last event of others."""
    began = next(ledger.events([first])).time
    ended = max(event.time for event in ledger.events(last))
    return count / max(ended - began, 1e-9)
