"""Accept what a chart is given: a run, a ledger, loads, or several of them."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Protocol

from labkit.base.words import called
from labkit.errors import UsageError
from labkit.ledger import Ledger
from labkit.loads import Loads
from labkit.results.one_run.run import Run
from labkit.results.run_facts.run_history import RunHistory, history_of


class HasLedger(Protocol):
    """Anything that keeps a record of tasks, such as a run, a lab or a tap."""

    @property
    def ledger(self) -> Ledger: ...


type OneRun = Ledger | Loads | HasLedger
# A dictionary's keys are turned into names, so they can be of any type.
type Runs = OneRun | Sequence[OneRun] | Mapping[Any, OneRun]


class ChartInput:
    """One run of a chart, under the ``name`` that it has there."""

    def __init__(self, name: str, run: Run) -> None:
        self.name = name
        self.run = run
        self.loads = run.loads
        self.facts = run.facts
        self.in_order = run.facts.conditions.in_order

    @property
    def ledger(self) -> Ledger:
        """The run's record. A simulated run builds it only when it's needed, which takes a while."""
        return self.facts.ledger

    @property
    def history(self) -> RunHistory:
        """The course of the run, counting from its first task, or else from its first connection or sample."""
        if self.facts.first_task is not None:
            return history_of(self.facts)
        starts = [self.facts.start] if self.facts.connections else []
        starts += [sample.time for sample in self.loads.samples]
        return history_of(self.facts, min(starts, default=0.0))


def chart_inputs(runs: object) -> list[ChartInput]:
    """Return one run, or several, as a list; UsageError for anything else."""
    if isinstance(runs, Mapping):
        return [_chart_input(run, str(name)) for name, run in runs.items()]
    if not isinstance(runs, Sequence) or isinstance(runs, str | bytes):
        return [_chart_input(runs, "")]
    if not runs:
        raise UsageError("There is no run to draw.", do="Pass a run or a list of runs.")
    return [_chart_input(run, "") for run in runs]


def _chart_input(source: object, name: str) -> ChartInput:
    run = _as_run(source)
    return ChartInput(name or run.name, run)


def _as_run(source: object) -> Run:
    if isinstance(source, Run):
        return source
    if isinstance(source, Ledger):
        return Run("", source)
    if isinstance(source, Loads):
        return Run("", Ledger(), source)
    if isinstance(ledger := getattr(source, "ledger", None), Ledger):
        name = getattr(source, "name", None)
        loads = getattr(source, "loads", None)
        about = getattr(source, "about", None)
        # Such an object may use these names for something else, such as a method.
        return Run(
            name if isinstance(name, str) else "",
            ledger,
            loads if isinstance(loads, Loads) else Loads(),
            about if isinstance(about, dict) else {},
        )
    raise UsageError(
        f"Expected a run to draw, got {type(source).__name__}.",
        do="Pass the run that lab.finish() or lab.run() returned.",
    )


def run_names(runs: Sequence[ChartInput]) -> list[str]:
    """Return the names of the runs for a title or a sentence; one without a name gets a number."""
    return [called(run.name, 40) or f"run {number}" for number, run in enumerate(runs, 1)]


def worker_names(runs: Sequence[ChartInput], names: Iterable[Iterable[str]]) -> list[str]:
    """Return the workers of all runs in order, each once, given the ``names`` in each run."""
    ordered = [run.in_order(workers) for run, workers in zip(runs, names, strict=True)]
    return list(dict.fromkeys(name for workers in ordered for name in workers))


def with_names(runs: Sequence[ChartInput], texts: Iterable[str]) -> list[str]:
    """Return the text about each run with the run's name before it."""
    return [f"{name}: {text}" for name, text in zip(run_names(runs), texts, strict=True)]


def value_range(values: Sequence[float], form: str = ",") -> str:
    """Return the lowest and the highest value: "60% to 80%"; only one if they look the same."""
    low, high = f"{min(values):{form}}", f"{max(values):{form}}"
    return low if low == high else f"{low} to {high}"
