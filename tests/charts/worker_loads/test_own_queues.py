"""Messages that wait for one worker alone are part of its load, and the others are shown as shared."""

import re
from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from support.charts.chart_text import words
from support.charts.load_picture import baselines, drawn_at, heights, labels
from support.loads.sampled_runs import GONE, SILENT, prefetch_one, sampled, swamped

from labkit import charts
from labkit.charts.drawing.chart_input import ChartInput
from labkit.charts.worker_loads import loads_findings
from labkit.charts.worker_loads.loads_panel import OWN, UNACKED
from labkit.charts.worker_loads.loads_run import RunLoads
from labkit.errors import SavedRunError
from labkit.loads import Loads
from labkit.loads.loads import Depth, QueueSample
from labkit.loads.rows import queue_rows, worker_row
from labkit.loads.series import LoadSeries
from labkit.results.one_run.run import Run


def with_queues(run, queues_at):
    """Return the run with the queues that ``queues_at(index)`` returns for each sample."""
    samples = run.loads.samples
    samples[:] = [replace(sample, queues=tuple(queues_at(index))) for index, sample in enumerate(samples)]
    return run


def test_an_own_queue_is_drawn_on_top_of_the_unacknowledged_messages():
    (panel,) = charts.loads(swamped()).axes
    assert list(baselines(panel)) == ["Ada", "Ben"]
    assert heights(panel, UNACKED, 3.5) == {"Ada": 1}
    assert heights(panel, OWN, 3.5) == {"Ada": 9}


def test_the_legend_explains_both_kinds_of_ready_messages():
    chart = charts.loads([swamped(), prefetch_one()])
    assert {"ready", OWN.label} <= set(words(chart))


def test_what_is_stranded_in_an_own_queue_stays_in_its_workers_row():
    run = sampled(Ada=[1, 1, *[GONE] * 4], Ben=[1] * 6, own={"Ada": [4, 4, 5, 5, 5, 5], "Ben": [0] * 6})
    assert drawn_at(charts.loads(run).axes[0], 5.5) == [5, 1]


def test_a_shared_queue_stays_shared_when_one_worker_is_left():
    run = sampled(Ada=[1] * 6, Ben=[1, 1, *[GONE] * 4], ready=[7] * 6)
    assert drawn_at(charts.loads(run).axes[0], 5.5) == [7, 1, None]


def test_the_backlog_follows_the_only_consumer():
    run = sampled(Ada=[1, 1, 1, 0, 0, 0], Ben=[0, 0, 0, 1, 1, 1])
    with_queues(run, lambda index: [QueueSample("tasks", Depth(5, 1), ("Ada" if index < 3 else "Ben",))])
    (panel,) = charts.loads(run).axes
    assert [drawn_at(panel, second) for second in (2.5, 4.5)] == [[6, 0], [0, 6]]


def test_a_queue_without_consumers_is_not_called_shared():
    queues = [QueueSample("tasks", Depth(2, 2), ("Ada", "Ben")), QueueSample("dead", Depth(4, 0))]
    run = with_queues(sampled(Ada=[1] * 6, Ben=[1] * 6), lambda _: queues)
    panel = charts.loads([run, run]).axes[0]
    assert list(baselines(panel))[:2] == ["no consumer", "shared queue"]
    assert drawn_at(panel, 3.5) == [4, 2, 1, 1]
    assert list(baselines(charts.loads(run).axes[0]))[:2] == ["tasks (shared)", "dead (no consumer)"]


def test_dead_letters_and_retries_have_rows_of_their_own():
    def failing(*queues):
        tasks = QueueSample("tasks", Depth(2, 2), ("Ada", "Ben"))
        return with_queues(sampled(Ada=[1] * 6, Ben=[1] * 6), lambda _: [tasks, *queues])

    dead = failing(QueueSample("tasks.dead-letters", Depth(4, 0)))
    retried = failing(QueueSample("tasks.parked", Depth(0, 0)), QueueSample("tasks.wait-500ms", Depth(3, 0)))
    panels = charts.loads([dead, retried]).axes
    assert [drawn_at(panel, 3.5)[:3] for panel in panels] == [[4, None, 2], [0, 3, 2]]
    assert list(baselines(panels[0]))[:2] == ["dead letters", "retry queues"]


def test_a_message_that_the_queue_still_reports_as_ready_is_not_counted_twice():
    run = with_queues(sampled(Ada=[6] * 6, Ben=[0] * 6), lambda _: [QueueSample("a", Depth(8, 0), ("Ada",))])
    assert LoadSeries(run.loads, 0).load_of("Ada").peak == 8


def test_a_worker_whose_queue_has_not_reported_is_not_shown_as_free():
    (panel,) = charts.loads(sampled(Ada=[1] * 6, Ben=[0] * 6, own={"Ada": [0] * 6, "Ben": [SILENT] * 6})).axes
    assert drawn_at(panel, 4.5) == [1, None]
    assert "no load" not in labels(panel, "Ben")


def test_a_run_without_a_record_of_its_queues_claims_nothing_about_them():
    saved = swamped().loads.to_dict()
    saved["queues"] = [[]] * len(saved["samples"])
    chart = charts.loads(replace(swamped(), loads=Loads.from_dict(saved)))
    assert drawn_at(chart.axes[0], 3.5) == [8, 1, 0]
    assert not re.search("shared|own queue|no load|backlog", " ".join([*words(chart), chart.sentence]))
    assert "load" not in chart.title


def test_a_saved_run_keeps_its_queues_and_damaged_ones_are_refused(tmp_path):
    run = swamped()
    assert Run.load(run.save(tmp_path / "run.jsonl")).loads.samples == run.loads.samples
    with pytest.raises(SavedRunError):
        Loads.from_dict({**run.loads.to_dict(), "queues": [[["a", [1], []]]] * 6})


COUNTS = st.lists(st.integers(0, 30), min_size=6, max_size=6)


@settings(max_examples=60, derandomize=True, deadline=None)
@given(st.lists(st.tuples(COUNTS, st.none() | COUNTS), min_size=2, max_size=14), COUNTS)
def test_the_rows_hold_every_message_once_and_a_title_names_the_highest_load(workers, ready):
    held = {f"w{number}": counts for number, (counts, _) in enumerate(workers)}
    own = {f"w{number}": counts for number, (_, counts) in enumerate(workers) if counts}
    run = sampled(ready=ready, own=own, **held)
    series = LoadSeries(run.loads)
    rows = [worker_row(series, name) for name in held]
    drawn = zip(*(row.total.values for row in queue_rows([series])[0] + rows), strict=True)
    assert list(map(sum, drawn)) == [sum(sample.api_depth) for sample in run.loads.samples]
    otherwise = ready if len(held) - len(own) == 1 else [0] * 6
    peaks = {name: max(map(sum, zip(held[name], own.get(name, otherwise), strict=True))) for name in held}
    assert max(row.total.peak for row in rows if row.kind == "worker") == max(peaks.values())
    title = loads_findings.finding(RunLoads(ChartInput("", run), series))
    if match := re.match(r"(w\d+)'s load reached at least (\d+)", title):
        assert int(match[2]) == peaks[match[1]] == max(peaks.values())
    assert not (own and "more than" in title)
