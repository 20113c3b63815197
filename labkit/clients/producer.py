"""A producer: a thread with a connection of its own that publishes a workload."""

import threading
import time
from collections import deque
from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple

import pika
from pika.channel import Channel
from pika.spec import Basic, BasicProperties

from labkit.base import checks
from labkit.base.words import brief, plural
from labkit.clients.link import SEND_POLL_INTERVAL, Link, unexpected_failure, wait_for_exit
from labkit.errors import (
    AccessRefusedError,
    BrokerDownError,
    BrokerError,
    ForeignQueueError,
    LabError,
    QueueMissingError,
    ResourceAlarmError,
    UsageError,
    WaitTimeoutError,
)
from labkit.ledger import Kind, Ledger
from labkit.tasks import Task
from labkit.tasks.task import APP_ID, MAX_PRIORITY, checked_group, checked_priority

PUBLISHED, CONFIRMED = int(Kind.PUBLISHED), int(Kind.CONFIRMED)  # an Enum's attributes are slow
MAX_UNCONFIRMED = 65_535  # messages that may wait for their confirms
BATCH_SIZE = 100  # messages published before the connection is served again
MAX_UNSENT_BYTES = 262_144  # bytes that wait to be sent, before more is published
ELECTION_TIMEOUT = 10.0  # seconds in which a queue of a cluster that has lost a node may be without a leader


class Route(NamedTuple):
    """Where and how a producer publishes one task.

    Attributes:
        queue: The queue that the message should end up in.
        priority: The message priority, from 0 to 255.
        routing_key: The routing key, for an exchange that doesn't route by queue name. The default is the queue name.
    """

    queue: str
    priority: int | None = None
    routing_key: str | None = None


class NoLeaderError(BrokerError):
    """A quorum queue has lost its leader and has not elected another one yet."""


