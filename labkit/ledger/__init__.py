"""Record what happens to every task: events, what they add up to, and files of them.

``Session`` records with RabbitMQ's verbs, ``Ledger`` answers questions. ``TaskStates`` is the one place that says what
an event changes: tables, charts, histories and expected loads read its deliveries and worker records.
"""

from labkit.ledger.connections import Closure
from labkit.ledger.events import Counts, Event, Kind, Outcome, Span
from labkit.ledger.ledger import Ledger
from labkit.ledger.session import Session
from labkit.ledger.task_states import TaskStates
from labkit.ledger.worker_record import Delivery, WorkerRecord

__all__ = [
    "Closure",
    "Counts",
    "Delivery",
    "Event",
    "Kind",
    "Ledger",
    "Outcome",
    "Session",
    "Span",
    "TaskStates",
    "WorkerRecord",
]
