"""When the workers of a run were there, and which of their exits the lab or a scaler caused."""

from math import inf

import pytest
from support.results.stories import story

from labkit.ledger import Kind
from labkit.ledger.interventions import Intervention
from labkit.ledger.lab_actions import Action, Cleanup
from labkit.results.run_facts.facts import RunFacts
from labkit.results.run_facts.run_history import BlindSpot, Stint, history_of
from labkit.results.run_facts.scaling import Scaling, Shift

pytestmark = pytest.mark.quick

# The first task comes after 2 seconds, and the first worker 2 seconds after that.
TEAM = "published 1 2; Ada connected: manual; +0 Ben connected: manual;"
# Ada loses her connection, and with it task 1, 6 seconds after the first task.
ADA_IS_CUT = "published 1 2; Ada connected: foreign 1; Ada delivered 1; lab cut Ada; +0 Ada disconnected;"


def history(steps, zero=None, **about):
    return history_of(story(steps, about=about).facts, zero)


def test_a_stint_lasts_from_a_connection_until_an_exit_before_the_end():
    steps = f"{TEAM} Ben crashed; Ben connected: manual; Ada delivered 1 2; Ada completes 1 2; Ada stopped"
    assert history(steps).stints == [Stint("Ada", 2, 2, inf), Stint("Ben", 2, 2, 4), Stint("Ben", 6, 6, inf)]


def test_a_scalers_stints_include_the_startup():
    steps = """Ada connected: manual; published 1; Ben connected: manual; Ben stopped; Ben connected: manual
        Ben disconnected; Ben connected: manual"""
    shifts = (Shift("Ada", 5), Shift("Ben", 4.5, 5, 6), Shift("Cleo", 7, 8, 9), Shift("Ben", 8))
    assert history(steps, scaling=Scaling(3, (), shifts).to_about()).stints == [
        Stint("Ada", 0, 0, inf),
        Stint("Ben", 0.5, 2, 2),
        Stint("Cleo", 3, 5, 5),
        Stint("Ben", 4, 6, inf),
    ]


def test_what_a_scaler_did_is_neither_a_crash_nor_an_intervention():
    steps = f"{TEAM} Ada delivered 1; Ada started 1; lab kill Ada; Ada crashed; lab kill Ben; Ben crashed"
    shifts = (Shift("Ada", 3, 11, 12, True), Shift("Ben", 3, 17, 18))
    course = history(steps, scaling=Scaling(3, (), shifts).to_about())
    assert course.scaler_kills == [("Ada", 10)]
    assert course.crashes == [("Ben", 14)]
    assert course.interventions == [Intervention(14, Action.KILL, "Ben", Kind.CRASHED)]


def test_an_intervention_is_the_cause_only_of_its_own_effect():
    course = history(f"{TEAM} lab delay Ada; lab kill Ben; Ben crashed")
    kill = Intervention(8, Action.KILL, "Ben", Kind.CRASHED)
    assert [course.cause("Ben", 8), course.cause("Ada", 8), course.cause("Ada", 4)] == [kill, None, None]
    assert course.causes_of(Kind.CRASHED) == [kill]
    assert course.causes_of(None) == [Intervention(4, Action.DELAY, "Ada")]
    assert course.unseen_kills == []


@pytest.mark.parametrize(("zero", "crashes"), [(10, 1), (10.5, 0)])
def test_a_crash_before_zero_is_left_out_but_a_lasting_fault_is_not(zero, crashes):
    course = history(f"{TEAM} lab delay Ada; lab kill Ben; Ben crashed", zero)
    assert len(course.crashes) == len(course.causes_of(Kind.CRASHED)) == crashes
    assert len(course.causes_of(None)) == 1


def test_departures_are_in_the_order_of_their_times():
    assert history(f"{TEAM} Ben crashed; Ada crashed").crashes == [("Ben", 4), ("Ada", 6)]


