"""Keep what comparisons offered before every strategy had a lane: some methods, and stand-ins for a lab."""

from __future__ import annotations

import importlib
from collections.abc import Callable
from typing import Any, Protocol

from labkit.base.log import ignoring
from labkit.compare.racing.lane import Lane
from labkit.compare.racing.worker_pool import WorkerPool
from labkit.compare.strategies.layout import DEFAULT_QUEUE
from labkit.compat.aliases import adds_to, replaces
from labkit.compat.lab import with_distance
from labkit.errors import UsageError
from labkit.lab import Lab
from labkit.lab.fault_schedule import Fault
from labkit.ledger import Ledger
from labkit.management.api_objects import QueueType
from labkit.results.one_run.run import Run

# In the package, the function `compare` hides the module of the same name.
replaces(importlib.import_module("labkit.compare.compare"), "compare", "distance")(with_distance)


class HasWorkers(Protocol):
    """What it takes to run an experiment."""

    seconds_per_dot: float

    def queue(self, name: str, *, type: QueueType, arguments: dict[str, Any] | None = None) -> str: ...

    def workers(self, *arguments: Any, **settings: Any) -> Any: ...

    def publish(self, *arguments: Any, **settings: Any) -> object: ...

    def finish(self, *, name: str, timeout: float) -> Run: ...


@adds_to(Lane)
class _LaneFaults:
    def has_worker(self: Any, name: str | None) -> bool:
        """Return True if a worker with this name is running."""
        with ignoring(UsageError):
            return self._injector.target(name) is not None
        return False

    def inject(self: Any, fault: Fault) -> None:
        """Apply a fault to one of the lane's workers, or add a worker."""
        if not fault.kind.needs_worker or self.has_worker(fault.worker):
            self._injector.inject(fault)

    def end_turn(self) -> None:
        """Do nothing, because a lane cleans up when it closes."""


def _from_the_lab(pool: WorkerPool, name: str) -> Any:
    if name == "lab" or name.startswith("__"):
        raise AttributeError(name)
    return getattr(pool.lab, name)


WorkerPool.__getattr__ = _from_the_lab  # type: ignore[attr-defined]


class _StandIn:
    """Lets strategies take turns in any object that has the methods of ``HasWorkers``."""

    version = None
    has_hash_exchange = False
    progress = False
    follows_one_experiment = 1
    race_observers = ()

    def __init__(self, original: Any) -> None:
        self._original = original
        self.ledger = Ledger()
        self.injected_faults: list[Fault] = []

    def __getattr__(self, name: str) -> Any:
        return getattr(self._original, name)

    def lane(self, *, tapped: bool) -> _StandIn:
        return self

    def queue(self, name: str, *, type: str, arguments: dict[str, Any]) -> Any:
        more = {"arguments": arguments} if arguments else {}
        return self._original.queue(
            "compare" if name == DEFAULT_QUEUE else f"compare/{name}", type=type, **more
        )

    def close(self) -> None:
        """Leave the cleanup to the original's owner."""

    begin = close
    cancel = close


@replaces(importlib.import_module("labkit.compare.compare"), "compare", "distance")
def _with_stand_in(compare: Callable[..., Any], /, lab: Any, *args: Any, **options: Any) -> Any:
    """Call ``compare``, with an adapter if ``lab`` is the user's own stand-in for a lab."""
    if isinstance(lab, Lab | WorkerPool):
        return compare(lab, *args, **options)
    if options.get("faults"):
        raise UsageError(
            "faults= needs a real lab.", do="Pass a Lab, and choose worker_kind=.", field="faults"
        )
    return compare(_StandIn(lab), *args, **options)
