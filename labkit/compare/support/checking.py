"""Hold the settings that a strategy's workers and queues end up with against their support and the combinations."""

import difflib
from collections.abc import Iterable, Iterator
from dataclasses import fields
from itertools import groupby
from typing import Any, NamedTuple

from labkit.base.words import brief, listed
from labkit.clients.declaration import REFUSED, WARNED, Support, Treatment, declared
from labkit.clients.worker_settings import DEFAULTS, WorkerSettings
from labkit.compare.strategies import support_table as table
from labkit.compare.strategies.layout import BrokerFeatures, Layout, PlannedSettings, queue_type_of
from labkit.compare.strategies.strategy import Strategy, built_in_class
from labkit.compare.strategies.support_table import Column
from labkit.compare.support import combinations
from labkit.compare.support.combinations import Consumer
from labkit.errors import UsageError
from labkit.results.phrases import quoted

USE_THREADS = "Run the workers as threads instead."
NEEDS_THREADS = (
    "relies on {}, which only worker threads support",
    "Pick another strategy, or run the workers as threads.",
)
#: The reason and the advice, by column.
REFUSALS: dict[Column, tuple[str, str]] = {
    "processes": NEEDS_THREADS,
    "command": NEEDS_THREADS,
    "model": (
        "uses {}, which the model can't simulate",
        "Leave that out, or race the strategy on a real broker with compare.",
    ),
    "speed_up": ("has {}, which the lab can't speed up or slow down", "Leave out the speed-up."),
}
WARNINGS: dict[Column, str] = {
    "command": "relies on {}, which the lab can't pass to your command or check",
    "model": "uses {}, which the model ignores because nothing fails there",
    "speed_up": "runs {}, which the speed-up doesn't apply to",
}


class Used(NamedTuple):
    """A setting or a queue argument that doesn't have its default value, and where it takes effect."""

    value: Any
    support: Support
    phrase: str = ""  # for a ``support`` without a noun

    @property
    def noun(self) -> str:
        """What messages call it."""
        return self.support.noun or self.phrase


def used_setting(owner: type, name: str, value: Any) -> Used:
    """Look up a setting of a strategy's class, or of ``WorkerSettings``."""
    about = declared(owner, name)
    if isinstance(value, str) and value in about["support_of"]:
        return Used(value, about["support_of"][value], f"the setting {name}={value}")
    return Used(value, about["support"], f"the setting {name}")


def used_by_worker(settings: PlannedSettings, queues: int) -> Iterator[Used]:
    """Yield what a worker with these settings and this many queues uses."""
    if queues > 1:
        yield Used(queues, table.SEVERAL_QUEUES)
    for name, value in settings.chosen.items():
        yield used_setting(WorkerSettings, name, value)


def used_by(strategy: Strategy, layout: Layout) -> Iterator[Used]:
    """Yield everything that the strategy, its workers and its queues use, including those that are added later."""
    layout = layout.grown or layout
    # The fields that a user's subclass adds can only act through its methods, whose answers are in the layout.
    built_in = built_in_class(strategy)
    for field in fields(built_in):
        value = getattr(strategy, field.name)
        if field.name not in vars(DEFAULTS) and value != field.default:
            yield used_setting(built_in, field.name, value)
    if layout.is_scaled:
        yield Used(True, table.SCALING)
    if layout.uses_hash_exchange:
        yield Used("exchange", table.HASH_EXCHANGE)
    for (settings, queues), _ in groupby(
        (role.settings, len(role.queues)) for role in layout.roles if role.queues
    ):
        yield from used_by_worker(settings, queues)
    for arguments, _ in groupby(layout.queues.values()):
        for name, value in arguments.items():
            support = table.QUEUE_ARGUMENTS.get(name, table.UNMODELED)
            yield Used(value, support, f"the queue argument {brief(name)}")


def nouns(settings: Iterable[Used], column: Column, treatment: Treatment) -> list[str]:
    """Name the settings that get this treatment, each once."""
    return list(dict.fromkeys(used.noun for used in settings if getattr(used.support, column) is treatment))


