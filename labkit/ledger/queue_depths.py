"""Compare the tasks that a ledger says are waiting with the messages that the broker has."""

from collections.abc import Mapping
from dataclasses import dataclass

from labkit.base.words import plural


@dataclass(frozen=True)
class QueueDepths:
    """The number of ``ready`` messages in each queue at the end of an experiment.

    Every waiting task must be one of these messages. Up to ``max_extra`` other messages are expected as well: leftovers
    of an earlier experiment, dead letters, and copies of tasks that the broker may have kept after a failure.
    """

    ready: Mapping[str, int]
    max_extra: int = 0

    def discrepancy(self, waiting: int) -> str:
        """Describe how the depths contradict this number of waiting tasks; return "" if they do not."""
        ready = sum(self.ready.values())
        if waiting <= ready <= waiting + self.max_extra:
            return ""
        recorded = plural(waiting, "waiting task")
        return f"the record shows {recorded}, but RabbitMQ has {plural(ready, 'message')} ready"
