"""Collect what a timeline shows of a run: who worked when, what crashed, what the broker closed, what was lost."""

from __future__ import annotations

import math
from bisect import bisect_left
from collections.abc import Iterator
from dataclasses import replace
from operator import attrgetter
from typing import NamedTuple

from labkit.charts.chart_input import ChartInput
from labkit.ledger import Kind, Outcome, Span
from labkit.ledger.evidence import Evidence
from labkit.words import called, seconds, some

MOST_NAMED = 6  # events in a sentence
BEFORE_END = 0.25  # seconds that a worker must leave before the end of the run to be worth a mention
SAME_MOMENT = 0.1  # seconds between a disconnect and the end of the deliveries that it took away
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
    """What happened in one run; times in seconds since its first task was published.

    Of a foreign worker only deliveries, answers and the end of its connection are known.
    """

    def __init__(self, run: ChartInput) -> None:
        self.ledger = ledger = run.ledger
        self.records, deliveries = ledger.worker_records(), ledger.deliveries()
        earlier = ledger.left_before_first_task()
        times = {name: each for name, each in ledger.connection_times().items() if name not in earlier}
        if (zero := ledger.first_task_time()) is None:
            begins = [one.connected[0][0] for one in times.values() if one.connected]
            zero = min([*begins, *(sample.time for sample in run.loads.samples)], default=0.0)
        self.zero = zero
        self.spans = ledger.spans(deliveries)
        for span in self.spans:
            for name in ("delivered", "started", "ended"):
                setattr(span, name, getattr(span, name) - zero)
        self.closures = [replace(one, time=max(0.0, one.time - zero)) for one in ledger.closures()]
        self.downtimes = [
            (max(start - zero, 0.0), end - zero) for start, end in ledger.downtimes() if end > zero
        ]
        ended = [(one.time - zero, name, one) for name, each in times.items() for one in each.disconnects]
        ended = sorted((each for each in ended if each[0] >= 0), key=lambda each: each[0])
        self.crashes = [(name, at) for at, name, one in ended if one.kind is Kind.CRASHED]
        ends = [span.ended for span in self.spans] + [one.time for one in self.closures]
        ends += [at for _, at in self.crashes] + [end for _, end in self.downtimes]
        if any(record.evidence is Evidence.DELIVERIES for record in self.records.values()):
            # How long it worked is not seen: until the last event.
            ends += [at - zero for at in ledger.columns()[0][-1:]]
        self.end = end = max([*ends, 0.0])
        self._stopped = [(name, at) for at, name, one in ended if one.kind is Kind.STOPPED]
        # When, and why; while the broker is down all connections break
        self.lost_connections = [
            (name, at, one.reason or "reason unknown")
            for at, name, one in ended
            if one.kind is Kind.DISCONNECTED
            and not any(start - 1 < at < stop + 1 for start, stop in self.downtimes)
        ]
        # The worker, from, to
        self.connected = [
            (name, start - zero, end if stop == math.inf else stop - zero)
            for name, each in times.items()
            for start, stop in each.connected
        ]
        self.blind_spots = self._find_blind_spots(
            [(name, at) for at, name, one in ended if one.kind is Kind.DISCONNECTED and self.is_foreign(name)]
        )
        self.paused = [
            (name, start - zero, min(stop - zero, end))
            for name, each in times.items()
            for start, stop in each.paused
            if start - zero < end
        ]
        self.workers = run.in_order(
            {span.worker for span in self.spans} | {name for name, *_ in self.connected}
        )
        # By lost task: the worker that had it last
        self.lost: dict[str, str | None] = dict.fromkeys(ledger.task_ids(Outcome.LOST))
        names = ledger.workers
        for one in deliveries if self.lost else ():
            if (task_id := ledger.task_id(one.task)) in self.lost:
                self.lost[task_id] = names[one.worker]
        # Workers that acknowledge before they work: seconds after the delivery
        foreign = any(record.foreign for record in self.records.values())
        self.early_acks = ledger.early_acks(deliveries) if foreign else {}

    def _find_blind_spots(self, disconnects: list[tuple[str, float]]) -> list[BlindSpot]:
        """Return the period from each of these disconnects to the reconnect, if the worker was holding tasks."""
        unsettled = sorted(
            (span for span in self.spans if span.how in ("back", "unanswered")), key=attrgetter("ended")
        )
        ends = [span.ended for span in unsettled]
        blind_spots = []
        for worker, at in disconnects:
            nearby = unsettled[bisect_left(ends, at - SAME_MOMENT) : bisect_left(ends, at + SAME_MOMENT)]
            if task_ids := frozenset(span.task_id for span in nearby if span.worker == worker):
                reconnects = (start for name, start, _ in self.connected if name == worker and start >= at)
                blind_spots.append(BlindSpot(worker, at, min(reconnects, default=self.end), task_ids))
        return [gap for gap in blind_spots if gap.end > gap.start]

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
        return [(name, at) for name, at in self._stopped if at < self.end - BEFORE_END]

    def styles(self) -> set[str]:
        """Return the styles that its bars have."""
        styles = {style_of(span) for span in self.spans if span.lane is not None}
        if any(map(waited, self.spans)):
            styles.add("waiting")
        if self.blind_spots:
            styles.add("unknown")
        return styles

    def busy_shares(self) -> dict[str, float]:
        """Return by worker the share of the time in which it worked."""
        busy = self.ledger.busy_seconds(self.zero + self.end)
        return {name: busy[name] / max(self.end, 1e-9) for name in self.workers}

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
            (at, f"{called(name)} lost its connection", f" ({why})")
            for name, at, why in self.lost_connections
        ]
        return sorted(found)

    def trouble(self) -> Iterator[str]:
        """Yield when the broker was down, and when workers disconnected, in a sentence each."""
        for start, end in self.downtimes:
            yield f"The broker was down from {seconds(start)} to {seconds(end)}."
        if found := [f"{what} at {seconds(at)}{why}" for at, what, why in self.disconnects()]:
            yield f"{some(found, MOST_NAMED)}."

    def pause_word(self, worker: str) -> str:
        """Return "paused" for a worker of the lab, and "frozen" for a process that was suspended."""
        return "frozen" if self.is_foreign(worker) else "paused"

    def early_ack_note(self, worker: str) -> str:
        """Return what to note beside the bars of a worker that acknowledges before it works; "" for any other."""
        if (held := self.early_acks.get(worker)) is None:
            return ""
        after = f"{max(1, round(held * 1000))} ms"
        return f"acknowledges {after} after delivery, so the bars may not show the actual work"
