"""The sweep shows which prefetch suits long tasks, and which suits tiny ones."""

import re
from dataclasses import replace

import pytest
from support.results.simulated_runs import took

from labkit import charts
from labkit.errors import UsageError
from labkit.results.comparisons.comparison import Comparison


@pytest.fixture(scope="module")
def comparison():
    unlimited, fair = took(4.0, 2.5)
    return Comparison(
        (replace(unlimited, settings={"prefetch": None}), replace(fair, settings={"prefetch": 1}))
    )


def test_the_sweep_says_which_prefetch_was_best_for_long_and_for_tiny_tasks(comparison):
    chart = charts.sweep(comparison, comparison)
    for result in comparison:
        assert f"{result.makespan:.2f} s" in chart.sentence
        assert f"{result.throughput:,.0f}" in chart.sentence
    assert chart.title.startswith("Long tasks are fastest with prefetch 1")
    assert chart.png().startswith(b"\x89PNG")


def test_a_sweep_without_a_difference_says_so_and_one_with_different_prefetches_is_refused(comparison):
    one = comparison[0]
    same = Comparison((one, replace(one, settings={**one.settings, "prefetch": 7})))
    chart = charts.sweep(same, same)
    assert chart.title == "The prefetch count made no difference"
    assert [sum("best" in one.get_text() for one in panel.texts) for panel in chart.axes] == [1, 1]
    with pytest.raises(UsageError):
        charts.sweep(comparison, Comparison(comparison.results[:1]))


def sweep_of(*times, about=None, **last_changes):
    """Return the chart of prefetch 1, 2 and so on, which took these seconds on both workloads."""
    results = [
        replace(result, settings={"prefetch": prefetch})
        for prefetch, result in enumerate(took(*times, about=about), 1)
    ]
    results[-1] = replace(results[-1], **last_changes)
    comparison = Comparison(tuple(results))
    return charts.sweep(comparison, comparison)


def remarks(chart):
    return [
        re.findall(r"\((\w+)\)", " ".join(text.get_text() for text in panel.texts)) for panel in chart.axes
    ]


def test_a_prefetch_count_within_a_tenth_of_the_best_is_close():
    assert remarks(sweep_of(4.3, 4.0, 4.5)) == [["close", "best"]] * 2


def test_a_run_that_stopped_early_is_not_the_fastest():
    chart = sweep_of(4.0, 8.0, 1.0, done=2)
    assert remarks(chart) == [["best", "unfinished"]] * 2
    assert "3" not in chart.title


def test_the_sweep_names_no_best_if_a_speed_up_hides_the_difference():
    chart = sweep_of(0.02, 0.04, about={"speed_up": 1000})
    assert remarks(chart)[0] == ["unclear", "unclear"]
    assert chart.title.startswith("The lab can't tell")
