"""The last caption of a picture gives the same numbers as the run's facts, whatever happened."""

import re

import pytest
from support.made_up_runs import some_history

from labkit.ledger import Ledger
from labkit.live.picture import Picture
from labkit.live.run_state import RunState
from labkit.results import Run

pytestmark = pytest.mark.quick


@pytest.mark.parametrize("seed", range(10))
def test_the_last_caption_agrees_with_the_facts(seed):
    ledger = Ledger()
    list(some_history(seed, ledger))
    state = RunState(ledger)
    state.read()
    caption = Picture(state, now=ledger.now(), final=True).scene()["caption"]
    counts = Run("random", ledger).facts.counts

    def shown(words):
        return sum(map(int, re.findall(rf"(\d+)(?: of \d+ tasks)? (?:was|were|is|are) (?:{words})", caption)))

    assert f"{counts.done} of {counts.total} tasks" in caption
    # The ledger counts a task that was rejected and discarded as lost.
    assert shown("lost|rejected") == counts.lost
    assert shown("dead-lettered") == counts.dead_lettered
    assert shown("still queued") == counts.waiting
    assert shown("still with a worker") == counts.in_flight
