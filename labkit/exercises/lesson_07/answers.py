"""Spoilers for lesson 07: its outcomes, explanations and self-checks, which the notebook's folded cells call."""

from statistics import median

from IPython.display import Markdown

from labkit import lesson
from labkit.base.words import plural, some
from labkit.errors import QueueMissingError
from labkit.exercises import lesson_07
from labkit.experiments.lab_tap import LabTap
from labkit.lab import Lab
from labkit.lesson import Prediction
from labkit.lesson.claims import Claims, Timed

FRAMES_SHOWN = 4


def _ready_count(lab: Lab, queue: str) -> int | None:
    """Return how many messages the queue holds, or None if the learner's version doesn't have this queue."""
    try:
        return lab.depth(queue)[0]
    except QueueMissingError:
        return None


def reveal_typo(lab: Lab, prediction: Prediction, replies: dict[bool, list[str]]) -> None:
    """Show the outcome for “Unroutable messages and the mandatory flag”."""
    sentences = [
        f"For its last order with mandatory={mandatory}, the shop got {lesson_07.describe_answers(answers)}."
        for mandatory, answers in replies.items()
    ]
    prediction.reveal(
        lesson_07.describe_answers(replies.get(False, [])),
        "The first order was confirmed, and yet it's gone. A confirm only says that RabbitMQ has finished handling"
        " the message, and a message that matches no queue is simply discarded. With mandatory=True, RabbitMQ"
        " returned the second order before confirming it. That's why you need both confirms and the mandatory flag.",
        restated=None,
        explanation=" ".join(sentences),
    )
    lesson.claims(
        lab,
        {
            "a message that matches no queue is confirmed": (replies.get(False), ["Basic.Ack"]),
            "with mandatory, the message is returned first": (
                replies.get(True),
                ["Basic.Return", "Basic.Ack"],
            ),
            "the queue is empty": (_ready_count(lab, "orders"), 0),
        },
    )


def reveal_no_answer(lab: Lab, prediction: Prediction, results: dict[int, str], tap: LabTap) -> None:
    """Show the outcome for “When the network fails before the confirm”."""
    sentences = []
    for number, answer in results.items():
        sentences.append(f"For order {number}, the shop got {lesson_07.ANSWERS.get(answer, 'no answer')}.")
    prediction.reveal(
        "yes" if len(set(results.values())) > 1 else "no",
        "Order 1 is lost and order 2 is in the queue, but the shop got no answer in either case. An unanswered"
        " message is in doubt, so publish it again with the same message_id until it's confirmed. It may then be"
        " stored twice, which is better than losing it.",
        restated=None,
        explanation=" ".join(sentences),
    )
    stored = lesson_07.peek(lab, "orders") if _ready_count(lab, "orders") else []
    claims: Claims = {
        "only order 2 is in the queue": ([properties.message_id for properties, _ in stored], ["2"]),
        "both faults hit the shop's connection": (
            [(fault.fault, fault.connections) for fault in tap.struck],
            [("silence", 1), ("cut", 1), ("swallow_confirm", 1)],
        ),
        "neither order got an answer": (list(results.values()), ["connection lost, no answer"] * 2),
    }
    lesson.claims(lab, claims)


def ask_ui_question(lab: Lab, loser: str) -> None:
    """Ask the question that only the management UI can answer."""
    lesson.look(
        lab,
        "Which channel is losing messages? Check the “unroutable (drop)” column, and enter the channel's name.",
        at="channels",
        answer=lambda: lesson_07.channel_of(lab, loser),
        why=f"That channel belongs to {loser}. RabbitMQ confirms its messages and then discards them, so it's worth"
        " setting an alert on this metric.",
    )


def check_outbox(lab: Lab, affected: int, orders: int = 20) -> None:
    """Check the results for “The transactional outbox pattern”."""
    ids = [properties.message_id for properties, _ in lesson_07.peek(lab, "emails")]
    print(f"The queue holds {plural(len(ids), 'message')} for {plural(len(set(ids)), 'order')}.")
    claims: Claims = {
        "the relay lost a confirm": (affected, 1),
        "the queue held a message for every order": (len(set(ids)), orders + 1),
        "one email was published twice": (len(ids) - len(set(ids)), 1),
    }
    lesson.claims(lab, claims)


