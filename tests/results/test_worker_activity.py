"""The evidence about what workers were doing, for runs whose times are exact."""

import pytest
from support.simulated_runs import fault, scripted, workload

from labkit.ledger import Kind
from labkit.results import worker_activity as activity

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
