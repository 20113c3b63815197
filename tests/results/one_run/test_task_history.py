"""A task's history says of each event what it changed, and so never contradicts its outcome."""

import pytest
from support.base.error_messages import explains
from support.results.markup import cells_of, parse, text_of
from support.results.tapped_runs import ledger as foreign

from labkit.errors import UsageError
from labkit.ledger import Kind, Ledger, Outcome
from labkit.ledger.events import NO_SUCH_QUEUE
from labkit.ledger.lab_actions import Action, LabAction
from labkit.results.one_run.run import Run
from labkit.results.one_run.task_history import Entry, task_histories, task_history
from labkit.results.run_facts.scaling import Scaling, Shift

pytestmark = pytest.mark.quick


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
    assert task_history(foreign((0, None, "publish", 39)), "1").title == "Task #1"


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


def lines(history):
    return [entry.what for entry in history.entries]


def held_by_ada(*events, mode="manual"):
    return told((Kind.CONNECTED, "Ada", 0, mode), (Kind.DELIVERED, "Ada", 1), *events)


@pytest.mark.parametrize(
    ("kind", "line"),
    [
        (Kind.PUBLISHED, "published"),
        (Kind.CONFIRMED, "confirmed by the broker"),
        (Kind.NACKED, "refused by the broker"),
        (Kind.RETURNED, "returned to the producer as unroutable"),
        (Kind.DEAD_LETTERED, "dead-lettered"),
        (Kind.REPLAYED, "republished from the queue of parked tasks"),
        (Kind.LOST, "lost: neither the broker nor any worker has it"),
        (Kind.HANDED_OVER, "handed over to a client that the lab can't observe, so its outcome is unknown"),
        (Kind.DONE_ELSEWHERE, "acknowledged by a client that the lab did not observe"),
        (Kind.VANISHED, "removed from its queue without being delivered"),
        (Kind.COPY_LEFT, "still in a queue, because it was published more than once"),
        (Kind.UNPUBLISHED, "never published"),
    ],
)
def test_an_event_without_a_worker_says_what_happened_to_the_message(kind, line):
    assert lines(told((kind, None, 0))) == [line]


@pytest.mark.parametrize(
    ("kind", "line"),
    [
        (Kind.REDELIVERED, "redelivered to Ada"),
        (Kind.STARTED, "Ada starts processing it"),
        (Kind.FINISHED, "Ada finishes it"),
        (Kind.FAILED, "Ada fails to process it"),
        (Kind.ACKNOWLEDGED, "Ada acknowledges it, so the broker deletes it"),
        (Kind.REQUEUED, "Ada requeues it"),
        (Kind.REJECTED, "Ada rejects it, so the broker discards it"),
        (Kind.DEAD_LETTERED, "Ada gives up on it, so it is dead-lettered"),
        (Kind.DELAYED, "Ada moves it to a retry queue"),
        (Kind.DUE, "its delay is over, so Ada moves it back to the task queue"),
        (Kind.RETRIED, "Ada republishes it for a retry, so it isn't done after all"),
        (Kind.IGNORED, "requeued, because the broker closed the channel before it read the acknowledgement"),
        (Kind.ABANDONED, "Ada never finishes it"),
        (Kind.CRASHED, "Ada crashes; the task goes back to the queue"),
        (Kind.STOPPED, "Ada stops; the task goes back to the queue"),
        (Kind.DISCONNECTED, "Ada loses its connection; the task goes back to the queue"),
    ],
)
def test_an_event_of_a_worker_names_the_worker_and_the_consequence(kind, line):
    assert lines(held_by_ada((kind, "Ada", 1))) == ["delivered to Ada", line]


def test_a_crash_says_whether_the_task_is_lost_done_or_still_with_another_worker():
    crash = (Kind.CRASHED, "Ada", 0)
    assert lines(held_by_ada(crash, mode="automatic"))[-1] == "Ada crashes; the task is lost"
    assert lines(published_twice("automatic"))[-1] == "Ada crashes; the task was already done"
    shared = held_by_ada((Kind.REDELIVERED, "Ben", 1), crash)
    assert lines(shared)[-1] == "Ada crashes; another delivery of the task is still with a worker"


