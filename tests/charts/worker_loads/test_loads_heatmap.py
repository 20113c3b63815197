"""The load chart of a large team is a heat map with the API's numbers."""

import re
from itertools import pairwise

import pandas
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from matplotlib.figure import Figure
from support.charts.chart_text import text_problems, words
from support.charts.color_vision import contrast, worst_distance
from support.charts.load_picture import cells_at, drawn_at, is_heat_map, strip_at
from support.loads.sampled_runs import GONE, SILENT, crowd, no_limit, prefetch_one, sampled
from support.results.generated_comparisons import SIZES, generated
from support.results.made_up_shifts import returning
from support.results.simulated_runs import simulated, workload

from labkit import charts
from labkit.charts.drawing import colours
from labkit.charts.worker_loads.loads_content import UNSEEN
from labkit.charts.worker_loads.loads_marks import REALLY_HELD, RUN_ENDED, TASKS_FAIL
from labkit.errors import UsageError
from labkit.loads.levels import DARK_SHADES, MAX_LEVELS, SHADES, level_labels, level_limits, level_of
from labkit.results.comparisons.comparison import Comparison
from labkit.results.verdict_wording.circumstances import label_warning


def covers(label, load):
    """Return True if a level such as "3–5" includes this load."""
    ends = [int(end) for end in label.replace(",", "").split("–")]
    return ends[0] <= load <= ends[-1]


def shapes(panel, style):
    return [
        path.vertices
        for drawn in panel.collections
        if drawn.get_label() == style.label
        for path in drawn.get_paths()
    ]


def with_automatic_acks(workers):
    """Return a generated run with automatic acknowledgement."""
    results = (result for seed in range(20) for result in generated(seed, 8, workers))
    return next(result for result in results if "auto-ack" in result.name and not result.lost).run


@pytest.mark.parametrize(
    ("runs", "expected"),
    [
        (lambda: [no_limit(), prefetch_one()], False),
        (lambda: crowd(6), False),
        (lambda: sampled(Ada=[500] * 6, Ben=[400] * 6), False),
        (lambda: crowd(7), True),
        (lambda: [no_limit()] * 5, True),
        (lambda: sampled(Ada=[1] * 6, Ben=[0] * 6, ready=[10_000] * 6), True),
    ],
)
def test_the_form_follows_the_size_of_the_runs(runs, expected):
    assert is_heat_map(charts.loads(runs()).axes[0]) == expected


def test_a_style_overrides_the_choice_and_an_unknown_one_is_refused():
    assert cells_at(charts.loads(no_limit(), style="heatmap").axes[0], 6.5) == ["3–5", "0"]
    with pytest.raises(UsageError) as caught:
        charts.loads(no_limit(), style="heat map")
    assert caught.value.field == "style"


