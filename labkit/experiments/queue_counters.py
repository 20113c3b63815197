"""Read what the broker has counted for an experiment's queues since the experiment began to use them."""

from collections.abc import Collection, Sequence
from dataclasses import replace

from labkit.base.log import ignoring
from labkit.errors import BrokerError, ManagementError, QueueMissingError
from labkit.experiments.lab_session import LabSession
from labkit.ledger import Kind, Ledger
from labkit.ledger.fate import Clues
from labkit.loads import Load, LoadSampler, expected_loads, total
from labkit.loads.carryover import Carryover
from labkit.management.api_objects import Channel, Queue
from labkit.management.topology import Topology


class QueueCounters:
    """The counters of one experiment's queues. Reading them can raise BrokerError or ManagementError.

    Attributes:
        carryover: What earlier runs may have left in these counters.
        baselines: What each of the experiment's queues had counted when the experiment began to use it.
        existing: The same for all queues that existed when it began to use the first one, unless redeclared since.
    """

    def __init__(self, session: LabSession, ledger: Ledger) -> None:
        vhost = f"{session.broker.management_urls} {session.broker.vhost}"
        self.carryover = Carryover(vhost, session.overview.statistics_age)
        self.baselines: dict[str, Queue] = {}
        self.existing: dict[str, Queue] = {}
        self._session = session
        self._ledger = ledger

    def begin(self, queue: str, *, fresh: bool) -> None:
        """Count for this queue from now on. A ``fresh`` queue has just been declared."""
        is_first = not self.baselines
        was_just_used = self.carryover.begin(queue)
        self.baselines[queue] = Queue(queue, reported=fresh)
        with ignoring(BrokerError, ManagementError), self._session.reuse_connections():
            if is_first:
                self._read_existing()
            if not fresh:
                self.baselines[queue] = self._session.management.queue(queue)
                self._ledger.routing.add_queue(self.baselines[queue])
            if was_just_used and (fresh or not self._session.depth(queue)[1]):
                for channel in self._channels({queue}):
                    if channel.tags and channel.queues == (queue,):
                        self.carryover.exclude(channel)
        if fresh:
            self.existing.pop(queue, None)

    def end(self, sampler: LoadSampler | None) -> None:
        """Tell later experiments how many of this one's messages the broker may have yet to count."""
        queues = {*self.baselines, *self._ledger.routing.queues.copy()}
        if not queues:
            return
        recorded = total(expected_loads(self._ledger).values())
        counted = Load("") if sampler is None else sampler.counted
        uncounted = max(
            recorded.delivered - counted.delivered, recorded.acknowledged - counted.acknowledged, 0
        )
        # A consumer that the lab doesn't observe may take what is left.
        counts = self._ledger.counts()
        left = counts.waiting + counts.in_flight
        if self._ledger.depths is not None:
            left = max(left, sum(self._ledger.depths.ready.values()))
        self.carryover.end(queues, uncounted + left)

    @property
    def max_carryover(self) -> int:
        """The most messages of earlier runs that the counters may include."""
        return self.carryover.max_messages(self.baselines)

    def unobserved_channels(self) -> list[Channel]:
        """Return the channels that consume from the queues, but belong to no worker in the ledger."""
        workers = self._ledger.worker_records()
        return [channel for channel in self._channels(self.baselines) if channel.worker not in workers]

    def clues(self, unobserved: Sequence[Channel], *, others: bool) -> Clues | None:
        """Return what the queues counted beyond the ledger, or None if their counters were reset.

        Args:
            unobserved: The result of ``unobserved_channels``.
            others: True if there is evidence of an unobserved consumer, apart from these counters.
        """
        queues = [self._session.management.queue(name) for name in self.baselines]
        for queue in queues:
            self._ledger.routing.add_queue(queue)
        recorded = total(expected_loads(self._ledger).values())
        held = sum(queue.unacknowledged for queue in queues) - recorded.unacknowledged
        # Counts that may be an earlier run's are no evidence of another consumer.
        carryover = 0 if others else self.max_carryover
        acknowledged = -recorded.acknowledged - carryover
        automatic = -recorded.automatic - carryover
        for now, before in zip(queues, self.baselines.values(), strict=True):
            if now.acknowledged < before.acknowledged or now.automatic < before.automatic:
                return None
            acknowledged += now.acknowledged - before.acknowledged
            automatic += now.automatic - before.automatic
        return Clues(
            # The channels' metrics are newer than the queues'. Only the queues' include clients that use basic.get.
            max(sum(channel.unacknowledged for channel in unobserved), held),
            max(0, acknowledged),
            max(0, automatic),
            self._dead_lettered(queues),
            can_be_lost=any(queue.drops for queue in queues),
            counted_late=any(queue.type == "quorum" for queue in queues),
        )

    def dead_letter_queues(self, queues: Collection[str]) -> set[str]:
        """Return the queues into which these queues dead-letter their messages."""
        if not queues:
            return set()
        topology = Topology.read(self._session.management)
        return {
            target for queue in queues for target in topology.dead_letter_queues(queue, [queue]) - {queue}
        }

    def _channels(self, queues: Collection[str]) -> list[Channel]:
        channels = self.carryover.current(self._session.management.channels())
        return [channel for channel in channels if any(queue in queues for queue in channel.queues)]

    def _read_existing(self) -> None:
        sources = []
        for queue in self._session.management.queues():
            self.existing[queue.name] = queue
            if queue.dead_letter_exchange is not None and queue.name in self._session.declared:
                sources.append(queue.name)
        for name in self.dead_letter_queues(sources) & self.existing.keys():
            self.carryover.begin(name)
            with ignoring(BrokerError):
                self.existing[name] = self._with_current_depth(self.existing[name])

    def _with_current_depth(self, queue: Queue) -> Queue:
        """Return the queue with its depth read over AMQP, because the API's may date from an earlier run."""
        if queue.exclusive:  # only its own connection may ask
            return queue
        ready, consumers = self._session.depth(queue.name)
        return replace(queue, ready=ready, unacknowledged=queue.unacknowledged if consumers else 0)

    def _dead_lettered(self, queues: Sequence[Queue]) -> int:
        """Count the messages that the broker itself moved from these queues to their dead-letter queues."""
        sources = [queue.name for queue in queues if queue.dead_letter_exchange is not None]
        arrived = 0
        for name in self.dead_letter_queues(sources):
            with ignoring(QueueMissingError):
                arrived += self._arrived(name)
        by_workers = sum(event.worker is not None for event in self._ledger.events({Kind.DEAD_LETTERED}))
        return max(0, arrived - by_workers)

    def _arrived(self, name: str) -> int:
        """Return how many messages the queue has received during the experiment, as far as its counters prove."""
        before = self.existing.get(name, Queue(name))
        now = self._with_current_depth(self._session.management.queue(name))
        consumed = now.acknowledged + now.automatic - before.acknowledged - before.automatic
        if not self._ledger.routing.uses(name):
            consumed -= self.carryover.max_messages([name])
        return now.ready + now.unacknowledged - before.ready - before.unacknowledged + max(0, consumed)
