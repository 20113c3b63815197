"""The sweep shows which prefetch suits long tasks, and which suits tiny ones."""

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


def test_the_sweep_shows_the_total_times_and_the_throughputs(comparison):
    chart = charts.sweep(comparison, comparison)
    for result in comparison:
        assert f"{result.makespan:.2f} s" in chart.sentence
        assert f"{result.throughput:,.0f}" in chart.sentence
    times, rates = ([bar.get_width() for bar in panel.patches] for panel in chart.axes)
    assert times == [4.0, 2.5]
    assert rates == [result.throughput for result in comparison]
    assert chart.png().startswith(b"\x89PNG")


def test_comparisons_with_different_prefetch_counts_are_refused(comparison):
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


def test_a_run_that_stopped_early_gets_no_bar():
    chart = sweep_of(4.0, 8.0, 1.0, done=2)
    assert [len(panel.patches) for panel in chart.axes] == [2, 2]


@pytest.mark.parametrize(("seconds", "speed_up", "rate"), [(0.004, 1, "1,500"), (4.0, 10, "0.15")])
def test_the_throughput_is_in_the_workloads_own_time(seconds, speed_up, rate):
    chart = sweep_of(seconds, about={"speed_up": speed_up})
    assert [text.get_text() for text in chart.axes[1].texts] == [rate]
