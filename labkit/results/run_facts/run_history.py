"""Compute the course of a run: who worked when, what crashed, what the broker closed, and what was lost."""

import math
from bisect import bisect_left
from collections.abc import Iterable, Iterator
from dataclasses import replace
from functools import cached_property
from operator import attrgetter
from typing import NamedTuple

from labkit.ledger import Kind, Ledger, Outcome, Span
from labkit.ledger.connections import Disconnect
from labkit.ledger.evidence import Evidence
from labkit.ledger.interventions import Intervention
from labkit.ledger.lab_actions import Action
from labkit.results.run_facts import cost
from labkit.results.run_facts.facts import RunFacts

BEFORE_END = 0.25  # seconds that a worker must leave before the end of the run to be worth a mention
SAME_MOMENT = 0.1  # seconds between a disconnect and the end of the deliveries that it took away
OUTAGE_MARGIN = 1.0  # seconds before and after an outage in which it explains a lost connection
IDLE_DIFFERENCE = 0.25  # share of the time that a worker must have worked less than another to be called idle
EQUAL_SHARES = 0.02  # shares of the time that differ by less count as the same
EXITS = (Kind.STOPPED, Kind.CRASHED)  # a process can die of the request to stop


class BlindSpot(NamedTuple):
    """A period in which a foreign worker was disconnected but still had these tasks, so it may have kept working."""

    worker: str
    start: float
    end: float
    task_ids: frozenset[str]

    def covers(self, worker: str, at: float) -> bool:
        return worker == self.worker and self.start - SAME_MOMENT <= at <= self.end


class Stint(NamedTuple):
    """One worker's time in the team: it was starting until it ``connected``, and it ``left`` at that time or infinity.

    A worker that left before it could connect has the same time for both.
    """

    worker: str
    requested: float
    connected: float
    left: float


