"""The chart of tasks per worker has the table's numbers, and the load chart's stand-in has deliveries."""

from dataclasses import replace

import pytest
from matplotlib.colors import to_hex
from support.charts.chart_text import text_problems, words
from support.charts.totals_picture import bar_heights, bar_rows
from support.results.generated_comparisons import SIZES, generated
from support.results.simulated_runs import simulated, workload

from labkit import charts
from labkit.base.words import natural
from labkit.charts.drawing.strategy_lines import run_colors
from labkit.loads import Loads
from labkit.results.comparisons.comparison import Comparison

pytestmark = pytest.mark.quick


def tasks_per_worker(comparison, compact=False):
    return charts.comparison_charts(comparison, compact)["Tasks per worker"]()


def fastest_first(result, counts):
    speeds = result.facts.conditions.speeds
    return [counts[name] for name in sorted(counts, key=lambda name: (-speeds[name], natural(name)))]


def dealt(name, *counts, **options):
    """Return a result in which the workers finished these numbers of tasks."""
    owners = [worker for worker, count in enumerate(counts) for _ in range(count)]
    tasks = workload(*[1.0] * len(owners))
    return simulated(name, tasks, len(counts), assign=lambda index, task: owners[index], **options)


@pytest.mark.parametrize(("strategies", "workers"), SIZES)
def test_the_chart_is_readable_and_has_the_tables_counts_in_each_strategys_color(strategies, workers):
    comparison = generated(strategies * workers, strategies, workers)
    assert text_problems(tasks_per_worker(comparison, compact=True)) == []
    chart = tasks_per_worker(comparison)
    assert text_problems(chart) == []
    assert bar_heights(chart) == [fastest_first(result, result.tasks_per_worker) for result in comparison]
    assert [sum(row) for row in bar_heights(chart)] == list(comparison.to_dataframe()["done"])
    assert [to_hex(bars.get_facecolor()[0]) for bars in bar_rows(chart)] == run_colors(comparison.runs)


def test_after_a_crash_finished_tasks_and_deliveries_have_different_charts():
    candidates = (generated(seed, 2, 4) for seed in range(50))
    crash = next(comparison for comparison in candidates if any(result.redelivered for result in comparison))
    finished = tasks_per_worker(crash)
    assert sum(len(line.get_xdata()) for line in finished.axes[0].lines if line.get_marker() == "X") == 2
    unsampled = tuple(replace(result, run=replace(result.run, loads=Loads())) for result in crash)
    delivered = charts.loads(Comparison(unsampled))
    expected = [fastest_first(result, result.facts.deliveries_per_worker) for result in crash]
    assert bar_heights(delivered) == expected != bar_heights(finished)
    assert (finished.title, delivered.title) == ("Tasks per worker", "Deliveries per worker")
    assert "Source: the workers' own records" in " ".join(words(delivered))


def test_one_swamped_worker_is_cut_off_and_keeps_its_number():
    chart = tasks_per_worker(
        Comparison((dealt("a", *[5] * 6), dealt("b", *[5] * 6), dealt("c", 30, *[0] * 5)))
    )
    even, _, swamped = bar_heights(chart)
    assert even == [5] * 6 and 5 < swamped[0] < 15
    assert [line.get_marker() for line in chart.axes[0].lines] == ["^"]
    assert "30" in words(chart)


@pytest.mark.parametrize("compact", [False, True])
def test_the_cross_of_a_killed_worker_touches_no_bar(compact):
    about = {"faults": [{"what": "crash", "worker": "worker-1", "after": 3}]}
    chart = tasks_per_worker(Comparison(tuple(dealt(name, 6, 6, about=about) for name in "abcd")), compact)
    chart.draw_without_rendering()
    (panel,) = chart.axes
    crosses = [line.get_window_extent().padded(-1) for line in panel.lines if line.get_marker() == "X"]
    bars = [path.get_extents(panel.transData) for row in bar_rows(chart) for path in row.get_paths()]
    assert len(crosses) == 4
    assert not any(cross.overlaps(bar) for cross in crosses for bar in bars)


def test_a_speed_that_labels_several_bars_says_how_many():
    team = [dealt(name, *[3] * 16, speeds=[1] * 15 + [0.25]) for name in ("prefetch 1", "round-robin")]
    assert {"15 workers at 1×", "0.25×"} <= set(words(tasks_per_worker(Comparison(tuple(team)))))