def check_full(lab: Lab, replies: list[str]) -> None:
    """Check the results for “A full queue with reject-publish”."""
    print(
        f"RabbitMQ confirmed {plural(replies.count('Basic.Ack'), 'order')} and refused {replies.count('Basic.Nack')}."
    )
    claims: Claims = {
        "RabbitMQ refused every order after the third": (replies, ["Basic.Ack"] * 3 + ["Basic.Nack"] * 7),
        "the queue holds three orders": (_ready_count(lab, "small"), 3),
    }
    lesson.claims(lab, claims)


def reveal_speedup(prediction: Prediction, rates: dict[str, list[float]], windows: list[int]) -> None:
    """Show how much faster the largest window was than the smallest."""
    times = median(rates[f"{max(windows)} in flight"]) / median(rates[f"{min(windows)} in flight"])
    if 0.67 <= times < 1.5:
        outcome = "about the same"
    elif 1.5 <= times < 75:
        outcome = "several times as fast"
    elif 75 <= times < 150:
        outcome = "100 times as fast"
    else:
        outcome = f"{times:,.2f} times as fast"
    prediction.reveal(
        outcome,
        measured=f"Publishing with {plural(max(windows), 'order')} in flight was {times:.1f} times as fast as with"
        f" {min(windows)}.",
        restated=None,
    )


def reveal_windows(
    lab: Lab,
    prediction: Prediction,
    rates: dict[str, list[float]],
    windows: list[int],
    queue: str,
    frames: list[tuple[str, int, bool]],
    confirmed: set[int],
    refused: set[int],
) -> Markdown:
    """Show the outcome for “Asynchronous confirms: keep many messages in flight”."""
    reveal_speedup(prediction, rates, windows)
    stored = _ready_count(lab, queue)
    print(
        f"The queue holds {plural(stored or 0, 'order')}. The shop recorded {plural(len(frames), 'answer')}."
    )
    for frame in frames[:FRAMES_SHOWN]:
        print(" ", frame)
    claims: Claims = {
        "the queue holds as many orders as were confirmed": (stored, len(confirmed)),
        "the orders that didn't fit were refused": (len(refused), 50),
        "some answers have multiple=True": Timed(any(frame[-1] for frame in frames)),
    }
    lesson.claims(lab, claims)
    return Markdown(
        "RabbitMQ writes messages to disk in batches, so a single ack with"
        " **[`multiple=True`](https://www.rabbitmq.com/docs/confirms#publisher-confirms)** often confirms many of"
        " them. Answers can arrive out of order: a nack doesn't wait for the disk, so it can overtake the confirms"
        " for earlier messages. If the connection breaks, every unanswered message is in doubt, so hold on to each"
        " one until it's confirmed."
    )


def reveal_drop(
    lab: Lab, prediction: Prediction, dropping: str, orders: list[str], confirms: int
) -> Markdown:
    """Show the outcome for “A full queue without x-overflow”."""
    kept = [body.decode() for _, body in lesson_07.peek(lab, dropping)]
    if len(kept) == 3 and kept == orders[:3]:
        which = "the first three"
    elif len(kept) == 3 and kept == orders[-3:]:
        which = "the last three"
    else:
        which = plural(len(kept), "order")
    outcome = f"{confirms}, {which}"
    prediction.reveal(
        outcome,
        "Every order was confirmed, but the first seven are gone.",
        restated=None,
        explanation=f"RabbitMQ confirmed {confirms} of {plural(len(orders), 'order')}, and the queue holds"
        f" {some(kept) or 'nothing'}.",
    )
    claims: Claims = {
        "all ten orders were confirmed": (confirms, 10),
        "only the last three are left": (kept, ["order 8", "order 9", "order 10"]),
    }
    lesson.claims(lab, claims)
    return Markdown(
        "The default overflow behavior is *drop-head*, which [discards the oldest"
        " messages](https://www.rabbitmq.com/docs/maxlength#overflow-behaviour) even though they have already"
        " been confirmed. For a task queue, use **reject-publish**, or add a dead-letter exchange to catch the"
        " dropped messages. (With reject-publish, a quorum queue can overshoot its limit.)"
    )
