"""Lanes: experiments that run at the same time in one lab, each on queues of its own."""

import threading
from collections.abc import Callable, Iterator, Mapping
from itertools import count
from typing import Any, Protocol

import pika

from labkit.base import checks
from labkit.base.log import ignoring
from labkit.errors import BrokerError, ManagementError, UsageError
from labkit.experiments.lab_session import LabSession, close_quietly
from labkit.ledger import Ledger
from labkit.management.api_objects import Channel
from labkit.management.shared_listing import SharedListing

SEPARATOR = "/"  # between a lane's name and the name of a queue, an exchange or a connection


class LaneSession(LabSession):
    """A lane's part of a lab's session: the same virtual host, but its own queues and connection names."""

    def __init__(self, parent: LabSession, name: str, channels: SharedListing[Channel]) -> None:
        self.lesson = parent.lesson
        self.say = parent.say
        self.overview = parent.overview
        self._use_vhost(parent.vhost)
        self.prefix = name + SEPARATOR
        self.management.connection_prefix = self.prefix
        self.management.shared_channels = channels
        # A stopping broker waits a second for each idle HTTP connection, which would delay a restart during a race.
        self.management.keep_alive = not self.broker.can_restart
        self._parent = parent
        self._lock = threading.RLock()  # the lab's thread may close the lane while the lane's thread declares
        self._idle_connections: dict[str, pika.BlockingConnection] | None = {}  # None once it's closed

    def parameters(self, name: str, **more: Any) -> pika.ConnectionParameters:
        """Return connection parameters for pika; the management UI shows the lane's name and ``name``."""
        # Unlike a lab, a lane that outlives its virtual host must not re-create it.
        return self.broker.parameters(f"{self.prefix}{name}", **more)

    def ignore_earlier_channels(self) -> None:
        """Keep the workers of an earlier lane with this name, which may still be listed, out of this lane's loads."""
        with ignoring(BrokerError, ManagementError):  # the sampler reports the problem
            self.management.closed_channels = frozenset(
                channel.name
                for channel in self.management.channels()
                if any(queue.startswith(self.prefix) for queue in channel.queues)
            )

    def _reusable_connections(self) -> dict[str, pika.BlockingConnection] | None:
        """Keep connections until the lane closes: a race would otherwise open hundreds of them."""
        return self._idle_connections

    def declare(self, queue: str, arguments: Mapping[str, Any], *, durable: bool = True) -> None:
        with self._lock:
            self.raise_if_cancelled()
            super().declare(queue, arguments, durable=durable)

    def declare_exchange(self, exchange: str, exchange_type: str) -> None:
        with self._lock:
            self.raise_if_cancelled()
            super().declare_exchange(exchange, exchange_type)

    def delete_all(self) -> None:
        """Delete the lane's queues, exchanges and policies, and nothing else."""
        with self._lock:
            self._delete_declared()

    def close(self) -> None:
        """Delete what the lane has declared. If the broker is down, the lab does that when it closes."""
        with self._lock:
            self.cancel()
            with ignoring(BrokerError, ManagementError):
                self.delete_all()
            self._parent.adopt(self)
            connections = self._idle_connections or {}
            self._idle_connections = None
        for connection in list(connections.values()):
            close_quietly(connection)
        self.management.close()


class HasExperiment(Protocol):
    """What is used here of a ``Workspace``."""

    @property
    def ledger(self) -> Ledger: ...


class Lanes[Lane: HasExperiment]:
    """The open lanes of a lab. The lab and its lanes share this object, and any thread may use it."""

    def __init__(self, lab: Lane, session: LabSession) -> None:
        self._lab = lab
        self._session = session
        self._open: dict[str, tuple[Lane, LaneSession]] = {}  # by name
        self._used_names: set[str] = set()
        self._channels = SharedListing[Channel]()  # every lane's sampler needs the same listing
        self._lock = threading.Lock()

    def __iter__(self) -> Iterator[Lane]:
        with self._lock:
            return iter([lane for lane, _ in self._open.values()])

    def open(self, name: str, create: Callable[[LaneSession], Lane]) -> Lane:
        """Return the lane that ``create`` makes from a new session. UsageError if the name can't be used."""
        if SEPARATOR in checks.text("The lane name", name):
            raise UsageError(
                f"The lane name can't be {name!r}.",
                do=f"Leave out the {SEPARATOR!r}, which separates a lane's name from the names of its queues.",
            )
        with self._lock:
            self._session.raise_if_cancelled()
            if name in self._open:
                raise UsageError(f"Lane {name!r} is already open.", do="Close it, or choose another name.")
            self._session.vhost.reopen()  # notebooks go on after their last cell
            session = LaneSession(self._session, name, self._channels)
            if name in self._used_names:
                session.ignore_earlier_channels()
            self._used_names.add(name)
            lane = create(session)
            self._open[name] = lane, session
        return lane

    def unused_name(self, stem: str) -> str:
        """Return a name such as "lane-3" that no lane has had yet.

        The broker's counters outlive a deleted queue for a while, and a new queue of the same name would inherit them.
        """
        with self._lock:
            return next(name for number in count(1) if (name := f"{stem}-{number}") not in self._used_names)

    def discard(self, lane: Lane) -> None:
        """Forget a lane that has been closed."""
        with self._lock:
            self._open = {name: entry for name, entry in self._open.items() if entry[0] is not lane}

    def ledgers(self) -> list[Ledger]:
        """Return the ledgers of the lab and all lanes: a broker outage affects every one of them."""
        return [lab.ledger for lab in (self._lab, *self)]

    def last_declared(self) -> float:
        """Return when the newest queue of the lab or a lane was declared (monotonic), or 0 if there is none."""
        with self._lock:
            sessions = [self._session, *(session for _, session in self._open.values())]
        return max(max(session.declared.copy().values(), default=0.0) for session in sessions)
