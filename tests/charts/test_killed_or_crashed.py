"""Every chart says "killed" of a worker that the lab killed, and "crashed" only of one that died on its own."""

import pytest
from support.charts.chart_text import words
from support.loads.sampled_runs import crowd
from support.results.stories import story

from labkit import Run, charts

STEPS = """Ada connected: manual; +0 Ben connected: manual; +0 published 1 2 3
    +0.1 Ada delivered 1 3; +0 Ben delivered 2; +0 Ben started 2; +0.5 Ada completes 1 3; {action} +0.1 Ben crashed
    +0.1 Ada redelivered 2; +0.5 Ada completes 2"""


@pytest.mark.parametrize(
    ("action", "said", "not_said"),
    [
        ("+0.1 lab kill Ben;", "killed", "crash"),
        ("+0.1 lab planned_crash Ben;", "crash", "killed"),
        ("", "crash", "killed"),
    ],
)
def test_the_word_for_a_dead_worker_depends_on_what_the_lab_did(action, said, not_said):
    ledger = story(STEPS.format(action=action)).ledger
    runs = [Run(name, ledger, crowd(7).loads) for name in ("first", "second")]
    totals = charts.comparison_charts(runs)["Tasks per worker"]
    for chart in (charts.timeline(runs[0]), charts.timeline(runs), charts.loads(runs[0]), totals()):
        text = " ".join([*words(chart), chart.sentence])
        assert said in text and not_said not in text, text
