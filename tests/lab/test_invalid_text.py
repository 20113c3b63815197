"""Text that cannot be encoded as UTF-8 neither stalls a run nor breaks its tables, charts and files."""

import json

import pika
import pytest
from support.waiting import until

from labkit import charts, live, tasks
from labkit.ledger import Kind, Ledger
from labkit.results import tables
from labkit.results.one_run.run import Run

SURROGATE = "\ud800"


class UnprintableError(Exception):
    def __str__(self):
        raise RuntimeError("This error has no text.")


def show_everywhere(run, folder):
    """Encode every view of the run, as a terminal or a notebook does. Return the views as one string."""
    views = [tables.who_had_what(run), *(tables.task_history(run, task) for task in run.ledger.task_ids())]
    text = "".join(repr(view) + view._repr_html_() for view in views)
    chart = charts.timeline(run)
    assert chart.png()
    live.export(run, folder / "run.html")
    assert Run.load(run.save(folder / "run.jsonl")).counts == run.counts
    return f"{run!r}{text}{chart.sentence}".encode().decode()


@pytest.mark.parametrize(
    ("error", "text"),
    [(OSError("no file caf\udce9"), "no file caf\\udce9"), (UnprintableError(), "UnprintableError")],
    ids=["not UTF-8", "no text"],
)
def test_a_task_is_retried_and_parked_whatever_its_error_says(lab, tmp_path, error, text):
    def fail(task, fields):
        raise error

    queue = lab.queue("work")
    retries = lab.retries(queue, delays=(0.01,))
    (worker,) = lab.workers(1, queue, handlers={"dots": fail}, retries=retries, loads=False)
    run = lab.run(tasks.equal(1, 0), queue, timeout=20)
    assert (run.counts.dead_lettered, worker.connections) == (1, 1)
    with lab.channel() as channel:
        assert text in channel.basic_get(retries.parked)[1].headers["x-error"]
    assert text in show_everywhere(run, tmp_path)


@pytest.mark.parametrize("tapped", [False, True])
def test_a_job_id_with_a_surrogate_is_shown_escaped(lab, tmp_path, tapped):
    queue = lab.queue("work")
    lab.workers(1, queue, loads=False)
    job = {"job_id": SURROGATE, "operation": "send-email", "payload": {"user_id": 1}}
    parameters = lab.tap().parameters if tapped else lab.parameters("sender")
    with pika.BlockingConnection(parameters) as connection:
        connection.channel().basic_publish("", queue, json.dumps(job))
    until(lambda: lab.ledger.counts().done, "the job to be done")
    run = lab.finish()
    assert run.ledger.task_ids() == ["\\ud800"]
    assert "\\ud800" in show_everywhere(run, tmp_path)


def test_a_saved_run_that_contains_surrogates_can_be_shown(tmp_path):
    kinds = (Kind.DELIVERED, Kind.STARTED, Kind.FAILED, Kind.REJECTED)
    events = [(time, kind, SURROGATE, f"Ada{SURROGATE}", SURROGATE) for time, kind in enumerate(kinds)]
    path = Run("old", Ledger.from_events(events)).save(tmp_path / "old.jsonl")
    assert "Ada\\ud800" in show_everywhere(Run.load(path), tmp_path)
