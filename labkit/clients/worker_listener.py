"""The methods that a worker calls as it does its tasks."""

from collections.abc import Callable

from labkit.base import checks
from labkit.clients.task_runner import awaited
from labkit.errors import LabError
from labkit.ledger import Kind
from labkit.tasks import Task

VERDICTS = {  # what a worker did with the message of a failed task
    Kind.ACKNOWLEDGED: "acknowledged",
    Kind.REQUEUED: "requeued",
    Kind.REJECTED: "rejected",
    Kind.DEAD_LETTERED: "dead-lettered",
    Kind.DELAYED: "delayed",
}


class Listener:
    """Receive notifications from a worker. Subclass this and override the methods you need.

    The methods are called in the worker's thread. If one raises an exception, the worker reports it as its ``error``
    and keeps running, and the run's explanation mentions it.
    """

    def received(self, task: Task, redelivered: bool) -> None:
        """Called when a task starts. ``redelivered`` is True if it may have been delivered before."""

    def done(self, task: Task, result: object) -> None:
        """Called when a task is done but not yet acknowledged. ``result`` is what its handler returned."""

    def failed(self, message: bytes, error: BaseException, verdict: str) -> None:
        """Called when a task has failed.

        ``verdict`` is what the worker did with the message: "acknowledged", "requeued", "rejected", "dead-lettered" or
        "delayed". It is empty if the worker sent no reply to RabbitMQ.
        """

    def reconnecting(self, error: LabError) -> None:
        """Called when the connection has been lost, before the worker reconnects."""


class OnEvent(Listener):
    """Calls ``function(what, about)``, the ``on_event`` of a Worker; use a Listener instead.

    "received" comes with the task, "done" with (task, result), "failed" and "reconnecting" with the error.
    """

    def __init__(self, function: Callable[[str, object], None]) -> None:
        self._function = checks.function("on_event", function)

    def _call(self, what: str, about: object) -> None:
        awaited(self._function(what, about))

    def received(self, task: Task, redelivered: bool) -> None:
        self._call("received", task)

    def done(self, task: Task, result: object) -> None:
        self._call("done", (task, result))

    def failed(self, message: bytes, error: BaseException, verdict: str) -> None:
        self._call("failed", error)

    def reconnecting(self, error: LabError) -> None:
        self._call("reconnecting", error)
