"""Merge the samples of several queues, so that each worker has one load across all of them."""

import math
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

from labkit.base.words import natural
from labkit.loads import Load, Loads, Sample, total
from labkit.loads.samples import Depth, QueueSample
from labkit.tools.diagnosis.measuring.readings import one_line
from labkit.tools.diagnosis.queue_watch import QueueWatch, channels_of, clients_of


def joint_loads(watches: Sequence[QueueWatch], seconds: float = math.inf) -> Loads:
    """Return the last ``seconds`` of all these queues' samples as one set, in which each connection is one worker."""
    has_vhosts = len({watch.vhost for watch in watches}) > 1
    parts = [_Part(watch, names, has_vhosts, seconds) for watch, names in unique_names(watches).items()]
    if len(parts) == 1:
        return parts[0].loads
    by_time: dict[float, list[tuple[_Part, Sample]]] = {}
    for part in parts:
        for sample in part.loads.samples:
            by_time.setdefault(sample.time, []).append((part, sample))
    final = _by_worker((part, load) for part in parts for load in part.loads.final.values())
    return Loads(
        {load.worker: load for load in final},
        [_joint_sample(time, by_time[time]) for time in sorted(by_time)],
        problem=watches[0].problem if all(watch.problem for watch in watches) else "",
        statistics_age=parts[0].loads.statistics_age,
        note=" ".join(dict.fromkeys(part.loads.note for part in parts if part.loads.note)),
    )


def unique_names(watches: Sequence[QueueWatch]) -> dict[QueueWatch, dict[str, str]]:
    """Return the new name of each worker that has the same name as a different worker of another queue."""
    clients = {watch: clients_of(watch) for watch in watches}
    workers = {(name, address) for own in clients.values() for name, (address, _) in own.items()}
    namesakes = Counter(name for name, _ in workers)
    return {
        watch: {name: f"{name} {address}" for name, (address, _) in own.items() if namesakes[name] > 1}
        for watch, own in clients.items()
    }


class _Part:
    """One queue's samples, and names for the queue and its workers that are unique among all parts."""

    def __init__(self, watch: QueueWatch, names: Mapping[str, str], has_vhosts: bool, seconds: float) -> None:
        self.loads = watch.latest_loads(seconds) if math.isfinite(seconds) else watch.loads
        self.channels = channels_of(watch)
        self._suffix = f" ({one_line(watch.vhost)})" if has_vhosts else ""
        self._names = names

    def worker(self, name: str) -> str:
        return self._names.get(name, name)

    def queue(self, queue: QueueSample) -> QueueSample:
        return QueueSample(queue.name + self._suffix, queue.depth, tuple(map(self.worker, queue.consumers)))


def _joint_sample(time: float, samples: Sequence[tuple[_Part, Sample]]) -> Sample:
    loads = _by_worker((part, load) for part, sample in samples for load in sample.loads)
    queues = tuple(part.queue(queue) for part, sample in samples for queue in sample.queues)
    depths = [queue.depth for queue in queues if queue.depth]
    depth = Depth(sum(each.ready for each in depths), sum(each.unacknowledged for each in depths))
    is_complete = 0 < len(depths) == len(queues)
    held = total(loads).unacknowledged
    return Sample(time, loads, depth.ready, held, api_depth=depth if is_complete else None, queues=queues)


def _by_worker(loads: Iterable[tuple[_Part, Load]]) -> tuple[Load, ...]:
    """Add up each worker's loads. A channel that serves several queues appears in each part, but counts once."""
    distinct: dict[str, list[Load]] = {}
    counted: dict[str, set[str]] = {}
    # The freshest report of a channel comes first.
    for part, load in sorted(loads, key=lambda pair: (pair[1].stale, -pair[1].delivered)):
        channels = part.channels.get(load.worker, frozenset())
        name = part.worker(load.worker)
        if counted.setdefault(name, set()).isdisjoint(channels):
            distinct.setdefault(name, []).append(load)
            counted[name] |= channels
    return tuple(
        replace(total(distinct[name]), worker=name, stale=all(load.stale for load in distinct[name]))
        for name in sorted(distinct, key=natural)
    )
