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


def p95_dots(panel):
    return [line.get_xydata()[0] for line in panel.lines if line.get_marker() == "o"]


def arrowheads(panel):
    return [
        line.get_xydata()[0]
        for line in panel.lines
        if line.get_marker() == "^" and len(line.get_xdata()) == 1
    ]


def height_of(panel, label):
    """Return the time at which a label stands."""
    (text,) = (text for text in panel.texts if text.get_text() == label)
    return text.get_position()[1] * panel.get_ylim()[1]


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
            percents, seconds = lines(panel)[result.name].get_xydata()[1:].T
            ranks = np.rint(percents / 100 * len(own)).astype(int)
            assert seconds == pytest.approx(waits[ranks - 1])
            assert ranks[-1] == len(waits)
            p95s.append(np.percentile(waits, 95, method="inverted_cdf"))
        limit = min((y for _, y in arrowheads(panel)), default=np.inf)
        assert [y for _, y in p95_dots(panel)] == pytest.approx([p95 for p95 in p95s if p95 <= limit])


def test_one_groups_long_waits_do_not_flatten_the_other_groups():
    jobs = workload(*[{"cost": 1.0, "key": "big"}] * 100, *[{"cost": 0.1, "key": "small", "delay": 0.2}] * 20)
    prefer = {"prefer": lambda task: task.key == "small", "about": {"focus": "key"}}
    small, big = charts.waits(
        [simulated(name, jobs, count, **prefer).run for name, count in (("a", 2), ("b", 4))]
    ).axes
    assert small.get_ylim()[1] < 2 < 40 < big.get_ylim()[1]


def test_the_p95_is_in_the_time_of_the_workload():
    result = simulated("a", workload(*[1.0] * 40), about={"speed_up": 60})
    chart = charts.waits(result.run)
    assert p95_dots(chart.axes[0])[0].tolist() == pytest.approx([95, 60 * result.waiting_95])
    assert result.facts.time_text(result.waiting_95) in words(chart)


def test_tasks_that_never_started_are_above_all_waits():
    chart = charts.waits(simulated_runs.crash())
    (panel,) = chart.axes
    longest = max(line.get_ydata().max() for line in lines(panel).values())
    tails = [line.get_xydata() for line in panel.lines if np.min(line.get_ydata()) > longest]
    assert [tail[0, 0] for tail in tails] == pytest.approx([100 * 14 / 24, 100 * 19 / 24])
    assert tails[0][0, 1] != tails[1][0, 1], "neither hides the other"
    assert {"10 never started", "5 never started"} <= set(words(chart))


def test_a_run_in_which_nothing_started_is_drawn():
    jobs = workload(1, 1, 1)
    done = simulated("b", jobs)
    stuck = simulated_runs.scripted("a", jobs, [], modes={"w": "manual"})
    chart = charts.waits(Comparison((stuck, done)))
    assert len(p95_dots(chart.axes[0])) == 1
    assert text_problems(chart) == []


def test_unknown_waits_get_a_note_instead_of_a_line():
    chart = charts.waits({"known": tapped_runs.killed(), "hidden": tapped_runs.several()})
    assert list(lines(chart.axes[0])) == ["known"]
    assert "“hidden”" in " ".join(words(chart))
    assert not charts.waits(tapped_runs.handed_over()).axes[0].lines


def test_only_lines_that_coincide_get_markers_and_these_take_turns():
    jobs = workload(*[1.0] * 40)
    results = [simulated(name, jobs, workers) for name, workers in zip("abc", (2, 2, 8), strict=True)]
    (panel,) = charts.waits(Comparison(tuple(results))).axes
    first, second = (line for line in panel.lines if line.get_marker() not in ("", "o", "None"))
    assert first.get_marker() != second.get_marker()
    assert not set(first.get_xdata()) & set(second.get_xdata())


def test_one_long_wait_does_not_flatten_the_lines():
    jobs = workload(*[1.0] * 40)
    results = [
        simulated(name, jobs, 4, speeds=[speed] * 4) for name, speed in zip("abc", (1, 2, 0.01), strict=True)
    ]
    chart = charts.waits(Comparison(tuple(results)))
    (panel,) = chart.axes
    heights = panel.transAxes.inverted().transform(panel.transData.transform(p95_dots(panel)))[:, 1]
    assert np.diff(np.sort([0, *heights])).min() > 0.2
    assert len(arrowheads(panel)) == 1
    assert f"↑ {results[2].facts.time_text(results[2].waiting_95)}" in words(chart)
    assert text_problems(chart) == []


