"""Each worker's load, as reported by RabbitMQ's management API.

A run's counts are in ``run.loads``. They come from the broker rather than from the workers, so they cover programs in
any language, and ``Loads.reconcile`` can check them against the lab's own record.
"""

from labkit.loads.load import COUNTED as COUNTED
from labkit.loads.load import Load, total
from labkit.loads.load import RunningTotal as RunningTotal
from labkit.loads.loads import Loads
from labkit.loads.reconcile import Reconciliation as Reconciliation
from labkit.loads.reconcile import expected_loads as expected_loads
from labkit.loads.reconcile import reconcile as reconcile
from labkit.loads.sampler import LoadSampler as LoadSampler
from labkit.loads.samples import Sample

__all__ = [
    "Load", "Loads", "Sample", "total",
]  # fmt: skip
