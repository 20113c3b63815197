"""Define the ``autoscale`` strategy: its settings, and what it can't be combined with."""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from labkit.base import checks
from labkit.base.words import plural
from labkit.clients.declaration import COMMENT, Control, Support, setting
from labkit.compare.strategies import pika_lines
from labkit.compare.strategies.layout import DEFAULT_QUEUE, BrokerFeatures, Layout
from labkit.compare.strategies.strategy import Strategy
from labkit.compare.strategies.support_table import SCALING
from labkit.errors import UsageError
from labkit.results.phrases import quoted
from labkit.tasks import Task
from labkit.tasks.typed_durations import parse_duration

MIN_INTERVAL = 0.1  # seconds; the API's numbers change at most once per second
MAX_SECONDS = 3600.0
MIN_TARGET = 0.001  # messages per worker
TIMERS = ("interval", "startup", "cooldown", "grace")
API_FIELDS = {"ready": "messages_ready", "total": "messages"}


def _at_least(least: float, what: str, value: Any, *, most: float | None = None, unit: str = "") -> float:
    if checks.is_number(value) and value < least:
        raise checks.refused(what, value, f"Use at least {least:g} {unit}.")
    return checks.number(what, value, most=most, unit=unit)


def _timer(
    default: float, explanation: str, example: str, least: float = 0.0, support: Support = SCALING
) -> Any:
    check = partial(_at_least, least, most=MAX_SECONDS, unit="seconds")
    return setting(default, explanation, support, check=check, parse=parse_duration, example=example)


def _count(default: int, explanation: str, example: str, least: int) -> Any:
    check = partial(checks.whole, least=least, most=checks.MOST_WORKERS)
    return setting(default, explanation, SCALING, check=check, parse=int, example=example)


