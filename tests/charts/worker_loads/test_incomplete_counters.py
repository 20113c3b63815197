"""Charts draw no conclusion from counters that the management API lost along with a channel."""

from dataclasses import replace

import pytest
from support.charts.chart_text import words
from support.charts.totals_picture import bar_heights
from support.results.simulated_runs import simulated, workload

from labkit import charts
from labkit.charts.drawing.target import Target
from labkit.charts.worker_loads.comparison_totals import draw_totals
from labkit.ledger import Kind, Ledger
from labkit.loads import Load, Loads
from labkit.results.comparisons.comparison import Comparison, Result
from labkit.results.one_run.run import Run

pytestmark = pytest.mark.quick

RESTART = [(2.5, Kind.BROKER_DOWN, None, None, None), (2.6, Kind.BROKER_UP, None, None, None)]
RECONNECT = [(2.0, Kind.DISCONNECTED, None, "Ben", None), (2.0, Kind.CONNECTED, None, "Ben", "manual")]


def undercounted(trouble):
    """Return a run in which each worker received 6 tasks, while the API counted 5 and 2."""
    run = simulated("run", workload(*[1.0] * 12), ["Ada", "Ben"]).run
    events = [
        (event.time, event.kind, event.task_id, event.worker, event.note) for event in run.ledger.events()
    ]
    # Ben is between two tasks at this point.
    position = events.index((2.0, Kind.DELIVERED, "t-6", "Ben", None))
    events[position:position] = trouble
    ledger = Ledger.from_events(sorted(events, key=lambda event: event[0]))
    return Run("run", ledger, replace(run.loads, final={"Ada": Load("Ada", 5, 5), "Ben": Load("Ben", 2, 2)}))


def totals_chart(run):
    return draw_totals(Comparison((Result.from_run(run),)), "", Target())


@pytest.mark.parametrize("trouble", [RESTART, RECONNECT], ids=["restart", "reconnect"])
def test_incomplete_counters_are_replaced_or_marked(trouble):
    run = undercounted(trouble)
    totals = totals_chart(run)
    assert bar_heights(totals) == [[6, 6]]
    assert "incomplete" in charts.loads(run).sentence
    bars = charts.loads(replace(run, loads=Loads(run.loads.final)))
    assert "5" not in bars.title
    assert {"≥5 delivered", "≥2 delivered"} <= set(words(bars))
    for chart in (totals, bars):
        assert "incomplete" in " ".join(words(chart))


def test_a_reconnect_is_not_mistaken_for_slow_statistics():
    run = undercounted(RECONNECT)
    reasons = {row.worker: row.why for row in run.loads.reconcile(run.ledger).rows}
    assert "channel closed" in reasons["Ben"]
    assert "channel closed" not in reasons["Ada"]


def test_an_undisturbed_run_shows_what_the_api_counted():
    run = undercounted([])
    assert bar_heights(totals_chart(run)) == [[5, 2]]
    assert "5 messages to Ada and 2 to Ben" in charts.loads(run).sentence


def test_only_the_totals_that_may_be_too_low_are_marked():
    chart = charts.loads(Loads({"Ada": Load("Ada", 3, 2, at_least=True), "Ben": Load("Ben", 5, 5)}))
    assert {"≥3 delivered", "≥2 acknowledged", "5 delivered"} <= set(words(chart))
    assert "at least 3" in chart.sentence and "at least 5" not in chart.sentence
    assert "3" not in chart.title