@checks.known_settings()
class Producer(threading.Thread):
    """A thread that publishes a workload in order, over its own connection, and records that in a ledger.

    You normally get a producer from ``Lab.publish``. If you create one yourself, call ``start`` to run it. If the
    producer fails or is stopped early, the rest of the workload is recorded as never published.

    Args:
        parameters: Where to connect.
        queue: The queue to publish to.
        workload: The tasks to publish.
        ledger: Where to record what the producer does. By default, the producer gets a new ledger.
        name: The producer's name.
        confirms: How many messages may be waiting for a
            `publisher confirm <https://www.rabbitmq.com/docs/confirms#publisher-confirms>`__ at a time. True means
            one, and False or 0 turns confirms off. Messages that are still unconfirmed when the connection is lost
            are published again after reconnecting.
        persistent: Whether to mark the messages as persistent (``delivery_mode=2``).
        rate: The maximum number of tasks per second. By default, each task is published after its own ``delay``.
        exchange: The exchange to publish to. The default exchange routes by queue name.
        mandatory: Whether RabbitMQ should return messages that it can't route to a queue. This requires confirms.
        reconnect: Whether to reconnect and carry on if the connection is lost.
        routes: A ``Route`` for each task that needs a different queue, a priority or a routing key, by task ID. Or
            pass a function that returns a task's ``Route``; it is called just before the task is first published.
        pending: Whether the tasks count as about to be published even before ``start``. By default, the ledger's
            counts don't add up until then, which another thread could see.

    Attributes:
        published: How many tasks have been published. With confirms, a task counts once RabbitMQ has answered.
        error: Why the producer isn't connected or has given up, or None if all is well.

    Raises:
        UsageError: A task is invalid, or a setting is invalid or misspelled.
    """

    def __init__(
        self,
        parameters: pika.connection.Parameters,
        queue: str,
        workload: Iterable[Task],
        *,
        ledger: Ledger | None = None,
        name: str = "producer",
        confirms: bool | int = True,
        persistent: bool = True,
        rate: float | None = None,
        exchange: str = "",
        mandatory: bool = False,
        reconnect: bool = True,
        routes: Mapping[str, Route] | Callable[[Task], Route] | None = None,
        pending: bool = False,
    ) -> None:
        if rate is not None:
            checks.number("rate", rate, above=0, unit="tasks per second, or None")
        if mandatory and not confirms:
            raise UsageError(
                "mandatory=True requires publisher confirms.",
                do="Turn on confirms, because the producer needs them to record returned messages.",
            )
        if ledger is not None and not isinstance(ledger, Ledger):
            raise checks.refused("ledger", ledger, "Use a labkit.ledger.Ledger, or leave it out.")
        checks.text("name", name)
        super().__init__(name=name, daemon=True)
        self._link = Link(
            parameters,
            is_leaving=lambda: self.leaving,
            on_channel=self._on_channel,
            on_disconnect=self._on_disconnect,
        )
        self.reconnect = reconnect
        self.error: LabError | None = None
        self.connections = 0
        self._stopping = False
        self.queue, self.workload = checks.text("queue", queue), _valid_workload(workload)
        self.confirms = (
            confirms if isinstance(confirms, bool) else checks.whole("confirms", confirms, 0, MAX_UNCONFIRMED)
        )
        self.persistent, self.rate, self.exchange, self.mandatory = persistent, rate, exchange, mandatory
        self._choose_route = routes if callable(routes) else None
        self.routes = (
            {} if routes is None or callable(routes) else _valid_routes(routes, self.workload, exchange)
        )
        self._default_route = Route(self.queue)
        queue_of = {task.id: self.routes.get(task.id, self._default_route).queue for task in self.workload}
        self.queues = tuple(dict.fromkeys(queue_of.values())) or (self.queue,)  # all that get a task
        self.ledger = ledger if ledger is not None else Ledger()
        self.published = 0  # tasks that are published, and confirmed or returned if that is asked for
        self._next = 0  # the index in the workload of the first task that was not published yet
        self._to_republish: deque[int] = deque()  # indices of tasks to be published once more
        self._unconfirmed: dict[int, int] = {}  # by publish number: the task's index
        self._publish_number = 0  # of the last message on this connection
        self._returned_ids: set[str | bytes | None] = set()  # ids of messages that reached no queue
        self._has_leader = False  # True once the broker has confirmed a message on this connection
        self._refused_since: float | None = None  # perf_counter() at the first refusal since the last confirm
        self._due = 0.0  # when the next task is to be published, by perf_counter()
        self._timer_set = False  # True while a timer will continue to publish
        self._bytes_sent = 0  # on this connection, when nothing was left to send
        self._failed = False  # True after an error that a new attempt cannot fix
        self.ledger.add(self.workload, pending=pending)
        priority_of = {
            task_id: route.priority for task_id, route in self.routes.items() if route.priority is not None
        }
        if self._choose_route is None:
            self.ledger.routing.add_tasks(queue_of, persistent, priority_of)

    # --- for any thread ----------------------------------------------------------------

    def start(self) -> None:
        """Start publishing. The ledger's counts add up while tasks are still waiting to be published."""
        self.ledger.mark_pending(task.id for task in self.workload)
        try:
            super().start()
        except RuntimeError:
            if not self.is_alive():
                self.ledger.add(self.workload)  # nothing will publish them
            raise

    @property
    def leaving(self) -> bool:
        """Whether the producer has published everything or has been asked to stop."""
        return self._stopping or self.published >= len(self.workload)

    def stop(self, timeout: float | None = 10) -> None:
        """Ask the producer to publish nothing more, and to disconnect once its messages have been confirmed.

        Args:
            timeout: How long to wait, in seconds. Pass None to return immediately.

        Raises:
            WaitTimeoutError: The producer is still busy. It will disconnect once it is done.
        """
        self._stopping = True
        self._link.cancel_backoff()
        self._link.call_in_loop(self._close_if_confirmed)
        wait_for_exit(self, timeout)

    def cut(self) -> bool:
        """Drop the producer's TCP connection, as a network failure would. Return False if it wasn't connected."""
        return self._link.cut()

    def wait(self, timeout: float = 60) -> None:
        """Wait up to ``timeout`` seconds for everything to be published.

        Raises:
            WaitTimeoutError: Publishing didn't finish in time.
            ResourceAlarmError: The broker is blocking publishers because it is low on memory or disk space.
            LabError: The producer gave up because of this error.
        """
        deadline = time.monotonic() + timeout
        while self.is_alive() and time.monotonic() < deadline:
            self.join(0.1)
            self.raise_if_stuck()
        if self.is_alive():
            raise WaitTimeoutError(
                f"{self.name} published only {self.published:,} of {plural(len(self.workload), 'task')}"
                f" in {timeout:g} s.",
                do=str(self.error or "Increase the timeout, or publish fewer tasks."),
            )
        if self.error is not None:
            raise self.error

    def raise_if_stuck(self) -> None:
        """Raise the producer's error if waiting any longer won't help.

        The error is a ``ResourceAlarmError`` if the broker has been blocking this producer for too long.
        """
        error = self.error
        if error is not None and (self._failed or isinstance(error, ResourceAlarmError)):
            raise error

    # --- the connection ----------------------------------------------------------------------

    def run(self) -> None:
        """Connect and publish. This is the thread's main function, so call ``start`` instead."""
        try:
            self._link.connect()
        except Exception as error:
            self.error = unexpected_failure(self.name, error)
        finally:
            self._record_unpublished()

    def _on_channel(self, channel: Channel) -> None:
        # What was not confirmed is published again. The tasks' delays count from now, without catching up.
        self._to_republish = deque(sorted([*self._to_republish, *self._unconfirmed.values()]))
        self._unconfirmed.clear()
        self._returned_ids.clear()
        self._publish_number, self._timer_set, self._due = 0, False, time.perf_counter()
        self._has_leader, self._bytes_sent = False, 0
        if int(self.confirms) == 1:
            self._link.send_unbuffered()
        if self.confirms:
            channel.add_on_return_callback(self._returned)
            channel.confirm_delivery(self._confirmed, callback=self._begin)
        else:
            self._begin()

    def _begin(self, _: object = None) -> None:
        self.connections += 1
        self.error = None
        self._link.reset_backoff()
        self._publish()

    def _on_disconnect(self, error: LabError) -> bool:
        self.error = error
        self._failed = isinstance(
            error, UsageError | QueueMissingError | AccessRefusedError | ForeignQueueError
        )
        return self.reconnect and not self._failed

    def _record_unpublished(self) -> None:
        early = "before it had published all of its tasks"
        if self._stopping or self.error is None:
            reason = f"{self.name} was stopped {early}"
        elif self.connections and isinstance(self.error, BrokerDownError):
            reason = f"{self.name} lost its connection {early}"
        else:
            reason = f"{self.name} failed {early} ({self.error.what.rstrip('.')})"
        # The last task that was taken has no event if the thread failed just before publishing it.
        self.ledger.record_unpublished(self.workload[max(0, self._next - 1) :], reason)

    def _close_if_confirmed(self) -> None:
        if not self._unconfirmed:
            self._link.close()

    # --- publishing --------------------------------------------------------------------------

    def _publish(self) -> None:
        """Publish what may be published now; called in the loop."""
        window = int(self.confirms) or MAX_UNCONFIRMED
        for _ in range(BATCH_SIZE):
            channel = self._link.channel
            if channel is None or self._timer_set or len(self._unconfirmed) >= window:
                return
            index = self._to_republish[0] if self._to_republish else self._next
            if self._stopping or index >= len(self.workload):
                self._close_if_confirmed()
                return
            task, wait = self.workload[index], 0.0
            if pause := (1 / self.rate if self.rate else task.delay):
                wait = self._due + pause - time.perf_counter()
            elif not self.confirms and self._bytes_unsent() > MAX_UNSENT_BYTES:
                wait = SEND_POLL_INTERVAL
            if wait > 0:
                self._publish_in(wait)
                return
            if self._choose_route is not None and not self._add_route(task, self._choose_route):
                return
            self._due += pause
            self._send(channel, index, task)
        self._publish_in(0)

    def _add_route(self, task: Task, choose: Callable[[Task], Route]) -> bool:
        """Choose the task's route, unless it has been published before. Give up and return False if that fails."""
        if task.id in self.routes:
            return True
        try:
            route = _valid_route(choose(task), f"route for task {task.id}", self.exchange)
        except (UsageError, ForeignQueueError) as error:
            self._link.close(error)
            return False
        except Exception as error:  # pika would take it for a broken connection, and reconnect
            what = f"The routes function failed with {type(error).__name__}: {checks.error_text(error)}."
            self._link.close(UsageError(what, do="Return a Route for every task.", field="routes"))
            return False
        self.routes[task.id] = route
        self.ledger.routing.add_task(task.id, route.queue, self.persistent, route.priority)
        return True

    def _bytes_unsent(self) -> int:
        """Return how many bytes wait to be sent, at most: those since everything was sent last."""
        written = self._link.bytes_written
        if not self._link.has_unsent_data:
            self._bytes_sent = written
        return written - self._bytes_sent

    def _publish_in(self, seconds: float) -> None:
        self._timer_set = True
        self._link.call_later(self._timer_expired, seconds)

    def _timer_expired(self) -> None:
        self._timer_set = False
        self._publish()

    def _send(self, channel: Channel, index: int, task: Task) -> None:
        if self._to_republish:
            self._to_republish.popleft()
        else:
            self._next += 1
        self._publish_number += 1
        queue, priority, routing_key = self.routes.get(task.id, self._default_route)
        properties = BasicProperties(
            message_id=task.id,
            content_type=task.content_type,
            delivery_mode=2 if self.persistent else 1,
            priority=priority,
            app_id=APP_ID,
        )
        self.ledger.record(PUBLISHED, task.id)  # first: a worker may get it before basic_publish returns
        if self.confirms:
            self._unconfirmed[self._publish_number] = index
        else:
            self.published += 1
        channel.basic_publish(self.exchange, routing_key or queue, task.body, properties, self.mandatory)

    def _may_lack_leader(self) -> bool:
        """Return True if a refusal may be temporary: a cluster's queue is choosing its leader."""
        if self._has_leader or len(self._link.nodes) == 1:
            return False
        now = time.perf_counter()
        self._refused_since = self._refused_since or now
        return now - self._refused_since < ELECTION_TIMEOUT

    def _returned(self, _: Channel, __: Basic.Return, properties: BasicProperties, ___: bytes) -> None:
        """Note a message that reached no queue; RabbitMQ returns it before it confirms it."""
        self._returned_ids.add(properties.message_id)

    def _confirmed(self, frame: Any) -> None:
        """Record that the broker has confirmed or refused one message, or all up to it."""
        last, accepted = frame.method.delivery_tag, isinstance(frame.method, Basic.Ack)
        if accepted:
            self._has_leader, self._refused_since = True, None
        elif self._may_lack_leader():
            # A quorum queue without a leader refuses messages, and RabbitMQ 3.10 all that follow on this channel.
            self._link.close(
                NoLeaderError(
                    "The queue has no leader right now.", do="Try again once a leader has been elected."
                )
            )
            return
        numbers = [last]
        if frame.method.multiple:
            numbers = [number for number in self._unconfirmed if number <= last]
        for number in numbers:
            if (index := self._unconfirmed.pop(number, None)) is None:
                continue
            task_id = self.workload[index].id
            if task_id in self._returned_ids:
                self.ledger.record(Kind.RETURNED, task_id)
            else:
                self.ledger.record(CONFIRMED if accepted else Kind.NACKED, task_id)
            self.published += 1
        self._publish()


