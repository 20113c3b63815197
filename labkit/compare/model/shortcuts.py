"""Replay the most common topologies in loops of their own, which give ``dispatch``'s results much faster."""

from collections import deque
from collections.abc import Sequence
from heapq import heappop, heappush

import numpy as np

from labkit.compare.model.routing import Router
from labkit.compare.model.topology import NO_LIMIT, ModelTopology
from labkit.results.one_run.simulated import Replayed, Seconds


def shortcut(
    topology: ModelTopology, arrivals: Seconds, seconds: Seconds, latency: float, router: Router | None
) -> Replayed | None:
    """Return the replay, or None if it takes the general simulation."""
    if any(worker.slots > 1 or worker.polled_queues for worker in topology.workers):
        return None
    if any(len(queue.consumers) != 1 for queue in topology.queues):
        return None
    lines = [queue.consumers[0].members for queue in topology.queues]
    is_shared = len(lines) == 1 and router is None
    if is_shared and all(limit == NO_LIMIT for _, limit in lines[0]):
        return _in_strict_turns(topology, arrivals + latency, seconds)
    if topology.priorities is not None or any(worker.acks_early for worker in topology.workers):
        return None
    # Each worker consumes from one queue, with prefetch 1.
    fair = [(worker, 1) for worker in range(len(topology.workers))]
    speeds = [worker.speed for worker in topology.workers]
    if router is not None and lines == [[consumer] for consumer in fair]:
        return _in_own_queues(speeds, arrivals, seconds, latency, router)
    # An acknowledgement at the very moment of its delivery can put the workers in a different order.
    if is_shared and lines[0] == fair and not topology.queues[0].is_quorum and (latency or seconds.all()):
        return _in_fair_turns(speeds, arrivals, seconds, latency)
    return None


def _in_own_queues(
    speeds: Sequence[float], arrivals: Seconds, seconds: Seconds, latency: float, router: Router
) -> Replayed:
    """Replay a queue per worker with prefetch 1, where the router picks the queues."""
    ends = router.ends
    acks = [0.0] * len(speeds)
    started = []
    workers = []
    for now, work, worker in zip(arrivals.tolist(), seconds.tolist(), router.choices(arrivals), strict=True):
        ack = acks[worker]
        start = (ack if ack > now else now) + latency
        end = start + work / speeds[worker]
        acks[worker] = end + latency
        heappush(ends, (end, worker))
        started.append(start)
        workers.append(worker)
    return _started_on_delivery(started, workers, speeds, seconds)


def _in_fair_turns(speeds: Sequence[float], arrivals: Seconds, seconds: Seconds, latency: float) -> Replayed:
    """Replay one classic queue with prefetch 1, where a busy worker leaves the line when its turn comes."""
    line = deque(range(len(speeds)))
    out_of_line: list[tuple[float, int]] = []  # a heap of acknowledgements, with their workers
    acks = [0.0] * len(speeds)
    started = []
    workers = []
    now = 0.0
    for arrival, work in zip(arrivals.tolist(), seconds.tolist(), strict=True):
        if arrival > now:
            now = arrival
        while out_of_line and out_of_line[0][0] <= now:
            line.append(heappop(out_of_line)[1])
        while line:
            worker = line.popleft()
            if acks[worker] <= now:
                break
            heappush(out_of_line, (acks[worker], worker))
        else:
            now, worker = heappop(out_of_line)
        start = now + latency
        acks[worker] = start + work / speeds[worker] + latency
        line.append(worker)
        started.append(start)
        workers.append(worker)
    return _started_on_delivery(started, workers, speeds, seconds)


def _started_on_delivery(
    started: list[float], workers: list[int], speeds: Sequence[float], seconds: Seconds
) -> Replayed:
    starts = np.fromiter(started, np.float64, len(started))
    numbers = np.fromiter(workers, np.int64, len(workers))
    return Replayed(starts, starts, starts + seconds / np.array(speeds)[numbers], numbers)


def _in_strict_turns(topology: ModelTopology, delivered: Seconds, seconds: Seconds) -> Replayed:
    """Replay one queue without a prefetch limit, a worker at a time."""
    team = [worker for worker, _ in topology.queues[0].consumers[0].members]
    started = np.empty(len(seconds))
    finished = np.empty(len(seconds))
    for position, worker in enumerate(team[: len(seconds)]):
        own = slice(position, None, len(team))
        work = seconds[own] / topology.workers[worker].speed
        total = np.cumsum(work)
        # The idle time up to a task is how far its delivery, or an earlier one, is ahead of the work before it.
        idle = np.maximum.accumulate(delivered[own] - (total - work))
        # Rounding must not start a task before its delivery, or before the previous one has finished.
        ends = np.maximum(idle + total, delivered[own])
        previous_ends = np.concatenate([[0.0], ends[:-1]])
        starts = np.maximum(delivered[own], previous_ends)
        started[own] = starts
        finished[own] = ends
    workers = np.resize(np.array(team, dtype=np.int64), len(seconds))
    return Replayed(delivered, started, finished, workers)
