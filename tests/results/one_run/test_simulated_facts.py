"""The facts that come straight from the model's replay are those that its record would give."""

import pickle
from dataclasses import astuple
from operator import attrgetter

import numpy as np
import pandas as pd
import pytest

from labkit import Strategy, tasks
from labkit.bench.model_accuracy import random_scenario
from labkit.compare import simulate
from labkit.ledger import Kind
from labkit.results.one_run.run import Run
from labkit.results.one_run.simulated import Replayed
from labkit.results.run_facts.facts import RunFacts

SHORTCUTS = (
    *("counts", "tasks", "workers", "start", "first_task", "head_start", "downtime", "redelivered", "faults"),
    *("outages", "done_word", "waits_are_known", "evidence", "was_busy", "disruptions", "connections"),
    *("tasks_per_worker", "deliveries_per_worker"),
)


@pytest.mark.parametrize("seed", range(1, 21))
def test_the_facts_of_a_replay_equal_those_of_its_record(seed):
    (result,) = simulate(scenario=random_scenario(seed))
    fast = result.facts
    recorded = RunFacts(fast.ledger, result.run.about)
    for name in SHORTCUTS:
        assert getattr(fast, name) == getattr(recorded, name), name
    assert {setup.kind for setup in result.run.team} == {"simulated"}
    for name in ("arrivals", "busy_seconds"):
        assert getattr(fast, name) == pytest.approx(getattr(recorded, name)), name
    for name in ("ready", "started", "finished", "total", "bursts"):
        assert getattr(fast.times, name) == pytest.approx(getattr(recorded.times, name)), name
    attempts = [sorted(astuple(span) for span in facts.attempts) for facts in (fast, recorded)]
    assert attempts[0] == attempts[1]


def test_what_a_user_writes_to_about_takes_effect_and_is_saved(tmp_path):
    (result,) = simulate(["prefetch"], [2, 1], names=["Ada", "Ben"], workers=2)
    run = result.run
    assert run.facts is result.facts
    run.about |= {"seed": 7, "speed_up": 10}
    run.about["speeds"].clear()
    assert run.facts.workload_seconds(1) == 10
    assert list(run.to_dataframe().worker) == ["Ada", "Ben"]
    loaded = Run.load(run.save(tmp_path / "run.jsonl"))
    assert (loaded.about["seed"], loaded.facts.conditions.speed_up) == (7, 10)


def test_a_replay_times_its_bursts():
    (result,) = simulate(
        ["prefetch"], tasks.bursts(12, 4, 10, cost=1), workers=2, seconds_per_dot=0.5, overhead=0
    )
    recorded = RunFacts(result.facts.ledger, result.run.about)
    assert result.facts.times.burst_tasks == recorded.times.burst_tasks
    assert result.facts.times.bursts == pytest.approx([1.0] * 3)


@pytest.mark.parametrize("per", ["task", "delivery"])
def test_the_columns_of_a_replay_equal_those_of_its_record(per):
    workload = [tasks.timed(cost, key="ab"[cost % 2], delay=0.01) for cost in (5, 1, 3, 2, 4, 1, 1)]
    (result,) = simulate(["prefetch=2"], tasks.workload(workload), speeds=[1, 0.5])
    recorded = Run("recorded", result.run.ledger, about=result.run.about)
    frame = result.run.to_dataframe(per)
    assert frame.out_of_order.any() if per == "task" else len(frame) == 7
    pd.testing.assert_frame_equal(frame, recorded.to_dataframe(per))


@pytest.mark.parametrize(
    ("settings", "steps"),
    [
        ({}, [Kind.STARTED, Kind.FINISHED, Kind.ACKNOWLEDGED]),
        ({"ack_when": "before"}, [Kind.STARTED, Kind.ACKNOWLEDGED, Kind.FINISHED]),
        ({"ack": "automatic"}, [Kind.STARTED, Kind.FINISHED]),
    ],
)
def test_the_record_of_a_replay_has_each_ack_where_the_strategy_sends_it(settings, steps):
    (result,) = simulate([Strategy(**settings)], [1], workers=1)
    events = list(result.run.ledger.events())
    assert [event.kind for event in events] == [Kind.CONNECTED, Kind.PUBLISHED, Kind.DELIVERED, *steps]
    assert (events[0].time, events[0].worker) == (0, "worker-1")


def test_a_faster_replay_has_shorter_times_and_the_same_workers():
    replay = Replayed(np.array([3.0]), np.array([6.0]), np.array([9.0]), np.array([4]))
    assert [column.tolist() for column in astuple(replay.faster(3))] == [[1], [2], [3], [4]]


def test_a_replay_finds_the_tasks_of_each_group_and_survives_pickling():
    workload = tasks.workload([tasks.timed(2, key=key) for key in "aba"])
    (result,) = simulate(["prefetch"], workload, workers=1, overhead=0, seconds_per_dot=1)
    run = pickle.loads(pickle.dumps(result.run))
    waits = [run.facts.waits_of_group(attrgetter("key"), frozenset(key)) for key in "ab"]
    assert [(group.count, group.longest) for group in waits] == [(2, 4), (1, 2)]
    assert run.facts.workload.seconds.tolist() == [2, 2, 2]
    assert (run.name, run.loads.samples) == (result.name, [])


def test_the_waits_of_a_replay_s_groups_equal_those_of_its_record():
    workload = tasks.workload(
        [tasks.timed(2, key=key, delay=0.5) for key in ("b", "a", "", "b", "c", "a", "b")]
    )
    (result,) = simulate(["prefetch"], workload, workers=1, overhead=0, seconds_per_dot=1)

    def group_waits(facts):
        groups = facts.waits_by(attrgetter("key"))
        groups["a or c"] = facts.waits_of_group(attrgetter("key"), frozenset("ac"))
        return [(label, astuple(waits)) for label, waits in groups.items()]

    assert group_waits(result.facts) == group_waits(RunFacts(result.facts.ledger, result.run.about))
    assert group_waits(result.facts)[-1] == ("a or c", (6, 7.5, 3, 7.5, 5, 7.5))


def test_the_overlapping_attempts_of_a_pool_get_lanes_of_their_own():
    (result,) = simulate([Strategy(prefetch=2, concurrency=2)], [3, 1, 1], workers=1, overhead=0)
    long, *short = sorted(result.facts.attempts, key=lambda attempt: attempt.started - attempt.ended)
    assert [attempt.lane for attempt in short] == [1 - long.lane] * 2
