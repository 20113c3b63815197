"""Spoilers for lesson 00: its outcomes, explanations and self-checks, which the notebook's folded cells call."""

from labkit import lesson
from labkit.base.words import listed, plural
from labkit.exercises import lesson_00
from labkit.lab import Lab
from labkit.lesson import Prediction
from labkit.lesson.claims import Claims, Timed
from labkit.results.one_run.run import Run


def reveal_late(lab: Lab, prediction: Prediction, run: Run) -> None:
    """Show the outcome for “What if the worker starts late?”"""
    published = run.ledger.task_ids()
    delivered = [task for name in run.workers for task in run.ledger.delivered_to(name)]
    if not delivered:
        outcome = "none: she's too late"
    elif set(delivered) == set(published):
        outcome = "all of them"
    elif delivered == published[-1:]:
        outcome = "only the last one"
    else:
        outcome = "some of them"
    prediction.reveal(
        outcome,
        "The queue holds on to each message until a worker has acknowledged it, so the producer"
        " and the worker don't have to run at the same time. If your worker is down for a few"
        " minutes, customers can keep ordering.",
        restated=None,
    )
    claims: Claims = {
        "Ada received every email, in order": (delivered, published),
        "she acknowledged all of them": (run.counts.done, len(published)),
    }
    lesson.claims(lab, claims)


def ask_ui_question(lab: Lab, teapots: int) -> None:
    """Ask the question that only the management UI can answer."""
    lesson.look(
        lab,
        "How many teapots were ordered?",
        at="queues",
        queue="orders",
        answer=lambda: [teapots, f"{teapots} teapots for table 4"],
        why="RabbitMQ carries the message body from one program to another without ever interpreting it.",
    )


def reveal_copies(lab: Lab, prediction: Prediction, queues: list[str]) -> None:
    """Show the outcome for “Exchanges and bindings”."""
    waiting = lesson_00.queue_lengths(lab, queues)
    reached = sum(length > 0 for length in waiting.values())
    prediction.reveal(
        {0: "in neither queue", 1: "in one of the queues"}.get(reached, "in both queues"),
        "A fanout exchange ignores the routing key and gives every bound queue its own copy."
        " Each copy is acknowledged separately.",
        measured=_queue_contents(waiting),
        restated=None,
    )
    lesson.claims(lab, {"each queue holds one copy": (waiting, {"email": 1, "statistics": 1})})


def reveal_topic(lab: Lab, prediction: Prediction, patterns: dict[str, str]) -> None:
    """Show the outcome for “Topic exchanges: routing by pattern”."""
    waiting = lesson_00.queue_lengths(lab, patterns)
    prediction.reveal(
        waiting.get("email", 0),
        "The pattern 'order.*' matches 'order.paid' and 'order.sent', but not 'login'. To add a service, you just"
        " bind a new queue, without changing any producers.\nA third type of exchange, the direct exchange,"
        " doesn't use patterns: the routing key has to match the binding key exactly.",
        measured=_queue_contents(waiting),
        restated=None,
    )
    expected = {"shipping": 1, "email": 2, "audit": 3}
    lesson.claims(lab, {"each queue received the messages that match its pattern": (waiting, expected)})


def _queue_contents(waiting: dict[str, int]) -> str:
    contents = [f"{plural(length, 'message')} in {queue!r}" for queue, length in waiting.items()]
    return f"RabbitMQ is holding {listed(contents) or 'no messages'}."


def reveal_spike(lab: Lab, prediction: Prediction, run: Run) -> None:
    """Show the outcome for “How a queue absorbs bursts”."""
    peak = max((sample.ready for sample in run.loads.samples), default=0)
    if peak == 0:
        outcome = "it stays empty"
    elif peak <= 15:
        outcome = "up to 15 tasks"
    else:
        outcome = "more than 15 tasks"
    prediction.reveal(
        outcome,
        "Ada needs 1.5 seconds per burst, so she can clear each burst before the next one arrives. No task is"
        " ever turned away.\nWithout a queue, you need enough workers for your busiest moment. With a queue, you"
        " only need enough workers for the average load, as long as tasks can wait a little.",
        measured=f"The longest backlog that the lab measured was {plural(peak, 'task')}.",
        restated=None,
    )
    claims: Claims = {
        "the queue never held two full bursts": Timed(peak < 30),
        "every task was done": (run.counts.done, 45),
    }
    lesson.claims(lab, claims)


def reveal_by_hand(lab: Lab, prediction: Prediction, body: bytes | None, text: str) -> None:
    """Show the outcome for “Fetch a single message with basic_get”."""
    prediction.reveal(
        type(body).__name__,
        "RabbitMQ only carries bytes, so pika encodes a string as UTF-8 when you publish it. Call body.decode()"
        " to turn the bytes back into a string.",
        restated="What type was the body when it came back?",
    )
    lesson.claims(lab, {"the body is the string, encoded as UTF-8": (body, text.encode())})


def reveal_typo(lab: Lab, prediction: Prediction, still_open: bool, waiting: dict[str, int]) -> None:
    """Show the outcome for “A typo in the queue name”."""
    if not still_open:
        outcome = "the producer gets an error"
    elif waiting["hello"]:
        outcome = "it reaches the queue hello"
    elif waiting["helo"]:
        outcome = "RabbitMQ keeps it until the queue exists"
    else:
        outcome = "it is silently dropped"
    prediction.reveal(
        outcome,
        "When no queue matches, RabbitMQ discards the message without telling anyone. Lesson 07 shows how a"
        " producer can detect this.",
        restated="What happens to the message?",
    )
    claims: Claims = {
        "the channel stayed open": still_open,
        "the message isn't in any queue": (sum(waiting.values()), 0),
    }
    lesson.claims(lab, claims)


def check_address(lab: Lab, same: dict[str, bool]) -> None:
    """Check the results for “Connection URLs and connection names”."""
    lesson.claims(lab, {"both forms describe the same connection": all(same.values())})
