"""The measurements of one strategy's run, in exact numbers."""

import copy
from dataclasses import replace

import pytest
from support.results.simulated_runs import fault, scripted, simulated, workload
from support.results.stories import story

from labkit.ledger import Kind, WorkerSetup
from labkit.ledger.roster import Roster
from labkit.results import Result, Run, Waits
from labkit.results.ranking.strategy_result import with_ideal
from labkit.results.run_facts.scaling import Scaling, Shift

pytestmark = pytest.mark.quick

LIMITED = {"queue_arguments": {"tasks": {"x-max-length": 2}}}
OUTAGE = [(0.25, Kind.BROKER_DOWN, None, None), (0.5, Kind.BROKER_UP, None, None)]


def test_every_task_is_accounted_for():
    steps = """
        Ada connected: manual; Ben connected: manual; published 1 2 3 4 5 6; unpublished 7; lost 2
        Ada delivered 1; Ada completes 1; Ada redelivered 1; Ada completes 1; Ada delivered 3
    """
    result = Result.from_run(story(steps))
    assert (result.total, result.published, result.unpublished) == (7, 6, 1)
    assert (result.done, result.done_twice, result.lost, result.stranded, result.missing) == (1, 1, 1, 4, 6)
    assert result.tasks_per_worker == {"Ada": 2, "Ben": 0}
    assert (result.workers, result.slots, result.too_short, result.complete) == (2, 2, 0, False)
    assert (
        repr(result)
        == "<Result 'story': 1 of 7 tasks done, 1 lost, 1 never published, 1 still with a worker, 3 still queued>"
    )


def test_waits_are_grouped_by_class_and_by_key():
    tasks = workload(
        {"cost": 4, "task_class": "long", "key": "shop"},
        {"cost": 1, "task_class": "short", "key": "shop"},
        {"cost": 2, "task_class": "short"},
    )
    result = simulated("a", tasks, 1, prefer=lambda task: task.task_class == "short")
    assert result.waits_by_class == {"long": Waits(3, 3, 1), "short": Waits(0.5, 1, 2)}
    assert result.waits_by_key == {"shop": Waits(1.5, 3, 2)}
    assert (result.waiting_median, result.waiting_95, result.longest_wait) == (1, 3, 3)
    assert (result.out_of_order, result.throughput, result.arrives) == (1, 3 / 7, False)


def test_a_copy_is_another_result_and_leaves_the_cached_measures_behind():
    result = simulated("a", workload(1, {"cost": 1, "delay": 1, "key": "shop"}), 1)
    waits = result.waits_by_key
    twin = copy.copy(result)
    assert twin == result
    assert twin.arrives
    assert twin.waits_by_key is not waits
    assert result.is_among([twin, result])
    assert not result.is_among([twin])


@pytest.mark.parametrize(
    ("about", "lost", "stranded", "sheds"),
    [
        (LIMITED, 1, 0, True),
        (LIMITED, 2, 0, True),
        (LIMITED, 0, 0, False),
        (LIMITED, 3, 0, False),
        (LIMITED, 1, 1, False),
        ({"queue_arguments": {"tasks": {"x-max-priority": 2}}}, 1, 0, False),
    ],
)
def test_a_queue_with_a_limit_sheds_load_if_it_dropped_all_the_missing_tasks(about, lost, stranded, sheds):
    assert simulated("a", workload(1, 1, 1), 1, lost=lost, stranded=stranded, about=about).sheds_load is sheds


def test_tasks_that_were_lost_in_an_outage_or_with_a_worker_were_not_shed():
    done = (1, "Ada", 0, 0, 1)
    outage = scripted("a", workload(1, 1), [done], [*OUTAGE, (0.5, Kind.LOST, 2, None)], **LIMITED)
    held = (2, "Ben", 0, None, 1, ())
    crash = [(1, Kind.CRASHED, None, "Ben")]
    crashed = scripted("a", workload(1, 1), [done, held], crash, modes={"Ben": "automatic"}, **LIMITED)
    assert [(result.lost, result.sheds_load) for result in (outage, crashed)] == [(1, False)] * 2


@pytest.mark.parametrize(("makespan", "ratio"), [(150, 1.5), (100, 1), (99, 1), (98.9, None)])
def test_a_run_may_beat_the_lower_bound_by_only_one_percent(makespan, ratio):
    result = simulated("a", workload(100), 1, speeds=[1])
    assert replace(result, makespan=makespan).bound_ratio == ratio


def test_the_lower_bound_does_not_apply_after_a_fault_or_with_tasks_left():
    def result(tasks, events=(), **about):
        return scripted(
            "a", tasks, [(1, "Ada", 0, 0, 8)], events, speeds={"Ada": 1}, seconds_per_dot=1, **about
        )

    assert (result(workload(2)).bound_ratio, result(workload(2)).ratio) == (4, 4)
    assert result(workload(2), faults=[fault("pause", "Ada")]).bound_ratio is None
    assert result(workload(2), OUTAGE).bound_ratio is None
    assert result(workload(2, 2)).bound_ratio is None


def test_a_worker_with_its_own_pace_counts_as_faster_or_slower():
    ledger = simulated("a", workload(*[1] * 10), ["Ada", "Ben"]).run.ledger
    ledger.routing.roster = Roster([WorkerSetup("Ada", 1, "thread", seconds_per_dot=0.5)])
    run = Run("a", ledger, about={"seconds_per_dot": 2, "speeds": {"Ada": 1, "Ben": 1}})
    assert Result.from_run(run).bound == pytest.approx(10 * 2 / (4 + 1))


def test_a_worker_that_never_started_counts_toward_the_ideal_unless_a_scaler_ran():
    about = {"seconds_per_dot": 1, "speeds": {"Ada": 1, "Ben": 1}, "slots": {"Ada": 2, "Ben": 3}}
    tasks = workload(*[1] * 10)
    fixed = scripted("fixed", tasks, [(1, "Ada", 0, 0, 1)], **about)
    scaling = Scaling(0.0, (), (Shift("Ada", 0.0),)).to_about()
    scaled = scripted("scaled", tasks, [(1, "Ada", 0, 0, 1)], scaling=scaling, **about)
    assert (fixed.workers, fixed.slots, fixed.greedy) == (2, 5, 2)
    assert (scaled.workers, scaled.slots, scaled.greedy) == (1, 2, 0)


@pytest.mark.parametrize(("workers", "slots"), [(1, 1), (2, 3), (3, 6), (5, 12)])
def test_the_further_workers_of_a_larger_team_have_as_many_slots_as_the_last_one(workers, slots):
    tasks = workload(*[1] * 12)
    result = simulated("a", tasks, 3, about={"slots": {"worker-2": 2, "worker-3": 3}})
    assert with_ideal(result, tasks, [1] * workers, 1).greedy == 12 / slots


def test_the_ideal_of_a_run_without_workers_assumes_one_slot_each():
    result = Result.from_run(story("published 1"))
    assert with_ideal(result, workload(1, 1, 1, 1), [1, 1], 1).greedy == 2


def test_a_task_is_too_short_if_the_fastest_worker_needs_less_than_ten_milliseconds():
    result = simulated("a", workload(1), 1)
    assert with_ideal(result, workload(0, 0.039, 0.04, 5), [1, 2], 0.5).too_short == 1
