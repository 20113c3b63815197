"""Spoilers for lesson 13: its outcomes, explanations and self-checks, which the notebook's folded cells call."""

import math
from collections.abc import Iterable
from itertools import cycle, islice

from IPython.display import Markdown

from labkit import lesson
from labkit.base.words import duration, listed, plural
from labkit.exercises import lesson_13
from labkit.lab import Lab
from labkit.ledger.events import Kind
from labkit.lesson import Prediction
from labkit.lesson.claims import Claims, Timed
from labkit.management.api_objects import FRESH_AGE
from labkit.plan import Plan, waited
from labkit.results.comparisons.comparison import Comparison
from labkit.results.one_run.run import Run
from labkit.results.ranking.strategy_result import Result

GROWTH = (
    1.25  # a backlog counts as growing if the second half of the arrivals multiplies it by more than this
)


def reveal_wait(lab: Lab, prediction: Prediction, waits: dict[str, float]) -> Markdown:
    """Show the outcome for “Utilization: how busy are the workers?”"""
    averages = list(waits.values())
    times = averages[-1] / averages[0] if averages[0] else math.inf
    if times > 8:
        outcome = "more than 8 times as long"
    elif times >= 3:
        outcome = "3 to 8 times as long"
    elif 1.5 <= times < 2.5:
        outcome = "about twice as long"
    else:
        outcome = f"{times:.1f} times as long"
    results = [f"{duration(milliseconds / 1000)} at {label}" for label, milliseconds in waits.items()]
    prediction.reveal(
        outcome,
        "Every so often, several orders arrive together. Workers that are idle half the time clear that"
        " backlog quickly. Workers with only 10% of their time to spare are still working on it when the"
        " next orders arrive.",
        measured=f"The average order waited {listed(results)}.",
        restated=None,
    )
    lesson.claims(lab, {"orders wait longer when workers are busier": Timed(times > 2)})
    return Markdown(
        "When work arrives at random, as it does at a bakery, the average wait soars as utilization approaches 100%."
        " So if you have a handful of workers, **plan for a utilization of 60% to 80%**. With a single worker at"
        " 80%, orders like these wait four times as long as they take to process. A pool of fifty workers can"
        " safely run at a higher utilization."
    )


def reveal_overload(lab: Lab, prediction: Prediction, run: Run) -> Markdown:
    """Show the outcome for “Overload: more work than the workers can handle”."""
    halfway, at_the_end = _backlogs(run)
    is_growing = at_the_end > GROWTH * halfway
    if run.counts.lost:
        outcome = "RabbitMQ drops the extra orders"
    elif is_growing:
        outcome = "the queue keeps growing"
    else:
        outcome = "the queue grows a little and then levels off"
    waits = waited(run)
    measured = ""
    # The record doesn't say how long an order that never started was in the queue.
    if waits and len(waits) == run.counts.published:
        measured = (
            f"The backlog was {plural(halfway, 'order')} halfway through the arrivals, and {at_the_end:,} when the"
            f" last order arrived. The longest wait was {duration(max(waits))}."
        )
    prediction.reveal(
        outcome,
        "On average, 20 more orders arrive each second than the workers can finish. After an hour of this, 72,000"
        " orders would be waiting, and a new one would wait 30 minutes.",
        measured=measured,
        restated=None,
    )
    lesson.claims(
        lab, {"the backlog keeps growing": Timed(is_growing), "no order is lost": (run.counts.lost, 0)}
    )
    return Markdown(
        "By default, a queue has no length limit, and a backlog doesn't stop producers until RabbitMQ runs low on"
        " memory or disk space. **A queue can absorb a burst, but lasting overload takes more workers or less"
        " work.**"
    )


def _backlogs(run: Run) -> tuple[int, int]:
    """Return how many orders were waiting for a worker halfway through the arrivals, and at the last one."""
    arrivals = [event.time for event in run.ledger.events({Kind.PUBLISHED})]
    if not arrivals:
        return 0, 0
    starts: dict[str, float] = {}
    for span in run.ledger.spans():
        starts.setdefault(span.task_id, span.started)

    def waiting_at(moment: float) -> int:
        # An order that arrives at this very moment hasn't had a chance to start.
        arrived = sum(arrival < moment for arrival in arrivals)
        started = sum(start < moment for start in starts.values())
        return max(arrived - started, 0)

    return waiting_at((min(arrivals) + max(arrivals)) / 2), waiting_at(max(arrivals))


