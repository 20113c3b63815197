"""A task's history says of each event what it changed, and so never contradicts its outcome."""

import pytest
from support.tapped_runs import ledger as foreign

from labkit.errors import UsageError
from labkit.ledger import Kind, Ledger, Outcome
from labkit.results.task_history import task_histories, task_history


def told(*events, task="a3f2c1-1"):
    """The history of a task by (kind, worker, delivery number, note)."""
    rows = []
    for at, (kind, worker, number, *note) in enumerate(events):
        about = None if kind in (Kind.CONNECTED, Kind.CRASHED, Kind.STOPPED, Kind.DISCONNECTED) else task
        rows.append((float(at), kind, about, worker, note[0] if note else None, number))
    return task_history(Ledger.from_events(rows), task)


def published_twice(ack):
    """A producer was in doubt: the worker has the task twice, has done the first, and crashes."""
    return told(
        (Kind.CONNECTED, "Ada", 0, ack),
        (Kind.PUBLISHED, None, 0),
        (Kind.PUBLISHED, None, 0),
        (Kind.DELIVERED, "Ada", 1),
        (Kind.DELIVERED, "Ada", 2),
        (Kind.STARTED, "Ada", 1),
        (Kind.FINISHED, "Ada", 1),
        *([(Kind.ACKNOWLEDGED, "Ada", 1)] if ack == "manual" else []),
        (Kind.CRASHED, "Ada", 0),
    )


@pytest.mark.parametrize(
    ("ack", "outcome", "last"),
    [("automatic", Outcome.DONE, "was already done"), ("manual", Outcome.WAITING, "goes back to the queue")],
)
def test_a_task_that_was_published_twice_ends_in_its_history_as_it_does_in_the_tables(ack, outcome, last):
    life = published_twice(ack)
    assert life.outcome is outcome and life.entries[-1].what.endswith(last)


def test_a_crash_with_automatic_acks_takes_the_task_with_it():
    life = told((Kind.CONNECTED, "Ada", 0, "automatic"), (Kind.DELIVERED, "Ada", 1), (Kind.CRASHED, "Ada", 0))
    assert life.outcome is Outcome.LOST and life.entries[-1].what.endswith("the task is lost")
    assert "with auto-ack, so the broker deletes it" in life.entries[0].what


def test_the_brokers_reason_is_in_the_history_of_the_task_that_was_held():
    why = "the broker closed the channel: 406 PRECONDITION_FAILED - unknown delivery tag 7"
    life = told(
        (Kind.CONNECTED, "Ada", 0, "foreign 1"),
        (Kind.DELIVERED, "Ada", 1),
        (Kind.REQUEUED, "Ada", 1, why),
        (Kind.ACKNOWLEDGED, "Ada", 1),
    )
    assert life.entries[1].what == "taken back from Ada and requeued" and life.entries[1].note == why
    assert (
        life.entries[2].what.endswith("acknowledges it, but too late to count")
        and life.outcome is Outcome.WAITING
    )


def test_a_label_that_two_tasks_have_is_refused_and_speaking_ids_are_labels():
    run = Ledger()
    for task in ("invoice-17", "mail-17", "3f2a9c-5", "aaaaaa-5", "order-2025-10", "order-1 (2)"):
        run.record(Kind.PUBLISHED, task)
    assert [run.label(task) for task in run.task_ids()] == [
        "invoice-17", "mail-17", "5", "5", "order-2025-10", "order-1 (2)",
    ]  # fmt: skip
    assert task_history(run, "mail-17").title == "Task mail-17"
    with pytest.raises(UsageError, match="There is no task '17'"):
        task_history(run, "17")
    with pytest.raises(UsageError, match="2 tasks in this run have the label '5'") as error:
        task_history(run, "5")
    assert "3f2a9c-5" in error.value.do


def test_a_task_of_another_program_is_found_by_its_number():
    assert task_history(foreign((0, None, "publish", 3)), "3").title == "Task #3"


def test_the_histories_of_all_tasks_are_those_of_each():
    run = foreign(
        (0, "a.py", "on", "foreign 2"),
        *((at, "a.py", "to", at) for at in (1, 2, 3)),
        (4, "a.py", "ack", 1),
        published=4,
    )
    run = Ledger.from_events(
        [
            *((one.time, one.kind, one.task_id, one.worker, one.note, one.delivery) for one in run.events()),
            (5.0, Kind.DISCONNECTED, None, "a.py", None, 0),
        ]
    )
    found = task_histories(run, run.task_ids())
    assert found == {task_id: task_history(run, task_id) for task_id in run.task_ids()}
    assert [len(one.entries) for one in found.values()] == [3, 3, 3, 1]
