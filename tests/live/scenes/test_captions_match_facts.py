"""A picture's caption and its queues describe the moment that the picture shows."""

import re
from itertools import islice

import pytest
from support.results.made_up_runs import some_history
from support.results.simulated_runs import scripted, workload

from labkit.ledger import Kind, Ledger
from labkit.live.scenes.picture import Picture
from labkit.live.scenes.scene_text import scene_text
from labkit.live.state.run_state import RunState

pytestmark = pytest.mark.quick


def last_caption(state):
    return Picture(state, now=state.ledger.now(), final=True).scene()["caption"]


@pytest.mark.parametrize("seed", range(5))
def test_a_picture_that_is_closed_early_describes_the_moment_that_it_shows(seed):
    ledger = Ledger()
    state = RunState(ledger)
    moves = some_history(seed, ledger)
    list(islice(moves, 200))
    state.read()
    then = last_caption(state)
    list(moves)
    assert last_caption(state) == then
    state.read()
    assert last_caption(state) != then


def test_a_restart_after_the_last_task_does_not_count_as_time_spent_on_the_tasks():
    outage = [(5.0, Kind.BROKER_DOWN, None, None), (9.0, Kind.BROKER_UP, None, None)]
    run = scripted("late restart", workload(1.0), [(1, "Ada", 0.0, 0.0, 2.0)], outage).run
    state = RunState(run.ledger)
    state.read()
    assert re.findall(r"[\d.]+ s", last_caption(state)) == ["2.0 s"]


@pytest.mark.parametrize(
    ("mode", "steps", "ready", "unacked"),
    [
        ("manual", [Kind.STARTED], 0, 1),
        ("manual", [Kind.STARTED, Kind.FINISHED], 0, 1),
        ("manual", [Kind.STARTED, Kind.FINISHED, Kind.ACKNOWLEDGED], 0, 0),
        ("manual", [Kind.ACKNOWLEDGED, Kind.STARTED], 0, 0),
        ("manual", [Kind.STARTED, Kind.REQUEUED], 1, 0),
        ("automatic", [Kind.STARTED], 0, 0),
    ],
)
def test_the_queue_keeps_a_copy_only_until_the_worker_answers(mode, steps, ready, unacked):
    events = [(0, Kind.CONNECTED, None, "Ada", mode), (0, Kind.PUBLISHED, "1", None, None)]
    events += [(1, kind, "1", "Ada", None) for kind in (Kind.DELIVERED, *steps)]
    state = RunState(Ledger.from_events(events))
    state.read()
    scene = Picture(state, now=1).scene()
    (queue,) = scene["queues"]
    assert (queue["count"], queue["unacked"], len(queue["outlines"])) == (ready, unacked, unacked)
    assert scene_text(scene).count("1 unacked") == unacked
