"""A timeline's title and sentence say what happened to the tasks, and nothing that the ledger cannot know."""

import pytest
from support.charts.chart_text import words
from support.results import tapped_runs

from labkit.charts import backlog, comparison, timeline
from labkit.charts.drawing.chart_input import chart_inputs
from labkit.charts.timelines.timeline_text import sentence, title
from labkit.ledger import Kind, Ledger
from labkit.loads import Loads, Sample
from labkit.results.one_run.run import Run


def ledger_after(*kinds, crash=False):
    """Return the ledger of a run: a worker did one task, and each of ``kinds`` happened to another one."""
    events = [(0.0, Kind.CONNECTED, None, "Ada", "manual")]
    events += [(0.1, Kind.PUBLISHED, f"t-{number}", None, None) for number in range(1, len(kinds) + 2)]
    events += [(0.2, kind, "t-1", "Ada", None) for kind in (Kind.DELIVERED, Kind.STARTED)]
    events += [(1.1, kind, "t-1", "Ada", None) for kind in (Kind.FINISHED, Kind.ACKNOWLEDGED)]
    events += [(1.2, Kind.CRASHED, None, "Ada", None)] * crash
    events += [(2.0, kind, f"t-{number}", None, None) for number, kind in enumerate(kinds, 2)]
    return Ledger.from_events(events)


def texts_of(ledger):
    found = chart_inputs(ledger)[0].history
    return title(found), sentence(found)


def tasks_of_two(*events):
    """Return the ledger of two clients with automatic acknowledgements that were handed six tasks."""
    rows = [(0, "one", "on", "handed over"), (0, "two", "on", "handed over")]
    rows += [(0.01 * n, ("one", "two")[n % 2], "to", n) for n in range(1, 7)]
    return tapped_runs.ledger(*rows, *events, published=7)


# What each test is about: the ledger, the title, and the end or another part of the sentence.
SAID = {
    "done elsewhere": (
        ledger_after(Kind.DONE_ELSEWHERE, Kind.DONE_ELSEWHERE),
        "2 of 3 tasks were acknowledged elsewhere",
        "Tasks 2 and 3 were acknowledged elsewhere.",
    ),
    "a crash, and a task with an unknown fate": (
        ledger_after(Kind.HANDED_OVER, crash=True),
        "After Ada crashed, 1 of 2 tasks was handed over (outcome unknown)",
        "Task 2 was handed over (outcome unknown).",
    ),
    "a crash, and nothing lost": (
        ledger_after(Kind.DONE_ELSEWHERE, crash=True),
        "After Ada crashed, 1 of 2 tasks was acknowledged elsewhere",
        "Ada crashed at 1.1 s. 1 of 2 tasks was done and 1 was acknowledged elsewhere.",
    ),
    "a killed client": (
        tapped_runs.killed(),
        "After worker.py 2 disconnected unexpectedly, all 4 tasks were acknowledged in 6.0 s; task #4 was redelivered",
        "In 6.0 s, worker.py acknowledged 3 tasks and was holding tasks 100% of the time; worker.py 2 acknowledged "
        "1 task and was holding tasks 100% of the time. worker.py 2 disconnected unexpectedly at 3.0 s. "
        "All 4 tasks were acknowledged in 6.0 s. "
        "Task #4 was redelivered, and the lab can't tell whether the work had already been done.",
    ),
    "a loop is one task": (
        tapped_runs.ledger(
            (0, "a", "on", "foreign"), (0, None, "publish", 1), (0.5, "a", "to", 1), (0.6, "a", "requeue", 1),
            *((n, "a", *event) for n in range(1, 51) for event in (("again", 1), ("requeue", 1))), (60, "a", "cut"),
        ),
        "After a's connection dropped, the only task was still queued; task #1 was delivered 51 times",
        "a's connection dropped at 60 s (reason unknown).",
    ),
    "automatic acknowledgements prove nothing": (
        tapped_runs.handed_over(),
        "After auto.py disconnected unexpectedly, all 14 tasks were handed over (outcome unknown);"
        " task #14 was redelivered",
        "auto.py received 14 tasks with auto-ack",
    ),
    "a swallowed acknowledgement": (
        tapped_runs.swallowed(),
        "After the lab cut a.py's connection, both tasks were acknowledged in 3.2 s;"
        " task #2 was redelivered and may have been handled twice",
        "Task #2 was redelivered, and the lab can't tell whether the work had already been done.",
    ),
    "a rejected task": (
        tapped_runs.ledger(
            (0, "a", "on", "foreign 1"), (0, "a", "to", 1), (1, "a", "reject", 1), (2, "a", "crash"), published=1
        ),
        "The only task was lost; task #1 was rejected and discarded; afterward, a disconnected unexpectedly",
        "Task #1 was lost. 1 delivery was rejected.",
    ),
    "nothing is acknowledged": (
        tapped_runs.forgetful(),
        "1 of 2 tasks was still with a worker and 1 was still queued",
        "003.py acknowledged no tasks and was holding tasks 100% of the time.",
    ),
    "what a crashed client had": (
        tasks_of_two((1, "one", "crash"), (2, "two", "to", 7)),
        "After one disconnected unexpectedly, all 7 tasks were handed over (outcome unknown)",
        "one received 3 tasks with auto-ack",
    ),
    "a client leaves before it acknowledges": (
        tapped_runs.ledger(
            (0, "a", "on", "foreign 1"), (0, "b", "on", "foreign 1"), (0, "a", "to", 1), (0, "a", "to", 2),
            (0, "b", "to", 3), (1, "a", "ack", 1), (1.1, "a", "stop"), (2, "b", "ack", 3), (2, "b", "again", 2),
            (3, "b", "ack", 2), published=3,
        ),
        "After a disconnected, all 3 tasks were acknowledged in 3.0 s; task #2 was redelivered",
        "a disconnected at 1.1 s.",
    ),
    "the lab's clean-up": (tapped_runs.cleared_away(), "1 of 2 tasks was still with a worker", "of the time."),
    "workers of both kinds": (
        tapped_runs.two_at_once(),
        "All 4 tasks were done or acknowledged in 3.0 s",
        "Ada processed 1 task and was busy 100% of the time; node acknowledged 3 tasks and was holding tasks",
    ),
    "a redelivery loop": (
        tapped_runs.ledger(
            (0, "ada", "on", "foreign 1"),
            *((at + late, "ada", what, 1) for at in range(30) for late, what in ((0, "again"), (0.5, "requeue"))),
            published=5,
        ),
        "All 5 tasks were still queued; task #1 was delivered 30 times",
        "ada acknowledged no tasks",
    ),
}  # fmt: skip


