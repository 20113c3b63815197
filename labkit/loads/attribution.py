"""Decide which of the API's final counts are a run's exact totals, and which are only lower bounds.

A closed channel's last counts are missing from its own report, but not from its queue's. The queue's counters, however,
can include an earlier run's messages, and they start over after a restart. The ledger only confirms or contradicts what
the API reported: no number is taken from it.
"""

from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import Any

from labkit.base.words import natural
from labkit.ledger import Kind, Ledger
from labkit.loads.load import COUNTED, Load, total
from labkit.loads.reconcile import expected_loads

TOTALS = ("delivered", "acknowledged")


class Attribution:
    """The final counts of a run.

    Args:
        reported: What each worker's own channels reported.
        ledger: The run's ledger.
        settled: True if the counts had stopped changing.
        carryover: The most messages of earlier runs that the counters may include.
        already_connected: The workers with a channel that is older than the run.
    """

    def __init__(
        self,
        reported: Mapping[str, Load],
        ledger: Ledger,
        *,
        settled: bool,
        carryover: int,
        already_connected: Collection[str],
    ) -> None:
        self._ledger = ledger
        self._settled = settled
        self._carryover = carryover
        self._expected = expected_loads(ledger)
        self._records = ledger.worker_records()
        # Some left before the broker showed them at all, or it is too busy to have shown them yet.
        self._reported = {name: Load(name, late=True) for name in self._expected}
        for name, load in reported.items():
            # A channel's totals arrive before its first report of unacknowledged messages.
            self._reported[name] = replace(load, late=load.late and not load.delivered)
            if carryover and self._may_include_carryover(load, name in already_connected):
                self._reported[name] = _reduced(self._reported[name], carryover)
        # The workers with a channel whose last counts the API may not have shown.
        self._interrupted = {name for name, load in reported.items() if load.stale}
        for name, record in self._records.items():
            has_disconnected = record.connections > 1 or record.state != "connected"
            is_unlisted = record.delivered > 0 and name not in reported
            if name in self._reported and (has_disconnected or is_unlisted):
                self._interrupted.add(name)

    def queue_totals(self, counted: Load | None) -> Load | None:
        """Return what the queues ``counted``, or None if some of it may not belong to this run."""
        if counted is None:
            return None
        known = total({**self._reported, **self._expected}.values())
        is_known = all(
            name in self._expected or not (load.stale or load.at_least)
            for name, load in self._reported.items()
        )
        if is_known and counted.agrees(known, TOTALS):
            return replace(counted, at_least=counted.at_least and self._may_have_unread_deliveries())
        if self._carryover:
            return None
        if is_known and self._expected and not self._can_explain(counted, known):
            return None
        is_behind = counted.is_behind(known) or counted.is_behind(total(self._reported.values()))
        return replace(counted, at_least=counted.at_least or is_behind or not self._settled)

    def worker_totals(self, queues: Load | None) -> dict[str, Load]:
        """Return each worker's totals, given the result of ``queue_totals``."""
        final = {}
        for name in sorted(self._reported, key=natural):
            load = self._reported[name]
            final[name] = replace(load, at_least=not self._is_exact(load, queues))
        # A process without a tap may have died before the API listed it, and then has a share of the remainder.
        unobserved = {setup.name for setup in self._ledger.routing.roster} - self._records.keys()
        if not unobserved <= final.keys():
            return final
        inexact = [load for load in final.values() if load.at_least]
        if queues is not None and len(inexact) == 1 and inexact[0].worker in self._interrupted:
            name = inexact[0].worker
            others = total(load for load in final.values() if load.worker != name)
            final[name] = _remainder(final[name], queues, others)
        return final

    def _may_include_carryover(self, load: Load, was_connected: bool) -> bool:
        expected = self._expected.get(load.worker)
        if expected is None:
            return was_connected
        # The API may not have listed the channel of a tap's client yet when the run began.
        may_be_older = was_connected or (self._records[load.worker].foreign and not load.stale)
        return may_be_older and expected.is_behind(load)

    def _can_explain(self, counted: Load, known: Load) -> bool:
        """Return True if this run can account for whatever the queues counted beyond the ``known`` totals."""
        # The ledger doesn't say whether a worker rejected a dead letter, or republished and acknowledged it.
        dead_letters = sum(event.worker is not None for event in self._ledger.events({Kind.DEAD_LETTERED}))
        if counted.acknowledged > known.acknowledged + dead_letters:
            return False
        if counted.delivered <= max(known.delivered, total(self._reported.values()).delivered):
            return True
        # A worker may have disconnected before it read its last deliveries.
        first_deliveries = counted.delivered - counted.redelivered
        return bool(self._interrupted) and first_deliveries <= self._ledger.counts().published

    def _is_exact(self, load: Load, queues: Load | None) -> bool:
        expected = self._expected.get(load.worker)
        if load.at_least or (expected is not None and load.is_behind(expected)):
            return False
        if load.worker not in self._interrupted:
            return self._settled or expected is not None
        is_confirmed = expected is not None and load.agrees(expected, TOTALS)
        if queues is None or queues.at_least:
            return is_confirmed and not self._may_have_unread_deliveries()
        if queues.agrees(total(self._reported.values()), TOTALS):
            return True
        return is_confirmed and queues.agrees(total(self._expected.values()), TOTALS)

    def _may_have_unread_deliveries(self) -> bool:
        """Return True if a worker disconnected, and the ledger lacks the first delivery of some task."""
        read = total(self._expected.values())
        return bool(self._interrupted) and read.delivered - read.redelivered < self._ledger.counts().published


def _reduced(load: Load, messages: int) -> Load:
    """Return the lower bound that remains if this many messages were an earlier run's."""
    counts: dict[str, Any] = {
        what: max(getattr(load, what) - messages, 0) for what in (*COUNTED, "automatic")
    }
    return replace(load, **counts, at_least=True)


def _remainder(load: Load, queues: Load, others: Load) -> Load:
    """Return the load of a worker with a closed channel: what the queues counted and no other worker had."""
    rest = {what: getattr(queues, what) - getattr(others, what) for what in COUNTED}
    if any(rest[what] < getattr(load, what) for what in rest):
        return load  # the queues' counts are older than this worker's
    automatic = min(max(queues.automatic - others.automatic, load.automatic), rest["delivered"])
    return replace(load, **rest, automatic=automatic, stale=True, late=False, at_least=queues.at_least)
