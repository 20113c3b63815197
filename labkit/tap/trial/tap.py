"""Tap the connections of other people's code."""

import pika

from labkit.brokers.ownership import Ownership
from labkit.ledger import Ledger
from labkit.tap import Tap
from labkit.tap.names import ClientProgram
from labkit.tap.trial.wire_log import Listener


class TrialTap(Tap):
    """A tap whose only client is the code on trial, so it doesn't look up which process owns a connection.

    That lookup reads the machine's whole socket table, and the connection has to wait for it.
    """

    async def _find_program(self, port: int) -> ClientProgram:
        return ClientProgram()


def start_tap(
    parameters: pika.ConnectionParameters,
    listener: Listener,
    *,
    heartbeat: int | None = None,
    ownership: Ownership | None = None,
) -> Tap:
    """Start a tap before RabbitMQ, and return it; its ``parameters`` are those for the code that is tried.

    ``listener`` is called with each event, ``heartbeat`` (seconds) is proposed to clients in place of RabbitMQ's own.
    The faults are methods of the tap: ``cut``, ``silence``, ``close_channel`` and others. With an ``ownership``, the
    code can't use anybody else's queues.
    """
    # A program that knows only host and port asks for the ordinary virtual host.
    vhosts = {"/": parameters.virtual_host}
    return TrialTap(
        parameters, Ledger(), on_event=listener, heartbeat=heartbeat, vhosts=vhosts, ownership=ownership
    )
