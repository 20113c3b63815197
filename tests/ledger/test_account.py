"""The ledger, the live view, the tables and the loads derive the same results from the same events."""

import itertools
from collections import Counter

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from labkit.ledger import Kind, Ledger, Outcome, ledger_file
from labkit.ledger.evidence import Evidence
from labkit.live.state.run_state import RunState
from labkit.loads import expected_loads
from labkit.results import tables

MODES = ["manual", "automatic", "forgotten", "foreign", "foreign 1", "foreign 2", "handed over"]
WORKERS = ["Ada", "Ben"]
TASKS = ["t-1", "t-2", "t-3"]
DONE = ("done", "redone", "done twice", "unacked", "not acked", "acked", "reacked", "acked twice")
FOREIGN_BARS = {"acknowledged", "rejected", "delayed", "held", "back", "unanswered"}


def ledger_of(*events, mode="manual"):
    """Return a ledger of events (kind, task, worker, delivery); the workers are connected in this mode."""
    ledger = Ledger()
    for worker in WORKERS:
        ledger.record(Kind.CONNECTED, None, worker, mode)
    for kind, task, worker, delivery in events:
        ledger.record(kind, task, worker, None, delivery)
    return ledger


def covered(intervals):
    """Return the total length that the intervals cover."""
    total, reach = 0.0, float("-inf")
    for start, end in sorted(intervals):
        total += max(0.0, end - max(start, reach))
        reach = max(reach, end)
    return total


def seen_live(ledger):
    state = RunState(ledger)
    state.read()
    return dict(zip(Outcome, state.counts(), strict=True)), state.done_twice


def counted(ledger):
    return dict(ledger.counts().by_outcome()), ledger.counts().done_twice


# ---------------------------------------------------------------- any events


anything = st.one_of(
    st.tuples(
        st.just(Kind.CONNECTED), st.none(), st.sampled_from(WORKERS), st.just(0), st.sampled_from(MODES)
    ),
    st.tuples(
        st.sampled_from([kind for kind in Kind if kind != Kind.CONNECTED]),
        st.sampled_from([None, *TASKS]),
        st.sampled_from([None, *WORKERS]),
        st.integers(0, 3),
        st.none(),
    ),
)
# Most real events are recorded by a worker, and are about a delivery.
of_deliveries = st.tuples(
    st.sampled_from(
        [
            Kind.DELIVERED, Kind.REDELIVERED, Kind.STARTED, Kind.FINISHED, Kind.FAILED, Kind.ACKNOWLEDGED,
            Kind.REQUEUED, Kind.REJECTED, Kind.DEAD_LETTERED,
        ]
    ),
    st.sampled_from(TASKS),
    st.sampled_from(WORKERS),
    st.integers(0, 3),
    st.none(),
)  # fmt: skip


