"""Control the producers and built-in workers that take part in an experiment.

``Lab.publish`` returns a ``Producer``, and ``Lab.workers`` returns ``Worker`` objects. Each is a thread with its own
connection.
"""

from typing import TYPE_CHECKING

from labkit.base.lazy import lazy_attributes

__all__ = [
    "Listener",
    "Producer",
    "Retries",
    "Route",
    "State",
    "TeamSettings",
    "Worker",
    "WorkerSettings",
]

if TYPE_CHECKING:
    from labkit.clients.producer import Producer, Route
    from labkit.clients.retries import Retries
    from labkit.clients.worker import State, Worker
    from labkit.clients.worker_listener import Listener
    from labkit.clients.worker_settings import TeamSettings, WorkerSettings
else:
    # The command line reads the worker's settings before pika is installed.
    __getattr__ = lazy_attributes(
        __name__,
        {
            "Listener": "labkit.clients.worker_listener:Listener",
            "Producer": "labkit.clients.producer:Producer",
            "Retries": "labkit.clients.retries:Retries",
            "Route": "labkit.clients.producer:Route",
            "State": "labkit.clients.worker:State",
            "TeamSettings": "labkit.clients.worker_settings:TeamSettings",
            "Worker": "labkit.clients.worker:Worker",
            "WorkerSettings": "labkit.clients.worker_settings:WorkerSettings",
        },
    )
