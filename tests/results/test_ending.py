"""How a run ended: where its tasks are, who finished them, and what a live picture's sightings change."""

from collections import Counter

import pytest
from support import tapped_runs
from support.made_up_runs import some_history
from support.simulated_runs import scripted, took, workload

from labkit.ledger import Kind, Ledger, Outcome
from labkit.ledger.task_states import DONE, HANDED_OVER, LOST, WAITING
from labkit.results import Run
from labkit.results.facts import RunFacts
from labkit.results.measures import SWEEP_TIME, THROUGHPUT, TOTAL_TIME
from labkit.results.tally import REJECTED, RETRYING, Sightings, ending_of, tally_of
from labkit.results.verdict import Standing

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


def test_refused_repeated_and_unacknowledged_tasks_are_told_apart():
    attempts = [
        (1, "Ada", 0, 0, 1, (Kind.FAILED, Kind.REJECTED)),
        (2, "Ada", 1, 1, 2, (Kind.FAILED, Kind.DELAYED)),
        (3, "Ben", 0, 0, 1, (Kind.FINISHED,)),
        (4, "Ben", 1, 1, 2, (Kind.FINISHED,)),
        (3, "Ada", 3, 3, 4),
    ]
    events = [
        (2.5, Kind.CRASHED, None, "Ben"),
        (5, Kind.BROKER_DOWN, None, None),
        (6, Kind.BROKER_UP, None, None),
    ]
    ending = ending_of(scripted("run", workload(*[1.0] * 5), attempts, events).facts, Sightings())
    assert list(ending.tally.places) == [REJECTED, RETRYING, DONE, WAITING, WAITING]
    assert len({*range(len(Outcome)), REJECTED, RETRYING}) == len(Outcome) + 2
    assert list(ending.tally.tasks(REJECTED)) == [0]
    assert list(ending.tally.tasks(WAITING)) == [3, 4]
    assert ending.tally.done_twice() == [2]
    assert ending.tally.done_but_queued() == [3]
    assert ending.finished == {"Ada": 1, "Ben": 2}
    assert ending.repeated_deliveries == {2: 2}
    assert (ending.crashed, ending.restarts, ending.duration, ending.done_word) == (["Ben"], 1, 4, "done")


def test_a_worker_that_left_before_the_first_task_has_no_part_in_the_ending():
    ledger = tapped_runs.ledger(
        (0, "Ben", "on", "manual"), (1, "Ben", "crash"), (2, "Ada", "on", "manual"), (3, None, "publish", 1)
    )
    ending = ending_of(RunFacts(ledger, {}), Sightings())
    assert (ending.crashed, ending.finished, ending.duration) == ([], {"Ada": 0}, 0)


def test_only_a_program_that_the_lab_started_is_known_to_have_crashed():
    facts = RunFacts(tapped_runs.killed(), {})
    unseen = ending_of(facts, Sightings())
    assert (unseen.crashed, unseen.done_word) == ([], "acknowledged")
    names = {"worker.py", "worker.py 2"}
    seen = ending_of(facts, Sightings(programs=names, observed=names))
    assert (seen.crashed, seen.done_word) == (["worker.py 2"], "done")
    assert ending_of(facts, Sightings(observed={"worker.py"})).done_word == "acknowledged"


def test_printed_reports_refine_the_outcome_without_changing_the_facts():
    deliveries = [(2, "auto.py", what, number) for number in (1, 2, 3) for what in ("publish", "to")]
    facts = RunFacts(tapped_runs.ledger((0, "auto.py", "on", "handed over"), *deliveries), {})
    sightings = Sightings({0: DONE, 1: DONE, 2: LOST}, Counter({0: 1, 1: 2}), 7.0, {"auto.py": 3})
    ending = ending_of(facts, sightings)
    assert list(ending.tally.places) == [DONE, DONE, LOST]
    assert (ending.tally.done_twice(), ending.duration, ending.finished) == ([1], 5, {"auto.py": 3})
    assert tally_of(facts, Sightings()).count(HANDED_OVER) == 3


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