@pytest.mark.parametrize("name", SAID)
def test_title_and_sentence_say_what_happened(name):
    ledger, title, said = SAID[name]
    found, text = texts_of(ledger)
    assert found == title
    assert said in text


@pytest.mark.parametrize(
    ("run", "never"),
    [
        (tapped_runs.handed_over, ["lost", "done", "busy", "idle", "processed"]),
        (tapped_runs.cleared_away, ["unexpectedly", "crashed", "stopped"]),
        (tapped_runs.two_at_once, ["parallel"]),  # the parallelism was given
        (tapped_runs.swallowed, ["crashed"]),
    ],
)
def test_nothing_is_said_that_the_ledger_cannot_know(run, never):
    assert not {*never} & {*" ".join(texts_of(run())).split()}


def test_a_timeline_without_workers_says_that_tasks_were_done_elsewhere():
    events = [(0.0, Kind.PUBLISHED, "t-1", None, None), (1.0, Kind.DONE_ELSEWHERE, "t-1", None, None)]
    assert timeline(Ledger.from_events(events)).title == "Only consumers outside the lab took part"


# ---------------------------------------------------------------- clients outside the lab


def test_times_of_tasks_that_wait_in_a_client_are_on_the_charts_time_axis():
    run = tapped_runs.ledger(
        (0, "a.py", "on", "foreign 1"), (5, None, "publish", 1), (5, None, "publish", 2), (5, "a.py", "to", 1),
        (5, "a.py", "to", 2), (6, "a.py", "ack", 1), (7, "a.py", "ack", 2),
    )  # fmt: skip
    spans = chart_inputs(run)[0].history.spans
    assert [(span.delivered, span.started, span.ended) for span in spans] == [(0, 0, 1), (0, 1, 2)]


def test_the_sentence_has_the_parallelism_that_the_acknowledgements_prove():
    held = "celery held up to 5 tasks at a time and worked on at least 2 in parallel. The lab can't tell"
    assert held in texts_of(tapped_runs.several())[1]
    in_turn = tapped_runs.ledger(
        (0, "a", "on", "foreign"), (0, "a", "to", 1), (0, "a", "to", 2), (1, "a", "ack", 1)
    )
    assert "a held up to 2 tasks at a time. The lab can't tell" in texts_of(in_turn)[1]


def test_a_disconnected_worker_that_holds_tasks_is_shown_as_unknown_and_not_as_idle():
    chart = timeline(tapped_runs.outage())
    assert (
        chart.title == "After RabbitMQ went down, all 4 tasks were acknowledged in 9.0 s;"
        " tasks #2, #3 and #4 were redelivered and may have been handled twice"
    )
    assert "Ada was disconnected from 1.5 s to 6.0 s while holding 3 tasks" in chart.sentence
    assert {"unknown", "disconnected, may still be working"} <= set(words(chart))


