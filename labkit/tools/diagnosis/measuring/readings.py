"""Turn the management API's reports on a queue into readings: each worker's counts since the watch began.

A worker is a connection. If it consumes from the queue on several channels, their counts are added up.
"""

import itertools
from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from labkit.base.words import natural, plain
from labkit.loads.load import Balance, Load, RunningTotal
from labkit.loads.ownership import UNLISTED
from labkit.management import Consumer, Queue
from labkit.tools.diagnosis.api_readers.reports import (
    BrokerState,
    ConsumingChannel,
    Holder,
    OverallLoad,
    QueueReport,
    Sibling,
    joint_prefetch,
)

# By default, a channel reports every 5 s, and the management plugin collects the reports every 5 s.
MAX_LAG = 10.0  # seconds
HISTORY = 320.0  # seconds of readings that are kept for the diagnosis
MAX_DEPARTED = 50  # disconnected workers whose totals are kept
NO_LOAD = Load("")


@dataclass(frozen=True)
class Silence:
    """The start of a period in which a worker has held messages without acknowledging or rejecting any."""

    since: float
    load: Load


@dataclass(frozen=True)
class WorkerReading:
    """One connected worker at one moment.

    Attributes:
        load: Its counts since the watch began.
        address: Its host and port, as the broker sees them.
        library: The name of its client library, such as ``"amqplib"``.
        automatic: True if it consumes with automatic acknowledgement.
        standby: True if RabbitMQ passes it over on purpose, in favor of a single active consumer or one with a higher
            priority, or if it has canceled its subscription.
        shared: True if its counts include other queues, because one channel consumes from several.
        has_acknowledged: True if it has acknowledged anything since its channel opened.
        silence: None unless it's holding messages.
        blocked: True if a resource alarm has blocked its connection.
        heartbeat: Its heartbeat timeout in seconds, or 0 if heartbeats are off.
        published: How many messages its consuming channels have published since they opened.
        uncommitted: How many of its acknowledgements are waiting in an open transaction.
        subscribed: False if it has canceled its subscription, but its channel is still open.
        late_limit: The prefetch count that it set after it had subscribed without one, or 0.
        overall: Its load across all its queues, or None if it has only this one.
        channels: The numbers of the channels that its counts come from, as at the end of their names.
    """

    load: Load
    address: str = ""
    library: str = ""
    automatic: bool = False
    standby: bool = False
    shared: bool = False
    has_acknowledged: bool = False
    silence: Silence | None = None
    blocked: bool = False
    heartbeat: int = 0
    published: int = 0
    uncommitted: int = 0
    subscribed: bool = True
    late_limit: int = 0
    overall: OverallLoad | None = None
    channels: frozenset[str] = frozenset()


@dataclass(frozen=True)
class QueueReading:
    """A queue and its workers at one moment. The attributes that aren't listed here are those of its ``QueueReport``.

    Attributes:
        time: Seconds since the watch began.
        consumers: The number of consumers.
        workers: The connected workers, by name.
        unlisted: The number of consumers that belong to none of the ``workers``, because the API lists no channel.
        subscriptions: The consumers themselves.
        counted: The counts of all workers since the watch began, including those that have disconnected.
    """

    time: float
    queue: Queue | None
    consumers: int
    workers: Mapping[str, WorkerReading]
    unlisted: int = 0
    subscriptions: tuple[Consumer, ...] = ()
    counted: Load = NO_LOAD
    broker: BrokerState = field(default_factory=BrokerState)
    holders: tuple[Holder, ...] = ()
    dead_letter_targets: tuple[str, ...] | None = None
    lapsed: int = 0
    siblings: Sequence[Sibling] = ()

    @property
    def ready(self) -> int | None:
        """The number of ready messages, or None if it's unknown."""
        return self.queue.ready if self.queue and self.queue.reported else None

    @property
    def receivers(self) -> tuple[str, ...]:
        """The workers that the queue delivers to. One with a low priority counts, but an inactive one doesn't."""
        all_active = all(consumer.active for consumer in self.subscriptions)
        names = [
            name
            for name, each in self.workers.items()
            if each.subscribed and (all_active or not each.standby)
        ]
        return (*names, *[UNLISTED] * min(self.unlisted, 2))

    @property
    def overall_loads(self) -> dict[str, int]:
        """The whole load of each worker that also has other queues."""
        workers = self.workers.items()
        return {
            name: worker.overall.held + worker.overall.ready for name, worker in workers if worker.overall
        }

    @property
    def spare_workers(self) -> set[str]:
        """The standby workers without any load, if the single active consumer has other queues to give up."""
        receivers = self.receivers
        active = (self.workers[name].overall for name in receivers if name != UNLISTED)
        if not any(overall and len(overall.queues) > 1 for overall in active):
            return set()
        loads = self.overall_loads
        return {
            name
            for name, worker in self.workers.items()
            if worker.subscribed and name not in receivers and not loads.get(name, worker.load.unacknowledged)
        }

    @property
    def has_all_workers(self) -> bool:
        """True if the API has numbers for every consumer."""
        return not self.unlisted and not any(worker.load.late for worker in self.workers.values())

    def held_by(self, name: str) -> int:
        """Return how many of this queue's messages the worker is holding at least."""
        worker = self.workers[name]
        held = worker.load.unacknowledged
        # The counters are fresher than this number, so they may already show more acknowledgements.
        if worker.load.balance is not None:
            held = min(held, worker.load.balance.outstanding)
        if not worker.shared:
            return held
        if self.queue is None or not self.has_all_workers:
            return 0
        # Whatever the other workers can't account for must be with this one.
        others = sum(other.load.unacknowledged for other in self.workers.values() if other is not worker)
        return max(0, min(held, self.queue.unacknowledged - others))

    def held_elsewhere(self, name: str) -> int:
        """Return how many messages of other queues the worker is holding at least."""
        worker = self.workers[name]
        if worker.overall is None:
            return 0
        here = worker.load.unacknowledged
        if worker.shared and self.queue is not None:
            here = min(here, self.queue.unacknowledged)
        return max(0, worker.overall.held - here)


