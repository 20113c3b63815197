"""Record the loss of tasks whose queue dead-letters them to a place that doesn't exist.

RabbitMQ drops such a message silently, so only the topology shows it: https://www.rabbitmq.com/docs/dlx
"""

from collections.abc import Collection
from dataclasses import replace
from math import inf

from labkit.ledger.events import Kind, Outcome
from labkit.ledger.ledger import Ledger
from labkit.management.topology import Topology


def record_dead_ends(
    ledger: Ledger,
    topology: Topology,
    *,
    since: float = 0.0,
    until: float = inf,
    republishers: Collection[str] = (),
) -> None:
    """Note which queues have nowhere to dead-letter to, and record the tasks that were rejected there as lost.

    Args:
        ledger: The record of the run.
        topology: What the broker has just reported. An older topology may lack a queue that exists.
        since: The ledger's time of the first rejection to check.
        until: The ledger's time when the broker was asked.
        republishers: The built-in workers that publish a failed task to another queue instead of rejecting it.
    """
    routing = ledger.routing
    dead_ends = {}
    for queue in {*routing.queues.copy(), *routing.queue_of.copy().values()}:
        if dead_end := topology.dead_end(queue):
            dead_ends[queue] = dead_end
            routing.add_queue(topology.queues[queue])
    if not dead_ends:
        return
    for queue in dead_ends.keys() & routing.queues.copy():
        routing.queues[queue] = replace(routing.queues[queue], dead_end=dead_ends[queue])
    for event in list(ledger.events({Kind.DEAD_LETTERED})):
        task_id = event.task_id or ""
        # In these cases, the task is known to have reached another queue.
        if event.worker is None or event.note or event.worker in republishers:
            continue
        if not since <= event.time <= until or routing.queue_of.get(task_id) not in dead_ends:
            continue
        if ledger.outcome(task_id) is Outcome.DEAD_LETTERED:
            ledger.record(Kind.LOST, task_id)
