"""Define the alert rules, each in Python and in PromQL for a real Prometheus.

A rule compares two snapshots, ``over`` seconds apart, and must stay true for ``for_`` seconds before its alert is
raised. Rules about queues are evaluated for each queue separately, because in a sum a healthy queue hides a stuck one.
``DeadLettered`` and ``Unroutable`` use the broker's totals: any increase raises them, so nothing can hide it.

``over`` is the only definition of a rule's window: the ranges in its PromQL are filled in from it. Prometheus
extrapolates when its samples don't span a whole range, so it can still differ near a threshold, or just after a start.

https://www.rabbitmq.com/docs/prometheus, https://prometheus.io/docs/prometheus/latest/configuration/alerting_rules
"""

import math
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from itertools import takewhile

from labkit.alerts.metrics_snapshot import Snapshot
from labkit.alerts.queue_activity import ACKNOWLEDGED, CHANNEL, QUEUE, REDELIVERED
from labkit.base import checks
from labkit.errors import UsageError
from labkit.management.prometheus import GLOBAL

LONGEST_TASK = 15.0  # seconds that a healthy worker may need for one task
LONGEST_WAIT = 10.0  # seconds that a message may wait before a worker starts on it
LOOP_REDELIVERIES = 5  # fewer redeliveries than this are not a loop
BACKLOG_NOISE = 3  # messages by which a backlog may grow without an alert
MIN_RANGE = 3  # seconds; a range in PromQL has to span several scrapes, and the lab scrapes once per second
WHOLE_BROKER = ""  # in place of a queue's name
_WINDOW = "$window"  # stands for the rule's ``over`` in a built-in rule's PromQL

Test = Callable[[Snapshot, Snapshot], object]


def before(snapshots: Sequence[Snapshot], over: float) -> Snapshot:
    """Return the snapshot from ``over`` seconds before the last one, or the first one if there is none that old."""
    limit = snapshots[-1].time - over
    earlier = (snapshot for snapshot in reversed(snapshots) if snapshot.time <= limit and not snapshot.down)
    return next(earlier, snapshots[0])


def _endpoints(snapshots: Sequence[Snapshot], over: float, queue: str) -> tuple[Snapshot, Snapshot]:
    """Return the snapshots at the start and the end of the last ``over`` seconds."""
    return before(snapshots, over), snapshots[-1]


def _between(snapshots: Sequence[Snapshot], start: float, end: float) -> list[Snapshot]:
    """Return the snapshots from time ``start`` to time ``end``, including both."""
    recent = takewhile(lambda snapshot: snapshot.time >= start, reversed(snapshots))
    return [snapshot for snapshot in recent if snapshot.time <= end]


def _most_consumers(snapshots: Sequence[Snapshot], over: float, queue: str) -> tuple[Snapshot, Snapshot]:
    """Return the snapshot of the last ``over`` seconds in which the queue had the most consumers, and the last one."""
    start, now = _endpoints(snapshots, over, queue)
    window = _between(snapshots, start.time, now.time)
    return max(window, key=lambda snapshot: snapshot.queues.get(queue, (0, 0))[1], default=start), now


def _peaks(snapshots: Sequence[Snapshot], over: float, queue: str) -> tuple[Snapshot, Snapshot]:
    """Return the snapshots in which the queue was longest during each of the last two periods of ``over`` seconds.

    Unlike the endpoints, the peaks keep rising when a backlog grows in bursts and shrinks a little in between.
    """

    def ready(snapshot: Snapshot) -> int:
        return snapshot.queues.get(queue, (0, 0))[0]

    start, now = _endpoints(snapshots, over, queue)
    if not ready(now):
        return start, now
    earlier = [start, *_between(snapshots, now.time - 2 * over, now.time - over)]
    recent = _between(snapshots, now.time - over, now.time)
    return max(earlier, key=ready), max(recent, key=ready)


