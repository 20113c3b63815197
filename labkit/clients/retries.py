"""Queues in which failed tasks wait for another attempt, and one for tasks that are given up."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

# The command line loads this module with the worker's settings, before pika is installed.
lazy from pika.spec import BasicProperties

from labkit.base import checks
from labkit.errors import TaskError, UsageError
lazy from labkit.clients.republisher import Step
lazy from labkit.ledger import Kind

ATTEMPT = "x-attempt"  # the header that counts the failed attempts
ERROR, ATTEMPTS = "x-error", "x-attempts"  # of a parked message: the last error, and how often it was tried
MAX_ATTEMPTS = 1000
MAX_ERROR_LENGTH = 500  # characters of the error in a header
SOURCE_QUEUE = "{queue}"  # as ``Retries.queue``, it stands for whichever queue a task came from


@dataclass(frozen=True)
class Retries:
    """When and how often the failed tasks of a queue are retried. ``Lab.retries`` creates this and declares its queues.

    If a handler raises ``TaskError``, the task can never succeed, so it is parked immediately. Any other error may be
    temporary, so the task is retried after a delay. Attempts are counted in a custom header, because RabbitMQ 4 resets
    `x-death <https://www.rabbitmq.com/docs/dlx#effects>`__ when a client republishes a message.

    Attributes:
        queue: The queue whose tasks are retried.
        delays: How long a task waits after its first failed attempt, after its second, and so on, in seconds. The last
            delay is used for all further attempts.
        limit: The number of attempts after which a task is parked.
    """

    queue: str
    delays: tuple[float, ...]
    limit: int

    def __post_init__(self) -> None:
        checks.text("queue", self.queue)
        if not self.delays:
            raise UsageError(
                "delays can't be empty.",
                do="Pass at least one delay in seconds, for example delays=(1, 5, 30).",
            )
        for delay in self.delays:
            checks.number("A delay", delay, above=0)
        checks.whole("limit", self.limit, 1, MAX_ATTEMPTS)

    def waiting_room(self, delay: float) -> str:
        """Return the name of the queue in which tasks wait for ``delay`` seconds."""
        return f"{self.queue}.wait-{round(delay * 1000)}ms"

    @property
    def parked(self) -> str:
        """The name of the queue that holds the tasks that won't be retried."""
        return f"{self.queue}.parked"

    @property
    def total_delay(self) -> float:
        """How many seconds a task spends in the retry queues if it fails at every attempt."""
        return sum(self._delay_after(attempt) for attempt in range(1, self.limit))

    def _delay_after(self, attempt: int) -> float:
        return self.delays[min(attempt, len(self.delays)) - 1]

    def for_queue(self, queue: str) -> Retries:
        """Return the retries of a task that came from this queue."""
        return replace(self, queue=queue) if self.queue == SOURCE_QUEUE else self

    def after(self, properties: BasicProperties, error: BaseException) -> Step:
        """Return where to republish a message whose task has failed with this error."""
        tried = attempts(properties) + 1
        if isinstance(error, TaskError) or tried >= self.limit:
            reason = f"{type(error).__name__}: {checks.error_text(error)}"
            headers = {ERROR: reason[:MAX_ERROR_LENGTH], ATTEMPTS: tried}
            return Step(self.parked, headers, Kind.DEAD_LETTERED)
        return Step(self.waiting_room(self._delay_after(tried)), {ATTEMPT: tried}, Kind.DELAYED)


def attempts(properties: BasicProperties) -> int:
    value = (properties.headers or {}).get(ATTEMPT, 0)
    return int(value) if isinstance(value, int) and value >= 0 else 0


def check_retries(retries: object, worker: str, queues: Sequence[str]) -> None:
    """Raise UsageError unless a worker that consumes from these queues can use ``retries``, which may be None."""
    if retries is None:
        return
    if not isinstance(retries, Retries):
        raise checks.refused("retries", retries, "Use the object that lab.retries(queue, …) returns.")
    if len(queues) > 1 and retries.queue != SOURCE_QUEUE:
        raise UsageError(
            f"{worker} uses retries and consumes from {len(queues)} queues, but every retried task"
            f" would return to {retries.queue}.",
            do="Use separate workers for each queue, or leave out retries.",
            field="retries",
        )
