"""Define the ready-made strategies. Python, ``labkit compare``, the playground and the website all use these."""

import functools
import zlib
from collections.abc import Sequence
from dataclasses import dataclass, replace
from math import floor
from random import Random
from typing import Any

from labkit.base import checks
from labkit.base.words import plural, some
from labkit.clients.declaration import COMMENT, EVERYWHERE, YES, Support, setting
from labkit.clients.worker_settings import POLLING
from labkit.compare.strategies import pika_lines
from labkit.compare.strategies.layout import DEFAULT_QUEUE, BrokerFeatures, Layout, queue_per_worker
from labkit.compare.strategies.priorities import QUORUM_HIGH_PRIORITY
from labkit.compare.strategies.scaling.strategy import Autoscale as Autoscale
from labkit.compare.strategies.strategy import RACE_ONLY, Strategy, with_settings
from labkit.compare.strategies.support_table import HASH_EXCHANGE
from labkit.compare.strategies.task_attributes import quickest_class
from labkit.results.phrases import quoted
from labkit.results.ranking.focus import LONG, SHORT
from labkit.tasks import Task
from labkit.tasks.typed_durations import parse_duration

QUEUE = pika_lines.literal(DEFAULT_QUEUE)
OWN_QUEUE = 'f"tasks.{worker_number}"'
PREFERRED = 10  # the consumer priority of a preferred worker
QUEUES_PER_GUESS = 16
TWO_QUEUES = "the shorter of two random queues"
MAX_POLL_INTERVAL = 60.0  # seconds


class RoundRobin(Strategy):
    """RabbitMQ delivers each task to the next worker in turn, however busy that worker is."""

    title = "round-robin"
    usual_prefetch = None
    controls = ("ack", "queue_type")


class ConsumerPriorities(Strategy):
    """The fastest workers get a higher priority, so the others get tasks only when the fastest are busy.

    If all workers are equally fast, the first one is preferred. ``priorities`` overrides both rules.
    https://www.rabbitmq.com/docs/consumer-priority
    """

    title = "consumer priorities"
    controls = ("priorities", *Strategy.controls)

    def settings_for(self, worker: int, speeds: Sequence[float]) -> dict[str, Any]:
        if self.priorities:
            return super().settings_for(worker, speeds)
        if min(speeds) == max(speeds):
            return {"priority": PREFERRED if worker == 0 else 0}
        return {"priority": PREFERRED if speeds[worker] == max(speeds) else 0}

    def pika_code(self) -> str:
        worker = pika_lines.limit(self.prefetch)
        if not self.priorities:
            worker.append(f"priority = {PREFERRED} if is_preferred else 0")
        return pika_lines.program(
            self,
            [pika_lines.declare(QUEUE, self.queue_type), *pika_lines.publish(QUEUE)],
            [*worker, self._consume_line(QUEUE, "priority")],
        )


class SingleActiveConsumer(Strategy):
    """One worker gets every task, in order; the others stand by and take over if it fails.

    https://www.rabbitmq.com/docs/consumers#single-active-consumer
    """

    title = "single active consumer"

    def queue_arguments(self, queue: str) -> dict[str, Any]:
        return {"x-single-active-consumer": True}


class PriorityQueue(Strategy):
    """Urgent tasks jump ahead in the queue, but can't overtake tasks that a worker already holds.

    If the tasks have no priorities, the short ones are the urgent ones. https://www.rabbitmq.com/docs/priority
    """

    title = "priority queue"
    needs = "priority"

    def priority_for(self, task: Task) -> int:
        return task.priority

    def layout(self, tasks: Sequence[Task], workers: int, broker: BrokerFeatures) -> Layout:
        layout = super().layout(tasks, workers, broker)
        if self.queue_type != "classic":
            return layout
        highest = max(priority or 0 for _, priority in layout.distinct_destinations)
        queues = {
            queue: {"x-max-priority": highest, **arguments} for queue, arguments in layout.queues.items()
        }
        return replace(layout, queues=queues)

    def pika_code(self) -> str:
        arguments = {"x-max-priority": QUORUM_HIGH_PRIORITY} if self.queue_type == "classic" else {}
        return pika_lines.program(
            self,
            [
                pika_lines.declare(QUEUE, self.queue_type, arguments),
                *pika_lines.publish(QUEUE, f"{QUORUM_HIGH_PRIORITY} if is_urgent else 0"),
            ],
            [*pika_lines.limit(self.prefetch), self._consume_line(QUEUE)],
        )