@dataclass(frozen=True)
class Rule:
    """An alert rule, in both Python and PromQL.

    To adjust one of the built-in rules, pass it to ``dataclasses.replace``. That doesn't rewrite ``promql``, so use
    ``rules_for`` to change the windows for Prometheus too.

    Attributes:
        name: The name of the alert, such as ``"RedeliveryLoop"``.
        sentence: A one-sentence description of the problem.
        promql: The rule's condition as a PromQL expression.
        test: The condition in Python. ``test(before, now)`` compares two snapshots, and returns a true value while
            something is wrong.
        for_: How many seconds the condition must hold before the alert is raised, like ``for`` in Prometheus.
        over: How many seconds apart the two snapshots are. They're closer together when monitoring has just started.
        per_queue: Whether the rule is evaluated for each queue separately, rather than for the whole broker.
        select: A function that picks the two snapshots for a per-queue rule. It receives all snapshots, ``over`` and
            the queue's name. The default picks the snapshots at the start and the end of the period.
        unless: The name of a more specific alert. While it's raised for a queue, a watcher skips this rule there.
    """

    name: str
    sentence: str
    promql: str
    test: Test
    for_: float = 0.0
    over: float = 10.0
    per_queue: bool = False
    select: Callable[[Sequence[Snapshot], float, str], tuple[Snapshot, Snapshot]] = _endpoints
    unless: str = ""

    def queues(self, before: Snapshot, now: Snapshot) -> list[str]:
        """Return the names of the queues that meet the condition. The list is empty for a broker-wide rule."""
        return [
            name for name in now.queues if self.per_queue and self.test(before.only(name), now.only(name))
        ]

    def true_for(self, snapshots: Sequence[Snapshot]) -> list[str]:
        """Return the names of the queues that meet the condition as of the last of these snapshots.

        A broker-wide rule returns ``[""]`` if its condition holds, and an empty list otherwise.
        """
        if not self.per_queue or not snapshots[-1].queues:
            return [WHOLE_BROKER] if self.test(*_endpoints(snapshots, self.over, WHOLE_BROKER)) else []
        queues = []
        for queue in snapshots[-1].queues:
            earlier, now = self.select(snapshots, self.over, queue)
            if self.test(earlier.only(queue), now.only(queue)):
                queues.append(queue)
        return queues


def _in_any_queue(test: Test) -> Test:
    """Return a test that applies ``test`` to each queue of the snapshots separately."""
    return lambda before, now: any(test(before.only(name), now.only(name)) for name in now.queues)


def _redelivery_loop(before: Snapshot, now: Snapshot) -> bool:
    redelivered = now.redelivered - before.redelivered
    acknowledged = now.acknowledged - before.acknowledged
    return redelivered > acknowledged and redelivered >= LOOP_REDELIVERIES


def _nothing_acknowledged(before: Snapshot, now: Snapshot) -> bool:
    return now.unacknowledged > 0 and now.acknowledged == before.acknowledged


def _expected_wait(before: Snapshot, now: Snapshot) -> float:
    """Return how many seconds the last message will wait at the current rate, or 0 if there is no rate."""
    acknowledged = now.acknowledged - before.acknowledged
    if acknowledged <= 0:
        return 0.0
    return now.ready * (now.time - before.time) / acknowledged


def _per_queue(function: str, counter: str) -> str:
    """Return the PromQL for a counter's ``increase`` or ``rate`` in each queue. Before 4.0, only channels have it."""
    return (
        f"(sum by (vhost, queue) ({function}({QUEUE}{counter}[{_WINDOW}]))\n"
        f"   or sum by (vhost, queue) ({function}({CHANNEL}{counter}[{_WINDOW}])))"
    )


def _any_increase(first: str, second: str) -> str:
    """Return the PromQL that is true if either of two counters of the whole broker has grown."""
    return "\nor ".join(f"sum(increase({GLOBAL}{name}_total[{_WINDOW}])) > 0" for name in (first, second))


