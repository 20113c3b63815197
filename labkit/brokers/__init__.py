"""The brokers that the lab can use: a private node, ``compose.yaml``, or any RabbitMQ by URL.

``find()`` chooses one, and its ``start()`` starts it.
"""

from labkit.brokers.broker import START_TIMEOUT, Broker, ProgressCallback, Status
from labkit.brokers.connection import connect
from labkit.brokers.find import KINDS, find

__all__ = ["KINDS", "START_TIMEOUT", "Broker", "ProgressCallback", "Status", "connect", "find"]
