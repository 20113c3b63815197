"""How long workers were busy, absent and paused, and which attempts their exits cut short."""

import pytest
from support.results.simulated_runs import scripted, workload
from support.results.tapped_runs import ledger as tapped
from support.results.teams import run_with_team

from labkit.ledger import Kind
from labkit.results.run_facts import cost
from labkit.results.run_facts.cost import interruptions
from labkit.results.run_facts.facts import RunFacts
from labkit.results.run_facts.scaling import Scaling, Shift

pytestmark = pytest.mark.quick


def test_a_pause_is_neither_work_nor_a_chance_to_work():
    attempts = [(1, "Ada", 1, 1, 7), (2, "Ada", 8, 8, 10), (3, "Ben", 0, 0, 5)]
    pause = [(2, Kind.PAUSED, None, "Ada"), (5, Kind.RESUMED, None, "Ada")]
    facts = scripted("paused", workload(1, 1, 1), attempts, pause).facts
    assert [facts.working_time(attempt) for attempt in facts.attempts] == [5, 3, 2]
    assert facts.busy_seconds == {"Ada": 5, "Ben": 5}
    assert facts.busy_shares == pytest.approx({"Ada": 5 / 7, "Ben": 5 / 10})


def test_a_workers_share_leaves_out_the_time_before_it_joined_and_while_it_was_away():
    attempts = [(1, "Ada", 2, 2, 3), (2, "Ada", 7, 7, 8), (3, "Ben", 0, 0, 10)]
    away = [
        (4, Kind.CRASHED, None, "Ada"),
        (6.5, Kind.CONNECTED, None, "Ada"),
        (9, Kind.STOPPED, None, "Ada"),
    ]
    facts = scripted("away", workload(1, 1, 1), attempts, away, late={"Ada": 1}).facts
    assert facts.busy_shares == pytest.approx({"Ada": 2 / 5.5, "Ben": 1})
    assert facts.busy_share("Ada", 5, 9) == pytest.approx(2 / 2.5)
    assert facts.busy_share("Ada", 1, 5) == pytest.approx(2 / 3)
    assert facts.reconnected == ["Ada"]


def test_the_slots_of_a_program_behind_a_tap_are_added_up():
    ledger = tapped(
        (0, "pool", "on", "foreign 2"),
        (0, "single", "on", "foreign 1"),
        (1, "pool", "to", 1),
        (2, "pool", "to", 2),
        (1, "single", "to", 3),
        (3, "single", "ack", 3),
        (4, "pool", "ack", 1),
        (6, "pool", "ack", 2),
        published=3,
    )
    facts = run_with_team("a", ledger, about={"slots": {"pool": 2}}).facts
    assert facts.busy_seconds == {"pool": 7, "single": 2}
    assert facts.busy_per_slot == {"pool": 3.5, "single": 2}


@pytest.mark.parametrize(
    ("leaving", "at", "cut_short"),
    [("crash", 2.1, ["message#2"]), ("stop", 2.25, []), ("stop", 2.3, ["message#2"]), ("cut", 3, [])],
)
def test_a_program_that_exits_right_after_an_ack_had_not_started_its_next_task(leaving, at, cut_short):
    deliveries = [(1, "worker.py", "to", number) for number in (1, 2, 3)]
    ledger = tapped(
        (0, "worker.py", "on", "foreign 1"),
        *deliveries,
        (2, "worker.py", "ack", 1),
        (at, "worker.py", leaving),
        published=3,
    )
    assert [attempt.task_id for attempt in interruptions(RunFacts(ledger, {}))] == cut_short


def test_each_exit_of_a_program_cuts_short_only_the_task_that_it_held_then():
    ledger = tapped(
        (0, "worker.py", "on", "foreign 1"),
        (1, "worker.py", "to", 1),
        (2, "worker.py", "stop"),
        (3, "worker.py", "on", "foreign 1"),
        (3, "worker.py", "to", 2),
        (4, "worker.py", "ack", 2),
        (4, "worker.py", "to", 3),
        (5, "worker.py", "crash"),
        published=3,
    )
    attempts = interruptions(RunFacts(ledger, {}))
    assert [(attempt.task_id, attempt.ended) for attempt in attempts] == [("message#1", 2), ("message#3", 5)]


