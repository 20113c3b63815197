"""The ledger: after any events in any order, every task has exactly one outcome, and it is the right one."""

import sys
import threading
from collections import Counter, deque

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, precondition, rule
from support.waiting import PATIENCE

from labkit import tasks
from labkit.ledger import Kind, Ledger, Outcome, TaskStates, ledger_file
from labkit.tasks import Task

WORKERS = ["w1", "w2", "w3"]


class BrokerAndWorkers(RuleBasedStateMachine):
    """A small model of a queue and its consumers, which records in the ledger what workers would record.

    The model knows where each task really is; the ledger must reach the same result from the events alone.
    """

    def __init__(self):
        super().__init__()
        self.ledger = Ledger()
        self.queue: deque[str] = deque()
        self.where: dict[str, Outcome] = {}
        self.automatic = {"w1": True, "w2": False, "w3": False}
        self.held: dict[str, dict[str, bool]] = {}  # worker -> task -> finished
        self.finishes: Counter = Counter()
        self.delivered_before: set[str] = set()

    def connect(self, worker):
        if worker not in self.held:
            self.held[worker] = {}
            self.ledger.record(
                Kind.CONNECTED, None, worker, "automatic" if self.automatic[worker] else "manual"
            )

    def outcome_without_worker(self, task):
        return Outcome.DONE if self.finishes[task] else Outcome.LOST

    @rule(routable=st.booleans())
    def publish(self, routable):
        task = f"t-{len(self.where) + 1}"
        self.ledger.record(Kind.PUBLISHED, task)
        self.ledger.record(Kind.CONFIRMED if routable else Kind.RETURNED, task)
        self.where[task] = Outcome.WAITING if routable else Outcome.UNROUTABLE
        if routable:
            self.queue.append(task)

    @precondition(lambda self: self.queue)
    @rule(worker=st.sampled_from(WORKERS))
    def deliver(self, worker):
        self.connect(worker)
        task = self.queue.popleft()
        again = task in self.delivered_before
        self.delivered_before.add(task)
        self.ledger.record(Kind.REDELIVERED if again else Kind.DELIVERED, task, worker)
        self.held[worker][task] = False
        self.where[task] = Outcome.IN_FLIGHT

    def _busy(self):
        return [(w, t) for w, held in self.held.items() for t, finished in held.items() if not finished]

    @precondition(_busy)
    @rule(data=st.data(), well=st.booleans())
    def work(self, data, well):
        worker, task = data.draw(st.sampled_from(self._busy()))
        self.ledger.record(Kind.STARTED, task, worker)
        self.ledger.record(Kind.FINISHED if well else Kind.FAILED, task, worker)
        self.finishes[task] += well
        if self.automatic[worker]:
            del self.held[worker][task]
            self.where[task] = Outcome.DONE if well else self.outcome_without_worker(task)
        elif well:
            self.held[worker][task] = True
        else:
            kind, outcome = data.draw(
                st.sampled_from(
                    [
                        (Kind.REQUEUED, Outcome.WAITING),
                        (Kind.REJECTED, Outcome.LOST),
                        (Kind.DEAD_LETTERED, Outcome.DEAD_LETTERED),
                    ]
                )
            )
            self.ledger.record(kind, task, worker)
            del self.held[worker][task]
            self.where[task] = self.outcome_without_worker(task) if outcome is Outcome.LOST else outcome
            if outcome is Outcome.WAITING:
                self.queue.appendleft(task)

    def _finished(self):
        return [(w, t) for w, held in self.held.items() for t, finished in held.items() if finished]

    @precondition(_finished)
    @rule(data=st.data())
    def acknowledge(self, data):
        worker, task = data.draw(st.sampled_from(self._finished()))
        self.ledger.record(Kind.ACKNOWLEDGED, task, worker)
        del self.held[worker][task]
        self.where[task] = Outcome.DONE

    @precondition(lambda self: self.held)
    @rule(data=st.data(), how=st.sampled_from([Kind.CRASHED, Kind.STOPPED, Kind.DISCONNECTED]))
    def leave(self, data, how):
        worker = data.draw(st.sampled_from(sorted(self.held)))
        self.ledger.record(how, worker=worker)
        for task in self.held.pop(worker):
            self.where[task] = (
                self.outcome_without_worker(task) if self.automatic[worker] else Outcome.WAITING
            )
            if not self.automatic[worker]:
                self.queue.append(task)
            if how is Kind.CRASHED:  # later events of a crashed worker do not count
                self.ledger.record(Kind.FINISHED, task, worker)
                self.ledger.record(Kind.ACKNOWLEDGED, task, worker)

    @invariant()
    def the_counts_add_up(self):
        waiting = sum(outcome is Outcome.WAITING for outcome in self.where.values())
        self.ledger.record_depths({"work": waiting})
        counts = self.ledger.counts()
        assert counts.adds_up, counts.problems
        assert counts.published == len(self.where)

    @invariant()
    def every_task_is_where_the_model_has_it(self):
        assert self.ledger.outcomes() == self.where
        assert set(self.ledger.done_twice()) == {task for task, times in self.finishes.items() if times > 1}

    def teardown(self):
        again = ledger_file.from_lines(ledger_file.to_lines(self.ledger))
        assert again.outcomes() == self.ledger.outcomes()
        assert [e.kind for e in again.events()] == [e.kind for e in self.ledger.events()]
        assert [(s.task_id, s.worker, s.how) for s in again.spans() if s.how != "running"] == [
            (s.task_id, s.worker, s.how) for s in self.ledger.spans() if s.how != "running"
        ]