def test_a_worker_that_holds_nothing_during_an_outage_is_not_shown_as_unknown():
    ledger = tapped_runs.ledger(
        (0, "Ada", "on", "foreign 1"),
        (0, "Ada", "to", 1),
        (1, "Ada", "ack", 1),
        (2, None, "down"),
        (2, "Ada", "cut"),
        (5, None, "up"),
        published=1,
    )
    chart = timeline(ledger)
    assert chart.title == "The only task was acknowledged in 1.0 s; afterward, RabbitMQ went down"
    assert "unknown" not in words(chart)


def test_two_acknowledgements_are_not_called_done_twice():
    ledger = tapped_runs.ledger(
        (0, "a", "on", "foreign 1"), (0, "a", "to", 1), (1, "a", "ack", 1), (1, "a", "again", 1), (2, "a", "ack", 1)
    )  # fmt: skip
    assert texts_of(ledger)[1].endswith("Task #1 was acknowledged twice.")


def test_a_worker_that_disconnects_at_the_end_is_not_mentioned():
    rows = (0, "a", "on", "foreign 1"), (0, "a", "to", 1), (1, "a", "ack", 1), (1.1, "a", "stop")
    assert "disconnected" not in texts_of(tapped_runs.ledger(*rows, published=1))[1]


def test_the_sentence_has_the_start_and_the_end_of_a_pause():
    events = [
        (0.0, Kind.CONNECTED, None, "Ada", "manual"), (0.0, Kind.PUBLISHED, "t-1", None, None),
        (0.0, Kind.DELIVERED, "t-1", "Ada", None), (0.0, Kind.STARTED, "t-1", "Ada", None),
        (1.0, Kind.PAUSED, None, "Ada", None), (3.0, Kind.RESUMED, None, "Ada", None),
        (4.0, Kind.FINISHED, "t-1", "Ada", None), (4.0, Kind.ACKNOWLEDGED, "t-1", "Ada", None),
    ]  # fmt: skip
    assert "Ada was paused from 1.0 s to 3.0 s." in texts_of(Ledger.from_events(events))[1]
    going_on = Ledger.from_events([event for event in events if event[1] is not Kind.RESUMED])
    assert "Ada was paused from 1.0 s to 4.0 s." in texts_of(going_on)[1]


def test_a_comparison_of_clients_outside_the_lab_never_says_done():
    chart = comparison({"a": tapped_runs.killed(), "b": tapped_runs.swallowed()})
    assert "Some tasks count as finished" in chart.sentence
    assert "done" not in f"{chart.title} {chart.sentence}"


@pytest.mark.parametrize(
    ("run", "words"),
    [(tapped_runs.killed, "disconnected unexpectedly"), (tapped_runs.swallowed, "connection dropped")],
)
def test_a_backlog_does_not_say_that_a_client_outside_the_lab_crashed(run, words):
    samples = [Sample(0.0 + at, (), 1, 0) for at in range(8)]
    text = backlog(Run("run", run(), Loads({}, samples))).sentence
    assert words in text and "crashed" not in text


def test_the_legend_only_has_styles_that_occur():
    def keys(run):
        return {text.get_text() for text in timeline(run()).legends[0].get_texts()}

    assert keys(tapped_runs.killed) >= {
        "acknowledged",
        "redelivered",
        "never acknowledged",
        "disconnected unexpectedly",
    }
    assert "held" in keys(tapped_runs.several) and "held, redelivered" in keys(tapped_runs.several)
    assert {"delivered with auto-ack", "redelivered with auto-ack"} <= keys(tapped_runs.handed_over)
    assert {"done / acknowledged", "in the worker's buffer"} <= keys(tapped_runs.two_at_once)
    assert not {"delivered with auto-ack", "unknown", "held", "crash"} & keys(tapped_runs.killed)


def test_the_timeline_has_the_reason_of_every_closure_also_for_publishers():
    run = tapped_runs.ledger((0, "a.py", "on", "foreign 1"), (0, "a.py", "to", 1), published=1)
    run = Ledger.from_events(
        [
            *((one.time, one.kind, one.task_id, one.worker, one.note, one.delivery) for one in run.events()),
            (1.0, Kind.CHANNEL_CLOSED, None, "a.py", "406 PRECONDITION_FAILED - unknown delivery tag 1", 1),
            (1.0, Kind.REQUEUED, "message#1", "a.py", "the broker closed the channel", 1),
            (2.0, Kind.CONNECTION_CLOSED, None, None, "403 ACCESS_REFUSED - Login was refused\nsender", 0),
        ]
    )
    chart = timeline(run)
    written = set(words(chart))
    assert {"a.py", "sender", "403 ACCESS_REFUSED - Login was refused"} <= written
    assert any(text.startswith("406 PRECONDITION_FAILED") for text in written)
    assert "At 1.0 s, the broker closed a.py's channel: 406 PRECONDITION_FAILED - unknown" in chart.sentence


