"""Lesson 09, scaling out: what its cells ask of a cluster, and two exercises."""

from __future__ import annotations

import itertools
import time
from urllib.parse import quote

import pika

from labkit import brokers, tasks
from labkit.base.ports import LOOPBACK
from labkit.base.words import brief
from labkit.brokers.compose_broker import ComposeBroker
from labkit.brokers.faults import CTL_LIMIT, cut_off
from labkit.brokers.private_broker import PrivateBroker
from labkit.compare.strategy import QueueType
from labkit.exercises.shared.call_answer import call_function
from labkit.exercises.shared.closed_port import closed_port
from labkit.exercises.shared.exercise import Function, Wrong, expect, expect_numbers
from labkit.exercises.shared.outages import watching_for_outage
from labkit.exercises.shared.texts import Texts
from labkit.lab import Lab

texts = Texts("lesson_09")
before, pager = texts.questions("before", "pager")


_numbers = itertools.count(1)


def node_of(lab: Lab, client: str) -> str:
    """Return the node that the client with this connection name is connected to, when the management API has it."""

    def nodes() -> list[str]:
        return [each.node for each in lab.management.connections() if each.user_provided_name == client]

    lab.wait(nodes, f"the management API to list the connection {client!r}")
    return nodes()[0]


def new_name(short: str) -> str:
    """Return a name that no earlier queue had: for a while the management API shows the old leader of a used name."""
    return f"{short}-{next(_numbers)}"


def leader(lab: Lab, queue: str) -> set[str]:
    """Return the node of the queue's leader as a learner may write it: "a", "a@localhost"."""
    row = lab.management.get(f"queues/{quote(lab.broker.vhost, safe='')}/{quote(queue, safe='')}")
    full = str(row.get("leader") or row.get("node"))
    return {full, full.partition("@")[0]}


def rate(lab: Lab, kind: QueueType, replicas: int = 0, *, window: bool = False, seconds: float = 0.7) -> int:
    """Return how many messages a second one publisher gets confirmed, one by one or in a ``window`` of 200."""
    size = {"x-quorum-initial-group-size": replicas} if replicas else {}
    queue = lab.queue(f"{kind}-{replicas}", type=kind, arguments=size)
    node = lab.management.queue(queue).leader
    first = node if node in lab.broker.nodes else None
    producer = lab.publish(
        queue,
        tasks.equal(100_000 if window else 10_000, 0),
        wait=False,
        parameters=lab.parameters("rate", first=first),
        confirms=200 if window else 1,
    )
    lab.wait(lambda: producer.published > 0, "the first confirm")
    began, before = time.perf_counter(), producer.published
    time.sleep(seconds)
    found = (producer.published - before) / (time.perf_counter() - began)
    lab.begin()
    lab.delete(queue)
    return round(found)


def members(lab: Lab, queue: str) -> None:
    """Delete a replica of the queue and add it again, and print the nodes (RabbitMQ 4.0 and later)."""
    vhost, name = (quote(text, safe="") for text in (lab.broker.vhost, queue))
    row = lab.management.get(f"queues/{vhost}/{name}")
    follower = next(node for node in row["members"] if node != row["leader"])
    replicas = f"queues/quorum/{vhost}/{name}/replicas"
    lab.management.delete(f"{replicas}/delete", {"node": follower})
    lab.wait(lambda: len(lab.management.queue(queue).members) == 2, "two replicas")
    print("After removing a replica:", *lab.management.queue(queue).members)
    lab.management.post(f"{replicas}/add", {"node": follower})
    lab.wait(lambda: len(lab.management.queue(queue).members) == 3, "three replicas")
    print("After adding it back:    ", *lab.management.queue(queue).members)


def drain(lab: Lab, node: str) -> None:
    """Put a node into maintenance mode, as ``rabbitmq-upgrade drain`` does. A restart ends that, too.

    https://www.rabbitmq.com/docs/upgrade#maintenance-mode
    """
    _maintain(lab, node, "drain")


def revive(lab: Lab, node: str) -> None:
    """End the maintenance mode of a node."""
    _maintain(lab, node, "revive")


def _maintain(lab: Lab, node: str, what: str) -> None:
    if isinstance(lab.broker, PrivateBroker | ComposeBroker):
        lab.broker.ctl("eval", f"rabbit_maintenance:{what}().", node=node, timeout=CTL_LIMIT)


def partition(lab: Lab, queue: str) -> None:
    """Cut the queue's leader off from the other nodes, and print how many messages each side confirms."""
    lab.wait(lambda: len(lab.management.queue(queue).online) == 3, "three replicas")
    alone = lab.management.queue(queue).leader
    other = next(node for node in lab.broker.nodes if node != alone)
    producers = {
        node: lab.publish(
            queue, tasks.equal(500, 0), wait=False, rate=20, parameters=lab.parameters("split", first=node)
        )
        for node in (alone, other)
    }
    lab.wait(lambda: all(producer.published > 20 for producer in producers.values()), "the first confirms")
    with cut_off(lab.broker, alone):
        # A message may still be confirmed if another node had stored it before the cut: hence the first second.
        for moment, seconds in (("One second into the partition", 1), ("Five seconds later", 5)):
            time.sleep(seconds)
            print(
                f"{moment}, the isolated node {alone} had confirmed {producers[alone].published} messages,"
                f" and node {other} had confirmed {producers[other].published}."
            )
    for producer in producers.values():
        producer.wait(120)
    print("After the partition healed, every message was confirmed.")
    lab.begin()


# ---------------------------------------------------------------- may_die


@texts.exercise
def may_die(answer: object) -> str:
    for members, count in expect_numbers(answer, 2, 3, 4, 5).items():
        left = members - count
        expect(0 <= count <= members, f"With {members} nodes, the answer must be between 0 and {members}.")
        expect(
            2 * left != members,
            f"Losing {count} of {members} nodes leaves exactly half, but a majority is more than half.",
        )
        expect(
            2 * left >= members,
            f"Losing {count} of {members} nodes leaves {left or 'none'}. Is that still a majority?",
        )
        expect(
            2 * (left - 1) <= members,
            f"With {members} nodes, you can afford more failures, because {left - 1} of {members} is still a majority.",
        )
    return "A fourth replica adds cost but no fault tolerance, which is why queues use an odd number of replicas."


# ---------------------------------------------------------------- reach


@texts.exercise
def reach(answer: Function) -> str:
    running = brokers.find().parameters("exercise reach")
    with watching_for_outage(running), closed_port() as port:
        down = [pika.ConnectionParameters(LOOPBACK, port, connection_attempts=1) for _ in range(2)]
        for nodes in ([running, *down], [down[0], running, down[1]], [*down, running]):
            where = nodes.index(running) + 1
            found = call_function(answer, list(nodes), timeout=15)
            if not isinstance(found, pika.BlockingConnection | pika.Connection) or not found.is_open:
                raise Wrong(
                    f"When node {where} of 3 was the only one running, your function returned {brief(found)} instead"
                    " of an open connection."
                )
            found.close()
        try:
            found = call_function(answer, list(down), timeout=15)
        except Wrong as error:
            expect(
                isinstance(error.__cause__, pika.exceptions.AMQPConnectionError),
                f"When every node is down, your function should raise pika's AMQPConnectionError. {error}",
            )
            return "Your function connects to whichever node is running, and raises an error if they're all down."
    raise Wrong(
        f"When every node was down, your function returned {brief(found)} instead of raising an error. Its caller"
        " would think it was connected."
    )
