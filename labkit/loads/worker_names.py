"""Give each connection in the API's listing one worker's name, which no other open connection has.

A consumer tag or a connection name is only a label: a connection can have several, and two connections can share one.
"""

from collections.abc import Collection, Sequence
from dataclasses import replace

from labkit.ledger import Ledger
from labkit.management.api_objects import Channel


class WorkerNames:
    """The names of a run's workers. A connection keeps its name for as long as the API lists it."""

    def __init__(self, ledger: Ledger) -> None:
        self._ledger = ledger
        self._by_connection: dict[str, str] = {}

    def apply(self, channels: Sequence[Channel], queues: Collection[str]) -> list[Channel]:
        """Return the channels, with a number after a label if another consumer of these queues already has it."""
        listed = {channel.connection for channel in channels}
        names = {key: name for key, name in self._by_connection.items() if key in listed}
        consuming = [channel for channel in channels if not set(queues).isdisjoint(channel.queues)]
        identified = {channel.worker for channel in channels if channel.run_id or channel.tap_id}
        outsiders = []
        for channel in consuming:
            if channel.is_orphan:
                continue
            if self._is_named_by_lab(channel, identified):
                names[channel.connection] = channel.worker
            else:
                outsiders.append(channel)
        # A closed connection doesn't hold on to its name, so a worker that reconnects gets it back.
        open_connections = {channel.connection for channel in channels if not channel.is_orphan}
        taken = identified | {name for key, name in names.items() if key in open_connections}
        for channel in outsiders:
            if channel.connection not in names:
                names[channel.connection] = _free_name(channel.worker, taken)
                taken.add(names[channel.connection])
        self._by_connection = names
        return [
            replace(channel, worker=names.get(channel.connection, channel.worker)) for channel in channels
        ]

    def _is_named_by_lab(self, channel: Channel, identified: Collection[str]) -> bool:
        """Return True if the lab chose the name, so that every connection with it belongs to the same worker."""
        if channel.run_id or channel.tap_id:
            return True
        setups = self._ledger.routing.roster.named(channel.worker)
        return bool(setups) and setups[-1].kind in ("thread", "process") and channel.worker not in identified


def _free_name(label: str, taken: Collection[str]) -> str:
    name = label
    number = 1
    while name in taken:
        number += 1
        name = f"{label} {number}"
    return name
