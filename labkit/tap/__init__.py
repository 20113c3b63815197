"""Observe any AMQP 0-9-1 client, in any language, and let it fail, without a change of its code.

A byte's way: ``tcp_proxy`` accepts a connection, ``proxied_connection`` forwards it (with its faults, through
``byte_forwarder``), ``connection_observer`` understands it: ``amqp_frames`` → ``protocol_state`` →
``connection_recorder`` → the ledger. ``retries`` recognizes a new message as another attempt at a known task.
"""

from labkit.tap.tap import Tap
from labkit.tap.tapped_connection import TapParameters, TappedConnection
from labkit.tap.tcp_proxy import TcpProxy

__all__ = ["Tap", "TapParameters", "TappedConnection", "TcpProxy"]
