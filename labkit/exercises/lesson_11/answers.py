"""Spoilers for lesson 11: its outcomes, explanations and self-checks, which the notebook's folded cells call."""

from IPython.display import Markdown

from labkit import lesson
from labkit.exercises import lesson_11
from labkit.exercises.lesson_11.shop_effects import Effects, Shop
from labkit.lab import Lab
from labkit.ledger import Kind
from labkit.lesson import Prediction
from labkit.results.one_run.run import Run

CUSTOMER = "rosalind@example.org"


def reveal_week(lab: Lab, prediction: Prediction, shop: Shop, count: int, run: Run) -> None:
    """Show the outcome for “A bad week in 15 seconds”."""
    prediction.reveal(
        lesson_11.describe_damage(shop.counts, count),
        "Every order was eventually acknowledged, so nothing in RabbitMQ shows the damage.",
        restated="What went wrong in the shop?",
    )
    everyone = {str(n) for n in range(1, count + 1)}
    again = {event.task_id for event in run.ledger.events({Kind.REDELIVERED})}
    twice = {
        kind: {order for order, count in counts.items() if count > 1} for kind, counts in shop.counts.items()
    }
    lesson.claims(
        lab,
        {
            "the kill, the lost acknowledgement and the restart each affected an order": (
                all(lesson_11.orders_struck(run).values())
            ),
            "every order was completed": [set(counts) for counts in shop.counts.values()] == [everyone] * 3,
            "no picture was duplicated": (twice["picture"], set()),
            "some sales and some emails were duplicated": bool(twice["sale"] and twice["email"]),
            "all the duplicates came from redelivered orders": twice["sale"] | twice["email"] <= again,
            "the queue is empty": (lab.depth("orders")[0], 0),
        },
    )


def explain_week() -> Markdown:
    """Return the explanation for “A bad week in 15 seconds”."""
    return Markdown(
        "When a worker dies or loses its connection, RabbitMQ redelivers its order, no matter how much of the"
        " work was done. That's [at-least-once](https://www.rabbitmq.com/docs/reliability#consumer-side)"
        " delivery. **It's up to you to make a repeat harmless:**\n"
        "\n"
        "| Effect | When the order is repeated |\n"
        "|---|---|\n"
        "| a picture | it overwrites the first one, so saving it is already **idempotent** |\n"
        "| a sale | the books have a second row |\n"
        "| an email | the customer gets a second email |"
    )


def ask_ui_question(lab: Lab) -> None:
    """Ask the question that only the management UI can answer."""
    lesson.look(
        lab,
        "Expand Get messages and click Get Message(s). Which customer needs to send a new photo?",
        at="queues",
        queue="failed",
        answer=lambda: [CUSTOMER, "rosalind"],
        why="RabbitMQ dead-lettered the order after four attempts. The payload shows who placed it.",
    )


def check_safe_week(lab: Lab, run: Run, shop: Shop) -> None:
    """Check the results for “The same week with idempotent orders”."""
    counts = shop.counts
    struck = lesson_11.orders_struck(run)
    once_each = dict.fromkeys(run.ledger.task_ids(), 1)
    emailed_again = {order for order, count in counts["email"].items() if count > 1}
    lesson.claims(
        lab,
        {
            "each of the three faults affected an order": all(struck.values()),
            "every order has one picture and one sale": counts["picture"] == counts["sale"] == once_each,
            "every order has at least one email": (set(counts["email"]), set(once_each)),
            "the email that Ada sent just before she was killed went out again": bool(
                struck["kill"] & emailed_again
            ),
            "an acknowledgement was lost, but that didn't cause a second email": bool(
                struck["lost ack"] - emailed_again
            ),
        },
    )


def reveal_celery(lab: Lab, prediction: Prediction, default: Effects) -> None:
    """Show the outcome for “The same orders with Celery”."""
    prediction.reveal(
        lesson_11.describe_missing(default, 6),
        "By default, Celery acknowledges a task before running it, so the interrupted order wasn't redelivered.",
        restated="What was missing at the end, for orders 1 to 6?",
    )
    lesson.claims(
        lab,
        {
            "the interrupted order has no email": (sum(default["email"].values()), 5),
            "the other orders were completed": sorted(default["email"])
            == sorted(set(default["sale"]) - {"1"}),
        },
    )


def check_late(lab: Lab, late: Effects) -> None:
    """Check the results for “The same orders with Celery”."""
    lesson.claims(lab, {"every order has one picture, one sale and one email": _all_once(late, 6)})


def reveal_twice(lab: Lab, prediction: Prediction, shop: Shop) -> None:
    """Show the outcome for “An order that is published twice”."""
    prediction.reveal(
        str(len(shop.emails)),
        "The worker processed all nine messages. For the last three, its database showed that the email had"
        " already been sent. Two workers that process both copies at the same moment could still each send the email.",
        restated="How many emails did the service send?",
    )
    lesson.claims(lab, {"every order has one picture, one sale and one email": _all_once(shop.counts, 6)})


def _all_once(counts: Effects, orders: int) -> bool:
    return lesson_11.describe_damage(counts, orders) == "nothing"
