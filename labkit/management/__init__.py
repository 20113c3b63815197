"""Query RabbitMQ's management API and its Prometheus metrics.

:func:`of` returns a :class:`Management` client for a broker, and :func:`metrics_of` returns a :class:`Prometheus`
client. In a lab, ``lab.management`` is ready to use.
"""

from labkit.management.api_client import NotFoundError
from labkit.management.api_objects import (
    Alarm,
    Binding,
    Channel,
    Connection,
    Consumer,
    Exchange,
    Overview,
    Queue,
)
from labkit.management.management import Management, of
from labkit.management.prometheus import Prometheus, Raft, metrics_of

__all__ = [
    "Alarm",
    "Binding",
    "Channel",
    "Connection",
    "Consumer",
    "Exchange",
    "Management",
    "NotFoundError",
    "Overview",
    "Prometheus",
    "Queue",
    "Raft",
    "metrics_of",
    "of",
]
