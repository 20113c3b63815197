"""Refuse a strategy that can't work with this workload, team or broker, or that chooses an invalid queue."""

import contextlib
import copy
import math
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from itertools import chain, groupby
from random import Random

from labkit.base import checks
from labkit.base.words import brief, some
from labkit.clients.retries import SOURCE_QUEUE, check_retries
from labkit.clients.worker_settings import DEFAULTS
from labkit.compare.strategies.layout import (
    MAX_QUEUE_NAME,
    MAX_QUEUES,
    MAX_SIMULATED_QUEUES,
    BrokerFeatures,
    Layout,
    PlannedSettings,
    Role,
)
from labkit.compare.strategies.parameters import LIMITS_PREFETCH
from labkit.compare.strategies.priorities import priority_notes
from labkit.compare.strategies.strategy import Strategy, built_in_class
from labkit.compare.support.checking import check_combinations
from labkit.compare.support.overrides import lost_settings
from labkit.errors import LabError, UsageError
from labkit.results.phrases import quoted
from labkit.tasks import Task


def checked_layout(
    strategy: Strategy,
    tasks: Sequence[Task],
    speeds: Sequence[float],
    broker: BrokerFeatures,
    max_queues: int = MAX_QUEUES,
    joins: int = 0,
) -> Layout:
    """Return the strategy's layout with its workers' settings and all its notes.

    If workers are going to join, they are checked too, and are included in the layout's ``grown``.

    Raises:
        UsageError: The strategy is impossible. The error names it.
    """
    with _calling(strategy):
        layout = strategy.layout(tasks, len(speeds), broker)
        layout = replace(layout, worker_settings=team_settings(strategy, speeds))
        _check_queues(strategy, layout, max_queues)
    grown = layout
    all_speeds = list(speeds)
    for _ in range(joins):
        all_speeds.append(1.0)
        grown = with_new_worker(strategy, grown, tasks, all_speeds)
    for role in grown.roles:
        _check_queue_names(strategy, grown, role)
    notes = [
        *layout.notes,
        *check_combinations(strategy, grown, broker),
        *priority_notes(strategy, layout, broker),
    ]
    notes += [note for role in grown.roles for note in _unused_slots(strategy, role)]
    return replace(
        layout,
        notes=tuple(dict.fromkeys(notes)),
        caveats=tuple(lost_settings(strategy, grown, all_speeds)),
        grown=grown if joins else None,
    )


def with_new_worker(
    strategy: Strategy, layout: Layout, tasks: Sequence[Task], speeds: Sequence[float]
) -> Layout:
    """Return the layout with the last worker of ``speeds`` added, and with any queues that are added for it."""
    worker = len(speeds) - 1
    queues = dict(layout.queues)
    with _calling(strategy):
        for name in strategy.queue_names(tasks, len(speeds)) if layout.is_chosen_live else ():
            if name not in queues:
                queues[name] = strategy.queue_arguments(name)
        subscription = tuple(name for name in strategy.subscription(worker, list(queues)) if name in queues)
    # A user's strategy needs no settings for a new worker that it gives no queue.
    if subscription:
        (settings,) = team_settings(strategy, speeds, first=worker)
    else:
        settings = PlannedSettings(**strategy.team_settings())
    return replace(
        layout,
        queues=queues,
        subscriptions=(*layout.subscriptions, subscription),
        worker_settings=(*layout.worker_settings, settings),
    )


def team_settings(strategy: Strategy, speeds: Sequence[float], first: int = 0) -> tuple[PlannedSettings, ...]:
    """Return the settings that each worker ends up with, from the ``first`` one on. UsageError if any is invalid."""
    shared = strategy.team_settings()
    source = f"The result of {type(strategy).__name__}.settings_for()"
    with _calling(strategy):
        given = [
            {**shared, **checks.mapping(source, strategy.settings_for(worker, speeds))}
            for worker in range(first, len(speeds))
        ]
    team = []
    for settings, alike in groupby(given):
        try:
            checks.setting_names("WorkerSettings", settings, vars(DEFAULTS))
            checked = PlannedSettings(
                **settings, has_own_speed="speed" in settings, has_own_pace="seconds_per_dot" in settings
            )
        except UsageError as error:
            reason = f"gives a worker settings that it can't use. {error.what.removesuffix('.')}"
            raise strategy.impossible(reason, do=error.do) from error
        team += [checked for _ in alike]
    return tuple(team)


def with_true_label(strategy: Strategy, team: Sequence[float]) -> Strategy:
    """Return the strategy, without "no prefetch limit" in its label if ``settings_for`` gives a worker a limit."""
    if strategy.prefetch is not None or type(strategy).settings_for is built_in_class(strategy).settings_for:
        return strategy
    try:
        workers = team_settings(strategy, strategy.team(team))
    except UsageError:
        return strategy  # ``checked_layout`` raises this again, if it's given the same team
    for settings in workers:
        if settings.prefetch or any(own.get("prefetch") for own in settings.queue_settings.values()):
            relabeled = copy.copy(strategy)
            vars(relabeled)[LIMITS_PREFETCH] = True
            return relabeled
    return strategy


