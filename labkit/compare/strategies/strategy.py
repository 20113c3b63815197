"""Define what a dispatch strategy is. ``catalog`` has the ready-made ones."""

import difflib
import functools
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import KW_ONLY, Field, asdict, dataclass, fields
from itertools import takewhile
from random import Random
from typing import Any, ClassVar, Literal, get_args

from labkit.base import checks
from labkit.base.redaction import Command
from labkit.base.words import plural, prefetch_limit
from labkit.clients.declaration import (
    COMMENT,
    EVERYWHERE,
    REFUSED,
    SCALED,
    WARNED,
    YES,
    Control,
    Support,
    boolean,
    setting,
    threads_only,
)
from labkit.clients.retries import MAX_ATTEMPTS, SOURCE_QUEUE, Retries
from labkit.clients.worker_settings import (
    MIN_POLL_INTERVAL,
    ON_ERROR,
    ON_FAILURE,
    RETRIES,
    SPEED,
    OnError,
    TeamSettings,
)
from labkit.compare.strategies import parameters, pika_lines, typed_settings
from labkit.compare.strategies.layout import (
    DEFAULT_QUEUE,
    BrokerFeatures,
    Destination,
    Layout,
    queue_per_worker,
)
from labkit.compare.strategies.parameters import with_settings as with_settings
from labkit.errors import UsageError
from labkit.management.api_objects import QueueType as QueueType
from labkit.tasks import Task
from labkit.tasks.typed_durations import parse_duration

#: The queue types that a strategy can use.
TYPES: tuple[QueueType, ...] = get_args(QueueType)
#: The strategies for a fixed team, by name. Add your own with ``Strategy.register``. ``"autoscale"`` isn't among them,
#: so that you can pass them all to the model; get it with ``Strategy.named``.
STRATEGIES: dict[str, Strategy] = {}
RACE_ONLY: dict[str, Strategy] = {}  # the built-in strategies that the model can't simulate, by name
API_IS_APPROXIMATED = (
    "The model only approximates the management API's delay, and assumes one-second statistics."
)
MAX_RETRY_DELAY = 604_800  # seconds: a week
_CLASSES: dict[str, type[Strategy]] = {}  # every subclass, by ``_saved_name``


def named_strategies() -> dict[str, Strategy]:
    """Return every strategy that has a name. One that a user has registered hides a namesake in ``RACE_ONLY``."""
    return STRATEGIES | {name: strategy for name, strategy in RACE_ONLY.items() if name not in STRATEGIES}


def _saved_name(strategy_class: type) -> str:
    """Return the name under which a class is saved. A user's class includes its module, to keep namesakes apart."""
    if strategy_class.__module__.startswith("labkit."):
        return strategy_class.__name__
    return f"{strategy_class.__module__}.{strategy_class.__name__}"


def built_in_class(strategy: Strategy) -> type[Strategy]:
    """Return the strategy's class, or the lab's own class that it's derived from."""
    return next(base for base in type(strategy).__mro__ if base.__module__.startswith("labkit."))


def _command(what: str, value: Any) -> str:
    if not isinstance(value, str):
        raise checks.refused(what, value, 'Use a string, such as "python worker.py {prefetch} {queue}".')
    return Command(Command(value).typed.strip())


def _label_part(name: str, value: object) -> str:
    words = name.replace("_", " ")
    if isinstance(value, bool):
        return words if value else f"no {words}"
    return f"{value} {words}"


def _team(what: str, value: Any) -> tuple[float, ...]:
    if not isinstance(value, tuple | list):
        raise checks.refused(what, value, "Pass one speed per worker, for example (1, 1, 0.5).")
    return tuple(checks.workers(value)) if value else ()


def _priorities(what: str, value: Any) -> tuple[int, ...]:
    if not isinstance(value, tuple | list) or not all(map(checks.is_whole, value)):
        raise checks.refused(what, value, "Use whole numbers, for example (10, 0).")
    return tuple(map(int, value))


def _delays(what: str, value: Any) -> tuple[float, ...]:
    delays = [value] if checks.is_number(value) else value
    if not isinstance(delays, tuple | list) or not delays:
        raise checks.refused(what, value, "Use one or more delays in seconds, for example (0.5, 2).")
    return tuple(
        float(checks.number(what, delay, above=0, most=MAX_RETRY_DELAY, unit="seconds")) for delay in delays
    )


