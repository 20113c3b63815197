"""A run's timeline and a comparison's draw the record, keep every worker visible, and cover nothing."""

import re
from dataclasses import replace

import numpy as np
import pytest
from matplotlib.collections import PolyCollection
from matplotlib.colors import to_hex, to_rgb
from matplotlib.text import Text
from support.charts.chart_text import text_problems, words, written
from support.results import simulated_runs, tapped_runs
from support.results.generated_comparisons import SIZES, generated

from labkit import Strategy, charts, tasks
from labkit.charts.drawing import colours
from labkit.charts.drawing.comparison_frame import as_comparison
from labkit.charts.timelines.timeline_ink import DIVIDER
from labkit.compare import Fault, simulate
from labkit.ledger import Kind, Ledger
from labkit.results.comparisons.comparison import Comparison

FINISHED = (colours.DONE, colours.REDELIVERED, *colours.SERIES)
MIN_ROW_PIXELS = 3


def boxes(panel, colors):
    """Return the start, the stop, the top and the bottom of each bar that has one of these colors."""
    rows = []
    for bars in panel.findobj(PolyCollection):
        if len(bars.get_facecolor()) and to_hex(bars.get_facecolor()[0]) in colors:
            rows += [path.vertices[[0, 2]].T.ravel() for path in bars.get_paths()]
    return np.array(rows)


def both_timelines(run):
    return [charts.timeline(run), charts.timeline(as_comparison([run]))]


def numbers_in(text):
    """Return the numbers outside of strategies' names."""
    return [float(number) for number in re.findall(r"\d+\.?\d*", re.sub("“.*?”", "", text))]


@pytest.mark.parametrize(("seed", "size"), list(enumerate(SIZES)), ids=str)
def test_a_comparison_shows_every_worker_and_every_finished_task(seed, size):
    comparison = generated(seed, *size)
    chart = charts.timeline(comparison)
    assert text_problems(chart) == []
    (panel,) = chart.axes
    bars = boxes(panel, FINISHED)
    grounds = boxes(panel, [colours.PALE])
    for number, result in enumerate(comparison):
        frame = result.run.to_dataframe().dropna(subset="finished")
        in_band = bars[np.abs(bars[:, 2] - number) < 0.5]
        # A bar is at least a pixel or two wide.
        assert sorted(in_band[:, 1]) == pytest.approx(sorted(frame["finished"]), abs=result.makespan / 100)
        assert len(set(in_band[:, 2])) == frame["worker"].nunique()
        assert len({top for top in grounds[:, 2] if abs(top - number) < 0.5}) == size[1]
    pixels = (grounds[:, 3] - grounds[:, 2]) * panel.bbox.height / len(comparison)
    assert pixels.min() > MIN_ROW_PIXELS - 0.01


@pytest.mark.parametrize(("seed", "size"), [(1, (2, 2)), (2, (4, 8)), (3, (8, 64))], ids=str)
def test_no_text_overlaps_in_a_compact_comparison_or_in_a_list_of_runs(seed, size):
    comparison = generated(seed, *size)
    assert text_problems(charts.timeline(comparison, compact=True)) == []
    chart = charts.timeline(comparison.runs)
    assert text_problems(chart) == []
    assert chart.get_figheight() < 25
    caption = " ".join(text.get_text() for text in chart.texts)
    assert f"{size[1]} workers" in caption and "Source" in caption


@pytest.mark.parametrize("heavy", [6, 5.1, 0.6])
def test_a_compact_timeline_labels_the_end_of_each_run_and_has_no_bold_text(heavy):
    workload = [tasks.timed(seconds) for seconds in [heavy, heavy / 3] * 4]
    runs = simulate(["round-robin", "prefetch"], workload, 2, seconds_per_dot=1.0).runs
    chart = charts.timeline(runs, compact=True)
    assert text_problems(chart) == []
    ticks = numbers_in(" ".join(label.get_text() for label in chart.axes[-1].get_xticklabels()))
    assert ticks[-1] == pytest.approx(runs[0].makespan, abs=0.06)
    assert pytest.approx(runs[1].makespan, abs=0.06) in ticks
    headings = [text for text in chart.findobj(Text) if text.get_text() in {run.name for run in runs}]
    assert [heading.get_weight() for heading in headings] == ["normal", "normal"]


