"""Declare a lane's queues, and put their full names wherever a strategy refers to them by their short ones."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from labkit.base.log import ignoring
from labkit.clients.retries import SOURCE_QUEUE, Retries
from labkit.compare.strategies.layout import DEFAULT_QUEUE, PlannedSettings
from labkit.errors import QueueMissingError
from labkit.experiments.lab_session import valid_queue_name
from labkit.experiments.retry_queues import delay_queue
from labkit.experiments.workspace import Workspace
from labkit.management.api_objects import QueueType

COMMAND_QUEUE = "compare"  # a user's own worker program may rely on this name
DEAD_LETTER_KEY = "x-dead-letter-routing-key"


class LaneQueues:
    """The queues of one lane. ``names`` has the full name of each of the strategy's own, by short name."""

    def __init__(self, workspace: Workspace, queue_type: QueueType, worker_kind: str) -> None:
        self.names: dict[str, str] = {}
        self._workspace = workspace
        self._queue_type = queue_type
        self._worker_kind = worker_kind
        self._for_failed_tasks: set[str] = set()

    def declare(self, queues: Mapping[str, Mapping[str, Any]]) -> None:
        """Declare queues with these arguments, which are by short name."""
        for short, given in queues.items():
            arguments = dict(given)
            target = arguments.get(DEAD_LETTER_KEY, "")
            if arguments.get("x-dead-letter-exchange") == "" and target in [*queues, *self.names]:
                arguments[DEAD_LETTER_KEY] = self._full_name(target)
            arguments = {"x-queue-type": self._queue_type, **arguments}
            self.names[short] = self._workspace.declare(self._full_name(short), arguments)

    def prepare_worker(self, queues: Sequence[str], settings: PlannedSettings) -> PlannedSettings:
        """Declare the queues for a worker's failed tasks, and return its settings with full names."""
        prepared: dict[str, Any] = {}
        if per_queue := settings.queue_settings:
            # ``settings_for`` isn't told a worker's queues, so it may also name those of other workers.
            prepared["queue_settings"] = {
                self.names[queue]: per_queue[queue] for queue in queues if queue in per_queue
            }
        if (retries := settings.retries) and retries.queue == SOURCE_QUEUE:
            for queue in queues:
                self._declare_retries(retries.for_queue(self.names[queue]))
        elif retries:
            prepared["retries"] = self._declare_retries(replace(retries, queue=self.names[retries.queue]))
        # A process declares its own.
        if settings.on_error == "dead-letter" and self._worker_kind == "threads":
            given = settings.dead_letter_queue
            name = self._existing(given) or self._full_name(given or f"{queues[0]}.dead-letters")
            if not self._existing(name):
                self._declare_final_queue(name)
            prepared["dead_letter_queue"] = name
        return settings.derive(**prepared)

    def _full_name(self, short: str) -> str:
        if short == DEFAULT_QUEUE and self._worker_kind == "command":
            return COMMAND_QUEUE
        return self._workspace.session.full_name(short)

    def _existing(self, name: str | None) -> str:
        """Return the full name of the strategy's or the broker's queue with this name, or "" if there is none."""
        if not name:
            return ""
        if name in self.names:
            return self.names[name]
        with ignoring(QueueMissingError):
            self._workspace.session.depth(name)
            return name
        return ""

    def _declare_retries(self, retries: Retries) -> Retries:
        """Declare what ``Lab.retries`` would, but keep the queues that other workers already use."""
        self._declare_final_queue(retries.parked)
        for delay in retries.delays:
            name = retries.waiting_room(delay)
            if name not in self._for_failed_tasks:
                arguments = {"x-queue-type": "classic", **delay_queue(retries.queue, delay)}
                self._workspace.declare(valid_queue_name(name), arguments)
                self._for_failed_tasks.add(name)
        return retries

    def _declare_final_queue(self, name: str) -> None:
        """Declare a queue outside the experiment, because the tasks that end up there count as finished."""
        if name not in self._for_failed_tasks:
            self._workspace.session.declare(name, {"x-queue-type": "classic"})
            self._for_failed_tasks.add(name)
