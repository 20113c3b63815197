"""Keep what one worker holds and has done, as far as that is seen, and turn its deliveries into attempts at tasks."""

import heapq
from collections import OrderedDict, defaultdict, deque
from collections.abc import Iterable, Sequence
from itertools import pairwise
from operator import attrgetter

from labkit.ledger.events import Kind, Span
from labkit.ledger.evidence import Evidence, Mode, mode_of

MOST_RECENT_ACKS = 200  # that can still be taken back, if the broker turns out not to have read them
# What is known of the state of a foreign worker, where an own worker's state would claim too much.
_FOREIGN_STATUS = {"crashed": "gone", "reconnecting": "disconnected", "stopped": "closed"}

# How a foreign worker's delivery ended; after any other event its connection ended without an answer.
_FOREIGN_ENDS = {
    0: "held",
    int(Kind.ACKNOWLEDGED): "acknowledged",
    int(Kind.REJECTED): "rejected",
    int(Kind.DEAD_LETTERED): "rejected",
    int(Kind.DELAYED): "delayed",
    int(Kind.DUE): "held",
    int(Kind.REQUEUED): "back",
}
_DEFAULT_MODE = Mode()


class Delivery:
    """One delivery of a task to a worker. Times are in seconds since the ledger was created.

    Attributes:
        task: The task's number. ``Ledger.task_id`` returns its ID.
        worker: The worker's index in ``Ledger.workers``.
        delivered: When the task was delivered.
        started: When the work started, or None if it hasn't.
        ended: When the work ended, or None if it hasn't.
        redelivered: True if the delivery had the ``redelivered`` flag.
        acked_early: True if it was acknowledged automatically or before the work was done, so a crash loses the task.
        result: ``Kind.FINISHED`` or ``Kind.FAILED`` once the work has ended, and 0 until then.
        end: The ``Kind`` of event that took the delivery away from the worker, or 0 while the worker holds it.
        mode: How much the lab could see of the worker at the time.
        lane: For a foreign worker, a number that tells its concurrent tasks apart.
        skipped: True if a program's callback returned at once, although it normally takes a while.
        taken_back: When the broker requeued it without a rejection, from a program that may still process it.
    """

    __slots__ = (
        "acked_early",
        "delivered",
        "end",
        "ended",
        "lane",
        "mode",
        "redelivered",
        "result",
        "skipped",
        "started",
        "taken_back",
        "task",
        "worker",
    )

    def __init__(
        self,
        task: int,
        worker: int,
        delivered: float,
        redelivered: bool = False,
        acked_early: bool = False,
        mode: Mode = _DEFAULT_MODE,
    ) -> None:
        self.task, self.worker = task, worker  # their numbers
        self.delivered = delivered
        self.redelivered = redelivered
        # Automatically, or before the work was done: a crash loses the task.
        self.acked_early = acked_early
        self.mode = mode  # of the worker at that time: how much is seen of this delivery
        self.lane: int | None = None  # which of its parallel tasks a foreign worker does it as
        self.started: float | None = None
        self.ended: float | None = None
        self.result = 0  # Kind.FINISHED or Kind.FAILED, once the work is over
        self.end = 0  # the Kind of event that took it from the worker; 0 while it is held
        self.skipped = False
        self.taken_back: float | None = None

    @property
    def status(self) -> str:
        """The state of the work, which is "finished", "failed", "crashed", "stopped" or "running"."""
        if self.result:
            return "finished" if self.result == Kind.FINISHED else "failed"
        return "crashed" if self.end == Kind.CRASHED else "stopped" if self.end else "running"


