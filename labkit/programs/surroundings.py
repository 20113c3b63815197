"""What an experiment's programs need from the lab that starts them."""

from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager
from typing import Protocol

import pika

from labkit.brokers import Broker
from labkit.brokers.ownership import Ownership
from labkit.programs.program import Program
lazy from labkit.tap import TappedConnection
lazy from labkit.tap.traffic_recorder import WorkWatcher


class BrokerSession(Protocol):
    """The lab's access to its broker; see ``LabSession``."""

    broker: Broker
    ownership: Ownership

    def parameters(self, name: str) -> pika.ConnectionParameters: ...

    def vhosts_for(self, vhost: str) -> dict[str, str]: ...

    def depth(self, queue: str) -> tuple[int, int]: ...

    def reuse_connections(self) -> AbstractContextManager[None]: ...

    def raise_if_cancelled(self) -> None: ...


class ProgramTap(Protocol):
    """A tap that knows which connections are a program's; see ``LabTap``."""

    @property
    def open(self) -> list[TappedConnection]: ...

    def _watch_work(self, watcher: WorkWatcher) -> None: ...

    def reserve_names(self, names: Sequence[str]) -> None: ...

    def connections_of(self, program: Program) -> list[TappedConnection]: ...

    def consuming(self, program: Program) -> list[TappedConnection]: ...


class Taps(Protocol):
    """The lab's open taps; see ``OpenTaps``."""

    @property
    def latest_parameters(self) -> pika.ConnectionParameters | None: ...

    @property
    def has_users_tap(self) -> bool: ...

    def __iter__(self) -> Iterator[ProgramTap]: ...