def test_a_crash_is_only_in_the_histories_of_the_tasks_that_the_worker_held():
    run = foreign(
        (0, "Ada", "on", "foreign"), (0, "Ben", "on", "foreign"), (1, "Ada", "to", 1), (1, "Ben", "to", 2),
        (2, None, "down"), (3, "Ben", "crash", "killed"), (4, "Ada", "ack", 1), (5, "Ada", "stop"), published=2,
    )  # fmt: skip
    assert [entry.at for entry in task_history(run, "1").entries] == [0, 1, 4]
    assert task_history(run, "2").entries[-1] == Entry(3, 2, "Ben crashes; the task goes back to the queue")


def test_a_note_shows_queue_names_without_the_prefix_of_the_lab():
    history = told((Kind.DEAD_LETTERED, None, 0, "expired in lab.Ada.x7.emails.retry, not in collab.a.b.c"))
    assert history.entries[0].note == "expired in emails.retry, not in collab.a.b.c"


def test_events_that_are_recorded_while_the_history_is_being_read_are_left_out(monkeypatch):
    ledger = foreign(published=1)
    events = ledger.events

    def events_after_one_more():
        ledger.record(Kind.CONFIRMED, "message#1")
        return events()

    monkeypatch.setattr(ledger, "events", events_after_one_more)
    assert lines(task_history(ledger, "1")) == ["published"]


@pytest.fixture
def history():
    events = [
        (10.0, Kind.PUBLISHED, "<pay>", None, None),
        (10.0004, Kind.CONFIRMED, "<pay>", None, None),
        (10.25, Kind.DELIVERED, "<pay>", "<Ada>", None),
        (10.26, Kind.REQUEUED, "<pay>", "<Ada>", "<no funds>"),
        (12.26, Kind.VANISHED, "<pay>", None, None),
    ]
    return task_history(Run("payments", Ledger.from_events(events)), "<pay>")


def test_a_terminal_shows_each_event_with_the_seconds_since_the_first(history):
    assert repr(history).splitlines() == [
        "Task <pay>",
        "   0.000 s  published",
        "   0.000 s  confirmed by the broker",
        "   0.250 s  delivered to <Ada>",
        "   0.260 s  <Ada> requeues it (<no funds>)",
        "   2.260 s  removed from its queue without being delivered",
        "Status: unaccounted for.",
    ]


def test_a_notebook_also_shows_the_time_between_events_unless_it_rounds_to_zero(history):
    page = parse(history._repr_html_())
    assert cells_of(page) == [
        ["0.000 s", "", "published"],
        ["0.000 s", "", "confirmed by the broker"],
        ["0.250 s", "+ 0.25 s", "delivered to <Ada>"],
        ["0.260 s", "+ 10 ms", "<Ada> requeues it<no funds>"],
        ["2.260 s", "+ 2.0 s", "removed from its queue without being delivered"],
    ]
    assert [text_of(note) for note in page.iter("small")] == ["<no funds>"]
    assert [text_of(bold) for bold in page.iter("b")] == ["Task <pay>", "unaccounted for"]


def test_a_history_is_read_only(history):
    with pytest.raises(AttributeError):
        history.outcome = Outcome.DONE
    with pytest.raises(AttributeError):
        history.entries[0].at = 1.0


def test_a_long_history_keeps_its_first_30_and_last_6_lines_in_a_notebook():
    def rows(count):
        return cells_of(parse(told(*[(Kind.PUBLISHED, None, 0)] * count).markup()))

    assert len(rows(37)) == 37 and rows(37)[30][0] == "30.000 s"
    shortened = rows(38)
    assert shortened.pop(30) == ["", "", "… 2 more lines …"]
    assert [row[0] for row in shortened] == [f"{at}.000 s" for at in [*range(30), *range(32, 38)]]


@pytest.mark.parametrize("task", ["message#3", "#3", "3", 3])
def test_a_task_is_found_by_its_id_its_label_or_its_number(task):
    assert task_history(foreign(published=4), task).title == "Task #3"


