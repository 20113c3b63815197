"""AMQP clients: producers and workers, each a thread with its own connection, and programs in other processes."""

from typing import TYPE_CHECKING

from labkit.lazy import lazy_attributes

__all__ = ["Producer", "Program", "Worker", "WorkerSettings"]

if TYPE_CHECKING:
    from labkit.clients.producer import Producer
    from labkit.clients.program import Program
    from labkit.clients.worker import Worker
    from labkit.clients.worker_settings import WorkerSettings
else:
    # The command line reads the worker's settings before pika is installed.
    __getattr__ = lazy_attributes(
        __name__,
        {
            "Producer": "labkit.clients.producer:Producer",
            "Program": "labkit.clients.program:Program",
            "Worker": "labkit.clients.worker:Worker",
            "WorkerSettings": "labkit.clients.worker_settings:WorkerSettings",
        },
    )