class RunHistory:
    """What happened in one run, in real seconds since ``zero``, which is a time of its ledger.

    Get one with ``history_of``. Of a foreign worker, only deliveries, answers and disconnects are known.

    What a scaler did is part of the strategy, so it isn't among the ``crashes``, the ``interventions`` or the workers
    that ``left``. ``scaler_kills`` has the worker and the time of each scale-down that interrupted a task.
    """

    def __init__(self, facts: RunFacts, zero: float) -> None:
        ledger = facts.ledger
        self.ledger = ledger
        self.facts = facts
        self.records = facts.records
        self.zero = zero
        # The facts' times count from when a worker was there too, which can be later.
        self._offset = self.facts.start - self.zero
        self.spans = _delayed(self.facts.attempts, self._offset)
        self.closures = [
            replace(closure, time=max(0.0, closure.time - self.zero)) for closure in ledger.closures()
        ]
        self.downtimes = _downtimes_since(ledger, self.zero)
        self._departures = _departures(self.facts, self._offset)
        self.interventions = [
            deed._replace(time=deed.time - facts.start + self._offset) for deed in lab_interventions(facts)
        ]
        self.scaler_kills = sorted(
            {
                (attempt.worker, attempt.ended + self._offset)
                for attempt in facts.once(cost.scaler_interruptions)
            }
        )
        self._causes = {(deed.client, deed.time): deed for deed in self.interventions if deed.effect}
        self.unseen_kills = [deed for deed in self.causes_of(None) if deed.action is Action.KILL]
        self.crashes = self._departed(Kind.CRASHED)
        self.end = self._find_end()
        self.lost_connections = self._find_lost_connections()
        self.connected = self._connected_periods()
        self.paused = self._paused_periods()
        self.blind_spots = self._find_blind_spots()
        self.workers = facts.conditions.in_order(
            {span.worker for span in self.spans} | {name for name, *_ in self.connected}
        )
        self.lost = _last_holders(self.facts)
        # By worker that acknowledges before it works: the seconds from delivery to acknowledgement
        self.early_acks: dict[str, float] = {}
        if any(record.foreign for record in self.records.values()):
            self.early_acks = ledger.early_acks(ledger.deliveries())

    @cached_property
    def stints(self) -> list[Stint]:
        """When workers were starting and running. Several can have the same name, one after another."""
        return [
            Stint(worker, *(max(0.0, time + self._offset) for time in times))
            for worker, *times in _stints(self.facts)
        ]

    def cause(self, worker: str, at: float) -> Intervention | None:
        """Return what the lab did to end the worker's connection at this time, if anything."""
        return self._causes.get((worker, at))

    def causes_of(self, effect: Kind | None) -> list[Intervention]:
        """Return what the lab did that had this effect since ``zero``; for None, what had no visible effect."""
        return [
            deed
            for deed in self.interventions
            if deed.effect is effect and (effect is None or deed.time >= 0)
        ]

    def _departed(self, kind: Kind) -> list[tuple[str, float]]:
        """Return the workers whose connection ended in this way, and when."""
        return [(name, departure.time) for name, departure in self._departures if departure.kind is kind]

    def _find_end(self) -> float:
        """Return the time of the last thing that a timeline shows."""
        ends = [0.0]
        ends += [span.ended for span in self.spans]
        ends += [closure.time for closure in self.closures]
        ends += [at for _, at in self.crashes]
        ends += [end for _, end in self.downtimes]
        if any(record.evidence is Evidence.DELIVERIES for record in self.records.values()):
            # Nothing shows how long such a worker was busy, so the run lasts until its last event or the cleanup.
            ends += [at - self.zero for at in self.ledger.columns()[0][-1:]]
            if self.ledger.cleanup is not None:
                ends.append(self.ledger.cleanup.time - self.zero)
        return max(ends)

    def _find_lost_connections(self) -> list[tuple[str, float, str]]:
        """Return who lost a connection, when and why, except during an outage, which breaks all of them."""
        return [
            (name, departure.time, departure.reason or "reason unknown")
            for name, departure in self._departures
            if departure.kind is Kind.DISCONNECTED and not self._is_near_outage(departure.time)
        ]

    def _is_near_outage(self, at: float) -> bool:
        return any(start - OUTAGE_MARGIN < at < stop + OUTAGE_MARGIN for start, stop in self.downtimes)

    def _connected_periods(self) -> list[tuple[str, float, float]]:
        """Return the worker, the start and the end of each connection."""
        return [
            (name, start + self._offset, self.end if stop == math.inf else stop + self._offset)
            for name, times in self.facts.connections.items()
            for start, stop in times.connected
        ]

    def _paused_periods(self) -> list[tuple[str, float, float]]:
        """Return the worker, the start and the end of each pause that began before the run ended."""
        return [
            (name, start + self._offset, min(stop + self._offset, self.end))
            for name, times in self.facts.connections.items()
            for start, stop in times.paused
            if start + self._offset < self.end
        ]

    def _find_blind_spots(self) -> list[BlindSpot]:
        """Return the periods from a foreign worker's disconnect to its reconnect or death, if it was holding tasks."""
        unsettled = sorted(
            (span for span in self.spans if span.how in ("back", "unanswered")), key=attrgetter("ended")
        )
        ends = [span.ended for span in unsettled]
        blind_spots = []
        for worker, at in self._departed(Kind.DISCONNECTED):
            if not self.is_foreign(worker):
                continue
            nearby = unsettled[bisect_left(ends, at - SAME_MOMENT) : bisect_left(ends, at + SAME_MOMENT)]
            task_ids = frozenset(span.task_id for span in nearby if span.worker == worker)
            end = self._next_connection(worker, at)
            for kill in self.unseen_kills:
                if kill.client == worker and at - SAME_MOMENT < kill.time < end:
                    end = kill.time if kill.time > at + SAME_MOMENT else at
            if task_ids and end > at:
                blind_spots.append(BlindSpot(worker, at, end, task_ids))
        return blind_spots

    def _next_connection(self, worker: str, at: float) -> float:
        """Return when the worker next connects, or the end of the run if it never does."""
        starts = (start for name, start, _ in self.connected if name == worker and start >= at)
        return min(starts, default=self.end)

    def is_blind(self, worker: str, at: float) -> bool:
        """Return True if this moment is in one of the worker's blind spots."""
        return any(gap.covers(worker, at) for gap in self.blind_spots)

    def possible_repeats(self) -> set[str]:
        """Return the redelivered tasks that a disconnected worker may already have processed."""
        redelivered = {span.task_id: span.delivered for span in self.spans if span.redelivered}
        return {
            task_id
            for gap in self.blind_spots
            for task_id in gap.task_ids
            if redelivered.get(task_id, -math.inf) >= gap.start - SAME_MOMENT
        }

    @property
    def rows(self) -> list[str]:
        """The workers, and other clients of which the broker closed something; each has a row."""
        return list(dict.fromkeys([*self.workers, *(one.name for one in self.closures)]))

    @property
    def downtime(self) -> float:
        """How long the broker was down in total."""
        return sum(end - start for start, end in self.downtimes)

    @property
    def left(self) -> list[tuple[str, float]]:
        """The workers that left before the end of the run, and when."""
        return self.left_before(self.end)

    def left_before(self, end: float) -> list[tuple[str, float]]:
        """Return the workers that left well before this time, and when."""
        return [(name, at) for name, at in self._departed(Kind.STOPPED) if at < end - BEFORE_END]

    @property
    def active_workers(self) -> list[str]:
        """The workers that received at least one task."""
        return [name for name in self.workers if self.records[name].delivered]

    def tasks_of(self, worker: str) -> int:
        """Return how many tasks a worker finished, acknowledged or received, depending on what the lab can see."""
        record = self.records[worker]
        if record.evidence is Evidence.WORK:
            return self.facts.tasks_per_worker.get(worker, 0)
        return record.done if record.evidence is Evidence.ANSWERS else record.delivered

    def worked_alike(self, workers: Iterable[str]) -> bool:
        """Return True if these workers had the same number of tasks, and were about equally busy."""
        names = list(workers)
        shares = [self.busy_shares[name] for name in names]
        return len(set(map(self.tasks_of, names))) == 1 and max(shares) - min(shares) < EQUAL_SHARES

    def idlest(self) -> tuple[list[str], float] | None:
        """Return the least busy workers and their idle share, if others are known to have been much busier."""
        busy = self.busy_shares
        # A worker that acknowledges before it works may be busy while it holds nothing.
        if self.early_acks or any(self.records[name].evidence is Evidence.DELIVERIES for name in busy):
            return None
        least = min(busy.values())
        if max(busy.values()) - least < IDLE_DIFFERENCE:
            return None
        return [name for name, share in busy.items() if round(share, 2) == round(least, 2)], 1 - least

    @cached_property
    def busy_shares(self) -> dict[str, float]:
        """The share of the time until ``end`` in which each worker's slots were busy, while the worker was there."""
        begin = -self._offset
        return {name: self.facts.busy_share(name, begin, begin + self.end) for name in self.workers}

    def is_foreign(self, worker: str) -> bool:
        """Return True if only deliveries and answers are seen of the worker."""
        return self.records[worker].work_hidden

    @property
    def any_foreign(self) -> bool:
        """True if there is a foreign worker."""
        return any(map(self.is_foreign, self.workers))


