"""Start the workers of a comparison as threads, as processes behind a tap, or with the user's own command."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from labkit.clients.worker_settings import options as worker_options
from labkit.clients.worker_settings import takes_settings
from labkit.compare import Strategy
from labkit.compare.catalog import RoundRobin
from labkit.errors import UsageError
from labkit.lab import Lab
from labkit.words import split_words

WORKER_KINDS = {"threads": "threads", "processes": "processes", "command": "your own command"}
QUEUE = "{queue}"  # placeholder in a command
USE_THREADS = "Run the workers as threads instead."


class WorkerPool:
    """A stand-in for the lab in ``compare`` that runs the workers as threads, as processes, or with your own command.

    The strategies run one after another. Processes and commands need an open ``lab.tap()``; otherwise their work isn't
    recorded and faults can't be injected.

    Args:
        lab: The lab that runs the comparison.
        kind: ``"threads"``, ``"processes"`` or ``"command"``.
        command: The command that starts one worker. It gets the broker's URL in ``AMQP_URL``, and the queue's name in
            place of ``{queue}`` or as its last argument. The command controls its own prefetch count,
            acknowledgements and speed.
        on_ready: A function that is called each time workers have started.

    Raises:
        UsageError: If ``kind`` is unknown, or if the command is missing or malformed.
    """

    def __init__(
        self, lab: Lab, kind: str, command: str = "", on_ready: Callable[[], object] = lambda: None
    ) -> None:
        check_kind(kind, command)
        self.lab = lab
        # The lab doesn't know how long a command takes for a task, so there is no ideal time to compare with.
        self.seconds_per_dot = 0.0 if kind == "command" else lab.seconds_per_dot
        self.queue = lab.queue
        self.publish = lab.publish
        self.finish = lab.finish
        self._kind = kind
        self._command = command
        self._on_ready = on_ready

    def __getattr__(self, name: str) -> Any:
        """Let a picture follow the pool as if it were the lab. It has no lanes, so its strategies can't race."""
        if name in ("lab", "lane"):
            raise AttributeError(name)
        return getattr(self.lab, name)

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
        if self._kind == "threads":
            self.lab.workers(count, queue, names=names, speed=speeds, **settings)
        elif feature := needs_threads(queues, settings):
            raise UsageError(f"Only worker threads support {feature}.", do=USE_THREADS)
        elif self._kind == "processes":
            options = {
                field.name: settings[field.name] for field in worker_options() if field.name in settings
            }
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
    if settings.get("latency"):
        return "simulated latency"
    return ""


def as_command_runs_it(strategy: Strategy) -> Strategy:
    """Return the strategy without the settings that a command chooses itself, so that its label doesn't claim them."""
    defaults = Strategy().team_settings()
    if type(strategy) not in (Strategy, RoundRobin):
        return replace(strategy, **{**defaults, "prefetch": strategy.usual_prefetch})
    plain = Strategy(**{**vars(strategy), **defaults})
    return replace(plain, name=plain.label.replace(Strategy().label, "one queue"))


def command_words(command: str, queue: str) -> list[str]:
    """Return the words of the command, with the queue's name."""
    words = split_words(command)
    return [word.replace(QUEUE, queue) for word in words] if QUEUE in command else [*words, queue]


def check_kind(kind: str, command: str) -> None:
    """Raise UsageError for an unknown kind of worker, or a command that can't be run."""
    if kind not in WORKER_KINDS:
        do = 'Use "threads", "processes" or "command".'
        raise UsageError(f"Workers can't run as {kind!r}.", do=do, field="command")
    if kind != "command":
        return
    try:
        words = split_words(command)
    except ValueError as error:
        raise UsageError("The command has an unclosed quotation mark.", field="command") from error
    if not words:
        do = "Enter the command that starts one worker, for example: python worker.py"
        raise UsageError("You haven't entered a command yet.", do=do, field="command")
