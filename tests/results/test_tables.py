"""The table of a run says who had which task and what became of it."""

import re

import pytest
from support.base.error_messages import explains
from support.results import tapped_runs
from support.results.markup import cells_of, parse, style_of, text_of

from labkit import tasks
from labkit.errors import UsageError
from labkit.ledger import Kind, Ledger
from labkit.results import tables
from labkit.results.one_run.run import Run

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
    assert tables.who_had_what(ledger).text == "2 of 4 tasks done, 2 lost. Tasks 2 and 4 were lost."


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
    assert text == "3 of 4 tasks done, 1 still queued. Task 2 was done twice."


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
        "1 of 3 tasks acknowledged, 1 lost, 1 dead-lettered. Task #2 was lost. Task #1 was acknowledged twice."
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


def one_task(mode, steps):
    """Return the ledger of one task and a worker in this mode. A step in parentheses is not the worker's."""
    events = [(0.0, Kind.CONNECTED, None, "Ada", mode), (0.0, Kind.PUBLISHED, "pay", None, None)]
    for at, step in enumerate(steps.split(), start=1):
        kind = Kind[step.strip("()").upper()]
        task = None if kind in (Kind.CRASHED, Kind.DISCONNECTED) else "pay"
        events.append((float(at), kind, task, None if step.startswith("(") else "Ada", None))
    return Ledger.from_events(events)


DONE = "started finished acknowledged"
# The worker's mode and the events, followed by the result, mark and meaning of the task's last cell.
LAST_CELLS = [
    ("manual", f"delivered {DONE}", "done", "✔", "done"),
    ("manual", f"delivered requeued redelivered {DONE}", "redone", "↻", "redelivered and done"),
    ("manual", f"delivered {DONE} delivered {DONE}", "done twice", "✔✔", "done a second time"),
    ("manual", "delivered started finished crashed", "not acked", "✔↩",
     "done, but requeued because it was never acknowledged"),
    ("manual", "delivered started failed requeued", "requeued", "↩", "requeued"),
    ("manual", "delivered started failed rejected", "failed", "!", "failed"),
    ("manual", "delivered started", "open", "…", "not done yet"),
    ("manual", "delivered requeued (lost)", "lost", "✘", "lost"),
    ("manual", "delivered crashed (done_elsewhere)", "elsewhere", "✔⇥", "done elsewhere"),
    ("manual", "delivered delayed (handed_over)", "handed over", "⇥", "handed over, outcome unknown"),
    ("automatic", "delivered started crashed", "lost", "✘", "lost"),
    ("automatic", "delivered started failed crashed", "failed", "!", "failed"),
    ("manual", "delivered started failed delayed (lost)", "failed", "!", "failed"),
    ("manual", "(returned)", "returned", "✕", "returned as unroutable"),
    ("manual", "(dead_lettered)", "dead-lettered", "⚑", "dead-lettered"),
    ("manual", "(vanished)", "unknown", "?", "unaccounted for"),
    ("manual", "(unpublished)", "never published", "∅", "never published"),
    ("manual", "(nacked)", "lost", "✘", "lost"),
    ("foreign", "delivered acknowledged", "acked", "✔", "acknowledged"),
    ("foreign", "delivered requeued redelivered acknowledged", "reacked", "↻", "redelivered and acknowledged"),
    ("foreign", "delivered acknowledged delivered acknowledged", "acked twice", "✔✔", "acknowledged a second time"),
    ("foreign", "delivered", "held", "…", "held, not acknowledged yet"),
    ("foreign", "delivered disconnected", "unanswered", "…↩",
     "requeued because the worker disconnected without acknowledging it"),
    ("foreign", "delivered disconnected (lost)", "lost", "✘", "lost"),
    ("foreign", "delivered rejected", "rejected", "!", "rejected"),
    ("handed over", "delivered", "handed over", "⇥", "handed over, outcome unknown"),
]  # fmt: skip


@pytest.mark.parametrize(("mode", "steps", "result", "mark", "meaning"), LAST_CELLS)
def test_a_delivery_has_a_mark_that_the_key_and_a_tooltip_explain(mode, steps, result, mark, meaning):
    table = tables.who_had_what(one_task(mode, steps))
    assert list(table.rows.values())[-1][-1] == tables.Cell("pay", result)
    *_, last_row, key, _ = repr(table).splitlines()
    assert last_row.endswith(f" pay{mark}")
    assert f"{mark} {meaning}" in key.split("   ")

    box = parse(table._repr_html_()).findall(".//span[@title]")[-1]
    assert (text_of(box), box.get("title")) == (f"pay {mark}", meaning)
    assert style_of(box.find("span")) == ({"text-decoration": "line-through"} if result == "lost" else {})
    # A browser drops a border that it can't parse, and needs three pixels to draw a double line.
    assert re.fullmatch(r"(2px (solid|dotted|dashed)|3px double) #[0-9a-f]{6}", style_of(box)["border"])


def test_a_task_is_lost_only_in_the_row_of_the_last_worker_that_had_it(ledger):
    ledger.record(Kind.CONNECTED, worker="Ada", note="manual")
    ledger.record(Kind.CONNECTED, worker="Ben", note="automatic")
    deliver(ledger, 1, to="Ada")
    ledger.record(Kind.REQUEUED, ledger.ids[0], "Ada")
    deliver(ledger, 1, to="Ben", again=True)
    ledger.record(Kind.CRASHED, worker="Ben")
    assert rows(ledger)["Ada"] == [("1", "requeued")]
    assert rows(ledger)["Ben"] == [("1", "lost")]