@checks.known_settings()
@dataclass(frozen=True)
class Strategy(TeamSettings):
    """A way of dispatching tasks to workers.

    A plain ``Strategy()`` is one queue with RabbitMQ's defaults. Use ``Strategy.named`` to get a built-in strategy. To
    define your own, subclass this and override any of ``queue_for``, ``choose_queue``, ``priority_for``,
    ``queue_arguments``, ``queues_for`` and ``settings_for``.

    Attributes:
        prefetch: The maximum number of unacknowledged messages per consumer, or None for no limit.
        ack: ``"manual"``, ``"automatic"`` or ``"forgotten"``. This applies to every worker, as do ``ack_when``,
            ``own_thread`` and ``reconnect``. See ``Lab.workers``.
        on_error: What a worker does with a failed task: ``"retry"``, or any of the choices of ``Lab.workers``. If a
            comparison makes tasks fail, the default, ``"reject"``, dead-letters them.
        retry_delays: With ``on_error="retry"``, how many seconds a task waits in a retry queue after its first failed
            attempt, after its second, and so on. The last delay is used for all further attempts.
        retry_limit: The number of attempts, including the first, after which a task is dead-lettered. By default,
            each delay is used once.
        concurrency: How many tasks each worker processes at the same time. ``prefetch`` isn't multiplied by it.
        queue_type: ``"classic"`` or ``"quorum"``.
        publish_first: Whether to publish all tasks before the first worker subscribes.
        priorities: The consumer priority (``x-priority``) of each worker. Any remaining workers get 0.
        confirms: Whether the producer uses publisher confirms. It doesn't wait for each one individually.
        name: The name to show in tables and charts. By default, it is derived from the settings.
        workers: The number of workers, if it should differ from the rest of the comparison.
        speeds: One speed per worker, such as ``(1, 1, 0.5)``, as an alternative to ``workers``.
        loads: Where ``choose_queue`` gets its loads: ``"exact"`` is the producer's own count of unfinished tasks, and
            ``"api"`` is the management API's count of ready and unacknowledged messages.
        refresh: How many seconds the producer keeps using the same loads. By default, it always uses the latest.
        command: The command that starts one of this strategy's workers, such as ``"python v2.py {prefetch} {queue}"``.
            It takes precedence over the comparison's ``worker_kind`` and ``command``. When you read it back, it has
            ``***`` in place of any secrets.

    Raises:
        UsageError: A setting is invalid or misspelled.

    Example:
        >>> from labkit import Strategy
        >>> Strategy(prefetch=5).label
        'prefetch 5'
        >>> Strategy.named("priority-queue", queue_type="quorum").label
        'priority queue, quorum'

        This strategy reserves the first worker for one customer:

        >>> class VipLane(Strategy):
        ...     def queue_for(self, task, workers):
        ...         return "vip" if task.key == "Bakery" else "standard"
        ...
        ...     def queues_for(self, worker, queues):
        ...         return ["vip"] if worker == 0 else ["standard"]
        >>> VipLane(prefetch=2).label
        'VipLane, prefetch 2'
    """

    title: ClassVar[str] = ""  # begins the label; a subclass without one uses its class name
    usual_prefetch: ClassVar[int | None] = 1  # a subclass's label doesn't mention this prefetch count
    needs: ClassVar[str] = ""  # what it reads from tasks: "key", "class" or "priority"
    controls: ClassVar[tuple[str, ...]] = ("prefetch", "ack", "queue_type")  # see ``options``

    queue_type: QueueType = setting(
        "classic", "the queue type", EVERYWHERE, choices=TYPES, control=Control(hint="")
    )
    publish_first: bool = boolean(
        False, "publish all tasks before the first worker starts", Support(model=REFUSED, code=COMMENT)
    )
    priorities: tuple[int, ...] = setting(
        (),
        "the consumer priority of each worker",
        threads_only(code=YES, noun="consumer priorities"),
        check=_priorities,
        parse=lambda text: tuple(map(int, text.split("/"))),
        example="10/0",
        control=Control(
            hint="One priority per worker, such as 10/0. Leave it empty to prefer the fastest workers."
        ),
    )
    confirms: bool = boolean(True, "use publisher confirms", Support(model=WARNED, code=COMMENT))
    name: str = setting(
        "", "the label in tables and charts, instead of a generated one", EVERYWHERE, example="mine"
    )
    workers: int | None = setting(
        None,
        "the number of workers, instead of the comparison's",
        Support(code=COMMENT),
        check=functools.partial(checks.whole, least=1, most=checks.MOST_WORKERS),
        parse=int,
        example="4",
    )
    speeds: tuple[float, ...] = setting(
        (),
        "one speed per worker, instead of the comparison's workers",
        SPEED,
        check=_team,
        parse=lambda text: tuple(map(float, text.split("/"))),
        example="1/1/0.5",
    )
    _: KW_ONLY
    # Only a comparison declares retry queues by itself, so a single worker doesn't have this choice.
    on_error: OnError | Literal["retry"] = setting(  # type: ignore[assignment]
        "reject",
        "what to do with the message when its task fails; 'retry' tries again after a delay",
        ON_FAILURE,
        support_of={"retry": RETRIES},
        choices=(*ON_ERROR, "retry"),
    )
    retry_delays: tuple[float, ...] = setting(
        (1.0,),
        "with on_error=retry, the seconds before the second attempt, the third, and so on",
        RETRIES,
        check=_delays,
        parse=lambda text: tuple(parse_duration(delay, "retry_delays") for delay in text.split("/")),
        example="0.5/2",
    )
    retry_limit: int | None = setting(
        None,
        "with on_error=retry, the number of attempts after which a task is dead-lettered",
        RETRIES,
        check=functools.partial(checks.whole, least=1, most=MAX_ATTEMPTS),
        parse=int,
        example="3",
    )
    loads: str = setting(
        "exact",
        "where the producer gets the loads: its own exact count, or the management API",
        EVERYWHERE,
        support_of={"api": Support(speed_up=REFUSED, noun="loads from the management API")},
        choices=("exact", "api"),
    )
    refresh: float = setting(
        0.0,
        "how many seconds the producer keeps using the same loads",
        Support(speed_up=SCALED, code=COMMENT, noun="a refresh period", min_seconds=MIN_POLL_INTERVAL),
        check=checks.seconds,
        parse=parse_duration,
        example="1",
    )
    command: str = setting(
        "",
        "the command that starts one worker, instead of the comparison's workers",
        Support(model=REFUSED, speed_up=WARNED, code=COMMENT, noun="your own command"),
        check=_command,
        example="python v2.py {prefetch}",
        control=Control(
            always=True, label="Own command", placeholder="optional, such as python v2.py {prefetch} {queue}"
        ),
    )

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Strategy) or type(other) is not type(self):
            return NotImplemented
        return not self._changed_settings(other) and parameters.have_same_parameters(self, other)

    def __init_subclass__(cls) -> None:
        if "__init__" in vars(cls):
            cls.__init__ = parameters.remembering_arguments(cls.__init__)  # type: ignore[method-assign]
        _CLASSES[_saved_name(cls)] = cls
        if "choose_queue" in vars(cls) and "controls" not in vars(cls) and "loads" not in cls.controls:
            cls.controls = ("loads", "refresh", *cls.controls)

    def __post_init__(self) -> None:
        super().__post_init__()
        if self.workers and self.speeds and self.workers != len(self.speeds):
            raise checks.refused(
                "speeds",
                self.speeds,
                f"Pass {plural(self.workers, 'speed')}, one per worker, or leave out workers=.",
            )
        if self.on_error != "retry" and (self.retry_limit or self.retry_delays != Strategy.retry_delays):
            raise UsageError(
                "The settings retry_delays and retry_limit apply only to a strategy that retries failed tasks.",
                do="Set on_error to retry, or leave them out.",
                field="strategies",
            )
        if (self.loads != "exact" or self.refresh) and not self.reads_loads:
            raise UsageError(
                "The settings loads and refresh apply only to a strategy that routes by load.",
                do="Use shortest-queue or two-choices, or override choose_queue().",
                field="strategies",
            )

    # --- override these to define a strategy -------------------------------------------------

    def queue_for(self, task: Task, workers: int) -> str:
        """Return the name of the queue to publish this task to. ``workers`` is the number of workers.

        This is called for every task before the run. To decide during the run, override ``choose_queue`` instead.
        """
        return DEFAULT_QUEUE

    def choose_queue(self, task: Task, loads: Sequence[int], random: Random) -> int:
        """Return the index of the queue for this task, at the moment when the producer publishes it.

        If you override this method, it replaces ``queue_for``, and by default each worker gets its own queue.

        The model calls it too, so keep it free of state.

        Args:
            task: The task that is about to be published.
            loads: The number of unfinished tasks in each queue, including those that its workers hold.
            random: A seeded generator, for choices that can be repeated.
        """
        return 0

    def priority_for(self, task: Task) -> int | None:
        """Return the message priority of this task. A classic queue needs ``x-max-priority`` to honor it."""
        return None

    def queue_arguments(self, queue: str) -> dict[str, Any]:
        """Return the arguments that this queue is declared with, such as ``{"x-max-priority": 5}``."""
        return {}

    def queues_for(self, worker: int, queues: Sequence[str]) -> Sequence[str]:
        """Return the ``queues`` that a worker consumes from. Workers are numbered from 0."""
        has_own_queue = self._overrides("choose_queue") and not self._overrides("queue_names")
        return queues[worker : worker + 1] if has_own_queue else queues

    def settings_for(self, worker: int, speeds: Sequence[float]) -> dict[str, Any]:
        """Return the ``WorkerSettings`` to override for this worker, such as ``{"prefetch": 10}``.

        In ``queue_settings``, use the queue names that ``queue_for`` returns.
        """
        if not self.priorities:
            return {}
        return {"priority": self.priorities[worker] if worker < len(self.priorities) else 0}

    def queue_names(self, tasks: Sequence[Task], workers: int) -> list[str]:
        """Return the queues to declare. By default, these are the queues that ``queue_for`` picks for the tasks."""
        if self._overrides("choose_queue"):
            return queue_per_worker(workers)
        if not self._overrides("queue_for"):
            return [DEFAULT_QUEUE]
        return list(dict.fromkeys(self.queue_for(task, workers) for task in tasks))

    def layout(self, tasks: Sequence[Task], workers: int, broker: BrokerFeatures) -> Layout:
        """Work out the queues, each task's destination and each worker's subscriptions.

        Raises:
            UsageError: The strategy can't be used with these tasks, these workers or this broker.
        """
        queues = self.queue_names(tasks, workers)
        # Tasks share their destinations, because the model lays out a million of them for every size of team.
        destination = functools.lru_cache(maxsize=None, typed=True)(Destination)
        is_chosen_live = self._overrides("choose_queue")
        queue = queues[0] if is_chosen_live else DEFAULT_QUEUE
        if self._overrides("queue_for") and not is_chosen_live:
            destinations = {
                task.id: destination(self.queue_for(task, workers), self.priority_for(task)) for task in tasks
            }
        elif self._overrides("priority_for"):
            destinations = {task.id: destination(queue, self.priority_for(task)) for task in tasks}
        else:
            destinations = dict.fromkeys([task.id for task in tasks], Destination(queue))
        return Layout(
            queues={queue: self.queue_arguments(queue) for queue in queues},
            destinations=destinations,
            subscriptions=tuple(self.subscription(worker, queues) for worker in range(workers)),
            is_chosen_live=is_chosen_live,
        )

    # --- how it runs -------------------------------------------------------------------------

    def team_settings(self) -> dict[str, Any]:
        """Return the ``WorkerSettings`` that all of the strategy's workers share, by name."""
        settings = super().team_settings()
        if self.on_error == "retry":
            limit = self.retry_limit or min(len(self.retry_delays) + 1, MAX_ATTEMPTS)
            settings["on_error"] = "reject"
            settings["retries"] = Retries(SOURCE_QUEUE, self.retry_delays, limit)
        return settings

    def _overrides(self, method: str) -> bool:
        return getattr(type(self), method) is not getattr(Strategy, method)

    @property
    def reads_loads(self) -> bool:
        """Whether the strategy routes by load, so that ``loads`` and ``refresh`` apply to it."""
        return self._overrides("choose_queue")

    def subscription(self, worker: int, queues: Sequence[str]) -> tuple[str, ...]:
        """Return the result of ``queues_for`` as a tuple, even if that result is a single name."""
        chosen = self.queues_for(worker, list(queues))
        if isinstance(chosen, str):
            return (chosen,)
        return tuple(dict.fromkeys(chosen or ()))

    def team(self, default: Sequence[float]) -> list[float]:
        """Return the speed of each worker, or ``default`` if the strategy doesn't specify its own workers."""
        return list(self.speeds or (self.workers and [1.0] * self.workers) or default)

    def for_model(self) -> tuple[Strategy, tuple[str, ...]]:
        """Return the variant of this strategy that the model simulates, with a sentence about any difference."""
        return self, (API_IS_APPROXIMATED,) if self.loads == "api" else ()

    def impossible(self, reason: str, do: str) -> UsageError:
        """Return an error that says why this strategy can't be used.

        Args:
            reason: A phrase that completes the sentence "The strategy …".
            do: What the user can do about it.
        """
        return UsageError(f"The strategy {self.label!r} {reason}.", do=do, field="strategies")

    # --- how it is described -----------------------------------------------------------------

    @property
    def label(self) -> str:
        """The name shown in tables and charts."""
        if self.name:
            return self.name
        if type(self) is Strategy:
            parts = [prefetch_limit(self.prefetch)]
        else:
            parts = [self.title or type(self).__name__, *self._own_label_parts()]
            if self.prefetch != self.usual_prefetch:
                parts.append(prefetch_limit(self.prefetch))
        sets_own_prefetch = self.command and "{prefetch}" not in self.command
        if sets_own_prefetch or parameters.LIMITS_PREFETCH in vars(self):
            parts = [part for part in parts if part != prefetch_limit(None)]
        return ", ".join([*parts, *self._common_label_parts()])

    def _own_label_parts(self) -> list[str]:
        """Describe the settings that a subclass adds, where they differ from their defaults."""
        common = {field.name for field in fields(Strategy)}
        changed = self._changed_settings()
        return [f"{name.replace('_', ' ')} {value}" for name, value in changed.items() if name not in common]

    def _common_label_parts(self) -> list[str]:
        parts = []
        for field in fields(TeamSettings)[1:]:
            value = getattr(self, field.name)
            if value == "retry":
                parts.append(f"retry after {'/'.join(f'{delay:g}' for delay in self.retry_delays)} s")
                if self.retry_limit:
                    parts.append(plural(self.retry_limit, "attempt"))
            elif value != field.default:
                describe = field.metadata["label"] or functools.partial(_label_part, field.name)
                parts.append(describe(value))
        if self.loads == "api":
            parts.append("API loads")
        if self.refresh:
            parts.append(f"refresh {self.refresh:g} s")
        if self.queue_type != "classic":
            parts.append(self.queue_type)
        if self.publish_first:
            parts.append("published first")
        if self.priorities:
            parts.append("priorities " + "/".join(map(str, self.priorities)))
        if not self.confirms:
            parts.append("no confirms")
        if self.speeds:
            parts.append("speeds " + "/".join(f"{speed:g}" for speed in self.speeds))
        elif self.workers:
            parts.append(plural(self.workers, "worker"))
        if self.command:
            words = self.command.split()
            parts.append(" ".join(word for word in words if word not in ("{prefetch}", "{queue}")))
        return parts

    @property
    def summary(self) -> str:
        """One sentence about how the strategy works. For a subclass, this is the first line of its docstring.

        If the workers have a pool, a second sentence says so.
        """
        if self.concurrency == 1:
            return self._summary_without_pool()
        pool = f"Each worker has {plural(self.concurrency, 'slot')}"
        if self.ack == "manual" and self.ack_when == "before":
            pool += " and acknowledges a task when a slot starts it"
        pool += "; tasks that run at the same time can finish in any order."
        return f"{self._summary_without_pool()} {pool}".lstrip()

    def _summary_without_pool(self) -> str:
        if type(self) is not Strategy:
            lines = (type(self).__doc__ or "").strip().splitlines()
            return " ".join(takewhile(bool, map(str.strip, lines)))  # the first paragraph
        if self.command:
            return "The workers run your own command, and share one queue."
        if self.prefetch is None or self.ack == "automatic":
            return (
                "RabbitMQ delivers each task to the next worker in turn, no matter how busy that worker is."
            )
        held = plural(self.prefetch, "unacknowledged task")
        if self.concurrency > 1:
            return f"Each worker holds at most {held}, and the rest wait in the queue."
        return f"Each worker holds at most {held}, and the rest wait in the queue for the next free worker."

    def pika_code(self) -> str:
        """Return the few lines of plain pika that implement the strategy.

        The code assumes that ``channel``, ``body`` and ``work`` are defined. A pool calls ``process(body)`` instead of
        ``work``, because its threads must not use the channel. A comment names any setting that it leaves out.
        """
        is_routed = self._overrides("queue_for") or self.reads_loads
        if is_routed:
            queue = "queue"
            arguments = "queue_arguments(queue)" if self._overrides("queue_arguments") else ""
            choice = ["queue = queue_for(task)"]
            if self.reads_loads:
                choice = pika_lines.loads(self.loads)
                choice.append("queue = queues[choose_queue(task, list(loads.values()), random)]")
            producer = [*choice, pika_lines.declare(queue, self.queue_type, arguments)]
        else:
            queue = pika_lines.literal(DEFAULT_QUEUE)
            producer = [pika_lines.declare(queue, self.queue_type, self.queue_arguments(DEFAULT_QUEUE))]
        if is_routed or self._overrides("queues_for"):
            worker = ["for queue in queues_for(worker):", f"    {self._consume_line('queue')}"]
        else:
            worker = [self._consume_line(queue)]
        producer += pika_lines.publish(queue, "priority_for(task)" if self._overrides("priority_for") else "")
        return pika_lines.program(self, producer, [*pika_lines.limit(self.prefetch), *worker])

    def _consume_line(self, queue: str, priority: str = "") -> str:
        return pika_lines.consume(queue, self, "worker_priority" if self.priorities else priority)

    def options(self) -> list[Field[Any]]:
        """Return the settings that a form should offer for this strategy."""
        by_name = {field.name: field for field in fields(self)}
        return [by_name[name] for name in self.controls]

    # --- by name, as text, and in files ------------------------------------------------------

    def register(self, name: str) -> None:
        """Make the strategy available under this name, in ``Lab.compare`` and in the playground."""
        STRATEGIES[checks.text("name", name)] = self

    @staticmethod
    def named(name: str, /, **settings: Any) -> Strategy:
        """Return the built-in or registered strategy with this name, with the given settings changed.

        Raises:
            UsageError: The name or a setting is unknown, or a value is invalid.
        """
        known = named_strategies()
        if not isinstance(name, str) or name not in known:
            closest = difflib.get_close_matches(str(name), known, n=1)
            do = f"Did you mean {closest[0]!r}?" if closest else f"Use one of these: {', '.join(known)}."
            raise UsageError(f"There is no strategy named {name!r}.", do=do, field="strategies")
        strategy = known[name]
        checks.setting_names(f"The strategy {name!r}", settings, [field.name for field in fields(strategy)])
        return with_settings(strategy, **settings)

    @classmethod
    def parse(cls, text: str) -> Strategy:
        """Return the strategy for a string such as "priority-queue", "polling,interval=1" or "prefetch=5".

        The string "default" stands for a plain ``Strategy()``, and "choices=3" for "two-choices,choices=3".

        Raises:
            UsageError: The name or a setting is unknown, or a value is invalid.
        """
        parts = _split_settings(text)
        strategy = cls()
        if parts[0] in ("", "default"):
            del parts[0]
        elif parts[0] in STRATEGIES or ("=" not in parts[0] and parts[0] not in asdict(strategy)):
            strategy = cls.named(parts.pop(0))
        elif cls is Strategy and any(part.partition("=")[0].strip() == "choices" for part in parts):
            strategy = cls.named("two-choices")
        return with_settings(strategy, **typed_settings.parse(strategy, parts))

    def _changed_settings(self, base: Strategy | None = None) -> dict[str, Any]:
        """Return the settings that differ from those of ``base``, or else from their defaults."""
        changed = {}
        for field in fields(self):
            value = getattr(self, field.name)
            if value != (field.default if base is None else getattr(base, field.name)):
                changed[field.name] = value
        return changed

    def code(self) -> str:
        """Return a Python expression that creates this strategy."""
        function = type(self).__name__
        arguments = []
        changed = self._changed_settings()
        creation = vars(self).get(parameters.CREATION)
        for name, registered in named_strategies().items():
            if type(registered) is type(self) is not Strategy and parameters.have_same_parameters(
                self, registered
            ):
                function = "Strategy.named"
                arguments = [pika_lines.literal(name)]
                changed = self._changed_settings(registered)
                break
        else:
            if creation is not None:
                arguments = list(map(pika_lines.literal, creation.arguments))
                values = {field.name: getattr(self, field.name) for field in fields(self)}
                changed = creation.keywords | {
                    name: value
                    for name, value in values.items()
                    if value != creation.attributes.get(name, value)
                }
        arguments += [f"{name}={pika_lines.literal(value)}" for name, value in changed.items()]
        return f"{function}({', '.join(arguments)})"

    def settings(self) -> dict[str, Any]:
        """Return the strategy as plain data that can be saved as JSON and read back with ``from_settings``."""
        settings = asdict(self)
        if command := settings.pop("command"):
            settings["command"] = str(command)
        if type(self) is Strategy:
            return settings
        if parameters.CREATION in vars(self):
            settings[parameters.SAVED_CALL] = parameters.saved_call(self)
        return {**settings, "class": _saved_name(type(self)), "label": self.label}

    @staticmethod
    def from_settings(settings: Mapping[str, Any]) -> Strategy:
        """Return the strategy that ``settings`` describes.

        If its class isn't defined in this Python process, or its ``__init__`` got arguments that couldn't be saved, the
        strategy keeps its label but can't be run.

        Raises:
            UsageError: A setting is invalid.
        """
        values = dict(settings)
        class_name = values.pop("class", None)
        label = values.pop("label", class_name)
        if class_name is None:
            return Strategy(**values)
        if class_name in _CLASSES and (restored := parameters.restored(_CLASSES[class_name], values)):
            return restored
        common = {field.name: values[field.name] for field in fields(Strategy) if field.name in values}
        return UndefinedStrategy(**{**common, "name": label})