class WorkerRecord:
    """What one worker is holding and has done, according to the ledger.

    Attributes:
        name: The worker's name.
        state: "connecting", "connected", "reconnecting", "crashed" or "stopped".
        connections: How many times the worker has connected.
        held: The deliveries that the worker is holding, oldest first.
        current: The delivery that it is processing, or None. With a pool, this is the oldest one in ``running``.
        delivered: The number of deliveries, including redeliveries.
        redelivered: The number of redeliveries.
        automatic: The number of deliveries with automatic acknowledgement.
        acknowledged: The number of acknowledgements.
        done: The number of tasks that the worker has finished.
    """

    def __init__(self, name: str) -> None:
        self.name = name
        self.state = "connecting"  # "connected" | "reconnecting" | "crashed" | "stopped"
        self.connections = 0  # how many it has had
        self.mode = Mode()
        self.auto_ack = self.foreign = False  # what the mode says
        self.probed = False
        self.paused = False
        # By their keys, in the order of delivery. The first one of a dict is slow to find after many deletions.
        self.held: OrderedDict[int, Delivery] = OrderedDict()
        # By their keys: what the broker has taken back from a probed program, which may process it all the same
        self.leftovers: dict[int, Delivery] = {}
        self.current: Delivery | None = None  # what it works on
        self.also_running: list[Delivery] = []  # in the other slots of its pool, oldest first
        self.done = 0
        self.done_cost = 0.0  # in dots, where the costs are known
        self.last_done: float | None = None  # when it finished a task, or a foreign worker acknowledged one
        # Seconds of work that is over; of a foreign worker: seconds in which it held anything
        self.busy = 0.0
        self.lost: list[int] = []  # tasks that were lost with it
        self.lost_deliveries = False  # it left with automatic acks: messages on their way to it are gone
        self.delivered = self.redelivered = self.automatic = self.acknowledged = 0
        # Of a foreign worker:
        # What it does in parallel, if it is known how many tasks that are
        self.lanes: list[Delivery | None] = []
        self.holding_since: float | None = None
        self.most_held = 0  # deliveries at a time
        self.least_parallel = 0  # tasks that it did in parallel at least, as its answers show
        self.recent_acks: deque[tuple[int, Delivery]] = deque(maxlen=MOST_RECENT_ACKS)  # with their keys

    @property
    def evidence(self) -> Evidence:
        """Whether the lab sees this worker's work, only its deliveries and acknowledgements, or only its deliveries."""
        return self.mode.evidence

    @property
    def work_hidden(self) -> bool:
        """True if the lab can't see when this worker starts and finishes a task."""
        return self.mode.evidence is not Evidence.WORK

    @property
    def is_process(self) -> bool:
        """True unless this is one of the lab's threads."""
        return self.probed or self.work_hidden

    @property
    def status(self) -> str:
        """What the worker is doing, such as "working" or "idle", or "holding" if the lab can't see its work."""
        if self.is_process and self.paused and self.state == "connected":
            return "frozen"
        if self.work_hidden:
            return "holding" if self.held else _FOREIGN_STATUS.get(self.state, self.state)
        if self.state == "connected":
            return "paused" if self.paused else "working" if self.current is not None else "idle"
        if self.probed and self.state == "reconnecting":  # nothing shows whether it will try
            return "disconnected"
        return self.state

    @property
    def unacknowledged(self) -> int:
        """The number of deliveries that the worker hasn't acknowledged or rejected yet."""
        return sum(not one.acked_early for one in self.held.values())

    @property
    def running(self) -> list[Delivery]:
        """The deliveries that the worker is processing. For a foreign worker, this is an estimate."""
        if self.foreign:
            return [delivery for delivery in self.lanes if delivery is not None]
        return [] if self.current is None else [self.current, *self.also_running]

    @property
    def prefetched(self) -> int:
        """The number of deliveries that the worker is holding in addition to those it is processing."""
        return len(self.held) - sum(not delivery.end for delivery in self.running)

    def free_slot(self, delivery: Delivery) -> None:
        """Note that the worker is no longer processing this delivery, if it was."""
        if self.current is delivery:
            self.current = self.also_running.pop(0) if self.also_running else None
        elif delivery in self.also_running:
            self.also_running.remove(delivery)

    def busy_seconds(self, now: float) -> float:
        """Return the seconds spent working up to ``now``, or spent holding messages in the case of a foreign worker.

        The work of a pool is added up over its slots.
        """
        if self.foreign:
            return self.busy + (0.0 if self.holding_since is None else max(0.0, now - self.holding_since))
        deliveries = (*self.held.values(), *self.leftovers.values())
        running = (one.started for one in deliveries if one.started is not None and one.ended is None)
        return self.busy + sum(max(0.0, now - started) for started in running)

    # --- a foreign worker --------------------------------------------------------------------
    # It is taken to do its tasks in the order of delivery, and to start one when it has answered another.

    def change_mode(self, mode: str) -> None:
        """Switch to another mode, and forget which of the held deliveries had been started."""
        self.mode = now = mode_of(mode)
        self.auto_ack, self.foreign = now.auto_ack, now.evidence is Evidence.ANSWERS
        if self.probed and now.probed:
            return
        self.probed = now.probed
        self.lanes = [None] * (now.parallel or 0)
        self.current = None
        self.also_running = []
        for one in self.held.values():
            one.started = one.lane = None
            one.mode = now

    def start_next(self, at: float) -> None:
        """Update the estimate of what a foreign worker is processing, after a delivery or an acknowledgement."""
        if self.held:
            self.holding_since = at if self.holding_since is None else self.holding_since
            self.most_held = max(self.most_held, len(self.held))
        elif self.holding_since is not None:
            self.busy += at - self.holding_since
            self.holding_since = None
        for lane, taken in enumerate(self.lanes):
            if taken is None:
                one = next((one for one in self.held.values() if one.started is None), None)
                if one is None:
                    break
                one.started, one.lane, self.lanes[lane] = at, lane, one
        self.current = self.lanes[0] if len(self.lanes) == 1 else None

    def record_answer(self, delivery: Delivery, at: float) -> None:
        """Record when a foreign worker acknowledged or rejected a delivery. Call this before removing the delivery."""
        delivery.ended = at
        if not self.lanes:
            position = next(number for number, held in enumerate(self.held.values(), 1) if held is delivery)
            self.least_parallel = max(self.least_parallel, position)
        elif (
            delivery.started is None
        ):  # out of turn: it worked on this one, and not on the one that it got last
            lane, other = max(
                ((number, taken) for number, taken in enumerate(self.lanes) if taken is not None),
                key=lambda pair: pair[1].started or 0.0,
            )
            delivery.started, delivery.lane = max(delivery.delivered, other.started or 0.0), lane
            other.started = other.lane = None
            self.lanes[lane] = delivery