@given(st.lists(st.one_of(of_deliveries, of_deliveries, anything), max_size=60), st.integers(1, 7))
@example(  # its delivery tags begin again without another CONNECTED
    [
        (Kind.DELIVERED, "t-1", "Ada", 1, None),
        (Kind.STARTED, "t-1", "Ada", 1, None),
        (Kind.DELIVERED, "t-2", "Ada", 1, None),
    ],
    1,
)
@example(  # a foreign worker holds two tasks at the same time, which random events rarely lead to
    [
        (Kind.CONNECTED, None, "Ada", 0, "foreign"),
        (Kind.DELIVERED, "t-1", "Ada", 1, None),
        (Kind.DELIVERED, "t-2", "Ada", 2, None),
        (Kind.ACKNOWLEDGED, "t-2", "Ada", 2, None),
        (Kind.ACKNOWLEDGED, "t-1", "Ada", 1, None),
    ],
    1,
)
@example([(Kind.DELIVERED, "t-1", "Ada", 1, None), (Kind.FINISHED, "t-1", "Ada", 1, None)], 1)
@settings(deadline=None, max_examples=150)
def test_ledger_live_view_tables_spans_and_loads_agree_for_any_events(events, at_a_time):
    ledger, state = Ledger(), None
    for number, (kind, task, worker, delivery, note) in enumerate(events):
        ledger.record(kind, task, worker, note, delivery)
        if number % at_a_time == 0:
            state = state or RunState(ledger)
            state.read()
    state = state or RunState(ledger)
    state.read()
    counts, records = ledger.counts(), ledger.worker_records()

    assert counts.total == len({event.task_id for event in ledger.events()} - {None})
    assert counts.adds_up == (Outcome.UNPUBLISHED not in ledger.outcomes().values())
    assert state.counts() == [number for _, number in counts.by_outcome()]
    assert (state.state, state.done_twice) == (ledger._states.state, counts.done_twice)
    for shown in state.workers:
        mine = records[shown.name]
        assert (shown.status, shown.done, list(shown.held)) == (
            mine.status,
            mine.done,
            list(mine.held),
        )

    until = ledger.columns()[0][-1] if events else 0
    deliveries, spans, busy = ledger.deliveries(), ledger.spans(), ledger.busy_seconds(until)
    held = {ledger.task_id(one.task) for one in deliveries if not one.end}
    assert held == set(ledger.task_ids(Outcome.IN_FLIGHT)), "in flight is what a worker holds"
    finished = Counter(ledger.task_id(one.task) for one in deliveries if one.result == Kind.FINISHED)
    acknowledged = Counter(
        ledger.task_id(one.task) for one in deliveries if not one.result and one.end == Kind.ACKNOWLEDGED
    )
    done = finished + acknowledged
    assert set(ledger.done_twice()) == {task for task, times in done.items() if times > 1}
    assert not set(done) & set(ledger.lost()), "what was done is not lost"
    assert set(ledger.task_ids(Outcome.DONE)) <= set(done)
    assert sum(done.values()) == sum(shown.done for shown in records.values())
    begun = Counter(span.worker for span in spans if span.how == "finished")
    assert all(times <= records[worker].done for worker, times in begun.items())
    for number, name in enumerate(ledger.workers):
        mine = [one for one in deliveries if one.worker == number]
        begun = [
            (one.started, one.ended)
            for one in mine
            if one.mode.evidence is not Evidence.ANSWERS and one.started is not None
        ]
        work = sum((until if ended is None else ended) - start for start, ended in begun)
        kept = [(one.delivered, one.ended) for one in mine if one.mode.evidence is Evidence.ANSWERS]
        kept = [(start, until if ended is None else ended) for start, ended in kept]
        assert busy[name] == pytest.approx(work + covered(kept)), (
            "work that is seen, and time with a task in hand"
        )
    for one in spans:
        assert one.delivered <= one.started <= one.ended
    for one, other in itertools.combinations([span for span in spans if span.lane is not None], 2):
        if one.worker == other.worker and {one.how, other.how} <= FOREIGN_BARS:
            apart = one.lane != other.lane or one.ended <= other.started or other.ended <= one.started
            assert apart, "bars do not overlap"

    rows = tables.who_had_what(ledger).rows
    for name, load in expected_loads(ledger).items():
        assert len(rows[name]) == load.delivered == records[name].delivered
        results = Counter(cell.result for cell in rows[name])
        assert sum(results[result] for result in DONE) == records[name].done
        assert load.unacknowledged <= len(records[name].held)
    assert ledger_file.from_lines(ledger_file.to_lines(ledger)).outcomes() == ledger.outcomes()


# ---------------------------------------------------------------- cases in which two of them once differed


@pytest.mark.parametrize("mode", ["manual", "forgotten"])
def test_a_finished_task_that_is_lost_afterwards_is_done_in_ledger_and_live_view(mode):
    ledger = ledger_of(
        (Kind.PUBLISHED, "t-1", None, 0),
        (Kind.DELIVERED, "t-1", "Ada", 1),
        (Kind.STARTED, "t-1", "Ada", 1),
        (Kind.FINISHED, "t-1", "Ada", 1),
        (Kind.STOPPED, None, "Ada", 0),
        (Kind.LOST, "t-1", None, 0),
        mode=mode,
    )
    assert ledger.outcome("t-1") is Outcome.DONE
    assert seen_live(ledger) == counted(ledger)


