"""How a run ended: where its tasks are, who finished them, and what a live picture's sightings change."""

from collections import Counter

import pytest
from support.results.made_up_runs import some_history
from support.results.simulated_runs import took

from labkit.ledger import Kind, Ledger, Outcome
from labkit.ledger.task_states import LOST
from labkit.results import Run
from labkit.results.explanation.tally import REJECTED, Sightings, tally_of
from labkit.results.ranking.measures import SWEEP_TIME, THROUGHPUT, TOTAL_TIME
from labkit.results.ranking.verdict import Standing

pytestmark = pytest.mark.quick


@pytest.mark.parametrize("seed", range(4))
def test_the_tally_agrees_with_the_events_and_survives_saving(seed, tmp_path):
    ledger = Ledger()
    list(some_history(seed, ledger, moves=150))
    run = Run("random", ledger)
    tally = tally_of(run.facts, Sightings())
    for place, outcome in enumerate(Outcome):
        places = (LOST, REJECTED) if place == LOST else (place,)
        assert tally.count(*places) == len(ledger.task_ids(outcome))
    finishes = Counter(event.task_id for event in ledger.events({Kind.FINISHED}))
    assert [tally.times_done(task) for task in range(tally.total)] == [
        finishes[task_id] for task_id in ledger.task_ids()
    ]
    saved = Run.load(run.save(tmp_path / "run.jsonl"))
    assert tally_of(saved.facts, Sightings()).places == tally.places


def test_a_standing_lists_the_best_first_and_needs_comparable_runs():
    results = took(4.3, 4.0, 4.1, 4.5).results
    assert [result.name for result in Standing.of(results, TOTAL_TIME).leaders] == ["b", "c"]
    for measure in (SWEEP_TIME, THROUGHPUT):
        assert [result.name for result in Standing.of(results, measure).leaders] == ["b", "c", "a"]
    assert Standing.of(results, TOTAL_TIME).doubt is None
    assert Standing.of(took(1.0, 2.0, done=3).results, TOTAL_TIME) == ([], None)
    sped_up = took(0.02, 0.04, about={"speed_up": 1000}).results
    assert Standing.of(sped_up, TOTAL_TIME).doubt.reason == "speed-up"
    mixed = Standing.of([results[0], sped_up[0]], TOTAL_TIME)
    assert (mixed.leaders, mixed.doubt.reason) == ([], "workloads")


@pytest.mark.parametrize(
    ("seconds", "speed_up", "text"), [(0.004, 1, "1,500"), (0.5, 1, "12"), (4, 1, "1.5"), (4, 100, "0.015")]
)
def test_throughput_is_in_the_workloads_own_units(seconds, speed_up, text):
    assert THROUGHPUT.text(took(seconds, about={"speed_up": speed_up})[0]) == text
