"""Spoilers for lesson 10: its outcomes, explanations and self-checks, which the notebook's folded cells call."""

from __future__ import annotations

import io
import json
from collections.abc import Callable

import pika
from IPython.display import Markdown

from labkit import lesson
from labkit.exercises import lesson_10
from labkit.exercises.tls_parties import Stranger
from labkit.lab import Lab
from labkit.ledger.connections import Closure
from labkit.lesson import Prediction
from labkit.lesson.claims import Claims


def reveal_wire(lab: Lab, prediction: Prediction, text: str, password: str) -> None:
    """Show the outcome for “What can a listener read?”"""
    readable = []
    if "4000 1234" in text:
        readable.append("the order")
    if password in text:
        readable.append("the password")
    prediction.reveal(
        " and ".join(readable) or "neither the order nor the password",
        "With that password, the listener can log in as the web server.",
    )
    claims: Claims = {
        "the password is in it": "open-sesame" in text,
        "so is the card's number": "4000 1234" in text,
    }
    lesson.claims(lab, claims)


def check_tls(lab: Lab, text: str) -> None:
    """Check the results for “The same with TLS”."""
    claims: Claims = {
        "no password in it": "open-sesame" not in text,
        "no card": "4000 1234" not in text,
        "the server's name can be read": "rabbit.shop" in text,
    }
    lesson.claims(lab, claims)


def reveal_who(
    lab: Lab,
    prediction: Prediction,
    impostor: Stranger,
    password: str,
    results: dict[str, object],
    secrets: list[str],
) -> None:
    """Show the outcome for “Is it the right server?”"""
    intercepted = b"".join(impostor.read)
    if password.encode() in intercepted:
        outcome = "the stranger gets the password"
    elif results["a stranger's server, careless client"] == "connected":
        outcome = "it connects, without a password"
    else:
        outcome = "an error"
    prediction.reveal(
        outcome,
        "The traffic is encrypted, but the attacker holds the key, and forwards everything to RabbitMQ so"
        " that nobody notices. CERTIFICATE_VERIFY_FAILED is there to protect you. Instead of turning the"
        " check off, tell the client which certificate authority to trust.",
    )
    print("The stranger reads:" if intercepted else "The stranger reads nothing.")
    text = lesson_10.show_bytes(impostor.read, *secrets)
    kinds = [type(result).__name__ for result in results.values()]
    claims: Claims = {
        "the right one is let in": (results.get("our server"), "connected"),
        "three are refused": (kinds[1:4], ["SSLCertVerificationError"] * 3),
        "the careless one connects": (list(results.values())[-1], "connected"),
        "and the stranger reads its password": "open-sesame" in text,
    }
    lesson.claims(lab, claims)


def reveal_rights(lab: Lab, prediction: Prediction, answers: dict[tuple[str, str], Closure | str]) -> None:
    """Show the outcome for “Rights: configure, write, read”."""
    may = {key: "may" if answer == "may" else "may not" for key, answer in answers.items()}
    prediction.reveal(
        may,
        "A user who may read a queue may also empty it. 403 ACCESS_REFUSED closes the channel, and names what"
        " was refused. Patterns match anywhere in a name: write ^orders$, because orders would also allow"
        " reorders-of-the-bank.",
    )
    refused = [answer for answer in answers.values() if isinstance(answer, Closure)]
    claims: Claims = {
        "web may publish, and nothing else": (
            [what for what, name in may if name == "web" and may[what, name] == "may"],
            ["publish an order"],
        ),
        "kitchen may get, and empty": (
            [what for what, name in may if name == "kitchen" and may[what, name] == "may"],
            ["get an order", "empty the queue"],
        ),
        "each refusal is a 403": ({closure.code for closure in refused}, {403}),
    }
    lesson.claims(lab, claims)


def ask_ui_question(lab: Lab, tagged_user: Callable[[], set[str]]) -> None:
    """Ask the question that only the management UI can answer."""
    lesson.look(
        lab,
        "Which of lesson 10's users has a tag? Type the last part of its name.",
        at="admin",
        answer=tagged_user,
        why="Rights are for queues and exchanges. Tags are for these pages.",
    )


def check_external(lab: Lab, shown: dict[str, object]) -> None:
    """Check the results for “A certificate instead of a password”."""
    if lab.broker.certificates:
        kinds = [type(result).__name__ for result in shown.values()]
        claims: Claims = {
            "the robot connects without a password": (shown["the robot's"], "connected"),
            "a user that does not exist is refused": (kinds[1], "ProbableAuthenticationError"),
            "a certificate of another authority is refused": kinds[2] != "str",
        }
        lesson.claims(lab, claims)


def reveal_limits(lab: Lab, prediction: Prediction, results: dict[str, object]) -> Markdown:
    """Show the outcome for “Limits for a virtual host”."""
    *_, bank_result, shop_result = results.values()
    can_connect = []
    if shop_result == "connected":
        can_connect.append("the shop")
    if bank_result == "connected":
        can_connect.append("the bank")
    prediction.reveal(
        " and ".join(can_connect) or "nobody",
        "Each virtual host has its own limits, queues, and permissions.",
    )
    claims: Claims = {
        "the bank is refused with code 530": "(530)" in str(bank_result),
        "the shop is unaffected": (shop_result, "connected"),
    }
    lesson.claims(lab, claims)
    return Markdown(
        "There are [limits](https://www.rabbitmq.com/docs/vhosts#limits) for the connections and queues of"
        " a virtual host, for the connections and channels of a user, and for the length of queues"
        " ([operator policies](https://www.rabbitmq.com/docs/policies#operator-policies)). Memory and disk"
        " are shared: an alarm blocks every producer."
    )


def reveal_living(
    lab: Lab, prediction: Prediction, attempts: dict[str, str], connection: pika.Connection
) -> Markdown:
    """Show the outcome for “A right that is taken away”."""
    prediction.reveal(
        "it is published" if attempts["immediately"] == "published" else "it is refused",
        "RabbitMQ caches the permissions of a busy channel.",
    )
    claims: Claims = {
        "the next message is still published": (attempts["immediately"], "published"),
        "a new channel is refused": attempts["on a new channel"].startswith("refused"),
        "after a pause, so is the old one": attempts.get("after a pause", "").startswith("refused"),
        "when the user is deleted, its connection is closed": connection.is_closed,
    }
    lesson.claims(lab, claims)
    return Markdown(
        "RabbitMQ checks the rights again when the channel was idle for some seconds. A **new password**"
        " changes nothing for open connections either. To be sure, close them: *Connections → Force Close*,"
        " or delete the user."
    )


def reveal_bodies(lab: Lab, prediction: Prediction, order: object, output: io.StringIO, body: bytes) -> None:
    """Show the outcome for “Messages written with pickle”."""
    outcome = f"nothing is printed, and the result is {order!r}"
    if output.getvalue():
        outcome = "print is called"
    prediction.reveal(
        outcome, "It could have been any function, with any arguments, run as your worker's user."
    )
    deep = b"[" * 100_000
    try:
        json.loads(deep)
        error = None
    except (RecursionError, ValueError) as raised:
        error = raised
    claims: Claims = {
        "the message says itself what is called": b"print" in body,
        "JSON can do harm as well: this ends a worker that expects ValueError alone": (
            type(error).__name__ in ("RecursionError", "JSONDecodeError")
        ),
    }
    lesson.claims(lab, claims)


def explain_bodies() -> Markdown:
    """Return the explanation for “Messages written with pickle”."""
    return Markdown(
        "The sender of a pickled message decides what runs on your worker. So never unpickle a message."
        " JSON runs nothing."
    )
