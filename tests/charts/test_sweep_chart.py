"""The sweep shows which prefetch suits long tasks, and which suits tiny ones."""

from dataclasses import replace

import pytest
from support.simulated_runs import took

from labkit import charts
from labkit.errors import UsageError
from labkit.results.comparison import Comparison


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
