"""Hold a count for each worker of a run, and list the counts in words."""

from collections.abc import Sequence
from typing import NamedTuple

from labkit.base.words import listed, plural
from labkit.charts.drawing.chart_input import ChartInput
from labkit.results.run_facts.fault_records import OWN_CRASH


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


def shared_speeds(totals: Sequence[WorkerTotals]) -> dict[str, float]:
    """Return each worker's speed if the speeds differ and every run agrees on them, or else nothing."""
    speeds: dict[str, float] = {}
    for team in totals:
        for name in team.counts:
            speed = team.run.facts.conditions.speeds.get(name)
            if speed is None or speeds.setdefault(name, speed) != speed:
                return {}
    return speeds if len(set(speeds.values())) > 1 else {}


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