def _valid_workload(workload: Iterable[Task]) -> list[Task]:
    """Return the workload as a list; UsageError if it contains anything but tasks that can be published."""
    advice = 'Use a list of tasks, such as [tasks.dots(3, "hello")] for one task or tasks.equal(10) for ten.'
    if isinstance(workload, str | bytes | bytearray):
        raise checks.refused("The workload", workload, advice)
    try:
        workload = list(workload)
    except TypeError as error:
        raise checks.refused("The workload", workload, advice) from error
    for task in workload:
        if not isinstance(task, Task):
            raise checks.refused("An item in the workload", task, advice)
        if not isinstance(task.body, bytes):
            raise checks.refused("A task's body", task.body, "Use bytes, for example text.encode().")
        checks.text("A task's ID", task.id)
        checks.text("A task's content type", task.content_type)
        if task.delay:
            checks.seconds("A task's delay", task.delay)
        if task.key != "" or task.task_class != "" or task.priority != 0:
            checked_group("A task's key", task.key)
            checked_group("A task's class", task.task_class)
            checked_priority(task.priority)
    if len({task.id for task in workload}) < len(workload):
        raise UsageError(
            "Two tasks in the workload have the same ID.", do="Let tasks.workload(…) assign the IDs."
        )
    return workload


def _valid_routes(routes: Mapping[str, Route], workload: list[Task], exchange: str) -> dict[str, Route]:
    """Return a copy of the routes; UsageError if one is invalid or belongs to no task of the workload."""
    task_ids = {task.id for task in workload}
    valid = {}
    for task_id, route in checks.mapping("routes", routes).items():
        if task_id not in task_ids:
            raise UsageError(
                f"There is a route for {brief(task_id)}, but no task in the workload has that ID.",
                do="Use the tasks' IDs as keys: {task.id: Route(queue)}.",
                field="routes",
            )
        valid[task_id] = _valid_route(route, f"route for task {task_id}", exchange)
    return valid


def _valid_route(route: Route, what: str, exchange: str) -> Route:
    if not isinstance(route, Route):
        raise checks.refused(f"The {what}", route, "Use a Route, for example Route('emails', priority=5).")
    queue, priority, routing_key = route
    checks.text(f"The queue in the {what}", queue)
    if priority is not None:
        priority = checks.whole(f"The priority in the {what}", priority, 0, MAX_PRIORITY)
    if routing_key not in (None, "", queue):
        checks.text(f"The routing key in the {what}", routing_key)
        if not exchange:
            raise UsageError(
                f"The {what} has the routing key {brief(routing_key)}, so the default exchange won't route it to"
                f" {brief(queue)}.",
                do="Pass exchange=…, or leave out the routing key.",
                field="routes",
            )
    return Route(queue, priority, routing_key)
