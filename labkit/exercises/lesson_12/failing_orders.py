"""Try a learner's worker on orders that fail, to see whether it acknowledges them anyway."""

from labkit.base.log import ignoring
from labkit.exercises.shared.exercise import Function
from labkit.exercises.shared.worker_trial import WorkerTrial

ORDERS = 11
# An acknowledgement for a batch covers an early order, and is often sent for the tenth.
# By order: how often it fails. A worker that gives up after a few attempts discards the tenth.
FAILING = {2: 1, 10: 5}


class OrderError(RuntimeError):
    """Raised by ``do`` for an order that fails."""


class FailingOrders(WorkerTrial):
    """A trial in which the ``FAILING`` orders raise an error before they succeed."""

    def __init__(self, worker: Function) -> None:
        error = OrderError("the database is unavailable")
        errors = {order(number): (error, times) for number, times in FAILING.items()}
        super().__init__(worker, orders(ORDERS), errors, ())

    def _recording(self, callback: Function) -> Function:
        def on_message(*arguments: object) -> None:
            # pika only logs an error in a callback. The message stays unacknowledged, so it isn't lost.
            with ignoring(OrderError):
                callback(*arguments)

        return super()._recording(on_message)


def order(number: int) -> bytes:
    """Return the body of the order with this number."""
    return f"order {number}".encode()


def orders(count: int) -> list[bytes]:
    """Return the bodies of orders 1 to ``count``."""
    return [order(number) for number in range(1, count + 1)]


def count_lost(worker: Function) -> int:
    """Return how many orders were neither done nor still in the queue when some of them failed."""
    trial = FailingOrders(worker)
    with trial:
        trial.run((), crash_at="")
    return max(0, ORDERS - len(trial.done) - trial.left)
