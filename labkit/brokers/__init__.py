"""Find, start and stop the RabbitMQ broker that the lab uses.

The broker can be a private node that runs directly on this machine, the container defined in ``compose.yaml``, or any
RabbitMQ that you specify by URL. :func:`find` chooses one, :meth:`Broker.start` starts it, and :func:`connect` opens
a pika connection to it.
"""

from labkit.brokers.broker import START_TIMEOUT as START_TIMEOUT
from labkit.brokers.broker import (
    Address,
    Broker,
    Status,
)
from labkit.brokers.broker import ProgressCallback as ProgressCallback
from labkit.brokers.connection import NodeParameters
from labkit.brokers.connection import connect as connect
from labkit.brokers.find import KINDS as KINDS
from labkit.brokers.find import find as find

__all__ = ["Address", "Broker", "NodeParameters", "Status"]
