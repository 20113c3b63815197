"""The waits chart draws the recorded waits or times to finish."""

import numpy as np
import pytest
from matplotlib.figure import Figure
from support.charts.chart_text import text_problems, words
from support.results import simulated_runs, tapped_runs
from support.results.generated_comparisons import SIZES, generated
from support.results.simulated_runs import simulated, workload

from labkit import charts, tasks
from labkit.compare import simulate
from labkit.errors import UsageError
from labkit.results.comparisons.comparison import Comparison


def lines(panel):
    return dict(zip(*reversed(panel.get_legend_handles_labels()), strict=True))


def marks(panel, marker="D"):
    return [line.get_xdata()[0] for line in panel.lines if line.get_marker() == marker]


def bold_numbers(panel):
    """Return the emphasized number of each row."""
    return [text.get_text() for text in panel.texts if text.get_fontweight() == "bold"][1:]


def deadlines(panel):
    return [line.get_xdata()[0] for line in panel.lines if line.get_linestyle() == "--"]


@pytest.mark.parametrize(("seed", "size"), list(enumerate(SIZES)))
def test_generated_comparisons_are_readable_and_equal_their_data_frames(seed, size):
    comparison = generated(seed, *size)
    chart = charts.waits(comparison, compact=bool(seed % 2))
    assert text_problems(chart) == []
    frame = comparison.to_dataframe("task")
    for panel, group in zip(chart.axes, comparison.verdict.groups or [None], strict=True):
        p95s = []
        for result in comparison:
            own = frame[frame.strategy == result.name]
            own = own[own.task.isin(group.task_ids(result))] if group else own
            waits = np.sort(own.wait.dropna())
            assert lines(panel)[result.name].get_xdata() == pytest.approx(waits[[0, -1]])
            assert waits[-1] <= panel.get_xlim()[1]
            p95s.append(np.percentile(waits, 95, method="inverted_cdf"))
        assert marks(panel) == pytest.approx(p95s)


def test_one_groups_long_waits_do_not_flatten_the_other_groups():
    jobs = workload(*[{"cost": 1.0, "key": "big"}] * 100, *[{"cost": 0.1, "key": "small", "delay": 0.2}] * 20)
    prefer = {"prefer": lambda task: task.key == "small", "about": {"focus": "key"}}
    small, big = charts.waits(
        [simulated(name, jobs, count, **prefer).run for name, count in (("a", 2), ("b", 4))]
    ).axes
    assert small.get_xlim()[1] < 2 < 40 < big.get_xlim()[1]


def test_the_p95_is_in_the_time_of_the_workload():
    result = simulated("a", workload(*[1.0] * 40), about={"speed_up": 60})
    chart = charts.waits(result.run)
    assert marks(chart.axes[0]) == pytest.approx([60 * result.waiting_95])
    assert result.facts.time_text(result.waiting_95) in words(chart)


def test_tasks_that_never_started_are_counted_in_their_rows():
    comparison = simulated_runs.crash()
    (panel,) = charts.waits(comparison).axes
    rows = {text.get_text(): text.get_position()[1] for text in panel.texts}
    assert [comparison[round(rows[f"{count} never started"])].missing for count in (10, 5)] == [10, 5]


def test_a_run_in_which_nothing_started_is_drawn():
    jobs = workload(1, 1, 1)
    done = simulated("b", jobs)
    stuck = simulated_runs.scripted("a", jobs, [], modes={"w": "manual"})
    chart = charts.waits(Comparison((stuck, done)))
    assert len(marks(chart.axes[0])) == 1
    assert text_problems(chart) == []


def test_unknown_waits_get_a_note_instead_of_a_line():
    chart = charts.waits({"known": tapped_runs.killed(), "hidden": tapped_runs.several()})
    assert list(lines(chart.axes[0])) == ["known"]
    assert "“hidden”" in " ".join(words(chart))
    assert not charts.waits(tapped_runs.handed_over()).axes[0].lines


def test_one_long_wait_does_not_flatten_the_other_rows():
    jobs = workload(*[1.0] * 40)
    results = [
        simulated(name, jobs, 4, speeds=[speed] * 4) for name, speed in zip("abc", (1, 2, 0.01), strict=True)
    ]
    chart = charts.waits(Comparison(tuple(results)))
    (panel,) = chart.axes
    places = (panel.transScale + panel.transLimits).transform([(p95, 0) for p95 in marks(panel)])[:, 0]
    assert np.diff(np.sort([0, *places])).min() > 0.07
    assert places.max() <= 1
    assert text_problems(chart) == []