@dataclass
class _Totals:
    """A worker's running totals: those of each open channel, and the sum of those that have closed."""

    closed: Load
    channels: dict[str, RunningTotal] = field(default_factory=dict)

    @property
    def load(self) -> Load:
        return sum((running.load for running in self.channels.values()), self.closed)


class ReadingHistory:
    """The recent readings of one queue.

    Attributes:
        readings: The readings of the last few minutes, oldest first. They start again after a gap.
        forgotten: How many disconnected workers have been dropped to save memory.
    """

    def __init__(self) -> None:
        self.readings: list[QueueReading] = []
        self.forgotten = 0
        self._forgotten_load = NO_LOAD
        self._totals: dict[str, _Totals] = {}  # by worker, those who disconnected first at the front
        self._names: dict[str, str] = {}  # by connection
        self._connected: set[str] = set()
        self._absent: dict[str, tuple[float, Load]] = {}  # by channel: since when, and its last counts
        self._counts: dict[str, Load] = {}  # by channel: as the API last reported them
        self._first_report: float | None = None
        self._resumed_at: float | None = None

    @property
    def loads(self) -> dict[str, Load]:
        """Each worker's latest counts, by name. Those of a disconnected worker are marked ``stale``."""
        return {
            name: replace(self._totals[name].load, stale=name not in self._connected)
            for name in sorted(self._totals, key=natural)
        }

    def interrupt(self, time: float) -> None:
        """Note that the API failed at this time, so that no finding reaches across the gap."""
        self.readings = []
        self._resumed_at = time

    def add(self, time: float, report: QueueReport) -> QueueReading:
        """Add the report that arrived ``time`` seconds after the watch began, and return its reading."""
        if self._first_report is None:
            self._first_report = time
            self._absent = {channel.counts.name: (time, _counts(channel)) for channel in report.channels}
        by_worker = self._by_worker(report.channels)
        self._update_totals(time, by_worker)
        top_priority = max((consumer.priority for consumer in report.consumers), default=0)
        earlier = self.before(time - MAX_LAG)
        workers = {}
        for name in sorted(by_worker, key=natural):
            worker = _worker(self._totals[name].load, by_worker[name], top_priority)
            silence = self._silence(time, worker.load, earlier)
            overall = report.overall.get(by_worker[name][0].client.name)
            workers[name] = replace(worker, silence=silence, overall=overall)
        unlisted = len(report.consumers) - sum(len(channel.consumers) for channel in report.channels)
        reading = QueueReading(
            time,
            self._queue(time, report.queue),
            len(report.consumers),
            workers,
            unlisted,
            report.consumers,
            sum((totals.load for totals in self._totals.values()), self._forgotten_load),
            report.broker,
            tuple(Holder(one_line(holder.name), holder.held) for holder in report.holders),
            report.dead_letter_targets,
            lapsed=report.lapsed,
            siblings=report.siblings,
        )
        self.readings = [*(kept for kept in self.readings if kept.time >= time - HISTORY), reading]
        return reading

    def before(self, time: float) -> QueueReading | None:
        """Return the last reading at or before this time, or None if there is none."""
        return next((reading for reading in reversed(self.readings) if reading.time <= time), None)

    def _queue(self, time: float, queue: Queue | None) -> Queue | None:
        """Return the queue, marked as unreported if its zeros may be the placeholders that follow a restart."""
        if queue is None or self._resumed_at is None:
            return queue
        if queue.ready or queue.unacknowledged or time - self._resumed_at > MAX_LAG:
            self._resumed_at = None
            return queue
        return replace(queue, reported=False)

    def _by_worker(self, channels: Sequence[ConsumingChannel]) -> dict[str, list[ConsumingChannel]]:
        by_connection = defaultdict(list)
        for channel in channels:
            by_connection[channel.client.name].append(channel)
        names = {connection: self._names[connection] for connection in by_connection.keys() & self._names}
        chosen = {connection: one_line(own[0].chosen_name) for connection, own in by_connection.items()}
        uses = Counter(chosen.values())
        for connection in sorted(by_connection.keys() - names):
            channel = by_connection[connection][0]
            name = chosen[connection]
            # A worker that reconnects keeps its name, but replicas that share a name must be told apart.
            if not name or uses[name] > 1 or name in names.values():
                library = one_line(channel.client.product).partition(" ")[0]
                name = f"{name or library} {channel.address}".strip()
            # Behind NAT, two nodes of a cluster can see the same address.
            names[connection] = connection if name in names.values() else name
        self._names = names
        return {names[connection]: own for connection, own in by_connection.items()}

    def _update_totals(self, time: float, by_worker: Mapping[str, list[ConsumingChannel]]) -> None:
        for name, totals in self._totals.items():
            still_open = {channel.counts.name for channel in by_worker.get(name, ())}
            for closed in totals.channels.keys() - still_open:
                last = totals.channels.pop(closed).load
                totals.closed += replace(last, unacknowledged=0, late=False, prefetch=0, balance=None)
                self._absent[closed] = (time, self._counts.pop(closed))
        for name, channels in by_worker.items():
            totals = self._totals.pop(name, _Totals(Load(name)))
            self._totals[name] = totals
            for channel in channels:
                self._update_channel(totals, channel)
        self._connected = set(by_worker)
        self._absent = {name: entry for name, entry in self._absent.items() if time - entry[0] < HISTORY}
        departed = len(self._totals) - len(by_worker)
        for name in list(itertools.islice(self._totals, max(0, departed - MAX_DEPARTED))):
            self._forgotten_load += self._totals.pop(name).load
            self.forgotten += 1

    def _update_channel(self, totals: _Totals, channel: ConsumingChannel) -> None:
        name = channel.counts.name
        counts = _counts(channel)
        if name not in totals.channels:
            # A channel may have been open before the watch began, or missing from a listing for a moment.
            _, baseline = self._absent.pop(name, (0.0, NO_LOAD))
            is_same_channel = counts.delivered >= baseline.delivered
            totals.channels[name] = RunningTotal(baseline if is_same_channel else NO_LOAD)
        totals.channels[name].update(counts)
        self._counts[name] = counts

    def _silence(self, time: float, load: Load, earlier: QueueReading | None) -> Silence | None:
        if load.late or not load.unacknowledged:
            return None
        previous = self.readings[-1].workers.get(load.worker) if self.readings else None
        if previous is None or previous.silence is None:
            return Silence(time, load)
        start = previous.silence.load
        if load.acknowledged != start.acknowledged or load.unacknowledged < previous.load.unacknowledged:
            return Silence(time, load)
        # Rejections aren't counted, but they show as deliveries that the worker no longer holds. The number of held
        # messages lags behind the deliveries, so it's compared with an earlier count of those.
        then = earlier.workers.get(load.worker) if earlier else None
        if then and _manual(then.load) - _manual(start) > load.unacknowledged - start.unacknowledged:
            return Silence(time, load)
        return previous.silence