class UndefinedStrategy(Strategy):
    """A saved strategy whose class isn't defined in this Python."""

    def layout(self, tasks: Sequence[Task], workers: int, broker: BrokerFeatures) -> Layout:
        raise self.impossible(
            "was saved from a class that isn't defined here, or without all its parameters",
            do="Run the code that defines the class, and load the comparison again, or create the strategy anew.",
        )


def _split_settings(text: str) -> list[str]:
    names = {field.name for known in _CLASSES.values() for field in fields(known)}
    return typed_settings.split(text, names)


def with_typed_settings(strategy: Strategy, text: str) -> Strategy:
    """Return the strategy with settings such as "prefetch=1,ack=automatic", and otherwise unchanged."""
    if not text.strip():
        return strategy
    return with_settings(strategy, **typed_settings.parse(strategy, _split_settings(text)))


def checked_strategies(strategies: Any) -> list[Strategy]:
    """Return one strategy or several, given as objects or as text, as a list. UsageError for anything else."""
    if isinstance(strategies, str | Strategy):
        strategies = [strategies]
    given = list(strategies) if isinstance(strategies, Iterable) else []
    for strategy in given:
        if isinstance(strategy, type) and issubclass(strategy, Strategy):
            name = strategy.__name__
            raise UsageError(
                f"{name} is a class, not a strategy.",
                do=f"Write {name}() or {name}(prefetch=1).",
                field="strategies",
            )
    if not given or not all(isinstance(strategy, Strategy | str) for strategy in given):
        raise checks.refused(
            "strategies", strategies, 'Pass a list, for example ["round-robin", Strategy(prefetch=1)].'
        )
    return [Strategy.parse(strategy) if isinstance(strategy, str) else strategy for strategy in given]
