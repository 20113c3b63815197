"""Refuse a strategy that can't work with this workload, team or broker, or that chooses an invalid queue."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from itertools import chain
from random import Random
from typing import Any

from labkit.base import checks
from labkit.base.words import brief, some
from labkit.clients.worker_settings import WorkerSettings
from labkit.compare.layout import (
    MAX_QUEUE_NAME,
    MAX_QUEUES,
    MAX_SIMULATED_QUEUES,
    BrokerFeatures,
    Layout,
    Role,
)
from labkit.compare.priorities import priority_notes
from labkit.compare.strategy import Strategy
from labkit.errors import LabError, UsageError
from labkit.results.phrases import quoted
from labkit.tasks import Task


def checked_layout(
    strategy: Strategy,
    tasks: Sequence[Task],
    speeds: Sequence[float],
    broker: BrokerFeatures,
    max_queues: int = MAX_QUEUES,
) -> Layout:
    """Return the strategy's layout with its workers' settings and all its notes.

    Raises:
        UsageError: The strategy is impossible. The error names it.
    """
    try:
        layout = strategy.layout(tasks, len(speeds), broker)
        own_settings = [strategy.settings_for(worker, speeds) for worker in range(len(speeds))]
        for settings in own_settings:
            checks.mapping(f"The result of {type(strategy).__name__}.settings_for()", settings)
        shared = strategy.team_settings()
        layout = replace(layout, worker_settings=tuple({**shared, **settings} for settings in own_settings))
        _check_queues(strategy, layout, max_queues)
    except LabError:
        raise
    except Exception as error:  # the methods may be the user's
        raise _failure(strategy, error, f"the methods of {type(strategy).__name__}") from error
    notes = list(priority_notes(strategy, layout, broker))
    single_active = any(arguments.get("x-single-active-consumer") for arguments in layout.queues.values())
    for role in layout.roles:
        _check_worker(strategy, single_active, role.settings, broker)
        for queue in role.settings.get("queue_settings") or ():
            if queue not in layout.queues:
                raise strategy.impossible(
                    f"has queue_settings for the queue {brief(queue)}, which it doesn't declare",
                    do=f"Its queues are {some([repr(name) for name in layout.queues])}.",
                )
        notes += _unused_slots(strategy, role)
    return replace(layout, notes=(*layout.notes, *dict.fromkeys(notes)))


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
                " To add more, override queue_names().",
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
    own_settings = settings.get("queue_settings") or {}
    counts_running_tasks = (settings["ack"], settings["ack_when"]) == ("manual", "after")
    if settings["concurrency"] == 1 or not counts_running_tasks or not role.queues:
        return []
    consumers = [{**settings, **own_settings.get(queue, {})} for queue in role.queues]
    if any(consumer["prefetch"] is None for consumer in consumers):
        return []
    held = sum(consumer["prefetch"] for consumer in consumers)
    if held >= settings["concurrency"]:
        return []
    return [
        f"With {quoted(strategy.label)}, the prefetch limit lets a worker use only {held:,} of its"
        f" {settings['concurrency']:,} slots."
    ]


def _check_worker(
    strategy: Strategy, single_active: bool, settings: Mapping[str, Any], broker: BrokerFeatures
) -> None:
    has_priority = settings.get("priority") is not None
    if settings.get("poll_interval") is not None:
        if settings["prefetch"] is not None:
            raise strategy.impossible(
                "sets a prefetch count, which doesn't apply to basic_get", do="Leave out prefetch."
            )
        if has_priority or single_active:
            feature = "consumer priorities" if has_priority else "a single active consumer"
            raise strategy.impossible(
                f"combines polling with {feature}, but a worker that polls isn't a consumer",
                do="Use only one of the two.",
            )
    if single_active and has_priority and (strategy.queue_type == "classic" or broker.is_older_than(4, 0)):
        raise strategy.impossible(
            "sets consumer priorities, which this queue ignores when it chooses its single active consumer",
            do="Leave out priorities, or use a quorum queue on RabbitMQ 4.0 or later.",
        )
    WorkerSettings(**settings)  # refuses unknown and invalid settings
