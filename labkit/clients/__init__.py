"""Control the producers and built-in workers that take part in an experiment.

``Lab.publish`` returns a ``Producer``, and ``Lab.workers`` returns ``Worker`` objects. Each is a thread with its own
connection.
"""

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

# The command line reads the worker's settings before pika is installed.
lazy from labkit.clients.producer import Producer, Route
lazy from labkit.clients.retries import Retries
lazy from labkit.clients.worker import State, Worker
lazy from labkit.clients.worker_listener import Listener
lazy from labkit.clients.worker_settings import TeamSettings, WorkerSettings
