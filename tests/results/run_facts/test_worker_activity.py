"""The evidence about what workers were doing, for runs whose times are exact."""

import pytest
from support.results.simulated_runs import fault, scripted, simulated, workload
from support.results.stories import story

from labkit.ledger import Kind
from labkit.results.run_facts import worker_activity as activity

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(("half", "is_most"), [(1.875, True), (2, False)])
def test_a_state_counts_only_if_it_lasted_for_most_of_a_wait(half, is_most):
    attempts = [(1, "Ada", 0, 0, 4), (2, "Ben", 0, 0, half), (3, "Ada", half, 4, 5)]
    pause = [(half, Kind.PAUSED, None, "Ada"), (4, Kind.RESUMED, None, "Ada")]
    wait = activity.task_wait(scripted("a", workload(1, 1, 1), attempts, pause).facts, "t-3")
    assert (wait.was_prefetched, wait.was_paused, wait.idle_workers == ["Ben"]) == (is_most,) * 3
    assert (wait.seconds, wait.paused_seconds, wait.idle_seconds["Ben"]) == (4, 4 - half, 4 - half)
    assert (wait.work, wait.started_first) == ({"t-1": 4, "t-2": half}, ["t-1", "t-2"])


@pytest.mark.parametrize(
    ("named", "joined", "is_new"),
    [("Ben", 0.5, True), ("Ben", 0, False), (None, 0.96, True), (None, 0.94, False)],
)
def test_a_newcomer_is_named_by_a_join_or_connects_after_one(named, joined, is_new):
    tasks = workload(1, 1, {"cost": 1, "delay": joined}, {"cost": 1, "delay": 1})
    attempts = [(1, "Ada", 0, 0, 2), (2, "Ben", joined, joined, 2), (3, "Ada", 2, 2, 3), (4, "Ada", 3, 3, 4)]
    facts = scripted("a", tasks, attempts, late={"Ben": joined}, faults=[fault("join", named, 1)]).facts
    assert activity.newcomers(facts) == ([activity.Newcomer("Ben", 2, 1)] if is_new else [])


def test_a_wait_counts_only_the_work_between_its_own_beginning_and_end():
    tasks = workload(1, 1, 1, {"cost": 1, "delay": 2})
    failed = [Kind.FAILED, Kind.REQUEUED]
    attempts = [
        (1, "Ada", 0, 0, 3, failed),
        (1, "Ada", 3, 3.5, 6),
        (2, "Ben", 0, 0, 1),
        (3, "Cy", 4, 4, 9),
        (4, "Ada", 5, 6, 7),
    ]
    wait = activity.task_wait(scripted("a", tasks, attempts).facts, "t-4")
    assert (wait.attempt.task_id, wait.seconds, wait.was_prefetched) == ("t-4", 4, False)
    assert (wait.work, wait.started_first) == ({"t-1": 3.5, "t-3": 2}, ["t-3"])
    assert wait.idle_seconds == {"Ada": 0.5, "Ben": 4, "Cy": 2}
    assert (wait.idle_workers, wait.busy_workers) == (["Ben"], ["Ada", "Cy"])


def test_a_paused_worker_is_not_idle_and_a_pool_with_a_free_slot_is():
    attempts = [(1, "Ada", 0, 0, 4), (2, "Ada", 0, 0, 1), (3, "Ben", 4, 4, 5)]
    pause = [(0, Kind.PAUSED, None, "Ben"), (3, Kind.RESUMED, None, "Ben")]
    facts = scripted("a", workload(1, 1, 1), attempts, pause, slots={"Ada": 2}).facts
    assert activity.task_wait(facts, "t-3").idle_seconds == {"Ada": 3, "Ben": 1}


def test_workers_are_undisturbed_unless_they_joined_or_were_hit_by_a_fault():
    faults = [fault("pause", "Ben", 0.5), fault("join", None, 2), fault("join", None, 4)]
    late = {"Ben": 1, "Cy": 2, "Di": 4}
    facts = scripted("a", workload(1), [(1, "Ada", 0, 0, 5)], late=late, faults=faults).facts
    assert [newcomer.name for newcomer in activity.newcomers(facts)] == ["Cy", "Di"]
    assert activity.undisturbed_workers(facts) == ["Ada"]


def test_a_late_worker_is_no_newcomer_unless_the_lab_added_one():
    facts = scripted("a", workload(1), [(1, "Ada", 0, 0, 5)], late={"Ben": 2}).facts
    assert activity.newcomers(facts) == []


