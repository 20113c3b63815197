"""The verdict chart leads with what decides, explains itself, and shows the table's numbers at any size."""

import re
from dataclasses import replace

import pytest
from matplotlib.colors import to_hex
from support.charts.chart_text import text_problems, words
from support.results.generated_comparisons import SIZES, generated
from support.results.simulated_runs import simulated, took, workload

from labkit import charts
from labkit.charts.comparisons.comparison_columns import columns_of
from labkit.charts.drawing.strategy_lines import run_colors
from labkit.results.comparisons.comparison import Comparison

pytestmark = pytest.mark.quick

TIME = re.compile(r"\d[\d.,]* m?s\b")


def panels(chart):
    return {panel.get_title("left").replace("\n", " "): panel for panel in chart.axes}


def all_text(chart):
    return " ".join(" ".join(words(chart)).split())


def legend(chart):
    return [text.get_text() for key in chart.legends for text in key.get_texts()]


@pytest.mark.parametrize(("strategies", "workers"), SIZES)
def test_the_chart_is_readable_and_has_the_tables_times_in_each_strategys_color(strategies, workers):
    comparison = generated(strategies + workers, strategies, workers)
    assert text_problems(charts.comparison(comparison, compact=True)) == []
    chart = charts.comparison(comparison)
    assert text_problems(chart) == []
    times = comparison.to_dataframe()["makespan_seconds"]
    bars = panels(chart)["Total time"].patches
    for bar, time, color, result in zip(bars, times, run_colors(comparison.runs), comparison, strict=True):
        if result.complete:
            assert bar.get_width() == pytest.approx(time)
            assert to_hex(bar.get_facecolor()) == color


@pytest.mark.parametrize("seed", range(60))
def test_every_time_in_the_title_is_in_the_picture(seed):
    comparison = generated(seed, workers=1 + seed % 6)
    columns = columns_of(comparison.verdict, [None] * len(comparison))
    shown = " ".join(f"{entry.label} {entry.note}" for column in columns for entry in column.entries)
    assert set(TIME.findall(comparison.headline)) <= set(TIME.findall(shown))


def test_the_wait_comes_first_if_the_total_times_are_equal():
    tasks = workload(*[{"cost": 1.0, "delay": 0.6}] * 8, {"cost": 1.0, "delay": 10})
    crowded = simulated("crowded", tasks, 2, assign=lambda index, task: 0)
    chart = charts.comparison(Comparison((crowded, simulated("shared", tasks, 2))))
    assert list(panels(chart))[1] == "Total time"
    assert [text.get_text() for text in chart.axes[0].texts] == TIME.findall(chart.title)
    assert next(iter(panels(charts.comparison(took(2.0, 3.0))))) == "Total time"


def test_a_star_is_explained_only_if_there_is_one():
    assert "best overall" in legend(charts.comparison(took(2.0, 3.0)))
    assert not [entry for entry in legend(charts.comparison(took(2.0, 2.0))) if "best" in entry]


def test_a_winner_with_a_larger_team_is_shown_with_its_cost():
    tasks = workload(2.0, 1.0, 1.0)
    chart = charts.comparison(Comparison((simulated("one", tasks, 1), simulated("six", tasks, 6))))
    assert [bar.get_width() for bar in chart.axes[-1].patches] == pytest.approx([4, 12])
    assert "3.0 times" in all_text(chart)


@pytest.mark.parametrize("options", [{}, {"compact": True}, {"title": "Mine"}])
@pytest.mark.parametrize("is_random", [True, False])
def test_the_picture_says_once_that_a_lead_may_be_chance(is_random, options):
    close = took(2.0, 2.2, about={"random_workload": is_random})
    # With lost tasks, the headline has no room for the lead.
    lossy = replace(close.results[0], name="lossy", done=5, lost=1)
    for comparison in (close, Comparison((*close, lossy))):
        assert all_text(charts.comparison(comparison, **options)).count("may be chance") == is_random


def test_leaders_that_a_busy_computer_leaves_unranked_are_still_set_against_a_clear_loser():
    jobs = workload(*[1.0] * 12)
    about = {"busy": True}
    overruns = {"a": 0.25, "b": 0.3}
    results = [
        simulated(name, jobs, 3, speeds=[1] * 3, overrun=late, about=about) for name, late in overruns.items()
    ]
    comparison = Comparison((*results, simulated("slow", jobs, 3, speeds=[0.2] * 3, about=about)))
    assert comparison.verdict.doubt.reason == "busy"
    chart = charts.comparison(comparison)
    assert TIME.findall(chart.title) == ["5.2 s", "20 s"]
    assert "busy" in " ".join(text.get_text() for text in chart.texts), "the doubt stays in the picture"


@pytest.mark.parametrize("tab", ["Verdict", "Timeline", "Tasks per worker"])
def test_long_names_are_wrapped_and_not_cut(tab):
    names = [f"autoscale 1 to 10, ready only, startup 2 s, grace {grace} s" for grace in range(6)]
    results = [replace(result, name=name) for result, name in zip(took(2, 3, 4, 5, 6, 7), names, strict=True)]
    chart = charts.comparison_charts(Comparison(tuple(results)))[tab]()
    assert all(name in all_text(chart) for name in names)
    assert text_problems(chart) == []
