"""A retry can be over before the broker has confirmed that the failed task reached its retry queue."""

import pytest

from labkit.ledger import Kind, Ledger, Outcome

pytestmark = pytest.mark.quick


@pytest.mark.parametrize("second_worker", ["Ada", "Ben"])
@pytest.mark.parametrize(
    ("ending", "outcome"),
    [
        ([Kind.FAILED, Kind.DEAD_LETTERED], Outcome.DEAD_LETTERED),
        ([Kind.FINISHED, Kind.ACKNOWLEDGED], Outcome.DONE),
        ([Kind.FAILED, Kind.DELAYED], Outcome.WAITING),
    ],
)
def test_a_late_confirm_does_not_undo_the_next_attempt(ending, outcome, second_worker):
    ledger = Ledger()
    for worker in ("Ada", "Ben"):
        ledger.record(Kind.CONNECTED, None, worker, "manual")
    ledger.record(Kind.PUBLISHED, "task")
    for kind in (Kind.DELIVERED, Kind.STARTED, Kind.FAILED):
        ledger.record(kind, "task", "Ada", None, 1)
    for kind in (Kind.DELIVERED, Kind.STARTED, *ending):
        ledger.record(kind, "task", second_worker, None, 2)
    ledger.record(Kind.DELAYED, "task", "Ada", None, 1)
    assert ledger.outcome("task") is outcome
