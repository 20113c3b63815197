"""Spoilers for lesson 02: its outcomes, explanations and self-checks, which the notebook's folded cells call."""

import inspect
from collections.abc import Callable

from pika.adapters.thread_safe_connection import Channel

from labkit import lesson
from labkit.base.words import plural
from labkit.clients.worker import Worker
from labkit.exercises import lesson_02
from labkit.lab import Lab
from labkit.lesson import Prediction
from labkit.lesson.claims import Claims, Timed
from labkit.programs.program import Program
from labkit.results.one_run.run import Run


def reveal_kill(lab: Lab, prediction: Prediction, run: Run, ben: Program) -> None:
    """Show the outcome for “Kill a worker in the middle of a task”."""
    counts = run.counts
    outcome = str(counts.waiting or "none")
    prediction.reveal(
        outcome,
        "With auto_ack=True, RabbitMQ delivered and deleted all ten messages the moment Ben subscribed."
        " The only copies were in his memory, so every task he hadn't finished was lost.",
        restated=None,
    )
    claims: Claims = {
        "Ben was killed": (ben.state, "killed"),
        "all ten tasks had been delivered to him": (len(run.ledger.delivered_to("Ben")), 10),
        "every task he hadn't finished was lost": Timed(0 < counts.lost == 10 - counts.done),
        "the queue is empty": (lab.depth("tasks")[0], 0),
    }
    lesson.claims(lab, claims)


def ask_ui_question(lab: Lab, queue: str, auto_ack_tags: Callable[[], list[str]]) -> None:
    """Ask the question that only the management UI can answer."""
    lesson.look(
        lab,
        "Which worker uses auto_ack=True? Type its consumer tag.",
        at="queues",
        queue=queue,
        answer=auto_ack_tags,
        why="Now look at Unacked, near the top of the page. That number includes only the other worker's 50 tasks,"
        " because RabbitMQ has already deleted the rest.",
        hint="Expand Consumers, and find the row with ○ under Ack required.",
    )


def reveal_deploy(lab: Lab, prediction: Prediction, run: Run, ben: Program) -> None:
    """Show the outcome for “Does a deployment lose messages too?”"""
    prediction.reveal(
        lesson_02.lost_tasks(run),
        "Unless a program handles SIGTERM, it exits immediately, and the tasks in its memory are lost. Nothing"
        " crashed, yet this worker loses its backlog on every deployment and every Ctrl-C.",
        restated=None,
    )
    claims: Claims = {
        "Ben exited when he was asked to": (ben.state, "ended"),
        "all ten tasks had been delivered to him": (len(run.ledger.delivered_to("Ben")), 10),
        "every task he hadn't finished was lost": Timed(0 < run.counts.lost == 10 - run.counts.done),
        "the queue is empty": (lab.depth("tasks")[0], 0),
    }
    lesson.claims(lab, claims)


def reveal_error(lab: Lab, prediction: Prediction, still_open: dict[str, bool], channel: Channel) -> None:
    """Show the outcome for “Error 406: unknown delivery tag”."""
    outcome = "nothing"
    if not still_open["channel"]:
        outcome = "the channel" if still_open["connection"] else "the whole connection"
        lab.wait(lab.ledger.closures, "the lab to record RabbitMQ's reason")
    prediction.reveal(
        outcome,
        "RabbitMQ had already deleted the message, so it didn't recognize the delivery tag and closed the channel"
        " with error 406. The basic_ack call itself doesn't raise an exception, because RabbitMQ never replies to"
        " an acknowledgement. The worker just stops receiving messages, and the reason appears only in pika's"
        " log. Calling logging.basicConfig() turns that log on.",
        restated="What did RabbitMQ close?",
    )
    reasons = [
        (closure.code, "unknown delivery tag 1" in closure.reason) for closure in lab.ledger.closures()
    ]
    default = inspect.signature(channel.basic_consume).parameters["auto_ack"].default
    claims: Claims = {
        "the error is 406, unknown delivery tag 1": (reasons[-1:], [(406, True)]),
        "that message is gone, and the other two are still in the queue": (lab.depth("tasks"), (2, 0)),
        "pika's default is auto_ack=False": default is False,
    }
    lesson.claims(lab, claims)


def reveal_two(lab: Lab, prediction: Prediction, run: Run, queue: str) -> None:
    """Show the outcome for “Can a second worker take over?”"""
    lost = run.ledger.lost()
    prediction.reveal(
        len(lost),
        "RabbitMQ had delivered every other task to Ben, and he had finished two of them. Ada was idle by"
        " the end and could have processed the rest, but RabbitMQ had already deleted those messages.",
        restated=None,
    )
    claims: Claims = {
        "Ben finished two tasks": (len(run.ledger.finished_by("Ben")), 2),
        "every task was lost except Ada's and the ones Ben finished": (
            len(lost),
            20 - len(run.ledger.delivered_to("Ada")) - 2,
        ),
        "none of Ada's tasks were lost": not set(lost) & set(run.ledger.delivered_to("Ada")),
        "the queue is empty": (lab.depth(queue)[0], 0),
    }
    lesson.claims(lab, claims)


def reveal_reads(lab: Lab, prediction: Prediction, ada: Worker, count: int, queue: str) -> None:
    """Show the outcome for “How much does RabbitMQ deliver to a slow worker?”"""
    if ada.ack == "automatic":  # a slow machine may still be transferring them
        lab.wait(lambda: len(lab.ledger.delivered_to(ada.name)) >= count, "the deliveries to finish")
    ready = lab.depth(queue)[0]
    delivered = len(lab.ledger.delivered_to(ada.name))
    prediction.reveal(
        str(ready or "none"),
        "All the tasks are in the memory of Ada's process. Ten times as many tasks would use 1 GB, and a large"
        " enough backlog would exhaust the worker's memory. This happens with any client that keeps reading from"
        " the network while a task is running, including aio-pika and the Go client. pika.Connection stops reading"
        " once it holds 1,000 messages, which would be 200 MB here, but then it can't send heartbeats either."
        " pika's older BlockingConnection doesn't read during a task, so it receives only what fits in the"
        " network buffers.\nThe usual protection is a prefetch limit (lesson 05). But prefetch counts"
        " unacknowledged messages, and with auto_ack=True there aren't any, so the limit has no effect.",
        restated=None,
        explanation=f"RabbitMQ has delivered {plural(delivered, 'task')} to {ada.name}, and the queue has"
        f" {plural(ready, 'task')} left to deliver.",
    )
    claims: Claims = {
        "Ada holds all 100 MB in memory": ada.buffered >= 499,
        "no messages are ready": (ready, 0),
    }
    lesson.claims(lab, claims)
