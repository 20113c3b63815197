"""Collect what a timeline shows of a run: who worked when, what crashed, what the broker closed, what was lost."""

from __future__ import annotations

import math
from bisect import bisect_left
from collections.abc import Iterator
from dataclasses import replace
from operator import attrgetter
from typing import NamedTuple

from labkit.charts.chart_input import ChartInput
from labkit.ledger import Kind, Ledger, Outcome, Span
from labkit.ledger.connections import Disconnect
from labkit.ledger.evidence import Evidence
from labkit.results.facts import RunFacts
from labkit.words import called, some

MOST_NAMED = 6  # events in a sentence
BEFORE_END = 0.25  # seconds that a worker must leave before the end of the run to be worth a mention
SAME_MOMENT = 0.1  # seconds between a disconnect and the end of the deliveries that it took away
OUTAGE_MARGIN = 1.0  # seconds before and after an outage in which it explains a lost connection
_IF_REDELIVERED = {
    "finished": "redelivered",
    "acknowledged": "redelivered",
    "held": "held again",
    "handed over": "handed over again",
}


class BlindSpot(NamedTuple):
    """A period in which a foreign worker was disconnected but still had these tasks, so it may have kept working."""

    worker: str
    start: float
    end: float
    task_ids: frozenset[str]

    def covers(self, worker: str, at: float) -> bool:
        return worker == self.worker and self.start - SAME_MOMENT <= at <= self.end


def style_of(span: Span) -> str:
    """Return what became of a delivery, as a key of ``timeline_styles.STYLES``."""
    if span.redelivered and span.how in _IF_REDELIVERED:
        return _IF_REDELIVERED[span.how]
    return "crashed" if span.how == "stopped" else span.how


def waited(span: Span) -> bool:
    """Return True if the task waited at a foreign worker before the worker began it, or still waits there."""
    return span.lane is None or (
        span.how in ("acknowledged", "rejected", "delayed", "back", "unanswered", "held")
        and span.delivered < span.started
    )


class RunHistory:
    """What happened in one run; times in real seconds since ``zero``, a time of its ledger.

    By default, ``zero`` is when the first task was published.

    Of a foreign worker only deliveries, answers and the end of its connection are known.
    """

    def __init__(self, run: ChartInput, zero: float | None = None) -> None:
        ledger = run.ledger
        self.ledger = ledger
        self.facts = run.facts
        self.records = self.facts.records
        self.zero = _start_time(run) if zero is None else zero
        # The facts' times count from when a worker was there too, which can be later.
        self._offset = self.facts.start - self.zero
        self.spans = _delayed(self.facts.attempts, self._offset)
        self.closures = [
            replace(closure, time=max(0.0, closure.time - self.zero)) for closure in ledger.closures()
        ]
        self.downtimes = _downtimes_since(ledger, self.zero)
        self._departures = _departures(self.facts, self._offset)
        self.crashes = self._departed(Kind.CRASHED)
        self.end = self._find_end()
        self.lost_connections = self._find_lost_connections()
        self.connected = self._connected_periods()
        self.paused = self._paused_periods()
        self.blind_spots = self._find_blind_spots()
        self.workers = run.in_order(
            {span.worker for span in self.spans} | {name for name, *_ in self.connected}
        )
        self.lost = _last_holders(self.facts)
        # By worker that acknowledges before it works: the seconds from delivery to acknowledgement
        self.early_acks: dict[str, float] = {}
        if any(record.foreign for record in self.records.values()):
            self.early_acks = ledger.early_acks(ledger.deliveries())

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
            # Nothing shows how long such a worker was busy, so the run lasts until its last event.
            ends += [at - self.zero for at in self.ledger.columns()[0][-1:]]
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
        """Return the periods from a foreign worker's disconnect to its reconnect, if it was holding tasks."""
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
            if task_ids and (end := self._next_connection(worker, at)) > at:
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
    def left(self) -> list[tuple[str, float]]:
        """The workers that left before the end, and when."""
        return [(name, at) for name, at in self._departed(Kind.STOPPED) if at < self.end - BEFORE_END]

    def styles(self) -> set[str]:
        """Return the styles that its bars have."""
        styles = {style_of(span) for span in self.spans if span.lane is not None}
        if any(map(waited, self.spans)):
            styles.add("waiting")
        if self.blind_spots:
            styles.add("unknown")
        return styles

    def busy_shares(self) -> dict[str, float]:
        """Return by worker the share of the timeline in which it worked."""
        busy = self.facts.busy_seconds
        return {name: min(1.0, busy.get(name, 0.0) / max(self.end, 1e-9)) for name in self.workers}

    def is_foreign(self, worker: str) -> bool:
        """Return True if only deliveries and answers are seen of the worker."""
        return self.records[worker].work_hidden

    @property
    def any_foreign(self) -> bool:
        """True if there is a foreign worker."""
        return any(map(self.is_foreign, self.workers))

    def crash_word(self, worker: str) -> str:
        """Return what happened to a worker that crashed, as far as it is known."""
        return "disconnected unexpectedly" if self.is_foreign(worker) else "crashed"

    def disconnects(self) -> list[tuple[float, str, str]]:
        """Return when workers disconnected, how, and why if that is worth a word."""
        found = [
            (at, f"{called(name)} {self.crash_word(name)}", "") for name, at in dict(self.crashes).items()
        ]
        found += [(at, f"{called(name)} stopped", "") for name, at in self.left]
        found += [
            (at, f"{called(name)}'s connection dropped", f" ({why})")
            for name, at, why in self.lost_connections
        ]
        return sorted(found)

    def period(self, start: float, end: float) -> str:
        """Return a period in the workload's own units: "from 1.0 s to 2.5 s"."""
        return f"from {self.facts.time_text(start)} to {self.facts.time_text(end)}"

    def trouble(self) -> Iterator[str]:
        """Yield when the broker was down, and when workers disconnected, in a sentence each."""
        for start, end in self.downtimes:
            yield f"The broker was down {self.period(start, end)}."
        if found := [f"{what} at {self.facts.time_text(at)}{why}" for at, what, why in self.disconnects()]:
            yield f"{some(found, MOST_NAMED)}."

    def pause_word(self, worker: str) -> str:
        """Return "paused" for a worker of the lab, and "frozen" for a process that was suspended."""
        return "frozen" if self.is_foreign(worker) else "paused"

    def early_ack_note(self, worker: str) -> str:
        """Return what to note beside the bars of a worker that acknowledges before it works; "" for any other."""
        if (held := self.early_acks.get(worker)) is None:
            return ""
        after = self.facts.time_text(max(0.001, held))
        return f"acknowledges {after} after delivery, so the bars may not show the actual work"


def _start_time(run: ChartInput) -> float:
    """Return the ledger's time of the first task, or else of the first connection or sample."""
    first_task = run.ledger.first_task_time()
    if first_task is not None:
        return first_task
    starts = [run.facts.start] if run.facts.connections else []
    starts += [sample.time for sample in run.loads.samples]
    return min(starts, default=0.0)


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
        if disconnect.time + offset >= 0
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
