"""Scale a strategy's timers by a comparison's speed-up, and refuse a speed-up that they can't follow."""

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from decimal import ROUND_DOWN, Context
from typing import Any

from labkit.base import checks
from labkit.base.words import duration
from labkit.clients.declaration import REFUSED, SCALED, declared
from labkit.clients.retries import Retries
from labkit.clients.worker_settings import WorkerSettings
from labkit.compare.strategies import support_table as table
from labkit.compare.strategies.layout import BrokerFeatures, Layout, PlannedSettings, queue_type_of
from labkit.compare.strategies.strategy import Strategy
from labkit.compare.support.checking import check_support, nouns, used_by
from labkit.compare.support.combinations import MIN_CONSUMER_TIMEOUT_BEFORE_4_3

CONSUMER_TIMEOUT = "x-consumer-timeout"
DEFAULT_CONSUMER_TIMEOUT = 1800.0  # seconds
MAX_MILLISECONDS = 315_360_000_000  # ten years; RabbitMQ refuses a longer TTL


@dataclass(frozen=True)
class Timer:
    """One of a strategy's timers: its length in the workload's own seconds, and the fewest it can be scaled to."""

    name: str
    seconds: float
    min_seconds: float

    @property
    def max_speed_up(self) -> float:
        """The highest speed-up that the timer can follow, rounded down to two digits. It is at least 1."""
        # Without the first rounding, a quotient such as 28.999999999999996 would become 28.
        return max(1.0, round_down(round(self.seconds / self.min_seconds, 6)))

    def can_follow(self, speed_up: float) -> bool:
        """Return True if the timer is still long enough at this speed-up."""
        return speed_up <= self.max_speed_up or self.seconds / speed_up >= self.min_seconds


def scaled_settings(settings: PlannedSettings, speed_up: float) -> PlannedSettings:
    """Return a worker's settings with their times divided by the speed-up."""
    scaled: dict[str, Any] = {}
    for name, value in settings.chosen.items():
        if isinstance(value, Retries):
            scaled[name] = replace(value, delays=tuple(delay / speed_up for delay in value.delays))
        elif value and declared(WorkerSettings, name)["support"].speed_up is SCALED:
            scaled[name] = value / speed_up
    return settings.derive(**scaled) if scaled else settings


def scaled_layout(layout: Layout, speed_up: float) -> Layout:
    """Return the layout with the times in its queue arguments and its workers' settings divided by the speed-up."""
    if speed_up == 1:
        return layout
    queues = {}
    for queue, arguments in layout.queues.items():
        scaled = dict(arguments)
        for name, milliseconds in _timed_arguments(arguments):
            # Zero has a meaning of its own, so a timer must not be rounded to it.
            scaled[name] = max(1, round(min(milliseconds / speed_up, MAX_MILLISECONDS)))
        queues[queue] = scaled
    settings = tuple(scaled_settings(settings, speed_up) for settings in layout.worker_settings)
    return replace(layout, queues=queues, worker_settings=settings)


