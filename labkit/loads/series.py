"""Turn the management API's samples into load over time, with gaps wherever the API had no number.

The API never says "unknown". For a new channel or queue it reports zeros until the first real statistics arrive, and
those zeros must not be mistaken for an idle worker or an empty queue. Neither must the zeros that it keeps reporting
for a moment after the first task.
"""

import bisect
import itertools
import math
from collections.abc import Mapping, Sequence
from dataclasses import replace

from labkit.loads.curve import Curve, Peak, Period, highest, merged, periods, summed, without
from labkit.loads.handover import find_handover
from labkit.loads.load import Load, total
from labkit.loads.ownership import QueueHistory, queue_histories
from labkit.loads.readings import FAST_LAG, SLOW_LAG, Reading, limited, readings
from labkit.loads.samples import Depth, Sample, SampledLoads
from labkit.management.api_objects import FRESH_AGE


class LoadSeries:
    """The load of one run over time: ``ready`` in all queues, and unacknowledged at each of the ``workers``.

    Args:
        loads: The samples and the final counts.
        origin: When the first task was published, in seconds on the samples' clock. Times count from there, or from
            the first sample if it is None.
        scrolls: True if ``origin`` is only the left edge of a scrolling chart.
        presence: If a scaler started and removed the workers, the periods in which each of them was connected, counting
            from ``origin``. The API can't tell an absent worker from a silent one, and is slow to drop a channel.

    Attributes:
        lag: How old the API's numbers can be.
        samples: The sample at each of the ``times``.
        handover: The tasks that were redelivered because workers disconnected, if there were any.
        queues: Each queue with its consumers. If the run didn't record them, this and the next three are empty.
        own: By worker, the ready messages that were waiting for it alone.
        shared: By queue, the ready messages that any of its consumers could take.
        unconsumed: By queue, the ready messages that had no consumer, if other queues had one.
    """

    def __init__(
        self,
        loads: SampledLoads,
        origin: float | None = None,
        *,
        scrolls: bool = False,
        presence: Mapping[str, Sequence[Period]] | None = None,
    ) -> None:
        samples = sorted(loads.samples, key=lambda sample: sample.time)
        self.loads = loads
        self.has_origin = origin is not None and not scrolls
        if origin is None:
            origin = samples[0].time if samples else 0.0
        self.slow_statistics = (loads.statistics_age or FRESH_AGE) > FRESH_AGE
        self.lag = SLOW_LAG if self.slow_statistics else FAST_LAG
        # The samples from before the origin aren't drawn, but they help to interpret the first ones that are.
        self._all_times = [sample.time - origin for sample in samples]
        self._skipped = bisect.bisect_left(self._all_times, 0.0)
        self.times = self._all_times[self._skipped :]
        self.samples = samples[self._skipped :]
        self.duration = max(self.times, default=0.0)
        # Without the API's depths, there is only the number of ready messages that the lab asked for over AMQP.
        self.ready_from_api = loads.statistics_age is not None
        self.ready = self._ready_curve(self.samples)
        self._presence = presence
        # In a scrolling chart or a scaled run, its totals would span many disconnects.
        self.handover = find_handover(loads) if presence is None and not scrolls else None
        self._first_counted = self._first_counted_delivery(self.samples)
        self._totals_are_complete = _has_complete_totals(loads)
        by_name = [{load.worker: load for load in sample.loads} for sample in samples]
        names = dict.fromkeys(itertools.chain(loads.final, *by_name, presence or ()))
        self.workers = {name: self._worker_curve(name, [row.get(name) for row in by_name]) for name in names}
        self.queues = queue_histories(samples)
        if presence is not None:
            # A scaler's workers share their queue, even if no sample shows two of them together.
            self.queues = [replace(queue, owners=[]) for queue in self.queues]
        self.own = self._own_curves()
        self.shared: dict[str, Curve] = {}
        self.unconsumed: dict[str, Curve] = {}
        has_consumers = any(queue.consumers for queue in self.queues)
        for queue in (queue for queue in self.queues if not queue.owners):
            curve = self._depth_curve(queue.depths[self._skipped :])
            if queue.consumers or not has_consumers:
                self.shared[queue.name] = curve
            else:
                self.unconsumed[queue.name] = curve

    def load_of(self, worker: str) -> Curve:
        """Return a worker's whole load: its unacknowledged messages and the ready ones in its own queues."""
        return summed([curves[worker] for curves in (self.workers, self.own) if worker in curves])

    @property
    def worker_peak(self) -> int:
        """The most unacknowledged messages that were reported for any one worker."""
        return max((curve.peak for curve in self.workers.values()), default=0)

    @property
    def real_worker_peak(self) -> Peak:
        """The range in which the highest load of any one worker lies."""
        return highest(curve.real_peak for curve in self.workers.values())

    @property
    def unknown_share(self) -> float:
        """The share of all curves for which the API had no data, from 0 to 1."""
        curves = [self.ready, *self.workers.values()]
        unknown = sum(end - start for curve in curves for start, end in curve.gaps)
        return unknown / (self.duration * len(curves)) if self.duration else 1.0

    def _ready_curve(self, samples: Sequence[Sample]) -> Curve:
        if self.ready_from_api:
            return self._depth_curve([sample.api_depth for sample in samples])
        return Curve(self.times, [sample.ready for sample in samples])

    def _depth_curve(self, depths: Sequence[Depth | None]) -> Curve:
        values = [None if depth is None else depth.ready for depth in depths]
        is_fresh = [depth is not None and any(depth) for depth in depths]
        return Curve(self.times, self._after_warm_up(values, is_fresh))

    def _own_curves(self) -> dict[str, Curve]:
        owned: dict[str, list[QueueHistory]] = {}
        for queue in self.queues:
            for owner in set(queue.owners):
                owned.setdefault(owner, []).append(queue)
        sharing = {name for queue in self.queues if not queue.owners for name in queue.consumers}
        return {
            name: self._own_curve(name, owned[name], shares=name in sharing)
            for name in self.workers
            if name in owned
        }

    def _own_curve(self, worker: str, queues: Sequence[QueueHistory], *, shares: bool) -> Curve:
        held = self.workers[worker]
        depths: list[Depth | None] = []
        for index, holding in enumerate(held.values, self._skipped):
            parts = [queue.depths[index] for queue in queues if queue.owners[index] == worker]
            ready = sum(depth.ready for depth in parts if depth)
            unacknowledged = sum(depth.unacknowledged for depth in parts if depth)
            # A queue's report can be older than the worker's, and must not count the same message again.
            taken = 0 if shares else min(max((holding or 0) - unacknowledged, 0), ready)
            depths.append(None if None in parts else Depth(ready - taken, unacknowledged + taken))
        return replace(self._depth_curve(depths), begins_at=held.begins_at)

    def _first_counted_delivery(self, samples: Sequence[Sample]) -> int:
        """Return the index of the first sample whose counters were collected after the first delivery."""
        counted = (any(load.balance and load.delivered for load in sample.loads) for sample in samples)
        return next(itertools.compress(itertools.count(), counted), len(samples))

    def _after_warm_up(self, values: Sequence[int | None], is_fresh: Sequence[bool]) -> list[int | None]:
        """Return the values without the zeros that may date from before the first task."""
        trusted = not self.has_origin
        kept: list[int | None] = []
        for time, value, fresh in zip(self.times, values, is_fresh, strict=True):
            trusted = trusted or (value is not None and (fresh or time >= self.lag.gauges))
            kept.append(value if trusted else None)
        return kept

    def _worker_curve(self, name: str, loads: Sequence[Load | None]) -> Curve:
        found = self._readings(loads)[self._skipped :]
        shown = loads[self._skipped :]
        is_fresh = [
            reading is not None and load is not None and self._is_fresh(index, reading, load)
            for index, (reading, load) in enumerate(zip(found, shown, strict=True))
        ]
        values = self._after_warm_up([reading and reading.value for reading in found], is_fresh)
        gone_at = self._gone_at(shown)
        real_peak = self._real_peak(name, shown, found, is_gone=gone_at is not None)
        requeued = self.handover.requeued.get(name, 0) if self.handover else 0
        if gone_at is not None and requeued and requeued <= (real_peak.at_most or requeued):
            # The channel's last moments were never reported, but the redeliveries show what it held in the end.
            first_without = min(bisect.bisect_right(self.times, gone_at), len(self.times) - 1)
            values[first_without] = requeued
            gone_at = self.times[first_without]
            real_peak = real_peak._replace(at_least=max(real_peak.at_least, requeued))
        begins_at = self._begins_at(loads)
        absences = self._between_connections(shown)
        if self._presence is not None:
            absences = without(0.0, math.inf, self._presence.get(name, ()))
            for start, end in absences:
                for index in range(
                    bisect.bisect_left(self.times, start), bisect.bisect_left(self.times, end)
                ):
                    values[index] = None
            for connected, _ in self._presence.get(name, ()):
                self._drop_first_zeros(values, connected)
            begins_at = 0.0
            gone_at = None
        return Curve(
            self.times,
            values,
            gone_at,
            begins_at=begins_at,
            real_peak=real_peak,
            # With automatic acknowledgement, the broker has no idea how many tasks a worker is holding.
            ceilings=[
                reading.ceiling if reading and load and value is not None and not load.automatic else None
                for reading, load, value in zip(found, shown, values, strict=True)
            ],
            brief=self._brief_periods(found, values),
            absences=absences,
        )

    def _drop_first_zeros(self, values: list[int | None], connected: float) -> None:
        """Remove the zeros that may date from between a worker's connecting and its first delivery."""
        first = bisect.bisect_left(self.times, connected)
        for index in range(first, bisect.bisect_left(self.times, connected + self.lag.gauges)):
            if values[index]:
                return
            values[index] = None

    def _readings(self, loads: Sequence[Load | None]) -> list[Reading | None]:
        """Return the worker's reading in each sample, or None where it wasn't connected."""
        found: list[Reading | None] = [None] * len(loads)
        connected = [(index, load) for index, load in enumerate(loads) if load and _is_connected(load)]
        for _, stretch in itertools.groupby(enumerate(connected), lambda pair: _connection(*pair)):
            indexes, own_loads = zip(*(entry for _, entry in stretch), strict=True)
            times = [self._all_times[index] for index in indexes]
            before = next(filter(None, reversed(loads[: max(indexes[0], 1)])), Load(""))
            found[indexes[0] : indexes[-1] + 1] = readings(times, own_loads, before, self.lag)
        return found

    def _is_fresh(self, index: int, reading: Reading, load: Load) -> bool:
        """Return True if the sample shows that this reading was taken after the first task."""
        all_settled = 0 < load.delivered == load.acknowledged + load.automatic
        is_idle = load.balance is not None and not load.balance.outstanding
        return bool(reading.value) or all_settled or (is_idle and index >= self._first_counted)

    def _begins_at(self, loads: Sequence[Load | None]) -> float:
        """Return when the worker can have connected: the API lists a new channel within one refresh."""
        first = next((index for index, load in enumerate(loads) if load is not None), 0)
        return max(self._all_times[first - 1] - self.lag.counters, 0.0) if first else 0.0

    def _gone_at(self, loads: Sequence[Load | None]) -> float | None:
        """Return the time of the last sample that had the worker, if it never came back."""
        gone_at = None
        for index, load in reversed(list(enumerate(loads))):
            # A worker whose numbers change later is still there, even if one of its channels has closed.
            if load is None or _is_connected(load) or load != loads[-1]:
                break
            gone_at = self.times[max(index - 1, 0)]
        return gone_at

    def _between_connections(self, loads: Sequence[Load | None]) -> list[Period]:
        """Return when the API reported no channel for a worker that had one before, and has one again later."""
        # Only a load that isn't stale shows when a worker was back.
        connected = [index for index, load in enumerate(loads) if load and not load.stale]
        earlier = zip(periods(self.times), loads[: max(connected, default=0)], strict=False)
        return merged(period for period, load in earlier if load and not _is_connected(load))

    def _brief_periods(self, found: Sequence[Reading | None], values: Sequence[int | None]) -> list[Period]:
        """Return when the worker's load reads zero, although messages came and went between the API's reports."""
        missed_at = [
            time
            for time, reading in zip(self.times, found, strict=True)
            if reading and reading.received > (reading.value or 0)
        ]
        brief: list[Period] = []
        for (start, end), value in zip(periods(self.times), values, strict=True):
            next_report = bisect.bisect_left(missed_at, end)
            is_missed = next_report < len(missed_at) and missed_at[next_report] - end < self.lag.counters
            if value == 0 and is_missed:
                brief.append((start, end))
        return merged(brief)

    def _real_peak(
        self, name: str, loads: Sequence[Load | None], found: Sequence[Reading | None], *, is_gone: bool
    ) -> Peak:
        seen = [(load, reading) for load, reading in zip(loads, found, strict=True) if load and reading]
        last = seen[-1][0] if seen else Load(name)
        final = self.loads.final.get(name, last)
        received = final.delivered - final.automatic
        # A worker held every message that it had to acknowledge, however briefly.
        held_any = final.acknowledged > 0 or last.delivered > last.automatic
        at_least = max([int(held_any), *(reading.value or 0 for _, reading in seen)])
        if not seen:
            return Peak(at_least, received if self._totals_are_complete else None)
        # Whatever a channel did after its last report vanished with it, unless the queue's totals make up for it.
        is_complete = not final.stale or (is_gone and self._totals_are_complete and not last.stale)
        unreported = max(received - (last.delivered - last.automatic), 0)
        last_ceiling = seen[-1][1].ceiling
        afterward = last_ceiling + unreported if is_complete and last_ceiling is not None else None
        ceilings = [limited(afterward, last, at_least), *(reading.ceiling for _, reading in seen)]
        return highest(
            Peak(at_least, None if ceiling is None else max(ceiling, at_least)) for ceiling in ceilings
        )


def _has_complete_totals(loads: SampledLoads) -> bool:
    """Return True if the workers' totals include every delivery."""
    workers = total(loads.final.values())
    if loads.total is None or loads.total.at_least:
        # Only a run, which has an origin, marks the totals that may be too low.
        return loads.origin is not None and workers.delivered > 0 and not workers.at_least
    return 0 < loads.total.delivered <= workers.delivered


def _is_connected(load: Load) -> bool:
    return not load.stale or load.unacknowledged > 0


def _connection(position: int, entry: tuple[int, Load]) -> tuple[int, int]:
    """Return a key that changes after a sample without the worker, and when one of its channels is replaced."""
    index, load = entry
    unanswered = load.delivered - load.acknowledged - load.automatic
    return index - position, unanswered - load.balance.outstanding if load.balance else 0