def history_of(facts: RunFacts, zero: float | None = None) -> RunHistory:
    """Return the course of a run. By default, its times count from the first task, or else the first connection."""
    if zero is None:
        zero = facts.start if facts.first_task is None else facts.first_task
    return facts.once(RunHistory, zero)


def is_scale_down(facts: RunFacts, worker: str, time: float, kind: Kind | None) -> bool:
    """Return True if a worker's connection ended because the scaler removed it. ``time`` counts from the start."""
    return facts.scaling is not None and kind in EXITS and facts.scaling.removed(worker, time)


def lab_interventions(facts: RunFacts) -> list[Intervention]:
    """Return what the lab did to the run, without the stops and kills that were its scaler's."""
    return [
        deed
        for deed in facts.interventions
        if not is_scale_down(facts, deed.client, deed.time - facts.start, deed.effect)
    ]


def _stints(facts: RunFacts) -> Iterator[Stint]:
    """Yield the stints, with times that count from the start."""
    if facts.scaling is None:
        for worker, begin, end in facts.once(cost.running_periods):
            yield Stint(worker, begin, begin, end if end < facts.once(cost.end_of_run) else math.inf)
        return
    for shift in facts.scaling.shifts:
        periods = facts.connections[shift.worker].connected if shift.worker in facts.connections else []
        begins = (begin for begin, end in periods if begin < shift.left and end > shift.requested)
        connected = min(begins, default=shift.left)
        # The first workers are already running when the scaler takes charge of them.
        yield Stint(shift.worker, min(shift.requested, connected), connected, shift.left)


def _delayed(spans: list[Span], offset: float) -> list[Span]:
    """Return the spans with ``offset`` seconds added to their times."""
    if not offset:
        return spans
    return [
        replace(
            span, delivered=span.delivered + offset, started=span.started + offset, ended=span.ended + offset
        )
        for span in spans
    ]


def _departures(facts: RunFacts, offset: float) -> list[tuple[str, Disconnect]]:
    """Return each disconnect with its worker, in order, and with ``offset`` seconds added to its time."""
    departures = [
        (name, disconnect._replace(time=disconnect.time + offset))
        for name, times in facts.connections.items()
        for disconnect in times.disconnects
        if disconnect.time + offset >= 0 and not is_scale_down(facts, name, disconnect.time, disconnect.kind)
    ]
    return sorted(departures, key=lambda departure: departure[1].time)


def _downtimes_since(ledger: Ledger, zero: float) -> list[tuple[float, float]]:
    """Return the start and the end of each outage, in seconds since ``zero``."""
    return [(max(start - zero, 0.0), end - zero) for start, end in ledger.downtimes() if end > zero]


def _last_holders(facts: RunFacts) -> dict[str, str | None]:
    """Return the worker that last held each lost task, by task ID; None if the task was never delivered."""
    if not facts.counts.lost:
        return {}
    ledger = facts.ledger
    holders: dict[str, str | None] = dict.fromkeys(ledger.task_ids(Outcome.LOST))
    names = ledger.workers
    for delivery in ledger.deliveries():
        if (task_id := ledger.task_id(delivery.task)) in holders:
            holders[task_id] = names[delivery.worker]
    return holders