def _manual(load: Load) -> int:
    return load.delivered - load.automatic


def _counts(channel: ConsumingChannel) -> Load:
    counts = channel.counts
    balance = Balance(max(0, counts.delivered - counts.acknowledged - counts.automatic), counts.prefetch)
    return replace(Load.of("", counts, counts.prefetch), late=not counts.reported, balance=balance)


def _worker(load: Load, channels: Sequence[ConsumingChannel], top_priority: int) -> WorkerReading:
    consumers = [consumer for channel in channels for consumer in channel.consumers]
    prefetch = joint_prefetch(channel.counts for channel in channels if channel.consumers)
    return WorkerReading(
        load=replace(load, prefetch=prefetch),
        address=channels[0].address,
        library=channels[0].client.product,
        automatic=any(not consumer.acknowledges for consumer in consumers),
        standby=not any(consumer.active and consumer.priority == top_priority for consumer in consumers),
        shared=any(channel.shared for channel in channels),
        has_acknowledged=any(channel.counts.acknowledged for channel in channels),
        blocked=channels[0].client.state == "blocked",
        subscribed=bool(consumers),
        heartbeat=channels[0].client.heartbeat,
        published=sum(channel.published for channel in channels),
        uncommitted=sum(channel.uncommitted for channel in channels),
        late_limit=sum(channel.late_limit for channel in channels),
        channels=frozenset(channel.counts.name.rpartition(" ")[2] for channel in channels),
    )


def one_line(name: str) -> str:
    """Return a name that a client chose, without anything that could disturb a terminal."""
    return " ".join(plain(name).split())
