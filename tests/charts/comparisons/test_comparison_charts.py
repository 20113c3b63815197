"""The charts of a comparison: its verdict, its timelines, and each worker's load."""

import itertools
from dataclasses import replace
from xml.etree import ElementTree

import pytest
from matplotlib.collections import PolyCollection
from matplotlib.colors import to_hex
from support.charts.chart_text import words, written
from support.charts.load_picture import axes_share
from support.results import simulated_runs
from support.results.simulated_runs import simulated, took, workload

from labkit import charts
from labkit.charts.drawing import text_metrics
from labkit.charts.drawing.colours import SERIES, VERMILLION
from labkit.compare.saving import file_names, save
from labkit.errors import UsageError
from labkit.ledger import Kind
from labkit.loads import Loads
from labkit.results.comparisons.comparison import Comparison
from labkit.results.one_run.run import Run

TABS = ["Verdict", "Timeline", "Worker load", "Tasks per worker", "Waits"]
NAMES = [
    "round-robin, automatic ack",
    "single active consumer",
    "queue per customer",
    "consumer priorities",
    "prefetch 1",
    "priority queue",
    "reserved workers",
    "queue per worker",
    "polling",
]
HOSTILE = r"$\nosuch{$ <b>工人" + "\n" + "W" * 80
CSS_PIXELS = 96  # per inch


def crowded(names, workers, label="short", title="Short tasks behind long ones"):
    """Return a comparison with everything that takes up room: classes, a fault, and lost tasks."""
    tasks = workload(*[{"cost": 1.0, "task_class": "long"}] * 16, *[{"cost": 0.1, "task_class": label}] * 16)
    about = {
        "title": title,
        "focus": "class",
        "faults": [{"what": "pause", "worker": "worker-1", "after": 1}],
    }
    results = [simulated(name, tasks, workers, lost=3 * (name == names[0]), about=about) for name in names]
    return Comparison(tuple(results))


def hostile():
    names = [f"{HOSTILE}{number}" for number in range(3)]
    return crowded(names, names, HOSTILE, HOSTILE)


def all_text(chart):
    return " ".join(" ".join(words(chart)).split())


@pytest.mark.parametrize("tab", TABS)
@pytest.mark.parametrize(
    ("make", "compact", "max_height"),
    [
        pytest.param(lambda: crowded(NAMES[:4], 5), True, 300, id="four, compact"),
        pytest.param(lambda: crowded(NAMES, 4), False, 560, id="nine"),
        pytest.param(hostile, False, 560, id="hostile names"),
        pytest.param(lambda: crowded(NAMES[:4], 5), False, 471, id="four", marks=pytest.mark.night),
        pytest.param(lambda: took(2.0), True, 300, id="one, compact", marks=pytest.mark.night),
        pytest.param(lambda: crowded(NAMES[:2], 30), False, 471, id="30 workers", marks=pytest.mark.night),
    ],
)
def test_every_chart_fits_and_no_text_is_cut_off_or_covered(make, compact, max_height, tab):
    comparison = make()
    chart = charts.comparison_charts(comparison, compact)[tab]()
    assert chart.png()
    assert chart.get_figwidth() * CSS_PIXELS <= (840 if compact else 960)
    if compact and tab == "Worker load":
        assert axes_share(chart) >= 0.48
        max_height = 400  # with headings of three lines
    elif tab == "Worker load":
        max_height = 660 if len(chart.axes) > 6 else 560  # with two tiers of panels, or one
        if comparison[0].workers > 16:
            max_height = 760  # so that every worker's row stays visible
    elif tab == "Timeline" and not compact and sum(result.workers for result in comparison) > 16:
        max_height = 920  # so that every worker's row stays readable
    if tab == "Waits":
        max_height = 480 if compact else 800  # each of the two classes has a panel with every strategy's name
    assert round(chart.get_figheight() * CSS_PIXELS) <= max_height
    renderer = chart.canvas.get_renderer()
    with text_metrics.without_glyph_warnings():
        boxes = [(text, text.get_window_extent(renderer)) for text in written(chart)]
    page = chart.bbox.padded(1)
    for text, box in boxes:
        assert page.contains(*box.min) and page.contains(*box.max), text
        assert text.get_fontsize() >= 14
    for (text, box), (other, other_box) in itertools.combinations(boxes, 2):
        width = min(box.x1, other_box.x1) - max(box.x0, other_box.x0)
        height = min(box.y1, other_box.y1) - max(box.y0, other_box.y0)
        assert width <= 2 or height <= 0.3 * min(box.height, other_box.height), (text, other)


