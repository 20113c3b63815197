"""Lesson 09, scaling out: what its cells ask of a cluster, and two exercises."""

import itertools
import time
from urllib.parse import quote

from labkit import tasks
from labkit.brokers.faults import CTL_LIMIT, cut_off
from labkit.brokers.local_broker import LocalBroker
from labkit.compare.strategies.strategy import QueueType
from labkit.errors import UsageError
from labkit.exercises.lesson_09.node_trials import check_reach
from labkit.exercises.shared.exercise import Function, expect, expect_numbers
from labkit.exercises.shared.texts import Texts
from labkit.lab import Lab

REPLICAS_TIMEOUT = 60  # seconds until the management API shows all replicas of a new queue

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


def quorum_queue(lab: Lab, name: str, *, replicas: int = 3) -> str:
    """Restart any node that is down, declare a new quorum queue, and return its name once its replicas are online."""
    lab.broker.start()
    queue = lab.queue(new_name(name), type="quorum", arguments={"x-quorum-initial-group-size": replicas})
    expected = min(replicas, len(lab.broker.nodes))
    lab.wait(lambda: len(lab.management.queue(queue).online) == expected, "all replicas", REPLICAS_TIMEOUT)
    return queue


def run_on(lab: Lab, node: str, command: str) -> None:
    """Run one of RabbitMQ's commands on a node such as "a@localhost", and print the command and its output.

    Raises:
        BrokerError: The command failed.
        UsageError: The lab didn't start this cluster.
    """
    if not isinstance(lab.broker, LocalBroker):
        raise UsageError(
            "The lab can only run commands on a cluster that it started itself.",
            do=f"Run `{command}` on the node {node} yourself.",
        )
    tool, *arguments = command.split()
    print("$", command)
    # All of RabbitMQ's tools are one program, which picks its commands by the name it was started with.
    output = lab.broker.ctl("--script-name", tool, *arguments, node=node.partition("@")[0], timeout=CTL_LIMIT)
    print(output.strip())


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
        expect(count % 1 == 0, f"With {members} nodes, the answer must be a whole number.")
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
    return check_reach(answer)