def test_a_large_simulation_has_few_points_and_keeps_its_p95_and_its_longest_wait():
    comparison = simulate(["round-robin", "prefetch=1"], tasks.poisson(20_000), 4)
    (panel,) = charts.waits(comparison).axes
    for result in comparison:
        seconds = lines(panel)[result.name].get_ydata()
        assert len(seconds) < 400
        assert {result.waiting_95, result.longest_wait} <= set(seconds)
        assert "ledger" not in vars(result.facts), "writing the events would take much longer"


@pytest.mark.parametrize(
    "comparison", [simulated_runs.flood, simulated_runs.short_behind_long, simulated_runs.crash]
)
def test_a_compact_chart_fits_its_box_and_names_the_lines_of_every_panel(comparison):
    chart = charts.waits(comparison(), compact=True)
    assert (chart.get_size_inches() * 96 <= (840.5, 300.5 if len(chart.axes) == 1 else 400)).all()
    for panel in chart.axes:
        assert set(lines(panel)) <= {text.get_text() for text in panel.texts}
    assert text_problems(chart) == []


@pytest.mark.parametrize("count", [1, 2])
def test_the_callers_axes_get_one_group_each(count):
    comparison = simulated_runs.flood()
    axes = Figure().subplots(count, squeeze=False)
    assert charts.waits(comparison, ax=axes) is axes
    for panel, group in zip(axes.flat, comparison.verdict.groups, strict=False):
        assert [dot[1] for dot in p95_dots(panel)] == [group.waits(result).p95 for result in comparison]


def test_wrong_arguments_are_refused():
    with pytest.raises(UsageError):
        charts.waits("nonsense")
    with pytest.raises(UsageError):
        charts.waits(simulated_runs.uneven(), to_finish="yes")
    with pytest.raises(UsageError):
        charts.waits(simulated_runs.uneven(), ax=Figure().subplots(2))


def test_a_label_stands_at_the_height_of_its_number():
    jobs = workload(*[1.0] * 38, 20.0, 20.0)
    comparison = Comparison((simulated("a", jobs, 2), simulated("b", jobs, 8)))
    (panel,) = charts.waits(comparison, to_finish=True).axes
    assert [height_of(panel, label) for label in ("19 s", "5.0 s")] == pytest.approx([19, 5], abs=0.1)


@pytest.mark.parametrize("count", [8, 40], ids=["average", "p95"])
def test_the_waits_of_a_comparison_mark_the_number_that_decides(count):
    jobs = workload(*[1.0] * count)
    comparison = Comparison((simulated("a", jobs, 2), simulated("b", jobs, 4)))
    (panel,) = charts.comparison_charts(comparison)["Waits"]().axes
    assert [y for _, y in p95_dots(panel)] == [result.waiting_95 for result in comparison]
    comparison = comparison.with_goal(focus="finish")
    (panel,) = charts.comparison_charts(comparison)["Waits"]().axes
    assert [y for _, y in p95_dots(panel)] == list(map(comparison.verdict.deciding.amount, comparison))


def test_lines_cross_the_deadline_at_the_share_of_all_tasks_that_were_on_time():
    comparison = simulated_runs.crash().with_goal(deadline=4.5)
    chart = charts.comparison_charts(comparison)["Waits"]()
    expected = [[100 * count / 24, 4.5] for count in (14, 16, 16)]
    assert np.array(p95_dots(chart.axes[0])) == pytest.approx(np.array(expected))
    assert {"10 never finished", *map(comparison.verdict.deciding.text, comparison)} <= set(words(chart))
    assert text_problems(chart) == []


def test_a_distant_deadline_stays_in_view_in_the_time_of_the_workload():
    result = simulated("a", workload(*[1.0] * 4), 4, about={"speed_up": 60})
    (panel,) = charts.waits(Comparison((result,)).with_goal(deadline=600), to_finish=True).axes
    assert lines(panel)["a"].get_ydata().max() == pytest.approx(60)
    assert panel.get_ylim()[1] > 600
