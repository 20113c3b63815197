"""The bars of a client whose work is not seen: they show work where that is known, else tasks that it holds."""

import pytest

from labkit.ledger import Kind, Ledger
from labkit.results.tables import who_had_what

pytestmark = pytest.mark.quick

VERDICTS = {
    "ack": Kind.ACKNOWLEDGED, "requeue": Kind.REQUEUED, "reject": Kind.REJECTED, "dead": Kind.DEAD_LETTERED,
    "crash": Kind.CRASHED, "stop": Kind.STOPPED, "cut": Kind.DISCONNECTED,
}  # fmt: skip


def ledger_of(mode, *said):
    """Return a ledger of one foreign worker with events (time, what, number of task and delivery)."""
    events = [(0.0, Kind.CONNECTED, None, "Ada", mode)]
    events += [(0.5, Kind.PUBLISHED, f"t-{n}", None, None) for n in sorted({n for _, _, n in said if n})]
    for at, what, number in said:
        kind = VERDICTS.get(what) or (Kind.REDELIVERED if what == "again" else Kind.DELIVERED)
        task = f"t-{number}" if number else None
        events.append((at, kind, task, "Ada", None, number or 0))
    return Ledger.from_events(events)


def spans(ledger):
    return [(span.task_id[2:], span.started, span.ended, span.how, span.lane) for span in ledger.spans()]


def test_with_one_task_at_a_time_work_begins_at_its_delivery_or_the_last_acknowledgement():
    ledger = ledger_of(
        "foreign 1", (1, "to", 1), (1, "to", 2), (3, "ack", 1), (4, "ack", 2), (6, "to", 3), (7, "ack", 3)
    )
    assert spans(ledger) == [
        ("1", 1, 3, "acknowledged", 0), ("2", 3, 4, "acknowledged", 0), ("3", 6, 7, "acknowledged", 0),
    ]  # fmt: skip
    assert [span.delivered for span in ledger.spans()] == [1, 1, 6]
    assert ledger.busy_seconds()["Ada"] == 4
    assert ledger.makespan() == 6.5


def test_a_task_that_is_acknowledged_out_of_order_was_worked_on_first():
    ledger = ledger_of("foreign 1", (1, "to", 1), (1, "to", 2), (3, "ack", 2), (4, "ack", 1))
    assert spans(ledger) == [("2", 1, 3, "acknowledged", 0), ("1", 3, 4, "acknowledged", 0)]


def test_parallel_tasks_have_a_lane_each_and_the_next_one_takes_the_first_free_lane():
    ledger = ledger_of(
        "foreign 2", (1, "to", 1), (1, "to", 2), (1, "to", 3), (1, "to", 4),
        (2, "ack", 2), (3, "ack", 1), (5, "ack", 3),
    )  # fmt: skip
    found = {number: rest for number, *rest in spans(ledger)}
    assert found["1"] == [1, 3, "acknowledged", 0] and found["2"] == [1, 2, "acknowledged", 1]
    assert found["3"] == [2, 5, "acknowledged", 1]
    assert (found["4"][0], found["4"][2:]) == (3, ["held", 0])


def test_tasks_that_wait_in_the_client_have_no_lane():
    ledger = ledger_of("foreign 1", (1, "to", 1), (1, "to", 2), (2, "crash", None))
    assert spans(ledger) == [("1", 1, 2, "unanswered", 0), ("2", 1, 2, "unanswered", None)]


def test_without_known_parallelism_deliveries_are_held_in_separate_lanes():
    ledger = ledger_of(
        "foreign", (1, "to", 1), (1.1, "to", 2), (2, "ack", 1), (2.5, "to", 3), (3, "ack", 2), (4, "ack", 3)
    )
    assert spans(ledger) == [("1", 1, 2, "held", 0), ("2", 1.1, 3, "held", 1), ("3", 2.5, 4, "held", 0)]
    record = ledger.worker_records()["Ada"]
    assert (record.most_held, record.least_parallel, record.busy) == (2, 1, 3)


