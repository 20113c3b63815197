"""Spoilers for lesson 09: its outcomes, explanations and self-checks, which the notebook's folded cells call."""

from __future__ import annotations

from IPython.display import Markdown

from labkit import lesson
from labkit.clients.producer import Producer
from labkit.clients.program import Program
from labkit.errors import LabError
from labkit.exercises import lesson_09
from labkit.lab import Lab
from labkit.lesson import Prediction
from labkit.lesson.claims import Claims
from labkit.results.failover import Failover
from labkit.results.run import Run
from labkit.tasks.task import Task


def reveal_kill(
    lab: Lab, prediction: Prediction, run: Run, orders: list[Task], paid: str, old_leader: str
) -> None:
    """Show the outcome for “The leader is killed”."""
    if run.counts.lost:
        outcome = "some are lost"
    elif run.counts.done == len(orders):
        outcome = "none is lost"
    else:
        outcome = f"{run.counts.done} of {len(orders)} orders were processed"
    failover = Failover.of(run)
    new_leader = lab.management.queue(paid).leader
    prediction.reveal(
        outcome,
        f"Nothing was confirmed for {failover.gap:.1f} s, and then {new_leader} took over from {old_leader} as"
        " leader. A confirm means that a majority of the replicas, here two of three, have the message. So at"
        " least one surviving node has every confirmed order, and the survivors elect a new leader. This is the best"
        " case, because kill -9 closes the node's connections immediately. If a machine freezes or loses power,"
        " the other nodes need five to ten seconds to notice.",
    )
    claims: Claims = {
        "all 300 orders are done, and none is lost": ((run.counts.done, run.counts.lost), (300, 0)),
        "another node is the leader": new_leader in lab.broker.up() and new_leader != old_leader,
        "it was elected in a later term": failover.reigns[-1].term > failover.reigns[0].term,
        "the gap was shorter than 10 seconds": failover.gap < 10,
    }
    lesson.claims(lab, claims)


def reveal_alone(
    lab: Lab, prediction: Prediction, error: LabError | None, later: int, confirmed: int, shop: Producer
) -> None:
    """Show the outcome for “Only one of three nodes is left”."""
    if error is not None:
        outcome = "an error"
    elif later > confirmed:
        outcome = "confirms, as before"
    elif confirmed == shop.published:
        outcome = "every order was confirmed before the nodes were killed"
    else:
        outcome = "no answer"
    prediction.reveal(
        outcome,
        "Neither a confirm nor an error. The last node cannot know whether the others are dead or only out of"
        " reach. If they are alive, they have elected a leader of their own, and two leaders could promise"
        " different things. So only a majority may confirm. A producer should not wait forever: after some"
        " seconds it connects again, and publishes again.",
    )
    claims: Claims = {
        "one node alone confirms nothing": (later, confirmed),
        "it sends no error": error is None,
        "all 60 are confirmed when the others run again": (shop.published, 60),
    }
    lesson.claims(lab, claims)


def ask_ui_question(lab: Lab, led_by: str) -> None:
    """Ask the question that only the management UI can answer."""
    lesson.look(
        lab,
        "Which node leads this queue?",
        at="queues",
        queue=led_by,
        answer=lambda: lesson_09.leader(lab, led_by),
        why="The page calls it Leader. The other two have copies, and one of them replaces it when it fails.",
    )


def check_reconnect(lab: Lab, shop: Program) -> None:
    """Check the results for “Give your programs every node's address”."""
    ids = set()
    confirmed = shop.output.count("confirmed")
    with lab.channel() as channel:
        while message := channel.basic_get("emails", auto_ack=True)[1]:
            ids.add(message.message_id)
    lesson.claims(
        lab,
        {
            "its node was gone, and it found another one": "retrying" in shop.output,
            "every confirmed email is in the queue": len(ids) >= confirmed,
        },
    )


def reveal_classic(
    lab: Lab, prediction: Prediction, refusal: Exception | None, box: str, count: int
) -> Markdown:
    """Show the outcome for “A classic queue in a cluster”."""
    prediction.reveal(
        "a confirm" if refusal is None else "a refusal",
        "Depending on the RabbitMQ version, the message is either returned or nacked. So a nack doesn't always"
        " mean that a queue is full.",
    )
    lab.broker.start()
    lab.wait(lambda: lab.depth(box)[0] >= count, "the stored messages")
    claims: Claims = {
        "the producer is told": refusal is not None,
        "when the node runs again, its messages are there": (lab.depth(box)[0], 20),
    }
    lesson.claims(lab, claims)
    return Markdown(
        "Nothing is lost, but you cannot use the queue until its node runs again. Do not try to *read* from"
        " it: from 4.0 on such a call waits for a minute and a half."
    )


def check_cost(lab: Lab, rates: dict[tuple[str, int], tuple[int, int]]) -> None:
    """Check the results for “What three copies cost”."""
    single, window = rates["quorum", 3]
    claims: Claims = {"with three copies, too, it is faster not to wait for each confirm": window > single}
    lesson.claims(lab, claims)


def check_drain(lab: Lab, leads: str, led: str) -> None:
    """Check the results for “Update a node”."""
    lesson.claims(lab, {"another node is the leader": leads in lab.broker.nodes and leads != led})
