"""The queue of one trial, in a virtual host of its own: a program may declare more queues, with fixed names.

The program may redeclare the queue, even with different arguments. Without permission to create virtual hosts, a
queue with a hard-coded name must not exist yet, and its trials run one at a time.
"""

import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from pika.exceptions import AMQPError, ChannelClosedByBroker, UnroutableError

from labkit.base.log import ignoring, logger
from labkit.brokers import Broker
from labkit.brokers.ownership import Ownership
from labkit.errors import ManagementError, UsageError
from labkit.experiments import virtual_host
from labkit.management.api_objects import Queue
from labkit.tap.trial import TrialQueues
from labkit.tasks import fresh_id
from labkit.tools.judge.messages.sample_tasks import SampleTask
from labkit.tools.judge.messages.user_tasks import UserTask

VHOST_TIMEOUT, VHOST_INTERVAL = 300.0, 0.5  # seconds until one must be free, and between two attempts
VHOST_PREFIX = "judge-"


@dataclass
class KnownQueue:
    """What the first trial has found out of the program's queue: its ``name`` if that is fixed, and who declares it.

    Where the judge may create no virtual hosts, all trials use the ``shared`` record of what they have created.
    """

    name: str = ""
    declared_by_program: bool = False
    shared: Ownership | None = None

    def delete_created(self) -> None:
        if self.shared is not None:
            self.shared.delete_created()


class TrialQueue:
    """The queue of the ``trial``; ``arguments`` are those that the user knows, for a program that does not declare it.

    Where the judge may create no virtual hosts, the queue is in the broker's, and has a unique name, or one that
    no queue had before.
    """

    def __init__(
        self, broker: Broker, trial: str, arguments: Mapping[str, Any] | None, known: KnownQueue
    ) -> None:
        self.known, self._vhost = known, _open_vhost(broker, trial)
        self.broker, self.in_own_vhost = self._vhost.broker, self._vhost.is_own
        self.ownership = self._vhost.ownership
        if not self.in_own_vhost:
            self.ownership = known.shared = known.shared or self.ownership
        self.parameters = self.broker.parameters("judge")
        self._queues = TrialQueues(self.parameters)
        self._arguments, self.user_knows = {"x-queue-type": "classic", **(arguments or {})}, bool(arguments)
        self.name = known.name or f"{trial}-{fresh_id()}"
        self._claim(self.name)
        if not known.declared_by_program:
            self.declare()

    @property
    def is_only_one(self) -> bool:
        """True if all trials use this very queue, so that only one can run at a time."""
        return bool(self.known.name) and not self.in_own_vhost

    def expect(self, name: str) -> None:
        """Let further trials use this queue, which the program declares itself."""
        self.known.declared_by_program = True
        if name != self.name:  # otherwise the program takes the name from the judge
            self.known.name = name

    def close(self) -> None:
        """Delete the queue, and the trial's own virtual host with all that the program has declared."""
        self._queues.__exit__(None)
        if self.in_own_vhost:  # otherwise other trials may still use what it has created
            self.ownership.delete_created()
        with ignoring(ManagementError):
            self._vhost.close()

    def use(self, name: str) -> None:
        """Go on with another queue, which the program consumes from; further trials use it from the beginning."""
        self._claim(name)
        self.name = self.known.name = name

    def _claim(self, name: str) -> None:
        """Make this queue the trial's, to be deleted with it. Raises ForeignQueueError if it's somebody else's."""
        self.ownership.claim_queue(self.broker.vhost, name, self._arguments)
        self._queues.names.append(name)

    def settings(self, declared: Queue | None) -> Queue:
        """Return how the queue was ``declared`` by the program, or else by the judge."""
        return declared or Queue(self.name, arguments=self._arguments)

    def declare(self, like: Queue | None = None) -> None:
        queue = self.settings(like)
        # An exclusive queue is private, too, but RabbitMQ does not let the judge delete it.
        self._queues.declare(self.name, queue.arguments, durable=queue.durable, auto_delete=queue.private)

    def delete(self) -> None:
        self._queues.channel.queue_delete(self.name)

    def publish(self, tasks: Sequence[SampleTask]) -> None:
        """Publish the tasks. If the queue does not exist, they are lost, as any client's would be."""
        for task in tasks:
            # In a shared virtual host, the task's own exchange may also lead to real queues.
            if not (self.in_own_vhost and self._publish_by_route(task)):
                with ignoring(UnroutableError):
                    self._queues.publish(self.name, [(task.body, task.properties)])

    def _publish_by_route(self, task: SampleTask) -> bool:
        """Publish the task with its recorded routing key, which a program may depend on. Return True if that worked."""
        if not isinstance(task, UserTask) or not task.exchange or task.routing_key is None:
            return False
        with ignoring(UnroutableError, ChannelClosedByBroker):  # the exchange or the queue may not exist
            channel = self._queues.channel
            # A queue that a trial has deleted and declared again has lost its bindings.
            channel.queue_bind(self.name, task.exchange, task.routing_key)
            channel.confirm_delivery()
            channel.basic_publish(task.exchange, task.routing_key, task.body, task.properties, mandatory=True)
            return True
        return False

    def ready_count(self) -> int:
        """Return how many tasks wait in the queue; none if RabbitMQ has deleted it."""
        with ignoring(AMQPError):
            return self._queues.ready_count(self.name)
        return 0


def _open_vhost(broker: Broker, trial: str) -> virtual_host.SharedVirtualHost:
    """Return a virtual host for the trial. In a class, where there are only a few, it may have to wait for another."""
    deadline = time.perf_counter() + VHOST_TIMEOUT
    while True:
        try:
            return virtual_host.open_vhost(broker, f"{VHOST_PREFIX}{trial}", like_ordinary=True)
        except ManagementError:  # the checks for somebody else's queues then say what's wrong
            logger.debug("Falling back to a shared virtual host", exc_info=True)
            return virtual_host.SharedVirtualHost(broker)
        except UsageError:
            if time.perf_counter() > deadline:
                raise
            time.sleep(VHOST_INTERVAL)