def done_or_acknowledged(workers: Iterable[WorkerRecord]) -> str:
    """Return what is known of the tasks whose outcome is DONE: "done", "acknowledged", or "done or acknowledged"."""
    answering = [worker for worker in workers if worker.evidence is not Evidence.DELIVERIES]
    found = {worker.evidence for worker in answering if worker.done} or {
        worker.evidence for worker in answering
    }
    return " or ".join(one.value for one in Evidence if one in found) or Evidence.WORK.value


def spans(
    deliveries: Sequence[Delivery], task_ids: Sequence[str], workers: Sequence[str], now: float
) -> list[Span]:
    """Return every attempt at a task in the order of their starts; a running one ends ``now``.

    These are the bars of a timeline. The lab's own workers record when they start and end. Of a foreign worker only
    deliveries and answers are seen. If it is known how many tasks it does in parallel, it works from a delivery (or the
    answer before) to the answer. If not, it is only known that it held a task, and with automatic acknowledgements only
    that the task was handed over.
    """
    found = []
    unknown_parallel: defaultdict[int, list[Span]] = defaultdict(list)  # by worker
    own = []
    for one in deliveries:
        started, ended = one.started, one.ended
        if one.end == Kind.HANDED_OVER:
            how, started, ended = "handed over", one.delivered, one.delivered
        elif one.mode.evidence is Evidence.ANSWERS:
            how, started = (
                _FOREIGN_ENDS.get(one.end, "unanswered"),
                one.delivered if started is None else started,
            )
        elif started is not None:
            how = one.status
        else:
            continue
        ended = max(now, started) if ended is None else ended
        span = Span(
            task_ids[one.task], workers[one.worker], one.delivered, started, ended, how, one.redelivered
        )
        found.append(span)
        if one.mode.evidence is Evidence.ANSWERS and one.end != Kind.HANDED_OVER:
            span.lane = one.lane
            if one.mode.parallel is None:
                unknown_parallel[one.worker].append(span)
        elif one.end != Kind.HANDED_OVER:
            own.append(span)
    separate_lanes(own)
    for held in unknown_parallel.values():
        if _assign_lanes(held) > 1:
            for span in held:
                if span.how not in ("back", "unanswered"):
                    span.how = "held"
    return sorted(found, key=lambda span: span.started)


def separate_lanes(attempts: Iterable[Span]) -> None:
    """Set the ``lane`` of these attempts, so that those that overlap at a worker with a pool have different ones."""
    by_worker: defaultdict[str, list[Span]] = defaultdict(list)
    for attempt in sorted(attempts, key=attrgetter("started")):
        by_worker[attempt.worker].append(attempt)
    for own in by_worker.values():
        if any(later.started < earlier.ended for earlier, later in pairwise(own)):
            _assign_lanes(own)


def _assign_lanes(spans: Sequence[Span]) -> int:
    """Give each span, in the order of their starts, the lowest free lane; return the number of lanes."""
    taken: list[tuple[float, int]] = []  # (until, lane)
    free: list[int] = []
    for span in spans:
        while taken and taken[0][0] <= span.started:
            heapq.heappush(free, heapq.heappop(taken)[1])
        span.lane = heapq.heappop(free) if free else len(taken)
        heapq.heappush(taken, (span.ended, span.lane))
    return len(taken) + len(free)