@checks.known_settings()
@dataclass(frozen=True, eq=False, kw_only=True)
class Autoscale(Strategy):
    """A scaler polls the management API, and starts or removes workers to match the length of one shared queue.

    It wants ``ceil(messages / target)`` workers, and scales down only to the highest number that it wanted during the
    ``cooldown``. The newest worker goes first, busy or not, and is killed if its task outlasts the ``grace`` period.
    """

    title = "autoscale"
    controls = ("min_workers", "max_workers", "metric", "target", *TIMERS, *Strategy.controls)

    min_workers: int = _count(1, "the fewest workers, which can be 0", "0", least=0)
    max_workers: int = _count(6, "the most workers", "4", least=1)
    target: float = setting(
        1.0,
        "how many messages the scaler allows per worker",
        SCALING,
        check=partial(_at_least, MIN_TARGET, unit="messages per worker"),
        parse=float,
        example="5",
    )
    metric: str = setting(
        "total",
        "what the scaler counts: 'total' is ready and unacknowledged messages",
        SCALING,
        choices=("total", "ready"),
        control=Control(hint="“total” counts ready and unacknowledged messages."),
    )
    interval: float = _timer(0.5, "how many seconds pass between polls of the API", "1", least=MIN_INTERVAL)
    startup: float = _timer(
        1.0, "how many seconds a new worker takes to start", "2", support=SCALING._replace(code=COMMENT)
    )
    cooldown: float = _timer(1.0, "how many seconds the scaler waits before it scales down", "5")
    grace: float = _timer(30.0, "how many seconds a removed worker gets to finish its task", "5")

    def __post_init__(self) -> None:
        super().__post_init__()
        if self.min_workers > self.max_workers:
            raise UsageError(
                f"min_workers is {self.min_workers:,}, which is more than max_workers ({self.max_workers:,}).",
                do="Lower min_workers, or raise max_workers.",
                field="strategies",
            )
        if self.workers or self.speeds:
            raise UsageError(
                f"The setting {'speeds' if self.speeds else 'workers'} doesn't apply to autoscale, because the scaler"
                " decides how many workers there are.",
                do="Use min_workers and max_workers instead.",
                field="strategies",
            )

    def team(self, default: Sequence[float]) -> list[float]:
        return [1.0] * self.max_workers

    def layout(self, tasks: Sequence[Task], workers: int, broker: BrokerFeatures) -> Layout:
        layout = super().layout(tasks, workers, broker)
        if len(layout.queues) > 1 or layout.is_chosen_live or not all(layout.subscriptions):
            raise self.impossible(
                "scales its workers, which works only if they all share one queue",
                do="Don't override queue_for(), choose_queue() or queues_for().",
            )
        notes = []
        if self.min_workers == self.max_workers:
            notes.append(
                f"With {quoted(self.label)}, min_workers equals max_workers, so the scaler only keeps"
                f" {plural(self.max_workers, 'worker')} running."
            )
        return replace(layout, is_scaled=True, notes=(*layout.notes, *notes))

    def fitted(self, layout: Layout, team: Sequence[float], joins: int) -> Layout:
        """Return the layout for a comparison with this ``team``. UsageError if workers are scheduled to join."""
        if joins:
            raise UsageError(
                f"The fault 'join' can't be used with {self.label!r}, because the scaler decides how many workers"
                " there are.",
                do="Leave out the fault, or raise min_workers instead.",
                field="faults",
            )
        if set(team) == {1}:
            return layout
        note = f"With {quoted(self.label)}, every worker has speed 1, whatever the comparison's speeds are."
        return replace(layout, notes=(*layout.notes, note))

    @property
    def label(self) -> str:
        # Sentences shorten a long label, and could then lose the setting in which two scalers differ.
        return super().label.replace(f"{self.title}, {self._range}", f"{self.title} {self._range}", 1)

    @property
    def _range(self) -> str:
        return f"{self.min_workers:,} to {self.max_workers:,}"

    def _own_label_parts(self) -> list[str]:
        changed = self._changed_settings()
        parts = []
        if "min_workers" in changed or "max_workers" in changed:
            parts.append(self._range)
        if "metric" in changed:
            parts.append("ready only")
        if "target" in changed:
            parts.append(f"target {self.target:g}")
        parts += [f"{name} {getattr(self, name):g} s" for name in TIMERS if name in changed]
        subclass_fields = changed.keys() - Autoscale.__dataclass_fields__.keys()
        return parts + [f"{name.replace('_', ' ')} {changed[name]}" for name in sorted(subclass_fields)]

    def pika_code(self) -> str:
        queue = pika_lines.literal(DEFAULT_QUEUE)
        scaler = [
            "# Scaler",
            "wishes = []",
            "while True:",
            f'    reply = requests.get(f"{{api}}/queues/%2F/{DEFAULT_QUEUE}", auth=auth).json()',
            f'    wanted = math.ceil(reply.get("{API_FIELDS[self.metric]}", 0) / {self.target:g})',
            "    now = time.monotonic()",
            f"    wishes = [(when, count) for when, count in wishes if now - when <= {self.cooldown:g}]",
            f"    wishes.append((now, min(max(wanted, {self.min_workers}), {self.max_workers})))",
            f"    scale_to(max(count for _, count in wishes), grace={self.grace:g})  # the newest worker goes first",
            f"    time.sleep({self.interval:g})",
        ]
        return pika_lines.program(
            self,
            [pika_lines.declare(queue, self.queue_type), *pika_lines.publish(queue)],
            [*pika_lines.limit(self.prefetch), self._consume_line(queue), "", *scaler],
        )


def likely_team(strategy: Strategy, layout: Layout) -> Layout:
    """Return the layout with only the workers that are likely to get tasks, to estimate how long a run takes."""
    if not isinstance(strategy, Autoscale):
        return layout
    first = layout.worker_settings[0]
    size = max(1, strategy.min_workers)
    # Without a prefetch limit, the first workers take the whole backlog.
    if first.poll_interval or (first.prefetch is not None and first.ack != "automatic"):
        size = max(size, math.ceil(len(layout.destinations) / strategy.target))
    return replace(
        layout, subscriptions=layout.subscriptions[:size], worker_settings=layout.worker_settings[:size]
    )