@checks.known_settings()
@dataclass(frozen=True, eq=False)
class ReservedWorkers(Strategy):
    """Short and long tasks have separate queues, and some workers take only the short ones.

    The first ``reserved`` workers take the class ``reserved_for``: by default, the one with the shortest tasks.
    """

    title = "reserved workers"
    needs = "class"
    controls = ("reserved", *Strategy.controls)

    reserved: int = setting(
        1,
        "how many workers handle only short tasks",
        Support(code=COMMENT),
        check=functools.partial(checks.whole, least=1),
        parse=int,
        example="2",
    )
    reserved_for: str = setting(
        "", "the task class that the reserved workers handle", EVERYWHERE, example=SHORT
    )

    def _queues(self) -> list[str]:
        """Return the reserved queue and the one for all other tasks."""
        reserved = self.reserved_for or SHORT
        return [reserved, LONG if reserved == SHORT else f"not {reserved}"]

    def queue_names(self, tasks: Sequence[Task], workers: int) -> list[str]:
        return self._queues()

    def queue_for(self, task: Task, workers: int) -> str:
        reserved, other = self._queues()
        return reserved if task.task_class == reserved else other

    def queues_for(self, worker: int, queues: Sequence[str]) -> Sequence[str]:
        return queues[:1] if worker < self.reserved else queues[1:]

    def layout(self, tasks: Sequence[Task], workers: int, broker: BrokerFeatures) -> Layout:
        if workers <= self.reserved:
            raise self.impossible(
                f"reserves {plural(self.reserved, 'worker')} out of {workers}, which leaves none for the other tasks",
                do=f"Use at least {self.reserved + 1} workers.",
            )
        classes = list(dict.fromkeys(task.task_class for task in tasks))
        if self.reserved_for and self.reserved_for not in classes:
            raise self.impossible(
                f"reserves workers for the class {self.reserved_for!r}, but no task belongs to that class",
                do=f"The classes are {some([repr(name) for name in classes])}.",
            )
        fitted = with_settings(self, reserved_for=self.reserved_for or quickest_class(tasks))
        return Strategy.layout(fitted, tasks, workers, broker)

    def _own_label_parts(self) -> list[str]:
        if self.reserved == 1 and not self.reserved_for:
            return []
        return [f"{self.reserved} for {self.reserved_for or SHORT} tasks"]

    def pika_code(self) -> str:
        reserved, other = map(pika_lines.literal, self._queues())
        return pika_lines.program(
            self,
            [
                f"for queue in ({reserved}, {other}):",
                f"    {pika_lines.declare('queue', self.queue_type)}",
                *pika_lines.publish(f"{reserved} if is_short else {other}"),
            ],
            [
                *pika_lines.limit(self.prefetch),
                self._consume_line(f"{reserved} if is_reserved else {other}"),
            ],
        )


class QueuePerCustomer(Strategy):
    """Each customer has a queue and workers consume from all of them, so a backlog delays only that customer.

    The prefetch count applies to each consumer, so a worker can hold that many tasks from every queue.
    """

    title = "queue per customer"
    needs = "key"

    def queue_for(self, task: Task, workers: int) -> str:
        return f"{DEFAULT_QUEUE}.{task.key}" if task.key else DEFAULT_QUEUE

    def pika_code(self) -> str:
        queue = 'f"tasks.{customer}"'
        return pika_lines.program(
            self,
            [pika_lines.declare(queue, self.queue_type), *pika_lines.publish(queue)],
            [
                *pika_lines.limit(self.prefetch),
                "for customer in customers:",
                f"    {pika_lines.declare(queue, self.queue_type)}",
                f"    {self._consume_line(queue)}",
            ],
        )


