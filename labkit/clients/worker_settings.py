"""Define each worker setting once: its default, its validation, its help text, and how it is parsed from a string.

Strategies, the playground and the command line build their options from these fields. ``Worker``, ``Lab.workers`` and
``Lab.processes`` spell them out as keyword arguments for editors and type checkers, and a test keeps those signatures
in step with the fields. This module needs only the standard library.
"""

import functools
import inspect
from annotationlib import Format
from collections.abc import Callable, Collection, Mapping
from dataclasses import Field, dataclass, field, fields
from types import MappingProxyType
from typing import Any, Literal, NamedTuple, get_args

from labkit.base import checks
from labkit.clients.retries import Retries
from labkit.errors import UsageError
from labkit.tasks.handlers import HANDLERS, Handler
from labkit.tasks.typed_durations import parse_duration

Ack = Literal["manual", "automatic", "forgotten"]
AckWhen = Literal["after", "before"]
# What a worker can do with the message of a failed task.
OnError = Literal["reject", "requeue", "acknowledge", "dead-letter"]
CrashWhen = Literal["middle", "after"]
ACKS: tuple[Ack, ...] = get_args(Ack)
ON_ERROR: tuple[OnError, ...] = get_args(OnError)
MAX_CONCURRENCY = 1000  # slots of one worker; each running handler is a thread
NO_QUEUE_SETTINGS: Mapping[str, Mapping[str, Any]] = MappingProxyType({})


class ConsumerSettings(NamedTuple):
    """The settings that can differ between the queues of one worker."""

    prefetch: int | None
    priority: int | None


def setting(
    default: Any,
    explanation: str = "",
    *,
    check: Callable[[str, Any], Any] | None = None,
    choices: tuple[str, ...] = (),
    parse: Callable[[str], Any] = str,
    kind: str = "",
    example: str = "",
    **more: Any,
) -> Any:
    """Return a field of a dataclass of settings.

    ``check(name, value)`` returns the value or raises UsageError; with ``choices`` it is one of these. ``parse`` reads
    it from a string, of which ``kind`` says what it has to be ("a whole number") and ``example`` is one.
    """
    if choices:
        check, example = functools.partial(checks.one_of, known=choices), example or choices[1]
    about = {"explanation": explanation, "check": check, "choices": choices, "parse": parse, "kind": kind}
    return field(default=default, metadata={**about, "example": example}, **more)


def yes_or_no(text: str) -> bool:
    """Return the boolean that a word such as "yes" or "off" means; KeyError for any other."""
    return {"on": True, "yes": True, "true": True, "off": False, "no": False, "false": False}[text.lower()]


def boolean(default: bool, explanation: str = "", **more: Any) -> Any:
    """Return the field of a setting that is on or off."""
    example = "no" if default else "yes"
    return setting(default, explanation, check=checks.boolean, parse=yes_or_no, example=example, **more)


def _priority(name: str, value: Any) -> int | None:
    return None if value is None else checks.whole(name, value, -(2**31), 2**31 - 1)


def _handlers(name: str, value: Any) -> Mapping[str, Handler]:
    handlers: Mapping[str, Handler] = checks.mapping(name, value)
    for kind, handler in handlers.items():
        if inspect.isgeneratorfunction(handler) or inspect.isasyncgenfunction(handler):
            raise UsageError(
                f"The handler for {kind!r} is a generator, so calling it wouldn't run its code.",
                do="Use return instead of yield.",
                field=name,
            )
    return handlers


def _queue_settings(name: str, value: Any) -> dict[str, dict[str, Any]]:
    """Return a checked copy of the settings for each queue."""
    checked = {}
    for queue, given in checks.mapping(name, value).items():
        checks.text(f"A queue in {name}", queue)
        if not isinstance(given, Mapping):
            do = 'Use a dictionary, such as {"prefetch": 1}.'
            raise UsageError(f"{name}[{queue!r}] can't be {given!r}.", do=do, field=name)
        if "ack" in given:
            raise UsageError(
                f"{name}[{queue!r}] can't set 'ack', because a worker acknowledges all of its tasks in the same way.",
                do="Use separate workers for the queues that need a different ack.",
                field=name,
            )
        checks.setting_names(f"{name}[{queue!r}]", map(str, given), ConsumerSettings._fields)
        own = dict(given)
        if "prefetch" in own:
            own["prefetch"] = checks.prefetch(own["prefetch"])
        if "priority" in own:
            own["priority"] = _priority("priority", own["priority"])
        checked[queue] = own
    return checked


