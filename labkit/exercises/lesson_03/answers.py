"""Spoilers for lesson 03: its outcomes, explanations and self-checks, which the notebook's folded cells call."""

import pika

from labkit import lesson
from labkit.base.words import plural
from labkit.exercises import lesson_03
from labkit.lab import Lab
from labkit.lesson import Prediction
from labkit.lesson.claims import Claims, Timed
from labkit.programs.program import Program
from labkit.results.one_run.run import Run


def reveal_kill(lab: Lab, prediction: Prediction, run: Run) -> None:
    """Show the outcome for “Kill a worker in the middle of a task”."""
    redelivered = lesson_03.redelivered(run)
    prediction.reveal(
        len(redelivered),
        "Nothing was lost. When Ben's connection closed, RabbitMQ requeued every message he hadn't acknowledged,"
        " and Ada processed them. That includes tasks he hadn't started, so “redelivered” doesn't mean that anyone"
        " has worked on a task.",
        restated=None,
    )
    delivered_to_ben = run.ledger.delivered_to("Ben")
    unacknowledged = set(delivered_to_ben) - set(run.ledger.acknowledged_by("Ben"))
    claims: Claims = {
        "five tasks had been delivered to Ben": (len(delivered_to_ben), 5),
        "he was killed before he had acknowledged them all": Timed(bool(unacknowledged)),
        "his unacknowledged tasks were redelivered, and no others": (set(redelivered), unacknowledged),
        "Ada processed them": unacknowledged <= set(run.ledger.acknowledged_by("Ada")),
        "all ten tasks were acknowledged": (run.counts.done, 10),
    }
    lesson.claims(lab, claims)


def reveal_gap(lab: Lab, prediction: Prediction, run: Run, workers: list[Program]) -> None:
    """Show the outcome for “Crash between the work and the ack”."""
    sent = lesson_03.emails_sent(run, workers)
    prediction.reveal(
        lesson_03.describe_emails(sent),
        "Ben sent email 2, but RabbitMQ can't tell whether a worker died just before the work or just after it."
        " So it redelivered the message, and Ada sent email 2 again. Ben hadn't finished task 4, so that email went"
        " out only once.",
        restated=None,
    )
    claims: Claims = {
        "RabbitMQ received no acknowledgement from Ben": (run.ledger.acknowledged_by("Ben"), []),
        "both of Ben's tasks were redelivered": (len(lesson_03.redelivered(run)), 2),
        "only email 2 was sent twice": (sent, {"1": 1, "2": 2, "3": 1, "4": 1}),
    }
    lesson.claims(lab, claims)


def ask_ui_question(lab: Lab) -> None:
    """Ask the question that only the management UI can answer."""
    held = len(lab.ledger.delivered_to("Ben")) - len(lab.ledger.acknowledged_by("Ben"))
    lab.wait(
        lambda: lab.management.queue("forgotten").unacknowledged == held, "RabbitMQ's metrics to catch up"
    )
    lesson.look(
        lab,
        "Ben has finished all of his tasks. How many messages would RabbitMQ redeliver if he exited now?",
        at="queues",
        queue="forgotten",
        answer=lambda: lab.management.queue("forgotten").unacknowledged,
        why="All of Ben's messages are still Unacked. If that number keeps growing and never drops,"
        " a worker is forgetting to acknowledge.",
        hint="Which number counts the messages that have been delivered but not acknowledged?",
    )


def reveal_early(lab: Lab, prediction: Prediction, run: Run) -> None:
    """Show the outcome for “Acknowledging too early”."""
    lost = run.ledger.lost()
    interrupted = [span.task_id for span in run.ledger.spans() if span.how == "crashed"]
    if not lost:
        outcome = "nothing"
    elif lost == interrupted and len(lost) == 1:
        outcome = "only the interrupted task"
    else:
        outcome = plural(len(lost), "task")
    prediction.reveal(
        outcome,
        "Ben had already acknowledged the interrupted task, so RabbitMQ had deleted it. The tasks he hadn't"
        " started were requeued as usual. RabbitMQ takes an acknowledgement at face value, so don't send one"
        " until the work is really done: the email has gone out, the file has been written, or the transaction"
        " has been committed.",
        restated=None,
    )
    claims: Claims = {
        "one task was interrupted": (len(interrupted), 1),
        "only that task was lost": (lost, interrupted),
        "the queue is empty": (lab.depth("tasks")[0], 0),
    }
    lesson.claims(lab, claims)