@pytest.mark.parametrize(
    ("count", "advice"), [(0, "a run that has tasks."), (20, "such as #1, #2, #3, #4, #5, #6, #7 or #8.")]
)
def test_the_error_for_an_unknown_task_suggests_some_that_exist(count, advice):
    with pytest.raises(UsageError, match="'99'") as error:
        task_history(foreign(published=count), "99")
    assert explains(error.value) and error.value.do.endswith(advice)


def test_the_error_for_an_ambiguous_label_suggests_up_to_eight_ids():
    run = Ledger.from_events((0.0, Kind.PUBLISHED, f"aaaaa{n}-5", None, None) for n in range(1, 10))
    with pytest.raises(UsageError, match="9 tasks") as error:
        task_history(run, "5")
    assert error.value.do.endswith("'aaaaa7-5' or 'aaaaa8-5'.")


def test_a_broker_restart_is_only_in_the_histories_of_unfinished_tasks():
    ledger = foreign(
        (0, "Ada", "on", "foreign 1"),
        (1, "Ada", "to", 1),
        (2, "Ada", "ack", 1),
        (2, "Ada", "to", 2),
        (4, None, "down"),
        published=3,
    )
    ledger.actions = (LabAction(3.9, Action.RESTART_BROKER),)
    histories = task_histories(ledger, ledger.task_ids())
    assert [history.entries[-1].at for history in histories.values()] == [2, 4, 4]
    assert "restarted" in histories["message#3"].entries[-1].what


@pytest.mark.parametrize("by_lab", [True, False])
def test_a_channel_that_the_lab_closed_comes_before_the_requeue_that_it_caused(by_lab):
    ledger = Ledger.from_events(
        [
            (0.0, Kind.CONNECTED, None, "Ada", "foreign 1"),
            (0.0, Kind.DELIVERED, "a", "Ada", None, 1),
            (2.0, Kind.REQUEUED, "a", "Ada", "the broker closed the channel", 1),
            (2.0, Kind.CHANNEL_CLOSED, None, "Ada", "406"),
        ]
    )
    if by_lab:
        ledger.actions = (LabAction(1.9, Action.CLOSE_CHANNEL, "Ada"),)
    _, *causes, requeue = task_history(ledger, "a").entries
    assert [(entry.at, entry.note, "the lab" in entry.what) for entry in causes] == [(2, "", True)] * by_lab
    assert requeue.note == "the broker closed the channel"


def test_a_message_for_a_missing_queue_is_dropped_and_not_returned():
    assert lines(told((Kind.RETURNED, None, 0, NO_SUCH_QUEUE))) == ["dropped by the broker as unroutable"]


def test_a_program_with_automatic_acks_keeps_its_task_after_losing_its_connection():
    history = held_by_ada((Kind.STARTED, "Ada", 1), (Kind.DISCONNECTED, "Ada", 0), mode="probed automatic")
    assert lines(history)[-1] == "Ada loses its connection; the program still has the task in memory"


@pytest.mark.parametrize(
    ("ending", "dismissed", "cause"),
    [
        ("crash", 2.0, "the scaler removes Ada"),
        ("crash", 4.0, "Ada crashes"),
        ("cut", 2.0, "Ada loses its connection"),
    ],
)
def test_an_exit_is_put_down_to_the_scaler_only_if_it_had_dismissed_the_worker(ending, dismissed, cause):
    ledger = foreign((0, "Ada", "on", "manual"), (1, "Ada", "to", 1), (3, "Ada", ending), published=1)
    scaling = Scaling(0.0, (), (Shift("Ada", 0.0, dismissed),))
    history = task_history(Run("scaled", ledger, about={"scaling": scaling.to_about()}), "1")
    assert lines(history)[-1] == f"{cause}; the task goes back to the queue"


def test_only_a_run_or_a_ledger_has_histories():
    with pytest.raises(UsageError, match="Expected a run, got 'run.jsonl'") as error:
        task_history("run.jsonl", "1")
    assert explains(error.value) and "lab.finish()" in error.value.do


def test_a_crash_with_automatic_acks_leaves_the_task_with_the_other_worker_that_has_it():
    history = held_by_ada((Kind.DELIVERED, "Ben", 1), (Kind.CRASHED, "Ada", 0), mode="automatic")
    assert lines(history)[-1] == "Ada crashes; another delivery of the task is still with a worker"