@contextlib.contextmanager
def _calling(strategy: Strategy) -> Iterator[None]:
    """Name the strategy in any error from its methods, which may be the user's."""
    try:
        yield
    except LabError:
        raise
    except Exception as error:
        raise _failure(strategy, error, f"the methods of {type(strategy).__name__}") from error


def checked_chooser(
    strategy: Strategy, seed: int
) -> tuple[Callable[[Task, Sequence[int], Random], int], Random]:
    """Return ``choose_queue`` and its generator. If the method is a user's, its mistakes raise UsageError."""
    is_built_in = type(strategy).__module__.startswith("labkit.")
    choose = strategy.choose_queue if is_built_in else partial(_checked_choice, strategy)
    # With the bare seed, the choices would follow the numbers of a workload that was drawn with the same seed.
    return choose, Random(f"routing {seed}")


def _checked_choice(strategy: Strategy, task: Task, loads: Sequence[int], random: Random) -> int:
    try:
        index = strategy.choose_queue(task, list(loads), random)
    except Exception as error:
        raise _failure(strategy, error, f"{type(strategy).__name__}.choose_queue()") from error
    if not checks.is_whole(index) or not 0 <= index < len(loads):
        raise strategy.impossible(
            f"returned {brief(index)} from choose_queue()",
            do=f"Return the index of a queue: a whole number from 0 to {len(loads) - 1}.",
        )
    return int(index)


def _failure(strategy: Strategy, error: Exception, suspect: str) -> UsageError:
    return strategy.impossible(
        f"failed with {type(error).__name__}: {checks.error_text(error)}", do=f"Check {suspect}."
    )


def _check_queues(strategy: Strategy, layout: Layout, max_queues: int) -> None:
    if len(layout.queues) > max_queues:
        do = "Use fewer keys, or use the queue-per-worker strategy, which hashes the keys."
        if len(layout.queues) <= MAX_SIMULATED_QUEUES:
            do += " To simulate this strategy instead, use compare --simulate or labkit.compare.simulate."
        raise strategy.impossible(
            f"needs {len(layout.queues):,} queues for these tasks, but the limit is {max_queues:,}", do=do
        )
    for queue, arguments in layout.queues.items():
        if not isinstance(queue, str) or not 0 < len(checks.encodable(queue).encode()) <= MAX_QUEUE_NAME:
            raise strategy.impossible(
                f"uses the invalid queue name {brief(queue)}",
                do=f"Use a string of 1 to {MAX_QUEUE_NAME} bytes.",
            )
        checks.mapping(f"The result of {type(strategy).__name__}.queue_arguments()", arguments)
    published_to = dict.fromkeys(destination.queue for destination in layout.distinct_destinations)
    consumed = dict.fromkeys(chain.from_iterable(role.queues for role in layout.roles))
    for queue in [*published_to, *consumed]:
        if queue not in layout.queues:
            raise strategy.impossible(
                f"uses the queue {brief(queue)}, which it doesn't declare",
                do=f"Its queues are {some([repr(name) for name in layout.queues])}."
                " A queue is declared only if queue_for() returns it for a task, unless you override queue_names().",
            )
    for queue in published_to:
        if queue not in consumed:
            raise strategy.impossible(
                f"publishes to the queue {queue!r}, but no worker consumes from it",
                do="Use more workers, or return that queue from queues_for().",
            )


def _unused_slots(strategy: Strategy, role: Role) -> list[str]:
    """Return a sentence if the prefetch limit lets these workers hold fewer tasks than they have slots."""
    settings = role.settings
    held = sum(settings.on_queue(queue).prefetch or math.inf for queue in role.queues)
    if not role.queues or not settings.holds_tasks or held >= settings.concurrency:
        return []
    return [
        f"With {quoted(strategy.label)}, the prefetch limit lets a worker use only {held:,} of its"
        f" {settings.concurrency:,} slots."
    ]


def _check_queue_names(strategy: Strategy, layout: Layout, role: Role) -> None:
    """Raise UsageError if these workers' settings refer to a queue that the strategy doesn't have."""
    references = [("queue_settings", queue) for queue in role.settings.queue_settings]
    if (retries := role.settings.retries) is not None:
        check_retries(retries, f"A worker of {strategy.label!r}", role.queues)
        if retries.queue != SOURCE_QUEUE:
            references.append(("retries", retries.queue))
    for setting, queue in references:
        if queue not in layout.queues:
            raise strategy.impossible(
                f"has {setting} for the queue {brief(queue)}, which it doesn't declare",
                do=f"Its queues are {some([repr(name) for name in layout.queues])}.",
            )
