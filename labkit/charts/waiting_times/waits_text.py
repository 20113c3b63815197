"""Collect the waits that ``waits`` draws, and put them into words."""

from collections.abc import Iterator, Sequence

import numpy as np

from labkit.base.words import called, duration, natural, plural, some
from labkit.charts.drawing.comparison_frame import missing_label
from labkit.ledger import Kind
from labkit.results.comparisons.comparison import Comparison, Result
from labkit.results.phrases import capitalized, one_line, quoted
from labkit.results.ranking.focus import Group, key_of
from labkit.results.ranking.measures import MIN_TASKS_FOR_P95
from labkit.results.run_facts.facts import RunFacts

MAX_CUSTOMERS_NAMED = 3


class WaitLine:
    """The waits of one strategy, for a group of tasks or for all of them.

    Attributes:
        seconds: The wait of each task that was started, in real seconds and in ascending order.
        summary: The percentiles of these waits, as in the comparison's table.
        total: The number of tasks, including those that never started.
    """

    def __init__(self, result: Result, group: Group | None) -> None:
        self.result = result
        times = result.facts.times
        task_ids = group.task_ids(result) if group else None
        waited = times.waited
        chosen = waited.values() if task_ids is None else map(waited.get, task_ids & waited.keys())
        self.seconds = np.sort(np.fromiter(chosen, dtype=float))
        self.summary = times.waits(task_ids)
        self.total = max(result.total if task_ids is None else len(task_ids), len(self.seconds))

    @property
    def never_started(self) -> int:
        """The number of tasks that no worker started."""
        return self.total - len(self.seconds)

    @property
    def has_p95(self) -> bool:
        """True if at least 95% of the tasks started."""
        return self.summary.count > 0 and self.never_started <= 0.05 * self.total

    @property
    def p95_text(self) -> str:
        """The 95th percentile in the workload's own units, or a dash if no task started."""
        return self.result.facts.time_text(self.summary.p95) if self.summary.count else "–"

    @property
    def warning(self) -> str:
        """What the line's label has to say about tasks that weren't done, or ""."""
        if self.never_started:
            return f"{self.never_started:,} {_never_started([self.result])}"
        return "" if self.result.complete else missing_label(self.result)


def has_publish_times(facts: RunFacts) -> bool:
    """Return True if the record says when tasks were published."""
    return facts.conditions.simulated or any(facts.ledger.events({Kind.PUBLISHED}))


def has_unseen_tasks(facts: RunFacts) -> bool:
    """Return True if some tasks may have been processed without the lab seeing it."""
    return bool(facts.counts.handed_over or facts.counts.done_elsewhere or facts.counts.unknown)


def knows_waits(result: Result) -> bool:
    """Return True if the record says when this run's tasks were published and when they were started."""
    facts = result.facts
    return facts.waits_are_known and not facts.counts.handed_over and has_publish_times(facts)


def unknown_note(comparison: Comparison) -> str:
    """Return which runs have no line, and why, or "" if all have one."""
    unknown = [result for result in comparison if not knows_waits(result)]
    if not unknown:
        return ""
    where = f" with {some([quoted(result.name) for result in unknown], 3)}" if len(comparison) > 1 else ""
    step = "started" if any(has_publish_times(result.facts) for result in unknown) else "was published"
    return f"The waits are unknown{where}, because the lab didn't see when each task {step}."


def tasks_of(group: Group | None) -> str:
    """Return a group's tasks as a noun: "short tasks", "the other customers' tasks"."""
    if group is None:
        return "tasks"
    if group.label_of is not key_of:
        return group.name
    return f"{group.name}' tasks" if group.name.endswith("s") else f"{group.name}'s tasks"


def heading_of(group: Group | None, is_short: bool) -> str:
    """Return what a panel's vertical axis shows."""
    if group is None:
        return "Wait from publishing to start"
    heading = f"Wait for {group.name}"
    if is_short or group.label_of is not key_of:
        return heading
    if len(group.labels) > MAX_CUSTOMERS_NAMED:
        return f"{heading} ({len(group.labels):,} of them)"
    names = [called(one_line(key), 12) or "no key" for key in sorted(group.labels, key=natural)]
    return f"{heading} ({', '.join(names)})"


def title_of(comparison: Comparison, line: WaitLine, group: Group | None) -> str:
    """Return what is plotted, or the finding of the first panel's ``line`` if there is only one run."""
    if len(comparison) > 1:
        return "How long tasks waited to start"
    tasks = tasks_of(group)
    if line.never_started:
        amount = f"{line.never_started:,} of the {tasks.removeprefix('the ')}"
        return f"{amount if group else plural(line.never_started, 'task')} {_never_started([line.result])}"
    if not line.total:
        return f"{capitalized(tasks)} are missing from this run"
    limit = "immediately" if line.p95_text == duration(0) else f"within {line.p95_text}"
    return f"{'All' if line.total < MIN_TASKS_FOR_P95 else '95% of'} {tasks} started {limit}"


def description(lines: Sequence[WaitLine], group: Group | None) -> Iterator[str]:
    """Yield a sentence with the numbers of each line."""
    for line in lines:
        time_text = line.result.facts.time_text
        waits = line.summary
        numbers = (
            f"the median wait{f' for {group.name}' if group else ''} was {time_text(waits.median)},"
            f" the 95th percentile {line.p95_text}, and the longest {time_text(waits.longest)}"
        )
        if not waits.count:
            numbers = f"none of {tasks_of(group) if group else 'the tasks'} started"
        warning = f" ({line.warning})" if line.warning else ""
        yield f"With {quoted(line.result.name)}, {numbers}{warning}."


def _never_started(results: Sequence[Result]) -> str:
    is_unsure = any(has_unseen_tasks(result.facts) for result in results)
    return "had no recorded start" if is_unsure else "never started"
