"""The backlog of several runs is one overlay of unfinished tasks."""

import numpy as np
import pytest
from matplotlib.figure import Figure
from support.charts.chart_text import text_problems, words
from support.loads import sampled_runs
from support.results import simulated_runs, tapped_runs
from support.results.generated_comparisons import SIZES, generated
from support.results.simulated_runs import simulated, workload

from labkit import charts, tasks
from labkit.compare import simulate, study
from labkit.ledger import Ledger
from labkit.results.comparisons.comparison import Comparison


def lines(panel):
    return dict(zip(*reversed(panel.get_legend_handles_labels()), strict=True))


def unfinished(frame, times):
    """Count the tasks of a DataFrame that were published but not finished, just after each of these times."""
    moments = np.asarray(times)[:, None] + 1e-9
    return ((frame.published.to_numpy() <= moments) & ~(frame.finished.to_numpy() <= moments)).sum(axis=1)


@pytest.mark.parametrize(("seed", "size"), [case for case in enumerate(SIZES) if case[1][0] > 1])
def test_generated_comparisons_are_readable_and_equal_their_data_frames(seed, size):
    comparison = generated(seed, *size)
    chart = charts.backlog(comparison)
    assert text_problems(chart) == []
    (panel,) = chart.axes
    for result in comparison:
        frame = result.run.to_dataframe()
        times, counts = lines(panel)[result.name].get_xydata().T
        assert counts.tolist() == unfinished(frame, times).tolist()
        assert counts.max() == unfinished(frame, frame.published).max()


def test_time_counts_from_the_first_task_even_if_the_workers_came_later():
    jobs = workload(1, {"cost": 1, "delay": 0.5})
    runs = [simulated(name, jobs, 1, head_start=2).run for name in "ab"]
    points = lines(charts.backlog(runs).axes[0])["a"].get_xydata()
    assert points.tolist() == [[0, 1], [0.5, 2], [3, 1], [4, 0]]


def test_lost_and_stranded_tasks_stay_until_the_end_and_the_crash_is_marked_once():
    chart = charts.backlog(simulated_runs.crash())
    (panel,) = chart.axes
    ends = [line.get_xydata()[-1].tolist() for line in lines(panel).values()]
    assert ends == [[panel.get_xlim()[1], 10], [6, 0], [panel.get_xlim()[1], 5]]
    assert [list(line.get_xdata()) for line in panel.lines].count([1.0, 1.0]) == 1


def test_an_outage_is_shaded():
    (panel,) = charts.backlog([tapped_runs.outage(), tapped_runs.killed()]).axes
    assert len(panel.patches) == 1


def test_a_long_run_is_averaged_without_changing_its_area():
    comparison = simulate(["round-robin", "prefetch=1"], tasks.poisson(20_000, utilization=0.7), 4)
    (panel,) = charts.backlog(comparison).axes
    for result in comparison:
        times, counts = lines(panel)[result.name].get_xydata().T
        assert len(times) < 100
        assert counts[:-1] @ np.diff(times) == pytest.approx(result.times_to_finish.mean * result.total)
        assert "ledger" not in vars(result.facts), "writing the events would take much longer"


def test_runs_without_a_record_are_drawn_from_their_samples():
    loads = sampled_runs.crash().loads
    chart = charts.backlog({"a": loads, "b": sampled_runs.swamped().loads, "nothing": Ledger()})
    drawn = lines(chart.axes[0])
    assert list(drawn) == ["a", "b"]
    assert drawn["a"].get_ydata().tolist() == [
        sample.ready + sample.unacknowledged for sample in loads.samples
    ]
    assert "“nothing”" in " ".join(words(chart))


def test_one_set_of_axes_takes_the_overlay():
    comparison = simulated_runs.uneven()
    axes = Figure().subplots()
    assert charts.backlog(comparison, ax=axes) is axes
    assert list(lines(axes)) == [result.name for result in comparison]


def test_the_backlog_of_one_run_has_its_setup_in_the_caption():
    assert "24 tasks · 4 workers" in " ".join(words(charts.backlog(simulated_runs.crash().runs[1])))


def test_the_chart_of_a_study_keeps_a_warning_but_not_its_advice():
    curves = study(
        ["prefetch=1", "random"], "poisson:count=50", 4, vary={"utilization": [0.5, 0.95]}, seeds=2
    )
    warning, advice = curves.notes[0].split(". ")
    caption = " ".join(reversed([text.get_text() for text in curves.chart().texts]))
    assert warning in caption
    assert advice not in caption


@pytest.mark.parametrize(
    ("delay", "axis", "limit", "text"), [(0, 0, 60, "until 200 s"), (0.2, 1, 40, "up to 161")]
)
def test_one_outlier_is_cut_off_and_says_where_it_goes_on(delay, axis, limit, text):
    jobs = workload(1.0, *[{"cost": 1.0, "delay": delay}] * 199)
    teams = {"a": 8, "b": 10, "slow": 1}
    chart = charts.backlog(Comparison(tuple(simulated(name, jobs, size) for name, size in teams.items())))
    assert chart.axes[0].viewLim.max[axis] < limit
    assert text in words(chart)
    assert text_problems(chart) == []
