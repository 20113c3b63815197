"""Accept what a chart is given: a run, a ledger, loads, or several of them."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import Any

from labkit.errors import UsageError
from labkit.ledger import Ledger
from labkit.loads import Loads
from labkit.words import called, natural


@dataclass
class ChartInput:
    """One run of a chart."""

    name: str
    ledger: Ledger
    loads: Loads = field(default_factory=Loads)
    about: dict[str, Any] = field(default_factory=dict)

    def in_order(self, workers: Iterable[str]) -> list[str]:
        """Return the workers in the order in which they were set up, and then the others by name."""
        set_up = [str(one.get("name")) for one in self.about.get("workers", []) if isinstance(one, dict)]
        order = {name: number for number, name in enumerate(set_up)}
        return sorted(workers, key=lambda name: (order.get(name, len(order)), natural(name)))


def chart_inputs(runs: Any) -> list[ChartInput]:
    """Return one run, or several, as a list; UsageError for anything else."""
    if isinstance(runs, dict):
        return [_chart_input(run, str(name)) for name, run in runs.items()]
    if not isinstance(runs, list | tuple):
        runs = [runs]
    if not runs:
        raise UsageError("There is no run to draw.", do="Pass a run or a list of runs.")
    return [_chart_input(run, "") for run in runs]


def _chart_input(run: Any, name: str) -> ChartInput:
    if isinstance(run, Ledger):
        return ChartInput(name, run)
    if isinstance(run, Loads):
        return ChartInput(name, Ledger(), run)
    if isinstance(getattr(run, "ledger", None), Ledger):
        return ChartInput(
            name or str(getattr(run, "name", "")),
            run.ledger,
            getattr(run, "loads", None) or Loads(),
            getattr(run, "about", None) or {},
        )
    raise UsageError(
        f"Expected a run to draw, got {type(run).__name__}.",
        do="Pass the run that lab.finish() or lab.run() returned.",
    )


def run_names(runs: Sequence[ChartInput]) -> list[str]:
    """Return the names of the runs for a title or a sentence; one without a name gets a number."""
    return [called(run.name, 40) or f"run {number}" for number, run in enumerate(runs, 1)]


def with_names(runs: Sequence[ChartInput], texts: Iterable[str]) -> list[str]:
    """Return the text about each run with the run's name before it."""
    return [f"{name}: {text}" for name, text in zip(run_names(runs), texts, strict=True)]


def value_range(values: Sequence[float], form: str = ",") -> str:
    """Return the lowest and the highest value: "60% to 80%"; only one if they look the same."""
    low, high = f"{min(values):{form}}", f"{max(values):{form}}"
    return low if low == high else f"{low} to {high}"
