"""Spoilers for lesson 07: its outcomes, explanations and self-checks, which the notebook's folded cells call."""

from __future__ import annotations

import sqlite3
from statistics import median

from IPython.display import Markdown

from labkit import lesson
from labkit.exercises import lesson_07
from labkit.lab import Lab
from labkit.lab.lab_tap import LabTap
from labkit.lesson import Prediction
from labkit.lesson.claims import Claims


def reveal_typo(lab: Lab, prediction: Prediction, heard: dict[bool, list[str]]) -> None:
    """Show the outcome for “A typo in the queue name”."""
    prediction.reveal(
        lesson_07.describe_answers(heard[False]),
        "The order was confirmed, and yet it's lost. A confirm only says that RabbitMQ has finished handling"
        " the message, and a message that matches no queue is simply discarded. With mandatory=True, RabbitMQ"
        " returns the message before confirming it. So use both.",
    )
    lesson.claims(
        lab,
        {
            "a message that matches no queue is confirmed": (heard[False], ["Basic.Ack"]),
            "with mandatory, it's returned first": (heard.get(True), ["Basic.Return", "Basic.Ack"]),
            "the queue is empty": (lab.depth("orders")[0], 0),
        },
    )


def reveal_doubt(lab: Lab, prediction: Prediction, told: dict[int, str], tap: LabTap) -> None:
    """Show the outcome for “The network fails: an order in doubt”."""
    stored = [body for _, body in lesson_07.peek(lab, "doubt")]
    outcome = "yes" if len(set(told.values())) > 1 else "no"
    prediction.reveal(
        outcome,
        "Order 2 is in the queue and order 1 is lost, but the shop got no answer in either case. An"
        " unanswered message is in doubt, so publish it again with the same message_id. It may then exist"
        " twice, but it's never lost.",
    )
    struck = [(fault.fault, fault.connections) for fault in tap.struck]
    claims: Claims = {
        "only order 2 is in the queue": (stored, [b"order 2"]),
        "both faults hit the shop's connection": (
            struck[-3:],
            [("silence", 1), ("cut", 1), ("swallow_confirm", 1)],
        ),
        "neither order got an answer": (list(told.values()), ["connection lost, no answer"] * 2),
    }
    lesson.claims(lab, claims)


def ask_ui_question(lab: Lab, loser: str) -> None:
    """Ask the question that only the management UI can answer."""
    lesson.look(
        lab,
        "On which channel are messages lost? See “unroutable (drop)”, and type its name.",
        at="channels",
        answer=lambda: lesson_07.channel_of(lab, loser),
        why=f"It is the channel of {loser}. RabbitMQ confirmed its messages and deleted them. Set an alert on this.",
    )


def check_outbox(lab: Lab, struck: int) -> None:
    """Check the results for “An outbox”."""
    ids = [properties.message_id for properties, _ in lesson_07.peek(lab, "emails")]
    print(f"{len(ids)} messages for {len(set(ids))} orders")
    claims: Claims = {
        "the fault struck the relay": (struck, 1),
        "each order has a message": (len(set(ids)), 21),
        "the one in doubt was published again": (len(ids), 22),
    }
    lesson.claims(lab, claims)


def reveal_eight(
    lab: Lab, prediction: Prediction, heard: dict[tuple[str, str], str], switches: list[str]
) -> None:
    """Show the outcome for “With and without confirms and mandatory”."""
    eight_heard = {case: lesson_07.ANSWERS.get(answer, "nothing") for case, answer in heard.items()}
    prediction.reveal(eight_heard, "Only the four orders without a typo are in the queue.")
    claims: Claims = {
        "four are in the queue": (lab.depth("orders")[0], 4),
        "mandatory returns it, with confirms or without": (
            [eight_heard[row, "typo"] for row in switches if "mandatory" in row],
            ["a return"] * 2,
        ),
        "without either there is no answer": (eight_heard["neither", "typo"], "nothing"),
    }
    lesson.claims(lab, claims)


def check_full(lab: Lab, heard: list[str]) -> None:
    """Check the results for “A full queue”."""
    left = [body for _, body in lesson_07.peek(lab, "small")]
    print("Orders in the queue:", b", ".join(left).decode() or "none")
    claims: Claims = {
        "RabbitMQ refused some": "Basic.Nack" in heard,
        "the first three are in the queue": (left, [b"0", b"1", b"2"]),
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
    """Show the outcome for “Publish many before you wait”."""
    times = median(rates[f"{max(windows)} in flight"]) / median(rates[f"{min(windows)} in flight"])
    if 0.67 <= times < 1.5:
        outcome = "about the same"
    elif 1.5 <= times < 75:
        outcome = "several times as fast"
    elif 75 <= times < 150:
        outcome = "100 times as fast"
    else:
        outcome = f"{times:,.2f} times as fast"
    prediction.reveal(outcome, f"It was {times:.1f} times as fast in this run.")
    print(f"The first confirms for {burst} messages, as (tag, multiple): {frames[:6]}")
    claims: Claims = {
        "every message was confirmed": (in_doubt, set()),
        "a frame confirms more than one message": len(frames) < burst,
        "some frames have multiple=True": any(multiple for _, multiple in frames),
    }
    lesson.claims(lab, claims)
    return Markdown(
        "One answer with **[`multiple=True`](https://www.rabbitmq.com/docs/confirms#publisher-confirms)**"
        " confirms all messages up to its number, and RabbitMQ writes many messages to disk at once. The"
        " numbers count the publishes of a channel, from 1. The answers may come in another order. When the"
        " connection breaks, all messages of the window are in doubt, so keep them until they are"
        " confirmed.\n"
        "\n"
        "**Transactions** (`tx_select`, `tx_commit`) promise the same for one queue. With a commit for each"
        " message they are no faster than one by one."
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
        which = f"and the queue holds {', '.join(kept) or 'nothing'}"
    outcome = f"{confirms}, {which}"
    prediction.reveal(outcome, "Every order was confirmed, but the first seven are gone.")
    claims: Claims = {
        "all ten were confirmed": (confirms, 10),
        "the last three are left": (kept, ["order 8", "order 9", "order 10"]),
    }
    lesson.claims(lab, claims)
    return Markdown(
        "The default is *drop-head*: the [oldest messages are"
        " deleted](https://www.rabbitmq.com/docs/maxlength#overflow-behaviour) *after* they were confirmed."
        " For tasks take **reject-publish**, or a dead-letter exchange that gets the deleted ones. (On"
        " quorum queues the limit is approximate.)"
    )


def reveal_crash(lab: Lab, prediction: Prediction, message_ids: list[str], stock: sqlite3.Connection) -> None:
    """Show the outcome for “The outbox, and a crash at the worst moment”."""
    prediction.reveal(
        str(len(message_ids)),
        "Order 4 is there twice, with the same id. If it were marked before the publish, it could be lost.",
    )
    claims: Claims = {
        "eleven messages": (len(message_ids), 11),
        "ten ids, ten effects": stock.execute("select count(*) from done").fetchone() == (10,),
        "it is order 4 that is there twice": (message_ids.count("order-4"), 2),
    }
    lesson.claims(lab, claims)