def test_a_finished_task_that_was_rejected_afterwards_is_done_everywhere():
    ledger = ledger_of(
        (Kind.DELIVERED, "t-1", "Ada", 1),
        (Kind.FINISHED, "t-1", "Ada", 1),
        (Kind.DISCONNECTED, None, "Ada", 0),
        (Kind.REDELIVERED, "t-1", "Ben", 1),
        (Kind.FAILED, "t-1", "Ben", 1),
        (Kind.REJECTED, "t-1", "Ben", 1),
    )
    assert ledger.outcome("t-1") is Outcome.DONE
    assert seen_live(ledger) == counted(ledger)


@pytest.mark.parametrize("numbers", [(1, 2), (0, 0)], ids=["numbered", "unknown"])
def test_a_message_that_a_worker_was_sent_twice_is_done_twice(numbers):
    """The same task was published twice, after a publish that was not confirmed, and one worker holds both."""
    first, second = numbers
    ledger = ledger_of(
        (Kind.PUBLISHED, "t-1", None, 0),
        (Kind.PUBLISHED, "t-1", None, 0),
        (Kind.DELIVERED, "t-1", "Ada", first),
        (Kind.DELIVERED, "t-1", "Ada", second),
        (Kind.STARTED, "t-1", "Ada", first),
        (Kind.FINISHED, "t-1", "Ada", first),
        (Kind.ACKNOWLEDGED, "t-1", "Ada", first),
    )
    assert ledger.outcome("t-1") is Outcome.IN_FLIGHT, "the second copy is still to be done"
    for kind in (Kind.STARTED, Kind.FINISHED, Kind.ACKNOWLEDGED):
        ledger.record(kind, "t-1", "Ada", None, second)
    assert ledger.outcome("t-1") is Outcome.DONE
    assert ledger.done_twice() == ["t-1"]
    assert seen_live(ledger) == counted(ledger)
    assert [span.how for span in ledger.spans()] == ["finished", "finished"]
    assert [cell.result for cell in tables.who_had_what(ledger).rows["Ada"]] == ["done", "done twice"]


def test_a_task_is_in_flight_while_one_copy_is_lost_and_a_worker_holds_the_other():
    ledger = ledger_of((Kind.DELIVERED, "t-1", "Ada", 1), (Kind.DELIVERED, "t-1", "Ben", 1), mode="automatic")
    ledger.record(Kind.CRASHED, None, "Ada")
    assert ledger.outcome("t-1") is Outcome.IN_FLIGHT
    ledger.record(Kind.CRASHED, None, "Ben")
    assert ledger.outcome("t-1") is Outcome.LOST


@pytest.mark.parametrize(
    ("answers", "outcome"),
    [
        ([Kind.STARTED, Kind.FINISHED, Kind.ACKNOWLEDGED], Outcome.DONE),
        ([Kind.STARTED, Kind.FAILED, Kind.DEAD_LETTERED], Outcome.DEAD_LETTERED),
        ([Kind.STARTED, Kind.FAILED, Kind.REJECTED], Outcome.LOST),
        ([Kind.STARTED, Kind.FAILED, Kind.REQUEUED], Outcome.WAITING),
    ],
)
def test_a_redelivered_task_keeps_its_outcome_when_its_first_worker_notices_that_it_is_disconnected(
    answers, outcome
):
    ledger = ledger_of(
        (Kind.PUBLISHED, "t-1", None, 0),
        (Kind.DELIVERED, "t-1", "Ada", 2),
        (Kind.REDELIVERED, "t-1", "Ben", 1),
        *((kind, "t-1", "Ben", 1) for kind in answers),
        (Kind.DISCONNECTED, None, "Ada", 0),
    )
    assert ledger.outcome("t-1") is outcome
    assert seen_live(ledger) == counted(ledger)
    assert not ledger.worker_records()["Ada"].lost


# ---------------------------------------------------------------- deliveries and their tags


def test_an_event_refers_to_the_delivery_with_its_tag_and_not_to_the_oldest_one():
    ledger = ledger_of(
        (Kind.DELIVERED, "t-1", "Ada", 1),
        (Kind.DELIVERED, "t-1", "Ada", 2),
        (Kind.STARTED, "t-1", "Ada", 2),
        (Kind.FINISHED, "t-1", "Ada", 2),
    )
    first, second = ledger.deliveries()
    assert (first.result, second.result) == (0, Kind.FINISHED)