class CheckedSettings:
    """A frozen dataclass that checks its fields. UsageError for an invalid setting."""

    def __post_init__(self) -> None:
        for one in fields(self):  # type: ignore[arg-type]
            if (check := one.metadata.get("check")) is not None:
                object.__setattr__(self, one.name, check(one.name, getattr(self, one.name)))


@checks.known_settings()
@dataclass(frozen=True)
class TeamSettings(CheckedSettings):
    """The settings that all workers in a team share.

    See RabbitMQ's guides to `acknowledgements <https://www.rabbitmq.com/docs/confirms>`__ and
    `prefetch <https://www.rabbitmq.com/docs/consumer-prefetch>`__.

    Attributes:
        prefetch: The maximum number of unacknowledged messages per consumer, or None for no limit.
        ack: ``"manual"`` acknowledges each task. ``"automatic"`` subscribes with ``auto_ack=True``, so RabbitMQ deletes
            each message as it delivers it and ignores the prefetch limit. ``"forgotten"`` never acknowledges, to
            demonstrate that common bug.
        ack_when: Whether to acknowledge a task ``"after"`` or ``"before"`` processing it.
        on_error: What to do with the message when its task fails: ``"reject"``, ``"requeue"``, ``"acknowledge"``, or
            ``"dead-letter"``, which publishes it to another queue and then acknowledges it.
        own_thread: Whether to run handlers in a separate thread. Otherwise, as in most programs, a CPU-bound handler
            blocks the connection, including its heartbeats.
        reconnect: Whether to reconnect if the connection is lost.
        concurrency: How many tasks a worker processes at the same time, from 1 to 1,000. These *slots* share one
            connection and one buffer, and the prefetch limit isn't multiplied by their number. With more than one
            slot, each handler runs in its own thread.
    """

    prefetch: int | None = setting(
        None,
        "maximum number of unacknowledged messages (default: no limit)",
        check=lambda _, value: checks.prefetch(value),
        parse=lambda text: None if text.lower() in ("none", "unlimited", "0") else int(text),
        kind="a whole number",
        example="1",
    )
    ack: Ack = setting(
        "manual",
        "how messages are acknowledged: by the worker (manual), on delivery (automatic) or never (forgotten)",
        choices=ACKS,
    )
    ack_when: AckWhen = setting(
        "after",
        "whether to acknowledge a task after or before processing it",
        choices=get_args(AckWhen),
        kw_only=True,
    )
    on_error: OnError = setting(
        "reject",
        "what to do with the message when its task fails; 'dead-letter' moves it to QUEUE.dead-letters",
        choices=ON_ERROR,
        kw_only=True,
    )
    own_thread: bool = boolean(
        False, "process tasks in a separate thread, so that long tasks don't block heartbeats", kw_only=True
    )
    reconnect: bool = boolean(True, "reconnect if the connection is lost", kw_only=True)
    concurrency: int = setting(
        1,
        f"how many tasks a worker processes at the same time, up to {MAX_CONCURRENCY:,} (default: 1)",
        check=lambda name, value: checks.whole(name, value, 1, MAX_CONCURRENCY),
        parse=int,
        kind="a whole number",
        example="4",
        kw_only=True,
    )

    def team_settings(self) -> dict[str, Any]:
        """Return the shared settings as keyword arguments for ``Lab.workers``."""
        return {one.name: getattr(self, one.name) for one in fields(TeamSettings)}