class StrategyTimers:
    """All timers of one strategy, before they are scaled."""

    def __init__(self, strategy: Strategy, layout: Layout) -> None:
        self._strategy = strategy
        self._layout = layout.grown or layout
        self._used = list(used_by(strategy, layout))

    def max_speed_up(self, broker: BrokerFeatures) -> float:
        """Return the highest speed-up that works on this broker, or on every broker if its version isn't known."""
        if nouns(self._used, "speed_up", REFUSED):
            return 1.0
        if broker.version is None:
            return min(self.max_speed_up(BrokerFeatures(version)) for version in ((4, 2), (4, 3)))
        return min((timer.max_speed_up for timer in self._timers(broker)), default=math.inf)

    def notes(self, longest_task: float, speed_up: float, broker: BrokerFeatures) -> tuple[str, ...]:
        """Return a sentence if a speed-up could hide that a task outlasts the broker's own consumer timeout."""
        holds_tasks = any(settings.holds_tasks for settings in self._layout.worker_settings)
        if speed_up <= 1 or longest_task <= DEFAULT_CONSUMER_TIMEOUT or not holds_tasks:
            return ()
        for arguments in self._layout.queues.values():
            if CONSUMER_TIMEOUT not in arguments and self._times_out_consumers(arguments, broker):
                return (
                    f"The longest task takes {duration(longest_task)}, which exceeds RabbitMQ's default consumer"
                    " timeout of 30 minutes. That timeout isn't sped up, so at normal speed the task may be"
                    " redelivered.",
                )
        return ()

    def _times_out_consumers(self, arguments: Mapping[str, Any], broker: BrokerFeatures) -> bool:
        return broker.is_older_than(4, 3) or queue_type_of(arguments, self._strategy.queue_type) == "quorum"

    def check(self, speed_up: float, broker: BrokerFeatures, max_speed_up: float) -> None:
        """Raise UsageError if a timer can't follow the speed-up. The error advises ``max_speed_up``."""
        advice = "Leave out the speed-up"
        check_support(self._strategy, self._used, "speed_up")
        too_short = [timer for timer in self._timers(broker) if not timer.can_follow(speed_up)]
        if not too_short:
            return
        timer = min(too_short, key=lambda timer: timer.max_speed_up)
        if max_speed_up > 1:
            advice = f"Use a speed-up of {max_speed_up:g} or less"
        error = self._strategy.impossible(
            f"has {timer.name} of {duration(timer.seconds)}, which a speed-up of {speed_up:g} would cut to less"
            f" than {duration(timer.min_seconds)}. That is too short to be timed reliably",
            f"{advice}, or remove this strategy from the comparison.",
        )
        error.field = "speed_up"
        raise error

    def _timers(self, broker: BrokerFeatures) -> Iterator[Timer]:
        for used in self._used:
            # Only a setting's timer has a noun. Those in queue arguments are in milliseconds, and follow below.
            if used.support.noun and used.support.min_seconds and used.value:
                yield Timer(used.noun, used.value, used.support.min_seconds)
            elif isinstance(used.value, Retries):
                yield Timer("a retry delay", min(used.value.delays), table.MIN_BROKER_TIMER)
        for arguments in self._layout.queues.values():
            for name, milliseconds in _timed_arguments(arguments):
                min_seconds = table.QUEUE_ARGUMENTS[name].min_seconds
                if name == CONSUMER_TIMEOUT and broker.is_older_than(4, 3):
                    min_seconds = MIN_CONSUMER_TIMEOUT_BEFORE_4_3
                yield Timer(f"an {name}", milliseconds / 1000, min_seconds)


def checked_limit(all_timers: Sequence[StrategyTimers], speed_up: float, broker: BrokerFeatures) -> float:
    """Return the highest speed-up that all the strategies can follow.

    Raises:
        UsageError: A strategy's timer can't follow ``speed_up``.
    """
    strictest_first = sorted(all_timers, key=lambda timers: timers.max_speed_up(broker))
    limit = strictest_first[0].max_speed_up(broker)
    if speed_up != 1:
        for timers in strictest_first:
            timers.check(speed_up, broker, limit)
    return limit


def _timed_arguments(arguments: Mapping[str, Any]) -> Iterator[tuple[str, int]]:
    """Yield the name and the milliseconds of each timer. An invalid value is left for the broker to refuse."""
    for name, value in arguments.items():
        is_timer = table.QUEUE_ARGUMENTS.get(name, table.UNMODELED).speed_up is SCALED
        if is_timer and checks.is_whole(value) and 0 < value <= MAX_MILLISECONDS:
            yield name, int(value)


def round_down(value: float) -> float:
    """Round down to two significant digits."""
    return float(Context(prec=2, rounding=ROUND_DOWN).create_decimal(repr(float(value))))
