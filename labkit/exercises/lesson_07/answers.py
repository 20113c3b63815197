"""Spoilers for lesson 07: its outcomes, explanations and self-checks, which the notebook's folded cells call."""

from __future__ import annotations

import sqlite3
from statistics import median

from IPython.display import Markdown

from labkit import lesson
from labkit.base.words import plural, some
from labkit.exercises import lesson_07
from labkit.lab import Lab
from labkit.lab.lab_tap import LabTap
from labkit.lesson import Prediction
from labkit.lesson.claims import Claims, Timed


def reveal_typo(lab: Lab, prediction: Prediction, replies: dict[bool, list[str]]) -> None:
    """Show the outcome for “Unroutable messages and the mandatory flag”."""
    prediction.reveal(
        lesson_07.describe_answers(replies[False]),
        "The order was confirmed, and yet it's lost. A confirm only says that RabbitMQ has finished handling"
        " the message, and a message that matches no queue is simply discarded. With mandatory=True, RabbitMQ"
        " returns the message before confirming it. That's why you need both confirms and the mandatory flag.",
        restated="What did the shop get back with mandatory=False?",
    )
    lesson.claims(
        lab,
        {
            "a message that matches no queue is confirmed": (replies[False], ["Basic.Ack"]),
            "with mandatory, the message is returned first": (
                replies.get(True),
                ["Basic.Return", "Basic.Ack"],
            ),
            "the queue is empty": (lab.depth("orders")[0], 0),
        },
    )


def reveal_doubt(lab: Lab, prediction: Prediction, results: dict[int, str], tap: LabTap) -> None:
    """Show the outcome for “When the network fails before the confirm”."""
    stored = [body for _, body in lesson_07.peek(lab, "doubt")]
    outcome = "yes" if len(set(results.values())) > 1 else "no"
    prediction.reveal(
        outcome,
        "Order 2 is in the queue and order 1 is lost, but the shop got no answer in either case. An"
        " unanswered message is in doubt, so publish it again with the same message_id. It may then be stored"
        " twice, but it's never lost.",
        restated="Did the shop get different answers for its orders?",
    )
    struck = [(fault.fault, fault.connections) for fault in tap.struck]
    claims: Claims = {
        "only order 2 is in the queue": (stored, [b"order 2"]),
        "both faults hit the shop's connection": (
            struck[-3:],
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


def check_outbox(lab: Lab, affected: int) -> None:
    """Check the results for “The transactional outbox pattern”."""
    ids = [properties.message_id for properties, _ in lesson_07.peek(lab, "emails")]
    print(f"The queue holds {plural(len(ids), 'message')} for {plural(len(set(ids)), 'order')}.")
    claims: Claims = {
        "the relay lost a confirm": (affected, 1),
        "the queue held messages for 21 orders": (len(set(ids)), 21),
        "one email was published twice": (len(ids) - len(set(ids)), 1),
    }
    lesson.claims(lab, claims)


def reveal_eight(
    lab: Lab, prediction: Prediction, replies: dict[tuple[str, str], str], switches: list[str]
) -> None:
    """Show the outcome for “With and without confirms and mandatory”."""
    described = {case: lesson_07.ANSWERS.get(answer, "nothing") for case, answer in replies.items()}
    prediction.reveal(
        described,
        "Only the four orders with the correct queue name were stored. The others were unroutable, and only the"
        " mandatory flag reveals that.",
        restated="What was RabbitMQ's first answer?",
    )
    claims: Claims = {
        "four orders are in the queue": (lab.depth("orders")[0], 4),
        "with mandatory, an unroutable order is returned whether or not confirms are on": (
            [described[row, "typo"] for row in switches if "mandatory" in row],
            ["a return"] * 2,
        ),
        "with neither setting, RabbitMQ doesn't answer": (described["neither", "typo"], "nothing"),
    }
    lesson.claims(lab, claims)


def check_full(lab: Lab, replies: list[str]) -> None:
    """Check the results for “A full queue with reject-publish”."""
    left = [body for _, body in lesson_07.peek(lab, "small")]
    print("Orders in the queue:", b", ".join(left).decode() or "none")
    claims: Claims = {
        "RabbitMQ refused some of the orders": "Basic.Nack" in replies,
        "only the first three orders are in the queue": (left, [b"0", b"1", b"2"]),
    }
    lesson.claims(lab, claims)


def reveal_frames(
    lab: Lab,
    prediction: Prediction,
    rates: dict[str, list[float]],
    windows: list[int],
    burst: int,
    frames: list[tuple[int, bool]],
    in_doubt: set[int],
) -> Markdown:
    """Show the outcome for “Asynchronous confirms: keep many messages in flight”."""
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
    print(f"The first few confirms for the {burst} orders, as (tag, multiple): {frames[:6]}")
    claims: Claims = {
        "every message was confirmed": (in_doubt, set()),
        "a single frame can confirm several messages": Timed(len(frames) < burst),
        "some frames have multiple=True": Timed(any(multiple for _, multiple in frames)),
    }
    lesson.claims(lab, claims)
    return Markdown(
        "Each message that you publish on a channel gets a delivery tag, counting up from 1. RabbitMQ writes"
        " messages to disk in batches, and a single ack with"
        " **[`multiple=True`](https://www.rabbitmq.com/docs/confirms#publisher-confirms)** confirms every"
        " message up to and including its tag. Confirms can arrive out of order. If the connection breaks,"
        " every message in the window is in doubt, so hold on to each one until it's confirmed.\n"
        "\n"
        "**Transactions** (`tx_select`, `tx_commit`) give you the same guarantee for a single queue. If you"
        " commit after every message, though, transactions are no faster than waiting for each confirm."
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
        " dropped messages. (On quorum queues, the length limit is approximate.)"
    )


def reveal_crash(lab: Lab, prediction: Prediction, message_ids: list[str], stock: sqlite3.Connection) -> None:
    """Show the outcome for “When the outbox relay crashes”."""
    prediction.reveal(
        str(len(message_ids)),
        "Order 4 is in the queue twice, with the same ID. Marking the order as sent before publishing it would"
        " avoid the duplicate, but then a crash could lose the order.",
        restated=None,
        explanation=f"The queue held {plural(len(message_ids), 'message')} for"
        f" {plural(len(set(message_ids)), 'order')}.",
    )
    claims: Claims = {
        "the queue held eleven messages": (len(message_ids), 11),
        "each of the ten orders was processed once": stock.execute("select count(*) from done").fetchone()
        == (10,),
        "order 4 is the duplicate": (message_ids.count("order-4"), 2),
    }
    lesson.claims(lab, claims)
