"""Runs in which it matters when a task's wait begins and when it ends."""

from labkit.ledger import Kind, Ledger
from labkit.results.one_run.run import Run
from support.results.simulated_runs import workload

# Ada starts the task after 2 seconds and crashes. Ben starts it again after 7 seconds.
REDELIVERY = [
    (0.0, Kind.CONNECTED, None, "Ada", "manual"),
    (0.0, Kind.CONNECTED, None, "Ben", "manual"),
    (0.0, Kind.PUBLISHED, "t-1", None, None),
    (2.0, Kind.DELIVERED, "t-1", "Ada", None),
    (2.0, Kind.STARTED, "t-1", "Ada", None),
    (2.5, Kind.CRASHED, None, "Ada", None),
    (7.0, Kind.REDELIVERED, "t-1", "Ben", None),
    (7.0, Kind.STARTED, "t-1", "Ben", None),
    (8.0, Kind.FINISHED, "t-1", "Ben", None),
    (8.0, Kind.ACKNOWLEDGED, "t-1", "Ben", None),
]
# Ada connects 10 seconds after the tasks were published, and starts them 0.5 and 2.5 seconds later.
LATE_WORKER = [
    (0.0, Kind.PUBLISHED, "t-1", None, None),
    (0.0, Kind.PUBLISHED, "t-2", None, None),
    (10.0, Kind.CONNECTED, None, "Ada", "manual"),
    (10.5, Kind.DELIVERED, "t-1", "Ada", None),
    (10.5, Kind.STARTED, "t-1", "Ada", None),
    (11.5, Kind.FINISHED, "t-1", "Ada", None),
    (11.5, Kind.ACKNOWLEDGED, "t-1", "Ada", None),
    (12.0, Kind.CONNECTED, None, "Ben", "manual"),
    (12.5, Kind.DELIVERED, "t-2", "Ada", None),
    (12.5, Kind.STARTED, "t-2", "Ada", None),
    (13.5, Kind.FINISHED, "t-2", "Ada", None),
    (13.5, Kind.ACKNOWLEDGED, "t-2", "Ada", None),
]


def recorded(events):
    """Return the run that consists of these events, with tasks that cost one second each."""
    ledger = Ledger.from_events(events)
    ledger.add(workload(*[1.0 for event in events if event[1] == Kind.PUBLISHED]))
    return Run("recorded", ledger, None, {})