TestBrokerAndWorkers = BrokerAndWorkers.TestCase
TestBrokerAndWorkers.settings = settings(max_examples=60, stateful_step_count=40, deadline=None)


@given(
    st.lists(
        st.tuples(
            st.sampled_from(list(Kind)),
            st.sampled_from([None, "a-1", "a-2", "a-3"]),
            st.sampled_from([None, *WORKERS]),
        )
    )
)
@settings(deadline=None)
def test_impossible_events_never_add_up_while_a_task_of_the_workload_has_none(events):
    ledger = Ledger()
    ledger.add([Task("a-1", b""), Task("without events", b"")])
    for kind, task, worker in events:
        ledger.record(kind, task, worker)
        counts = ledger.counts()
        assert not counts.adds_up
        assert counts.total == len({event.task_id for event in ledger.events()} - {None})


def test_no_event_is_missed_when_many_threads_record_and_one_reads():
    ledger = Ledger()

    ledger.add(Task(f"w{worker}-{number}", b"") for worker in range(6) for number in range(3000))

    def record(worker):
        ledger.record(Kind.CONNECTED, None, worker, "manual")
        for number in range(3000):
            for kind in (Kind.DELIVERED, Kind.STARTED, Kind.FINISHED, Kind.ACKNOWLEDGED):
                ledger.record(kind, f"{worker}-{number}", worker)

    threads = [threading.Thread(target=record, args=(f"w{n}",)) for n in range(6)]
    for thread in threads:
        thread.start()
    while any(thread.is_alive() for thread in threads):
        counts = ledger.counts()
        assert counts.in_flight <= len(threads), "each worker holds one task at a time"
        assert counts.done + counts.in_flight == counts.published
    assert ledger.counts().adds_up
    assert ledger.counts().done == 18_000
    assert len(ledger) == 6 * (1 + 4 * 3000)


def test_a_locked_batch_is_recorded_at_the_moment_of_the_lock():
    """A tap forwards a message before it records it, so a worker may record the delivery first."""
    ledger = Ledger()
    with ledger.locked() as moment:
        ledger.record(Kind.DELIVERED, "task", "w1")
        for number in range(2000):  # more than the ledger leaves unstored
            ledger.record(Kind.PUBLISHED, f"another {number}", moment=moment)
        ledger.record(Kind.PUBLISHED, "task", moment=moment)
    assert [event.kind for event in ledger.events() if event.task_id == "task"] == [
        Kind.PUBLISHED,
        Kind.DELIVERED,
    ]


