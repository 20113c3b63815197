"""Measure uneven load: for how much of the time one worker had several messages while another had none.

The two workers must consume from the same queue, or from sibling queues. The API can't see how many messages a worker
processes at once, so this says where the messages were, and leaves open whether they had to wait there.
"""

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

from labkit.base.words import called, natural
from labkit.loads.curve import periods
from labkit.loads.ownership import UNLISTED
from labkit.loads.samples import Depth, QueueSample, Sample
from labkit.loads.series import LoadSeries

MIN_SHARE = 0.1  # of the time, for uneven load to be worth a mention


class UnevenSample(NamedTuple):
    """A sample in which the ``busy`` workers had these loads, while the ``idle`` ones had nothing to do.

    It was taken at ``time``, and stands for ``seconds``. It ``spans_queues`` if the queue delivers to no idle worker.
    """

    time: float
    seconds: float
    busy: Mapping[str, int]
    idle: frozenset[str]
    spans_queues: bool


class Surroundings(NamedTuple):
    """What a series of one queue leaves out of a sample.

    Attributes:
        idle: Idle workers that could share the load, although the queue doesn't deliver to them.
        loads: The whole load of each worker that also has other queues.
    """

    idle: set[str]
    loads: Mapping[str, int]


@dataclass(frozen=True)
class UnevenLoad:
    """The ``samples`` with uneven load, out of ``total`` seconds with a number for any worker.

    Attributes:
        lag: How old the API's numbers can be, in seconds.
        idle_load: The most messages that a worker could have and still count as idle.
    """

    samples: Sequence[UnevenSample]
    total: float
    lag: float
    idle_load: int = 0

    @property
    def share(self) -> float:
        """The share of that time with uneven load, from 0 to 1."""
        return self.seconds / self.total if self.total else 0.0

    @property
    def seconds(self) -> float:
        """The time that those samples stand for."""
        return sum(sample.seconds for sample in self.samples)

    @property
    def is_lasting(self) -> bool:
        """True if there is more of it than the API's lag or a passing moment explains."""
        return self.seconds > self.lag and self.share >= MIN_SHARE

    @property
    def spans_queues(self) -> bool:
        """True if the idle workers mostly belonged to sibling queues."""
        return 2 * sum(sample.spans_queues for sample in self.samples) > len(self.samples)

    @cached_property
    def peaks(self) -> dict[str, int]:
        """Each busy worker's highest load next to an idle worker, the highest first."""
        peaks: dict[str, int] = {}
        for sample in self.samples:
            peaks |= {name: load for name, load in sample.busy.items() if load > peaks.get(name, 0)}
        return dict(sorted(peaks.items(), key=lambda peak: (-peak[1], natural(peak[0]))))

    def clause(self, noun: str) -> str:
        """Return the measure in words, to follow "for"."""
        busy, idle = self._parties()
        percent = round(100 * self.share)
        share = "under 1%" if self.samples and not percent else f"{percent}%"
        return f"{share} of the sampled time, {busy} had several {noun} and {idle} {self._idle_amount}"

    def summary(self) -> str:
        """Return the same without the share, which the eye can't confirm in a chart."""
        busy, idle = self._parties()
        return f"Tasks piled up at {busy} while {idle} had {self._idle_amount}"

    @property
    def _idle_amount(self) -> str:
        return "at most one" if self.idle_load else "none"

    def _parties(self) -> tuple[str, str]:
        """Return the busy worker and the idle one. A worker is only named if it fits every sample."""
        busy = [name for name in self.peaks if all(name in sample.busy for sample in self.samples)]
        idle = (
            frozenset.intersection(*(sample.idle for sample in self.samples)) - {UNLISTED}
            if self.samples
            else ()
        )
        first = called(busy[0]) if busy else "one worker"
        is_sibling = self.spans_queues and all(sample.spans_queues for sample in self.samples)
        other = "another queue's worker" if is_sibling else "another"
        return first, called(min(idle, key=natural)) if idle else other


def family(queue: str) -> str:
    """Return the pattern that a queue shares with its siblings: its name without numbers, or else its last word."""
    return re.sub(r"\d+" if is_numbered(queue) else r"(?<=[\W_])[^\W_]+$", "*", queue)


def is_numbered(queue: str) -> bool:
    """Return True if the queue's name has a number in it, as a shard's usually does."""
    return re.search(r"\d", queue) is not None


def uneven_load(series: LoadSeries, surroundings: Sequence[Surroundings] = ()) -> UnevenLoad:
    """Return how uneven the load was. If the series lacks some queues, pass the ``surroundings`` of each sample."""
    measured = _measure(series, surroundings, 0)
    if measured.is_lasting:
        return measured
    # If messages arrive in step with RabbitMQ's reports, a worker with time to spare has one in every report.
    lenient = _measure(series, surroundings, 1)
    return lenient if lenient.is_lasting else measured


def _measure(series: LoadSeries, surroundings: Sequence[Surroundings], idle_load: int) -> UnevenLoad:
    found = []
    total = 0.0
    for index, (start, end) in enumerate(periods(series.times)):
        sample = series.samples[index]
        held = {
            name: load for name, curve in series.workers.items() if (load := curve.values[index]) is not None
        }
        total += end - start if held else 0.0
        # With automatic acknowledgement, the broker has no idea how many messages a worker is holding.
        for automatic in (load.worker for load in sample.loads if load.automatic):
            held.pop(automatic, None)
        outside = surroundings[index] if surroundings else Surroundings(set(), {})
        parts = list(_uneven_queues(_queues(sample), held, outside, idle_load))
        if parts and end > start:
            busy = {name: load for loads, _, _ in parts for name, load in loads.items()}
            idle = frozenset().union(*(names for _, names, _ in parts))
            found.append(UnevenSample(end, end - start, busy, idle, all(spans for _, _, spans in parts)))
    return UnevenLoad(found, total, series.lag.gauges, idle_load)


def _queues(sample: Sample) -> Sequence[QueueSample]:
    """Return the sample's queues. If it doesn't list them, all workers count as consumers of a single queue."""
    depth = sample.api_depth or Depth(sample.ready, sample.unacknowledged)
    return sample.queues or [QueueSample("", depth, tuple(load.worker for load in sample.loads))]


def _uneven_queues(
    queues: Sequence[QueueSample], held: Mapping[str, int], outside: Surroundings, idle_load: int
) -> Iterator[tuple[dict[str, int], set[str], bool]]:
    """Yield the busy workers of each queue, their idle peers, and whether those all belong to sibling queues."""
    ready = {queue.name: queue.depth.ready if queue.depth else 0 for queue in queues}
    supplied = {name for queue in queues if ready[queue.name] for name in queue.consumers}
    idle = {
        name for name, load in held.items() if max(load, outside.loads.get(name, 0)) <= idle_load
    } - supplied
    by_family: defaultdict[str, set[str]] = defaultdict(outside.idle.copy)
    for queue in queues:
        by_family[family(queue.name)] |= idle.intersection(queue.consumers)
    for queue in queues:
        # The workers of one queue each have an equal share of its ready messages ahead of them.
        ahead = ready[queue.name] // max(len(queue.consumers), 1)
        loads = {name: held[name] + ahead for name in queue.consumers if held.get(name)}
        busy = {name: load for name, load in loads.items() if load >= 2 * (idle_load + 1)}
        peers = by_family[family(queue.name)]
        if busy and peers:
            yield busy, idle.intersection(queue.consumers) or peers, peers.isdisjoint(queue.consumers)
