"""Start the workers of a comparison as threads, as processes behind a tap, or with the user's own command."""

import copy
from collections.abc import Callable, Sequence
from typing import Any, Literal, NamedTuple

from labkit.base.redaction import Command
from labkit.base.words import duration
from labkit.clients.worker_settings import options as worker_options
from labkit.clients.worker_settings import takes_settings
from labkit.compare.fault_injection.fault_targets import PROCESS_ACTIONS
from labkit.compare.preparation.entry import Entry
from labkit.compare.preparation.planning import ComparisonPlan
from labkit.compare.racing import own_command
from labkit.compare.strategies.strategy import Strategy
from labkit.compare.support.checking import (
    USE_THREADS as USE_THREADS,
)
from labkit.compare.support.checking import (
    check_support,
    check_worker,
    used_by,
    used_setting,
)
from labkit.compare.turns import ONLY_THREADS_RACE as ONLY_THREADS_RACE
from labkit.errors import UsageError
from labkit.faults import FaultKind
from labkit.lab import Lab
from labkit.results.one_run.run import Run

WorkerKind = Literal["threads", "processes", "command"]
WORKER_KINDS = {"threads": "threads", "processes": "processes", "command": "your own command"}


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
        self.command = Command(command)
        self._on_ready = on_ready

    def in_lab(self, lab: Lab, command: str = "") -> WorkerPool:
        """Return a pool that starts the same kind of worker, or else this command, in another lab such as a lane."""
        pool = copy.copy(self)
        pool.lab = lab
        if command:
            pool.kind = "command"
            pool.command = Command(command)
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
        elif self.kind == "processes":
            check_worker(settings, len(queues), "processes")
            supported = ["loads", *(field.name for field in worker_options())]
            options = {name: settings[name] for name in supported if name in settings}
            for name, own_speed in zip(names, speeds, strict=True):
                self.lab.processes(1, queues[0], names=[name], speed=own_speed, **options)
        else:
            check_worker(settings, len(queues), "command")
            words = own_command.command_words(self.command, queues[0], settings.get("prefetch"))
            # Without a count, the copies subscribe in order, as threads do.
            self.lab.program(words, names=names, consumers=queues[0])
        self._on_ready()


def check_kind(kind: str, command: str, strategies: Sequence[Strategy] = ()) -> None:
    """Raise UsageError for an unknown kind of worker, or a command that can't be run."""
    if not isinstance(kind, str) or kind not in WORKER_KINDS:
        do = 'Use "threads", "processes" or "command".'
        raise UsageError(f"Workers can't run as {kind!r}.", do=do, field="command")
    own_commands = [strategy.command for strategy in strategies]
    for own in filter(None, own_commands):
        own_command.check_command(own, field="strategies")
    if kind == "command" and not (own_commands and all(own_commands)):
        own_command.check_command(command)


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


class Warnings(NamedTuple):
    """What the user is told before a strategy runs.

    Attributes:
        caveats: The sentences that cast doubt on the label or the times. The verdict starts with them.
        notes: The sentences that follow the verdict.
        pending: The doubts that the tap will settle.
    """

    caveats: list[str]
    notes: list[str]
    pending: list[str]


def check_plan(plan: ComparisonPlan, worker_kind: str, command: str = "") -> list[str]:
    """Return a sentence about each setting that may not take effect with this kind of worker.

    Raises:
        UsageError: A strategy, a fault or a setting can't be used with this kind of worker.
    """
    sentences = []
    if command and worker_kind != "command":
        sentences.append(f"The comparison's command isn't used, because worker_kind is {worker_kind!r}.")
    for entry in plan.entries:
        warnings = check_entry(entry, plan, worker_kind, command)
        sentences += [*warnings.caveats, *warnings.pending, *warnings.notes]
    return list(dict.fromkeys(sentences))


def check_entry(entry: Entry, plan: ComparisonPlan, worker_kind: str, command: str) -> Warnings:
    """Do what ``check_plan`` does for one strategy."""
    strategy = entry.strategy
    layout = entry.layout
    if strategy.command:
        worker_kind = "command"
        command = strategy.command
    for fault in plan.faults:
        if (error := fault_refusal(fault.kind, worker_kind)) is not None:
            raise error
    warnings = Warnings(list(layout.caveats), list(layout.notes), [])
    used = list(used_by(strategy, layout))
    used += [used_setting("speed", speed) for speed in set(entry.speeds) - {1}]
    if worker_kind != "threads":
        column: Literal["command", "processes"] = "command" if worker_kind == "command" else "processes"
        check_worker({"latency": plan.latency}, 1, column, field="latency")
        warnings.caveats.extend(check_support(strategy, used, column))
        if layout.is_scaled:
            warnings.notes.append(
                "New worker processes start one after another, and the time that takes is added to startup."
            )
    if worker_kind == "command":
        used.append(used_setting("command", command))
        warnings.pending.extend(own_command.unpassed_settings(strategy, command, layout.worker_settings))
        warnings.notes.extend(own_command.input_warnings(command, plan.tasks))
        if plan.pace:
            warnings.notes.append(
                f"The pace of {duration(plan.pace)} per dot isn't passed to your command, which sets its own."
            )
    if plan.speed_up != 1:
        warnings.caveats.extend(check_support(strategy, used, "speed_up"))
    return warnings
