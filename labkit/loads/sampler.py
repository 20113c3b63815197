"""Sample the broker's counts during a run, and wait for the final ones at its end.

They come from the management API, not from the workers: a worker in another process or another language is counted like
any other, by the name of its connection.

The counts lag behind, and a channel's counts vanish with the channel. So the sampler keeps the last ones of closed
channels, and waits at the end until the counts have settled.
"""

import threading
import time
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import replace

from labkit.base.log import ignoring, logger
from labkit.base.words import natural
from labkit.errors import (
    AccessRefusedError,
    BrokerError,
    LabError,
    ManagementError,
    QueueMissingError,
    WaitTimeoutError,
)
from labkit.ledger import Kind, Ledger
from labkit.loads.attribution import Attribution
from labkit.loads.carryover import Carryover
from labkit.loads.common_prefix import common_prefix
from labkit.loads.failure_queues import dead_letter_queues
from labkit.loads.load import COUNTED, Load, RunningTotal, total
from labkit.loads.loads import Loads
from labkit.loads.reconcile import certain_deliveries, expected_loads
from labkit.loads.samples import Depth, QueueSample, Sample
from labkit.loads.worker_names import WorkerNames
from labkit.management import Management
from labkit.management.api_objects import DEFAULT_AGE, Channel, Queue
from labkit.management.prometheus import Raft

SAMPLE_INTERVAL = 0.5  # seconds
SETTLE_INTERVAL = 0.1  # seconds between samples while the final counts settle
MIN_DOWNTIME = 2.0  # seconds without a sample in which the broker may have restarted
LATE_TIMEOUT = 30.0  # seconds to wait for counts that are certain to come, from the broker of a busy machine