def warning(strategy: Strategy, reason: str) -> str:
    """Return the sentence that ``reason`` completes."""
    return f"The strategy {quoted(strategy.label)} {reason}."


def check_support(
    strategy: Strategy, settings: Iterable[Used], column: Column, also_refused: Iterable[str] = ()
) -> list[str]:
    """Return a warning about the settings that this way of running ignores. UsageError for those that it refuses."""
    settings = list(settings)
    if refused := [*nouns(settings, column, REFUSED), *also_refused]:
        reason, advice = REFUSALS[column]
        error = strategy.impossible(reason.format(listed(refused)), do=advice)
        if column == "speed_up":
            error.field = column
        raise error
    ignored = nouns(settings, column, WARNED)
    return [warning(strategy, WARNINGS[column].format(listed(ignored)))] if ignored else []


def check_model(strategy: Strategy, layout: Layout) -> list[str]:
    """Return a warning about the settings that the model ignores. UsageError if they could change the result."""
    refused = [
        combination.reason
        for consumer in _consumers(strategy, layout, BrokerFeatures())
        for combination in combinations.NOT_MODELED
        if combination.applies(consumer)
    ]
    if layout.is_chosen_live and len({own.get("x-max-priority") for own in layout.queues.values()}) > 1:
        refused.append("choose_queue() with a different x-max-priority per queue")
    return check_support(strategy, used_by(strategy, layout), "model", dict.fromkeys(refused))


def check_combinations(strategy: Strategy, layout: Layout, broker: BrokerFeatures) -> list[str]:
    """Return a warning about each setting that another one cancels. UsageError if the strategy can't run at all."""
    reasons: list[str] = []
    for consumer in _consumers(strategy, layout, broker):
        for combination in combinations.IMPOSSIBLE:
            if combination.applies(consumer):
                raise strategy.impossible(combination.reason, do=combination.advice)
        reasons += _check_arguments(consumer)
        reasons += [
            combination.reason for combination in combinations.INEFFECTIVE if combination.applies(consumer)
        ]
    return [warning(strategy, reason) for reason in dict.fromkeys(reasons)]


def _check_arguments(consumer: Consumer) -> Iterator[str]:
    for name in consumer.arguments:
        support = table.QUEUE_ARGUMENTS.get(name)
        if support is None:
            closest = difflib.get_close_matches(str(name), table.QUEUE_ARGUMENTS, n=1, cutoff=0.85)
            hint = f" (did you mean {closest[0]}?)" if closest else ""
            yield f"has the queue argument {brief(name)}{hint}, which the lab doesn't know and RabbitMQ may ignore"
        elif support.queue_type not in ("", consumer.queue_type):
            raise consumer.strategy.impossible(
                f"sets {name}, which {consumer.queue_type} queues don't accept",
                do=f"Use a {support.queue_type} queue, or leave it out.",
            )
        elif consumer.broker.is_older_than(*support.since):
            yield f"sets {name}, which {consumer.broker} ignores"


def _consumers(strategy: Strategy, layout: Layout, broker: BrokerFeatures) -> Iterator[Consumer]:
    prioritized = {queue for queue, priority in layout.distinct_destinations if priority is not None}
    consumed = set().union(*(role.queues for role in layout.roles))
    roles = [(role.settings, role.queues) for role in layout.roles]
    roles.append((PlannedSettings(), tuple(queue for queue in layout.queues if queue not in consumed)))
    pairs = (
        (settings.on_queue(queue), layout.queues[queue], queue in prioritized)
        for settings, queues in roles
        for queue in queues
    )
    # Thousands of queues or workers in a row are usually alike.
    for (worker, arguments, has_priorities), _ in groupby(pairs):
        queue_type = queue_type_of(arguments, strategy.queue_type)
        yield Consumer(strategy, broker, worker, arguments, queue_type, has_priorities)


def check_worker(settings: Iterable[Used], column: Column, field: str = "") -> None:
    """Raise UsageError if a process or a command can't have these settings."""
    if refused := nouns(settings, column, REFUSED):
        raise UsageError(f"Only worker threads support {listed(refused)}.", do=USE_THREADS, field=field)
