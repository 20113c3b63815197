"""The facts of runs that start late, are disturbed, or have workers whose work is hidden."""

import math
from operator import attrgetter

import pytest
from support.results import tapped_runs
from support.results.simulated_runs import fault, scripted, simulated, workload
from support.results.stories import story
from support.results.waits import LATE_WORKER, recorded

from labkit.ledger import Kind
from labkit.results import Waits
from labkit.results.run_facts.facts import RunFacts
from labkit.results.run_facts.scaling import Scaling, Shift

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(("first_task", "count", "done_at"), [(0, 1, 5), (2, 1, 5), (2, 2, math.inf)])
def test_the_moment_when_all_was_done_counts_from_the_creation_of_the_ledger(first_task, count, done_at):
    tasks = workload({"cost": 1, "delay": first_task}, 1)[:count]
    facts = scripted("a", tasks, [(1, "Ada", 3, 3, 5)]).facts
    assert (facts.all_done_at, facts.makespan) == (done_at, 5 - first_task)


def test_a_run_without_tasks_is_never_done():
    assert story("Ada connected: manual").facts.all_done_at == math.inf


def test_disruptions_and_attempts_count_from_the_first_worker_if_it_came_after_the_tasks():
    facts = recorded(LATE_WORKER).facts
    assert (facts.disruptions, facts.makespan, facts.throughput) == ([2], 13.5, 2 / 3.5)
    assert (facts.times.ready, facts.times.finished) == ({"t-1": 0, "t-2": 0}, {"t-1": 1.5, "t-2": 3.5})


@pytest.mark.parametrize(("connected", "head_start"), [(0, 0), (3, 1), (9, 4)])
def test_the_head_start_is_the_part_of_the_schedule_that_passed_without_a_worker(connected, head_start):
    tasks = workload({"cost": 1, "delay": 2}, {"cost": 1, "delay": 4})
    facts = scripted("a", tasks, [], late={"Ada": connected}).facts
    assert facts.head_start == head_start
    assert facts.arrivals == {"t-1": 0, "t-2": 4}


def test_a_scaler_starts_the_clock_and_its_record_counts_from_there():
    scaling = Scaling(2.0, (), (Shift("Ada", 3.0),)).to_about()
    facts = scripted("a", workload(1), [(1, "Ada", 4, 4, 5)], late={"Ada": 4}, scaling=scaling).facts
    assert (facts.start, facts.scaling.began, facts.scaling.shifts[0].requested) == (2, 0, 1)


def test_a_worker_that_left_before_the_first_task_leaves_no_trace():
    facts = story("""
        Ben connected: manual; lab kill Ben; +0.1 Ben crashed
        Ada connected: manual; published 1; lab kill Ada; +0.1 Ada crashed
    """).facts
    assert [intervention.client for intervention in facts.interventions] == ["Ada"]
    assert (list(facts.connections), list(facts.evidence)) == (["Ada"], ["Ben", "Ada"])


@pytest.mark.parametrize(("lost_at", "reconnected"), [(1, []), (2, []), (2.5, ["Ada"])])
def test_only_a_connection_that_was_lost_during_the_run_counts_as_a_reconnection(lost_at, reconnected):
    events = [(lost_at, Kind.DISCONNECTED, None, "Ada"), (3, Kind.CONNECTED, None, "Ada")]
    tasks = workload({"cost": 1, "delay": 2})
    assert scripted("a", tasks, [(1, "Ada", 3, 3, 4)], events).facts.reconnected == reconnected


def test_failures_redeliveries_and_duplicates_are_counted():
    facts = story("""
        Ada connected: manual; published 1 2 3 4; Ada delivered 1 2 3 4; Ada fails 1; Ada requeued 1
        Ada redelivered 1; Ada completes 1; Ada processes 2; Ada requeued 2; Ada redelivered 2; Ada completes 2
    """).facts
    assert (facts.failed_attempts, facts.still_unacknowledged, facts.done_twice) == (1, 2, ["t-2"])
    assert facts.times_redelivered == {"t-1": 1, "t-2": 1}
    assert facts.repeated_deliveries == {"t-1": 2, "t-2": 2}
    assert facts.times_processed == {"t-1": 1, "t-2": 2}
    assert facts.deliveries_per_worker == {"Ada": 6}


def test_an_ack_finishes_a_task_only_while_the_name_belongs_to_a_program_whose_work_is_hidden():
    facts = story("""
        Ada connected: foreign 1; published 1 2; Ada delivered 1; Ada acknowledged 1; Ada stopped
        Ada connected: manual; Ada delivered 2; Ada completes 2
    """).facts
    finishes = [(event.task_id, event.kind) for event in facts.finishes]
    assert finishes == [("t-1", Kind.ACKNOWLEDGED), ("t-2", Kind.FINISHED)]


