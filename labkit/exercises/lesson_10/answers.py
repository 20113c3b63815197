"""Spoilers for lesson 10: its outcomes, explanations and self-checks, which the notebook's folded cells call."""

import io
import json
import ssl
from collections.abc import Callable, Sequence

import pika
from IPython.display import Markdown

from labkit import lesson
from labkit.exercises import lesson_10
from labkit.exercises.lesson_10.tls_parties import Stranger
from labkit.lab import Lab
from labkit.ledger.connections import Closure
from labkit.lesson import Prediction
from labkit.lesson.claims import Claims, Timed

# The key of this attempt in the notebook's results.
CARELESS = "the attacker's server, careless client"


def reveal_wire(lab: Lab, prediction: Prediction, text: str, password: str, order: str) -> None:
    """Show the outcome for “What can an eavesdropper read?”"""
    readable = []
    if _contains(text, order):
        readable.append("the order")
    if _contains(text, password):
        readable.append("the password")
    prediction.reveal(
        " and ".join(readable) or "neither the order nor the password",
        "With the password, an eavesdropper can log in as the web server.",
        restated="What could the eavesdropper read?",
    )
    claims: Claims = {
        "the password is readable": _contains(text, password),
        "the order is readable": _contains(text, order),
    }
    lesson.claims(lab, claims)


def _contains(text: str, secret: str | bytes) -> bool:
    return lesson_10.readable(secret.encode() if isinstance(secret, str) else secret) in text


def check_tls(lab: Lab, text: str, password: str, order: str) -> None:
    """Check the results for “Encrypt the connection with TLS”."""
    claims: Claims = {
        "the password isn't readable": not _contains(text, password),
        "the order isn't readable": not _contains(text, order),
        "the server's hostname is still readable": "rabbit.shop" in text,
    }
    lesson.claims(lab, claims)


def reveal_who(
    lab: Lab,
    prediction: Prediction,
    impostor: Stranger,
    password: str,
    results: dict[str, object],
    secrets: Sequence[str] = (),
) -> None:
    """Show the outcome for “Verify the server's certificate”."""
    intercepted = b"".join(impostor.read)
    causes = [lesson_10.cause_of(result) for result in results.values()]
    careless = lesson_10.cause_of(results.get(CARELESS, causes[-1]))
    # The attacker may have the password from another of the attempts.
    if password.encode() in intercepted and not isinstance(careless, ssl.SSLError):
        outcome = "the attacker gets the password"
    elif careless == "connected":
        outcome = "it connects, but doesn't send the password"
    else:
        outcome = "the connection fails"
    prediction.reveal(
        outcome,
        "The traffic is encrypted, but the attacker holds the key. They forward everything to RabbitMQ so"
        " that nobody notices. A certificate error is there to protect you. Instead of turning the"
        " check off, tell the client which certificate authority to trust.",
        restated="What happens when your colleague's client connects to the attacker's server?",
    )
    print("Here is what the attacker sees:" if intercepted else "The attacker sees nothing.")
    text = lesson_10.show_bytes(impostor.read, *(secrets or [password]))
    kinds = [type(cause).__name__ for cause in causes]
    claims: Claims = {
        "the client connects to the real server": (results.get("our server"), "connected"),
        "the client refuses the three bad certificates": (kinds[1:4], ["SSLCertVerificationError"] * 3),
        "the careless client connects to the attacker": (careless, "connected"),
        "the attacker can read the careless client's password": _contains(text, password),
    }
    lesson.claims(lab, claims)


def reveal_rights(lab: Lab, prediction: Prediction, answers: dict[tuple[str, str], Closure | str]) -> None:
    """Show the outcome for “Permissions: configure, write and read”."""
    outcomes = {key: "allowed" if answer == "may" else "refused" for key, answer in answers.items()}
    prediction.reveal(
        outcomes,
        "Read permission on a queue also lets a user purge it. When RabbitMQ refuses an operation, it closes the"
        " channel with 403 ACCESS_REFUSED and says what it refused. A pattern can match anywhere in a name, so"
        " anchor it, as in ^orders$. Without the anchors, the pattern 'orders' would also match bank-reorders.",
        restated="What is each user allowed to do?",
    )
    refused = [answer for answer in answers.values() if isinstance(answer, Closure)]
    claims: Claims = {
        "the user 'web' can only publish": (
            [what for what, name in outcomes if name == "web" and outcomes[what, name] == "allowed"],
            ["publish an order"],
        ),
        "the user 'kitchen' can get messages and empty the queue": (
            [what for what, name in outcomes if name == "kitchen" and outcomes[what, name] == "allowed"],
            ["get an order", "empty the queue"],
        ),
        "every refusal is a 403 error": ({closure.code for closure in refused}, {403}),
    }
    lesson.claims(lab, claims)


