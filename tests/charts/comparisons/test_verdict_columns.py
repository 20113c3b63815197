"""The verdict chart shows what the verdict rests on, and claims no more than it does."""

from dataclasses import replace

import pytest
from support.charts.chart_text import words, written
from support.results import simulated_runs
from support.results.simulated_runs import simulated, took, workload

from labkit import charts
from labkit.charts.comparisons.comparison_columns import columns_of
from labkit.ledger import Kind, Ledger
from labkit.results.comparisons.comparison import Comparison, Result
from labkit.results.one_run.run import Run
from labkit.results.ranking.measures import LONGEST_WAIT

pytestmark = pytest.mark.quick


def columns(comparison):
    shown = columns_of(comparison.verdict, [None] * len(comparison))
    return {column.heading: [entry.label for entry in column.entries] for column in shown}


def best(comparison):
    shown = columns_of(comparison.verdict, [None] * len(comparison))
    return [entry.label for column in shown for entry in column.entries if entry.best]


def stuck_task(**about):
    """Return a comparison in which one task waits behind a long one, and nothing else differs."""
    tasks = workload(4.0, *[{"cost": 0.05, "delay": 0.1}] * 39)
    stuck = simulated("stuck", tasks, 2, assign=lambda index, task: int(index > 1), about=about)
    return Comparison((stuck, simulated("free", tasks, 2, about=about)))


def test_a_tie_breaker_gets_a_column_only_if_it_decides():
    assert columns(stuck_task())[LONGEST_WAIT.heading] == ["3.9 s", "0 s"]
    assert best(stuck_task()) == ["0 s"]
    assert LONGEST_WAIT.heading not in columns(simulated_runs.uneven())


def test_a_doubt_has_its_measure_in_the_chart_but_no_star_and_no_best_value():
    tasks = workload(4.0, *[{"cost": 0.05, "delay": 0.1}] * 39)
    options = {"speeds": [1, 1], "about": {"speed_up": 1000}}
    comparison = Comparison(
        (simulated("a", tasks, 2, fetch=0.004, **options), simulated("b", tasks, 2, **options))
    )
    assert comparison.verdict.doubt.measure.heading in columns(comparison)
    different_workloads = Comparison((simulated("a", workload(1.0)), simulated("b", workload(5.0))))
    for unclear in (comparison, different_workloads):
        assert best(unclear) == []
        assert "★" not in " ".join(words(charts.comparison(unclear)))


def test_duplicates_come_first_and_have_one_column():
    first, second = stuck_task()
    shown = columns(Comparison((replace(first, done_twice=9), second)))
    assert list(shown)[:2] == ["Done twice", "Total time"]
    assert shown["Done twice"] == ["9", "0"]
    assert shown["Total time"] == ["4.0 s", "4.0 s"]
    assert next(iter(columns(took(2.0, 3.0, about={"focus": "safety"}, done_twice=1)))) == "Done twice"


def test_the_baseline_is_marked():
    first, second = took(2.0, 3.0)
    second.run.about["baseline"] = True
    chart = charts.comparison([first.run, second.run])
    assert [text.split()[0] for text in words(chart) if "baseline" in text] == ["b"]


def test_waits_at_a_worker_that_holds_several_tasks_are_unknown():
    tasks = workload({"cost": 2.0, "task_class": "long"}, {"cost": 1.0, "task_class": "short"})
    events = [(0.0, Kind.CONNECTED, None, "app", "foreign")]
    events += [(0.0, Kind.PUBLISHED, task.id, None, None) for task in tasks]
    events += [(0.0, Kind.DELIVERED, task.id, "app", None) for task in tasks]
    events += [(2.0, Kind.ACKNOWLEDGED, "t-1", "app", None), (3.0, Kind.ACKNOWLEDGED, "t-2", "app", None)]
    ledger = Ledger.from_events(events)
    ledger.add(tasks)
    shown = columns(Comparison((Result.from_run(Run("holding", ledger)), simulated("seen", tasks, 1))))
    assert shown["Wait: short tasks"] == ["unknown", "2.0 s"]
    assert shown["Time to finish: short tasks"] == ["3.0 s", "3.0 s"]


def test_a_long_headline_is_written_in_full():
    renamed = [
        replace(result, name=f"{result.name} {'x' * 40}") for result in simulated_runs.short_behind_long()
    ]
    comparison = Comparison(tuple(renamed))
    chart = charts.comparison(comparison)
    (title,) = (text for text in written(chart) if " ".join(text.get_text().split()) == comparison.headline)
    box = title.get_window_extent(chart.canvas.get_renderer())
    assert chart.bbox.contains(*box.min) and chart.bbox.contains(*box.max)


def test_a_band_of_the_timeline_is_as_long_as_its_label_says():
    late = simulated("late", workload(1.0, 1.0), 1, head_start=5.0)
    chart = charts.timeline(Comparison((late,)))
    assert "2.0 s" in words(chart)
    *timeline, _ = chart.axes[0].collections  # without the strategy's stripe
    for bars in timeline:
        assert max(path.vertices[:, 0].max() for path in bars.get_paths()) == pytest.approx(2.0)
