"""Stopping the workers at the end of an experiment isn't part of the run."""

import pytest
from support.waiting import until

from labkit import Run, live, tables, tasks
from labkit.ledger import Kind, Ledger, Outcome
from labkit.live.scenes.played_run import PlayedRun


def ready_and_held(scene):
    held = [worker["waiting"] + bool(worker["current"]) for worker in scene["workers"]]
    return scene["queues"][0]["count"], held


def test_messages_that_were_never_acknowledged_stay_with_their_workers(lab, tmp_path):
    queue = lab.queue("emails")
    with live.watch(lab) as view:
        lab.workers(2, queue, ack="forgotten", loads=False)
        original = lab.run(tasks.equal(6, cost=1), queue)
    assert ready_and_held(view.scene) == (0, [3, 3])
    for run in (original, Run.load(original.save(tmp_path / "run.jsonl"))):
        facts = run.facts
        assert (facts.counts.in_flight, facts.counts.waiting, facts.counts.problems) == (6, 0, ())
        assert [record.state for record in facts.records.values()] == ["connected"] * 2
        assert not facts.ledger.actions
        assert "6 still with" in run.summary()
        assert tables.task_history(run, "1").outcome is Outcome.IN_FLIGHT
        assert {cell.result for row in tables.who_had_what(run).rows.values() for cell in row} == {"unacked"}
        played = PlayedRun(run)
        played.seek(played.length)
        assert ready_and_held(played.picture().scene()) == (0, [3, 3])
        # Released notebooks assert this.
        assert run.counts.waiting == 6


@pytest.mark.parametrize("ending", ["abandon", "close"])
def test_the_picture_of_an_unfinished_experiment_ends_before_the_cleanup(lab, ending):
    with lab.lane("unfinished") as lane:
        queue = lane.queue("emails")
        ledger = lane.ledger
        with live.watch(lane) as view:
            lane.workers(1, queue, ack="forgotten", prefetch=2, loads=False)
            lane.publish(queue, tasks.equal(5, cost=1))
            until(lambda: ledger.counts().in_flight == 2, "two deliveries")
            getattr(lane, ending)()
    assert ready_and_held(view.scene) == (3, [2])


def test_later_findings_count_unless_the_cleanup_caused_them():
    ledger = Ledger()
    ledger.record(Kind.CONNECTED, worker="Ada")
    for task_id in ("held", "expired", "queued"):
        ledger.record(Kind.PUBLISHED, task_id)
    ledger.record(Kind.DELIVERED, "held", "Ada")
    ledger.record_cleanup()
    run = Run("run", ledger)
    assert run.facts.counts.waiting == 2
    ledger.record(Kind.CRASHED, worker="Ada")
    ledger.record(Kind.DEAD_LETTERED, "held")
    ledger.record(Kind.LOST, "expired")
    ledger.record_depths({"emails": 0})
    facts = run.facts
    assert list(facts.ledger.outcomes().values()) == [Outcome.IN_FLIGHT, Outcome.LOST, Outcome.WAITING]
    assert not facts.faults
    assert len(tables.task_history(run, "held").entries) == 2
    assert len(facts.counts.problems) == 1
