"""The charts of runs in which a scaler starts and removes the workers."""

from dataclasses import replace
from itertools import combinations

import pytest
from matplotlib.figure import Figure
from support.charts.chart_text import words, written
from support.charts.load_picture import baselines, heights, row_of
from support.loads.sampled_runs import prefetch_one
from support.results.made_up_shifts import CRASHED, SIGTERM, Turn, flapping, graceful, returning, scaled_run
from support.results.race_runs import steady_run

from labkit import charts
from labkit.charts.drawing.comparison_frame import as_comparison
from labkit.charts.timelines.team_marks import RUNNING, STARTING
from labkit.charts.worker_loads.loads_marks import NO_DATA
from labkit.charts.worker_loads.loads_panel import UNACKED

TEAM = "workers running"


def crosses(panel):
    return [point for line in panel.lines if line.get_marker() == "X" for point in line.get_xydata().tolist()]


def stretches(panel, label):
    """Return from when to when the timeline has a ground with this label."""
    paths = [path for boxes in panel.collections if boxes.get_label() == label for path in boxes.get_paths()]
    return sorted((path.vertices[:, 0].min(), path.vertices[:, 0].max()) for path in paths)


def timelines(run):
    return [charts.timeline(run), charts.timeline(as_comparison([run]))]


def test_the_top_row_counts_the_workers_including_those_that_are_starting():
    (panel,) = charts.loads(returning()).axes
    assert list(baselines(panel)) == [TEAM, "shared queue", "worker-1", "worker-2", "worker-3"]
    one_worker = heights(panel, RUNNING, 9)[TEAM]

    def counts(style):
        seconds = (0.5, 1.5, 3, 7, 10.5, 12)
        return [round(heights(panel, style, second).get(TEAM, 0) / one_worker) for second in seconds]

    assert counts(STARTING) == [0, 3, 3, 2, 2, 2]
    assert counts(RUNNING) == [0, 0, 3, 2, 1, 2]


@pytest.mark.parametrize(
    ("second", "drawn"),
    [(5, [RUNNING, UNACKED]), (6.1, []), (9, []), (10.5, [STARTING]), (13, [RUNNING, UNACKED])],
)
def test_a_worker_that_has_left_holds_nothing_until_a_namesake_comes(second, drawn):
    (panel,) = charts.loads(returning()).axes
    styles = (STARTING, RUNNING, UNACKED, NO_DATA)
    assert [style for style in styles if "worker-2" in heights(panel, style, second)] == drawn


def test_the_load_chart_marks_only_the_scale_down_that_interrupted_a_task():
    chart = charts.loads(returning())
    (panel,) = chart.axes
    assert [(second, row_of(panel, y)) for second, y in crosses(panel)] == [(6, "worker-2")]
    assert "✕" not in " ".join(words(chart))
    assert "connect" not in f"{chart.title} {chart.sentence}"


def test_workers_that_never_overlap_still_share_their_queue():
    # The API lists worker-2's channel, but never as a consumer next to worker-1's.
    run = scaled_run([Turn(1, 1, task=1, done=10), Turn(2, 2, 6, task=2, done=4)])
    for position, sample in enumerate(run.loads.samples):
        queues = tuple(queue._replace(consumers=queue.consumers[:1]) for queue in sample.queues)
        run.loads.samples[position] = replace(sample, queues=queues)
    assert "queue" in baselines(charts.loads(run).axes[0])


def test_a_fixed_team_gets_the_row_of_workers_only_next_to_a_scaler():
    assert TEAM not in baselines(charts.loads(prefetch_one()).axes[0])
    fixed = graceful()
    del fixed.about["scaling"]
    panel = charts.loads([returning(), fixed]).axes[1]
    assert heights(panel, RUNNING, 3)[TEAM] == pytest.approx(2 * heights(panel, RUNNING, 8)[TEAM], 1e-4)


def test_a_scaled_run_can_be_drawn_on_the_callers_axes():
    axes = Figure(layout="constrained").subplots()
    charts.loads(returning(), ax=axes)
    assert len(crosses(axes)) == 1


@pytest.mark.parametrize(("workers", "rounds", "compact"), [(6, 40, True), (24, 6, False)])
def test_nothing_overlaps_when_the_scaler_flaps(workers, rounds, compact):
    run = flapping(workers, rounds)
    for chart in (charts.loads(run, compact=compact), charts.loads([run, returning()], compact=compact)):
        chart.canvas.draw()
        boxes = [(text.get_text(), text.get_window_extent()) for text in written(chart)]
        assert [text for text, box in boxes if box.x0 < 0 or box.x1 > chart.bbox.x1] == []
        for (text, box), (other, other_box) in combinations(boxes, 2):
            width = min(box.x1, other_box.x1) - max(box.x0, other_box.x0)
            height = min(box.y1, other_box.y1) - max(box.y0, other_box.y0)
            assert width <= 2 or height <= 0.3 * min(box.height, other_box.height), (text, other)
        assert chart.axes[0].lines
        for line in chart.axes[0].lines:
            for point, other in combinations(line.get_transform().transform(line.get_xydata()), 2):
                assert max(abs(point - other)) >= 0.99 * line.get_markersize() * chart.dpi / 72


def test_a_timeline_shows_a_worker_as_idle_only_while_it_runs():
    for chart in timelines(returning()):
        (panel,) = chart.axes
        assert stretches(panel, "starting") == [(1, 2), (1, 2), (1, 2), (10, 11)]
        assert stretches(panel, "running") == [(2, 6), (2, 8), (2, 16), (11, 16)]
        assert not panel.patches
        assert [second for second, _ in crosses(panel)] == [6]


@pytest.mark.parametrize(("how", "marks"), [("stopped", 0), (SIGTERM, 0), (CRASHED, 1)])
def test_a_timeline_tells_a_scale_down_from_a_crash(how, marks):
    for chart in timelines(graceful(how)):
        assert len(crosses(chart.axes[0])) == marks
        assert ("worker-2 was killed" in chart.sentence) == bool(marks)


def test_the_histories_below_a_timeline_name_the_scaler():
    histories = charts.timeline(returning()).below
    assert "scaler" in histories
    assert "the lab" not in histories and "is killed" not in histories


def test_the_verdict_shows_the_cost_if_the_teams_differ():
    def headings(runs):
        return [panel.get_title("left").replace("\n", " ") for panel in charts.comparison(runs).axes]

    assert "Cost in worker-seconds" not in headings([steady_run("a", 1), steady_run("b", 2)])
    assert "Cost in worker-seconds" in headings([steady_run("a", 1), steady_run("b", 1, workers=2)])
    runs = [returning(), graceful()]
    costs = charts.comparison(runs).axes[headings(runs).index("Cost in worker-seconds")]
    assert [text.get_text() for text in costs.texts] == ["33", "15"]