def test_a_program_is_judged_by_its_own_last_answer_before_each_exit():
    ledger = tapped(
        (0, "pool", "on", "foreign 2"),
        (1, "pool", "to", 1),
        (1, "pool", "to", 2),
        (2, "pool", "ack", 1),
        (2, "pool", "stop"),
        (3, "pool", "on", "foreign 2"),
        (4, "pool", "to", 3),
        (4.125, "pool", "stop"),
        (5, "pool", "on", "foreign 2"),
        (5, "pool", "to", 4),
        (5, "pool", "to", 5),
        (5, "pool", "to", 6),
        (6, "pool", "crash"),
        published=6,
    )
    attempts = interruptions(run_with_team("a", ledger, about={"slots": {"pool": 2}}).facts)
    assert [attempt.task_id for attempt in attempts] == ["message#4", "message#5"]


def test_only_the_interruptions_of_workers_that_the_scaler_dismissed_are_its_doing():
    attempts = [(1, "Ada", 0, 0, 4, ()), (2, "Ben", 0, 1, 3, ())]
    exits = [(4, Kind.CRASHED, None, "Ada"), (3, Kind.STOPPED, None, "Ben")]
    scaling = Scaling(0.0, (), (Shift("Ada", 0.0, left=4.0), Shift("Ben", 0.0, 2.0, 3.0))).to_about()
    scaled = scripted("scaled", workload(5, 5), attempts, exits, scaling=scaling).facts
    assert [attempt.worker for attempt in interruptions(scaled)] == ["Ben", "Ada"]
    assert [attempt.worker for attempt in cost.scaler_interruptions(scaled)] == ["Ben"]
    assert cost.scaler_interruptions(scripted("fixed", workload(5, 5), attempts, exits).facts) == []


@pytest.mark.parametrize(("ending", "end"), [([Kind.FAILED, Kind.REQUEUED], 5), ([], 2)])
def test_an_unfinished_run_lasts_until_the_last_attempt_that_ended(ending, end):
    attempts = [(1, "Ada", 0, 0, 2), (2, "Ada", 3, 3, 5, ending)]
    assert cost.end_of_run(scripted("a", workload(1, 1), attempts).facts) == end


def test_a_task_that_a_program_still_holds_does_not_prolong_the_run():
    steps = [(0, "Ada", "to", 1), (1, "Ada", "ack", 1), (3, "Ada", "to", 2)]
    assert cost.end_of_run(RunFacts(tapped((0, "Ada", "on", "foreign 1"), *steps, published=2), {})) == 1


def test_a_worker_runs_from_each_start_until_its_exit_but_only_during_the_run():
    events = [
        (2, Kind.DISCONNECTED, None, "Ben"),
        (3, Kind.CONNECTED, None, "Ben"),
        (4, Kind.CRASHED, None, "Ben"),
        (4, Kind.CONNECTED, None, "Ben"),
        (6, Kind.STOPPED, None, "Ben"),
    ]
    tasks = workload({"cost": 8, "delay": 1})
    facts = scripted("a", tasks, [(1, "Ada", 1, 1, 9)], events, late={"Ben": 0, "Cy": 9}).facts
    assert cost.running_periods(facts) == [("Ada", 0, 8), ("Ben", 0, 3), ("Ben", 3, 5)]
    assert dict(cost.team_sizes(facts)) == {0: 2, 3: 2, 5: 1, 8: 0}
    assert (cost.worker_seconds(facts), cost.peak_workers(facts)) == (13, 2)


def test_a_run_without_workers_costs_nothing():
    facts = RunFacts(tapped(published=1), {})
    assert (cost.worker_seconds(facts), cost.peak_workers(facts)) == (0, 0)
