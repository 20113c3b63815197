"""The table of a run says who had which task and what became of it."""

import pytest
from support import tapped_runs

from labkit import tasks
from labkit.ledger import Kind, Ledger
from labkit.results import tables
from labkit.results.run import Run

pytestmark = pytest.mark.quick


@pytest.fixture
def ledger():
    """Ada and Ben had two tasks of four each; Ben crashed in his first."""
    made = Ledger()
    workload = tasks.equal(4)
    made.add(workload)
    made.ids = [task.id for task in workload]
    for task_id in made.ids:
        made.record(Kind.PUBLISHED, task_id)
    return made


def connect(ledger, note):
    for name in ("Ada", "Ben"):
        ledger.record(Kind.CONNECTED, worker=name, note=note)


def deliver(ledger, *numbers, to, again=False):
    for number in numbers:
        ledger.record(Kind.REDELIVERED if again else Kind.DELIVERED, ledger.ids[number - 1], to)


def do(ledger, *numbers, by, acknowledge=True):
    for number in numbers:
        ledger.record(Kind.STARTED, ledger.ids[number - 1], by)
        ledger.record(Kind.FINISHED, ledger.ids[number - 1], by)
        if acknowledge:
            ledger.record(Kind.ACKNOWLEDGED, ledger.ids[number - 1], by)


def rows(ledger):
    return {
        name: [(cell.label, cell.result) for cell in cells]
        for name, cells in tables.who_had_what(ledger).rows.items()
    }


def test_a_task_lost_in_a_crash_is_marked(ledger):
    connect(ledger, "automatic")
    deliver(ledger, 1, 3, to="Ada")
    deliver(ledger, 2, 4, to="Ben")
    ledger.record(Kind.CRASHED, worker="Ben")
    do(ledger, 1, 3, by="Ada")
    assert rows(ledger) == {
        "Ada": [("1", "done"), ("3", "done")],
        "Ben": [("2", "lost"), ("4", "lost")],
    }
    assert tables.who_had_what(ledger).text == "4 tasks: 2 done, 2 lost. Tasks 2 and 4 were lost."


def test_a_requeued_task_that_another_worker_did_is_in_both_rows(ledger):
    connect(ledger, "manual")
    deliver(ledger, 1, to="Ada")
    deliver(ledger, 2, 4, to="Ben")
    do(ledger, 2, by="Ben", acknowledge=False)
    ledger.record(Kind.CRASHED, worker="Ben")
    deliver(ledger, 2, 4, to="Ada", again=True)
    do(ledger, 1, 2, 4, by="Ada")
    assert rows(ledger) == {
        "Ada": [("1", "done"), ("2", "done twice"), ("4", "redone")],
        "Ben": [("2", "not acked"), ("4", "requeued")],
        "no worker": [("3", "open")],
    }
    text = tables.who_had_what(ledger).text
    assert text == "4 tasks: 3 done, 1 waiting. Task 2 was done more than once."


def test_a_task_acknowledged_before_the_work_is_lost_in_a_crash_and_the_others_go_back(ledger):
    connect(ledger, "manual")
    deliver(ledger, 1, 2, 3, to="Ben")
    for number, finishes in ((1, True), (2, False)):
        ledger.record(Kind.STARTED, ledger.ids[number - 1], "Ben")
        ledger.record(Kind.ACKNOWLEDGED, ledger.ids[number - 1], "Ben")
        if finishes:
            ledger.record(Kind.FINISHED, ledger.ids[number - 1], "Ben")
    ledger.record(Kind.CRASHED, worker="Ben")
    assert rows(ledger)["Ben"] == [("1", "done"), ("2", "lost"), ("3", "requeued")]


def test_tasks_that_were_never_acknowledged_are_requeued_when_their_worker_leaves(ledger):
    connect(ledger, "forgotten")
    deliver(ledger, 1, 2, to="Ben")
    do(ledger, 1, by="Ben", acknowledge=False)
    ledger.record(Kind.STOPPED, worker="Ben")
    assert rows(ledger)["Ben"] == [("1", "not acked"), ("2", "requeued")]


def test_a_task_under_way_is_not_done_yet(ledger):
    connect(ledger, "manual")
    deliver(ledger, 1, to="Ada")
    assert rows(ledger)["Ada"] == [("1", "open")]


def test_it_reads_in_a_terminal_and_in_a_notebook(ledger):
    connect(ledger, "automatic")
    deliver(ledger, 1, 2, 3, 4, to="<Ada>")
    do(ledger, 1, 2, 3, 4, by="<Ada>")
    table = tables.who_had_what(ledger)
    assert "1✔ 2✔ 3✔ 4✔" in repr(table)
    assert "&lt;Ada&gt;" in table._repr_html_()
    assert "<Ada>" not in table._repr_html_()


def test_the_key_says_each_mark_once():
    table = tables.who_had_what(tapped_runs.two_at_once())
    assert repr(table).splitlines()[-2] == "✔ done / acknowledged"
    assert "✔ done / acknowledged" in table._repr_html_()


def test_the_table_has_the_answers_of_foreign_workers():
    assert rows(tapped_runs.killed()) == {
        "worker.py": [("#1", "acked"), ("#3", "acked"), ("#4", "reacked")],
        "worker.py 2": [("#2", "acked"), ("#4", "unanswered")],
    }
    assert rows(tapped_runs.forgetful()) == {"003.py": [("#1", "held")], "no worker": [("#2", "open")]}
    assert {result for _, result in rows(tapped_runs.handed_over())["auto.py"]} == {"handed over"}
    said = tapped_runs.ledger(
        (0, "a", "on", "foreign"), *((0, "a", "to", n) for n in (1, 2, 3)), (1, "a", "ack", 1), (1, "a", "reject", 2),
        (1, "a", "dead", 3), (2, "a", "again", 1), (3, "a", "ack", 1),
    )  # fmt: skip
    assert rows(said) == {
        "a": [("#1", "acked"), ("#2", "rejected"), ("#3", "rejected"), ("#1", "acked twice")]
    }
    assert tables.who_had_what(said).text == (
        "3 tasks: 1 acknowledged, 1 dead-lettered, 1 lost. Task #2 was lost. Task #1 was acknowledged more than once."
    )


def test_a_run_says_acknowledged_of_work_that_is_not_seen_and_no_time_where_there_is_none():
    assert repr(Run("a", tapped_runs.killed())) == "<Run 'a': 4 of 4 tasks acknowledged; 2 workers, 6.0 s>"
    assert (
        repr(Run("a", tapped_runs.handed_over()))
        == "<Run 'a': 0 of 14 tasks known to be done, 14 handed over (outcome unknown); 1 worker>"
    )


def test_a_task_that_no_worker_got_has_a_mark_for_what_became_of_it(ledger):
    for number, kind in ((1, Kind.RETURNED), (2, Kind.DEAD_LETTERED), (3, Kind.VANISHED)):
        ledger.record(kind, ledger.ids[number - 1])
    assert rows(ledger) == {
        "no worker": [("1", "returned"), ("2", "dead-lettered"), ("3", "unknown"), ("4", "open")]
    }