def test_the_work_of_a_team_is_attributed_to_its_workers():
    facts = simulated(
        "a", workload(8, 1, 1), ["Ada", "Ben", "Cy"], assign=lambda index, task: min(index, 1)
    ).facts
    assert activity.idle_share(facts, ["Ben", "Cy"]) == (0.75 + 1) / 2
    assert activity.last_attempt(facts).task_id == "t-1"
    assert activity.tasks_finished_by(facts, ["Ada", "Ben", "Stranger"]) == 3
    assert activity.workers_of(facts, {"t-3"}) == ["Ben"]


@pytest.mark.parametrize(("slots", "excess"), [({}, 3), ({"Ada": 2}, 0.5), ({"Ben": 2}, 5)])
def test_excess_work_is_what_each_slot_did_beyond_an_even_share(slots, excess):
    attempts = [(1, "Ada", 0, 0, 9), (2, "Ben", 0, 1, 4)]
    facts = scripted("a", workload(1, 1), attempts, slots=slots).facts
    assert activity.excess_work(facts, "Ada", facts.attempts, ["Ada", "Ben"]) == excess


@pytest.mark.parametrize(("left", "team"), [(1.5, ["Ada"]), (2.5, ["Ada", "Ben"])])
def test_the_final_team_was_connected_when_the_last_attempt_started(left, team):
    attempts = [(1, "Ada", 2, 2, 5), (2, "Ben", 0, 0, 1)]
    facts = scripted("a", workload(1, 1), attempts, [(left, Kind.STOPPED, None, "Ben")]).facts
    assert activity.final_team(facts) == team


def test_fetching_lasts_from_when_both_the_worker_and_the_task_were_ready_unless_the_team_changed():
    tasks = workload(1, 1, 1, {"cost": 1, "delay": 5}, 1)
    attempts = [
        (1, "Ada", 0, 0.25, 0.5),
        (2, "Ada", 0, 0.75, 2),
        (3, "Ada", 3, 3, 4),
        (4, "Ada", 5, 5.5, 6),
        (5, "Ada", 8, 8, 9),
    ]
    facts = scripted("a", tasks, attempts, late={"Ben": 7}).facts
    assert activity.fetch_times(facts, "Ada") == [0.25, 0.25, 1, 0.5]
    assert activity.fetching_per_slot(facts, "Ada") == 2
    assert (activity.fetch_times(facts, "Ben"), activity.slots_used(facts, "Ben")) == ([], 1)


@pytest.mark.parametrize("slots", [2, 3])
def test_the_fetching_of_a_pool_is_averaged_over_the_slots_that_it_used(slots):
    attempts = [(1, "Ada", 0, 0.25, 2), (2, "Ada", 0, 0.75, 6), (3, "Ada", 4, 4, 5), (4, "Ben", 0, 0, 9)]
    facts = scripted("a", workload(1, 1, 1, 1), attempts, slots={"Ada": slots}).facts
    assert activity.fetch_times(facts, "Ada") == [0.25, 0.75, 2]
    assert (activity.slots_used(facts, "Ada"), activity.fetching_per_slot(facts, "Ada")) == (2, 1.5)


@pytest.mark.parametrize(
    ("speeds", "what", "slower"),
    [
        ({"Ada": 2, "Ben": 1}, "pause", ["Ben"]),
        ({"Ada": 1, "Ben": 1}, "slow down", ["Cy"]),
        ({}, "speed up", []),
    ],
)
def test_a_worker_is_slower_from_the_start_or_because_of_a_fault(speeds, what, slower):
    about = {"speeds": speeds, "faults": [fault(what, "Cy")]}
    facts = simulated("a", workload(1, 1, 1), ["Ada", "Ben", "Cy"], about=about).facts
    assert activity.slower_workers(facts) == slower


@pytest.mark.parametrize(("costs", "long"), [((1, 2, 3), {"t-3"}), ((0.7, 0.7, 0.7), set())])
def test_a_long_task_costs_more_than_the_average(costs, long):
    assert activity.long_tasks(simulated("a", workload(*costs)).facts) == long


def test_a_worker_whose_connection_was_not_recorded_is_neither_paused_nor_new():
    steps = "published 1; Ada delivered 1; Ada completes 1; Ben stopped"
    facts = story(steps, about={"faults": [fault("join", "Ben")]}).facts
    assert activity.task_wait(facts, "t-1").paused_seconds == 0
    assert activity.newcomers(facts) == []
