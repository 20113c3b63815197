"""Spoilers for lesson 13: its outcomes, explanations and self-checks, which the notebook's folded cells call."""

from __future__ import annotations

from IPython.display import Markdown

from labkit import lesson
from labkit.exercises import lesson_13
from labkit.lab import Lab
from labkit.lesson import Prediction
from labkit.plan.plan import Plan


def reveal_wait(lab: Lab, prediction: Prediction, waits: dict[str, float]) -> Markdown:
    """Show the outcome for “How busy are the workers?”"""
    averages = list(waits.values())
    times = averages[-1] / averages[0]
    if times > 8:
        outcome = "more than 8 times"
    elif times >= 3:
        outcome = "3 to 8 times"
    elif 1.5 <= times < 2.5:
        outcome = "about twice"
    else:
        outcome = f"{times:.1f} times"
    prediction.reveal(
        outcome,
        f"{times:.0f} times as long here. Sometimes several orders arrive together. Workers that are busy half of"
        " the time soon finish them. With 10 % of their time free, more orders arrive before these are done.",
    )
    lesson.claims(lab, {"orders wait longer when workers are busier": times > 2})
    return Markdown(
        "This is so in every queue, also at the baker's. Near 100 % the waiting time grows without an end."
        " So **plan for workers that are busy 60 to 80 % of the time**, if you have a handful of them. (One"
        " worker at 80 % makes tasks wait four times as long as they take, and fifty can be busier.)"
    )


def reveal_fifth(prediction: Prediction, made: Plan, workers: list[int]) -> Markdown:
    """Show the outcome for “One worker more”."""
    before, after = (made.setting(count, 1).waited_95 for count in workers[:2])
    if after < 0.4 * before:
        outcome = "a third as long, or less"
    elif after < 0.6 * before:
        outcome = "half as long"
    elif 0.75 * before < after < 0.85 * before:
        outcome = "a fifth shorter"
    else:
        outcome = f"{after * 1000:.0f} ms instead of {before * 1000:.0f} ms"
    prediction.reveal(
        outcome,
        f"95% of the orders wait at most {before * 1000:.0f} ms with four workers, and {after * 1000:.0f} ms"
        " with five, who are busy 72% of the time instead of 90%.",
    )
    return Markdown(
        "These orders never went through RabbitMQ: `plan` **simulates** what the broker and the workers would"
        " do, order by order. The chart also shows the point at which more workers no longer help."
    )


def ask_ui_question(lab: Lab) -> None:
    """Ask the question that only the management UI can answer."""
    lesson.look(
        lab,
        "What does this page say under Consumer capacity?",
        at="queues",
        queue="look",
        answer=lambda: lesson_13.capacity(lab, "look"),
        why="The share of the time in which the queue could deliver at once. Well below 100 %:"
        " more workers would help.",
    )


def reveal_bursts(prediction: Prediction, made: Plan, speeds: list[float]) -> None:
    """Show the outcome for “Does the prefetch matter?”"""
    limited, unlimited = (made.setting(len(speeds), limit).burst_median for limit in (1, None))
    assert limited is not None and unlimited is not None, "The workload has no bursts."
    ratio = unlimited / limited
    if 0.95 <= ratio <= 1.05:
        outcome = "no difference"
    elif 1.5 <= ratio < 2.5:
        outcome = "about twice"
    elif ratio >= 3:
        outcome = "3 times or more"
    else:
        outcome = f"{ratio:.1f} times as long"
    prediction.reveal(
        outcome,
        f"{ratio:.1f} times as long. Without a limit RabbitMQ gives every fourth picture to the slow worker,"
        " and the others have nothing to do in the end.",
    )