@checks.known_settings()
@dataclass(frozen=True, eq=False)
class QueuePerWorker(Strategy):
    """A hash of the task's key picks one worker's queue, so tasks with the same key stay in order.

    With ``hashing="auto"``, RabbitMQ's consistent-hash exchange picks the queue if its plugin is enabled; otherwise the
    producer does. https://github.com/rabbitmq/rabbitmq-server/tree/main/deps/rabbitmq_consistent_hash_exchange

    Use ``"exchange"`` or ``"producer"`` to choose. The producer uses CRC-32, which usually groups the keys differently.
    """

    title = "queue per worker"
    needs = "key"
    controls = ("hashing", *Strategy.controls)

    hashing: str = setting(
        "auto",
        "where the key is hashed; 'auto' uses the consistent-hash exchange if RabbitMQ has it",
        EVERYWHERE,
        support_of={"exchange": HASH_EXCHANGE},
        choices=("auto", "exchange", "producer"),
    )

    def queue_names(self, tasks: Sequence[Task], workers: int) -> list[str]:
        return queue_per_worker(workers)

    def queue_for(self, task: Task, workers: int) -> str:
        # Not hash(), which differs from one Python process to the next.
        return f"{DEFAULT_QUEUE}.{zlib.crc32(task.key.encode()) % workers + 1}"

    def queues_for(self, worker: int, queues: Sequence[str]) -> Sequence[str]:
        return queues[worker : worker + 1]

    def layout(self, tasks: Sequence[Task], workers: int, broker: BrokerFeatures) -> Layout:
        layout = super().layout(tasks, workers, broker)
        if self._routes_itself() and self.hashing == "exchange":
            raise self.impossible(
                "chooses its queues itself, so hashing=exchange can't apply", do="Leave out hashing."
            )
        if self.hashing == "producer" or self._routes_itself():
            return layout
        if broker.has_hash_exchange is not False:
            return replace(layout, uses_hash_exchange=True)
        if self.hashing == "exchange":
            raise self.impossible(
                "needs the consistent-hash exchange, which isn't available here",
                do="Use hashing=producer, or run: rabbitmq-plugins enable rabbitmq_consistent_hash_exchange",
            )
        note = "The consistent-hash exchange isn't available here, so the producer hashes the keys."
        return replace(layout, notes=(note,))

    def _routes_itself(self) -> bool:
        """Return True for a subclass that replaces the hash."""
        return self._overrides("choose_queue") or type(self).queue_for is not QueuePerWorker.queue_for

    def for_model(self) -> tuple[Strategy, tuple[str, ...]]:
        if self.hashing != "auto" or self._routes_itself():
            return super().for_model()
        note = (
            f"For {quoted(self.label)}, the model hashes the keys in the producer. The consistent-hash exchange would"
            " group them differently."
        )
        return with_settings(self, hashing="producer", name=self.label), (note,)

    def _own_label_parts(self) -> list[str]:
        return [] if self.hashing == "auto" else [f"hashed in the {self.hashing}"]

    def pika_code(self) -> str:
        queue = 'f"tasks.{number}"'
        declare = [
            "for number in range(1, workers + 1):",
            f"    {pika_lines.declare(queue, self.queue_type)}",
        ]
        if self.hashing == "producer":
            producer = [
                *declare,
                "number = zlib.crc32(key.encode()) % workers + 1",
                *pika_lines.publish(queue),
            ]
        else:
            producer = [
                'channel.exchange_declare("by-key", "x-consistent-hash", durable=True)',
                *declare,
                f'    channel.queue_bind({queue}, "by-key", routing_key="1")  # its weight',
                'channel.basic_publish("by-key", key, body)',
            ]
        return pika_lines.program(
            self, producer, [*pika_lines.limit(self.prefetch), self._consume_line(OWN_QUEUE)]
        )


@checks.known_settings()
@dataclass(frozen=True, eq=False)
class Polling(Strategy):
    """Workers fetch one task at a time with basic_get, and sleep for a while when the queue is empty.

    https://www.rabbitmq.com/docs/consumers#polling
    """

    title = "polling"
    usual_prefetch = None
    controls = ("interval", "ack", "queue_type")

    interval: float = setting(
        0.5,
        "how many seconds a worker sleeps when the queue is empty",
        POLLING._replace(code=YES),
        check=functools.partial(checks.number, above=0, most=MAX_POLL_INTERVAL, unit="seconds"),
        parse=parse_duration,
        example="1",
    )

    def settings_for(self, worker: int, speeds: Sequence[float]) -> dict[str, Any]:
        return {**super().settings_for(worker, speeds), "poll_interval": self.interval}

    def _own_label_parts(self) -> list[str]:
        return [] if self.interval == Polling.interval else [f"every {self.interval:g} s"]

    def pika_code(self) -> str:
        return pika_lines.program(
            self,
            [pika_lines.declare(QUEUE, self.queue_type), *pika_lines.publish(QUEUE)],
            [
                "while True:",
                f"    method, properties, body = channel.basic_get({QUEUE}{pika_lines.auto_ack(self.ack)})",
                "    if method is None:",
                f"        time.sleep({self.interval:g})",
                "    else:",
                f"        {pika_lines.callback(self)}(channel, method, properties, body)",
            ],
        )


