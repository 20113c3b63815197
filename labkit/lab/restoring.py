"""Leave a cluster as a lesson found it: absent, stopped, or with the same nodes running."""

import atexit
from collections.abc import Callable
from pathlib import Path

from labkit.base.log import ignoring
from labkit.brokers import Broker
from labkit.errors import LabError

_found_up: dict[tuple[str, Path | None], tuple[str, ...]] = {}  # the nodes that were up, by cluster


def restore_at_exit(broker: Broker, close_labs: Callable[[], None]) -> None:
    """Remember the state of a cluster, and restore it when Python ends.

    Only a cluster that does not exist yet is deleted then: one that exists may contain messages that are needed.
    ``close_labs`` closes this process's labs, which also starts the nodes again that a lesson has killed, except in
    a kernel that is shutting down.
    """
    if not broker.can_restart or len(broker.nodes) == 1 or _key(broker) in _found_up:
        return  # the single broker serves all lessons, and so outlives each of them
    existed, up = broker.exists(), broker.up()
    _found_up[_key(broker)] = up

    def restore() -> None:
        with ignoring(LabError):
            if not existed:
                broker.delete(on_progress=_silent)
                return
            close_labs()
            if not up:
                broker.stop(on_progress=_silent)

    atexit.register(restore)


def start_found_nodes(broker: Broker) -> bool:
    """Start the nodes of a cluster that were up before the lesson. Return False if there are none."""
    up = _found_up.get(_key(broker), ())
    with ignoring(LabError):
        if up:
            broker.start(*up, on_progress=_silent)
    return bool(up)


def _key(broker: Broker) -> tuple[str, Path | None]:
    return broker.kind, getattr(broker, "directory", None)


def _silent(_sentence: str) -> None:
    """Print nothing: Python is ending, or the lab is being closed."""
