"""Keep one record for each worker of a run.

Events name their worker, so two live workers never share a name. Once a worker has ended, another one can take over its
name, and gets a record of its own.
"""

import threading
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from typing import Any

from labkit.base import checks
from labkit.ledger.limits import Limits
from labkit.ledger.worker_setup import Change, Subscription, WorkerSetup

# A tap or the hands-on panel may run for days, so only the latest are kept.
MAX_NAMESAKES = 200
MAX_CHANGES = 200


def free_names(wanted: Iterable[str], taken: Iterable[str] = ()) -> list[str]:
    """Return the names, with "(2)", "(3)" and so on after those that are taken or repeated."""
    used = set(taken)
    names = []
    for name in wanted:
        free = name
        number = 1
        while free in used:
            number += 1
            suffix = f" ({number})"
            # The name is also a consumer tag, whose length AMQP limits.
            free = name.encode()[: checks.LONGEST_NAME - len(suffix)].decode(errors="ignore") + suffix
        used.add(free)
        names.append(free)
    return names


class Roster:
    """The workers of one ledger. Iterate over it to get them in the order in which they joined. It is thread-safe."""

    def __init__(self, setups: Iterable[WorkerSetup] = ()) -> None:
        self._lock = threading.RLock()
        self._namesakes: dict[str, list[WorkerSetup]] = {}
        self._last_id = 0
        # The names whose latest worker may still be running, with its process ID if a tap knows that.
        self._present: dict[str, int | None] = {}
        for setup in setups:
            self._namesakes.setdefault(setup.name, []).append(setup)
            self._last_id = max(self._last_id, setup.id)

    def __iter__(self) -> Iterator[WorkerSetup]:
        with self._lock:
            setups = [setup for namesakes in self._namesakes.values() for setup in namesakes]
        return iter(sorted(setups, key=lambda setup: setup.id))

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Roster) and list(self) == list(other)

    def __reduce__(self) -> tuple[object, ...]:
        return Roster, (list(self),)

    def named(self, name: str) -> list[WorkerSetup]:
        """Return the workers that have had this name, oldest first."""
        return self._namesakes.get(name, []).copy()

    def present(self, name: str) -> WorkerSetup | None:
        """Return the latest worker with this name, unless it's known to have ended."""
        return self._namesakes[name][-1] if name in self._present else None

    def enroll(self, setup: WorkerSetup, time: float) -> None:
        """Add a worker that joins at this time of the ledger."""
        with self._lock:
            self._last_id += 1
            namesakes = [*self.named(setup.name), replace(setup, id=self._last_id, since=time)]
            self._namesakes[setup.name] = namesakes[-MAX_NAMESAKES:]
            self._present[setup.name] = None

    def vacate(self, name: str) -> None:
        """Note that the worker with this name has ended, so that the next client with the name is a new worker."""
        with self._lock:
            self._present.pop(name, None)

    def amend(self, name: str, **values: Any) -> None:
        """Add what has become known about the latest worker with this name, or about a new one if there is none."""
        with self._lock:
            if name not in self._namesakes:
                self.enroll(WorkerSetup(name), 0.0)
            namesakes = self._namesakes[name]
            namesakes[-1] = replace(namesakes[-1], **values)

    def record_change(self, name: str, change: Change) -> None:
        """Record that the running worker with this name has got a new setting."""
        with self._lock:
            setup = self.present(name)
            if setup is not None:
                self.amend(name, changes=(*setup.changes, change)[-MAX_CHANGES:])

    def record_limits(self, name: str, limits: Limits, *, replaces_last: bool = False) -> None:
        """Record the limits that the running program with this name has from now on."""
        with self._lock:
            setup = self.present(name)
            if setup is not None and setup.kind == "program":
                earlier = setup.limits[:-1] if replaces_last else setup.limits
                self.amend(name, limits=(*earlier, limits)[-MAX_CHANGES:])

    def record_consumer(self, seen: WorkerSetup, pid: int | None, time: float, *, reconnected: bool) -> None:
        """Record what a tap has ``seen`` of a client, which is on a new connection if it ``reconnected``."""
        with self._lock:
            known = self.present(seen.name)
            if known is not None and known.kind in ("thread", "process"):
                return
            is_other_process = self._present.get(seen.name) not in (None, pid)
            if known is None or is_other_process or (reconnected and _contradicts(known, seen)):
                self.enroll(seen, time)
            else:
                self.amend(seen.name, subscription=seen.subscription, ack=seen.ack)
            self._present[seen.name] = pid


def _contradicts(known: WorkerSetup, seen: WorkerSetup) -> bool:
    if known.subscription is None or seen.subscription is None:
        return False
    return (known.ack, known.subscription.prefetch) != (seen.ack, seen.subscription.prefetch)


class Subscriptions(Mapping[str, Subscription]):
    """The subscription of the latest worker with each name, as a view of a roster."""

    def __init__(self, roster: Roster) -> None:
        self._roster = roster

    def copy(self) -> dict[str, Subscription]:
        """Return the subscriptions as they are now."""
        return {setup.name: setup.subscription for setup in self._roster if setup.subscription is not None}

    def __getitem__(self, name: str) -> Subscription:
        for setup in reversed(self._roster.named(name)):
            if setup.subscription is not None:
                return setup.subscription
        raise KeyError(name)

    def __iter__(self) -> Iterator[str]:
        return iter(self.copy())

    def __len__(self) -> int:
        return len(self.copy())

    def __repr__(self) -> str:
        return repr(self.copy())
