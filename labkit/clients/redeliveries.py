"""Help a worker recognize a message when it is delivered again."""

from pika.exceptions import ChannelClosedByBroker
from pika.spec import BasicProperties

from labkit.clients.intake import Arrival, SubscriptionCancelledError
from labkit.clients.messages import ReceivedMessage, fingerprint_of, id_of
from labkit.ledger import Kind, Ledger


class MessageNames:
    """Gives a task ID to each message whose own ID is missing or not unique, the same one at every delivery.

    Attributes:
        unanswered: The queue, fingerprint and task ID of each such message that the worker holds, by delivery tag.
    """

    def __init__(self, ledger: Ledger, *, auto_ack: bool) -> None:
        self.unanswered: dict[int, tuple[str, bytes, str]] = {}
        self._ledger = ledger
        self._auto_ack = auto_ack
        self._is_connected = False

    def connected(self) -> None:
        """Note that the worker has a new channel."""
        self._is_connected = True

    def name(self, queue: str, method: Arrival, properties: BasicProperties, body: bytes) -> str:
        """Return the task ID of a message that has just arrived."""
        message_ids = self._ledger.message_ids
        own_id = id_of(properties, body)
        if own_id and not message_ids.tapped and own_id not in message_ids.shared:
            return own_id
        fingerprint = fingerprint_of(own_id, properties, body)
        assert method.delivery_tag is not None
        with message_ids.lock:
            task_id = message_ids.delivered(queue, fingerprint, method.redelivered)
            if self._auto_ack:
                return task_id
            if self._is_connected:
                self.unanswered[method.delivery_tag] = queue, fingerprint, task_id
            else:
                message_ids.requeued(queue, fingerprint, task_id)
            return task_id

    def answered(self, tag: int, kind: int) -> None:
        """Note where a message goes when the worker's answer is this ``Kind`` of event."""
        if message := self.unanswered.pop(tag, None):
            queue, fingerprint, task_id = message
            if kind == Kind.REQUEUED:
                self._ledger.message_ids.requeued(queue, fingerprint, task_id)
            elif kind in (Kind.DEAD_LETTERED, Kind.DELAYED):
                self._ledger.message_ids.moved(fingerprint, task_id)

    def disconnecting(self) -> None:
        """Note that RabbitMQ will requeue all unanswered messages. Call this before another consumer can get them."""
        message_ids = self._ledger.message_ids
        with message_ids.lock:
            for queue, fingerprint, task_id in self.unanswered.values():
                message_ids.requeued(queue, fingerprint, task_id)
            self.unanswered = {}
            self._is_connected = False


class LateResults:
    """Remembers how a worker's tasks ended if the broker had taken their messages back by then.

    Without this, a task that takes longer than the consumer timeout would start over forever.
    """

    def __init__(self, ledger: Ledger, worker: str) -> None:
        self._ledger = ledger
        self._worker = worker
        # By ID and body, because another job may have the same ID. None stands for success.
        self._errors: dict[tuple[str, bytes], BaseException | None] = {}

    def note(
        self, message: ReceivedMessage, error: BaseException | None, close_reason: BaseException | None
    ) -> None:
        """Remember a task's result if the connection's ``close_reason`` shows that it came too late."""
        if isinstance(close_reason, (ChannelClosedByBroker, SubscriptionCancelledError)):
            self._errors[message.task_id, message.body] = error

    def recognizes(self, message: ReceivedMessage) -> bool:
        """Return True if a redelivered message needs only its answer, because the worker has processed it."""
        if (message.task_id, message.body) not in self._errors:
            return False
        acks = self._ledger.events({Kind.ACKNOWLEDGED})
        if any(ack.task_id == message.task_id and ack.worker != self._worker for ack in acks):
            self.pop(
                message
            )  # another worker has done that task, so this is a later message with the same ID
            return False
        return True

    def pop(self, message: ReceivedMessage) -> BaseException | None:
        """Forget a message, and return its task's error, or None if the task succeeded."""
        return self._errors.pop((message.task_id, message.body))
