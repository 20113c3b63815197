"""See how RabbitMQ work queues behave, on a real broker.

Start with ``Lab``, which declares queues, starts workers and publishes ``Task`` objects. ``Lab.finish`` returns a
``Run``, the record of what happened to every task, and ``Lab.compare`` races one ``Strategy`` against another.
``watch_queue`` shows and diagnoses the workers of your own system.

Example:
    >>> from labkit import Lab, tasks
    >>> with Lab("example", seconds_per_dot=0.01, progress=False) as lab:
    ...     queue = lab.queue("orders")
    ...     workers = lab.workers(2, queue, prefetch=1)
    ...     producer = lab.publish(queue, tasks.equal(6))
    ...     run = lab.finish()
    >>> run.counts.done
    6
"""

# This file runs first, so it sticks to ASCII and to syntax that Python 2.7 can read: even the oldest Python must reach
# the version check. It imports no third-party package, because `python3 -m labkit` starts before any is installed.

import sys

if sys.version_info < (3, 15):
    from labkit.setup import old_python

    if "ipykernel" in sys.modules:  # a kernel imports labkit as it starts, and would exit without a word
        raise ImportError(old_python.advice())
    sys.exit(old_python.advice())

# An old Python can't parse `lazy import`, and this list has the same effect.
__lazy_modules__ = [
    "labkit.compare",
    "labkit.lab",
    "labkit.results",
    "labkit.tap",
    "labkit.tasks",
    "labkit.tools.diagnosis.output.notebook_view",
    "labkit.tools.diagnosis.queue_watch",
    "labkit.tools.diagnosis.symptoms.findings",
]

import labkit.compare as compare
import labkit.tap as tap
from labkit.compare import Strategy
from labkit.lab import Lab
from labkit.lab import survival as survival
from labkit.results import Run
from labkit.results import tables as tables
from labkit.tasks import Task
from labkit.tools.diagnosis.output.notebook_view import watch_queue
from labkit.tools.diagnosis.queue_watch import QueueWatch
from labkit.tools.diagnosis.symptoms.findings import QueueFinding

__version__ = "0.10.0"
__all__ = ["Lab", "QueueFinding", "QueueWatch", "Run", "Strategy", "Task", "compare", "tap", "watch_queue"]
