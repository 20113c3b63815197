"""Keep the tasks that one worker has finished, and what its program printed about them.

A tap only sees deliveries and acks. The course's programs also print "started" and "sent" with each message's body,
which for a program without a probe is the only evidence of what it did with a message that it never acknowledged.
"""

from array import array
from collections import deque
from collections.abc import Sequence
from itertools import count

from labkit.ledger import Delivery, Kind
from labkit.live.state.observations import Report

MAX_FINISHED = 60  # deliveries that are kept for drawing; the others are only counted
MAX_EXPECTED = 1000  # deliveries that reports are matched with
_FINISHED = int(Kind.FINISHED)
_ACKNOWLEDGED = int(Kind.ACKNOWLEDGED)
_HANDED_OVER = int(Kind.HANDED_OVER)
_EXITS = frozenset((int(Kind.STOPPED), int(Kind.CRASHED)))
_NACKS = frozenset(int(kind) for kind in (Kind.REQUEUED, Kind.REJECTED, Kind.DEAD_LETTERED))


class WorkerLog:
    """The deliveries that a worker no longer holds, and the reports of its program."""

    def __init__(self) -> None:
        self.finished: deque[Delivery] = deque(maxlen=MAX_FINISHED)  # done, acknowledged or handed over
        self.finished_tasks = array("i")  # the numbers of all of them
        self.skipped_tasks: list[int] = []  # those of them whose work the program seems to have skipped
        self.nacks = 0
        self.last_interruption: float | None = None  # when it last exited while it held an unfinished task
        self.expected: list[Delivery] = []  # everything that was delivered to its program
        self.started: dict[Delivery, float] = {}  # when the program said so
        self.sent: dict[Delivery, float] = {}
        self._by_body: dict[str, list[Delivery]] = {}
        self.overflowed = False  # True if some deliveries or printed lines were left out
        self._slot_numbers: dict[Delivery, int] = {}  # of the deliveries that were running last

    def close(self, delivery: Delivery) -> None:
        """Record a delivery that has left the worker."""
        if delivery.result == _FINISHED or (
            delivery.end in (_ACKNOWLEDGED, _HANDED_OVER) and not delivery.result
        ):
            self.finished.append(delivery)
            self.finished_tasks.append(delivery.task)
            if delivery.skipped:
                self.skipped_tasks.append(delivery.task)
        elif delivery.end in _NACKS:
            self.nacks += 1
        elif delivery.end in _EXITS and delivery.started is not None and not delivery.result:
            self.last_interruption = delivery.ended

    def expect_reports(self, delivery: Delivery, body: bytes) -> None:
        """Record a delivery that the worker's program may print something about."""
        if len(self.expected) == MAX_EXPECTED:
            self.overflowed = True
            return
        self.expected.append(delivery)
        for printed in {repr(body), body.decode(errors="replace").strip()}:
            self._by_body.setdefault(printed, []).append(delivery)

    def add_report(self, report: Report) -> None:
        """Match a printed line with the delivery that it is about."""
        if report.verb == "overflow":
            self.overflowed = True
            return
        unsent = [delivery for delivery in self._by_body.get(report.body, ()) if delivery not in self.sent]
        if report.verb == "started":
            unstarted = [delivery for delivery in unsent if delivery not in self.started]
            if unstarted:
                self.started[unstarted[0]] = report.time
        elif unsent:
            started = [delivery for delivery in unsent if delivery in self.started]
            self.sent[started[-1] if started else unsent[0]] = report.time

    def assign_slots(self, running: Sequence[Delivery], size: int) -> list[Delivery | None]:
        """Return what each of at least ``size`` slots is processing. A task keeps its slot from call to call."""
        before = self._slot_numbers
        numbers = {delivery: before[delivery] for delivery in running if delivery in before}
        taken = set(numbers.values())
        free = (number for number in count() if number not in taken)
        for delivery in running:
            if delivery not in numbers:
                numbers[delivery] = next(free)
        self._slot_numbers = numbers
        by_number = {number: delivery for delivery, number in numbers.items()}
        return [by_number.get(number) for number in range(max(size, max(by_number, default=0) + 1))]

    @property
    def finished_count(self) -> int:
        """The number of deliveries that were done, acknowledged or handed over."""
        return len(self.finished_tasks)

    @property
    def reports_work(self) -> bool:
        """True if the program's output shows which tasks it has finished."""
        if self.overflowed:
            return False
        # A program that starts one task after another without "sent" uses some other word for it.
        return bool(self.sent) or len(self.started) == 1

    @property
    def in_progress(self) -> Delivery | None:
        """The delivery that the program started last, unless it has finished it."""
        latest = next(reversed(self.started), None)
        return None if latest in self.sent else latest
