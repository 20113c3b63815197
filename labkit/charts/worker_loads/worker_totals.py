"""Hold a count for each worker of a run, and say how the counts are spread over the workers."""

from collections.abc import Mapping, Sequence
from statistics import fmean
from typing import NamedTuple

from labkit.base.words import called, listed, plural
from labkit.charts.drawing.chart_input import ChartInput
from labkit.faults import JOIN
from labkit.results.phrases import capitalized, quoted
from labkit.results.run_facts.fault_records import OWN_CRASH

EVEN_SPREAD = 0.15  # of an even share: counts that differ by no more are called even
MIN_SPEED_EFFECT = 1.5  # the ratio between fast and slow workers' counts from which a title names their speed


class WorkerTotals(NamedTuple):
    """How many tasks each worker of a ``run`` finished or received. None stands for an unknown number."""

    run: ChartInput
    counts: dict[str, int | None]

    @property
    def known(self) -> dict[str, int]:
        """The counts that are known."""
        return {name: count for name, count in self.counts.items() if count is not None}

    @property
    def deaths(self) -> dict[str, str]:
        """The word "killed" or "crashed" for each worker that died."""
        words = {}
        for fault in self.run.facts.faults:
            if fault.kind == "crash" and fault.worker in self.counts:
                words[fault.worker] = "crashed" if fault.what == OWN_CRASH else "killed"
        return words

    @property
    def difference(self) -> int:
        """The difference between the largest and the smallest count."""
        return max(self.known.values()) - min(self.known.values())

    @property
    def spread(self) -> float:
        """The ``difference`` as a share of the mean count."""
        return self.difference / fmean(self.known.values())

    @property
    def ratio(self) -> float:
        """The largest count divided by the smallest, in which a zero counts as half a task."""
        return max(self.known.values()) / (min(self.known.values()) or 0.5)

    @property
    def is_even(self) -> bool:
        """True if several workers shared the tasks, and their counts hardly differ."""
        return len(self.known) > 1 and (self.spread <= EVEN_SPREAD or self.difference <= 1)


def shared_speeds(totals: Sequence[WorkerTotals]) -> dict[str, float]:
    """Return each worker's speed if the speeds differ and every run agrees on them, or else nothing."""
    speeds: dict[str, float] = {}
    for team in totals:
        for name in team.counts:
            speed = team.run.facts.conditions.speeds.get(name)
            if speed is None or speeds.setdefault(name, speed) != speed:
                return {}
    return speeds if len(set(speeds.values())) > 1 else {}


def totals_title(totals: Sequence[WorkerTotals], verb: str) -> str:
    """Return how the most uneven strategy spread the tasks, and which one spread them evenly.

    The ``verb`` says what is counted: "finished" or "received".
    """
    active = [team for team in totals if any(team.known.values())]
    if not active:
        return f"No worker is known to have {verb} a task"
    if all(len(team.known) == 1 for team in active):
        counts = {sum(team.known.values()) for team in active}
        amount = plural(counts.pop(), "task") if len(counts) == 1 else "tasks"
        return f"A single worker {verb} {amount}" + (" in each run" if len(active) > 1 else "")
    if all(sum(team.known.values()) == 1 for team in active):
        return f"The workers {verb} only 1 task" + (" with each strategy" if len(active) > 1 else "")
    uneven = [team for team in active if len(team.known) > 1 and not team.is_even]
    # A scaler's workers come and go, so their counts say little about how the tasks were dispatched.
    scaled = [team for team in uneven if team.run.facts.scaling is not None]
    if scaled:
        where = f"With {quoted(scaled[0].run.name)}" if len(scaled) == 1 else "With a scaler"
        return f"{where}, workers came and went, so they {verb} different numbers of tasks"
    if not uneven:
        is_general = len(totals) > 1 and all(team.is_even for team in active) and len(active) == len(totals)
        return "The tasks were spread about evenly" + (" with every strategy" if is_general else "")
    # A difference that follows the workers' speeds says more than a larger one that is mere luck.
    speeds = shared_speeds(totals)
    by_speed = [team for team in uneven if _speed_effect(team, speeds, verb)]
    extreme = max(by_speed or uneven, key=lambda team: team.ratio)
    finding = f"with {quoted(extreme.run.name)}, {_imbalance(extreme, speeds, verb)}"
    if even := [team for team in active if team.is_even]:
        fairest = min(even, key=lambda team: team.spread)
        how = "evenly" if fairest.difference <= 1 else "about evenly"
        return f"{quoted(fairest.run.name)} split the tasks {how}; {finding}"
    return capitalized(finding)


