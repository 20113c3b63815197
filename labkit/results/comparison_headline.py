"""Say in one sentence which strategy was best, by the time that matters for its tasks.

If all tasks exist at the start, that is the makespan. If they arrive over time, the makespan is mostly pauses and equal
for every strategy; then it is how long a burst takes, or how long tasks wait.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from statistics import median

from labkit.results.run import warning
from labkit.results.strategy_result import Result
from labkit.words import plural, seconds

EQUAL_FACTOR = 1.05  # within it two times are called the same
EQUAL_SECONDS = 0.02  # a smaller difference comes from the machine


@dataclass(frozen=True)
class TimeMeasure:
    """A time by which results are compared."""

    value: Callable[[Result], float]  # in seconds
    title: str  # with {name} and {time} of the best
    title_if_equal: str
    column: str  # the heading of its bars
    is_makespan: bool = False


MAKESPAN = TimeMeasure(
    lambda one: one.makespan, "{name} was fastest: {time}", "All took about the same time", "makespan", True
)
BURSTS = TimeMeasure(
    lambda one: median(one.bursts), "Bursts are done soonest with {name}: {time}",
    "Bursts took about the same time with all", "a burst took",
)  # fmt: skip
WAITING = TimeMeasure(
    lambda one: one.waiting_95, "Tasks wait least with {name}: 95 % up to {time}",
    "Tasks waited about equally long with all", "95 % waited up to",
)  # fmt: skip


def measure_of(results: Sequence[Result]) -> TimeMeasure:
    """Return the time that matters for these results."""
    if not any(one.arrives for one in results):
        return MAKESPAN
    return BURSTS if all(one.bursts for one in results) else WAITING


def about_equal(one: float, other: float) -> bool:
    """Return True if the difference of two times means nothing."""
    return abs(one - other) <= max(EQUAL_SECONDS, (EQUAL_FACTOR - 1) * min(one, other))


def sentence(results: Sequence[Result]) -> str:
    """Return which strategy was best, how far the others are behind, and what makes the numbers doubtful."""
    if not results:
        return "Nothing was compared."
    complete = [one for one in results if one.done == one.total] or list(results)
    measure = measure_of(results)
    best, worst = (choose(complete, key=measure.value) for choose in (min, max))
    parts = [_by_makespan(best, worst) if measure.is_makespan else _by_waiting(measure, best, worst)]
    if incomplete := [one.name for one in results if one.done < one.total]:
        parts.append(f"Not all done: {'; '.join(incomplete)}.")
    parts += [f"{result.name}: {caveat}" for result in results if (caveat := warning(result.run.counts))]
    downtimes = {one.name: one.run.ledger.downtime() for one in results}
    if not all(downtimes.values()):  # else all strategies had it
        parts += [
            f"The broker was down for {down:.1f} s in {name}." for name, down in downtimes.items() if down
        ]
    if short := max(one.too_short for one in results):
        parts.append(
            f"{plural(short, 'task')} of {results[0].total:,} took less than 10 ms: that measures this machine"
            " and not the strategies. Give a dot more seconds."
        )
    speed_up = results[0].run.about.get("speed_up", 1)
    if speed_up != 1:
        parts.append(f"All of it ran {speed_up:g} times as fast: the real times are that much longer.")
    return " ".join(parts)


def _by_makespan(best: Result, worst: Result) -> str:
    text = f"Fastest: {best.name}, {best.makespan:.2f} s"
    if best.bound_ratio is not None:
        text += f" ({best.bound_ratio:.2f} times the ideal)"
    if f"{worst.makespan:.2f}" != f"{best.makespan:.2f}" and best.makespan:
        text += f"; slowest: {worst.name}, {worst.makespan / best.makespan:.2f} times that"
    return f"{text}."


def _by_waiting(measure: TimeMeasure, best: Result, worst: Result) -> str:
    """Return the sentence on tasks that arrived over time."""
    least, most = measure.value(best), measure.value(worst)
    if best is worst or about_equal(least, most):
        return f"{measure.title_if_equal if best is not worst else best.name}: {_times(best)}."
    often = f" ({most / least:.1f} times as long)" if least else ""
    begin = measure.title.partition(" {name}")[0]
    return f"{begin} {best.name}: {_times(best)}; with {worst.name}: {_times(worst)}{often}."


def _times(one: Result) -> str:
    waited = f"95 % of the tasks waited up to {seconds(one.waiting_95)}"
    return f"a burst took {time_range(one.bursts)}, and {waited}" if one.bursts else waited


def time_range(values: Sequence[float]) -> str:
    """Return the shortest and the longest of some times: "2.1 to 2.4 s"."""
    low, high = seconds(min(values)), seconds(max(values))
    return low if low == high else f"{low} to {high}"
