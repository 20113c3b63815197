"""Spoilers for lesson 13: its outcomes, explanations and self-checks, which the notebook's folded cells call."""

from __future__ import annotations

from IPython.display import Markdown

from labkit import lesson
from labkit.base.words import plural
from labkit.exercises import lesson_13
from labkit.lab import Lab
from labkit.lesson import Prediction
from labkit.lesson.claims import Timed
from labkit.plan.plan import Plan


def reveal_wait(lab: Lab, prediction: Prediction, waits: dict[str, float]) -> Markdown:
    """Show the outcome for “Utilization: how busy are the workers?”"""
    utilizations = list(waits)
    averages = list(waits.values())
    times = averages[-1] / averages[0]
    if times > 8:
        outcome = "more than 8 times as long"
    elif times >= 3:
        outcome = "3 to 8 times as long"
    elif 1.5 <= times < 2.5:
        outcome = "about twice as long"
    else:
        outcome = f"{times:.1f} times as long"
    prediction.reveal(
        outcome,
        "Every so often, several orders arrive together. Workers that are idle half the time clear that"
        " backlog quickly. Workers with only 10% of their time to spare are still working on it when the"
        " next orders arrive.",
        measured=f"Orders waited {times:.1f} times as long when the workers were {utilizations[-1]} as when they"
        f" were {utilizations[0]}.",
        restated=None,
    )
    lesson.claims(lab, {"orders wait longer when workers are busier": Timed(times > 2)})
    return Markdown(
        "Every queue behaves like this, even the line at a bakery. As utilization approaches 100%, the waiting time"
        " grows without limit. So if you have a handful of workers, **plan for a utilization of 60% to 80%**. With"
        " a single worker at 80%, tasks wait four times as long as they take to process. A pool of fifty workers"
        " can safely run at a higher utilization."
    )


def reveal_fifth(prediction: Prediction, made: Plan, workers: list[int]) -> Markdown:
    """Show the outcome for “Add one more worker”."""
    before, after = (made.setting(count, 1).waited_95 for count in workers[:2])
    if after < 0.4 * before:
        outcome = "at most a third as long"
    elif after < 0.6 * before:
        outcome = "half as long"
    elif 0.75 * before < after < 0.85 * before:
        outcome = "about 20% less"
    else:
        outcome = f"{after * 1000:.0f} ms instead of {before * 1000:.0f} ms"
    prediction.reveal(
        outcome,
        "The fifth worker brings utilization down from 90% to 72%.",
        measured=f"The 95th-percentile wait is {before * 1000:.0f} ms with {plural(workers[0], 'worker')} and"
        f" {after * 1000:.0f} ms with {workers[1]}.",
        restated=None,
    )
    return Markdown(
        "These orders never went through RabbitMQ: `plan` **simulates** what the broker and the workers would"
        " do, order by order. The chart also shows the point at which more workers no longer help."
    )


def ask_ui_question(lab: Lab) -> None:
    """Ask the question that only the management UI can answer."""
    lesson.look(
        lab,
        "What value does this page show for Consumer capacity?",
        at="queues",
        queue="look",
        answer=lambda: lesson_13.capacity(lab, "look"),
        why="Consumer capacity is the fraction of the time that the queue could deliver a message immediately."
        " If it's well below 100%, more workers would help.",
    )


def reveal_bursts(prediction: Prediction, made: Plan, speeds: list[float]) -> None:
    """Show the outcome for “Does the prefetch matter?”"""
    limited, unlimited = (made.setting(len(speeds), limit).burst_median for limit in (1, None))
    assert limited is not None and unlimited is not None, "The workload has no bursts."
    ratio = unlimited / limited
    if 0.95 <= ratio <= 1.05:
        outcome = "about as long"
    elif 1.5 <= ratio < 2.5:
        outcome = "about twice as long"
    elif ratio >= 3:
        outcome = "at least 3 times as long"
    else:
        outcome = f"{ratio:.1f} times as long"
    prediction.reveal(
        outcome,
        "Without a limit, RabbitMQ delivers every fourth picture to the slow worker, and the others end"
        " up idle while it catches up.",
        measured=f"A burst takes {ratio:.1f} times as long without a prefetch limit as with prefetch 1.",
        restated=None,
    )