def ask_ui_question(lab: Lab, tagged_user: Callable[[], set[str]]) -> None:
    """Ask the question that only the management UI can answer."""
    lesson.look(
        lab,
        "Which of lesson 10's users has a tag? Enter the last part of the username.",
        at="admin",
        answer=tagged_user,
        why="Permissions control access to queues and exchanges, and tags control access to the management UI.",
    )


def check_external(lab: Lab, shown: dict[str, object]) -> None:
    """Check the results for “Log in with a client certificate”."""
    if lab.broker.certificates:
        kinds = [type(result).__name__ for result in shown.values()]
        claims: Claims = {
            "the robot connects without a password": (shown["the robot's certificate"], "connected"),
            "an unknown user is refused": (kinds[1], "ProbableAuthenticationError"),
            "a certificate from another CA is refused": kinds[2] != "str",
        }
        lesson.claims(lab, claims)


def reveal_limits(lab: Lab, prediction: Prediction, results: dict[str, object]) -> Markdown:
    """Show the outcome for “Limits for a virtual host”."""
    *bank_results, shop_result = results.values()
    bank_result = bank_results[-1] if bank_results else None
    can_connect = []
    if shop_result == "connected":
        can_connect.append("the shop")
    if bank_result == "connected":
        can_connect.append("the bank")
    prediction.reveal(
        " and ".join(can_connect) or "nobody",
        "Each virtual host has its own limits, queues, and permissions.",
        restated="Who could still connect at the end?",
    )
    claims: Claims = {
        "the bank's connection is refused with code 530": "(530)" in str(bank_result),
        "the shop is unaffected": (shop_result, "connected"),
    }
    lesson.claims(lab, claims)
    return Markdown(
        "You can [limit](https://www.rabbitmq.com/docs/vhosts#limits) the number of connections and queues per"
        " virtual host, and the number of connections and channels per user. With"
        " [operator policies](https://www.rabbitmq.com/docs/policies#operator-policies), you can also limit the"
        " length of queues. Memory and disk space are shared, though, so a resource alarm blocks every producer."
    )


def reveal_living(
    lab: Lab, prediction: Prediction, attempts: dict[str, str], connection: pika.Connection
) -> Markdown:
    """Show the outcome for “Revoke a permission”."""
    prediction.reveal(
        "it's published" if attempts["immediately"] == "published" else "it's refused",
        "As long as a channel is busy, RabbitMQ uses its cached permissions.",
        restated="What happens to the message that the program publishes immediately after its permissions are"
        " set?",
    )
    claims: Claims = {
        "the next message is still published": Timed((attempts["immediately"], "published")),
        "a publish on a new channel is refused": attempts["on a new channel"].startswith("refused"),
        "after a pause, a publish on the old channel is refused too": attempts.get(
            "after a pause", ""
        ).startswith("refused"),
        "deleting the user closes its connection": connection.is_closed,
    }
    lesson.claims(lab, claims)
    return Markdown(
        "RabbitMQ checks the permissions again once the channel has been idle for a few seconds. **Changing the"
        " password** doesn't affect open connections either. To cut a user off immediately, close their"
        " connections (*Connections → Force Close*) or delete the user."
    )


def reveal_bodies(lab: Lab, prediction: Prediction, order: object, output: io.StringIO, body: bytes) -> None:
    """Show the outcome for “Serializing messages with pickle”."""
    outcome = f"nothing is printed, and the result is {order!r}"
    if output.getvalue():
        outcome = "print is called" if b"print" in body else f"the worker prints {output.getvalue()!r}"
    prediction.reveal(
        outcome,
        "The message could have called any function, with any arguments and with your worker's privileges.",
        restated="What happens when the worker decodes the message?",
    )
    deep = b"[" * 100_000
    try:
        json.loads(deep)
        error = None
    except (RecursionError, ValueError) as raised:
        error = raised
    claims: Claims = {
        "the message itself names the function to call": b"print" in body,
        "JSON has risks too: deep nesting can crash a worker that only catches ValueError": (
            type(error).__name__ in ("RecursionError", "JSONDecodeError")
        ),
    }
    lesson.claims(lab, claims)


def explain_bodies() -> Markdown:
    """Return the explanation for “Serializing messages with pickle”."""
    return Markdown(
        "Whoever publishes a pickled message decides what code runs on your worker, so never unpickle a message."
        " Parsing JSON doesn't run any code."
    )