@pytest.mark.slow
@pytest.mark.parametrize(("seed", "size"), list(enumerate(SIZES)))
def test_a_generated_comparison_has_the_numbers_of_its_dataframes_and_no_text_problem(seed, size):
    comparison = generated(seed, *size)
    chart = charts.loads(comparison)
    assert text_problems(chart) == []
    assert text_problems(charts.loads(comparison, compact=True)) == []
    checked = 0
    for panel, result in zip(chart.axes, comparison, strict=True):
        frame = result.run.loads.to_dataframe()
        samples = list(frame[frame.seconds < result.makespan].groupby("seconds"))
        for second, sample in samples[1 :: len(samples) // 4 + 1]:
            loads = [None if pandas.isna(load) else load for load in sample.unacknowledged]
            ready = sample.ready.iloc[0]
            if not is_heat_map(panel):
                # A load that would be too thin to see is drawn a little higher.
                assert drawn_at(panel, second - 0.1)[1:] == pytest.approx(loads, abs=0.5)
                continue
            if "auto-ack" in result.name:
                assert set(cells_at(panel, second - 0.1)) == {None}
                continue
            for cell, load in zip(cells_at(panel, second - 0.1), loads, strict=True):
                if load is None:
                    assert cell in (None, "no data")
                else:
                    # A brief task turns a 0 into a 1.
                    assert covers(cell, load) or (load, cell) == (0, "1")
                checked += 1
            if not pandas.isna(ready):
                assert strip_at(panel, second - 0.1) == pytest.approx(ready, abs=0.06 * frame.ready.max())
    assert checked or not is_heat_map(chart.axes[0])


def test_missing_data_an_absent_worker_and_a_load_of_zero_look_different():
    run = sampled(Ada=[0] * 8, Ben=[SILENT] * 8, Cleo=[2, 2, 2, *[GONE] * 5], Dan=[1] * 8)
    chart = charts.loads(run, style="heatmap")
    (panel,) = chart.axes
    assert cells_at(panel, 5.5) == ["0", "no data", None, "1"]
    assert panel.lines[0].get_xydata().tolist() == [[3, 2.5]]
    assert {"0", "no data", "not running", "disconnected"} <= set(words(chart))


def test_a_crash_is_marked_in_its_workers_row_at_the_recorded_time():
    comparison = generated(4, 2, 39)
    (fault,) = comparison.results[0].facts.faults
    row = int(fault.worker.removeprefix("worker-")) - 0.5
    for panel, result in zip(charts.loads(comparison).axes, comparison, strict=True):
        expected = [] if "auto-ack" in result.name else [[[pytest.approx(fault.after), row]]]
        assert [line.get_xydata().tolist() for line in panel.lines] == expected


def test_a_scalers_workers_start_run_and_are_killed_in_their_rows():
    (panel,) = charts.loads(returning(), style="heatmap").axes
    assert [cells_at(panel, second)[1] for second in (1.5, 5, 9, 10.5, 13)] == [
        "starting",
        "1",
        None,
        "starting",
        "1",
    ]
    assert panel.lines[0].get_xydata().tolist() == [[6, 1.5]]


def test_of_200_workers_each_has_a_row_and_the_most_loaded_one_has_its_name():
    loads = {f"worker-{number}": [1] * 6 for number in range(1, 201)}
    chart = charts.loads(sampled(**loads | {"worker-137": [40] * 6}))
    (panel,) = chart.axes
    assert cells_at(panel, 3.5) == ["1"] * 136 + ["21–40"] + ["1"] * 63
    assert panel.bbox.height / 200 >= 4, "pixels in a row"
    names = {
        label.get_text(): y for y, label in zip(panel.get_yticks(), panel.get_yticklabels(), strict=True)
    }
    assert names["worker-137"] == 136.5
    assert text_problems(chart) == []


def test_a_heat_map_goes_on_the_callers_axes():
    figure = Figure(figsize=(10, 5), layout="constrained")
    left, right = charts.loads([crowd(16), crowd(12)], ax=figure.subplots(1, 2))
    assert cells_at(left, 3.5) == ["3–5"] * 16
    assert cells_at(right, 3.5) == ["3–5"] * 12 + [None] * 4


@pytest.mark.parametrize("style", ["areas", "heatmap"])
def test_the_end_of_a_run_is_the_end_of_its_last_task_and_not_its_last_sample(style):
    comparison = generated(6, 3, 3)
    for panel, result in zip(charts.loads(comparison, style=style).axes, comparison, strict=True):
        ((bottom, top),) = shapes(panel, RUN_ENDED)
        assert bottom[0] == top[0] == pytest.approx(result.makespan)
        assert result.run.loads.samples[-1].time > result.makespan + 1


def test_with_auto_ack_an_outline_has_what_each_worker_really_held_above_the_apis_zero():
    run = with_automatic_acks(2)
    chart = charts.loads(run)
    (panel,) = chart.axes
    tasks = run.to_dataframe()
    second = 2.25
    held = tasks[(tasks.published <= second) & (tasks.finished > second)].groupby("worker").size()
    outlined = []
    for outline in shapes(panel, REALLY_HELD):
        outlined += [y - outline[0, 1] for (x, y), (to, _) in pairwise(outline) if x <= second < to]
    assert outlined == pytest.approx(list(held)) and outlined
    assert drawn_at(panel, second)[1:] == [0, 0]
    assert REALLY_HELD.label in words(chart)
    assert not shapes(charts.loads(run.loads).axes[0], REALLY_HELD), "without a record"


def test_a_heat_map_keeps_the_apis_zero_below_the_outlines():
    (panel,) = charts.loads(with_automatic_acks(8)).axes
    assert set(cells_at(panel, 2.25)) == {"0"}
    assert {int(outline[0, 1]) for outline in shapes(panel, REALLY_HELD)} == set(range(8))


@pytest.mark.parametrize("compact", [False, True])
@pytest.mark.parametrize("style", ["areas", "heatmap"])
def test_a_comparison_says_that_auto_ack_hides_the_load_instead_of_outlining_it(style, compact):
    chart = charts.loads([with_automatic_acks(2), no_limit()], style=style, compact=compact)
    assert not shapes(chart.axes[0], REALLY_HELD)
    assert " ".join(" ".join(words(chart)).split()).count(UNSEEN) == 1
    if style == "heatmap":
        assert set(cells_at(chart.axes[0], 2.25)) == {None}, "a zero would pass for an idle worker"
    assert text_problems(chart) == []


@pytest.mark.parametrize("style", ["areas", "heatmap"])
def test_the_period_in_which_tasks_fail_is_marked_in_every_panel(style):
    about = {"faults": [{"what": "fail", "worker": "", "after": 2, "seconds": 3}]}
    chart = charts.loads(lasting(7, 8, about=about), style=style)
    for panel in chart.axes:
        (bar,) = shapes(panel, TASKS_FAIL)
        assert list(bar[:, 0]) == pytest.approx([2, 5])
    assert TASKS_FAIL.label in words(chart)


@pytest.mark.parametrize("compact", [False, True])
def test_narrow_panels_have_at_least_three_ticks_and_name_their_unit_once(compact):
    chart = charts.loads(lasting(15, 16, 17, 18, 19), compact=compact)
    assert min(len(panel.get_xticks()) for panel in chart.axes) >= 3
    assert words(chart).count("time (s)") == 1
    assert text_problems(chart) == []


def test_the_caption_has_the_speeds_the_latency_and_the_faults():
    about = {"latency": 0.025, "faults": [{"what": "crash", "worker": "worker-2", "after": 3}]}
    result = simulated("a", workload(*[2.0] * 12), 3, speeds=[2, 1, 0.25], about=about)
    caption = " ".join(text.get_text() for text in reversed(charts.loads(result.run).texts))
    assert re.search(
        r"12 tasks.*3 workers.* 2×, 1×, 0.25×.*25 ms.*worker-2 was killed after 3.0 s.*API", caption
    )


def lasting(*seconds, **options):
    """Return a comparison whose runs take this long, with two busy workers each."""
    return Comparison(
        tuple(simulated(f"{length} s", workload(*[1.0] * 2 * length), 2, **options) for length in seconds)
    )


def arrowheads(panel):
    return [line.get_xdata()[0] for line in panel.lines if line.get_marker() == ">"]


@pytest.mark.parametrize("style", ["areas", "heatmap"])
def test_a_run_that_takes_far_longer_is_cut_off_and_says_how_long_it_took(style):
    chart = charts.loads(lasting(6, 8, 50), style=style)
    limit = chart.axes[0].get_xlim()[1]
    assert 8 < limit < 25
    assert [arrowheads(panel) for panel in chart.axes] == [[], [], [limit]]
    assert [len(shapes(panel, RUN_ENDED)) for panel in chart.axes] == [1, 1, 0]
    paths = [path for drawn in chart.axes[2].collections for path in drawn.get_paths()]
    assert max(path.vertices[:, 0].max() for path in paths) == pytest.approx(limit)
    assert any("50" in text.get_text() for text in chart.axes[2].texts)
    assert text_problems(chart) == []


def test_a_doubtful_label_gets_a_warning_below_the_plain_title():
    doubtful = simulated("b", workload(6.0, 6.0), 2, about={"caveats": ["It had no limit."]})
    comparison = Comparison((simulated("a", workload(6.0, 6.0), 2), doubtful))
    chart = charts.loads(comparison, compact=True)
    assert chart.title == "Load per worker"
    assert label_warning(comparison.results) in words(chart)
    assert chart.sentence.startswith("It had no limit.")


def test_the_cut_is_marked_on_the_callers_axes_too():
    panels = charts.loads(lasting(6, 8, 50), ax=Figure(figsize=(10, 4)).subplots(1, 3))
    assert [len(arrowheads(panel)) for panel in panels] == [0, 0, 1]


def test_a_crash_beyond_the_cut_is_not_moved_onto_the_axis():
    runs = [sampled(Ada=[1] * 6, Ben=[1] * 6)] * 2 + [sampled(Ada=[1] * 50, Ben=[1] * 40 + [GONE] * 10)]
    assert [line.get_marker() for line in charts.loads(runs, style="heatmap").axes[2].lines] == [">"]
    assert not any("✕" in word for word in words(charts.loads(runs, style="areas")))


@settings(max_examples=200, derandomize=True, deadline=None)
@given(st.integers(1, 10**7), st.data())
def test_every_load_up_to_the_peak_has_a_level_whose_label_includes_it(peak, data):
    limits = level_limits(peak)
    load = data.draw(st.integers(1, peak))
    assert limits[0] == 1 and len(limits) <= MAX_LEVELS
    assert covers(level_labels(limits)[level_of(load, limits)], load)


def test_loads_of_1_2_5_20_and_100_have_different_levels():
    assert len({level_of(load, level_limits(100)) for load in (1, 2, 5, 20, 100)}) == 5


@pytest.mark.parametrize(("shades", "page"), [(SHADES, colours.PAPER), (DARK_SHADES, "#111111")])
def test_a_higher_level_stands_out_more_and_differs_for_color_blind_readers(shades, page):
    contrasts = [contrast(shade, page) for shade in shades]
    assert contrasts == sorted(contrasts)
    assert min(worst_distance(lower, higher) for lower, higher in pairwise(shades)) >= 7
