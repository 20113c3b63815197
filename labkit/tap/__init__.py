"""Watch any AMQP 0-9-1 client, written in any language, and inject faults without changing its code.

A ``Tap`` is a proxy that sits between your programs and RabbitMQ, and records what they publish, consume and
acknowledge. The easiest way to open one is ``Lab.tap``. A ``TcpProxy`` only forwards the traffic, optionally with added
latency.
"""

# The path of a byte: tcp_proxy accepts a connection, proxied_connection forwards it (through byte_forwarder, which
# applies the faults), and connection_observer decodes it: amqp_frames → protocol_state → connection_recorder → the
# ledger. retries recognizes a new message as another attempt at a known task.

# A lab that opens no tap needs only a few of this package's modules.
lazy from labkit.tap.tap import Tap
lazy from labkit.tap.tapped_connection import TapParameters, TappedConnection
lazy from labkit.tap.tcp_proxy import TcpProxy as TcpProxy

__all__ = ["Tap", "TapParameters", "TappedConnection"]
