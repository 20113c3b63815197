"""The lab's own record of what happened to every task.

A run's record is ``run.ledger``. Producers, workers and taps append events to a ``Ledger``, which derives the counts,
outcomes and timings from them. Unless noted otherwise, times are in seconds since the ledger was created.

A *foreign* worker is one that the lab sees only through a tap, such as your own program. The lab sees its deliveries
and acknowledgements but not its work, so a task counts as done once the worker acknowledges it.
"""

from labkit.ledger.connections import Closure
from labkit.ledger.events import Counts, Event, Kind, Outcome, Span
from labkit.ledger.ledger import Ledger
from labkit.ledger.session import Session as Session
from labkit.ledger.task_states import TaskStates as TaskStates
from labkit.ledger.worker_record import Delivery
from labkit.ledger.worker_record import WorkerRecord as WorkerRecord
from labkit.ledger.worker_setup import WorkerSetup

__all__ = ["Closure", "Counts", "Delivery", "Event", "Kind", "Ledger", "Outcome", "Span", "WorkerSetup"]
