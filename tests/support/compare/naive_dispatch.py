"""Simulate dispatch with an event for every delivery, acknowledgement and poll, to check the model's shortcuts."""

import heapq
import itertools
from collections import Counter


def naive_dispatch(topology, arrivals, seconds, latency):
    """Return the worker and the start of each task."""
    events = []
    order = itertools.count()
    waiting = [[] for _ in topology.queues]
    # A consumer is (priority, worker, limit).
    lines = [
        [(group.priority, *member) for group in queue.consumers for member in group.members]
        for queue in topology.queues
    ]
    blocked = [{} for _ in topology.queues]
    unacknowledged = Counter()
    buffers = [[] for _ in topology.workers]
    running = Counter()
    polling = set()  # workers that are asleep, or waiting for a reply
    rotations = [itertools.cycle(worker.polled_queues) for worker in topology.workers]
    workers = {}
    started = {}

    def at(time, action, *arguments):
        heapq.heappush(events, (time, next(order), action, arguments))

    def publish(now, task):
        queue = topology.routes[task]
        waiting[queue].append(task)
        serve(now, queue)

    def deliver(now, queue, worker):
        task = min(waiting[queue], key=lambda task: (-topology.priorities[task], task))
        waiting[queue].remove(task)
        unacknowledged[queue, worker] += 1
        at(now + latency, receive, worker, task)

    def serve(now, queue):
        while waiting[queue] and lines[queue]:
            consumer = max(lines[queue], key=lambda consumer: consumer[0])
            _, worker, limit = consumer
            lines[queue].remove(consumer)
            was_full = limit and unacknowledged[queue, worker] >= limit
            if not was_full:
                deliver(now, queue, worker)
            is_full = limit and unacknowledged[queue, worker] >= limit
            if was_full or (is_full and topology.queues[queue].is_quorum):
                blocked[queue][worker] = consumer
            else:
                lines[queue].append(consumer)

    def acknowledge(now, worker, task):
        queue = topology.routes[task]
        unacknowledged[queue, worker] -= 1
        if worker in blocked[queue]:
            lines[queue].append(blocked[queue].pop(worker))
        serve(now, queue)

    def receive(now, worker, task):
        polling.discard(worker)
        buffers[worker].append(task)
        work(now, worker)

    def work(now, worker):
        settings = topology.workers[worker]
        while buffers[worker] and running[worker] < settings.slots:
            task = buffers[worker].pop(0)
            running[worker] += 1
            workers[task] = worker
            started[task] = now
            at(now + seconds[task] / settings.speed, finish, worker, task)
            if settings.acks_early:
                at(now + latency, acknowledge, worker, task)
        if settings.polled_queues and running[worker] < settings.slots and worker not in polling:
            polling.add(worker)
            at(now + latency, poll, worker)

    def finish(now, worker, task):
        running[worker] -= 1
        if not topology.workers[worker].acks_early:
            at(now + latency, acknowledge, worker, task)
        work(now, worker)

    def poll(now, worker):
        settings = topology.workers[worker]
        for _ in settings.polled_queues:
            queue = next(rotations[worker])
            if waiting[queue]:
                deliver(now, queue, worker)
                return
        at(now + 2 * latency + settings.poll_interval, poll, worker)

    for task, arrival in enumerate(arrivals):
        at(arrival, publish, task)
    for worker, settings in enumerate(topology.workers):
        if settings.polled_queues:
            polling.add(worker)
            at((worker - len(topology.workers)) * 1e-6, poll, worker)
    while len(started) < len(arrivals):
        now, _, action, arguments = heapq.heappop(events)
        action(now, *arguments)
    return [workers[task] for task in sorted(workers)], [started[task] for task in sorted(started)]
