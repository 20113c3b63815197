"""Find, start and stop the RabbitMQ broker that the lab uses.

The broker can be a private node that runs directly on this machine, the container defined in ``compose.yaml``, or any
RabbitMQ that you specify by URL. :func:`find` chooses one, :meth:`Broker.start` starts it, and :func:`connect` opens
a pika connection to it.
"""

from labkit.brokers.broker import START_TIMEOUT, Address, Broker, ProgressCallback, Status
from labkit.brokers.connection import NodeParameters, connect
from labkit.brokers.find import KINDS, find

__all__ = [
    "KINDS",
    "START_TIMEOUT",
    "Address",
    "Broker",
    "NodeParameters",
    "ProgressCallback",
    "Status",
    "connect",
    "find",
]