def _code_with_choice(strategy: Strategy, choice: str) -> str:
    """Return the pika code of a strategy whose producer picks one of the workers' queues with this expression."""
    producer = [
        'queues = [f"tasks.{number}" for number in range(1, workers + 1)]',
        "for queue in queues:",
        f"    {pika_lines.declare('queue', strategy.queue_type)}",
        *(pika_lines.loads(strategy.loads) if strategy.reads_loads else ()),
        f"queue = {choice}",
        *pika_lines.publish("queue"),
    ]
    worker = [*pika_lines.limit(strategy.prefetch), strategy._consume_line(OWN_QUEUE)]
    return pika_lines.program(strategy, producer, worker)


class RandomQueue(Strategy):
    """Each worker has its own queue, and the producer picks one at random for every task."""

    title = "random"
    controls = Strategy.controls

    def choose_queue(self, task: Task, loads: Sequence[int], random: Random) -> int:
        # Not randrange(), which would double the time that the model takes.
        return floor(random.random() * len(loads))

    @property
    def reads_loads(self) -> bool:
        return type(self).choose_queue is not RandomQueue.choose_queue

    def pika_code(self) -> str:
        return _code_with_choice(self, "random.choice(queues)")


@checks.known_settings()
@dataclass(frozen=True, eq=False)
class TwoChoices(Strategy):
    """Each worker has its own queue, and the producer picks the shorter of two random queues for every task.

    With more ``choices``, it compares that many different queues, or all of them if there aren't that many.
    """

    title = "two choices"
    controls = ("choices", "loads", "refresh", *Strategy.controls)

    choices: int = setting(
        2,
        "how many random queues the producer compares",
        EVERYWHERE,
        check=functools.partial(checks.whole, least=1),
        parse=int,
        example="3",
        kw_only=True,
    )

    def choose_queue(self, task: Task, loads: Sequence[int], random: Random) -> int:
        count = len(loads)
        if self.choices != 2:
            return min(random.sample(range(count), min(self.choices, count)), key=loads.__getitem__)
        # This is several times as fast as sample().
        first = floor(random.random() * count)
        second = (first + 1 + floor(random.random() * (count - 1))) % count
        return second if loads[second] < loads[first] else first

    @property
    def label(self) -> str:
        return super().label.replace(f"two choices, choices {self.choices}", plural(self.choices, "choice"))

    @property
    def summary(self) -> str:
        choice = {1: "a random queue", 2: TWO_QUEUES}.get(self.choices)
        return super().summary.replace(
            TWO_QUEUES, choice or f"the shortest of {self.choices:,} random queues"
        )

    def pika_code(self) -> str:
        return _code_with_choice(
            self, f"min(random.sample(queues, min({self.choices}, workers)), key=loads.get)"
        )


class ShortestQueue(Strategy):
    """Each worker has its own queue, and the producer picks the one with the fewest unfinished tasks.

    Ties are broken at random.
    """

    title = "shortest queue"

    def choose_queue(self, task: Task, loads: Sequence[int], random: Random) -> int:
        # Among hundreds of queues, an empty one is found much faster by guessing.
        guesses = len(loads) // QUEUES_PER_GUESS
        while guesses:
            index = floor(random.random() * len(loads))
            if not loads[index]:
                return index
            guesses -= 1
        fewest = min(loads)
        index = loads.index(fewest)
        ties_to_skip = floor(random.random() * loads.count(fewest))
        while ties_to_skip:
            index = loads.index(fewest, index + 1)
            ties_to_skip -= 1
        return index

    def pika_code(self) -> str:
        return _code_with_choice(self, "min(queues, key=lambda queue: (loads[queue], random.random()))")


RoundRobin().register("round-robin")
Strategy(prefetch=1).register("prefetch")
ConsumerPriorities(prefetch=1).register("consumer-priorities")
SingleActiveConsumer(prefetch=1).register("single-active-consumer")
PriorityQueue(prefetch=1).register("priority-queue")
ReservedWorkers(prefetch=1).register("reserved-workers")
QueuePerCustomer(prefetch=1).register("queue-per-customer")
QueuePerWorker(prefetch=1).register("queue-per-worker")
Polling().register("polling")
RandomQueue(prefetch=1).register("random")
TwoChoices(prefetch=1).register("two-choices")
ShortestQueue(prefetch=1).register("shortest-queue")
RACE_ONLY["autoscale"] = Autoscale(prefetch=1)
