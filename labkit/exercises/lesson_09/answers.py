"""Spoilers for lesson 09: its outcomes, explanations and self-checks, which the notebook's folded cells call."""

from IPython.display import Markdown

from labkit import lesson
from labkit.base.words import duration
from labkit.clients.producer import Producer
from labkit.errors import LabError
from labkit.exercises import lesson_09
from labkit.lab import Lab
from labkit.ledger import Kind
from labkit.lesson import Prediction
from labkit.lesson.claims import Claims, Timed
from labkit.programs.program import Program
from labkit.results.failover import Failover
from labkit.results.one_run.run import Run
from labkit.tasks.task import Task

CONFIRM = "Basic.Ack"


def reveal_kill(
    lab: Lab, prediction: Prediction, run: Run, orders: list[Task], paid: str, old_leader: str
) -> None:
    """Show the outcome for “Failover: kill the leader's node”."""
    if run.counts.lost:
        outcome = "some are lost"
    elif run.counts.done == len(orders):
        outcome = "none are lost"
    else:
        outcome = f"{run.counts.done} of {len(orders)} orders were processed"
    old_leader = old_leader.partition("@")[0]
    new_leader = lab.management.queue(paid).leader
    measured = f"Node {new_leader} took over from node {old_leader} as the leader."
    if new_leader == old_leader:
        measured = f"Node {old_leader} is still the leader."
    claims: Claims = {
        "every order was processed, and none were lost": (
            (run.counts.done, run.counts.lost),
            (len(orders), 0),
        ),
        "another node became the leader": new_leader in lab.broker.up() and new_leader != old_leader,
    }
    # A learner may have turned confirms off.
    if len(list(run.ledger.events({Kind.CONFIRMED}))) > 1:
        gap = Failover.of(run).gap
        measured += f" Confirms paused for {duration(gap)}."
        claims["the pause was shorter than 10 seconds"] = Timed(gap < 10)
    prediction.reveal(
        outcome,
        "A confirm means that a majority of the replicas (two out of three here) have the message. So at"
        " least one surviving node has every confirmed order, and the survivors elect a new leader. This"
        " is the best case, because kill -9 closes the node's connections immediately. If a machine"
        " freezes or loses power, the other nodes need several seconds to notice.",
        measured=measured,
        restated=None,
    )
    lesson.claims(lab, claims)


def reveal_alone(
    lab: Lab, prediction: Prediction, error: LabError | None, later: int, confirmed: int, shop: Producer
) -> None:
    """Show the outcome for “Losing the majority: two of three nodes fail”."""
    if error is not None:
        outcome = "an error"
    elif later > confirmed:
        outcome = "confirms, as before"
    elif confirmed == shop.published:
        outcome = "every order was confirmed before the wait began"
    else:
        outcome = "no answer"
    prediction.reveal(
        outcome,
        "The producer gets neither a confirm nor an error. The surviving node can't tell whether the other two are"
        " down or just unreachable. If they're still running, they will have elected their own leader, and two"
        " leaders could make conflicting promises. That's why a message is confirmed only once a majority of the"
        " replicas have stored it. A producer shouldn't wait forever, though. After a few seconds, it should reconnect"
        " and publish again.",
        restated="What did the producer get back during the wait?",
    )
    claims: Claims = {
        "a lone node doesn't confirm anything": (later, confirmed),
        "the producer doesn't get an error": error is None,
        "all 60 orders are confirmed once the other nodes are back": (shop.published, 60),
    }
    lesson.claims(lab, claims)


def ask_ui_question(lab: Lab, led_by: str) -> None:
    """Ask the question that only the management UI can answer."""
    lesson.look(
        lab,
        "Which node is this queue's leader?",
        at="queues",
        queue=led_by,
        answer=lambda: lesson_09.leader(lab, led_by),
        why="The other two nodes hold replicas, and one of them takes over if the leader fails.",
    )


def check_reconnect(lab: Lab, shop: Program) -> None:
    """Check the results for “Give your programs every node's address”."""
    emails = set()
    confirmed = shop.output.count("confirmed")
    with lab.channel() as channel:
        while True:
            _, properties, body = channel.basic_get("emails", auto_ack=True)
            if properties is None:
                break
            emails.add((properties.message_id, body))
    lesson.claims(
        lab,
        {
            "the producer had to reconnect": "retrying" in shop.output,
            "every confirmed email is in the queue": len(emails) >= confirmed,
        },
    )


def reveal_single_node(lab: Lab, prediction: Prediction, answer: str, box: str, count: int) -> Markdown:
    """Show the outcome for “A classic queue in a cluster”."""
    prediction.reveal(
        "a confirm" if answer == CONFIRM else "a refusal",
        "Depending on the RabbitMQ version, the message is either returned or nacked. So a nack doesn't always"
        " mean that a queue is full.",
        restated="What did the producer get back for its last message?",
    )
    lab.broker.start()
    lab.wait(lambda: lab.depth(box)[0] >= count, "the stored messages")
    claims: Claims = {
        "the producer learns that the message wasn't stored": answer != CONFIRM,
        "the messages are still there when the node comes back": (lab.depth(box)[0], count),
    }
    lesson.claims(lab, claims)
    return Markdown(
        "A durable classic queue keeps its persistent messages while its node is down, but nobody can use the queue"
        " until the node comes back."
    )


def check_cost(lab: Lab, rates: dict[tuple[str, int], tuple[int, int]]) -> None:
    """Check the results for “The cost of replication”."""
    single, window = rates["quorum", 3]
    claims: Claims = {
        "even with three replicas, it's faster to keep many messages in flight": Timed(window > single)
    }
    lesson.claims(lab, claims)


def check_drain(lab: Lab, new_leader: str, old_leader: str, run: Run | None = None) -> None:
    """Check the results for “Rolling upgrades: drain a node”."""
    moved = new_leader.partition("@")[0] in lab.broker.nodes and new_leader != old_leader
    claims: Claims = {"another node became the leader": moved}
    if run is not None:
        claims["no task was lost"] = (run.counts.lost, 0)
    lesson.claims(lab, claims)


def check_members(lab: Lab, queue: str, old: str, new: str) -> None:
    """Check the results for “Replace a node: add a replica, then remove one”."""
    members = lab.management.queue(queue).members
    claims: Claims = {
        "the new node has a replica": new.partition("@")[0] in members,
        "the old node no longer has one": old.partition("@")[0] not in members,
        "the queue still has all 20 messages": (lab.depth(queue)[0], 20),
    }
    lesson.claims(lab, claims)