def reveal_twice(
    lab: Lab, prediction: Prediction, as_list: list[int], as_dict: dict[bytes, int], run: Run
) -> None:
    """Show the outcome for “Make the work idempotent”."""
    totals = f"list {sum(as_list)}, dictionary {sum(as_dict.values())}"
    prediction.reveal(
        totals,
        "RabbitMQ never received the ack for payment 1, so it redelivered that payment, and book() ran twice for"
        " it. The second call added a duplicate entry to the list, but in the dictionary it just overwrote the"
        " existing entry with the same value. To make work idempotent, store each result under a key that"
        " identifies the task, instead of appending to a list or adding to a total.",
        restated="What were the totals?",
    )
    claims: Claims = {
        "there were seven deliveries for six payments": (len(run.ledger.deliveries()), 7),
        "one of them was marked as redelivered": (len(lesson_03.redelivered(run)), 1),
        "the list has seven entries": (len(as_list), 7),
        "the dictionary has six entries": (len(as_dict), 6),
        "all six messages were acknowledged": (run.counts.done, 6),
    }
    lesson.claims(lab, claims)


def check_ids(lab: Lab, properties: pika.BasicProperties) -> None:
    """Check the results for “Detect duplicates with a message ID”."""
    lesson.claims(
        lab, {"the worker received the message ID 'receipt-4711'": (properties.message_id, "receipt-4711")}
    )


def reveal_forgotten(lab: Lab, prediction: Prediction, run: Run) -> None:
    """Show the outcome for “A forgotten acknowledgement”."""
    prediction.reveal(
        run.counts.waiting,
        "Ben held on to all the messages until the lab stopped him after the run, and only then did RabbitMQ requeue"
        " them. As far as RabbitMQ knows, none of the work was done, so the next worker will repeat all of it.",
        restated=None,
    )
    claims: Claims = {
        "Ben processed all twenty tasks": (len(run.ledger.finished_by("Ben")), 20),
        "he acknowledged none of them": (run.ledger.acknowledged_by("Ben"), []),
        "all twenty are back in the queue": (lab.depth("tasks")[0], 20),
    }
    lesson.claims(lab, claims)


def reveal_beats(lab: Lab, prediction: Prediction, workers: list[Program], run: Run) -> None:
    """Show the outcome for “Long tasks and heartbeats”."""
    sent = {worker.name: len(run.ledger.finished_by(worker.name)) for worker in workers}
    how_often = {0: "never", 1: "once"}
    prediction.reveal(
        ", ".join(f"{name} {how_often.get(times, 'repeatedly')}" for name, times in sent.items()),
        "BlockingConnection can't send heartbeats while work() is running, so RabbitMQ closes the connection"
        " after about 3 seconds and requeues the message. older.py finishes the task, fails to acknowledge it,"
        " reconnects, and receives the same task again. This cycle repeats forever. In contrast, worker.py uses"
        " pika.Connection, which sends heartbeats from a background thread.",
        restated=None,
    )
    claims: Claims = {
        "worker.py sent its email once": Timed((sent["worker.py"], 1)),
        "worker.py acknowledged its task": Timed((len(run.ledger.acknowledged_by("worker.py")), 1)),
        "older.py sent its email more than once": Timed(sent["older.py"] > 1),
        "older.py never acknowledged its task": Timed((run.ledger.acknowledged_by("older.py"), [])),
    }
    lesson.claims(lab, claims)


def reveal_silent(lab: Lab, prediction: Prediction, run: Run, heartbeat: int, silenced: int) -> None:
    """Show the outcome for “When the network goes silent”."""
    first, *later = run.ledger.deliveries()
    redeliveries = [delivery for delivery in later if delivery.redelivered]
    waited = 0.0
    outcome = "never"
    measured = "Nothing was redelivered."
    if redeliveries:
        waited = redeliveries[0].delivered - first.delivered
        measured = f"Redelivery came {waited:.1f} seconds after the first delivery."
        outcome = "after the heartbeat timeout" if waited >= heartbeat else f"after {waited:.1f} seconds"
    prediction.reveal(
        outcome,
        "The heartbeat timeout here is 1 second. With the default of 60 seconds, expect redelivery to"
        " take two to three minutes. During that time, RabbitMQ shows a healthy worker with one"
        " unacknowledged message, and the worker thinks it's still connected. Eventually, RabbitMQ logs"
        " “missed heartbeats from client”, closes the connection, and requeues the message. A shorter"
        " timeout detects the failure sooner, but values below 5 seconds cause false alarms.",
        measured=measured,
        restated=None,
    )
    claims: Claims = {
        "one connection was silenced": (silenced, 1),
        "the task was redelivered, but not immediately": Timed(waited > 0.5),
        "it was eventually processed": (run.counts.done, 1),
    }
    lesson.claims(lab, claims)


def check_manual(lab: Lab, refusal: str) -> None:
    """Check the results for “There is no manual_ack argument”."""
    lesson.claims(lab, {"pika refused the manual_ack argument": "manual_ack" in refusal})
