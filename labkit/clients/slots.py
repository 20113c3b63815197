"""Keep track of the tasks that a worker has in progress."""

from labkit.clients.event_loop import PausableTimer
from labkit.clients.messages import ReceivedMessage


class Slot:
    """A task in progress.

    ``number``           how many tasks the worker had started with this one; 0 if only its answer is missing
    ``timer``            runs while the task is taking its time
    ``handler_running``  True while its handler is running
    """

    __slots__ = ("delivery", "handler_running", "number", "timer")

    def __init__(self, delivery: ReceivedMessage, number: int) -> None:
        self.delivery = delivery
        self.number = number
        self.timer: PausableTimer | None = None
        self.handler_running = False


class Slots:
    """A worker's ``count`` slots. Only the worker's event loop changes them, but any thread may read them."""

    def __init__(self, count: int) -> None:
        self.count = count
        # Oldest first.
        self.taken: list[Slot] = []

    @property
    def free(self) -> int:
        """The number of tasks that could start now."""
        return self.count - len(self.taken)

    def take(self, delivery: ReceivedMessage, number: int) -> Slot:
        """Give a delivery a slot, and return it."""
        slot = Slot(delivery, number)
        self.taken.append(slot)
        return slot

    def release(self, slot: Slot) -> None:
        """Free a slot. A handler may outlive its connection, whose slots have all been freed by then."""
        if slot in self.taken:
            self.taken.remove(slot)

    def task_ids(self) -> tuple[str, ...]:
        """Return the IDs of the tasks in progress, oldest first."""
        return tuple(slot.delivery.task_id for slot in self.taken.copy() if slot.number)

    def any_handler_running(self) -> bool:
        """Return True if at least one task is in its handler."""
        return any(slot.handler_running for slot in self.taken.copy())

    def run_at(self, speed: float) -> None:
        """Let all tasks continue at this speed; 0 pauses them."""
        for slot in self.taken:
            if slot.timer is not None:
                slot.timer.run_at(speed)
