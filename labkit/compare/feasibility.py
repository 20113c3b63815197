"""Refuse a strategy that can't work with this workload, team or broker, before anything runs."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from labkit import checks
from labkit.clients.worker_settings import WorkerSettings
from labkit.compare.layout import MAX_QUEUE_NAME, MAX_QUEUES, BrokerFeatures, Layout
from labkit.compare.priorities import priority_notes
from labkit.compare.strategy import Strategy
from labkit.errors import LabError
from labkit.tasks import Task
from labkit.words import brief, some


def checked_layout(
    strategy: Strategy, tasks: Sequence[Task], speeds: Sequence[float], broker: BrokerFeatures
) -> Layout:
    """Return the strategy's layout with all its notes. Raises UsageError, naming the strategy, if it is impossible."""
    try:
        layout = strategy.layout(tasks, len(speeds), broker)
        own_settings = [strategy.settings_for(worker, speeds) for worker in range(len(speeds))]
    except LabError:
        raise
    except Exception as error:  # the methods may be the user's
        raise strategy.impossible(
            f"failed with {type(error).__name__}: {checks.error_text(error)}",
            do=f"Check the methods of {type(strategy).__name__}.",
        ) from error
    _check_queues(strategy, layout)
    notes = priority_notes(strategy, layout, broker)
    for settings in own_settings:
        checks.mapping(f"The result of {type(strategy).__name__}.settings_for()", settings)
        _check_worker(strategy, layout, {**strategy.team_settings(), **settings}, broker)
    return replace(layout, notes=(*layout.notes, *notes))


def _check_queues(strategy: Strategy, layout: Layout) -> None:
    if len(layout.queues) > MAX_QUEUES:
        raise strategy.impossible(
            f"needs {len(layout.queues):,} queues for these tasks, but the limit is {MAX_QUEUES}",
            do="Use fewer keys, or use the queue-per-worker strategy, which hashes the keys.",
        )
    for queue, arguments in layout.queues.items():
        if not isinstance(queue, str) or not 0 < len(checks.encodable(queue).encode()) <= MAX_QUEUE_NAME:
            raise strategy.impossible(
                f"uses the invalid queue name {brief(queue)}",
                do=f"Use a string of 1 to {MAX_QUEUE_NAME} bytes.",
            )
        checks.mapping(f"The result of {type(strategy).__name__}.queue_arguments()", arguments)
    published_to = dict.fromkeys(destination.queue for destination in layout.destinations.values())
    consumed = dict.fromkeys(queue for queues in layout.subscriptions for queue in queues)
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


def _check_worker(
    strategy: Strategy, layout: Layout, settings: Mapping[str, Any], broker: BrokerFeatures
) -> None:
    has_priority = settings.get("priority") is not None
    single_active = any(arguments.get("x-single-active-consumer") for arguments in layout.queues.values())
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