def _imbalance(team: WorkerTotals, speeds: Mapping[str, float], verb: str) -> str:
    """Return a clause about who got more tasks than whom."""
    counts = team.known
    highest = max(counts, key=counts.__getitem__)
    lowest = min(counts, key=counts.__getitem__)
    if counts[highest] == sum(counts.values()):
        return f"one worker {verb} all {plural(counts[highest], 'task')}"
    idle = sum(count == 0 for count in counts.values())
    if idle > 1:
        return f"{idle:,} of {len(counts):,} workers {verb} no tasks"
    if event := _absence(team, lowest):
        others = fmean(count for name, count in counts.items() if name != lowest)
        amount = plural(counts[lowest], "task") if counts[lowest] else "no tasks"
        rest = "the others averaged" if len(counts) > 2 else f"{called(highest)} {verb}"
        return f"{called(lowest)}, which {event}, {verb} {amount}, while {rest} {others:,.0f}"
    if idle:
        return f"one worker {verb} no tasks"
    if clause := _speed_effect(team, speeds, verb):
        return clause
    return f"one worker {verb} {_more(counts[highest] / counts[lowest])} another"


def _absence(team: WorkerTotals, worker: str) -> str:
    """Return the fault that kept the worker away for part of the run, or ""."""
    death = "crashed" if team.deaths.get(worker) == "crashed" else "was killed"
    events = {"crash": death, "stop": "stopped", JOIN: "joined late"}
    kinds = [fault.kind for fault in team.run.facts.faults if fault.worker == worker]
    return next((events[kind] for kind in kinds if kind in events), "")


def _speed_effect(team: WorkerTotals, speeds: Mapping[str, float], verb: str) -> str:
    """Return how the fastest workers compare with the slowest, or "" if speed made little difference."""
    by_speed: dict[float, list[int]] = {}
    for name, count in team.known.items():
        if name in speeds:
            by_speed.setdefault(speeds[name], []).append(count)
    if len(by_speed) < 2 or not any(by_speed[min(by_speed)]):
        return ""
    fastest = by_speed[max(by_speed)]
    slowest = by_speed[min(by_speed)]
    ratio = fmean(fastest) / fmean(slowest)
    if ratio < MIN_SPEED_EFFECT:
        return ""
    if len(fastest) > 1:
        return f"the fastest workers averaged {_more(ratio)} the slowest"
    rest = "the slowest ones averaged" if len(slowest) > 1 else "the slowest"
    return f"the fastest worker {verb} {_more(ratio)} {rest}"


def _more(ratio: float) -> str:
    if ratio < 2:
        return f"{ratio - 1:.0%} more tasks than"
    factor = f"{ratio:,.0f}" if ratio >= 10 else f"{ratio:.2g}"
    if factor == "2":
        return "twice as many tasks as"
    return f"{factor} times as many tasks as"


def totals_sentence(team: WorkerTotals, verb: str) -> str:
    """Return every worker's count, as a sentence."""
    by_count: dict[int | None, list[str]] = {}
    for name, count in team.counts.items():
        by_count.setdefault(count, []).append(name)
    clauses = []
    for count, names in by_count.items():
        amount = "an unknown number of tasks" if count is None else plural(count, "task")
        each = " each" if count and len(names) > 1 else ""
        clauses.append(f"{listed(names)} {verb} {amount}{each}")
    return f"{'; '.join(clauses) or 'There were no workers'}."