def test_delivery_tags_begin_again_with_each_connection():
    ledger = ledger_of((Kind.DELIVERED, "t-1", "Ada", 1))
    ledger.record(Kind.CONNECTED, None, "Ada", "manual")
    assert ledger.outcome("t-1") is Outcome.WAITING
    ledger.record(Kind.DELIVERED, "t-2", "Ada", delivery=1)
    ledger.record(Kind.FINISHED, "t-2", "Ada", delivery=1)
    ledger.record(Kind.ACKNOWLEDGED, "t-2", "Ada", delivery=1)
    assert ledger.outcomes() == {"t-1": Outcome.WAITING, "t-2": Outcome.DONE}


def test_a_task_that_is_acknowledged_before_the_work_is_in_flight_until_it_is_finished():
    ledger = ledger_of(
        (Kind.DELIVERED, "t-1", "Ada", 1),
        (Kind.STARTED, "t-1", "Ada", 1),
        (Kind.ACKNOWLEDGED, "t-1", "Ada", 1),
    )
    assert ledger.outcome("t-1") is Outcome.IN_FLIGHT
    ledger.record(Kind.CRASHED, None, "Ada")
    assert ledger.outcome("t-1") is Outcome.LOST


def test_columns_get_wider_for_many_workers_and_deliveries():
    ledger = Ledger()
    numbers = [1, 65_535, 65_536, 2**32, 2**63]
    workers = [f"worker-{number}" for number in range(300)]
    for worker in workers:
        ledger.record(Kind.CONNECTED, None, worker, "manual")
    ledger.counts()
    for number in numbers:
        ledger.record(Kind.DELIVERED, f"t-{number}", workers[-1], None, number)
        ledger.counts()
    assert [event.delivery for event in ledger.events({Kind.DELIVERED})] == numbers
    assert ledger.workers == workers
    for number in numbers:
        ledger.record(Kind.FINISHED, f"t-{number}", workers[-1], None, number)
        ledger.record(Kind.ACKNOWLEDGED, f"t-{number}", workers[-1], None, number)
    assert ledger.counts().done == len(numbers)


# ---------------------------------------------------------------- clients whose work the lab cannot see


def test_a_task_that_a_foreign_client_acknowledges_is_done():
    ledger = ledger_of(
        (Kind.DELIVERED, "t-1", "Ada", 1), (Kind.ACKNOWLEDGED, "t-1", "Ada", 1), mode="foreign"
    )
    assert ledger.outcome("t-1") is Outcome.DONE
    assert expected_loads(ledger)["Ada"].acknowledged == 1
    assert [cell.result for cell in tables.who_had_what(ledger).rows["Ada"]] == ["acked"]


@pytest.mark.parametrize("end", [Kind.CRASHED, Kind.STOPPED, Kind.DISCONNECTED])
def test_a_handed_over_task_is_neither_lost_nor_done_whatever_happens_to_the_client(end):
    ledger = ledger_of(
        (Kind.PUBLISHED, "t-1", None, 0), (Kind.DELIVERED, "t-1", "Ada", 1), mode="handed over"
    )
    assert ledger.outcome("t-1") is Outcome.HANDED_OVER
    ledger.record(end, None, "Ada")
    assert ledger.outcome("t-1") is Outcome.HANDED_OVER
    assert expected_loads(ledger)["Ada"].automatic == 1
    table = tables.who_had_what(ledger)
    assert [cell.result for cell in table.rows["Ada"]] == ["handed over"]
    assert (
        table.text
        == "0 of 1 task known to be done, 1 handed over (outcome unknown). Task 1 was handed over (outcome unknown)."
    )
    assert seen_live(ledger) == counted(ledger)


# ---------------------------------------------------------------- names


def test_long_task_ids_have_short_labels():
    ledger = Ledger()
    assert ledger.label("worker-1#3") == "#3"
    assert ledger.label("5c1f7a-12") == "12"
    assert ledger.label("celery-task-of-somebody") == "celery-…omebody"


def test_outcome_needs_a_known_id():
    with pytest.raises(KeyError):
        Ledger().outcome("nobody-1")
    with pytest.raises(ValueError, match="The task ID can't be {}"):
        Ledger().outcome({})