class LoadSampler(threading.Thread):
    """A thread that samples the workers' loads, from ``start()`` until ``stop()``. A lab runs one automatically.

    Args:
        management: The management API client. The sampler uses a copy, because it needs its own HTTP session.
        queues: The queues whose consumers are sampled.
        ledger: The run's ledger, which provides the clock and the expected counts.
        interval: The time between samples, in seconds.
        depth: A function that returns a queue's number of ready messages and of consumers. Without it, the ready
            count comes from the management API and can be several seconds old.
        raft: A function that returns the Raft state of each member of a quorum queue. Like ``depth``, it is called
            in the sampler's thread.
        reuse_connections: A function that returns a context manager, inside which ``depth`` is called. The thread
            stays inside it for as long as it runs.

    Attributes:
        samples: The samples so far.
        problem: Why the last sample failed, or "" if it didn't.
        extra_queues: A function that is called before every sample and returns more queues to watch.
        history: For how many seconds samples and closed channels are kept, or None to keep all of them. Set it
            for a sampler that runs indefinitely. A worker is forgotten along with its last channel.
        carryover: What earlier runs may have left in the broker's statistics. A lab sets it.
        baselines: What each queue had counted before the run. Any other queue is counted from its first sample.
    """

    def __init__(
        self,
        management: Management,
        queues: Iterable[str],
        ledger: Ledger,
        interval: float = SAMPLE_INTERVAL,
        depth: Callable[[str], tuple[int, int]] | None = None,
        raft: Callable[[str], Mapping[str, Raft]] | None = None,
        reuse_connections: Callable[[], AbstractContextManager[object]] = nullcontext,
    ) -> None:
        super().__init__(name="load sampler", daemon=True)
        self.samples: list[Sample] = []
        self.problem = ""
        self.extra_queues: Callable[[], Iterable[str]] = tuple  # called before every sample
        self.history: float | None = None
        self.carryover = Carryover()
        self.baselines: Mapping[str, Queue] = {}
        self._final_total: Load | None = None
        self._missing_queues: set[str] = set()  # those that the API has stopped listing at some point
        self._already_connected: set[str] = set()  # the workers with a channel that is older than the run
        self._statistics_age: float | None = None
        self._management = management.copy()
        self._queues = list(queues)
        self._ledger = ledger
        self._names = WorkerNames(ledger)
        self._interval = interval
        self._depth = depth
        self._raft = raft
        self._reuse_connections = reuse_connections
        self._stop_event = threading.Event()
        self._lock = threading.Lock()
        self._channel_totals: dict[str, RunningTotal] = {}
        self._dropped: dict[str, Load] = {}  # by worker: the sum of its expired channels
        self._channel_baselines: dict[str, Load] = {}
        self._queue_totals: dict[str, RunningTotal] = {}
        self._fetch_totals: dict[str, RunningTotal] = {}  # by queue: what was fetched with basic_get

    def run(self) -> None:
        """Take samples until ``stop()`` is called, even if some of them fail. Call ``start()`` instead of this."""
        with self._reuse_connections():
            while not self._stop_event.is_set():
                self.sample()
                self._stop_event.wait(self._interval)

    def watch(self, queue: str) -> None:
        """Add a queue whose consumers should be sampled."""
        with self._lock:
            if queue not in self._queues:
                self._queues.append(queue)

    def take_baseline(self) -> None:
        """Exclude everything that the open channels have counted so far, because it belongs to earlier runs."""
        with self._lock, ignoring(LabError):  # the next sample reports the problem
            channels = self._management.channels()
            recorded = expected_loads(self._ledger)
            self._channel_baselines = {}
            for channel in channels:
                # Sampling can begin in the middle of a run, whose workers keep what they have done so far.
                delivered = recorded.get(channel.worker, Load("")).delivered
                if channel.run_id != self.carryover.run_id and not 0 < channel.delivered <= delivered:
                    self._channel_baselines[channel.name] = Load.of(channel.worker, channel)

    @property
    def counted(self) -> Load:
        """What the broker is known to have counted for this run so far."""
        return self._final_total or total(self.so_far().final.values())

    def sample(self) -> Sample | None:
        """Take a sample now and append it to ``samples``. You can call this from any thread.

        Returns:
            The sample, or None if it failed, in which case ``problem`` says why.
        """
        with self._lock:
            try:
                sample = self._read()
            except LabError as error:
                self.problem = error.what
                return None
            self.problem = ""
            self.samples.append(sample)
            if self.history is not None:
                self._forget(sample.time, self.history)
            return sample

    def so_far(self) -> Loads:
        """Return the samples so far, and the latest counts, without waiting for the API or for the counts to settle."""
        samples = list(self.samples)
        latest = {load.worker: load for sample in samples[-1:] for load in sample.loads}
        return Loads(latest, samples, None, False, self.problem, self._statistics_age or DEFAULT_AGE)

    def final(self, timeout: float | None = None) -> Loads:
        """Wait until the counts match the ledger or stop changing, and return them. Call this before stopping workers.

        This also waits for the API's ready count to catch up, so that the samples end with what is left in the queues.

        Problems with the statistics never make a run fail. If the counts don't settle in time, the result has
        ``settled=False``. If the API doesn't respond, the result's ``problem`` says so.

        Args:
            timeout: The maximum time to wait, in seconds. The default is three times the maximum age of the broker's
                statistics, or 30 seconds if deliveries that are certain to be reported are still missing.
        """
        age, began = self._age(), time.monotonic()
        last, since, settled, late = None, began, False, False
        recorded, expected, certain = -1, {}, {}
        while True:
            sample, now = self.sample(), time.monotonic()
            if sample is not None:
                if recorded != len(self._ledger):  # evaluating a long ledger costs more than a sample
                    recorded, expected = len(self._ledger), expected_loads(self._ledger)
                    certain = certain_deliveries(self._ledger)
                if (current := (sample.loads, self._total())) != last:
                    last, since = current, now
                shown = {load.worker: load.delivered for load in sample.loads}
                late = any(shown.get(name, 0) < count for name, count in certain.items())
                late = late and not sample.online  # 4.0 stops counting when one of several nodes has died
                late = late and not self._missing_queues  # a deleted queue takes its last counts with it
                settled = not late and self._settled(expected, unchanged=now - since >= age)
            limit = timeout if timeout is not None else max(3 * age, LATE_TIMEOUT * late)
            no_answer = sample is None and not self.samples
            is_complete = settled and self._ready_count_is_current()
            # A sampler that was stopped has nothing to wait for.
            if is_complete or no_answer or now - began >= limit or self._stop_event.wait(SETTLE_INTERVAL):
                return self._loads(settled, age)

    def stop(self, timeout: float = 15) -> None:
        """Stop sampling. It is safe to call this again.

        Raises:
            WaitTimeoutError: If the thread doesn't stop within ``timeout`` seconds.
        """
        self._stop_event.set()
        if self.is_alive():
            self.join(timeout)
            if self.is_alive():
                raise WaitTimeoutError(
                    f"The load sampler did not stop within {timeout:g} s.",
                    do="The broker's management API isn't responding. If this keeps happening, restart the kernel.",
                    limit=timeout,
                )
        self._management.close()

    # --- reading -----------------------------------------------------------------------------

    def _age(self) -> float:
        """Return how old this broker's counts may be, in seconds."""
        with self._lock:
            self._read_age()
        return self._statistics_age or DEFAULT_AGE

    def _read_age(self) -> None:
        if self._statistics_age is None:
            with ignoring(BrokerError, ManagementError):  # the next sample asks again
                self._statistics_age = self._management.overview().statistics_age

    def _forget(self, now: float, history: float) -> None:
        """Drop the samples and the closed channels that are more than ``history`` seconds old."""
        self.samples = [sample for sample in self.samples if sample.time >= now - history]
        for name, running in list(self._channel_totals.items()):
            if not running.present and running.age > history:
                load = self._channel_totals.pop(name).load
                earlier = self._dropped.get(load.worker)
                self._dropped[load.worker] = load if earlier is None else earlier + load
        remaining = {running.load.worker for running in self._channel_totals.values()}
        self._dropped = {worker: load for worker, load in self._dropped.items() if worker in remaining}

    def _read(self) -> Sample:
        self._queues += set(self.extra_queues()).difference(self._queues)
        for name in self._queues:
            self.carryover.begin(name)
        channels = self._names.apply(self.carryover.current(self._management.channels()), self._queues)
        self._count_channels({channel.name: channel for channel in channels})
        self._read_age()
        # Dead letters are finished tasks, so their queues are listed in the sample but add to none of its totals.
        listed = self._read_queues(
            [*self._queues, *sorted(dead_letter_queues(self._ledger) - {*self._queues})]
        )
        queues = {name: listed[name] for name in self._queues if name in listed}
        self._count_queues(queues)
        # In a sample, a worker that has reconnected is there, even though an earlier channel of it is closed.
        connected = {running.load.worker for running in self._channel_totals.values() if running.present}
        loads = tuple(replace(load, stale=name not in connected) for name, load in self._by_worker().items())
        unacknowledged = sum(load.unacknowledged for load in loads)
        replicated = next((queue for queue in queues.values() if len(queue.members) > 1), None)
        ready = self._ready(queues)
        sample = Sample(
            self._ledger.now(),
            loads,
            ready,
            unacknowledged,
            api_depth=_depth(queues.values()),
            queues=_queue_samples(listed, channels),
        )
        if replicated is None:
            return sample
        members = self._raft(replicated.name) if self._raft is not None else {}
        log = members.get(replicated.leader, Raft(0, 0))
        return replace(
            sample,
            time=self._ledger.now(),
            leader=replicated.leader,
            term=log.term,
            committed=log.committed,
            online=replicated.online,
        )

    def _read_queues(self, names: Sequence[str]) -> dict[str, Queue]:
        """Return the queues that exist, or none if the broker doesn't answer. Several are read with one listing."""
        try:
            if len(names) <= 1:
                return {name: self._management.queue(name) for name in names}
            listed = {queue.name: queue for queue in self._management.queues(common_prefix(names))}
        except QueueMissingError:
            listed = {}
        except BrokerError, ManagementError:
            logger.debug("Could not sample the queues", exc_info=True)
            return {}
        self._missing_queues |= self._queue_totals.keys() - listed.keys()
        return {name: listed[name] for name in names if name in listed}

    def _count_queues(self, queues: Mapping[str, Queue]) -> None:
        for name, queue in queues.items():
            if name not in self._queue_totals:
                baseline = self.baselines.get(name)
                if baseline is None or not baseline.reported:
                    baseline = queue
                self._queue_totals[name] = RunningTotal(_queue_load(baseline))
                self._fetch_totals[name] = RunningTotal(Load("", baseline.fetched))
            restarted = self._has_restarted(queue.leader, self._queue_totals[name].age)
            self._queue_totals[name].update(_queue_load(queue), restarted=restarted)
            self._fetch_totals[name].update(Load("", queue.fetched), restarted=restarted)

    def _has_restarted(self, node: str, age: float) -> bool:
        """Return True if this node restarted after the last counts of its queue, which are ``age`` seconds old."""
        if age < MIN_DOWNTIME:
            return False
        # Listing nodes takes the monitoring tag, which a class's learners don't have. For them, a restart only
        # shows as counts that have dropped.
        with ignoring(AccessRefusedError):
            return self._management.uptimes().get(node, age) < age
        return False

    def _count_channels(self, channels: Mapping[str, Channel]) -> None:
        for name in (self._channel_baselines.keys() & self._channel_totals.keys()) - channels.keys():
            # It opened before the run and closed without a delivery, so it took no part.
            if not self._channel_totals[name].load.delivered:
                del self._channel_totals[name]
        # A channel that opens later may reuse the name of one that has closed.
        self._channel_baselines = {
            name: baseline for name, baseline in self._channel_baselines.items() if name in channels
        }
        watched = {
            name for name, channel in channels.items() if not set(self._queues).isdisjoint(channel.queues)
        }
        connections = {channels[name].connection for name in watched}
        for name, channel in channels.items():
            # A worker's other channel may still hold the messages of a canceled consumer.
            has_kept = channel.connection in connections and channel.unacknowledged and not channel.queues
            if name in self._channel_totals or name in watched or has_kept:
                baseline = replace(self._channel_baselines.get(name, Load("")), worker=channel.worker)
                running = self._channel_totals.setdefault(name, RunningTotal(baseline))
                running.update(Load.of_channel(channel))
                if name in self._channel_baselines:
                    self._already_connected.add(channel.worker)
        for name, running in self._channel_totals.items():
            running.present = name in channels

    def _ready(self, queues: Mapping[str, Queue]) -> int:
        if self._depth is not None:
            with ignoring(BrokerError), self._reuse_connections():  # else the API's count has to do
                return sum(self._depth(name)[0] for name in queues)
        return sum(queue.ready for queue in queues.values())

    def _by_worker(self) -> dict[str, Load]:
        channels = {worker: [load] for worker, load in self._dropped.items()}
        for load in (running.load for running in self._channel_totals.values()):
            channels.setdefault(load.worker, []).append(load)
        return {name: _worker_load(channels[name]) for name in sorted(channels, key=natural)}

    def _total(self) -> Load | None:
        """Return what the queues counted; None if they never answered."""
        totals = list(self._queue_totals.values())  # a copy, because the thread may add one meanwhile
        # Without a polling worker, whatever was fetched was only looked at, as in the management UI.
        if any(subscription.polls for subscription in self._ledger.routing.subscriptions.copy().values()):
            totals += list(self._fetch_totals.values())
        return total(running.load for running in totals) if totals else None

    # --- settling ----------------------------------------------------------------------------

    def _settled(self, expected: Mapping[str, Load], unchanged: bool) -> bool:
        """Return True if these are the final counts: they are as expected, or have not changed for long enough."""
        with self._lock:
            counted = self._by_worker()
            present = {running.load.worker for running in self._channel_totals.values() if running.present}
        # A worker that took over a name has an open channel, although its predecessor's is closed.
        successors = {name for name, times in self._ledger.connection_times().items() if times.absences}
        open_channels = {name for name, load in counted.items() if not load.stale} | (present & successors)
        if any(wanted.unacknowledged and name not in open_channels for name, wanted in expected.items()):
            return False  # a worker that holds messages has a channel, which is not listed yet
        if unchanged or not expected:
            return unchanged
        if any(load.delivered for name, load in counted.items() if name not in expected):
            return False  # nothing is expected of an unknown consumer: wait until its counts do not change
        counts = (*COUNTED, "unacknowledged")
        if not all(counted[name].agrees(expected[name], counts) for name in open_channels & expected.keys()):
            return False
        closed = [name for name in expected if name in counted and name not in open_channels]
        missing = [name for name, wanted in expected.items() if name not in counted and wanted.delivered]
        if not closed and not missing:
            return True
        if missing and len(closed) + len(missing) > 1:  # the queues' counts do not say which of them had what
            return False
        queues = self._total()
        return queues is not None and queues.agrees(total(expected.values()))

    def _ready_count_is_current(self) -> bool:
        """Return True if the API shows the real ready count, and has shown any backlog long enough to draw it."""
        last = self.samples[-1]
        since = last.time - (SAMPLE_INTERVAL if last.ready else 0.0)
        recent = (sample.api_depth for sample in self.samples if sample.time >= since)
        return all(depth is None or depth.ready == last.ready for depth in recent)

    def _loads(self, settled: bool, statistics_age: float) -> Loads:
        with self._lock:
            attribution = Attribution(
                self._by_worker(),
                self._ledger,
                settled=settled,
                carryover=self.carryover.max_messages(self._queues),
                already_connected=self._already_connected,
            )
            counted = self._total()
            if counted is not None:
                counted = replace(counted, at_least=self._queues_lost_counts())
            queues = attribution.queue_totals(counted)
            self._final_total = queues
            final = attribution.worker_totals(queues) if self.samples else {}
            return Loads(final, list(self.samples), queues, settled, self.problem, statistics_age)

    def _queues_lost_counts(self) -> bool:
        """Return True if a queue was deleted or the broker went down, which discards the latest counts."""
        was_reset = any(running.was_reset for running in self._queue_totals.values())
        return was_reset or bool(self._missing_queues) or any(self._ledger.events({Kind.BROKER_DOWN}))