def test_a_worker_that_acknowledges_at_once_is_marked_on_the_timeline():
    one_by_one = [
        (n + late, "a.py", what, n) for n in (1, 2, 3) for late, what in ((0, "to"), (0.002, "ack"))
    ]
    chart = timeline(tapped_runs.ledger((0, "a.py", "on", "foreign 1"), *one_by_one, published=3))
    written = set(words(chart))
    assert any("acknowledges 2 ms after delivery, so the bars may not show" in text for text in written)
    assert "acknowledges 2 ms after delivery" in chart.sentence


def test_a_task_that_two_workers_did_is_counted_once_and_called_done_twice():
    """Ada's connection broke in the middle of her task: she finished it, and Ben did it again."""
    events = [(0.0, Kind.CONNECTED, None, name, "manual") for name in ("Ada", "Ben")]
    events.append((0.0, Kind.PUBLISHED, "t-1", None, None))
    for began, name in ((0.0, "Ada"), (2.0, "Ben")):
        kinds = (Kind.REDELIVERED if began else Kind.DELIVERED, Kind.STARTED, Kind.FINISHED)
        events += [(began + late, kind, "t-1", name, None) for late, kind in enumerate(kinds)]
    events += [(2.0, Kind.DISCONNECTED, None, "Ada", None), (4.0, Kind.ACKNOWLEDGED, "t-1", "Ben", None)]
    events.sort(key=lambda event: event[0])
    chart = timeline(Ledger.from_events(events))
    assert (
        chart.title
        == "After Ada's connection dropped, the only task was done in 4.0 s; task 1 was done twice"
    )
    assert chart.sentence.endswith("Task 1 was done twice.")


def test_a_task_that_three_workers_did_is_not_called_done_twice():
    events = [(0.0, Kind.CONNECTED, None, name, "manual") for name in ("Ada", "Ben", "Cleo")]
    events.append((0.0, Kind.PUBLISHED, "t-1", None, None))
    for began, name in ((0.0, "Ada"), (3.0, "Ben"), (6.0, "Cleo")):
        kinds = (Kind.REDELIVERED if began else Kind.DELIVERED, Kind.STARTED, Kind.FINISHED)
        events += [(began + late, kind, "t-1", name, None) for late, kind in enumerate(kinds)]
        ending = (Kind.ACKNOWLEDGED, "t-1") if name == "Cleo" else (Kind.DISCONNECTED, None)
        events.append((began + 2.5, *ending, name, None))
    chart = timeline(Ledger.from_events(events))
    assert chart.title.endswith("done more than once")
    assert chart.sentence.endswith("Task 1 was done more than once.")


def test_what_happened_before_the_first_task_is_on_no_chart():
    events = [
        (0.0, Kind.CONNECTED, None, "Ada", "manual"),
        (1.0, Kind.STOPPED, None, "Ben", None),
        (2.0, Kind.BROKER_DOWN, None, None, None),
        (5.0, Kind.BROKER_UP, None, None, None),
        (9.0, Kind.PUBLISHED, "t-1", None, None),
        *(
            (9.0 + at, kind, "t-1", "Ada", None)
            for at, kind in enumerate((Kind.DELIVERED, Kind.STARTED, Kind.FINISHED))
        ),
        (11.0, Kind.ACKNOWLEDGED, "t-1", "Ada", None),
    ]
    run = Run("run", Ledger.from_events(events), Loads({}, [Sample(9.0 + at, (), 1, 0) for at in range(3)]))
    text = backlog(run).sentence
    assert "down" not in text and "Ben" not in text
    assert comparison({"one": run, "other": run}).title == "It's a tie, with a total time of 2.0 s"


def test_a_client_that_fails_again_and_again_gets_a_text_for_its_first_closures_only():
    events = [(0.0, Kind.PUBLISHED, "t-1", None, None)]
    for at in range(500):
        reason = "406 PRECONDITION_FAILED - unknown delivery tag 1"
        events += [
            (at, Kind.CONNECTED, None, "a.py", "foreign 1"),
            (at, Kind.CHANNEL_CLOSED, None, "a.py", reason),
        ]
    chart = timeline(Ledger.from_events(events))
    assert len(words(chart)) < 100
