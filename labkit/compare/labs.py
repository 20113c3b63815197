"""Name the parts of ``Lab`` that a comparison uses. ``Lab`` is built on this package, so it can't be imported here."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import Any, Protocol

import pika

from labkit.brokers import Broker
from labkit.clients.worker import Worker
from labkit.compare.faults import Fault
from labkit.compare.strategy import QueueType
from labkit.ledger import Ledger
from labkit.programs.program import Program
from labkit.results.run import Run


class HasWorkers(Protocol):
    """What it takes to run an experiment."""

    seconds_per_dot: float

    def queue(self, name: str, *, type: QueueType, arguments: dict[str, Any] | None = None) -> str: ...

    def workers(self, *arguments: Any, **settings: Any) -> Any: ...

    def publish(self, *arguments: Any, **settings: Any) -> object: ...

    def finish(self, *, name: str, timeout: float) -> Run: ...


class HasLanes(HasWorkers, Protocol):
    """What it takes to compare strategies and to inject faults."""

    broker: Broker
    progress: bool
    race: Any
    race_observers: list[Any]
    follows_one_experiment: int

    @property
    def lane_name(self) -> str: ...

    @property
    def ledger(self) -> Ledger: ...

    @property
    def injected_faults(self) -> list[Fault]: ...

    @property
    def active(self) -> list[Worker]: ...

    @property
    def programs(self) -> dict[str, Program]: ...

    @property
    def taps(self) -> list[Any]: ...

    @property
    def version(self) -> tuple[int, ...]: ...

    @property
    def has_hash_exchange(self) -> bool: ...

    def hash_exchange(
        self, name: str, queues: Sequence[str], keys: Iterable[str]
    ) -> tuple[str, dict[str, str]]: ...

    def parameters(self, name: str) -> pika.ConnectionParameters: ...

    def processes(self, *arguments: Any, **settings: Any) -> object: ...

    def program(self, *arguments: Any, **settings: Any) -> object: ...

    def restart_broker(self) -> float: ...

    def kill_broker(self) -> float: ...

    def wait(self, condition: Callable[[], object], description: str, timeout: float) -> None: ...

    def at_end(self, callback: Callable[[], object]) -> None: ...

    def begin(self) -> None: ...

    def cancel(self) -> None: ...

    def close(self) -> None: ...

    def _open_lane(self, name: str | None, *, tapped: bool = False) -> HasLanes: ...

    def _declare(self, name: str, arguments: dict[str, Any]) -> str: ...
