"""The verdict chart leads with what decides, highlights only the winners, and claims no more than the verdict."""

import re
from dataclasses import replace

import pytest
from matplotlib.colors import to_hex
from support.charts.chart_text import text_problems, words
from support.results import simulated_runs
from support.results.generated_comparisons import SIZES, generated
from support.results.simulated_runs import simulated, took, workload

from labkit import charts
from labkit.charts.comparisons.bar_table import WINNER_BAR, Column, Entry, draw_table
from labkit.charts.drawing.target import render
from labkit.results.comparisons.comparison import Comparison

pytestmark = pytest.mark.quick

TIME = re.compile(r"\d[\d.,]* m?s\b")


def panels(chart):
    return {panel.get_title("left").replace("\n", " "): panel for panel in chart.axes}


def all_text(chart):
    return " ".join(" ".join(words(chart)).split())


def labels(panel):
    return [text.get_text() for text in panel.texts]


def lengths(panel):
    return [bar.get_width() for bar in panel.patches]


def hollow(panel):
    return [bar.get_linestyle() != "solid" for bar in panel.patches]


def highlighted(panel):
    return [to_hex(bar.get_facecolor()) == WINNER_BAR["facecolor"] for bar in panel.patches]


@pytest.mark.parametrize(("strategies", "workers"), SIZES)
def test_the_chart_is_readable_without_a_legend_and_starts_with_the_deciding_number(strategies, workers):
    comparison = generated(strategies + workers, strategies, workers)
    assert text_problems(charts.comparison(comparison, compact=True)) == []
    chart = charts.comparison(comparison)
    assert text_problems(chart) == []
    assert not chart.legends
    assert next(iter(panels(chart))) == comparison.verdict.deciding.heading


@pytest.mark.parametrize("seed", range(12))
def test_every_time_in_the_title_is_in_the_first_column(seed):
    chart = charts.comparison(generated(seed, workers=1 + seed % 6))
    assert set(TIME.findall(chart.title)) <= set(TIME.findall(" ".join(labels(chart.axes[0]))))


@pytest.mark.parametrize(
    ("times", "winners"),
    [
        ((3.0, 2.0, 4.0), [False, True, False]),
        ((2.0, 2.02, 4.0), [True, True, False]),
        ((2.0, 2.0), [False, False]),
    ],
)
def test_only_winners_are_highlighted_and_bold(times, winners):
    (panel,) = charts.comparison(took(*times)).axes
    assert lengths(panel) == pytest.approx(times)
    assert highlighted(panel) == winners
    assert [text.get_fontweight() == "bold" for text in panel.texts] == winners
    assert ["★" in name.get_text() for name in panel.get_yticklabels()] == winners


def test_nobody_is_highlighted_if_the_lab_cannot_tell():
    chart = charts.comparison(Comparison((simulated("a", workload(1.0)), simulated("b", workload(5.0)))))
    assert not any(highlighted(chart.axes[0]))


def test_an_outliers_bar_is_cut_and_keeps_its_number():
    (panel,) = charts.comparison(took(2.0, 3.0, 90.0)).axes
    assert lengths(panel) == pytest.approx([2, 3, 5.25])
    assert labels(panel)[2] == "90 s"
    assert [line.get_ydata()[0] for line in panel.lines if line.get_marker() == ">"] == [2]


def test_a_run_that_left_tasks_undone_has_a_hollow_bar_for_the_deciding_time():
    lossy, fast, slow = took(1.0, 2.0, 3.0)
    times, undone = charts.comparison(Comparison((replace(lossy, done=4, lost=2), fast, slow))).axes
    assert lengths(times) == pytest.approx([1, 2, 3])
    assert hollow(times) == [True, False, False]
    assert labels(undone) == ["2 lost", "0", "0"]


def test_runs_that_left_the_same_number_of_tasks_undone_keep_their_bars():
    times, undone = charts.comparison(took(2.0, 3.0, done=5, lost=1)).axes
    assert lengths(times) == pytest.approx([2, 3])
    assert lengths(undone) == [1, 1]


def test_undone_tasks_come_first_if_they_decide_and_their_runs_times_are_hollow():
    chart = charts.comparison(simulated_runs.crash())
    assert labels(chart.axes[0]) == ["10 lost", "0", "5 stranded"]
    assert hollow(panels(chart)["Total time"]) == [True, False, True]


def test_with_a_deadline_the_winner_has_the_longest_bar_on_a_scale_to_100_percent():
    tasks = workload(1.0, 1.0, 1.0, 1.0)
    crowded = simulated("crowded", tasks, 2, assign=lambda index, task: 0)
    comparison = Comparison((crowded, simulated("shared", tasks, 2))).with_goal(deadline=1.5)
    panel = charts.comparison(comparison).axes[0]
    assert lengths(panel) == pytest.approx([1, 0.25, 1, 0.5])
    assert highlighted(panel) == [False, False, False, True]


def test_the_price_has_a_column_in_which_nothing_is_bold():
    comparison = simulated_runs.short_behind_long()
    _, price = charts.comparison(comparison).axes
    assert labels(price) == [comparison.verdict.price.measure.text(result) for result in comparison]
    assert {text.get_fontweight() for text in price.texts} == {"normal"}


