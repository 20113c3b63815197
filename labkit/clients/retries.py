"""Queues in which failed tasks wait for another attempt, and one for tasks that are given up."""

from __future__ import annotations

from dataclasses import dataclass

from pika.spec import BasicProperties

from labkit import checks
from labkit.clients.republisher import Step
from labkit.errors import TaskError, UsageError
from labkit.ledger import Kind

ATTEMPT = "x-attempt"  # the header that counts the failed attempts
ERROR, ATTEMPTS = "x-error", "x-attempts"  # of a parked message: the last error, and how often it was tried
MAX_ERROR_LENGTH = 500  # characters of the error in a header


@dataclass(frozen=True)
class Retries:
    """How often the failed tasks of ``queue`` are tried again, and when.

    A task that can never be done (its handler raised a TaskError) is parked immediately. Any other error may be
    temporary: the task waits ``delays[0]`` seconds after its first attempt, ``delays[1]`` after its second, and so on;
    the last delay repeats. After ``limit`` attempts the task is parked. A header of our own counts them: RabbitMQ 4
    starts ``x-death`` anew once a client has published the message again.
    https://www.rabbitmq.com/docs/dlx#effects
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
        checks.whole("limit", self.limit, 1, 1000)

    def waiting_room(self, delay: float) -> str:
        """Return the name of the queue in which tasks wait ``delay`` seconds."""
        return f"{self.queue}.wait-{round(delay * 1000)}ms"

    @property
    def parked(self) -> str:
        """The queue that keeps the tasks that are not tried again."""
        return f"{self.queue}.parked"

    def after(self, properties: BasicProperties, error: BaseException) -> Step:
        """Return where a message is published after its task failed with this error."""
        tried = attempts(properties) + 1
        if isinstance(error, TaskError) or tried >= self.limit:
            reason = f"{type(error).__name__}: {checks.error_text(error)}"
            headers = {ERROR: reason[:MAX_ERROR_LENGTH], ATTEMPTS: tried}
            return Step(self.parked, headers, Kind.DEAD_LETTERED)
        delay = self.delays[min(tried, len(self.delays)) - 1]
        return Step(self.waiting_room(delay), {ATTEMPT: tried}, Kind.DELAYED)


def attempts(properties: BasicProperties) -> int:
    value = (properties.headers or {}).get(ATTEMPT, 0)
    return int(value) if isinstance(value, int) and value >= 0 else 0
