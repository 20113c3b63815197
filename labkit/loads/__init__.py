"""Each worker's load, as reported by RabbitMQ's management API.

A run's counts are in ``run.loads``. They come from the broker rather than from the workers, so they cover programs in
any language, and ``Loads.reconcile`` can check them against the lab's own record.
"""

from labkit.loads.load import COUNTED, Load, RunningTotal, total
from labkit.loads.loads import Loads
from labkit.loads.reconcile import Reconciliation, expected_loads, reconcile
from labkit.loads.sampler import LoadSampler
from labkit.loads.samples import Sample

__all__ = [
    "COUNTED", "Load", "LoadSampler", "Loads", "Reconciliation", "RunningTotal", "Sample", "expected_loads",
    "reconcile", "total",
]  # fmt: skip
