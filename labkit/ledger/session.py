"""Record what one worker receives from RabbitMQ and answers, with RabbitMQ's own verbs."""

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
    """A recorder for one worker's connections, deliveries and acknowledgements. Get one from ``Ledger.session``.

    The lab's own workers and the tap both record through a session. In its methods, ``tag`` identifies a delivery at
    the worker, which tells two deliveries of the same task apart. It is usually the
    `delivery tag <https://www.rabbitmq.com/docs/confirms>`_.

    Args:
        worker: The worker's name.
        record: A function with the signature of ``Ledger.record``.
        record_all: A function with the signature of ``Ledger.record_all``.
    """

    def __init__(self, worker: str, record: Callable[..., object], record_all: Callable[..., object]) -> None:
        self.worker, self._record, self._record_all = worker, record, record_all
        self.mode = ""  # of its deliveries, see worker_record; "" while it is not connected

    def connected(self, mode: str) -> None:
        """Record that the worker connected. ``mode`` says how it acknowledges, such as "manual" or "automatic"."""
        self._record(Kind.CONNECTED, None, self.worker, mode)
        self.mode = mode

    def change_mode(self, mode: str) -> None:
        """Record that the worker now consumes in a different mode, or that it connected if it wasn't connected yet."""
        if not self.mode:
            self.connected(mode)
        elif mode != self.mode:
            self._record(Kind.CONSUMING, None, self.worker, mode)
            self.mode = mode

    def delivered(
        self, task_id: str, tag: int, *, redelivered: bool = False, note: str | None = None
    ) -> None:
        """Record that the worker received a task."""
        self._record(_REDELIVERED if redelivered else _DELIVERED, task_id, self.worker, note, tag)

    def done_at_once(self, task_id: str, tag: int, *, redelivered: bool = False, acked: bool = True) -> None:
        """Record that a task was delivered, finished and, if ``acked`` is True, acknowledged, all in one instant."""
        self._record_all(_DONE_AT_ONCE[redelivered][acked], task_id, self.worker, tag)

    def started(self, task_id: str, tag: int) -> None:
        """Record that the worker started processing a task."""
        self._record(_STARTED, task_id, self.worker, None, tag)

    def finished(self, task_id: str, tag: int) -> None:
        """Record that the worker finished processing a task. The acknowledgement is recorded separately."""
        self._record(_FINISHED, task_id, self.worker, None, tag)

    def failed(self, task_id: str, tag: int, error: str) -> None:
        """Record that processing a task failed with this error message."""
        self._record(Kind.FAILED, task_id, self.worker, error, tag)

    def answered(self, kind: int, task_id: str, tag: int) -> None:
        """Record an event of the given ``Kind`` for a delivery, such as an acknowledgement or a rejection."""
        self._record(kind, task_id, self.worker, None, tag)

    def ack(self, task_id: str, tag: int) -> None:
        """Record that the worker acknowledged a delivery."""
        self._record(_ACKNOWLEDGED, task_id, self.worker, None, tag)

    def nack(self, task_id: str, tag: int, reason: str | None = None) -> None:
        """Record that a delivery was requeued. Pass a ``reason`` if the broker requeued it without being asked."""
        self._record(Kind.REQUEUED, task_id, self.worker, reason, tag)

    def reject(self, task_id: str, tag: int, *, dead_lettered: bool = False) -> None:
        """Record that a delivery was rejected without being requeued, so it was discarded or dead-lettered."""
        self._record(Kind.DEAD_LETTERED if dead_lettered else Kind.REJECTED, task_id, self.worker, None, tag)

    def republished(self, task_id: str, tag: int, *, dead_lettered: bool, note: str | None = None) -> None:
        """Record that the worker moved a message to a retry queue or a dead-letter queue, and acknowledged it."""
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
        """Record that the worker was paused or frozen."""
        self._record(Kind.PAUSED, None, self.worker)

    def resumed(self) -> None:
        """Record that the worker resumed."""
        self._record(Kind.RESUMED, None, self.worker)

    def closed(self, kind: Kind, reason: str | None = None) -> None:
        """Record that the connection ended.

        Args:
            kind: ``Kind.STOPPED`` for a clean close, ``Kind.CRASHED`` if the worker went away without closing, or
                ``Kind.DISCONNECTED`` if the connection was lost.
            reason: An explanation, if there is one.
        """
        self._record(kind, None, self.worker, reason)
        self.mode = ""

    def ended(self, kind: Kind, reason: str | None = None) -> None:
        """Record that the worker is gone for good, and nothing afterward, because another one may take its name."""
        record = self._record
        self._record = _record_nothing
        self._record_all = _record_nothing
        record(kind, None, self.worker, reason)
        self.mode = ""


def _record_nothing(*_: object) -> None:
    """Drop an event of a worker that has ended."""
