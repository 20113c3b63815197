"""Proofs that a fault had an effect. Each function returns True as soon as the ledger and the broker show it.

``since`` is the number of events in the ledger when the fault was injected.
"""

import time

from labkit.brokers import Broker
from labkit.clients import Producer, Worker
from labkit.lab import Lab
from labkit.ledger import Event, Kind, Ledger

LEFT = {Kind.STOPPED, Kind.CRASHED}
UPTIME_ROUNDING = 1.0  # seconds: Docker's start times and Linux's boot time are read as whole seconds


def events_of(ledger: Ledger, worker: str, kinds: set[Kind], since: int = 0) -> list[Event]:
    """Return the worker's events of these kinds, oldest first."""
    return [event for event in ledger.events(kinds, since=since) if event.worker == worker]


def worker_is_connected(ledger: Ledger, worker: str, since: int = 0) -> bool:
    """Return True if the latest event about the worker's connection is that it connected."""
    recorded = events_of(ledger, worker, {Kind.CONNECTED, Kind.DISCONNECTED, *LEFT}, since)
    return bool(recorded) and recorded[-1].kind is Kind.CONNECTED


def cut_worker_lost_its_connection_and_came_back(ledger: Ledger, worker: str, since: int) -> bool:
    """Return True if the worker lost its connection and then reconnected."""
    kinds = [event.kind for event in events_of(ledger, worker, {Kind.CONNECTED, Kind.DISCONNECTED}, since)]
    return kinds[:2] == [Kind.DISCONNECTED, Kind.CONNECTED]


def paused_worker_held_still(ledger: Ledger, worker: str, since: int, slots: int) -> bool:
    """Return True if the worker started and finished no task between its pause and its resumption.

    Only what was under way when the pause took effect is allowed: the start and the end of one task per slot.
    """
    kinds = {Kind.PAUSED, Kind.RESUMED, Kind.STARTED, Kind.FINISHED, *LEFT}
    recorded = iter(events_of(ledger, worker, kinds, since))
    if not any(event.kind is Kind.PAUSED for event in recorded):  # the loop below continues after the pause
        return False
    moved: list[Event] = []
    for event in recorded:
        if event.kind in (Kind.RESUMED, *LEFT):
            break
        if event.kind is not Kind.PAUSED:
            moved.append(event)
    task_ids = {event.task_id for event in moved}
    distinct_steps = {(event.task_id, event.kind) for event in moved}
    return len(task_ids) <= slots and len(distinct_steps) == len(moved)


def crashed_worker_said_nothing_more(ledger: Ledger, worker: str, since: int) -> bool:
    """Return True if the crash is the worker's last event in the ledger."""
    recorded = [event.kind for event in ledger.events(since=since) if event.worker == worker]
    return Kind.CRASHED in recorded and recorded[-1] is Kind.CRASHED


def consumers(lab: Lab, queue: str) -> int:
    """Return the queue's number of consumers. In a cluster, the queue itself still counts those on a dead node."""
    return len(lab.management.consumers(queue)) if len(lab.broker.nodes) > 1 else lab.depth(queue)[1]


def broker_has_just_these_consumers(lab: Lab, queue: str, workers: set[str]) -> bool:
    """Return True if the queue and the management API show these workers and no other worker of the lab."""
    if consumers(lab, queue) != len(workers):
        return False
    connected = {connection.user_provided_name for connection in lab.management.connections()}
    all_workers = {worker.name for worker in lab.active}
    return connected & all_workers <= workers


def who_consumes(lab: Lab, queue: str) -> str:
    """Describe the queue's consumers as the broker reports them."""
    listed = ", ".join(each.tag for each in lab.management.consumers(queue))
    return f"the queue counts {lab.depth(queue)[1]}, listed are {listed or 'none'}"


def talks_to(client: Producer | Worker, broker: Broker, node: str) -> bool:
    """Return True if this is the node of a cluster that the client is connected to, or tries to connect to."""
    now = client._link.nodes[0]
    return f"{now.host}:{now.port}" == broker.address(node)


def broker_started_after(broker: Broker, moment: float) -> bool:
    """Return True if the broker was started after this moment of ``time.monotonic()``.

    The uptime is read first, so a slow machine cannot make a broker that did restart look too old.
    """
    uptime = broker.uptime()
    assert uptime is not None, "a broker that can be restarted knows since when it runs"
    return uptime <= time.monotonic() - moment + UPTIME_ROUNDING


def outage_is_in_the_ledger(ledger: Ledger, since: int) -> bool:
    """Return True if the ledger shows that the broker went down and came up again."""
    kinds = [event.kind for event in ledger.events({Kind.BROKER_DOWN, Kind.BROKER_UP}, since=since)]
    return kinds[:1] == [Kind.BROKER_DOWN] and kinds[-1:] == [Kind.BROKER_UP]
