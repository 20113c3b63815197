"""Check that a strategy's queues can tell its message priorities apart. https://www.rabbitmq.com/docs/priority

A classic queue has the levels from 0 to its ``x-max-priority``. A quorum queue has no priorities before RabbitMQ 4.0,
two levels through 4.2, and 32 from 4.3.

A strategy is refused if its queues would treat all its priorities as equal. If only some are equal, the verdict says
so.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from labkit.base import checks
from labkit.base.words import brief, some
from labkit.compare.strategies.layout import MAX_PRIORITY, BrokerFeatures, Layout, queue_type_of
from labkit.compare.strategies.strategy import Strategy

# From 4.0 to 4.2, a quorum queue treats this priority and above as "high", and the rest as "normal".
QUORUM_HIGH_PRIORITY = 5
# From 4.3, a quorum queue lowers any higher priority to this one.
QUORUM_MAX_PRIORITY = 31
# From 4.3, a quorum queue gives this priority to a message that has none. A classic queue gives it 0.
QUORUM_DEFAULT_PRIORITY = 4


@dataclass(frozen=True)
class PriorityLevels:
    """How one queue ranks messages. ``rule`` explains the ranking in a clause, and ``advice`` says how to suit it."""

    rule: str
    advice: str
    highest: int
    default: int = 0
    has_two_levels: bool = False

    def level_of(self, priority: int | None) -> int:
        """Return the level at which the queue keeps a message with this priority."""
        if priority is None:
            return self.default
        if self.has_two_levels:
            return int(priority >= QUORUM_HIGH_PRIORITY)
        return min(priority, self.highest)


def priority_notes(strategy: Strategy, layout: Layout, broker: BrokerFeatures) -> tuple[str, ...]:
    """Return a sentence about each way in which the queues won't rank the tasks as the strategy asks.

    Raises:
        UsageError: A priority is invalid, or the queues would treat all the priorities as equal.
    """
    _check_supported(strategy, layout, broker)
    by_queue: dict[str, set[int | None]] = defaultdict(set)
    for queue, priority in layout.distinct_destinations:
        by_queue[queue].add(priority)
    # A priority matters only next to a different one in the same queue.
    ranked = [
        (_levels(strategy, layout.queues[queue], broker), priorities)
        for queue, priorities in by_queue.items()
        if len(priorities) > 1
    ]
    intended = [(levels, priorities) for levels, priorities in ranked if priorities != {None, 0}]
    if intended and all(len(set(map(levels.level_of, priorities))) == 1 for levels, priorities in intended):
        levels, priorities = intended[0]
        raise strategy.impossible(
            f"can't tell {_named(priorities)} apart, because {_cause(levels, priorities)}", do=levels.advice
        )
    notes = [note for levels, priorities in ranked for note in _notes(strategy, levels, priorities, broker)]
    return tuple(dict.fromkeys(notes))


def _check_supported(strategy: Strategy, layout: Layout, broker: BrokerFeatures) -> None:
    quorum_queues = {
        queue
        for queue, arguments in layout.queues.items()
        if queue_type_of(arguments, strategy.queue_type) == "quorum"
    }
    for queue, priority in layout.distinct_destinations:
        if priority is None:
            continue
        if not checks.is_whole(priority) or not 0 <= priority <= MAX_PRIORITY:
            raise strategy.impossible(
                f"gives a task the invalid priority {brief(priority)}",
                do=f"Use a whole number from 0 to {MAX_PRIORITY}.",
            )
        if queue in quorum_queues and broker.is_older_than(4, 0):
            raise strategy.impossible(
                f"needs message priorities, which quorum queues don't have on {broker}",
                do="Use a classic queue, or RabbitMQ 4.0 or later.",
            )
        if queue not in quorum_queues and not checks.is_whole(layout.queues[queue].get("x-max-priority")):
            raise strategy.impossible(
                f"gives tasks priorities, which the queue {queue!r} would ignore",
                do='Return {"x-max-priority": 5} from queue_arguments(), replacing 5 with your highest priority.',
            )


def _levels(strategy: Strategy, arguments: Mapping[str, Any], broker: BrokerFeatures) -> PriorityLevels:
    if queue_type_of(arguments, strategy.queue_type) != "quorum":
        highest = arguments["x-max-priority"]
        return PriorityLevels(
            rule=f"a queue with an x-max-priority of {highest} treats any higher priority as {highest}",
            advice="Set x-max-priority to your highest priority in queue_arguments(), or use lower priorities.",
            highest=highest,
        )
    if broker.is_older_than(4, 3):
        return PriorityLevels(
            rule=f"a quorum queue has only two priority levels on {broker}",
            advice=f"Use a classic queue, or give urgent tasks a priority of at least {QUORUM_HIGH_PRIORITY}"
            " and the others a lower priority.",
            highest=MAX_PRIORITY,
            has_two_levels=True,
        )
    # The version may not be known yet, but priorities that are equal here are equal on older brokers too.
    version = broker if broker.version else "RabbitMQ 4.3 and later"
    return PriorityLevels(
        rule=f"a quorum queue limits priorities to 0–{QUORUM_MAX_PRIORITY} on {version}",
        advice=f"Use a classic queue, or give every task a priority from 0 to {QUORUM_MAX_PRIORITY}.",
        highest=QUORUM_MAX_PRIORITY,
        default=QUORUM_DEFAULT_PRIORITY,
    )


def _notes(
    strategy: Strategy, levels: PriorityLevels, priorities: Collection[int | None], broker: BrokerFeatures
) -> Iterator[str]:
    by_level = defaultdict(list)
    for priority in priorities:
        by_level[levels.level_of(priority)].append(priority)
    if levels.has_two_levels and len(by_level) > 1:
        yield (
            f"On {broker}, a quorum queue has two priority levels and delivers two urgent tasks for every normal"
            " task."
        )
    for _, equal in sorted(by_level.items()):
        if len({priority or 0 for priority in equal}) > 1:
            yield f"With {strategy.label!r}, {_named(equal)} are equal, because {_cause(levels, equal)}."
    overtaken = [priority for priority in priorities if priority is not None and priority < levels.default]
    if None in priorities and overtaken:
        yield (
            f"With {strategy.label!r}, tasks without a priority rank above {_named(overtaken)}, because"
            f" {_default_rule(levels)}."
        )


def _cause(levels: PriorityLevels, equal: Collection[int | None]) -> str:
    """Return the clause that explains why these priorities are equal."""
    if levels.default and None in equal:
        return _default_rule(levels)
    return levels.rule


def _default_rule(levels: PriorityLevels) -> str:
    return f"a quorum queue gives a message without a priority the priority {levels.default}"


def _named(priorities: Collection[int | None]) -> str:
    """Return "priority 3", "priorities 50 and 100" or "priorities 4 and none"."""
    names = [str(number) for number in sorted(priority for priority in priorities if priority is not None)]
    if None in priorities:
        names.append("none")
    noun = "priority" if len(names) == 1 else "priorities"
    return f"{noun} {some(names)}"
