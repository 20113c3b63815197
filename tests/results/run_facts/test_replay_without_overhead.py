"""A replay keeps each worker's attempts and their order, and leaves out every delay that nothing called for."""

import pytest

from labkit.ledger import Span
from labkit.results.run_facts.overhead import PlannedTimes, overhead_text, without_overhead
from labkit.results.run_facts.task_measures import TaskTimes

pytestmark = pytest.mark.quick


def attempt(task_id, started, ended, how="finished", worker="Ada", lane=0):
    return Span(task_id, worker, started, started, ended, how, lane=lane)


def replay(*attempts, ready=None, unfinished="", **changes):
    """Replay attempts at tasks that were due at 0 and need half a second each, unless ``changes`` says otherwise."""
    task_ids = [span.task_id for span in attempts]
    plan = {
        "arrivals": dict.fromkeys(task_ids, 0.0),
        "work": dict.fromkeys(task_ids, 0.5),
        "speeds": {"Ada": 1, "Ben": 2},
        "pauses": {"Ada": 0.0, "Ben": 0.0},
        "disruptions": [],
        **changes,
    }
    finished = {span.task_id: span.ended for span in attempts if span.task_id != unfinished}
    times = TaskTimes(ready or plan["arrivals"], {}, finished, attempts[-1].ended, [task_ids])
    return without_overhead(times, attempts, PlannedTimes(**plan))


def test_gaps_and_overruns_disappear_and_each_worker_keeps_its_speed():
    times = replay(attempt("a", 1, 2), attempt("b", 3, 4), attempt("c", 3, 5, worker="Ben"))
    assert times.started == {"a": 0, "b": 0.5, "c": 0}
    assert times.finished == {"a": 0.5, "b": 1, "c": 0.25}
    assert (times.total, times.bursts) == (1, (1,))


def test_a_task_that_was_faster_than_planned_keeps_its_time():
    assert replay(attempt("a", 2, 2.25)).total == 0.25


@pytest.mark.parametrize("unknown", ["work", "speeds"])
def test_a_task_keeps_its_time_if_the_planned_one_is_unknown(unknown):
    assert replay(attempt("a", 2, 5), **{unknown: {}}).total == 3


def test_a_task_is_ready_when_it_was_due_unless_it_came_early():
    attempts = [attempt("early", 1, 2), attempt("late", 6, 7)]
    times = replay(*attempts, ready={"early": 1, "late": 6}, arrivals={"early": 2, "late": 4})
    assert times.ready == times.started == {"early": 1, "late": 4}


@pytest.mark.parametrize(("gap", "kept"), [(-0.25, 0), (0, 0), (0.125, 0.125), (2, 0.25)])
def test_a_gap_stays_as_far_as_latency_or_polling_explains_it(gap, kept):
    times = replay(attempt("a", 0.125, 2), attempt("b", 2 + gap, 9), pauses={"Ada": 0.25})
    assert times.started == {"a": 0.125, "b": 0.625 + kept}


@pytest.mark.parametrize(("disruption", "start"), [(1.5, 0.5), (2, 5), (3, 5), (5, 5), (5.5, 0.5)])
def test_a_wait_stays_if_the_team_changed_while_the_task_could_have_started(disruption, start):
    attempts = [attempt("a", 0, 0.5), attempt("b", 5, 6)]
    times = replay(*attempts, ready={"a": 0, "b": 2}, disruptions=[disruption, 100])
    assert times.started["b"] == start


@pytest.mark.parametrize(("disruption", "seconds"), [(1.5, 0.5), (2, 3), (5, 3), (5.5, 0.5)])
def test_an_overrun_stays_if_the_team_changed_during_the_task(disruption, seconds):
    times = replay(attempt("a", 2, 5), disruptions=[disruption])
    assert times.finished["a"] - times.started["a"] == seconds


def test_a_retry_comes_no_sooner_and_the_first_start_and_the_first_finish_count():
    times = replay(attempt("a", 1, 2, "failed"), attempt("a", 5, 6), attempt("a", 8, 9))
    assert (times.started, times.finished, times.total) == ({"a": 0}, {"a": 5.5}, 8.5)


@pytest.mark.parametrize(("how", "total"), [("acknowledged", 0.5), ("held", 0.5), ("crashed", 0)])
def test_an_attempt_that_a_tap_saw_acknowledged_finishes_its_task(how, total):
    assert replay(attempt("a", 1, 2, how)).total == total


def test_a_task_that_was_still_held_at_the_end_does_not_finish():
    assert replay(attempt("a", 1, 2, "held"), unfinished="a").finished == {}


def test_in_a_pool_a_task_follows_the_one_that_finished_last():
    attempts = [attempt("a", 0, 2), attempt("b", 0, 3, lane=1), attempt("c", 4, 5)]
    work = {"a": 1, "b": 2, "c": 1}
    assert replay(*attempts, work=work, pools={"Ada"}).started == {"a": 0, "b": 0, "c": 2}
    assert replay(*attempts, work=work).started == {"a": 0, "b": 0, "c": 1}


def test_a_task_that_never_left_the_buffer_of_a_pool_takes_no_slot():
    attempts = [attempt("a", 0, 2), attempt("b", 2, 3, "unanswered", lane=None), attempt("c", 4, 5)]
    assert replay(*attempts, pools={"Ada"}).started["c"] == 0.5


@pytest.mark.parametrize(("seconds", "amount"), [(0, "no"), (0.0008, "0.8 ms of"), (2, "2,000 ms of")])
def test_the_overhead_of_the_model_is_given_in_milliseconds(seconds, amount):
    assert overhead_text(seconds) == f"{amount} overhead per delivery"
