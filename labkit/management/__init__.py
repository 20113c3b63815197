"""Query RabbitMQ's management API and its Prometheus metrics.

:func:`of` returns a :class:`Management` client for a broker, and :func:`metrics_of` returns a :class:`Prometheus`
client. In a lab, ``lab.management`` is ready to use.
"""

from labkit.management.api_client import NotFoundError
from labkit.management.api_objects import Alarm as Alarm
from labkit.management.api_objects import Binding as Binding
from labkit.management.api_objects import (
    Channel,
    Connection,
    Consumer,
    Queue,
)
from labkit.management.api_objects import Exchange as Exchange
from labkit.management.api_objects import Overview as Overview
from labkit.management.management import Management
from labkit.management.management import of as of
from labkit.management.prometheus import Prometheus
from labkit.management.prometheus import Raft as Raft
from labkit.management.prometheus import metrics_of as metrics_of

__all__ = ["Channel", "Connection", "Consumer", "Management", "NotFoundError", "Prometheus", "Queue"]