def test_waits_are_unknown_if_a_program_held_several_tasks_and_did_not_say_how_many_it_processes():
    assert not RunFacts(tapped_runs.several(), {}).waits_are_known
    assert RunFacts(tapped_runs.two_at_once(), {}).waits_are_known


def test_each_group_of_tasks_has_its_own_waits():
    tasks = workload(*({"cost": 2, "key": key} for key in "abca"))
    facts = simulated("a", tasks, 1).facts
    key = attrgetter("key")
    assert facts.task_ids(key, frozenset("ab")) == {"t-1", "t-2", "t-4"}
    assert facts.waits_of_group(key, frozenset("ab")) == Waits(2, 6, 3)
    assert facts.waits_of_group(key, frozenset("c")) == Waits(4, 4, 1)


def test_a_program_that_holds_a_task_while_it_is_paused_still_counts_as_busy():
    attempts = [(1, "Ada", 0, None, 4, [Kind.ACKNOWLEDGED]), (2, "Ben", 0, 0, 8)]
    pause = [(1, Kind.PAUSED, None, "Ada"), (3, Kind.RESUMED, None, "Ada")]
    facts = scripted("a", workload(1, 1), attempts, pause, modes={"Ada": "foreign 1"}).facts
    assert facts.busy_shares == {"Ada": 0.5, "Ben": 1}
    assert facts.spread == pytest.approx(0.9)


def test_the_shares_of_a_run_that_takes_less_than_a_second_are_exact():
    facts = simulated("a", workload(0.5, 0.125), 3).facts
    assert list(facts.busy_shares.values()) == [1, 0.25, 0]
    assert facts.busy_share("worker-1", 0, 0.25) == 1


def test_the_spread_of_a_run_in_which_nothing_finished_compares_the_busy_times():
    attempts = [(1, "Ada", 0, 0, 3, [Kind.FAILED]), (2, "Ben", 0, 0, 1, [Kind.FAILED])]
    assert scripted("a", workload(1, 1), attempts).facts.spread == pytest.approx(0.8)


@pytest.mark.parametrize(("what", "lost"), [("disconnection", True), ("pause", False)])
def test_losing_all_connections_counts_as_losing_the_broker(what, lost):
    assert simulated("a", workload(1), about={"faults": [fault(what)]}).facts.lost_broker is lost


def test_an_outage_that_ended_as_the_run_started_is_not_part_of_it():
    outage = [(1, Kind.BROKER_DOWN, None, None), (2, Kind.BROKER_UP, None, None)]
    facts = scripted("a", workload({"cost": 1, "delay": 2}), [(1, "Ada", 2, 2, 3)], outage).facts
    assert facts.outages == []


def test_the_plan_has_each_tasks_work_and_knows_the_pools():
    about = {"seconds_per_dot": 0.5, "slots": {"worker-2": 2}}
    facts = simulated("a", workload(3), 2, speeds=[1, 1], about=about).facts
    assert (facts.plan.work, facts.work, facts.plan.pools) == ({"t-1": 1.5}, {"t-1": 1.5}, {"worker-2"})


def test_a_failed_attempt_does_not_show_that_the_computer_was_busy_but_the_runner_can():
    def was_busy(ending, **about):
        attempts = [(1, "Ada", 0, 0, 9, [ending])]
        return scripted(
            "a", workload(1), attempts, speeds={"Ada": 1}, seconds_per_dot=1, **about
        ).facts.was_busy

    assert was_busy(Kind.FINISHED)
    assert not was_busy(Kind.FAILED)
    assert was_busy(Kind.FAILED, busy=True)


def test_a_worker_whose_connection_was_not_recorded_counts_as_present_throughout():
    facts = story("published 1; Ada delivered 1; Ada started 1; Ada finished 1").facts
    assert facts.busy_share("Ada", 0, 8) == 0.25
    assert facts.busy_share("Stranger", 0, 8) == 0


def test_an_absence_outside_the_period_does_not_change_a_workers_share():
    away = [(5, Kind.CRASHED, None, "Ada"), (7, Kind.CONNECTED, None, "Ada")]
    facts = scripted("a", workload(1), [(1, "Ada", 0, 0, 1)], away).facts
    assert facts.busy_share("Ada", 0, 4) == 0.25


def test_the_schedule_no_longer_applies_once_the_workers_have_lost_the_broker():
    about = {"seconds_per_dot": 1, "speeds": {"Ada": 1}, "faults": [fault("disconnection")]}
    facts = scripted("a", workload(1, {"cost": 1, "delay": 3}), [], late={"Ada": 1}, **about).facts
    assert facts.plan.arrivals == {"t-1": 0, "t-2": 2}
