"""How a run ended: where its tasks are, who finished them, and what a live picture's sightings change."""

from collections import Counter

import pytest
from support.results.made_up_runs import some_history

from labkit.ledger import Kind, Ledger, Outcome
from labkit.ledger.task_states import LOST
from labkit.results import Run
from labkit.results.explanation.tally import REJECTED, Sightings, tally_of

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
