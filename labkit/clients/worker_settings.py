"""Declare a worker's settings, which are checked once and then passed around as one frozen value.

``Lab.workers`` and ``Lab.processes`` spell them out as keyword arguments for editors and type checkers, and a test
keeps those signatures in step with the fields. This module needs only the standard library.
"""

import copy
import functools
import inspect
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import KW_ONLY, MISSING, Field, dataclass, fields
from inspect import Parameter
from types import MappingProxyType
from typing import Any, Literal, Self, get_args

from labkit.base import checks
from labkit.base.words import plural
from labkit.clients.declaration import (
    COMMENT,
    REFUSED,
    SCALED,
    TAPPED,
    WARNED,
    YES,
    Control,
    Support,
    boolean,
    setting,
    threads_only,
)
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
# Each poll also takes a round trip to the broker, which doesn't speed up.
MIN_POLL_INTERVAL = 0.005  # seconds
POLLING = threads_only(speed_up=SCALED, noun="a polling interval", min_seconds=MIN_POLL_INTERVAL)
SPEED = Support(command=WARNED, code=COMMENT, noun="the workers' speeds")
ON_FAILURE = Support(command=WARNED, model=WARNED, code=COMMENT)  # nothing fails in the model
RETRIES = threads_only(model=WARNED, speed_up=SCALED, noun="retries with delays")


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
        checks.setting_names(f"{name}[{queue!r}]", map(str, given), ("prefetch", "priority"))
        own = dict(given)
        if "prefetch" in own:
            own["prefetch"] = checks.prefetch(own["prefetch"])
        if "priority" in own:
            own["priority"] = _priority("priority", own["priority"])
        checked[queue] = own
    return checked


@checks.known_settings()
@dataclass(frozen=True)
class TeamSettings:
    """The settings that all workers in a team share.

    ``Lab.workers`` describes each of them. See also RabbitMQ's guides to
    `acknowledgements <https://www.rabbitmq.com/docs/confirms>`__ and
    `prefetch <https://www.rabbitmq.com/docs/consumer-prefetch>`__.
    """

    prefetch: int | None = setting(
        None,
        "maximum number of unacknowledged messages (default: no limit)",
        Support(command=TAPPED),
        check=lambda _, value: checks.prefetch(value),
        parse=lambda text: None if text.lower() in ("none", "unlimited", "0") else int(text),
        example="1",
        control=Control(
            hint="The number of unacknowledged tasks a worker may hold. Leave it empty for no limit.",
            placeholder="no limit",
        ),
    )
    ack: Ack = setting(
        "manual",
        "how messages are acknowledged: by the worker (manual), on delivery (automatic) or never (forgotten)",
        Support(command=TAPPED),
        support_of={"forgotten": Support(command=WARNED, model=REFUSED)},
        choices=ACKS,
        control=Control(
            hint="“automatic” means auto_ack=True, which ignores the prefetch count. “forgotten” means that the"
            " worker never acks."
        ),
        adjustable=True,
    )
    # The positional arguments of ``Strategy`` must not shift.
    _: KW_ONLY
    ack_when: AckWhen = setting(
        "after",
        "whether to acknowledge a task after or before processing it",
        Support(command=WARNED),
        choices=get_args(AckWhen),
        label="ack {} work".format,
        control=Control(always=True, label="When to ack", hint=""),
        adjustable=True,
    )
    on_error: OnError = setting(
        "reject",
        "what to do with the message when its task fails; 'dead-letter' moves it to QUEUE.dead-letters",
        ON_FAILURE,
        choices=ON_ERROR,
        adjustable=True,
    )
    own_thread: bool = boolean(
        False,
        "process tasks in a separate thread, so that long tasks don't block heartbeats",
        ON_FAILURE,
        adjustable=True,
    )
    reconnect: bool = boolean(True, "reconnect if the connection is lost", ON_FAILURE, adjustable=True)
    concurrency: int = setting(
        1,
        f"how many tasks a worker processes at the same time, up to {MAX_CONCURRENCY:,} (default: 1)",
        Support(command=WARNED),
        check=lambda name, value: checks.whole(name, value, 1, MAX_CONCURRENCY),
        parse=int,
        example="4",
        label=lambda slots: plural(slots, "slot"),
        control=Control(always=True, hint="How many tasks a worker runs at the same time."),
    )

    def __post_init__(self) -> None:
        for one in fields(self):
            value, check = getattr(self, one.name), one.metadata.get("check")
            is_unset = value is None and one.default is None
            if check is not None and not is_unset:
                object.__setattr__(self, one.name, check(one.name, value))

    def team_settings(self) -> dict[str, Any]:
        """Return the shared settings as keyword arguments for ``Lab.workers``."""
        return {one.name: getattr(self, one.name) for one in fields(TeamSettings)}