def test_a_duplicate_that_the_worker_skips_does_not_make_the_task_done_twice():
    ledger = one_task("manual", f"delivered {DONE} delivered acknowledged")
    assert ledger.counts().done_twice == 0
    assert rows(ledger) == {"Ada": [("pay", "done"), ("pay", "acked")]}


def test_the_delivery_that_finishes_later_is_the_one_that_did_the_task_twice(ledger):
    connect(ledger, "manual")
    deliver(ledger, 1, to="Ada")
    deliver(ledger, 1, to="Ben")
    do(ledger, 1, by="Ben")
    do(ledger, 1, by="Ada")
    timed = retimed(ledger, seconds_apart=1.0)
    assert (rows(timed)["Ada"], rows(timed)["Ben"]) == ([("1", "done twice")], [("1", "done")])


def test_on_a_coarse_clock_the_second_delivery_is_the_one_that_did_the_task_twice():
    ledger = retimed(one_task("manual", f"delivered {DONE} delivered {DONE}"), seconds_apart=0.0)
    assert rows(ledger) == {"Ada": [("pay", "done"), ("pay", "done twice")]}


def retimed(ledger, seconds_apart):
    return Ledger.from_events(
        (index * seconds_apart, event.kind, event.task_id, event.worker, event.note)
        for index, event in enumerate(ledger.events())
    )


def test_a_terminal_and_a_notebook_show_the_same_rows_key_and_summary():
    table = tables.who_had_what(Run("killed", tapped_runs.killed()))
    key = [
        "✔ acknowledged",
        "↻ redelivered and acknowledged",
        "…↩ requeued because the worker disconnected without acknowledging it",
    ]
    assert repr(table).splitlines() == [
        "worker.py    #1✔ #3✔ #4↻",
        "worker.py 2  #2✔ #4…↩",
        "   ".join(key),
        "4 of 4 tasks acknowledged.",
    ]
    page = parse(table._repr_html_())
    assert cells_of(page) == [["worker.py", "#1 ✔#3 ✔#4 ↻"], ["worker.py 2", "#2 ✔#4 …↩"]]
    assert [text_of(block) for block in page.findall("div")] == ["".join(key), table.text]


def test_an_empty_run_has_an_empty_table():
    assert repr(tables.who_had_what(Ledger())).strip() == "0 of 0 tasks done."


def test_markup_in_a_label_stays_text():
    ledger = Ledger.from_events([(0.0, Kind.LOST, "<pay>", None, None)])
    page = parse(tables.who_had_what(ledger)._repr_html_())
    assert cells_of(page) == [["no worker", "<pay> ✘"]]
    assert text_of(page).endswith("Task <pay> was lost.")


@pytest.mark.parametrize(
    ("count", "ending"), [(60, "#60 …"), (61, "#60 …and 1 more"), (99, "#60 …and 39 more")]
)
def test_a_row_in_a_notebook_shows_60_tasks_and_counts_the_others(count, ending):
    table = tables.who_had_what(tapped_runs.ledger(published=count))
    ((_, row),) = cells_of(parse(table._repr_html_()))
    assert row.endswith(ending)
    assert len(table.rows["no worker"]) == count


def test_the_summary_names_at_most_60_tasks():
    ledger = Ledger.from_events((0.0, Kind.LOST, f"message#{n}", None, None) for n in range(1, 1201))
    text = tables.who_had_what(ledger).text
    assert text.startswith("0 of 1,200 tasks done, 1,200 lost. Tasks #1, #2, ")
    assert re.search(r"#59 and 1,?141 more were lost\.$", text)


@pytest.mark.parametrize(
    ("step", "text"),
    [
        ("(handed_over)", "0 of 1 task known to be done, 1 handed over (outcome unknown)."
                      " Task pay was handed over (outcome unknown)."),
        ("(done_elsewhere)", "0 of 1 task done, 1 acknowledged elsewhere. Task pay was acknowledged elsewhere."),
        ("(vanished)", "0 of 1 task done, 1 unaccounted for."),
    ],
)  # fmt: skip
def test_the_summary_says_what_is_not_known_about_a_task(step, text):
    assert tables.who_had_what(one_task("manual", step)).text == text


def test_the_summary_warns_if_the_counts_do_not_add_up():
    ledger = one_task("manual", f"delivered {DONE}")
    ledger.gaps = ("a connection was not recorded",)
    assert tables.who_had_what(ledger).text == "1 of 1 task done. Warning: a connection was not recorded."


def test_a_table_and_its_cells_are_read_only():
    table = tables.who_had_what(one_task("manual", "delivered"))
    with pytest.raises(AttributeError):
        table.text = ""
    with pytest.raises(AttributeError):
        table.rows["Ada"][0].result = "done"


@pytest.mark.parametrize("show", [tables.who_had_what, lambda run: tables.task_history(run, "1")])
def test_a_file_name_in_place_of_a_run_is_refused(show):
    with pytest.raises(UsageError, match="'run.jsonl'") as error:
        show("run.jsonl")
    assert explains(error.value) and "lab.finish()" in error.value.do


def test_every_exported_name_exists():
    assert [name for name in tables.__all__ if not hasattr(tables, name)] == []


def test_names_and_tasks_are_left_aligned_and_a_long_row_wraps():
    # JupyterLab's own style sheet aligns table cells to the right.
    name, row = parse(tables.who_had_what(tapped_runs.ledger(published=1))._repr_html_()).iter("td")
    assert style_of(name)["text-align"] == style_of(row)["text-align"] == "left"
    assert style_of(row)["white-space"] == "normal"
