"""The taps of a lab, which record in the ledger of the running experiment, and what to do if a port is taken."""

from functools import partial
from typing import Any

import pika

from labkit.brokers import Broker
from labkit.brokers.node_config import free_port
from labkit.errors import PortTakenError
from labkit.experiments.lab_session import LabSession
from labkit.ledger import Ledger
from labkit.management.api_objects import Channel
from labkit.management.topology import Topology
lazy from labkit.experiments.lab_tap import LabTap

GLOBAL_QOS_DENIED = (
    4,
    3,
)  # from this version on, a channel-wide limit counts as a per-consumer one by default


class OpenTaps(list["LabTap"]):
    """The open taps of a lab, the oldest first."""

    def __init__(self) -> None:
        super().__init__()
        self._ledger = Ledger()
        self._borrowed: list[tuple[LabTap, OpenTaps]] = []  # each with its lender

    def open(
        self, session: LabSession, ledger: Ledger, *, port: int, loads: bool | None, **settings: Any
    ) -> LabTap:
        """Open a tap in front of the broker; see ``Lab.tap``. It leaves the list when it is closed."""
        try:
            tap = LabTap(
                session.parameters("tap"),
                ledger,
                port=port,
                topology=partial(Topology.of, session.broker),
                vhosts=session.vhosts_for(session.broker.vhost),
                ownership=session.ownership,
                **settings,
            )
        except PortTakenError as error:
            raise port_taken(port, session.broker) from error
        tap.on_close = self.remove
        # Somebody else's broker may have a default prefetch count, or refuse channel-wide limits.
        is_own = session.broker.kind != "remote"
        tap._recorder.trusts_shared_limits = is_own and (0,) < session.version < GLOBAL_QOS_DENIED
        # A fixed port is for programs that are started outside the lab, which nothing else would measure.
        tap.loads = bool(port) if loads is None else loads
        self.append(tap)
        return tap

    def borrow_from(self, lender: OpenTaps) -> bool:
        """Use the lender's newest tap, which may have a port that programs rely on; False if none is free."""
        if not lender or lender[-1].open:
            return False
        tap = lender[-1]
        tap.follow(self._ledger)
        self.append(tap)
        self._borrowed.append((tap, lender))
        return True

    def give_back(self) -> None:
        """Make the borrowed taps record for their lenders again."""
        borrowed = self._borrowed
        self._borrowed = []
        for tap, lender in borrowed:
            self.remove(tap)
            tap.follow(lender._ledger)

    def record_in(self, ledger: Ledger) -> None:
        self._ledger = ledger
        for tap in self:
            tap.follow(ledger)

    def client_name(self, channel: Channel) -> str | None:
        """Return the recorded name of the client behind a channel, or None if it didn't come through these taps."""
        for tap in self:
            if name := tap.client_name(channel):
                return name
        return None

    def has_consumer(self, tag: str) -> bool:
        """Return True if a client of these taps uses this consumer tag."""
        return any(tap.worker([tag]) for tap in self)

    @property
    def latest_parameters(self) -> pika.ConnectionParameters | None:
        """How to connect through the tap that was opened last; None if none is open."""
        return self[-1].parameters if self else None

    @property
    def has_users_tap(self) -> bool:
        """True if a tap is open that the user asked for."""
        return not all(tap.is_automatic for tap in self)

    def measured_queues(self) -> set[str]:
        """Return the queues whose consumers are to be measured."""
        return {queue for tap in self if tap.loads for client in tap.open for queue in client.consumers}


def port_taken(port: int, broker: Broker) -> PortTakenError:
    """Return the error for a port that a tap cannot listen on; the lab's own broker may be using it."""
    if broker.can_restart and broker.address().endswith(f":{port}"):
        return PortTakenError(
            f"Port {port} is in use by the lab's own broker.",
            do=f"To move the broker, run `LABKIT_AMQP_PORT={free_port('amqp', but={port})} python3 -m labkit broker"
            " restart` in a terminal. Then restart the kernels of any open notebooks.",
        )
    return PortTakenError(
        f"Port {port} is in use by another program.",
        do="Stop that program, or leave out the port and point your program at the tap's address.",
    )
