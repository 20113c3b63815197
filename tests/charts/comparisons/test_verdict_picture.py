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
from labkit.charts.comparisons.bar_table import WINNER_BAR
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


def test_a_run_that_left_tasks_undone_has_no_bar_for_the_deciding_time():
    lossy, fast, slow = took(1.0, 2.0, 3.0)
    times, undone = charts.comparison(Comparison((replace(lossy, done=4, lost=2), fast, slow))).axes
    assert lengths(times) == pytest.approx([0, 2, 3])
    assert labels(undone) == ["2 lost", "0", "0"]


def test_runs_that_left_the_same_number_of_tasks_undone_keep_their_bars():
    times, undone = charts.comparison(took(2.0, 3.0, done=5, lost=1)).axes
    assert lengths(times) == pytest.approx([2, 3])
    assert lengths(undone) == [1, 1]


def test_undone_tasks_come_first_if_they_decide_and_their_runs_times_are_hollow():
    chart = charts.comparison(simulated_runs.crash())
    assert labels(chart.axes[0]) == ["10 lost", "0", "5 stranded"]
    assert [bar.get_linestyle() != "solid" for bar in panels(chart)["Total time"].patches] == [
        True,
        False,
        True,
    ]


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
