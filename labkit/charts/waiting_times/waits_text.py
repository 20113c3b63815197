"""Collect the waits or the times to finish that ``waits`` draws, and put them into words."""

from typing import NamedTuple

import numpy as np

from labkit.base.words import called, duration, natural, plural, some
from labkit.charts.drawing.comparison_frame import missing_label
from labkit.ledger import Kind
from labkit.results.comparisons.comparison import Comparison, Result
from labkit.results.phrases import capitalized, one_line, quoted
from labkit.results.ranking.focus import Group, key_of
from labkit.results.ranking.measures import MIN_TASKS_FOR_P95, late_share
from labkit.results.run_facts.facts import RunFacts

MAX_CUSTOMERS_NAMED = 3


class Milestone(NamedTuple):
    """The moment up to which tasks are timed, as a ``noun`` and a ``verb``, and the chart's words for that time."""

    noun: str
    verb: str
    time: str
    times: str
    title: str
    heading: str


START = Milestone(
    noun="start",
    verb="started",
    time="wait",
    times="waits",
    title="How long tasks waited to start",
    heading="Wait from publishing to start",
)
FINISH = Milestone(
    noun="finish",
    verb="finished",
    time="time to finish",
    times="times to finish",
    title="How long tasks took to finish",
    heading="Time from publishing to finishing",
)


class WaitRow:
    """One strategy's times from publishing to a milestone, for a group of tasks or for all of them.

    Attributes:
        seconds: The time of each task that reached the milestone, in real seconds and in ascending order.
        summary: The percentiles of these times, as in the comparison's table.
        total: The number of tasks, including those that never reached the milestone.
    """

    def __init__(self, result: Result, group: Group | None, milestone: Milestone) -> None:
        self.result = result
        self.group = group
        self.milestone = milestone
        times = result.facts.times
        task_ids = group.task_ids(result) if group else None
        by_task = times.took if milestone is FINISH else times.waited
        chosen = by_task.values() if task_ids is None else map(by_task.get, task_ids & by_task.keys())
        self.seconds = np.sort(np.fromiter(chosen, dtype=float))
        self.summary = times.times_to_finish(task_ids) if milestone is FINISH else times.waits(task_ids)
        self.total = max(result.total if task_ids is None else len(task_ids), len(self.seconds))

    @property
    def never(self) -> int:
        """The number of tasks that never reached the milestone."""
        return self.total - len(self.seconds)

    @property
    def warning(self) -> str:
        """What the row's label has to say about tasks that weren't done, or ""."""
        if self.never:
            return f"{self.never:,} {self._never_text}"
        if self.result.complete or self.milestone is FINISH:
            return ""
        return missing_label(self.result)

    def statistic(self, name: str) -> float:
        """Return the "median", "p95", "average" or "longest" time, in real seconds."""
        return float(getattr(self.summary, "mean" if name == "average" else name))

    def on_time(self, deadline: float) -> str:
        """Return the share of all the row's tasks that met the deadline, exactly as the verdict writes it."""
        return late_share(deadline, self.group).text(self.result)

    def title(self) -> str:
        """Return the title of a chart with no other run."""
        tasks = tasks_of(self.group)
        if self.never:
            amount = f"{self.never:,} of the {tasks.removeprefix('the ')}"
            return f"{amount if self.group else plural(self.never, 'task')} {self._never_text}"
        if not self.total:
            return f"{capitalized(tasks)} are missing from this run"
        time = self.result.facts.time_text(self.summary.p95)
        limit = "immediately" if time == duration(0) else f"within {time}"
        return (
            f"{'All' if self.total < MIN_TASKS_FOR_P95 else '95% of'} {tasks} {self.milestone.verb} {limit}"
        )

    def sentence(self, deadline: float | None) -> str:
        """Return the row's numbers in words."""
        time_text = self.result.facts.time_text
        summary = self.summary
        whose = f" for {self.group.name}" if self.group else ""
        numbers = (
            f"the median {self.milestone.time}{whose} was {time_text(summary.median)},"
            f" the 95th percentile {time_text(summary.p95)}, and the longest {time_text(summary.longest)}"
        )
        if not summary.count:
            numbers = f"none of {tasks_of(self.group) if self.group else 'the tasks'} {self.milestone.verb}"
        elif deadline is not None:
            numbers += f"; {self.on_time(deadline)} were on time"
        warning = f" ({self.warning})" if self.warning else ""
        return f"With {quoted(self.result.name)}, {numbers}{warning}."

    @property
    def _never_text(self) -> str:
        if has_unseen_tasks(self.result.facts):
            return f"had no recorded {self.milestone.noun}"
        return f"never {self.milestone.verb}"


def has_publish_times(facts: RunFacts) -> bool:
    """Return True if the record says when tasks were published."""
    return facts.conditions.simulated or any(facts.ledger.events({Kind.PUBLISHED}))


def has_unseen_tasks(facts: RunFacts) -> bool:
    """Return True if some tasks may have been processed without the lab seeing it."""
    return bool(facts.counts.handed_over or facts.counts.done_elsewhere or facts.counts.unknown)


def knows_times(result: Result, milestone: Milestone) -> bool:
    """Return True if the record says when this run's tasks were published and when they reached the milestone."""
    facts = result.facts
    if facts.counts.handed_over or not has_publish_times(facts):
        return False
    return milestone is FINISH or facts.waits_are_known


def unknown_note(comparison: Comparison, milestone: Milestone) -> str:
    """Return which runs have no row, and why, or "" if all have one."""
    unknown = [result for result in comparison if not knows_times(result, milestone)]
    if not unknown:
        return ""
    where = f" with {some([quoted(result.name) for result in unknown], 3)}" if len(comparison) > 1 else ""
    step = milestone.verb if any(has_publish_times(result.facts) for result in unknown) else "was published"
    return f"The {milestone.times} are unknown{where}, because the lab didn't see when each task {step}."


def tasks_of(group: Group | None) -> str:
    """Return a group's tasks as a noun: "short tasks", "the other customers' tasks"."""
    if group is None:
        return "tasks"
    return group.tasks_name if group.label_of is key_of else group.name


def heading_of(group: Group | None, milestone: Milestone, is_short: bool) -> str:
    """Return what a panel's time axis shows."""
    if group is None:
        return milestone.heading
    heading = f"{capitalized(milestone.time)} for {group.name}"
    if is_short or group.label_of is not key_of:
        return heading
    if len(group.labels) > MAX_CUSTOMERS_NAMED:
        return f"{heading} ({len(group.labels):,} of them)"
    names = [called(one_line(key), 12) or "no key" for key in sorted(group.labels, key=natural)]
    return f"{heading} ({', '.join(names)})"
