"""Draw the load chart of watched queues, with the most important finding as its title."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import replace

from labkit.base.words import called, natural
from labkit.charts import loads_chart
from labkit.charts.chart import Chart
from labkit.loads import Load, Loads, Sample, total
from labkit.loads.samples import Depth, QueueSample
from labkit.watch import summary
from labkit.watch.queue_watch import QueueWatch, clients_of
from labkit.watch.readings import one_line


def watch_chart(watch: QueueWatch) -> Chart:
    """Return the load chart of one queue."""
    return loads_chart.titled_loads(watch.loads, _title(watch))


def joint_chart(watches: Sequence[QueueWatch]) -> Chart:
    """Return one load chart for queues that were sampled together. The first of them needs attention most."""
    if len(watches) == 1:
        return watch_chart(watches[0])
    if watches[0].verdict.health in summary.NEEDS_ATTENTION:
        return loads_chart.titled_loads(joint_loads(watches), _title(watches[0]))
    return loads_chart.loads(joint_loads(watches))


def _title(watch: QueueWatch) -> str:
    # A verdict that isn't a finding goes on to give advice, which is too much for a title.
    headline = ". ".join(summary.verdict_text(watch).split(". ")[:2]).removesuffix(".")
    return f"{called(one_line(watch.queue), summary.MAX_NAME_LENGTH)}: {headline}"


def joint_loads(watches: Sequence[QueueWatch]) -> Loads:
    """Return the samples of all these queues as one set, in which each connection is one worker."""
    clients = {(name, address) for watch in watches for name, (address, _) in clients_of(watch).items()}
    namesakes = Counter(name for name, _ in clients)
    has_vhosts = len({watch.vhost for watch in watches}) > 1
    parts = [_Part(watch, namesakes, has_vhosts) for watch in watches]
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


class _Part:
    """One queue's samples, and names for the queue and its workers that are unique among all parts."""

    def __init__(self, watch: QueueWatch, namesakes: Counter[str], has_vhosts: bool) -> None:
        clients = clients_of(watch)
        self.loads = watch.loads
        self.shared = {name for name, (_, is_shared) in clients.items() if is_shared}
        self._suffix = f" ({one_line(watch.vhost)})" if has_vhosts else ""
        self._names = {
            name: f"{name} {address}" for name, (address, _) in clients.items() if namesakes[name] > 1
        }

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
    channels: dict[str, dict[_Part | None, Load]] = {}
    for part, load in sorted(loads, key=lambda pair: (not pair[1].stale, pair[1].delivered)):
        channels.setdefault(part.worker(load.worker), {})[None if load.worker in part.shared else part] = load
    return tuple(
        replace(
            total(channels[name].values()),
            worker=name,
            stale=all(load.stale for load in channels[name].values()),
        )
        for name in sorted(channels, key=natural)
    )