def test_a_connection_that_is_still_open_lasts_until_the_end():
    course = history(f"{TEAM} Ben stopped; Ada delivered 1; Ada completes 1")
    assert course.connected == [("Ada", 2, 8), ("Ben", 2, 4)]
    assert course.early_acks == {}


def test_the_idle_share_is_not_rounded():
    steps = f"{TEAM} +0 Ada delivered 1; +0 Ben delivered 2; +0 Ada started 1; +0 Ben started 2"
    course = history(f"{steps}; +1 Ben finished 2; +7 Ada finished 1")
    assert course.idlest() == (["Ben"], 0.875)


def test_pauses_count_from_the_first_task_and_begin_before_the_end():
    steps = f"{TEAM} Ada delivered 1; Ben paused; Ben resumed; Ada completes 1; +0 Ben paused"
    assert history(steps).paused == [("Ben", 6, 8)]


def test_an_outage_that_ends_with_the_first_task_or_a_second_from_a_disconnect_explains_nothing():
    steps = f"broker_down; +0 broker_up; +0 {TEAM} Ada disconnected; +1 broker_down; broker_up; +1 Ben disconnected"
    course = history(steps)
    assert course.downtimes == [(5, 7)]
    assert [name for name, _, _ in course.lost_connections] == ["Ada", "Ben"]


def test_a_run_with_hidden_auto_ack_work_lasts_until_the_cleanup():
    ledger = story("published 1; Ada connected: handed over; Ada delivered 1").ledger
    ledger.cleanup = Cleanup(9, len(ledger))
    assert history_of(RunFacts(ledger, {})).end == 7


@pytest.mark.parametrize(
    ("steps", "end"),
    [
        ("Ada connected: foreign 1; Ada disconnected; Ada connected: foreign 1", 8),
        ("lab kill Ben; Ben crashed; Ada crashed", 12),
        ("+0.125 lab kill Ada; broker_down; broker_up", 6.125),
        ("+0.05 lab kill Ada; broker_down; broker_up", None),
        ("+0 Ada connected: foreign 1; broker_down; broker_up", None),
        ("lab cut Ben; Ben disconnected; lab kill Ben; broker_down; broker_up", 16),
    ],
)
def test_a_blind_spot_ends_when_its_own_worker_returns_or_is_killed(steps, end):
    course = history(f"Ben connected: manual; {ADA_IS_CUT} {steps}")
    assert course.blind_spots == ([BlindSpot("Ada", 6, end, {"t-1"})] if end else [])


def test_each_disconnect_of_a_foreign_worker_has_its_own_blind_spot():
    steps = f"""{ADA_IS_CUT} Ada connected: foreign 1; Ada delivered 2; Ada disconnected
        Ada connected: foreign 1; Ada redelivered 1; Ada acknowledged 1"""
    course = history(steps)
    assert course.blind_spots == [BlindSpot("Ada", 6, 8, {"t-1"}), BlindSpot("Ada", 12, 14, {"t-2"})]
    assert course.possible_repeats() == {"t-1"}


@pytest.mark.parametrize(("seconds", "repeats"), [(0.05, {"t-1"}), (0.15, set())])
def test_a_requeue_just_before_a_disconnect_is_part_of_it(seconds, repeats):
    steps = f"""published 1; Ada connected: foreign 1; Ben connected: foreign 1; Ada delivered 1; Ada requeued 1
        +0 Ben redelivered 1; +{seconds} Ada disconnected; Ben acknowledged 1"""
    assert history(steps).possible_repeats() == repeats


def test_a_workers_tasks_are_counted_by_what_the_lab_can_see():
    steps = f"""{TEAM} published 3 4 5 6; Cleo connected: foreign 1; Dev connected: handed over
        Ada delivered 1 2; Ada completes 1; Cleo delivered 3 4; Cleo acknowledged 3; Dev delivered 5 6; Dev stopped"""
    course = history(steps)
    assert [course.tasks_of(worker) for worker in course.workers] == [1, 0, 1, 2]
    assert course.active_workers == ["Ada", "Cleo", "Dev"]
    assert course.any_foreign
    assert not history(TEAM).any_foreign
