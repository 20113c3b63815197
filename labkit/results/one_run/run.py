"""Keep a finished experiment: what the ledger recorded and what the broker counted, in one file if saved."""

import copy
import html
import json
from collections.abc import Collection, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Literal

lazy from pandas import DataFrame

from labkit.base.file_owners import FileKind, has_signature, saved_with
from labkit.base.user_files import save_files
from labkit.base.words import plain, plural
from labkit.errors import SavedRunError
from labkit.ledger import Ledger, WorkerSetup, ledger_file
from labkit.ledger.events import Counts
from labkit.loads import Loads
from labkit.results.explanation.account import ending_of
from labkit.results.explanation.text import Explanation
from labkit.results.one_run import run_upgrade
from labkit.results.one_run.task_frames import TaskColumns, task_frame
from labkit.results.phrases import SIMULATED
from labkit.results.run_facts.facts import RunFacts

MAX_PROBLEMS_SHOWN = 3


def _earlier_timeline(file: Path, names: Collection[str]) -> list[str]:
    """Return the name of the picture that ``labkit tap`` has saved beside this run, if any."""
    is_tapped = has_signature(file, rb'\A\{"run": "tap", ')
    return saved_with(file, [f"{file.stem}.png"]) if is_tapped else []


SAVED_RUN = FileKind("run", rb'\A\{"run": .*"about": ', _earlier_timeline)


