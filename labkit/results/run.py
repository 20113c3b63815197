"""Keep a finished experiment: what the ledger recorded and what the broker counted, in one file if saved."""

from __future__ import annotations

import json
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from labkit.errors import SavedRunError
from labkit.ledger import Ledger, ledger_file
from labkit.ledger.events import Counts, Outcome
from labkit.ledger.worker_record import done_or_acknowledged
from labkit.loads import Loads
from labkit.words import plain, plural

MAX_PROBLEMS_SHOWN = 3
_OUTCOME_TEXTS = {Outcome.HANDED_OVER: "handed over (outcome unknown)", Outcome.UNKNOWN: "unaccounted for"}


@dataclass
class Run:
    """One experiment. ``about`` says where and how it was run (versions, date, settings)."""

    name: str
    ledger: Ledger
    loads: Loads = field(default_factory=Loads)
    about: dict[str, Any] = field(default_factory=dict)

    @property
    def workers(self) -> list[str]:
        """The names of the workers that took part, in the order of their first appearance."""
        earlier = self.ledger.left_before_first_task()
        return [name for name in self.ledger.workers if name not in earlier]

    @property
    def makespan(self) -> float:
        """Seconds from the first publish to the last finish, or to a foreign worker's last acknowledgement."""
        return self.ledger.makespan()

    @property
    def counts(self) -> Counts:
        """How many tasks have each outcome."""
        return self.ledger.counts()

    def save(self, path: str | Path) -> Path:
        """Write the run to a file of JSON Lines and return its path; SavedRunError if that fails."""
        try:
            about = json.dumps({"run": self.name, "about": self.about, "loads": self.loads.to_dict()})
        except (TypeError, ValueError) as error:
            why = f"This run cannot be saved: {error}."
            raise SavedRunError(
                why, do="Store only values that JSON supports in run.about, such as strings and numbers."
            ) from error
        return ledger_file.write(path, [about], ledger_file.to_lines(self.ledger))

    @classmethod
    def load(cls, path: str | Path) -> Run:
        """Read what ``save`` wrote; SavedRunError if the file is something else or damaged."""
        do = "Use a file that was written by Run.save()."
        try:
            with ledger_file.open_file(path) as file:
                lines = ledger_file.read_lines(file)
                about = json.loads(next(lines, "null"))
                if not isinstance(about, dict) or "run" not in about:
                    raise SavedRunError(f"{path} is not a saved run.", do=do)
                ledger = ledger_file.from_lines(lines, str(path))
            return cls(str(about["run"]), ledger, Loads.from_dict(about["loads"]), dict(about["about"]))
        except (OSError, ValueError, TypeError, KeyError, RecursionError, OverflowError) as error:
            raise SavedRunError(f"{path} cannot be read as a run: {error}.", do=do) from error

    def __repr__(self) -> str:
        return f"<Run {self.name!r}: {self.summary()}>"

    def summary(self) -> str:
        """Return the totals in one line, such as "7 of 8 tasks done, 1 lost; 2 workers, 4.0 s"."""
        counts, done = self.counts, done_or_acknowledged(self.ledger.worker_records().values())
        known = f"{'known to be ' * bool(counts.handed_over)}{done}"
        parts = [f"{counts.done} of {plural(counts.total, 'task')} {known}", *other_outcomes(counts)]
        parts += [f"{counts.done_twice} {done} twice"] if counts.done_twice else []
        workers = plural(len(self.workers), "worker")
        time = f", {makespan:.1f} s" if (makespan := self.makespan) or not counts.handed_over else ""
        caveat = f". {warning(counts)}" if counts.problems else ""
        return f"{', '.join(parts)}; {workers}{time}{caveat}"


def warning(counts: Counts) -> str:
    """Return a sentence that says why the counts do not add up; "" if there is no problem."""
    if not counts.problems:
        return ""
    shown = list(counts.problems[:MAX_PROBLEMS_SHOWN])
    if hidden := len(counts.problems) - len(shown):
        shown.append(f"and {plural(hidden, 'more problem')}")
    return f"Warning: {plain('; '.join(shown))}."


def outcome_text(outcome: Outcome) -> str:
    """Return an outcome in words that need no explanation."""
    return _OUTCOME_TEXTS.get(outcome, outcome.value)


def other_outcomes(counts: Counts) -> list[str]:
    """Return how many tasks have each outcome but "done", if there are any: "2 lost"."""
    others = ((outcome, count) for outcome, count in counts.by_outcome() if outcome is not Outcome.DONE)
    return [f"{count:,} {outcome_text(outcome)}" for outcome, count in others if count]
