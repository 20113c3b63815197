"""Compute the facts of a run from its record. Tables, verdicts, charts and panels only format them."""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from functools import cached_property
from itertools import accumulate, islice
from math import inf
from typing import Any, cast

from labkit.base.words import duration
from labkit.faults import speed_factor
from labkit.ledger import Event, Kind, Ledger, Span
from labkit.ledger.connections import LIFECYCLE, ConnectionTimes, connection_times
from labkit.ledger.events import PLANNED_FAILURE, RETURNED_AT_ONCE, WHICH_UNKNOWN
from labkit.ledger.evidence import Evidence, mode_of
from labkit.ledger.interventions import Intervention
from labkit.ledger.worker_record import done_or_acknowledged
from labkit.results.run_facts.conditions import Conditions
from labkit.results.run_facts.fault_records import DISCONNECTION, FaultRecord, faults_of
from labkit.results.run_facts.overhead import COMPLETED, PlannedTimes, without_overhead
from labkit.results.run_facts.scaling import Scaling
from labkit.results.run_facts.task_measures import TaskTimes, Waits, grouped, overtakers
from labkit.tasks import Task
from labkit.tasks.schedule import bursts, jain

# A computer counts as busy if tasks overran their planned time by this share, and by this many seconds on average.
BUSY_OVERRUN_SHARE = 0.2
BUSY_OVERRUN_SECONDS = 0.003