@dataclass
class Run:
    """A finished experiment, with everything that the lab recorded and the broker counted.

    ``Lab.run`` and ``Lab.finish`` return one. You can pass it to ``charts``, ``tables`` and ``live.playback``, or save
    it and analyze it later. None of that needs a broker.

    Attributes:
        name: The run's name, which charts use as a label.
        ledger: The record of what happened to every task, including the lab's cleanup. ``facts.ledger`` ends before it.
        loads: The counts that the management API reported for each worker.
        about: Metadata such as the date, the versions and the settings. You can add any value that JSON supports.

    Example:
        >>> from labkit import Lab, Run, tasks
        >>> with Lab(seconds_per_dot=0.01) as lab:
        ...     queue = lab.queue("emails")
        ...     workers = lab.workers(2, queue, names=["Ada", "Ben"], loads=False)
        ...     run = lab.run(tasks.equal(4), queue)
        >>> run.counts.done, run.counts.lost
        (4, 0)
        >>> len(run.ledger.finished_by("Ada"))
        2
        >>> path = run.save("emails.jsonl")
        >>> Run.load(path).summary()
        '4 of 4 tasks done; 2 workers, ...s'
    """

    name: str
    ledger: Ledger
    loads: Loads = field(default_factory=Loads)
    about: dict[str, Any] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self._facts: RunFacts | None = None
        self._facts_source: tuple[object, ...] = ()
        if self.loads and self.loads.samples and self.loads.origin is None:
            self.loads.origin = self.ledger.first_task_time()

    def __getstate__(self) -> dict[str, Any]:
        """Leave the facts out of a pickle or a copy, because they can be computed again."""
        return {**vars(self), "_facts": None, "_facts_source": ()}

    @property
    def facts(self) -> RunFacts:
        """The waits, totals, shares and faults of the run, which tables, verdicts and charts are made from."""
        ledger = self.ledger
        source = (ledger, len(ledger), ledger.gaps, ledger.depths, ledger.cleanup, self.about)
        if self._facts is None or source != self._facts_source:
            about = copy.deepcopy(self.about)
            self._facts = RunFacts(self.ledger, about)
            self._facts_source = (*source[:-1], about)
        return self._facts

    @property
    def workers(self) -> list[str]:
        """The names of the workers that took part, in order of first appearance."""
        return list(self.facts.workers)

    @property
    def team(self) -> tuple[WorkerSetup, ...]:
        """A record of each worker, with the settings that were in force, in the order in which they joined."""
        return self.facts.conditions.team

    @property
    def makespan(self) -> float:
        """The total time in seconds, from when the first task was published until the last one finished.

        If the lab can't observe a worker directly, a task counts as finished once it is acknowledged. The time is 0 if
        no task finished.
        """
        return self.facts.makespan

    @property
    def counts(self) -> Counts:
        """The number of tasks that are done, lost, still waiting and so on, after the lab has stopped the workers.

        By then, RabbitMQ has requeued any unacknowledged messages, so they count as waiting. In ``facts.counts``,
        ``summary`` and the charts, they are still with the workers.
        """
        return self.ledger.counts()

    def to_dataframe(self, per: Literal["task", "delivery"] = "task") -> DataFrame:
        """Return a pandas DataFrame with one row per task, or per delivery.

        A task has the columns ``task``, ``worker``, ``key``, ``task_class``, ``priority``, ``cost``, ``published``,
        ``delivered``, ``started``, ``finished``, ``wait``, ``duration``, ``time_to_finish``, ``outcome``,
        ``deliveries``, ``times_done`` and ``out_of_order``. Times are in seconds since the first task was published,
        and unknown values are missing. The manual's page on pandas defines every column.
        """
        return task_frame(self._columns(), per)

    def _columns(self) -> TaskColumns:
        return TaskColumns(self.facts)

    def save(self, path: str | Path) -> Path:
        """Save the run as a JSON Lines file. Message bodies are not saved.

        Args:
            path: The file to write. It can replace a saved run, but no other kind of file.

        Returns:
            The path of the file.

        Raises:
            SavedRunError: If another file is in the way, if the file can't be written, or if ``about`` holds a value
                that JSON doesn't support.
        """
        return save_files(path, SAVED_RUN, file_lines(self))

    @classmethod
    def load(cls, path: str | Path) -> Run:
        """Load a run that was saved by this release or an earlier one.

        Args:
            path: A file written by ``save``.

        Returns:
            The run.

        Raises:
            SavedRunError: If the file can't be read, is damaged or isn't a saved run.
        """
        do = "Use a file that was written by Run.save()."
        try:
            with ledger_file.open_file(path) as file:
                lines = ledger_file.read_lines(file)
                header = json.loads(next(lines, "null"))
                if not isinstance(header, dict) or "run" not in header:
                    raise SavedRunError(f"{path} is not a saved run.", do=do)
                ledger = ledger_file.from_lines(lines, str(path), run_upgrade.upgrade_entries)
            about = dict(header["about"])
            run_upgrade.upgrade_team(ledger, about)
            return cls(str(header["run"]), ledger, _saved_loads(header["loads"], path), about)
        except (OSError, ValueError, TypeError, KeyError, RecursionError, OverflowError) as error:
            raise SavedRunError(f"{path} cannot be read as a run: {error}.", do=do) from error

    def __repr__(self) -> str:
        return f"<Run {self.name!r}: {self.summary()}>"

    def _repr_pretty_(self, printer: Any, cycle: bool) -> None:
        printer.text(repr(self) if printer.stack[:-1] else f"{self!r}\n{self.explain()}")

    def _repr_html_(self) -> str:
        return f"<b>{html.escape(self.name)}</b>{self.explain()._repr_html_()}"

    def explain(self) -> Explanation:
        """Return a string that says in a few sentences what happened in the run, and why. A notebook formats it.

        They name whatever the lab itself did, such as killing a worker, and anything unusual, such as an exception.
        They give a cause only if the record shows it. Code, such as ``auto_ack=True``, is enclosed in single backticks.
        """
        # The causes are a tenth of the modules that a script would otherwise load.
        from labkit.results.explanation.sentences import explain

        first, *others = explain(self.facts)
        return Explanation.of([self._labeled(first), *others])

    def summary(self) -> str:
        """Return a one-line summary, such as "7 of 8 tasks done, 1 lost; 2 workers, 4.0 s"."""
        counts = self.facts.counts
        summary = ending_of(self.facts).summary()
        if self.facts.unidentified:
            summary += " (the lab can't tell which tasks are still queued, only how many)"
        return self._labeled(f"{summary}. {warning(counts)}" if counts.problems else summary)

    def _labeled(self, text: str) -> str:
        return f"{SIMULATED}: {text}" if self.facts.conditions.simulated else text


def _saved_loads(saved: Any, path: str | Path) -> Loads:
    try:
        return run_upgrade.upgraded_loads(saved)
    except SavedRunError as error:
        raise SavedRunError(f"{path}: {error.what}", do=error.do) from error


def warning(counts: Counts) -> str:
    """Return a sentence that says why the counts do not add up; "" if there is no problem."""
    if not counts.problems:
        return ""
    shown = list(counts.problems[:MAX_PROBLEMS_SHOWN])
    if hidden := len(counts.problems) - len(shown):
        shown.append(f"and {plural(hidden, 'more problem')}")
    return f"Warning: {plain('; '.join(shown))}."


def file_lines(run: Run) -> Iterator[str]:
    """Yield the lines of a run's file. Raises SavedRunError if the run holds a value that JSON doesn't support."""
    try:
        yield json.dumps({"run": run.name, "about": run.about, "loads": run.loads.to_dict()}) + "\n"
        for line in ledger_file.to_lines(run.ledger):
            yield f"{line}\n"
    except (TypeError, ValueError) as error:
        raise SavedRunError(
            f"This run cannot be saved: {error}.",
            do="Store only values that JSON supports in run.about, such as strings and numbers.",
        ) from error