def test_every_chart_names_the_workload_and_its_source():
    drawers = charts.comparison_charts(simulated_runs.uneven(), compact=True)
    assert list(drawers) == TABS
    loads = drawers.pop("Worker load")()
    assert "management API" in all_text(loads) and "Uneven tasks" in loads.sentence
    for draw in drawers.values():
        assert "16 tasks · 4 workers · Source: the workers' own records" in all_text(draw())


def test_a_band_of_the_timeline_is_as_long_as_its_label_says():
    late = simulated("late", workload(1.0, 1.0), 1, head_start=5.0)
    chart = charts.timeline(Comparison((late,)))
    assert "2.0 s total" in words(chart)
    bars = [bars for bars in chart.axes[0].collections if isinstance(bars, PolyCollection)]
    assert max(path.vertices[:, 0].max() for row in bars for path in row.get_paths()) == pytest.approx(2.0)


def test_an_incomplete_run_gets_no_star_and_is_marked_in_every_chart():
    comparison = simulated_runs.crash()
    chart = charts.comparison(comparison)
    assert [text for text in words(chart) if "★" in text] == ["★ prefetch 1"]
    assert "worker-1 was killed after 1.0 s" in all_text(chart)
    timeline = words(charts.timeline(comparison))
    assert {"10 lost", "6.0 s total", "5 stranded"} <= set(timeline)
    assert "4.0 s total" not in timeline
    drawers = charts.comparison_charts(comparison, compact=True)
    text = all_text(drawers["Worker load"]())
    assert "auto-ack (10 lost)" in text and "queue per worker (5 stranded)" in text
    assert {"10 lost", "5 stranded"} <= set(words(drawers["Tasks per worker"]()))


def test_a_timeline_of_plain_runs_does_not_call_an_incomplete_one_fast():
    _, complete, stranding = simulated_runs.crash().runs
    stranding.ledger.record(Kind.CRASHED, None, "worker-1")
    chart = charts.timeline([complete, stranding])
    assert chart.title == "Tasks on each worker over time"
    assert "After worker-1 crashed, 5 of 24 tasks were still queued" in all_text(chart)


def test_a_title_never_separates_a_time_from_its_unit():
    for tenths in range(8, 30):
        lines = text_metrics.fit("it took 5.4 s, or 20 ms more", tenths / 10)
        assert any("5.4 s," in line for line in lines) and any("20 ms" in line for line in lines)


def test_plain_runs_are_compared_with_an_ideal_unless_they_beat_it():
    runs = dict(zip(["slow", "fast"], took(3.0, 2.0).runs, strict=True))
    chart = charts.comparison(runs, ideal={"slow": 2.5, "fast": 2.5})
    assert [text for text in words(chart) if "★" in text] == ["★ fast"]
    assert {x for line in chart.axes[0].lines for x in line.get_xdata()} == {2.5}
    assert {round(y) for line in chart.axes[0].lines for y in line.get_ydata()} == {0}, (
        "only in the first row"
    )


@pytest.mark.parametrize("ideal", ["fast", -1, True, [1.0], [1.0, "x"], {"a": "x"}])
def test_an_invalid_ideal_time_is_refused(ideal):
    with pytest.raises(UsageError) as caught:
        charts.comparison(took(2.0, 3.0), ideal=ideal)
    assert caught.value.field == "ideal"


def bars_by_colour(chart):
    counts = {}
    for bars in chart.axes[0].collections:
        if bars.get_label() == "running" or bars.get_hatch():
            continue
        colour = to_hex(bars.get_facecolor()[0])
        counts[colour] = counts.get(colour, 0) + len(bars.get_paths())
    return counts


