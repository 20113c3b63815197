"""Estimate how long a strategy takes for a workload."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from itertools import accumulate

from labkit.compare.layout import Layout
from labkit.compare.strategy import Strategy
from labkit.tasks import Task
from labkit.tasks.schedule import Schedule


def run_time(strategy: Strategy, workload: Sequence[Task], speeds: Sequence[float], pace: float) -> float:
    """Estimate the seconds that the strategy's workers take on one queue; ``pace`` is the seconds per dot."""
    return _queue_time(strategy, workload, strategy.team(speeds), pace)


def layout_time(
    strategy: Strategy,
    layout: Layout,
    tasks: Sequence[Task],
    team: Sequence[float],
    pace: float,
    latency: float,
) -> float:
    """Estimate the seconds that a strategy takes with its own queues: those of the busiest group of workers."""
    consumers = {queue: _active_consumers(layout, queue) for queue in layout.queues}
    shares: dict[tuple[int, ...], list[Task]] = defaultdict(list)
    last_arrival: dict[tuple[int, ...], float] = defaultdict(float)
    for task, arrival in zip(tasks, accumulate(task.delay for task in tasks), strict=True):
        group = consumers[layout.destinations[task.id].queue]
        delay = arrival - last_arrival[group]
        shares[group].append(replace(task, delay=delay) if delay != task.delay else task)
        last_arrival[group] = arrival
    longest = 0.0
    for group, share in shares.items():
        polls = "poll_interval" in strategy.settings_for(group[0], team)
        tasks_per_round_trip = len(group) * (1 if polls else strategy.prefetch or len(share))
        network = 2 * latency * len(share) / tasks_per_round_trip
        work = _queue_time(strategy, share, [team[worker] for worker in group], pace)
        longest = max(longest, work + network)
    return longest


def _active_consumers(layout: Layout, queue: str) -> tuple[int, ...]:
    workers = tuple(worker for worker, queues in enumerate(layout.subscriptions) if queue in queues)
    return workers[:1] if layout.queues[queue].get("x-single-active-consumer") else workers


def _queue_time(strategy: Strategy, tasks: Sequence[Task], team: Sequence[float], pace: float) -> float:
    published = sum(task.delay for task in tasks)
    if not pace:
        return published
    limited = strategy.prefetch is not None and strategy.ack != "automatic"
    if strategy.publish_first:  # without a limit RabbitMQ sends the whole backlog to the first worker
        costs = [task.cost for task in tasks]
        return published + Schedule(costs, team if limited else team[:1], pace).greedy()
    planned = Schedule(tasks, team, pace)
    return max(planned.greedy() if limited else planned.round_robin(), published)
