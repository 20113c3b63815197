"""Record what one worker receives from RabbitMQ and answers, with RabbitMQ's own verbs."""

from __future__ import annotations

from collections.abc import Callable
from functools import partialmethod

from labkit.ledger.events import Kind

# Plain numbers: an Enum's attributes are slow, and these are recorded for every task.
_DELIVERED, _REDELIVERED = int(Kind.DELIVERED), int(Kind.REDELIVERED)
_STARTED, _FINISHED, _ACKNOWLEDGED = int(Kind.STARTED), int(Kind.FINISHED), int(Kind.ACKNOWLEDGED)
_DONE_AT_ONCE = [  # by whether it is redelivered, and whether it is acknowledged
    [[kind, _STARTED, _FINISHED], [kind, _STARTED, _FINISHED, _ACKNOWLEDGED]]
    for kind in (_DELIVERED, _REDELIVERED)
]


class Session:
    """The sessions of one worker with the broker; the lab's own worker and the tap both record through it.

    ``tag`` is the number of a delivery among those that the worker holds, such as its delivery tag: it names one of two
    deliveries of the same task. https://www.rabbitmq.com/docs/confirms
    """

    def __init__(self, worker: str, record: Callable[..., object], record_all: Callable[..., object]) -> None:
        """``record`` and ``record_all`` take what the ledger's own take."""
        self.worker, self._record, self._record_all = worker, record, record_all
        self.mode = ""  # of its deliveries, see worker_record; "" while it is not connected

    def connected(self, mode: str) -> None:
        self._record(Kind.CONNECTED, None, self.worker, mode)
        self.mode = mode

    def change_mode(self, mode: str) -> None:
        """Record that the deliveries of a connected worker mean something else now; connect it if it is not."""
        if not self.mode:
            self.connected(mode)
        elif mode != self.mode:
            self._record(Kind.CONSUMING, None, self.worker, mode)
            self.mode = mode

    def delivered(
        self, task_id: str, tag: int, *, redelivered: bool = False, note: str | None = None
    ) -> None:
        self._record(_REDELIVERED if redelivered else _DELIVERED, task_id, self.worker, note, tag)

    def done_at_once(self, task_id: str, tag: int, *, redelivered: bool = False, acked: bool = True) -> None:
        """Record a delivery whose task takes no time: it is delivered, done and ``acked`` in one moment."""
        self._record_all(_DONE_AT_ONCE[redelivered][acked], task_id, self.worker, tag)

    def started(self, task_id: str, tag: int) -> None:
        self._record(_STARTED, task_id, self.worker, None, tag)

    def finished(self, task_id: str, tag: int) -> None:
        """Record that the work is done; the acknowledgement is another matter."""
        self._record(_FINISHED, task_id, self.worker, None, tag)

    def failed(self, task_id: str, tag: int, error: str) -> None:
        self._record(Kind.FAILED, task_id, self.worker, error, tag)

    def answered(self, kind: int, task_id: str, tag: int) -> None:
        self._record(kind, task_id, self.worker, None, tag)

    def ack(self, task_id: str, tag: int) -> None:
        self._record(_ACKNOWLEDGED, task_id, self.worker, None, tag)

    def nack(self, task_id: str, tag: int, reason: str | None = None) -> None:
        """Record that a delivery was requeued; with a ``reason`` if the broker did so by itself."""
        self._record(Kind.REQUEUED, task_id, self.worker, reason, tag)

    def reject(self, task_id: str, tag: int, *, dead_lettered: bool = False) -> None:
        """Record a rejection without requeue: the task is gone, or ``dead_lettered``."""
        self._record(Kind.DEAD_LETTERED if dead_lettered else Kind.REJECTED, task_id, self.worker, None, tag)

    def republished(self, task_id: str, tag: int, *, dead_lettered: bool, note: str | None = None) -> None:
        """Record that the worker published a message to another queue and acked it: to retry it, or to give it up."""
        self._record(Kind.DEAD_LETTERED if dead_lettered else Kind.DELAYED, task_id, self.worker, note, tag)

    def came_due(self, task_id: str, tag: int, note: str | None = None) -> None:
        """Record that the worker moved a delayed task, which it was holding, to its task queue."""
        self._record(Kind.DUE, task_id, self.worker, note, tag)

    def retried(self, task_id: str, note: str | None = None) -> None:
        """Record that the worker published a task again after acknowledging it, so the task isn't done after all."""
        self._record(Kind.RETRIED, task_id, self.worker, note)

    # Other deliveries of this worker may need an acknowledgement, this one does not.
    handed_over = partialmethod(answered, Kind.HANDED_OVER)
    # The broker never read the acknowledgement: it had closed the channel.
    ack_ignored = partialmethod(answered, Kind.IGNORED)

    def paused(self) -> None:
        self._record(Kind.PAUSED, None, self.worker)

    def resumed(self) -> None:
        self._record(Kind.RESUMED, None, self.worker)

    def closed(self, kind: Kind, reason: str | None = None) -> None:
        """Record the end of the connection: STOPPED in due form, CRASHED without a close, or DISCONNECTED."""
        self._record(kind, None, self.worker, reason)
        self.mode = ""