def test_only_a_long_task_is_a_long_stretch_without_a_line():
    workload = [tasks.timed(seconds) for seconds in [0.02] * 500 + [5.0] + [0.1] * 100]
    comparison = simulate(["prefetch"], workload, 1, seconds_per_dot=1.0)
    for chart in both_timelines(comparison.runs[0]):
        (divider,) = (line for line in chart.axes[0].lines if line.get_alpha() == DIVIDER["alpha"])
        times = np.unique([0, *divider.get_xdata()[::3], comparison[0].makespan])
        *_, second_longest, longest = sorted(np.diff(times))
        assert longest == pytest.approx(5, abs=0.2)
        assert second_longest < 0.3


@pytest.mark.parametrize("ending", [[], [(3, "Ada", "stop")], [(3, "Ada", "crash")]])
def test_a_task_that_was_processed_but_never_acknowledged_is_marked(ending):
    events = [(0, "Ada", "on", "manual")]
    for number in (1, 2, 3):
        events += [(number - 1, "Ada", step, number) for step in ("to", "start")]
        events.append((number, "Ada", "finish", number))
        if number != 2:
            events.append((number, "Ada", "ack", number))
    for chart in both_timelines(tapped_runs.ledger(*events, *ending, published=3)):
        assert boxes(chart.axes[0], [colours.UNACKNOWLEDGED])[:, :2].tolist() == [[1, 2]]
        assert boxes(chart.axes[0], [colours.DONE])[:, :2].tolist() == [[0, 1], [2, 3]]
        assert "never acknowledged" in words(chart)


@pytest.mark.parametrize("closed_at", [0.1, 1.0, 1.5, 2.0])
def test_the_reason_for_a_closure_covers_no_bar_number_or_crash(closed_at):
    events = [(0.0, Kind.CONNECTED, None, "Ada", "automatic")]
    for number in (1, 2):
        events += [
            (0.0, Kind.PUBLISHED, f"t-{number}", None, None),
            (0.0, Kind.DELIVERED, f"t-{number}", "Ada", None),
        ]
        events.append((number - 1.0, Kind.STARTED, f"t-{number}", "Ada", None))
        events.append((float(number), Kind.FINISHED, f"t-{number}", "Ada", None))
    events.append(
        (closed_at, Kind.CHANNEL_CLOSED, None, "Ada", "406 PRECONDITION_FAILED - unknown delivery tag 1")
    )
    events.append((2.05, Kind.CRASHED, None, "Ada", None))
    chart = charts.timeline(Ledger.from_events(sorted(events, key=lambda event: event[0])))
    assert text_problems(chart) == []
    assert {"1", "2"} <= set(words(chart))
    (panel,) = chart.axes
    (reason,) = (text.get_window_extent() for text in written(chart) if text.get_text().startswith("406"))
    covered = [line.get_window_extent() for line in panel.lines]
    for bars in panel.findobj(PolyCollection):
        covered += [path.get_extents(panel.transData) for path in bars.get_paths()]
    assert len(covered) == 3
    assert not any(map(reason.overlaps, covered))


def test_a_crash_at_the_end_of_a_band_stays_clear_of_its_label():
    chart = charts.timeline(as_comparison([tapped_runs.handed_over(), tapped_runs.killed()]))
    assert text_problems(chart) == []
    crosses = [line.get_window_extent() for line in chart.axes[0].lines if line.get_marker() == "X"]
    assert len(crosses) == 2
    assert not any(cross.overlaps(text.get_window_extent()) for cross in crosses for text in written(chart))


def test_each_band_counts_its_tasks_that_were_out_of_order():
    comparison = simulated_runs.order()
    counts = re.findall(
        r"(\d+) out of order", " ".join(text.get_text() for text in charts.timeline(comparison).axes[0].texts)
    )
    assert counts == [str(result.out_of_order) for result in comparison]


def test_one_slow_strategy_is_cut_off_and_keeps_its_time():
    jobs = simulated_runs.workload(*[1.0] * 40)
    teams = {"a": 8, "b": 10, "slow": 1}
    chart = charts.timeline(
        as_comparison([simulated_runs.simulated(name, jobs, size) for name, size in teams.items()])
    )
    (panel,) = chart.axes
    (arrow,) = (line for line in panel.lines if line.get_marker() == ">")
    assert 5 < arrow.get_xdata()[0] < panel.get_xlim()[1] < 12
    assert "40 s total" in words(chart)
    assert text_problems(chart) == []
    chart.canvas.draw()
    pixels = np.asarray(chart.canvas.buffer_rgba())[::-1, round(arrow.get_window_extent().x1) + 2 :, :3]
    assert not (pixels == np.rint(255 * np.array(to_rgb(colours.DONE)))).all(axis=2).any()