class RunFacts:
    """What happened in one run, as numbers. Each fact is computed from the record when it is first needed.

    ``Run.facts`` returns one. All times and durations are in real seconds. To show them in the workload's own units,
    which differ after a speed-up, use ``time_text``.

    A time counts from one of three origins:

    - **The creation of the ledger** ("the ledger's time"): ``first_task``, ``start``, ``all_done_at``, ``finishes``,
      ``skips``, ``interventions``, ``records`` and ``ledger`` itself.
    - **The first task** (``first_task``): ``faults``, ``arrivals`` and ``makespan``.
    - **The start** (``start``), when there was first both a task and a worker: ``attempts``, ``first_attempts``,
      ``times``, ``times_without_overhead``, ``connections``, ``scaling``, ``outages``, ``disruptions``, and the
      arguments of ``redelivered_since`` and ``busy_share``. A worker that connected earlier has a negative connection
      time.

    The last two origins differ if tasks were published before any worker had connected.

    Attributes:
        ledger: The record that the facts come from. It ends before the lab's cleanup.
        conditions: The settings and circumstances of the run.
        counts: The number of tasks with each outcome.
        records: What each worker has done, by name.
    """

    def __init__(self, ledger: Ledger, about: Mapping[str, Any]) -> None:
        self.ledger = ledger.before_cleanup()
        self.conditions = Conditions.from_about(about, ledger.routing.roster, ledger.workers)
        self.counts = self.ledger.counts()
        self.records = self.ledger.worker_records()
        self._computed: dict[object, object] = {}

    def once[Fact](self, compute: Callable[..., Fact], *arguments: object) -> Fact:
        """Return ``compute(self, *arguments)``, and keep the result. Other modules add facts this way."""
        if (compute, arguments) not in self._computed:
            self._computed[compute, arguments] = compute(self, *arguments)
        return cast(Fact, self._computed[compute, arguments])

    def workload_seconds(self, seconds: float) -> float:
        """Convert a time of this run to the workload's own units."""
        return seconds * self.conditions.speed_up

    def time_text(self, seconds: float) -> str:
        """Format a time of this run in the workload's own units."""
        return duration(self.workload_seconds(seconds))

    # --- tasks -------------------------------------------------------------------------------

    @cached_property
    def _published(self) -> dict[str, float]:
        return _first_times(self.ledger.events({Kind.PUBLISHED}))

    @cached_property
    def tasks(self) -> list[Task]:
        """The tasks, in the order in which they were published."""
        task_ids = dict.fromkeys([*self._published, *self.ledger.task_ids()])
        return [self.ledger.task(task_id) or Task(task_id, b"") for task_id in task_ids]

    @cached_property
    def first_task(self) -> float | None:
        """The ledger's time of the first task, or None if there was none."""
        return self.ledger.first_task_time()

    @cached_property
    def makespan(self) -> float:
        """The time from the first task until the last one finished, even if the first worker came later."""
        return self.ledger.makespan()

    @cached_property
    def all_done_at(self) -> float:
        """The ledger's time at which the last task finished, or infinity if some task never did."""
        if not 0 < self.counts.done == self.counts.total:
            return inf
        return (self.first_task or 0.0) + self.makespan

    @cached_property
    def start(self) -> float:
        """The ledger's time at which there was first both a task and a connected worker, or a task and a scaler."""
        beginnings = [event.time for event in islice(self.ledger.events({Kind.CONNECTED}), 1)]
        if self.conditions.scaling is not None:
            beginnings.append(self.conditions.scaling.began)
        return max(self.first_task or 0.0, min(beginnings, default=0.0))

    @cached_property
    def attempts(self) -> list[Span]:
        """Every attempt at a task, in the order in which the attempts started."""
        attempts = self.ledger.spans()
        # The ledger makes new spans for every call, and copying those of a large run would take seconds.
        for attempt in attempts:
            attempt.delivered -= self.start
            attempt.started -= self.start
            attempt.ended -= self.start
        return attempts

    @cached_property
    def times_processed(self) -> Counter[str]:
        """How often the lab saw a worker finish each task, by task ID. An acknowledgement alone doesn't count."""
        times = Counter(attempt.task_id for attempt in self.attempts if attempt.how == "finished")
        return times - Counter(event.task_id or "" for event in self.skips)

    @cached_property
    def errors(self) -> list[Event]:
        """The events of the attempts that failed with a known error, other than those that the lab made fail."""
        failures = self.ledger.events({Kind.FAILED})
        return [event for event in failures if event.note and not event.note.startswith(PLANNED_FAILURE)]

    @cached_property
    def skips(self) -> list[Event]:
        """The events in which a program's callback returned at once, although it normally takes a while."""
        if not any(record.probed for record in self.records.values()):
            return []
        return [event for event in self.finishes if event.note == RETURNED_AT_ONCE]

    @cached_property
    def only_skipped(self) -> set[str]:
        """The IDs of the tasks that count as done, although no program seems to have worked on them to the end."""
        skipped = (event.task_id or "" for event in self.skips)
        return {task_id for task_id in skipped if task_id not in self.times_processed}

    @cached_property
    def times_redelivered(self) -> Counter[str]:
        """How many attempts at each task followed a redelivery, by task ID."""
        return self.redelivered_since(-inf)

    @cached_property
    def repeated_deliveries(self) -> Counter[str]:
        """How often each task was delivered, by task ID, for the tasks that were delivered more than once."""
        events = self.ledger.events({Kind.DELIVERED, Kind.REDELIVERED})
        deliveries = Counter(event.task_id or "" for event in events)
        return Counter({task_id: times for task_id, times in deliveries.items() if times > 1})

    def redelivered_since(self, time: float) -> Counter[str]:
        """Return how many attempts at each task followed a redelivery at or after this time, by task ID."""
        later = (attempt for attempt in self.attempts if attempt.delivered >= time)
        return Counter(attempt.task_id for attempt in later if attempt.redelivered)

    @cached_property
    def may_have_repeated_work(self) -> bool:
        """True if a task was redelivered after a worker whose work the lab can't see had held it."""
        redelivered = {attempt.task_id: attempt.delivered for attempt in self.attempts if attempt.redelivered}
        return any(
            attempt.how in ("back", "unanswered")
            and attempt.delivered < redelivered.get(attempt.task_id, -inf)
            for attempt in self.attempts
        )

    @cached_property
    def never_acknowledged(self) -> int:
        """The number of tasks whose last delivery ended when a foreign worker left without answering."""
        in_order = sorted(self.attempts, key=lambda attempt: attempt.delivered)
        last = {attempt.task_id: attempt for attempt in in_order}
        return sum(attempt.how == "unanswered" for attempt in last.values())

    @property
    def still_unacknowledged(self) -> int:
        """The number of deliveries that the workers were holding at the end, and hadn't acknowledged."""
        return sum(record.unacknowledged for record in self.records.values())

    @cached_property
    def foreign_rejections(self) -> int:
        """The number of deliveries that were rejected by workers whose work the lab can't see."""
        hidden = {name for name, record in self.records.items() if record.work_hidden}
        rejections = self.ledger.events({Kind.REJECTED, Kind.DEAD_LETTERED}) if hidden else ()
        return sum(event.worker in hidden for event in rejections)

    @cached_property
    def failed_attempts(self) -> int:
        """The number of attempts that ended with an error."""
        return sum(attempt.how == "failed" for attempt in self.attempts)

    @cached_property
    def unidentified(self) -> int:
        """How many tasks left their queue without the lab knowing which. The likeliest ones stand in for them."""
        return 0 if self.conditions.simulated else list(self.ledger.notes.values()).count(WHICH_UNKNOWN)

    @cached_property
    def done_twice(self) -> list[str]:
        """The IDs of the tasks that were finished or acknowledged more than once."""
        return self.ledger.done_twice() if self.counts.done_twice else []

    @cached_property
    def first_attempts(self) -> dict[str, Span]:
        """The first attempt at each task that was started, by task ID."""
        attempts: dict[str, Span] = {}
        for attempt in self.attempts:
            attempts.setdefault(attempt.task_id, attempt)
        return attempts

    @cached_property
    def finishes(self) -> list[Event]:
        """The events that finished a task. Behind a tap, only the acknowledgement shows that."""
        # A thread can take over a program's name, and the other way around.
        is_foreign: dict[str | None, bool] = {}
        finishes = []
        for event in self.ledger.events({Kind.FINISHED, Kind.ACKNOWLEDGED, Kind.CONNECTED, Kind.CONSUMING}):
            if event.task_id is None:
                is_foreign[event.worker] = mode_of(event.note or "").evidence is Evidence.ANSWERS
            elif event.kind == Kind.FINISHED or is_foreign.get(event.worker):
                finishes.append(event)
        return finishes

    @cached_property
    def times(self) -> TaskTimes:
        """When each task was ready, started and finished."""
        ready = {task.id: max(0.0, self._published.get(task.id, 0.0) - self.start) for task in self.tasks}
        finished = {task_id: time - self.start for task_id, time in _first_times(self.finishes).items()}
        started = {task_id: attempt.started for task_id, attempt in self.first_attempts.items()}
        total = max([0.0, *(event.time - self.start for event in self.finishes)])
        burst_tasks = [
            [self.tasks[position].id for position in positions]
            for positions in bursts(self.tasks, self.conditions.pace)
        ]
        return TaskTimes(ready, started, finished, total, burst_tasks)

    @cached_property
    def waits_are_known(self) -> bool:
        """False if a worker held several tasks at a time, and the lab can't tell when it started each one."""
        return not any(attempt.how == "held" for attempt in self.attempts)

    def waits(self, tasks: Iterable[Task]) -> Waits:
        """Return the waits of those of these tasks that were started."""
        return self.times.waits(frozenset(task.id for task in tasks))

    def task_ids(self, label_of: Callable[[Task], str], labels: frozenset[str]) -> frozenset[str]:
        """Return the IDs of the tasks with one of these labels."""
        return self.once(_task_ids, label_of, labels)

    def waits_of_group(self, label_of: Callable[[Task], str], labels: frozenset[str]) -> Waits:
        """Return the waits of the tasks with one of these labels."""
        return self.times.waits(self.task_ids(label_of, labels))

    def waits_by(self, label_of: Callable[[Task], str]) -> dict[str, Waits]:
        """Return the waits by label, in order of first appearance, without the tasks whose label is empty."""
        return {label: self.waits(tasks) for label, tasks in grouped(self.tasks, label_of).items() if label}

    @cached_property
    def overtakers(self) -> dict[str, str]:
        """For each task that finished out of order, the later task with the same key that finished first."""
        return overtakers(self.tasks, self.times.finished)

    @cached_property
    def out_of_order(self) -> frozenset[str]:
        """The IDs of the tasks that finished after a later task with the same key."""
        return frozenset(self.overtakers)

    @cached_property
    def redelivered(self) -> int:
        """The number of deliveries with the ``redelivered`` flag."""
        return sum(record.redelivered for record in self.records.values())

    @property
    def throughput(self) -> float:
        """The number of tasks finished per second."""
        return self.counts.done / self.times.total if self.times.total else 0.0

    @cached_property
    def arrivals(self) -> dict[str, float]:
        """When the workload's schedule has each task published, by task ID, counting from the first task."""
        delays = [0.0, *(task.delay for task in self.tasks[1:])]
        return {task.id: time for task, time in zip(self.tasks, accumulate(delays), strict=False)}

    @cached_property
    def work(self) -> dict[str, float]:
        """How long each task takes at speed 1, by task ID. Without a known pace, the run's own average is used."""
        pace = self.conditions.pace
        if not pace and (cost := sum(task.cost for task in self.tasks if task.id in self.first_attempts)):
            pace = sum(self.busy_seconds.values()) / cost
        return {task.id: task.cost * pace for task in self.tasks}

    @cached_property
    def head_start(self) -> float:
        """How much of the workload's arrival schedule had already passed when the first worker connected."""
        if not self._published:
            return 0.0
        return min(max(self.arrivals.values()), self.start - min(self._published.values()))

    # --- workers -----------------------------------------------------------------------------

    @cached_property
    def workers(self) -> list[str]:
        """The names of the workers that took part, in order of first appearance."""
        earlier = self.ledger.left_before_first_task()
        return [name for name in self.ledger.workers if name not in earlier]

    @cached_property
    def connections(self) -> dict[str, ConnectionTimes]:
        """When each worker was connected and paused, and how its connections ended."""
        events = self.ledger.events(LIFECYCLE)
        times = connection_times(replace(event, time=event.time - self.start) for event in events)
        return {name: times[name] for name in self.workers if name in times}

    @cached_property
    def reconnected(self) -> list[str]:
        """The names of the workers that had more than one connection during the run."""
        if self.scaling is not None:
            # A new worker takes over the name of one that has left.
            return [name for name, times in self.connections.items() if times.has_reconnected]
        return [
            name for name, times in self.connections.items() if sum(end > 0 for _, end in times.connected) > 1
        ]

    @cached_property
    def scaling(self) -> Scaling | None:
        """What the run's autoscaler saw and did, or None if it had none."""
        scaling = self.conditions.scaling
        return None if scaling is None else scaling.since(self.start)

    @cached_property
    def done_word(self) -> str:
        """What is known of the finished tasks: "done", "acknowledged", or "done or acknowledged"."""
        return done_or_acknowledged(self.records.values())

    @cached_property
    def tasks_per_worker(self) -> dict[str, int]:
        """How many tasks each worker finished."""
        counts = Counter(event.worker for event in self.finishes)
        return {name: counts[name] for name in self.workers}

    @cached_property
    def deliveries_per_worker(self) -> dict[str, int]:
        """How many deliveries each worker received, including redeliveries."""
        return {name: self.records[name].delivered for name in self.workers}

    @cached_property
    def evidence(self) -> dict[str, Evidence]:
        """How much the lab could see of each worker in the record, even of one that left before the first task."""
        return {name: record.evidence for name, record in self.records.items()}

    @cached_property
    def busy_seconds(self) -> dict[str, float]:
        """How long each worker was working, or holding tasks if the lab can't see its work.

        For a worker with a pool, this is the sum over its slots.
        """
        now = self.ledger.now()
        busy = {name: self.records[name].busy_seconds(now) for name in self.workers}
        # The record of a foreign worker only says for how long it held any task at all.
        pools = {name for name in busy if self.records[name].foreign and self.conditions.slots_of(name) > 1}
        if pools:
            busy.update(dict.fromkeys(pools, 0.0))
            for attempt in self.attempts:
                if attempt.worker in pools and attempt.lane is not None:
                    busy[attempt.worker] += attempt.ended - attempt.started
        paused = {name for name, times in self.connections.items() if times.paused}
        for attempt in self.attempts if paused else ():
            if attempt.worker in paused and not self.records[attempt.worker].foreign:
                busy[attempt.worker] -= self._paused_time(attempt.worker, attempt.started, attempt.ended)
        return busy

    def working_time(self, attempt: Span) -> float:
        """Return how long an attempt took, without any time in which its worker was paused."""
        return (
            attempt.ended
            - attempt.started
            - self._paused_time(attempt.worker, attempt.started, attempt.ended)
        )

    def _paused_time(self, worker: str, begin: float, end: float) -> float:
        periods = self.connections[worker].paused if worker in self.connections else []
        return sum(max(0.0, min(stop, end) - max(start, begin)) for start, stop in periods)

    @cached_property
    def busy_per_slot(self) -> dict[str, float]:
        """How long each worker's average slot was busy. Without a pool, this equals ``busy_seconds``."""
        return {name: busy / self.conditions.slots_of(name) for name, busy in self.busy_seconds.items()}

    @cached_property
    def busy_shares(self) -> dict[str, float]:
        """The share of its own time in the run in which each worker's slots were busy; empty if no task finished."""
        if not self.times.total:
            return {}
        return {name: self.busy_share(name, 0.0, self.times.total) for name in self.workers}

    def busy_share(self, worker: str, begin: float, end: float) -> float:
        """Return how busy a worker's slots were in a run with these limits, while it was there and not paused."""
        absent = 0.0
        if worker in self.connections and (periods := self.connections[worker].connected):
            begin = max(begin, periods[0][0])
            end = min(end, periods[-1][1])
            absences = self.connections[worker].absences
            absent = sum(max(0.0, min(back, end) - max(left, begin)) for left, back in absences)
        # A foreign worker counts as busy whenever it holds a task, even if it's paused.
        if (paused := self._paused_time(worker, begin, end)) and not self.records[worker].foreign:
            end -= paused
        return min(1.0, max(0.0, self.busy_per_slot.get(worker, 0.0)) / max(end - begin - absent, 1e-9))

    @property
    def spread(self) -> float:
        """Jain's fairness index of the workers' busy shares."""
        return jain(list((self.busy_shares or self.busy_per_slot).values())) if self.workers else 1.0

    # --- disturbances ------------------------------------------------------------------------

    @cached_property
    def faults(self) -> list[FaultRecord]:
        """The faults that hit the run, in order. Their times count from the first task."""
        conditions = self.conditions
        return faults_of(self.ledger, conditions.faults, conditions.scaling, compared=conditions.compared)

    @cached_property
    def interventions(self) -> list[Intervention]:
        """What the lab did to the run, in order, with the ledger's times."""
        earlier = self.records.keys() - self.workers
        return [deed for deed in self.ledger.interventions() if deed.client not in earlier]

    @cached_property
    def outages(self) -> list[tuple[float, float]]:
        """When the broker went down and came back, for each outage that lasted beyond the start."""
        return [
            (down - self.start, up - self.start) for down, up in self.ledger.downtimes() if up > self.start
        ]

    @property
    def lost_broker(self) -> bool:
        """True if the broker went down during the run, or if all workers lost their connections to it."""
        return bool(self.downtime) or any(fault.kind == DISCONNECTION for fault in self.faults)

    @cached_property
    def restarts(self) -> int:
        """How often the broker came back after going down."""
        return sum(1 for _ in self.ledger.events({Kind.BROKER_UP}))

    @cached_property
    def downtime(self) -> float:
        """How long the broker was down in total."""
        return self.ledger.downtime()

    @cached_property
    def disruptions(self) -> list[float]:
        """When workers connected, left, paused or resumed after the start, in order."""
        times = (event.time - self.start for event in self.ledger.events(LIFECYCLE))
        return [time for time in times if time > 0]

    @cached_property
    def plan(self) -> PlannedTimes:
        """How long everything would have taken if the computer and the broker needed no time of their own.

        Its disruptions count from ``start``. Its arrivals count from the first task, unless the pace is unknown or the
        run lost its broker. In those cases, they are ``times.ready``, which counts from ``start``.
        """
        conditions = self.conditions
        changed_speed = {fault.worker for fault in self.faults if speed_factor(fault.kind) != 1}
        follows_schedule = conditions.pace and not (self.outages or self.lost_broker)
        return PlannedTimes(
            arrivals=self.arrivals if follows_schedule else self.times.ready,
            # The handlers of other kinds of tasks take time of their own.
            work={
                task.id: task.cost * conditions.pace
                for task in self.tasks
                if task.kind == "dots" and conditions.pace
            },
            speeds={name: speed for name, speed in conditions.speeds.items() if name not in changed_speed},
            pauses={
                name: 2 * conditions.latency + conditions.poll_intervals.get(name, 0.0)
                for name in self.evidence
            },
            disruptions=self.disruptions,
            pools={name for name, count in conditions.slots.items() if count > 1},
        )

    @cached_property
    def times_without_overhead(self) -> TaskTimes:
        """What ``times`` would be if each worker had processed the same tasks, but nothing had ever been late."""
        if self.conditions.simulated:
            return self.times
        return without_overhead(self.times, self.attempts, self.plan)

    @cached_property
    def was_busy(self) -> bool:
        """True if other programs kept the computer busy, or if the tasks took much longer than planned.

        Verdicts, lessons and tests all ask this property whether the computer was busy during a run.
        """
        if self.conditions.busy:
            return True
        planned = 0.0
        overruns = []
        for attempt in self.attempts:
            if attempt.how in COMPLETED and (seconds := self.plan.duration(attempt)):
                planned += seconds
                overruns.append(attempt.ended - attempt.started - seconds)
        return sum(overruns) > max(BUSY_OVERRUN_SHARE * planned, BUSY_OVERRUN_SECONDS * len(overruns))

    @property
    def is_distorted(self) -> bool:
        """True if overhead weighs more than it normally would, because of a busy computer or a speed-up."""
        return self.conditions.speed_up > 1 or self.was_busy


def _task_ids(facts: RunFacts, label_of: Callable[[Task], str], labels: frozenset[str]) -> frozenset[str]:
    return frozenset(task.id for task in facts.tasks if label_of(task) in labels)


def _first_times(events: Iterable[Event]) -> dict[str, float]:
    times: dict[str, float] = {}
    for event in events:
        if event.task_id is not None:
            times.setdefault(event.task_id, event.time)
    return times