def test_a_large_simulation_keeps_its_p95_and_its_longest_wait():
    comparison = simulate(["round-robin", "prefetch=1"], tasks.poisson(20_000), 4)
    (panel,) = charts.waits(comparison).axes
    assert marks(panel) == [result.waiting_95 for result in comparison]
    assert marks(panel, "|") == [result.longest_wait for result in comparison]
    for result in comparison:
        assert "ledger" not in vars(result.facts), "writing the events would take much longer"


@pytest.mark.parametrize(
    "comparison", [simulated_runs.flood, simulated_runs.short_behind_long, simulated_runs.crash]
)
def test_a_compact_chart_fits_its_box_and_names_the_rows_of_every_panel(comparison):
    chart = charts.waits(comparison(), compact=True)
    assert (chart.get_size_inches() * 96 <= (840.5, 300.5 if len(chart.axes) == 1 else 400)).all()
    for panel in chart.axes:
        assert set(lines(panel)) <= {text.get_text().replace("\n", " ") for text in panel.get_yticklabels()}
    assert text_problems(chart) == []


@pytest.mark.parametrize("count", [1, 2])
def test_the_callers_axes_get_one_group_each(count):
    comparison = simulated_runs.flood()
    axes = Figure().subplots(count, squeeze=False)
    assert charts.waits(comparison, ax=axes) is axes
    for panel, group in zip(axes.flat, comparison.verdict.groups, strict=False):
        assert marks(panel) == [group.waits(result).p95 for result in comparison]


def test_wrong_arguments_are_refused():
    with pytest.raises(UsageError):
        charts.waits("nonsense")
    with pytest.raises(UsageError):
        charts.waits(simulated_runs.uneven(), to_finish="yes")
    with pytest.raises(UsageError):
        charts.waits(simulated_runs.uneven(), ax=Figure().subplots(2))


def test_a_batch_emphasizes_the_longest_time():
    jobs = workload(*[1.0] * 38, 20.0, 20.0)
    comparison = Comparison((simulated("a", jobs, 2), simulated("b", jobs, 8)))
    (panel,) = charts.waits(comparison, to_finish=True).axes
    assert bold_numbers(panel) == ["39 s", "24 s"]
    (panel,) = charts.waits(comparison.with_goal(focus="finish"), to_finish=True).axes
    assert bold_numbers(panel) == ["19 s", "5.0 s"]


def test_the_deadline_applies_only_to_the_favored_group():
    comparison = simulated_runs.short_behind_long().with_goal(focus="class", deadline=2)
    chart = charts.waits(comparison, to_finish=True)
    favored, others = chart.axes
    assert (deadlines(favored), deadlines(others)) == ([2], [])
    assert not any("%" in text.get_text() for text in others.texts)
    assert chart.sentence.count("on time") == len(comparison)


@pytest.mark.parametrize("count", [8, 40], ids=["average", "p95"])
def test_the_waits_of_a_comparison_mark_the_number_that_decides(count):
    jobs = workload(*[1.0] * count)
    comparison = Comparison((simulated("a", jobs, 2), simulated("b", jobs, 4)))
    (panel,) = charts.comparison_charts(comparison)["Waits"]().axes
    assert marks(panel) == [result.waiting_95 for result in comparison]
    comparison = comparison.with_goal(focus="finish")
    (panel,) = charts.comparison_charts(comparison)["Waits"]().axes
    assert marks(panel) == list(map(comparison.verdict.deciding.amount, comparison))


def test_rows_give_the_share_of_all_tasks_that_were_on_time():
    comparison = simulated_runs.crash().with_goal(deadline=4.5)
    chart = charts.comparison_charts(comparison)["Waits"]()
    assert bold_numbers(chart.axes[0]) == ["58.3%", "66.6%", "66.6%"]
    assert "10 never finished" in words(chart)
    assert text_problems(chart) == []


def test_a_distant_deadline_stays_in_view_in_the_time_of_the_workload():
    result = simulated("a", workload(*[1.0] * 4), 4, about={"speed_up": 60})
    (panel,) = charts.waits(Comparison((result,)).with_goal(deadline=600), to_finish=True).axes
    assert lines(panel)["a"].get_xdata().max() == pytest.approx(60)
    assert panel.get_xlim()[1] > 600


def test_an_outlier_is_cut_and_keeps_its_numbers():
    strategies = ["prefetch,workers=10", "prefetch,workers=8", "prefetch,workers=1"]
    comparison = simulate(strategies, [1] * 40, seconds_per_dot=1, overhead=0)
    (panel,) = charts.waits(comparison, to_finish=True).axes
    assert 5 < panel.get_xlim()[1] < 10
    assert marks(panel) == [4, 5]
    assert len(marks(panel, ">")) == 1
    assert bold_numbers(panel) == ["4.0 s", "5.0 s", "40 s"]