@checks.known_settings()
@dataclass(frozen=True, kw_only=True)
class WorkerSettings(TeamSettings):
    """All settings of one worker, including those inherited from ``TeamSettings``.

    Attributes:
        speed: How fast the worker is. At 2.0, a task takes half the time.
        seconds_per_dot: How long one dot takes at speed 1, in seconds.
        handlers: The function to call for each kind of task. An ``async def`` function gets a new event loop each time.
        dead_letters: Whether the queue has a dead-letter exchange, so that rejected tasks are recorded as
            dead-lettered.
        dead_letter_queue: The queue for failed tasks when ``on_error`` is ``"dead-letter"``.
        retries: A ``Retries`` object, to retry failed tasks after a delay instead of applying ``on_error``.
        priority: The consumer priority (``x-priority``).
        queue_settings: A different ``prefetch`` or ``priority`` for some of the worker's queues, by queue name, such as
            ``{"bulk": {"prefetch": 1}, "urgent": {"prefetch": 10, "priority": 5}}``.
        poll_interval: Poll with ``basic_get`` instead of subscribing, and sleep this many seconds whenever all queues
            are empty. The prefetch limit doesn't apply to polling.
        crash_in: Make the worker crash during this task, counting from 1.
        crash_when: Whether that crash happens in the ``"middle"`` of the work, or ``"after"`` the work but before the
            acknowledgement.
    """

    speed: float = setting(
        1.0,
        "the worker's speed; 2 is twice as fast (default: 1)",
        check=functools.partial(checks.number, above=0),
        parse=float,
        kind="a number",
    )
    seconds_per_dot: float = setting(
        0.1,
        "seconds of work per dot (default: 1)",
        check=checks.seconds,
        parse=parse_duration,
        kind="a duration",
    )
    handlers: Mapping[str, Handler] = field(default_factory=lambda: HANDLERS, metadata={"check": _handlers})
    dead_letters: bool = False
    dead_letter_queue: str | None = None
    retries: Retries | None = None
    priority: int | None = setting(None, check=_priority)
    queue_settings: Mapping[str, Mapping[str, Any]] = field(
        default_factory=lambda: NO_QUEUE_SETTINGS, metadata={"check": _queue_settings}
    )
    poll_interval: float | None = setting(
        None, check=lambda name, value: None if value is None else checks.seconds(name, value)
    )
    crash_in: int | None = setting(
        None, check=lambda name, value: None if value is None else checks.whole(name, value, 1, 2**31 - 1)
    )
    crash_when: CrashWhen = setting("middle", choices=get_args(CrashWhen))

    def __post_init__(self) -> None:
        super().__post_init__()
        if self.poll_interval is not None and self.priority is not None:
            raise UsageError(
                "A polling worker can't have a consumer priority, because it doesn't subscribe.",
                do="Leave out priority or poll_interval.",
                field="priority",
            )
        if self.poll_interval is not None and self.queue_settings:
            raise UsageError(
                "A polling worker can't have queue_settings, because it doesn't subscribe.",
                do="Leave out queue_settings or poll_interval.",
                field="queue_settings",
            )

    def consumer(self, queue: str) -> ConsumerSettings:
        """Return the prefetch limit and the priority of the worker's consumer on this queue."""
        own = self.queue_settings.get(queue, {})
        return ConsumerSettings(own.get("prefetch", self.prefetch), own.get("priority", self.priority))

    def check_queues(self, queues: Collection[str]) -> None:
        """Raise UsageError if ``queue_settings`` names a queue that isn't among the worker's ``queues``."""
        for queue in self.queue_settings:
            if queue not in queues:
                raise UsageError(
                    f"queue_settings names the queue {queue!r}, which the worker doesn't consume from.",
                    do=f"Use one of these: {', '.join(queues)}.",
                    field="queue_settings",
                )


def options() -> list[Field[Any]]:
    """Return the settings that a worker on the command line has, too."""
    return [one for one in fields(WorkerSettings) if one.metadata.get("explanation")]


def option_name(name: str) -> str:
    """Return the command line's name for a setting: "--on-error" for "on_error"."""
    return f"--{name.replace('_', '-')}"


def option_words(settings: Mapping[str, Any]) -> list[str]:
    """Return the command line's options for these settings. UsageError if one is invalid, or has no option."""
    checked, known = WorkerSettings(**settings), {one.name: one for one in options()}
    if unknown := settings.keys() - known.keys():
        raise checks.refused("A setting", min(unknown), f"Worker processes support only {', '.join(known)}.")
    words = []
    for name in settings:
        value = getattr(checked, name)
        if isinstance(value, bool):
            words.append(option_name(name) if value else f"--no-{option_name(name)[2:]}")
        elif value is not None:
            words.append(f"{option_name(name)}={value}")
    return words


def takes_settings[F: Callable[..., Any]](function: F) -> F:
    """Show in a function's signature the settings that it takes as ``**settings``."""
    signature = inspect.signature(function, annotation_format=Format.STRING)
    *own, settings = signature.parameters.values()
    more = [
        inspect.Parameter(
            one.name, inspect.Parameter.KEYWORD_ONLY, default=getattr(WorkerSettings(), one.name)
        )
        for one in fields(WorkerSettings)
        if one.name not in signature.parameters
    ]
    function.__signature__ = signature.replace(parameters=[*own, *more, settings])  # type: ignore[attr-defined]
    return function