def _queue_load(queue: Queue) -> Load:
    """Return a queue's totals, without the unacknowledged messages: its count of those is the oldest of all."""
    return Load("", queue.delivered, queue.acknowledged, queue.redelivered, automatic=queue.automatic)


def _queue_samples(queues: Mapping[str, Queue], channels: Iterable[Channel]) -> tuple[QueueSample, ...]:
    consumers: dict[str, set[str]] = {}
    for channel in channels:
        for name in channel.queues:
            consumers.setdefault(name, set()).add(channel.worker)
    return tuple(
        QueueSample(name, _depth([queue]), tuple(sorted(consumers.get(name, ()))))
        for name, queue in queues.items()
    )


def _depth(queues: Collection[Queue]) -> Depth | None:
    """Return the queues' combined depth, if all of them have reported one."""
    if not queues or not all(queue.reported for queue in queues):
        return None
    return Depth(sum(queue.ready for queue in queues), sum(queue.unacknowledged for queue in queues))


def _worker_load(channels: list[Load]) -> Load:
    """Return the sum over one worker's channels. As long as one is open, the closed ones only add their totals."""
    open_channels = [load for load in channels if not load.stale]
    late = any(load.late for load in open_channels) if open_channels else all(load.late for load in channels)
    return replace(sum(channels[1:], channels[0]), late=late)