def test_the_timeline_colors_bars_by_what_the_comparison_is_about():
    assert bars_by_colour(charts.timeline(simulated_runs.short_behind_long())) == {
        SERIES[0]: 36,
        SERIES[1]: 180,
    }
    assert bars_by_colour(charts.timeline(simulated_runs.order()))[VERMILLION] == 6
    chart = charts.timeline(simulated_runs.flood(small=[f"shop-{number}" for number in range(10)]))
    assert bars_by_colour(chart) == {SERIES[0]: 100, SERIES[1]: 40}
    assert {"busiest customer", "other customers"} <= set(words(chart))


def test_the_timeline_marks_a_fault_in_every_band():
    chart = charts.timeline(crowded(NAMES[:2], 2))
    assert "worker-1 was paused" in words(chart)
    assert [list(line.get_xdata()) for line in chart.axes[0].lines if line.is_dashed()] == [[1, 1]] * 2


def test_the_load_chart_compares_what_the_management_api_reported():
    chart = charts.loads(simulated_runs.uneven())
    assert chart.title == "Load per worker"
    assert "too short" not in chart.sentence


def test_the_load_chart_says_so_if_runs_were_too_short_for_the_api():
    brief = simulated("brief", workload(0.4, 0.4), 2)
    alone = charts.loads(Comparison((brief,)))
    assert "too short for the API's one-second statistics, so this chart shows totals" in all_text(alone)
    mixed = charts.loads(Comparison((brief, simulated("long", workload(6.0, 6.0), 2))))
    assert "brief: This run was too short" in mixed.sentence


def test_without_the_api_the_totals_come_from_the_workers_and_the_chart_says_so():
    result = simulated("alone", workload(1, 1, 1), 2, assign=lambda index, task: 0)
    chart = charts.loads(Comparison((replace(result, run=replace(result.run, loads=Loads())),)))
    assert chart.title == "Deliveries per worker"
    assert "wasn't sampled" in all_text(chart)
    assert "Source: the workers' own records" in all_text(chart)


@pytest.mark.parametrize("commands", [("", ""), ("run", ""), ("run", "run")])
def test_the_tap_is_the_source_of_a_commands_times(commands):
    results = [
        simulated(name, workload(1, 1), 2, about={"command": command})
        for name, command in zip("ab", commands, strict=True)
    ]
    source = all_text(charts.comparison(results)).partition("Source:")[2]
    assert ("the tap" in source) == any(commands)
    assert ("own records" in source) == (not all(commands))


def test_a_comparison_without_results_has_charts_that_say_so():
    drawers = charts.comparison_charts(Comparison(()))
    assert drawers.pop("Waits")().title == "There are no waits to show"
    for draw in drawers.values():
        assert draw().title == "There is nothing to compare yet"


def test_only_png_and_svg_are_offered():
    with pytest.raises(UsageError, match="svg"):
        charts.to_bytes(charts.comparison(Comparison(())), "gif")


def test_saving_writes_the_runs_the_table_and_every_chart(tmp_path):
    first, second = took(2.0, 3.0)
    comparison = Comparison((replace(first, name="../<fair & square>"), replace(second, name="工" * 300)))
    folder = tmp_path / "new" / "folder"
    files = save(comparison, folder)
    assert sorted(files) == sorted(folder.iterdir())
    assert [path.name for path in files] == file_names(result.name for result in comparison)
    assert [path.name for path in files[:4]] == [
        "1-fair-square.jsonl",
        "2-run.jsonl",
        "comparison.csv",
        "comparison.png",
    ]
    assert Run.load(files[0]).counts.done == 6
    assert [path.read_bytes()[:4] for path in folder.glob("*.png")] == [b"\x89PNG"] * len(TABS)
    assert [ElementTree.parse(path).getroot().tag[-3:] for path in folder.glob("*.svg")] == ["svg"] * len(
        TABS
    )


def test_workers_with_automatic_acknowledgement_do_not_get_a_peak_of_zero():
    result = simulated("round-robin", workload(*[2.0] * 8), 2, assign=lambda index, task: index % 2)
    loads = result.run.loads
    for name, load in loads.final.items():
        loads.final[name] = replace(load, acknowledged=0, automatic=load.delivered)
    idle = tuple(loads.final.values())
    loads.samples[:] = [replace(sample, loads=idle) for sample in loads.samples]
    assert words(charts.loads(Comparison((result,)))).count("auto-ack: 4 delivered") == 2