def test_a_comparison_shows_failures_retries_dead_letters_and_the_outage(lab):
    policies = [
        Strategy(name="gives up", prefetch=1, on_error="dead-letter"),
        Strategy(name="retries", prefetch=1, on_error="retry", retry_delays=[0.5], retry_limit=5),
    ]
    outage = Fault("fail", after=0.3, seconds=0.6)
    comparison = lab.compare(policies, tasks.steady(16, every=0.1, cost=1), workers=2, faults=[outage])
    gives_up, retries = comparison
    chart = charts.timeline(comparison)
    (panel,) = chart.axes
    assert len(boxes(panel, [colours.INK])) == gives_up.dead_lettered > 0
    assert len(boxes(panel, [colours.FAILED])) == retries.failed_attempts > 0
    failed = {attempt.task_id for attempt in retries.facts.attempts if attempt.how == "failed"}
    assert len(boxes(panel, [colours.REDELIVERED])) == len(failed)
    assert [period.get_width() for period in panel.patches] == pytest.approx([0.6, 0.6])
    assert not any(period.get_facecolor()[3] for period in panel.patches)
    assert text_problems(chart) == []
    (period,) = charts.backlog(comparison).axes[0].patches
    assert period.get_width() == pytest.approx(0.6)
    assert f"{gives_up.dead_lettered} never finished" in words(
        charts.comparison_charts(comparison)["Waits"]()
    )


def teams(*sizes):
    jobs = simulated_runs.workload(*[1.0] * 16)
    return as_comparison([simulated_runs.simulated(f"team {n}", jobs, size) for n, size in enumerate(sizes)])


def test_rows_stay_readable_with_six_strategies_of_eight_workers():
    (panel,) = charts.timeline(teams(*[8] * 6)).axes
    bars = boxes(panel, FINISHED)
    assert (bars[:, 3] - bars[:, 2]).min() * panel.inches[1] / 6 > 0.11


def test_a_small_team_gets_a_lower_band_with_rows_of_the_same_height():
    (panel,) = charts.timeline(teams(4, 16)).axes
    bars = boxes(panel, FINISHED)
    assert np.ptp(bars[:, 3] - bars[:, 2]) < 1e-6
    assert len(set(bars[:, 2])) == 20
    assert np.diff(np.unique(bars[:, 2])).max() < 3 * (bars[0, 3] - bars[0, 2])
    assert bars[:, 2].min() < -0.4


def test_marks_hide_no_tasks_and_an_incomplete_run_has_only_a_label():
    about = {"focus": "order", "faults": [{"what": "pause", "worker": "worker-2", "after": 1}]}
    jobs = simulated_runs.workload(*[1.0] * 32)
    first, second = (simulated_runs.simulated(name, jobs, 8, about=about) for name in "ab")
    crashed = as_comparison([tapped_runs.killed()])[0]
    comparison = Comparison((first, replace(second, done=31, lost=1), crashed))
    (panel,) = charts.timeline(comparison).axes
    assert not panel.patches
    row = np.diff(np.unique(boxes(panel, FINISHED)[:, 2])).min() * panel.inches[1] / 3 * 72
    crosses = [line.get_markersize() for line in panel.lines if line.get_marker() == "X"]
    assert len(crosses) == 1 and max(crosses) <= row + 0.01
    assert [line.get_zorder() < 1.9 for line in panel.lines if line.is_dashed()] == [True, True]


def test_a_requeue_loop_that_outlasts_every_other_task_is_cut_off():
    events = [(0.0, Kind.CONNECTED, None, "Ada", "automatic")]
    events += [(0.0, Kind.PUBLISHED, task, None, None) for task in ("good", "poison")]
    for second in range(30):
        task, ending = ("poison", [Kind.FAILED]) if second else ("good", [Kind.FINISHED])
        events += [(float(second), kind, task, "Ada", None) for kind in (Kind.DELIVERED, Kind.STARTED)]
        events += [(second + 1.0, kind, task, "Ada", None) for kind in ending]
    comparison = as_comparison([Ledger.from_events(events), Ledger.from_events(events)])
    assert [result.failed_attempts for result in comparison] == [29, 29]
    (panel,) = charts.timeline(comparison).axes
    cuts = [line.get_xdata()[0] for line in panel.lines if line.get_marker() == ">"]
    assert cuts == pytest.approx([1.75, 1.75])
