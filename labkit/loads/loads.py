"""Keep what the broker counted in a run: samples on the way, and the final counts."""

from collections.abc import Mapping, Sequence
from dataclasses import asdict, replace
from typing import Any

lazy from pandas import DataFrame

from labkit.base.words import plural
from labkit.errors import SavedRunError
from labkit.ledger import Ledger
from labkit.loads.load import Balance, Load, total
from labkit.loads.reconcile import Reconciliation, expected_loads, reconcile
from labkit.loads.samples import Depth, QueueSample, Sample, SampledLoads


class Loads(SampledLoads):
    """Everything that the broker counted during a run.

    Attributes:
        final: The last counts for each worker, by name. A worker that the broker never reported is marked ``late``,
            and totals that may be too low are marked ``at_least``.
        samples: The counts over time.
        total: The queues' own totals, which are kept even after a channel closes. It is None if they are unknown, or
            may include messages that aren't this run's.
        settled: True if the counts matched the lab's record or stopped changing before the timeout.
        problem: Why the last sample failed, or "" if it didn't.
        statistics_age: How old this broker's statistics can be, in seconds. It is None in runs saved by earlier
            releases, whose samples also have no ``api_depth``.
        note: Anything else that a reader of these numbers has to know. It is part of a chart's description.
        origin: When the run's first task was published, on the samples' clock. It is None for a watch.
    """

    def __repr__(self) -> str:
        workers = {*self.final, *(load.worker for sample in self.samples for load in sample.loads)}
        return f"<Loads: {plural(len(self.samples), 'sample')} of {plural(len(workers), 'worker')}>"

    def to_dataframe(self) -> DataFrame:
        """Return the numbers behind the load chart as a pandas DataFrame, with one row per sample and worker.

        The columns are ``seconds``, ``worker``, ``unacknowledged``, ``own_ready``, ``ready``, ``total_unacknowledged``,
        ``delivered``, ``acknowledged``, ``redelivered``, ``raw_unacknowledged``, ``direct_ready`` and ``at_least``. A
        count is missing wherever the management API had none. The manual's page on pandas defines every column.
        """
        # Most scripts never need a series, so they start faster without its modules.
        from labkit.loads.frame import loads_frame

        return loads_frame(self)

    def reconcile(self, ledger: Ledger) -> Reconciliation:
        """Check the broker's final counts against the lab's own record, which is ``run.ledger``."""
        if self.problem and not self.final:
            return Reconciliation(False, f"The broker reported no counts to compare with. {self.problem}")
        reconnected = {name for name, record in ledger.worker_records().items() if record.connections > 1}
        return reconcile(
            self.final, expected_loads(ledger), self.total, self.settled, reconnected=reconnected
        )

    def to_dict(self) -> dict[str, Any]:
        """Return the counts as dictionaries and lists that can be saved as JSON."""
        return {
            "final": [_counts(load) for load in self.final.values()],
            "total": _counts(self.total) if self.total else None,
            "at_least": [name for name, load in self.final.items() if load.at_least],
            "total_at_least": self.total is not None and self.total.at_least,
            "settled": self.settled,
            "problem": self.problem,
            "statistics_age": self.statistics_age,
            "note": self.note,
            "api_depths": [sample.api_depth for sample in self.samples],
            "queues": [sample.queues for sample in self.samples],
            "balances": [[load.balance for load in sample.loads] for sample in self.samples],
            "samples": [
                [
                    sample.time, sample.ready, sample.unacknowledged,
                    [list(_counts(load).values()) for load in sample.loads],
                    *([sample.leader, sample.term, sample.committed, *sample.online] if sample.leader else []),
                ]
                for sample in self.samples
            ],
        }  # fmt: skip

    @classmethod
    def from_dict(cls, saved: Mapping[str, Any]) -> Loads:
        """Rebuild the counts from the result of ``to_dict``.

        Raises:
            SavedRunError: If the data is damaged.
        """
        try:
            finals = [_load(**load) for load in saved["final"]]
            samples = [_sample(*row) for row in saved["samples"]]
            depths = saved.get("api_depths", [None] * len(samples))
            if "balances" in saved:
                samples = [_with_balances(*pair) for pair in zip(samples, saved["balances"], strict=True)]
            if "queues" in saved:
                samples = [_with_queues(*pair) for pair in zip(samples, saved["queues"], strict=True)]
            age = saved.get("statistics_age")
            queues = None
            if saved.get("total"):
                queues = replace(_load(**saved["total"]), at_least=bool(saved.get("total_at_least")))
            inexact = set(saved.get("at_least", _unaccounted_for(finals, queues)))
            return cls(
                final={load.worker: replace(load, at_least=load.worker in inexact) for load in finals},
                samples=[_with_depth(sample, depth) for sample, depth in zip(samples, depths, strict=True)],
                total=queues,
                settled=bool(saved.get("settled", True)),
                problem=str(saved.get("problem", "")),
                statistics_age=None if age is None else float(age),
                note=str(saved.get("note", "")),
            )
        except (KeyError, TypeError, ValueError, OverflowError) as error:
            raise SavedRunError(
                "The broker's counts in this saved run are corrupted.", do="Save the run again."
            ) from error


def _unaccounted_for(finals: Sequence[Load], queues: Load | None) -> list[str]:
    """Return the workers whose totals may be too low, for a saved run that doesn't name them."""
    if queues is not None and queues.agrees(total(finals)):
        return []
    return [load.worker for load in finals if load.stale or load.late]


def _counts(load: Load) -> dict[str, Any]:
    """Return a load's fields, except for those that are saved separately so that the rows keep their format."""
    counts = asdict(replace(load, balance=None))
    del counts["balance"]
    del counts["at_least"]
    return counts


def _sample(
    time: float, ready: int, unacknowledged: int, loads: Sequence[Sequence[Any]], leader: str = "", *raft: Any
) -> Sample:
    """Return a sample of a saved run."""
    term, committed, *online = raft or (0, 0)
    counted = tuple(_load(*row) for row in loads)
    metrics = float(time), counted, int(ready), int(unacknowledged)
    return Sample(*metrics, str(leader), int(term), int(committed), tuple(map(str, online)))


def _with_depth(sample: Sample, depth: Sequence[int] | None) -> Sample:
    """Return a sample of a saved run with its ``api_depth``."""
    return sample if depth is None else replace(sample, api_depth=Depth(*map(int, depth)))


def _with_queues(sample: Sample, rows: Sequence[Sequence[Any]]) -> Sample:
    """Return a sample of a saved run with its ``queues``."""
    queues = tuple(
        QueueSample(str(name), None if depth is None else Depth(*map(int, depth)), tuple(map(str, consumers)))
        for name, depth, consumers in rows
    )
    return replace(sample, queues=queues)


def _with_balances(sample: Sample, balances: Sequence[Sequence[int] | None]) -> Sample:
    """Return a sample of a saved run with the ``balance`` of each load."""
    loads = tuple(
        load if balance is None else replace(load, balance=Balance(*map(int, balance)))
        for load, balance in zip(sample.loads, balances, strict=True)
    )
    return replace(sample, loads=loads)


def _load(worker: str, *counts: Any, **more: Any) -> Load:
    """Return a load of a saved run; TypeError for anything but a name and its counts."""
    if not isinstance(worker, str) or not all(isinstance(each, int) for each in (*counts, *more.values())):
        raise TypeError("a load must consist of a name and whole numbers")
    load = Load(worker, *counts, **more)
    if load.balance is not None:
        raise TypeError("a load has too many numbers")
    return load
