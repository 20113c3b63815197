"""Scale a strategy's timers by a comparison's speed-up, and refuse a speed-up that they can't follow."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from decimal import ROUND_DOWN, Context
from typing import Any

from labkit.base import checks
from labkit.base.words import duration
from labkit.compare.layout import BrokerFeatures, Layout, queue_type_of
from labkit.compare.strategy import Strategy
from labkit.errors import UsageError

CONSUMER_TIMEOUT = "x-consumer-timeout"
DEFAULT_CONSUMER_TIMEOUT = 1800.0  # seconds
# Before 4.3, RabbitMQ checks consumer timeouts only once per minute, and doesn't support shorter ones.
# https://www.rabbitmq.com/docs/4.2/consumers#acknowledgement-timeout
MIN_CONSUMER_TIMEOUT_BEFORE_4_3 = 60.0  # seconds
# Each poll also takes a round trip to the broker, which doesn't speed up.
MIN_POLL_INTERVAL = 0.005  # seconds
MAX_MILLISECONDS = 315_360_000_000  # ten years; RabbitMQ refuses a longer TTL

# The queue arguments that are a number of milliseconds, each with the fewest seconds that it can be scaled to.
QUEUE_TIMERS = {
    # RabbitMQ counts whole milliseconds, and its timers fire a few milliseconds late.
    "x-message-ttl": 0.01,
    "x-delayed-retry-min": 0.01,
    "x-delayed-retry-max": 0.01,
    "x-consumer-disconnected-timeout": 0.01,
    # A shorter timeout could expire while an acknowledgement is in flight.
    CONSUMER_TIMEOUT: 0.1,
    # The queue must survive from its declaration until its workers have connected.
    "x-expires": 1.0,
}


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


def scaled_settings(settings: Mapping[str, Any], speed_up: float) -> dict[str, Any]:
    """Return a worker's settings with their times divided by the speed-up."""
    scaled = dict(settings)
    for name in ("poll_interval", "seconds_per_dot"):
        if scaled.get(name):
            scaled[name] /= speed_up
    return scaled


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
    """All timers of one strategy, before they are scaled. ``settings`` has the settings of each worker."""

    def __init__(self, strategy: Strategy, layout: Layout, settings: Sequence[Mapping[str, Any]]) -> None:
        self._strategy = strategy
        self._layout = layout
        self._settings = settings

    def max_speed_up(self, broker: BrokerFeatures) -> float:
        """Return the highest speed-up that works on this broker, or on every broker if its version isn't known."""
        if self._fixed_timer():
            return 1.0
        if broker.version is None:
            return min(self.max_speed_up(BrokerFeatures(version)) for version in ((4, 2), (4, 3)))
        return min((timer.max_speed_up for timer in self._timers(broker)), default=math.inf)

    def notes(self, longest_task: float, speed_up: float, broker: BrokerFeatures) -> tuple[str, ...]:
        """Return a sentence if a speed-up could hide that a task outlasts the broker's own consumer timeout."""
        holds_tasks = any(
            (settings["ack"], settings["ack_when"]) == ("manual", "after") for settings in self._settings
        )
        if speed_up <= 1 or longest_task <= DEFAULT_CONSUMER_TIMEOUT or not holds_tasks:
            return ()
        for arguments in self._layout.queues.values():
            if CONSUMER_TIMEOUT not in arguments and self._times_out_consumers(arguments, broker):
                return (
                    f"The longest task takes {duration(longest_task)}, which exceeds RabbitMQ's default consumer"
                    " timeout of 30 minutes. That timeout wasn't sped up, so at normal speed the task may be"
                    " redelivered.",
                )
        return ()

    def _times_out_consumers(self, arguments: Mapping[str, Any], broker: BrokerFeatures) -> bool:
        return broker.is_older_than(4, 3) or queue_type_of(arguments, self._strategy.queue_type) == "quorum"

    def check(self, speed_up: float, broker: BrokerFeatures, max_speed_up: float) -> None:
        """Raise UsageError if a timer can't follow the speed-up. The error advises ``max_speed_up``."""
        advice = "Leave out the speed-up"
        if name := self._fixed_timer():
            raise self._error(f"has {name}, which the lab can't speed up or slow down", f"{advice}.")
        too_short = [timer for timer in self._timers(broker) if not timer.can_follow(speed_up)]
        if not too_short:
            return
        timer = min(too_short, key=lambda timer: timer.max_speed_up)
        if max_speed_up > 1:
            advice = f"Use a speed-up of {max_speed_up:g} or less"
        raise self._error(
            f"has {timer.name} of {duration(timer.seconds)}, which a speed-up of {speed_up:g} would cut to less"
            f" than {duration(timer.min_seconds)}. That is too short to be timed reliably",
            f"{advice}, or remove this strategy from the comparison.",
        )

    def _error(self, reason: str, do: str) -> UsageError:
        error = self._strategy.impossible(reason, do)
        error.field = "speed_up"
        return error

    def _fixed_timer(self) -> str:
        """Return the name of a timer that can't be scaled at all, or "" if there is none."""
        # The delays are the TTLs of queues that ``Lab.retries`` declared before the comparison.
        if any(settings.get("retries") is not None for settings in self._settings):
            return "retry delays"
        if self._strategy.loads == "api":
            return "loads from the management API"
        # A stream applies its maximum age only to whole segment files.
        if any("x-max-age" in arguments for arguments in self._layout.queues.values()):
            return "an x-max-age"
        return ""

    def _timers(self, broker: BrokerFeatures) -> Iterator[Timer]:
        if refresh := self._strategy.refresh:
            yield Timer("a refresh period", refresh, MIN_POLL_INTERVAL)
        for settings in self._settings:
            if interval := settings.get("poll_interval"):
                yield Timer("a polling interval", interval, MIN_POLL_INTERVAL)
        for arguments in self._layout.queues.values():
            for name, milliseconds in _timed_arguments(arguments):
                min_seconds = QUEUE_TIMERS[name]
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
    for name in QUEUE_TIMERS:
        value: Any = arguments.get(name)
        if checks.is_whole(value) and 0 < value <= MAX_MILLISECONDS:
            yield name, int(value)


def round_down(value: float) -> float:
    """Round down to two significant digits."""
    return float(Context(prec=2, rounding=ROUND_DOWN).create_decimal(repr(float(value))))
