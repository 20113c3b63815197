"""Hold the broker's counts as plain data, from which series, tables and charts are built."""

from dataclasses import dataclass, field
from typing import NamedTuple

from labkit.loads.load import Load


class Depth(NamedTuple):
    """How many messages the management API reports for the queues."""

    ready: int
    unacknowledged: int


class QueueSample(NamedTuple):
    """One queue in one sample of the management API.

    Attributes:
        name: The queue's name.
        depth: Its ``ready`` and ``unacknowledged`` messages, or None if it hasn't reported them.
        consumers: The workers that subscribe to it, including those that wait behind a single active consumer.
    """

    name: str
    depth: Depth | None
    consumers: tuple[str, ...] = ()


@dataclass(frozen=True)
class Sample:
    """The broker's counts at one point in time.

    Attributes:
        time: Seconds since recording began.
        loads: Each worker's counts, from the management API.
        ready: The number of ready messages. The lab reads it over AMQP, so it is more current than the API's.
        unacknowledged: The number of unacknowledged messages across all workers.
        leader: In a cluster, the node that leads the first quorum queue.
        term: That leader's Raft term.
        committed: The length of the leader's committed Raft log.
        online: The nodes that have a running replica of that queue.
        api_depth: The ready and unacknowledged messages according to the management API, or None if a queue hasn't
            reported yet.
        queues: Each queue's ``name``, ``depth`` and ``consumers``, from the management API. It is empty if the API
            listed none, or if the run didn't record them.
    """

    time: float
    loads: tuple[Load, ...]
    ready: int
    unacknowledged: int
    leader: str = ""
    term: int = 0
    committed: int = 0
    online: tuple[str, ...] = ()
    api_depth: Depth | None = None
    queues: tuple[QueueSample, ...] = ()


@dataclass
class SampledLoads:
    """The data of a ``Loads``, which documents the attributes and adds the methods that build on a series."""

    final: dict[str, Load] = field(default_factory=dict)
    samples: list[Sample] = field(default_factory=list)
    total: Load | None = None
    settled: bool = True
    problem: str = ""
    statistics_age: float | None = None
    note: str = ""
    origin: float | None = field(default=None, compare=False)

    def is_gone(self, load: Load) -> bool:
        """Return True if the worker with this final load disconnected, and wasn't back in the last sample."""
        last_loads = self.samples[-1].loads if self.samples else ()
        return load.stale and not any(last.worker == load.worker and not last.stale for last in last_loads)