def rules_for(longest_task: float = LONGEST_TASK, longest_wait: float = LONGEST_WAIT) -> tuple[Rule, ...]:
    """Return the built-in rules, tuned to your workload.

    Args:
        longest_task: How many seconds your longest task takes. Until that much time has passed, a busy worker looks
            exactly like a stuck one, so the alerts about progress wait at least this long.
        longest_wait: How many seconds a message may wait before a worker starts on it. ``OldestTooOld`` allows for
            both times together, because RabbitMQ counts a message's age until it's acknowledged.

    Raises:
        UsageError: If either argument isn't a valid number of seconds.

    Example:
        >>> rules = rules_for(longest_task=300)
        >>> named("NothingAcknowledged", rules).for_
        300
    """
    task = max(1, math.ceil(checks.seconds("longest_task", longest_task)))
    wait = checks.seconds("longest_wait", longest_wait)
    max_age = wait + task
    short = max(MIN_RANGE, task // 3)
    ready = f"{QUEUE}messages_ready"
    acknowledged = _per_queue("increase", ACKNOWLEDGED)
    redelivered = _per_queue("increase", REDELIVERED)
    rules = (
        Rule(
            "NobodyConsumes",
            "Messages are waiting, but the queue has no consumer.",
            f"{ready} > 0\nand on (vhost, queue) {QUEUE}consumers == 0",
            lambda before, now: now.unattended,
            for_=2,
            per_queue=True,
        ),
        Rule(
            "NothingAcknowledged",
            "Workers are holding messages but not acknowledging any.",
            f"{QUEUE}messages_unacked > 0\n"
            f"unless on (vhost, queue)\n  {acknowledged} > 0\n"
            'unless on (vhost, queue)\n  ALERTS{alertname="RedeliveryLoop", alertstate="firing"}',
            _in_any_queue(_nothing_acknowledged),
            for_=task,
            over=short,
            per_queue=True,
            # A steady loop has its own alert. Messages that fail slowly or in bursts are reported here.
            unless="RedeliveryLoop",
        ),
        Rule(
            "RedeliveryLoop",
            "More messages are being redelivered than acknowledged.",
            f"  {redelivered} >= {LOOP_REDELIVERIES}\nand\n  {redelivered}\n  > {acknowledged}",
            _in_any_queue(_redelivery_loop),
            # A crashed worker's messages are redelivered only once, which keeps the rule true for one window.
            for_=short + 1,
            over=short,
            per_queue=True,
        ),
        Rule(
            "ConsumersFell",
            "The number of consumers has dropped.",
            f"{QUEUE}consumers < max_over_time({QUEUE}consumers[{_WINDOW}])",
            _in_any_queue(lambda before, now: now.consumers < before.consumers),
            over=2 * short,
            per_queue=True,
            select=_most_consumers,
        ),
        Rule(
            "DeadLettered",
            "Messages were dead-lettered after being rejected or delivered too many times.",
            _any_increase("dead_lettered_rejected", "dead_lettered_delivery_limit"),
            lambda before, now: now.dead_lettered > before.dead_lettered,
            over=2 * short,
        ),
        Rule(
            "Unroutable",
            "Some messages couldn't be routed to any queue.",
            _any_increase("unroutable_dropped", "unroutable_returned"),
            lambda before, now: now.unroutable > before.unroutable,
            over=2 * short,
        ),
        Rule(
            "BacklogGrows",
            "Messages are arriving faster than the workers can process them.",
            f"max_over_time({ready}[{_WINDOW}])\n"
            f"  - max_over_time({ready}[{_WINDOW}] offset {_WINDOW}) > {BACKLOG_NOISE}\n"
            f"and {ready} > 0",
            _in_any_queue(lambda before, now: now.ready - before.ready > BACKLOG_NOISE),
            # A single burst keeps the rule true for one period, so this has to be longer.
            for_=math.ceil(1.5 * task),
            over=task,
            per_queue=True,
            select=_peaks,
        ),
        Rule(
            "WaitsTooLong",
            f"The last message in the queue will wait more than {wait:g} s.",
            f"{ready} / on (vhost, queue)\n  {_per_queue('rate', ACKNOWLEDGED)}\n> {wait:g} < +Inf",
            _in_any_queue(lambda before, now: _expected_wait(before, now) > wait),
            # By then, the rate no longer includes the idle time before a burst.
            for_=task + short,
            over=task + short,
            per_queue=True,
        ),
        Rule(
            "OldestTooOld",
            f"The oldest ready or unacknowledged message is more than {max_age:g} s old.",
            f"time() - ({QUEUE}head_message_timestamp > 0) > {max_age:g}",
            _in_any_queue(lambda before, now: now.oldest > max_age),
            for_=2,
            per_queue=True,
        ),
        Rule(
            "ResourceAlarm",
            "Memory or disk space is low, so publishers are blocked.",
            "rabbitmq_alarms_memory_used_watermark > 0 or rabbitmq_alarms_free_disk_space_watermark > 0",
            lambda before, now: now.alarms,
        ),
        Rule(
            "BrokerAway",
            "The broker isn't responding.",
            'up{job="rabbitmq"} == 0',
            lambda before, now: now.down,
            for_=1,
        ),
    )
    return tuple(replace(rule, promql=rule.promql.replace(_WINDOW, f"{rule.over}s")) for rule in rules)


#: The built-in rules, for tasks that take up to 15 seconds and messages that may wait up to 10 seconds.
RULES = rules_for()


def named(name: str, rules: Iterable[Rule] = RULES) -> Rule:
    """Look up a rule by name.

    Args:
        name: The name of the rule.
        rules: The rules to search. The default is ``RULES``.

    Raises:
        UsageError: If no rule has this name.

    Example:
        >>> named("RedeliveryLoop").sentence
        'More messages are being redelivered than acknowledged.'
    """
    by_name = {rule.name: rule for rule in rules}
    if name not in by_name:
        raise UsageError(f"There is no rule named {name!r}.", do=f"Use one of {', '.join(by_name)}.")
    return by_name[name]
