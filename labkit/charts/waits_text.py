"""Collect the waits that ``waits`` draws, and put them into words."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import numpy as np

from labkit.base.words import called, listed, natural, plural, some
from labkit.charts.comparison_frame import missing_label
from labkit.ledger import Kind
from labkit.results.chance import clear_lead, is_random
from labkit.results.comparison import Comparison, Result
from labkit.results.facts import RunFacts
from labkit.results.focus import Group, key_of
from labkit.results.measures import MIN_TASKS_FOR_P95, Measure, task_measure
from labkit.results.phrases import capitalized, one_line, quoted, time_range

MAX_NAMED = 2  # strategies in a title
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


def title_of(comparison: Comparison, lines: Sequence[WaitLine], group: Group | None) -> str:
    """Return the finding of the first panel. Only a strategy that finished every task gets credit for its waits."""
    if stalled := [line for line in lines if line.never_started]:
        return _stalled_title(stalled, len(comparison), group)
    lines = [line for line in lines if line.total]
    results = [line.result for line in lines]
    if not results:
        return f"{capitalized(tasks_of(group))} are missing from these runs"
    is_few = all(line.total < MIN_TASKS_FOR_P95 for line in lines)
    nearly_all = f"{'All' if is_few else '95% of'} {tasks_of(group)} started within"
    p95 = task_measure("p95", "wait", group)
    if len(results) == 1:
        where = f" with {quoted(results[0].name)}" if len(comparison) > 1 else ""
        return f"{nearly_all} {p95.text(results[0])}{where}"
    doubt = comparison.verdict.doubt
    is_fair = not comparison.verdict.unfair and not (doubt and doubt.reason in ("chance", "outage"))
    half = f"Half of {tasks_of(group) if group else 'the tasks'} started within"
    for opening, measure in ((nearly_all, p95), (half, task_measure("median", "wait", group))):
        if is_fair and (contrast := _contrast(results, measure)):
            return f"{opening} {contrast}"
    slowest = max(results, key=p95.value)
    if (
        is_fair
        and is_random(results)
        and any(p95.beats(result, slowest) for result in results if result.complete)
    ):
        return f"{nearly_all} {p95.text(slowest)}, and the gaps between strategies may be chance"
    return f"{nearly_all} {p95.text(slowest)} with {strategies_text(results, len(comparison))}"


def strategies_text(results: Sequence[Result], compared: int) -> str:
    """Return some of the ``compared`` strategies for a title: by name if there are few, or else by number."""
    if len(results) == compared > 1:
        return "both strategies" if compared == 2 else f"all {compared} strategies"
    if len(results) <= MAX_NAMED:
        return listed([quoted(result.name) for result in results])
    return f"{len(results)} of the {compared} strategies"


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


def _contrast(results: Sequence[Result], measure: Measure) -> str:
    """Return the shortest waits and the longest, or "" unless they differ by more than noise and chance."""

    def is_ahead(result: Result, other: Result) -> bool:
        if is_random([result, other]):
            return clear_lead(result, other, [measure]) is not None
        return measure.beats(result, other)

    complete = [result for result in results if result.complete]
    slowest = max(results, key=measure.value)
    fastest = min(complete, key=measure.value, default=slowest)
    if not is_ahead(fastest, slowest):
        return ""
    leaders = [result for result in complete if not is_ahead(fastest, result)]
    laggards = [
        result for result in results if not result.is_among(leaders) and not is_ahead(result, slowest)
    ]
    laggards = [result for result in laggards if is_ahead(fastest, result)]
    limit = measure.text(max(leaders, key=measure.value))
    times = time_range([measure.value(result) * result.facts.conditions.speed_up for result in laggards])
    if len(leaders) + len(laggards) == len(results) and len(laggards) > 1:
        rivals = "the others"
    elif len(laggards) > 1:
        times = measure.text(slowest)
        rivals = quoted(slowest.name)
    else:
        rivals = quoted(slowest.name)
    return f"{limit} with {strategies_text(leaders, len(results))}, versus {times} with {rivals}"


def _stalled_title(stalled: Sequence[WaitLine], compared: int, group: Group | None) -> str:
    results = [line.result for line in stalled]
    counts = [line.never_started for line in stalled]
    amount = plural(max(counts), "task") if group is None else f"{max(counts):,} of {tasks_of(group)}"
    if group is not None and group.label_of is not key_of:
        amount = f"{max(counts):,} of the {group.name}"
    if len(set(counts)) > 1:
        amount = f"Up to {amount}"
    where = f" with {strategies_text(results, compared)}" if compared > 1 else ""
    return f"{amount} {_never_started(results)}{where}"


def _never_started(results: Sequence[Result]) -> str:
    # A consumer that the lab didn't observe may have processed the tasks.
    is_unsure = any(result.facts.counts.done_elsewhere or result.facts.counts.unknown for result in results)
    return "had no recorded start" if is_unsure else "never started"
