"""Start the workers of a comparison as threads, as processes behind a tap, or with the user's own command."""

from __future__ import annotations

import copy
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Literal

from labkit.base.words import split_words
from labkit.clients.worker_settings import options as worker_options
from labkit.clients.worker_settings import takes_settings
from labkit.compare.fault_targets import PROCESS_ACTIONS
from labkit.compare.planning import ComparisonPlan
from labkit.errors import UsageError
from labkit.faults import FaultKind
from labkit.lab import Lab
from labkit.results.run import Run

WorkerKind = Literal["threads", "processes", "command"]
WORKER_KINDS = {"threads": "threads", "processes": "processes", "command": "your own command"}
QUEUE = "{queue}"  # placeholder in a command
USE_THREADS = "Run the workers as threads instead."
ONLY_THREADS_RACE = "only the lab's own worker threads can race"


class WorkerPool:
    """A lab, together with the kind of worker that a comparison starts in it.

    ``compare(WorkerPool(lab, "processes"), ...)`` does the same as ``lab.compare(..., worker_kind="processes")``.

    Args:
        lab: The lab that runs the comparison.
        kind: ``"threads"``, ``"processes"`` or ``"command"``.
        command: The command that starts one worker. See ``Lab.compare``.
        on_ready: A function that is called each time workers have started.

    Raises:
        UsageError: If ``kind`` is unknown, or if the command is missing or malformed.
    """

    def __init__(
        self, lab: Lab, kind: str, command: str = "", on_ready: Callable[[], object] = lambda: None
    ) -> None:
        check_kind(kind, command)
        self.lab = lab
        self.kind = kind
        # The lab doesn't know how long a command takes for a task, so there is no ideal time to compare with.
        self.seconds_per_dot = 0.0 if kind == "command" else lab.seconds_per_dot
        self._command = command
        self._on_ready = on_ready

    def in_lab(self, lab: Lab) -> WorkerPool:
        """Return a pool that starts the same kind of worker in another lab, such as a lane."""
        pool = copy.copy(self)
        pool.lab = lab
        return pool

    def queue(self, *arguments: Any, **settings: Any) -> str:
        """Call ``Lab.queue``."""
        return self.lab.queue(*arguments, **settings)

    def publish(self, *arguments: Any, **settings: Any) -> object:
        """Call ``Lab.publish``."""
        return self.lab.publish(*arguments, **settings)

    def finish(self, **settings: Any) -> Run:
        """Call ``Lab.finish``."""
        return self.lab.finish(**settings)

    @takes_settings
    def workers(
        self,
        count: int,
        queue: str | Sequence[str],
        *,
        speed: Sequence[float] = (),
        names: Sequence[str] | None = None,
        **settings: Any,
    ) -> None:
        """Start ``count`` workers, with the same arguments as ``Lab.workers``.

        Raises:
            UsageError: If a setting works only with threads and the workers are processes.
        """
        names = list(names or (f"worker-{number}" for number in range(1, count + 1)))
        speeds = list(speed) or [1.0] * count
        queues = [queue] if isinstance(queue, str) else list(queue)
        if self.kind == "threads":
            self.lab.workers(count, queue, names=names, speed=speeds, **settings)
        elif feature := needs_threads(queues, settings):
            raise UsageError(f"Only worker threads support {feature}.", do=USE_THREADS)
        elif self.kind == "processes":
            supported = ["loads", *(field.name for field in worker_options())]
            options = {name: settings[name] for name in supported if name in settings}
            for name, own_speed in zip(names, speeds, strict=True):
                self.lab.processes(1, queues[0], names=[name], speed=own_speed, **options)
        else:
            self.lab.program(command_words(self._command, queues[0]), count, names=names, consumers=queues[0])
        self._on_ready()


def needs_threads(queues: Sequence[str], settings: Mapping[str, Any]) -> str:
    """Return the feature that a worker with these queues and settings can only have as a thread; "" if none."""
    if len(queues) > 1:
        return "consuming from several queues"
    if settings.get("poll_interval") is not None:
        return "polling with basic_get"
    if settings.get("priority") is not None:
        return "consumer priorities"
    if settings.get("queue_settings"):
        return "settings for each queue (queue_settings)"
    if settings.get("latency"):
        return "simulated latency"
    return ""


def command_words(command: str, queue: str) -> list[str]:
    """Return the words of the command, with the queue's name."""
    words = split_words(command)
    return [word.replace(QUEUE, queue) for word in words] if QUEUE in command else [*words, queue]


def check_kind(kind: str, command: str) -> None:
    """Raise UsageError for an unknown kind of worker, or a command that can't be run."""
    if not isinstance(kind, str) or kind not in WORKER_KINDS:
        do = 'Use "threads", "processes" or "command".'
        raise UsageError(f"Workers can't run as {kind!r}.", do=do, field="command")
    if kind != "command":
        return
    if not isinstance(command, str):
        do = 'Use a string, such as "python worker.py".'
        raise UsageError(f"The command can't be {command!r}.", do=do, field="command")
    try:
        words = split_words(command)
    except ValueError as error:
        raise UsageError("The command has an unclosed quotation mark.", field="command") from error
    if not words:
        do = "Enter the command that starts one worker, for example: python worker.py"
        raise UsageError("You haven't entered a command yet.", do=do, field="command")


def fault_refusal(fault: FaultKind, worker_kind: str) -> UsageError | None:
    """Return the error for a fault that can't hit this kind of worker, or None if it can."""
    if worker_kind != "threads" and fault.target == "worker" and fault.name not in PROCESS_ACTIONS:
        advice = USE_THREADS
        if fault.speed_factor < 1:
            advice = 'Run the workers as threads, or use the fault "limit" to slow down a process.'
        return UsageError(
            f"The fault {fault.name!r} only works with worker threads.", do=advice, field="faults"
        )
    if worker_kind != "command" and fault.name == "swallow_confirm":
        return UsageError(
            "The lab's workers don't publish, so there is no confirm to drop.",
            do='Use the fault "swallow_ack" instead.',
            field="faults",
        )
    return None


def check_plan(plan: ComparisonPlan, worker_kind: str) -> None:
    """Raise UsageError for the first strategy, fault or setting that this kind of worker doesn't support."""
    for fault in plan.faults:
        if (error := fault_refusal(fault.kind, worker_kind)) is not None:
            raise error
    if worker_kind == "threads":
        return
    if plan.latency:
        raise UsageError("Only worker threads support simulated latency.", do=USE_THREADS, field="latency")
    for entry in plan.entries:
        for worker, queues in enumerate(entry.layout.subscriptions):
            if feature := needs_threads(queues, entry.worker_settings(worker, entry.speeds)):
                raise entry.strategy.impossible(
                    f"relies on {feature}, which only worker threads support",
                    do="Pick another strategy, or run the workers as threads.",
                )