def test_evaluating_a_long_run_does_not_block_a_tap(monkeypatch):
    ledger, apply, passed = Ledger(), TaskStates.apply, []
    ledger.record(Kind.PUBLISHED, "task")
    len(ledger)

    def lock():
        passed.append(ledger._lock.acquire(blocking=False))
        if passed[-1]:
            ledger._lock.release()

    def taking_long(self, *args):
        thread = threading.Thread(target=lock, daemon=True)
        thread.start()
        thread.join(PATIENCE)
        apply(self, *args)

    monkeypatch.setattr(TaskStates, "apply", taking_long)
    ledger.deliveries()
    assert passed[-1]


def test_workers_that_left_before_the_first_task_took_no_part():
    ledger = Ledger()
    for worker in ("left", "came back", "idle", "stopped later"):
        ledger.record(Kind.CONNECTED, worker=worker, note="manual")
    for worker in ("left", "came back"):
        ledger.record(Kind.STOPPED, worker=worker)
    assert ledger.left_before_first_task() == set(), "there is no task yet"
    ledger.record(Kind.PUBLISHED, "task")
    ledger.record(Kind.CONNECTED, worker="came back", note="manual")
    ledger.record(Kind.STOPPED, worker="stopped later")
    assert ledger.left_before_first_task() == {"left"}


def test_a_task_costs_the_ledger_less_than_200_bytes():
    workload = tasks.equal(20_000, 0)
    ledger = Ledger()
    ledger.add(workload)
    ledger.record(Kind.CONNECTED, None, "w", "manual")
    for tag, task in enumerate(workload, 1):
        for kind in (Kind.PUBLISHED, Kind.CONFIRMED):
            ledger.record(kind, task.id)
        for kind in (Kind.DELIVERED, Kind.STARTED, Kind.FINISHED, Kind.ACKNOWLEDGED):
            ledger.record(kind, task.id, "w", delivery=tag)
    ledger.counts()
    store = ledger._store
    parts = [
        *vars(ledger).values(),
        *vars(store).values(),
        *store.columns,
        *vars(store.tasks).values(),
        *vars(ledger._states).values(),
    ]
    size = sum(sys.getsizeof(part) for part in parts if hasattr(part, "__len__"))
    size += sum(sys.getsizeof(number) for number in store.tasks.values())
    assert size / len(workload) < 200


def test_columns_contain_the_same_as_events_and_can_begin_at_any_event():
    ledger = Ledger()
    ledger.record(Kind.PUBLISHED, "t-1")
    ledger.record(Kind.CONNECTED, None, "w1", "automatic")
    ledger.record(Kind.PUBLISHED, "t-2")
    seen = len(ledger)
    ledger.record(Kind.DELIVERED, "t-2", "w1")
    ledger.record(Kind.BROKER_DOWN)

    def from_columns(since):
        for number, (at, kind, task, worker, delivery) in enumerate(
            zip(*ledger.columns(since), strict=True), since
        ):
            task_id = ledger.task_id(task) if task >= 0 else None
            name = ledger.workers[worker] if worker >= 0 else None
            yield at, Kind(kind), task_id, name, ledger.notes.get(number), delivery

    for since in (0, seen):
        assert list(from_columns(since)) == [
            (event.time, event.kind, event.task_id, event.worker, event.note, event.delivery)
            for event in ledger.events(since=since)
        ]
    assert len(list(from_columns(seen))) == 2


@pytest.mark.parametrize("recorded", [False, True])
def test_a_task_that_was_added_is_not_replaced(recorded):
    """A tap reads a task from its message; the program that created the task knows more about it."""
    ledger, made = Ledger(), tasks.Task("t", b"a..", 2, delay=0.5)
    ledger.add([made])
    if recorded:
        ledger.record(Kind.PUBLISHED, "t")
        ledger.counts()
    ledger.add([tasks.Task("t", b"a..", 2)])
    assert ledger.task("t") is made