def test_duplicates_get_a_column_even_if_they_do_not_decide():
    first, second = took(2.0, 3.0)
    chart = charts.comparison(Comparison((replace(first, done_twice=3), second)))
    assert labels(panels(chart)["Done twice"]) == ["3", "0"]


@pytest.mark.parametrize("compact", [False, True])
def test_long_names_and_every_kind_of_trouble_do_not_make_texts_collide(compact):
    first, second, third = (
        replace(
            result, name=f"prefetch 10, quorum queue, retry after {number} s", workers=number, done_twice=1
        )
        for number, result in enumerate(took(11.1, 22.2, 33.3), start=1)
    )
    chart = charts.comparison(Comparison((replace(first, done=2, lost=4), second, third)), compact=compact)
    assert text_problems(chart) == []
    assert "worker-seconds" in chart.sentence


def test_a_long_headline_is_written_in_full():
    comparison = Comparison(tuple(replace(result, name=f"{result.name} {'x' * 40}") for result in took(2, 3)))
    chart = charts.comparison(comparison)
    assert comparison.headline in all_text(chart)
    assert text_problems(chart) == []


def test_a_winner_with_a_larger_team_is_shown_with_its_cost():
    tasks = workload(2.0, 1.0, 1.0)
    chart = charts.comparison(Comparison((simulated("one", tasks, 1), simulated("six", tasks, 6))))
    assert lengths(panels(chart)["Cost in worker-seconds"]) == pytest.approx([4, 12])


@pytest.mark.parametrize("options", [{}, {"compact": True}, {"title": "Mine"}])
@pytest.mark.parametrize("is_random", [True, False])
def test_the_picture_says_once_that_a_lead_may_be_chance(is_random, options):
    close = took(2.0, 2.2, about={"random_workload": is_random})
    lossy = replace(close.results[0], name="lossy", done=5, lost=1)
    for comparison in (close, Comparison((*close, lossy))):
        assert all_text(charts.comparison(comparison, **options)).count("may be chance") == is_random


@pytest.mark.parametrize("tab", ["Verdict", "Timeline", "Tasks per worker"])
def test_long_names_are_wrapped_and_not_cut(tab):
    names = [f"autoscale 1 to 10, ready only, startup 2 s, grace {grace} s" for grace in range(6)]
    results = [replace(result, name=name) for result, name in zip(took(2, 3, 4, 5, 6, 7), names, strict=True)]
    chart = charts.comparison_charts(Comparison(tuple(results)))[tab]()
    assert all(name in all_text(chart) for name in names)
    assert text_problems(chart) == []


def table(*columns):
    comparison = took(2.0, 3.0)
    return render(
        lambda target: draw_table(target.chart("Title", "", (8.75, 3.125)), comparison, columns, [])
    )


def seconds(heading, *times):
    return Column(heading, [Entry(f"{time} s", time) for time in times], unit="seconds")


def test_columns_with_the_same_unit_share_a_scale():
    chart = table(seconds("First", 3.8, 12.1), seconds("Second", 6.2, 3.1))
    scales = [
        bar.get_window_extent().width / bar.get_width() for panel in chart.axes for bar in panel.patches
    ]
    assert scales == pytest.approx([scales[0]] * 4)
    assert text_problems(chart) == []


def test_a_column_that_would_flatten_the_first_one_keeps_only_its_numbers():
    first, second = table(seconds("First", 0.1, 0.3), seconds("Second", 20, 30)).axes
    assert first.get_xlim()[1] < 0.6
    assert lengths(second) == [0, 0]
    assert labels(second) == ["20 s", "30 s"]


@pytest.mark.parametrize("fillers", [0, 8])
def test_hollow_bars_are_explained_only_if_their_column_fits(fillers):
    last = Column("Last", [Entry("1", 1, lost_on="order"), Entry("2", 2)])
    chart = table(*[seconds("Unbreakable", 1, 2)] * fillers, last)
    assert ("Hollow" in all_text(chart)) == ("Last" in panels(chart)) == (not fillers)


def test_with_a_deadline_a_winner_that_left_tasks_undone_has_no_hollow_bar():
    lossy = simulated("lossy", workload(*[1.0] * 6), 6, lost=1)
    comparison = Comparison((lossy, simulated("slow", workload(*[1.0] * 6), 1))).with_goal(deadline=1.5)
    assert [result.name for result in comparison.verdict.winners] == ["lossy"]
    chart = charts.comparison(comparison)
    assert not any(hollow(panels(chart)["Cost in worker-seconds"]))


def test_long_names_break_after_their_first_comma():
    names = ["prefetch 1, requeue on error, quorum", "prefetch 1, retry after 0.5 s, 4 attempts"]
    results = [
        replace(result, name=name, done=5, lost=1, done_twice=1)
        for result, name in zip(took(2, 3), names, strict=True)
    ]
    shown = charts.comparison(Comparison(tuple(results)), compact=True).axes[0].get_yticklabels()
    assert [name.get_text().split("\n")[0] for name in shown] == ["★ prefetch 1,", "prefetch 1,"]