@checks.known_settings()
@dataclass(frozen=True, kw_only=True)
class WorkerSettings(TeamSettings):
    """All settings of one worker, including those of ``TeamSettings``. ``Lab.workers`` describes each of them."""

    speed: float = setting(
        1.0,
        "the worker's speed; 2 is twice as fast (default: 1)",
        SPEED,
        check=functools.partial(checks.number, above=0),
        parse=float,
        adjustable=True,
    )
    seconds_per_dot: float = setting(
        0.1,
        "seconds of work per dot (default: 1)",
        Support(command=WARNED, speed_up=SCALED, code=COMMENT),
        check=checks.seconds,
        parse=parse_duration,
        adjustable=True,
    )
    handlers: Mapping[str, Handler] = setting(
        MISSING,
        "the function to call for each kind of task; an `async def` function gets a new event loop each time",
        threads_only(model=REFUSED, speed_up=WARNED, noun="your own handlers"),
        check=_handlers,
        adjustable=True,
        default_factory=lambda: HANDLERS,
    )
    dead_letters: bool = setting(
        False,
        "whether the queue has a dead-letter exchange, so that rejected tasks are recorded as dead-lettered",
        Support(model=WARNED, code=COMMENT),
    )
    dead_letter_queue: str | None = setting(
        None, 'the queue for failed tasks when `on_error` is `"dead-letter"`', threads_only(model=WARNED)
    )
    retries: Retries | None = setting(
        None,
        "a `Retries` object, to retry failed tasks after a delay instead of applying `on_error`",
        RETRIES,
    )
    priority: int | None = setting(
        None,
        "the consumer priority (`x-priority`)",
        threads_only(noun="consumer priorities"),
        check=_priority,
    )
    queue_settings: Mapping[str, Mapping[str, Any]] = setting(
        MISSING,
        "a different `prefetch` or `priority` for some of the worker's queues, by queue name, such as"
        ' `{"bulk": {"prefetch": 1}, "urgent": {"prefetch": 10, "priority": 5}}`',
        threads_only(),
        check=_queue_settings,
        default_factory=dict,
    )
    poll_interval: float | None = setting(
        None,
        "poll with `basic_get` instead of subscribing, and sleep this many seconds whenever all queues are empty;"
        " the prefetch limit doesn't apply to polling",
        POLLING,
        check=checks.seconds,
    )
    crash_in: int | None = setting(
        None,
        "make the worker crash during this task, counting from 1",
        threads_only(model=REFUSED),
        check=functools.partial(checks.whole, least=1, most=2**31 - 1),
    )
    crash_when: CrashWhen = setting(
        "middle",
        'whether that crash happens in the `"middle"` of the work, or `"after"` the work but before the'
        " acknowledgement",
        threads_only(model=REFUSED),
        choices=get_args(CrashWhen),
    )

    def __post_init__(self) -> None:
        super().__post_init__()
        if self.polls and self.priority is not None:
            raise UsageError(
                "A polling worker can't have a consumer priority, because it doesn't subscribe.",
                do="Leave out priority or poll_interval.",
                field="priority",
            )
        if self.polls and self.queue_settings:
            raise UsageError(
                "A polling worker can't have queue_settings, because it doesn't subscribe.",
                do="Leave out queue_settings or poll_interval.",
                field="queue_settings",
            )

    @property
    def polls(self) -> bool:
        """True if the worker calls ``basic_get`` instead of subscribing."""
        return self.poll_interval is not None

    @property
    def holds_tasks(self) -> bool:
        """True if the worker answers for a task only when the task has finished or failed."""
        return self.ack == "manual" and self.ack_when == "after"

    def derive(self, **values: Any) -> Self:
        """Return a copy with values that are known to be valid. ``dataclasses.replace`` checks them instead."""
        derived = copy.copy(self)
        vars(derived).update(values)
        return derived

    def on_queue(self, queue: str) -> Self:
        """Return the settings with the prefetch limit and the priority of the worker's consumer on this queue."""
        return self.derive(**self.queue_settings[queue]) if queue in self.queue_settings else self

    def check_queues(self, queues: Collection[str]) -> None:
        """Raise UsageError if ``queue_settings`` names a queue that isn't among the worker's ``queues``."""
        for queue in self.queue_settings:
            if queue not in queues:
                raise UsageError(
                    f"queue_settings names the queue {queue!r}, which the worker doesn't consume from.",
                    do=f"Use one of these: {', '.join(queues)}.",
                    field="queue_settings",
                )


DEFAULTS = WorkerSettings()


def team_of(count: int, settings: Mapping[str, Any]) -> list[WorkerSettings]:
    """Return the settings of each of ``count`` workers. The speed and the priority may each be a list."""
    checks.whole("The number of workers", count, 1, checks.MOST_WORKERS)
    team = [dict(settings) for _ in range(count)]
    for field, plural_noun in (("speed", "speeds"), ("priority", "priorities")):
        values = settings[field] if isinstance(settings[field], Sequence) else [settings[field]] * count
        if len(values) != count:
            raise UsageError(
                f"You asked for {plural(count, 'worker')} but gave {plural(len(values), field, plural_noun)}.",
                do=f"Pass one {field} per worker, or leave out {field}=.",
                field=field,
            )
        for own, value in zip(team, values, strict=True):
            own[field] = value
    return [WorkerSettings(**own) for own in team]


def options() -> list[Field[Any]]:
    """Return the settings that a worker on the command line has, too."""
    supported = [one for one in fields(WorkerSettings) if one.metadata["support"].processes is YES]
    # The tap finds out about a dead-letter exchange without being told.
    return [one for one in supported if one.name != "dead_letters"]


def option_name(name: str) -> str:
    """Return the command line's name for a setting: "--on-error" for "on_error"."""
    return f"--{name.replace('_', '-')}"


def option_words(settings: WorkerSettings) -> list[str]:
    """Return the command line's options for these settings."""
    words = []
    for name in (one.name for one in options()):
        value = getattr(settings, name)
        if isinstance(value, bool):
            words.append(option_name(name) if value else f"--no-{option_name(name)[2:]}")
        elif value is not None:
            words.append(f"{option_name(name)}={value}")
    return words


def takes_settings[F: Callable[..., Any]](function: F) -> F:
    """Show in a constructor's signature the settings that it takes as ``**changes``."""
    *own, _ = inspect.signature(function).parameters.values()
    for one in fields(WorkerSettings):
        default = getattr(DEFAULTS, one.name)
        own.append(Parameter(one.name, Parameter.KEYWORD_ONLY, default=default, annotation=one.type))
    function.__signature__ = inspect.Signature(own, return_annotation=None)  # type: ignore[attr-defined]
    return function
