"""Describe one moment of a run: what is in each queue, what each worker holds and has done, and what went wrong."""

from collections.abc import Callable, Iterable
from functools import cached_property
from itertools import islice
from typing import Any

from labkit.base.words import listed, natural, prefetch_limit
from labkit.ledger import Delivery, Kind, WorkerRecord
from labkit.ledger import task_states as states
from labkit.ledger.notices import has_crashed
from labkit.ledger.routing import Subscription
from labkit.ledger.windows import window_at
from labkit.live.scenes import captions
from labkit.live.scenes.consumer_labels import prefetch_by_queue, priority_label, window_label
from labkit.live.scenes.scene import Bin, Pool, QueueRow, Scene, Slot, Token, WorkerRow
from labkit.live.state.dispatch import Dispatch, short_name
from labkit.live.state.run_state import RunState
from labkit.live.state.task_locations import TaskLocations, WorkerTasks
from labkit.live.state.worker_log import WorkerLog
from labkit.loads import Load, Sample
from labkit.results.explanation.intervention_text import EXIT_WORDS
from labkit.results.explanation.tally import REJECTED, RETRYING
from labkit.results.run_facts.facts import RunFacts

MAX_WORKERS = 64  # in the picture; the others are only counted
MAX_ROWS = 8  # with more workers, only the tasks in progress are drawn
MAX_QUEUES = 4
MAX_SLOTS = 64  # of one pool; those of a larger one are only counted
MAX_TEAM_SLOTS = 256  # the same for all workers together
MAX_TOKENS = 24  # in a queue, a buffer or a bin
MAX_TRAY_TOKENS = 240  # finished tasks of all workers together
LARGE_RUN = 500  # tasks; beyond that no tray could hold its share, so each shows only its latest tasks
LATEST_TOKENS = 4
MAX_ESTIMATE = 0.95  # of a task's progress: only the worker knows when it is done
DURABILITY_WORDS = {True: ["durable"], False: ["not durable"], None: []}
BINS = {
    RETRYING: ("retrying", "Waiting to retry"),
    states.DEAD_LETTERED: ("dead", "Dead-lettered"),
    REJECTED: ("rejected", "Rejected"),
    states.LOST: ("lost", "Lost"),
    states.UNROUTABLE: ("other", "Unroutable"),
    states.HANDED_OVER: ("other", "Handed over"),
    states.DONE_ELSEWHERE: ("other", "Acked elsewhere"),
    states.UNKNOWN: ("other", "Unaccounted for"),
    states.UNPUBLISHED: ("other", "Never published"),
}
# The ledger's words for workers whose work it cannot see
STATUS_WORDS = {"gone": "connection lost", "closed": "stopped", "holding": "", "connected": ""}

# How much of a running task is done (0 to 1) and how much gets done per second; None if that isn't known.
Pace = Callable[[Delivery], tuple[float, float] | None]


