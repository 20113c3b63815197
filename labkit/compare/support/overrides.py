"""Find the settings of a strategy that none of its workers or queues ends up with."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import fields
from typing import Any

from labkit.base.words import brief, plural
from labkit.clients.worker_settings import DEFAULTS
from labkit.compare.strategies.layout import Layout, queue_type_of
from labkit.compare.strategies.strategy import Strategy, built_in_class
from labkit.compare.support.checking import warning


def lost_settings(strategy: Strategy, layout: Layout, speeds: Sequence[float]) -> list[str]:
    """Return a sentence about each setting that the strategy was given, but doesn't use."""
    reasons = list(_class_attributes(strategy))
    if type(strategy).settings_for is not built_in_class(strategy).settings_for:
        reasons += _replaced_settings(strategy, layout, speeds)
    types = {queue_type_of(arguments, strategy.queue_type) for arguments in layout.queues.values()}
    if strategy.queue_type not in (Strategy.queue_type, *types):
        reasons.append("sets queue_type, but x-queue-type gives all its queues another type")
    if len(strategy.priorities) > len(speeds):
        reasons.append(f"has {len(strategy.priorities)} priorities, but only {plural(len(speeds), 'worker')}")
    return [warning(strategy, reason) for reason in reasons]


def _class_attributes(strategy: Strategy) -> Iterator[str]:
    for field in fields(built_in_class(strategy)):
        wanted = getattr(type(strategy), field.name)
        # A subclass that is a dataclass itself may have changed the default.
        default = strategy.__dataclass_fields__[field.name].default
        if wanted != default and getattr(strategy, field.name) == default:
            call = f"{type(strategy).__name__}({field.name}={brief(wanted)})"
            yield f"has {field.name} as a class attribute, which has no effect; write {call} instead"


def _replaced_settings(strategy: Strategy, layout: Layout, speeds: Sequence[float]) -> Iterator[str]:
    is_kept: dict[str, bool] = {}
    for worker, (queues, settings) in enumerate(
        zip(layout.subscriptions, layout.worker_settings, strict=True)
    ):
        in_force = settings.derive(speed=settings.speed_or(speeds[worker]))
        for name, value in _given_settings(strategy, worker, speeds).items():
            values = (getattr(in_force.on_queue(queue), name) for queue in queues)
            is_kept[name] = is_kept.get(name, False) or value in values
    for name, kept in is_kept.items():
        if not kept:
            yield f"was given a value for {name}, but its settings_for() leaves no worker with that value"


def _given_settings(strategy: Strategy, worker: int, speeds: Sequence[float]) -> Mapping[str, Any]:
    """Return the settings that a worker would have without the subclass, apart from the defaults."""
    settings = strategy.team_settings() | built_in_class(strategy).settings_for(strategy, worker, speeds)
    if strategy.speeds:
        settings["speed"] = speeds[worker]
    return {name: value for name, value in settings.items() if value != getattr(DEFAULTS, name)}
