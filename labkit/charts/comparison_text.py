"""Collect what a comparison chart shows of each run, and say it in words."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from labkit import checks
from labkit.charts.chart_input import chart_inputs, value_range
from labkit.errors import UsageError
from labkit.ledger import Counts
from labkit.ledger.evidence import Evidence
from labkit.ledger.worker_record import done_or_acknowledged
from labkit.results.comparison_headline import EQUAL_FACTOR, MAKESPAN, TimeMeasure, about_equal, measure_of
from labkit.results.run import warning
from labkit.results.strategy_result import TIMING_ERROR
from labkit.words import called, listed, seconds

MOST_NAMED = 12  # runs in the sentence
TITLE_NAME = 40  # characters of a name in the title


@dataclass(frozen=True)
class ComparedRun:
    """One run of a comparison."""

    name: str
    time: float  # seconds: the makespan, or another time that matters more, see results.comparison_headline
    ideal: float | None  # seconds
    busy: tuple[float, ...]  # by worker: the share of the makespan that it worked
    counts: Counts
    done_word: str  # "done", "acknowledged", or both
    activity: str  # what its workers did in their share of the time: "busy", "holding tasks", or both
    downtime: float  # seconds

    @property
    def ratio(self) -> float | None:
        """The time as a multiple of the ideal; None without one."""
        return self.time / self.ideal if self.ideal and self.time else None

    @property
    def complete(self) -> bool:
        """True if all tasks were done."""
        return self.counts.done == self.counts.total


def compared_runs(runs: Any, ideal: Any) -> list[ComparedRun]:
    """Return what is known of each run; see ``comparison`` for the arguments."""
    results = getattr(runs, "results", None)  # of a Comparison
    if results is not None:
        measure = measure_of(results)
        if ideal is None:
            ideal = [one.bound if measure.is_makespan and one.bound_ratio else None for one in results]
        runs = [one.run for one in results]
    given, found = chart_inputs(runs), []
    names = [one.name or f"run {number}" for number, one in enumerate(given, 1)]
    for number, (one, name, best) in enumerate(zip(given, names, _ideals(ideal, names), strict=True)):
        ledger, records = one.ledger, one.ledger.worker_records()
        makespan = time = ledger.makespan()
        if results is not None:
            makespan, time = results[number].makespan, measure.value(results[number])
        seen = {name for name, record in records.items() if record.evidence is not Evidence.DELIVERIES}
        busy = [each / makespan for name, each in ledger.busy_seconds().items() if name in seen and makespan]
        activities = {"holding tasks" if records[name].foreign else "busy" for name in seen}
        if best is not None and 0 < time < best * (1 - TIMING_ERROR):
            best = None  # it is wrong
        found.append(
            ComparedRun(
                name, time, best, tuple(min(share, 1.0) for share in busy), ledger.counts(),
                done_or_acknowledged(records.values()), " or ".join(sorted(activities)) or "busy", ledger.downtime(),
            )
        )  # fmt: skip
    return found


def _ideals(ideal: Any, names: list[str]) -> list[float | None]:
    """Return the ideal of each run; None if it has none."""
    if isinstance(ideal, Mapping):
        ideal = [ideal.get(name) for name in names]
    elif not isinstance(ideal, Sequence) or isinstance(ideal, str):
        ideal = [ideal] * len(names)
    if len(ideal) != len(names):
        raise UsageError(
            f"There are {len(names)} runs and {len(ideal)} ideals.",
            do="Give one for all, or one each.",
            field="ideal",
        )
    return [None if one is None else checks.number("ideal", one, unit="seconds") for one in ideal]


def common_done_word(runs: Sequence[ComparedRun]) -> str:
    """Return the word for what was done that is true of every run."""
    words = {run.done_word for run in runs if run.counts.done}
    return "done or acknowledged" if len(words) > 1 else words.pop() if words else "done"


def title(runs: Sequence[ComparedRun], measure: TimeMeasure = MAKESPAN) -> str:
    """Return which run was best, or what makes the runs hard to compare."""
    complete, word = [run for run in runs if run.complete], common_done_word(runs)
    if not complete:
        return f"In none of these were all tasks {word}"
    struck = [run for run in runs if run.downtime]
    if 0 < len(struck) < len(runs):  # then the times say nothing of the strategies
        where = called(struck[0].name, TITLE_NAME) if len(struck) == 1 else f"{len(struck)} of {len(runs)}"
        return f"The broker was down only in {where}"
    best = min(complete, key=lambda run: run.time)
    name, others = called(best.name, TITLE_NAME), [run for run in complete if run is not best]
    if len(runs) == 1:
        return f"{name} took {seconds(best.time)}"
    if not others:
        return f"Only {name} did all its tasks" if word == "done" else f"Only in {name} were all tasks {word}"
    if all(about_equal(run.time, best.time) for run in others):
        return measure.title_if_equal
    text = measure.title.format(name=name, time=seconds(best.time))
    if not measure.is_makespan:
        return f"{text}, not {seconds(max(run.time for run in others))}"
    if best.ratio is not None:
        text += ", about the ideal" if best.ratio <= EQUAL_FACTOR else f", {best.ratio:.1f} × the ideal"
    return text


def sentence(runs: Sequence[ComparedRun], measure: TimeMeasure = MAKESPAN) -> str:
    """Return everything that the chart shows."""
    named = []
    for run in runs[:MOST_NAMED]:
        named.append(f"{called(run.name)}: {', '.join(time_labels(run))}")
        if run.busy:
            workers = "worker" if len(run.busy) == 1 else "workers"
            named[-1] += f", {workers} {run.activity} {value_range(run.busy, '.0%')}"
    more = [f"and {len(runs) - MOST_NAMED} more"] if len(runs) > MOST_NAMED else []
    parts = [f"{measure.column.capitalize()}, by strategy: {'; '.join(named + more)}."]
    for what, field in (
        ("Lost", "lost"),
        (f"{common_done_word(runs).capitalize()} twice", "done_twice"),
        ("Handed over, fate unknown", "handed_over"),
    ):
        counts = [(getattr(run.counts, field), called(run.name)) for run in runs]
        if any(count for count, _ in counts):
            parts.append(f"{what}: {listed([f'{count:,} with {name}' for count, name in counts if count])}.")
    parts += [f"{called(run.name)}: {warning(run.counts)}" for run in runs if run.counts.problems]
    return " ".join([*parts, *nothing_lost_text(runs)])


def time_labels(run: ComparedRun) -> list[str]:
    """Return its time, and what else there is to say of it."""
    counts = run.counts
    first = seconds(run.time) if run.time else "not known" if counts.handed_over else f"not {run.done_word}"
    if run.complete:
        return [first] if run.ratio is None else [first, f"{run.ratio:.1f} × ideal"]
    if counts.done + counts.handed_over == counts.total:
        return [first, f"{counts.handed_over:,} handed over"]
    return [first, f"{counts.done:,} of {counts.total:,} {run.done_word}"]


def nothing_lost_text(runs: Sequence[ComparedRun]) -> list[str]:
    """Return the sentence that no task was lost or done twice, if that is so."""
    if any(run.counts.lost or run.counts.done_twice or run.counts.handed_over for run in runs):
        return []
    if any(run.counts.problems for run in runs):
        return []
    word = common_done_word(runs)
    if word == "done":
        return ["Nothing was lost, and nothing done twice."]
    return [f"Nothing is known to be lost, and nothing was {word} twice."]
