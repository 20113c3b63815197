"""Name the parts of ``Lab`` that a comparison uses. ``Lab`` is built on this package, so it can't be imported here."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import Any, Protocol, TypeGuard

from labkit.brokers import Broker
from labkit.clients.worker import Worker
from labkit.ledger import Ledger
from labkit.results.run import Run


class HasWorkers(Protocol):
    """What it takes to run strategies in turn: a lab, or a stand-in that starts other kinds of workers."""

    seconds_per_dot: float

    def queue(self, name: str, *, type: str, arguments: dict[str, Any] | None = None) -> str: ...

    def workers(self, *arguments: Any, **settings: Any) -> Any: ...

    def publish(self, *arguments: Any, **settings: Any) -> object: ...

    def finish(self, *, name: str, timeout: float) -> Run: ...


class HasLanes(HasWorkers, Protocol):
    """What it takes to race strategies and to inject faults: a lab."""

    broker: Broker
    progress: bool
    race_observers: list[Any]
    follows_one_experiment: int

    @property
    def ledger(self) -> Ledger: ...

    @property
    def active(self) -> list[Worker]: ...

    @property
    def version(self) -> tuple[int, ...]: ...

    @property
    def has_hash_exchange(self) -> bool: ...

    def hash_exchange(
        self, name: str, queues: Sequence[str], keys: Iterable[str]
    ) -> tuple[str, dict[str, str]]: ...

    def lane(self, name: str) -> HasLanes: ...

    def restart_broker(self) -> float: ...

    def kill_broker(self) -> float: ...

    def wait(self, condition: Callable[[], object], description: str, timeout: float) -> None: ...

    def delete(self, queue: str) -> None: ...

    def begin(self) -> None: ...

    def cancel(self) -> None: ...

    def close(self) -> None: ...


def has_lanes(lab: HasWorkers) -> TypeGuard[HasLanes]:
    """Return True for a lab, and False for a stand-in."""
    return hasattr(lab, "lane")