def test_tasks_without_an_answer_are_told_from_those_that_went_back():
    """They are the stuck ones. The other one was requeued by the client."""
    ledger = ledger_of(
        "foreign",
        (1, "to", 1),
        (1, "to", 2),
        (1, "to", 3),
        (2, "ack", 1),
        (3, "requeue", 2),
        (9, "stop", None),
    )
    assert {number: how for number, _, _, how, _ in spans(ledger)} == {
        "1": "held",
        "2": "back",
        "3": "unanswered",
    }
    assert [cell.result for cell in who_had_what(ledger).rows["Ada"]] == ["acked", "requeued", "unanswered"]


def test_the_order_of_the_acknowledgements_proves_a_minimum_of_parallel_tasks():
    ledger = ledger_of(
        "foreign", *((1, "to", n) for n in (1, 2, 3, 4)), (2, "ack", 3), (3, "ack", 1), (4, "ack", 2)
    )
    assert ledger.worker_records()["Ada"].least_parallel == 3


def test_a_worker_that_holds_one_delivery_at_a_time_works_on_one():
    ledger = ledger_of("foreign", (1, "to", 1), (2, "ack", 1), (2, "to", 2), (4, "ack", 2))
    assert spans(ledger) == [("1", 1, 2, "acknowledged", 0), ("2", 2, 4, "acknowledged", 0)]


def test_a_handed_over_task_takes_no_time():
    ledger = ledger_of("handed over", (1, "to", 1), (2, "again", 2), (3, "crash", None))
    assert spans(ledger) == [("1", 1, 1, "handed over", 0), ("2", 2, 2, "handed over", 0)]
    assert [span.redelivered for span in ledger.spans()] == [False, True]
    assert ledger.busy_seconds() == {"Ada": 0.0} and ledger.makespan() == 0
    assert ledger.counts().handed_over == 2 and ledger.counts().lost == 0


@pytest.mark.parametrize("end", ["crash", "stop", "cut"])
def test_the_end_of_a_connection_requeues_what_it_held(end):
    ledger = ledger_of("foreign 1", (1, "to", 1), (3, end, None))
    assert spans(ledger) == [("1", 1, 3, "unanswered", 0)]
    assert ledger.busy_seconds()["Ada"] == 2
    assert (
        ledger.worker_records()["Ada"].status
        == {"crash": "gone", "stop": "closed", "cut": "disconnected"}[end]
    )


@pytest.mark.parametrize(
    ("verdict", "how"), [("reject", "rejected"), ("dead", "rejected"), ("requeue", "back")]
)
def test_rejected_and_requeued_tasks_are_not_shown_as_acknowledged(verdict, how):
    ledger = ledger_of("foreign 1", (1, "to", 1), (1, "to", 2), (3, verdict, 1), (4, "ack", 2))
    assert spans(ledger) == [("1", 1, 3, how, 0), ("2", 3, 4, "acknowledged", 0)]


def test_the_status_of_a_foreign_worker_says_only_what_its_messages_prove():
    assert ledger_of("foreign 1", (1, "to", 1)).worker_records()["Ada"].status == "holding"
    assert ledger_of("foreign 1", (1, "to", 1)).worker_records()["Ada"].current is not None
    assert ledger_of("foreign", (1, "to", 1)).worker_records()["Ada"].current is None, (
        "it is unknown what it works on"
    )
    assert ledger_of("foreign", (1, "to", 1), (2, "ack", 1)).worker_records()["Ada"].status == "connected"
    assert ledger_of("handed over", (1, "to", 1)).worker_records()["Ada"].status == "connected"


@pytest.mark.parametrize("note", ["foreign 0", "foreign x", "foreign -3", "foreign 999999999"])
def test_an_invalid_number_of_parallel_tasks_is_ignored(note):
    assert spans(ledger_of(note, (1, "to", 1), (2, "ack", 1))) == [("1", 1, 2, "acknowledged", 0)]
