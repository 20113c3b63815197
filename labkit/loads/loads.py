"""Keep what the broker counted in a run: samples on the way, and the final counts."""

from collections.abc import Mapping, Sequence
from dataclasses import asdict, replace
from typing import Any

lazy from pandas import DataFrame

from labkit.base.words import plural
from labkit.errors import SavedRunError
from labkit.ledger import Ledger
from labkit.loads.load import Balance, Load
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
        statistics_age: How old this broker's statistics can be, in seconds. If it is None, the samples have no
            ``api_depth`` either.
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
            columns = (saved[name] for name in ("samples", "balances", "api_depths", "queues"))
            age = saved["statistics_age"]
            queues = None
            if saved["total"]:
                queues = replace(_load(**saved["total"]), at_least=bool(saved["total_at_least"]))
            inexact = set(saved["at_least"])
            return cls(
                final={load.worker: replace(load, at_least=load.worker in inexact) for load in finals},
                samples=[_sample(*parts) for parts in zip(*columns, strict=True)],
                total=queues,
                settled=bool(saved["settled"]),
                problem=str(saved["problem"]),
                statistics_age=None if age is None else float(age),
                note=str(saved["note"]),
            )
        except (KeyError, TypeError, ValueError, OverflowError) as error:
            raise SavedRunError(
                "The broker's counts in this saved run are corrupted.", do="Save the run again."
            ) from error


def _counts(load: Load) -> dict[str, Any]:
    """Return a load's fields, except for those that are saved separately so that the rows keep their format."""
    counts = asdict(replace(load, balance=None))
    del counts["balance"]
    del counts["at_least"]
    return counts


def _sample(
    row: Sequence[Any], balances: Sequence[Any], depth: Sequence[int] | None, queues: Sequence[Sequence[Any]]
) -> Sample:
    """Return a sample of a saved run, from its row and the parts that are saved beside it."""
    time, ready, unacknowledged, counts, *raft = row
    leader, term, committed, *online = raft or ("", 0, 0)
    loads = tuple(
        replace(_load(*load), balance=None if balance is None else Balance(*map(int, balance)))
        for load, balance in zip(counts, balances, strict=True)
    )
    metrics = float(time), loads, int(ready), int(unacknowledged)
    cluster = str(leader), int(term), int(committed), tuple(map(str, online))
    per_queue = tuple(
        QueueSample(str(name), _depth(own), tuple(map(str, consumers))) for name, own, consumers in queues
    )
    return Sample(*metrics, *cluster, api_depth=_depth(depth), queues=per_queue)


def _depth(saved: Sequence[int] | None) -> Depth | None:
    return None if saved is None else Depth(*map(int, saved))


def _load(worker: str, *counts: Any, **more: Any) -> Load:
    """Return a load of a saved run; TypeError for anything but a name and its counts."""
    if not isinstance(worker, str) or not all(isinstance(each, int) for each in (*counts, *more.values())):
        raise TypeError("a load must consist of a name and whole numbers")
    load = Load(worker, *counts, **more)
    if load.balance is not None:
        raise TypeError("a load has too many numbers")
    return load