class Picture:
    """The picture of a state at ``now``, in seconds of the ledger.

    ``sample`` has the broker's latest metrics. ``final`` makes it the resting picture, which shows the result.
    ``facts`` are those of the finished run, unless the picture is live.
    """

    max_tokens = MAX_TOKENS
    max_workers = MAX_WORKERS

    def __init__(
        self,
        state: RunState,
        *,
        now: float,
        pace: Pace = lambda delivery: None,
        title: str = "",
        sample: Sample | None = None,
        final: bool = False,
        facts: RunFacts | None = None,
    ) -> None:
        self.state = state
        self.now = now
        self.title = title
        self._pace = pace
        self._sample = sample
        self._final = final
        self._facts = facts
        self._seen = state.observations
        self._dispatch = self._seen.dispatch or Dispatch()
        self._routing = state.ledger.routing
        self._where = TaskLocations(state, now, final=final)
        self._tally = self._where.tally
        self._settings = dict(self._seen.queues)
        self._dead_letter_queues = sorted(
            {
                name
                for queue in self._settings.values()
                if not queue.delays
                for name in queue.dead_letter_queues
            }
        )
        self._queue_names = self._find_queues()
        # Durability is a distraction until there is a restart, or queues to compare.
        compares_queues = len(self._queue_names) > 1 and self._seen.dispatch is None
        self._shows_durability = bool(state.restarts or state.broker_down or compares_queues)
        self._rows = {name: min(row, MAX_QUEUES - 1) for row, name in enumerate(self._queue_names)}

    def scene(
        self, speed: float = 1.0, *, ended: bool = False, faults: dict[str, Any] | None = None
    ) -> Scene:
        """Return the picture as plain data, with the state of the fault buttons.

        Its clock stands still if the run has ``ended`` or the ``speed`` is 0.
        """
        state = self.state
        where = self._where
        workers = self._workers()
        busy = state.broker_down or self._tally.count(states.WAITING, states.IN_FLIGHT, RETRYING) > 0
        running = bool(busy and speed) and not (self._final or ended)
        # Like the charts, the clock counts from the first task to the end of the work.
        clock = state.clock(self.now if busy and not self._final else state.end(self.now))
        speed_up = self._dispatch.speed_up
        totals = captions.totals(state, where, workers)
        caption = str(totals)
        if self._final:
            caption = f"{state.account(where.sightings, speed_up, self._facts).text()}."
        return {
            "title": self.title,
            "say": str(totals),
            "totals": totals,
            "caption": caption,
            "at": self.now,
            "now": round(clock, 2),
            "speedUp": speed_up,
            "running": running,
            "final": self._final,
            "down": state.broker_down,
            "published": self._tally.total - self._tally.count(states.UNPUBLISHED),
            "minCost": min(state.lowest_cost, state.highest_cost),
            "maxCost": state.highest_cost,
            "faults": faults or {},
            "metrics": self._metrics(),
            "queues": self._queues(),
            "bins": self._bins(has_workers=bool(workers)),
            "workers": workers[: self.max_workers],
            "moreWorkers": max(0, len(workers) - self.max_workers),
        }

    def _token(self, task: int, look: str) -> Token:
        state = self.state
        if state.delivered_before[task]:
            look += " again"
        if self._shows_durability and state.ledger.task_id(task) in self._routing.transient:
            look += " transient"
        cost = state.cost(task) or 0.0
        row = self._row_of_task(task) if len(self._rows) > 1 else 0
        return Token(task, state.label(task), cost, look, state.times_delivered[task], row)

    def _tokens(self, tasks: Iterable[int], look: str) -> list[Token]:
        return [self._token(task, look) for task in islice(tasks, self.max_tokens)]

    # --- queues ------------------------------------------------------------------------------

    def _find_queues(self) -> list[str]:
        """Return the queues that get a row. A dead-letter queue that nobody uses directly is drawn as a bin."""
        subscriptions = list(self._routing.subscriptions.values())
        consumed = {queue for subscription in subscriptions for queue in subscription.queues}
        names = [
            name
            for name, settings in self._settings.items()
            if not settings.delays and (name in consumed or name not in self._dead_letter_queues)
        ]
        if self._tally.count(states.UNROUTABLE):  # a routing key that matched nothing isn't a queue
            task_ids = map(self.state.ledger.task_id, self._tally.tasks(states.UNROUTABLE))
            missing = {
                self._routing.queue_of.get(task_id) for task_id in task_ids
            } - self._routing.queues.keys()
            names = [name for name in names if name in consumed or name not in missing]
        if consumed and len(names) > 1:  # next to workers, a queue that nobody uses only takes up room
            used = consumed | set(self._routing.queue_of.copy().values())
            names = [name for name in names if name in used]
        return names or [""]

    def _row_of_task(self, task: int) -> int:
        return self._rows.get(self._routing.queue_of.get(self.state.ledger.task_id(task), ""), 0)

    def _by_row(self, tasks: Iterable[int]) -> list[list[int]]:
        rows: list[list[int]] = [[] for _ in self._queue_names[:MAX_QUEUES]]
        for task in tasks:
            rows[self._row_of_task(task)].append(task)
        return rows

    def _queues(self) -> list[QueueRow]:
        names = self._queue_names
        waiting = self._in_delivery_order(self._tally.tasks(states.WAITING))
        unacked = self._unacked_by_row()
        if len(names) == 1:
            return [self._queue(names[0], self._tally.count(states.WAITING), waiting, unacked[0])]
        if len(names) > MAX_QUEUES:
            names = [*names[: MAX_QUEUES - 1], f"{len(names) - MAX_QUEUES + 1} more queues"]
        return [
            self._queue(name, len(tasks), tasks, kept)
            for name, tasks, kept in zip(names, self._by_row(waiting), unacked, strict=True)
        ]

    def _unacked_by_row(self) -> list[set[int]]:
        """Return the tasks that each queue has delivered, and keeps until they are acknowledged."""
        unacked: list[set[int]] = [set() for _ in self._queue_names[:MAX_QUEUES]]
        for worker in self.state.workers:
            tasks = [delivery.task for delivery in worker.held.values() if not delivery.acked_early]
            rows = self._rows_of_worker(worker)
            # A dead-lettered task is no longer in the queue that it was published to.
            if len(rows) == 1:
                unacked[rows[0]].update(tasks)
                continue
            for task in tasks:
                unacked[self._row_of_task(task)].add(task)
        return unacked

    def _rows_of_worker(self, worker: WorkerRecord) -> list[int]:
        subscription = self._routing.subscriptions.get(worker.name)
        queues = subscription.queues if subscription else ()
        return list(dict.fromkeys(self._rows.get(queue, 0) for queue in queues))

    def _in_delivery_order(self, tasks: Iterable[int]) -> Iterable[int]:
        priorities = self._routing.priority_of
        if not priorities:
            return tasks
        return sorted(tasks, key=lambda task: -priorities.get(self.state.ledger.task_id(task), 0))

    def _queue(self, name: str, count: int, tasks: Iterable[int], unacked: set[int]) -> QueueRow:
        subscriptions = self._routing.subscriptions
        redeclared = count or any(
            worker.state == "connected"
            and worker.name in subscriptions
            and name in subscriptions[worker.name].queues
            for worker in self.state.workers
        )
        gone = self._seen.gone_in_restart.get(name, self.now + 1) <= self.now and not redeclared
        return QueueRow(
            name=name if self._seen.dispatch is None else short_name(name),
            note=self._queue_note(name),
            gone=gone,
            count=count,
            tokens=self._tokens(tasks, "ready"),
            unacked=len(unacked),
            outlines=self._tokens(sorted(unacked), "kept"),
        )

    def _queue_note(self, name: str) -> str:
        if self._dispatch.single_active:
            return "one consumer at a time"
        if self._routing.priority_of:
            return "highest priority first"
        # A name such as "durable, transient" already says it.
        return self._durability(name) if self._shows_durability and "durable" not in name else ""

    def _durability(self, queue: str) -> str:
        """Return how the queue was declared and its messages were published: "durable, transient messages"."""
        settings = self._settings.get(queue)
        words = DURABILITY_WORDS[settings.durable if settings else None]
        kinds = {
            "transient" if task_id in self._routing.transient else "persistent"
            for task_id, name in list(self._routing.queue_of.items())
            if name == queue
        }
        if kinds:
            words = [*words, f"{listed(sorted(kinds))} messages"]
        return ", ".join(words)

    def _bins(self, *, has_workers: bool) -> list[Bin]:
        tally = self._tally
        workers = self.state.workers
        bins = []
        for place, (kind, title) in BINS.items():
            count = tally.count(place)
            if place == states.DEAD_LETTERED and self._dead_letter_queues:
                kind, title = "dead queue", listed(self._dead_letter_queues)
            elif not count or (place == states.HANDED_OVER and any(worker.automatic for worker in workers)):
                continue  # tasks that were handed over to a known worker are drawn with that worker
            if place == states.LOST and self.state.restarts and not has_workers:
                for row, tasks in enumerate(self._by_row(tally.tasks(place))):
                    if tasks:
                        tokens = self._tokens(tasks, kind)
                        bins.append(Bin(kind=kind, title=title, count=len(tasks), tokens=tokens, beside=row))
            elif place == states.UNROUTABLE:
                discarded = [task for task in tally.tasks(place) if task not in self.state.returned]
                returned = [task for task in tally.tasks(place) if task in self.state.returned]
                bins += self._bin_if_any(kind, title, discarded)
                bins += self._bin_if_any("unsettled", "Returned", returned)
            else:
                tokens = self._tokens(tally.tasks(place), kind.split()[0])
                bins.append(Bin(kind=kind, title=title, count=count, tokens=tokens, beside=None))
        return bins + self._bin_if_any("unsettled copy", "In doubt", self._where.in_doubt())

    def _bin_if_any(self, kind: str, title: str, tasks: list[int]) -> list[Bin]:
        if not tasks:
            return []
        return [Bin(kind=kind, title=title, count=len(tasks), tokens=self._tokens(tasks, kind), beside=None)]

    # --- workers -----------------------------------------------------------------------------

    def _workers(self) -> list[WorkerRow]:
        state = self.state
        loads = {load.worker: load for load in (self._sample.loads if self._sample else ())}
        rows = [
            self._worker(worker, log, tasks, loads.get(worker.name))
            for worker, log, tasks in zip(state.workers, state.logs, self._where.worker_tasks, strict=True)
            if worker.connections
        ]
        known = {worker.name for worker in state.workers}
        shown = {row["name"] for row in rows}
        rows += [self._newcomer(name) for name in self._starting if name not in shown]
        if state.scaling is not None:
            rows.sort(key=lambda row: natural(row["name"]))
        return rows + [
            _unobserved(load) for name, load in loads.items() if name not in known and load.delivered
        ]

    def _newcomer(self, name: str) -> WorkerRow:
        """Return the row of a worker that is starting, under a name that no earlier worker had."""
        return {**_unobserved(Load(name)), "status": "starting", "word": "done"}

    def _worker(
        self, worker: WorkerRecord, log: WorkerLog, tasks: WorkerTasks, load: Load | None
    ) -> WorkerRow:
        subscription = self._routing.subscriptions.get(worker.name)
        window = window_at(self._routing, worker.name, self.now, worker.unacknowledged)
        prefetch = window.limit
        polls = subscription is not None and subscription.polls
        if polls:
            setting = "polls"
        elif worker.auto_ack:
            prefetch = 0  # RabbitMQ ignores it
            setting = "auto-ack"
        elif subscription and subscription.prefetches:
            setting = prefetch_by_queue(subscription, self._queues_of(subscription))
        elif subscription is None and load:
            prefetch = load.prefetch
            setting = prefetch_limit(prefetch or None)
        else:
            setting = window_label(window)
        if subscription and (priority := priority_label(subscription, self._queues_of(subscription))):
            setting += f", {priority}"
        rows = self._rows_of_worker(worker) or [0]
        has_row = len(self.state.workers) <= MAX_ROWS
        buffer = tasks.buffer[:MAX_TOKENS] if has_row else []
        tray = tasks.finished[-self._tray_size() :] if has_row else []
        has_pool = len(tasks.slots) > 1
        slot = self._slot(worker, log, None if has_pool else tasks.slots[0])
        return WorkerRow(
            name=worker.name,
            status=self._status(worker, log, tasks),
            queue=rows[0],
            queues=rows,
            polls=polls,
            prefetch=prefetch,
            setting=setting,
            current=slot["current"],
            progress=slot["progress"],
            pace=slot["pace"],
            pool=self._pool(worker, log, tasks) if has_pool else None,
            waiting=len(tasks.buffer),
            buffer=[self._token(delivery.task, _buffer_look(delivery, log)) for delivery in buffer],
            finished=tasks.finished_count,
            skipped=self.state.skips(worker),
            word=self._tally.worker_word(worker),
            tray=[self._finished(delivery, log) for delivery in tray],
            acks=0 if worker.auto_ack else worker.acknowledged,
            nacks=log.nacks,
        )

    def _queues_of(self, subscription: Subscription) -> list[str]:
        """Return a worker's queues in the order in which they are drawn."""
        order = {name: number for number, name in enumerate(self._queue_names)}
        return sorted(subscription.queues, key=lambda name: order.get(name, len(order)))

    def _slot(self, worker: WorkerRecord, log: WorkerLog, delivery: Delivery | None) -> Slot:
        if delivery is None:
            return Slot(current=None, progress=0.0, pace=0.0)
        progress, pace = self._progress(worker, log, delivery)
        token = self._token(delivery.task, "work forgotten" if delivery.acked_early else "work")
        return Slot(current=token, progress=round(progress, 3), pace=round(pace, 3))

    def _pool(self, worker: WorkerRecord, log: WorkerLog, tasks: WorkerTasks) -> Pool:
        size = len(tasks.slots)
        slots = []
        if size <= MAX_SLOTS and size * len(self.state.workers) <= MAX_TEAM_SLOTS:
            slots = [self._slot(worker, log, delivery) for delivery in tasks.slots]
        room = 0
        limit = window_at(self._routing, worker.name, self.now, worker.unacknowledged).limit
        if limit and not worker.auto_ack:
            # A running task that has been acknowledged no longer counts, and new tasks go to the free slots first.
            room = max(0, limit - worker.unacknowledged - (size - tasks.busy))
        return Pool(size=size, busy=tasks.busy, slots=slots, room=room)

    def _tray_size(self) -> int:
        is_large = len(self.state.state) > LARGE_RUN
        return LATEST_TOKENS if is_large else MAX_TRAY_TOKENS // len(self.state.workers)

    def _is_on_standby(self, worker: WorkerRecord) -> bool:
        """Return True if, on each of the worker's queues, RabbitMQ delivers only to another consumer.

        RabbitMQ doesn't tell consumers which one is active. It is the one that received a task last.
        """
        subscriptions = self._routing.subscriptions.copy()
        if not self._dispatch.single_active or worker.name not in subscriptions:
            return False
        received = self.state.last_deliveries
        by_recency = [self.state.workers[number] for number in sorted(received, key=received.__getitem__)]
        active = {
            queue: receiver
            for receiver in by_recency
            if receiver.name in subscriptions
            for queue in subscriptions[receiver.name].queues
        }
        queues = subscriptions[worker.name].queues
        return any(queue in active for queue in queues) and all(
            active.get(queue) is not worker for queue in queues
        )

    def _status(self, worker: WorkerRecord, log: WorkerLog, tasks: WorkerTasks) -> str:
        if worker.state != "connected" and (status := self._scaler_status(worker)):
            return status
        status = STATUS_WORDS.get(worker.status, worker.status)
        cause = self.state.causes.get(worker.name)
        if worker.state == "crashed" and cause is not None and cause.action in EXIT_WORDS:
            return EXIT_WORDS[cause.action]
        crashed = has_crashed(self.state.ledger.notices, worker.name) if self._final else None
        if crashed is not None and worker.state in ("crashed", "stopped"):
            return "crashed" if crashed else "stopped"
        if worker.status == "gone" and worker.name in self._seen.programs:
            return "crashed"
        if not status and tasks.busy:
            status = "working"
        elif not status and not tasks.buffer and (log.reports_work or not worker.auto_ack):
            status = "idle"
        # In a record that doesn't say when the cleanup began, every worker ends up stopped.
        may_be_cleanup = self._final and self.state.ledger.cleanup is None
        is_waiting = status == "idle" or (may_be_cleanup and status == "stopped")
        if is_waiting and self._is_on_standby(worker):
            return "standby"
        return "" if self._final and is_waiting else status

    def _scaler_status(self, worker: WorkerRecord) -> str:
        """Return what the scaler is doing or has done with a name whose worker isn't connected; "" for nothing."""
        if worker.name in self._starting:
            return "starting"
        if not self.state.was_removed(worker.name):
            return ""
        return "killed" if self.state.was_interrupted(worker) else "removed"

    @cached_property
    def _starting(self) -> list[str]:
        """The workers that the scaler has asked for, and that haven't connected yet."""
        if self.state.scaling is None or self._final:
            return []
        return [
            shift.worker
            for shift in self.state.scaling.shifts
            if shift.requested <= self.now < shift.left
            and not self.state.was_there(shift.worker, shift.requested)
        ]

    def _finished(self, delivery: Delivery, log: WorkerLog) -> Token:
        look = "handed" if delivery.end == Kind.HANDED_OVER and delivery not in log.sent else "done"
        if delivery.skipped:
            look = "skipped"
        elif self._tally.times_done(delivery.task) > 1:
            look += " twice"
        if (
            delivery.end != Kind.ACKNOWLEDGED
            and not delivery.acked_early
            and delivery.end != Kind.HANDED_OVER
        ):
            look += " copy"  # the message itself went back to the queue
        return self._token(delivery.task, look)

    def _progress(self, worker: WorkerRecord, log: WorkerLog, current: Delivery) -> tuple[float, float]:
        """Return the progress of a running task and its pace; for a program, an estimate from the task's cost."""
        if current in worker.running and (known := self._pace(current)) is not None:
            return known
        started = log.started.get(current, current.started)
        duration = (self.state.cost(current.task) or 0.0) * self._seen.seconds_per_dot
        if started is None or not duration or worker.paused:
            return 0.0, 0.0
        return min(MAX_ESTIMATE, max(0.0, self.now - started) / duration), 1 / duration

    def _metrics(self) -> str:
        """Return what the broker counted last, which is always a little behind the rest of the picture."""
        sample = self._sample
        if sample is None or self._final:
            return ""
        counted = f"RabbitMQ last counted {sample.ready} ready, {sample.unacknowledged} unacked"
        if sample.leader:
            counted += f"; leader: {sample.leader}; online: {', '.join(sample.online)}"
        return counted


def _buffer_look(delivery: Delivery, log: WorkerLog) -> str:
    if delivery.skipped:
        return "skipped"
    if delivery.result == Kind.FINISHED or delivery in log.sent:
        return "unacked"
    return "forgotten" if delivery.acked_early or delivery.end else "held"


def _unobserved(load: Load) -> WorkerRow:
    """Return the row of a worker that only the broker's metrics show, such as one in another terminal."""
    return WorkerRow(
        name=load.worker,
        status="elsewhere",
        queue=0,
        queues=[0],
        polls=False,
        prefetch=load.prefetch,
        setting=prefetch_limit(load.prefetch) if load.prefetch else "",
        current=None,
        progress=0.0,
        pace=0.0,
        pool=None,
        waiting=load.unacknowledged,
        buffer=[],
        finished=load.acknowledged,
        skipped=0,
        word="acknowledged",
        tray=[],
        acks=load.acknowledged,
        nacks=0,
    )