def reveal_fifth(prediction: Prediction, made: Plan, workers: list[int] | int) -> Markdown:
    """Show the outcome for “Add one more worker”."""
    counts = list(workers)[:2] if isinstance(workers, Iterable) else [workers]
    prefetch = made.best.prefetch
    waits = [made.setting(count, prefetch).waited_95 for count in counts]
    before, after = waits[0], waits[-1]
    if after <= before / 3:
        outcome = "at most a third as long"
    elif after < 0.6 * before:
        outcome = "half as long"
    elif 0.75 * before < after < 0.85 * before:
        outcome = "about 20% less"
    else:
        outcome = f"{duration(after)} instead of {duration(before)}"
    results = [
        f"{duration(wait)} with {plural(count, 'worker')}" for wait, count in zip(waits, counts, strict=True)
    ]
    prediction.reveal(
        outcome,
        "The fifth worker brings utilization down from 90% to 72%.",
        measured=f"The 95th-percentile wait is {listed(results)}.{_overload_note(made, counts)}",
        restated=None,
    )
    return Markdown(
        "These orders never went through RabbitMQ: `plan` **simulates** what the broker and the workers would"
        " do, order by order, so you can try many team sizes in seconds."
    )


def _overload_note(made: Plan, counts: list[int]) -> str:
    """Return a sentence, with a leading space, about the largest of these teams that can't keep up, or ""."""
    period = float(made.workload.arrivals[-1])
    work = float(made.workload.seconds.sum())
    for count in sorted(counts, reverse=True):
        capacity = period * sum(islice(cycle(made.speeds), count))
        if capacity and round(work / capacity, 2) > 1:
            return (
                f" With {plural(count, 'worker')}, the utilization is {work / capacity:.0%}, so the backlog"
                " grows for as long as the overload lasts."
            )
    return ""


def ask_ui_question(lab: Lab) -> None:
    """Ask the question that only the management UI can answer."""
    lesson.look(
        lab,
        "What value does this page show for Consumer capacity?",
        at="queues",
        queue="look",
        answer=lambda: lesson_13.capacity(lab, "look"),
        why="Consumer capacity is the fraction of the time that the queue could deliver a message immediately."
        " If it's well below 100%, more workers, faster workers or a higher prefetch may help. Here, the only"
        " worker is busy with a long task, so you need more workers.",
    )


def reveal_autoscale(lab: Lab, prediction: Prediction, comparison: Comparison) -> Markdown:
    """Show the outcome for “Should I autoscale on queue length?”"""
    behaviors = [_scaler_behavior(result) for result in comparison]
    times = [f"{duration(result.makespan)} with “{result.name}”" for result in comparison if result.complete]
    measured = f"The tasks took {listed(times)}." if times else ""
    has_fresh_counts = lab.management.overview().statistics_age <= FRESH_AGE
    if not has_fresh_counts:
        measured += " This broker updates its counts only every five seconds, so a scaler may react too late."
    prediction.reveal(
        {(result.name, "the scaler"): _scaler_behavior(result) for result in comparison},
        "Without a prefetch limit, the first worker takes every task, so no message is ready and the queue looks"
        " empty. Counting the total reveals that backlog, but new workers can't get tasks that have already been"
        " delivered. With prefetch 1, a scaler that counts only ready messages overlooks the tasks in progress, so it"
        " can kill workers mid-task, and then scale up again when their tasks are requeued.",
        measured=measured.strip(),
        restated=None,
    )
    claims: Claims = {
        "without a prefetch limit, one worker processed every task": Timed(
            all(_working_team(result) == 1 for result in comparison.verdict.results[:2])
        ),
        "every task was done": all(result.complete for result in comparison),
    }
    if has_fresh_counts:
        claims["three scalers went wrong in different ways, and the last one worked"] = Timed(
            (behaviors, ["never scales up", "adds idle workers", "kills busy workers", "works well"])
        )
    lesson.claims(lab, claims)
    return Markdown(
        "If you autoscale, **use a low prefetch limit, count unacknowledged messages too, and make the grace period"
        " longer than your longest task.** A scaler doesn't know which workers are busy."
    )


def _scaler_behavior(result: Result) -> str:
    """Return the prediction's option that describes this run."""
    if result.interrupted:
        return "kills busy workers"
    if result.peak_workers <= 1:
        return "never scales up"
    if _working_team(result) <= 1:
        return "adds idle workers"
    return "works well"


def _working_team(result: Result) -> int:
    """Return how many workers finished a task."""
    return sum(count > 0 for count in result.tasks_per_worker.values())


def reveal_bursts(prediction: Prediction, made: Plan, speeds: list[float]) -> None:
    """Show the outcome for “Does the prefetch matter?”"""
    limited, unlimited = (made.setting(len(speeds), limit).burst_median for limit in (1, None))
    if limited is None or unlimited is None:
        outcome = "This workload has no bursts to compare."
        prediction.reveal(outcome, measured=outcome, restated=None)
        return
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
        measured=f"With {plural(len(speeds), 'worker')}, a typical burst takes {ratio:.1f} times as long without a"
        " prefetch limit as with prefetch 1.",
        restated=None,
    )
