"""A run's ``about`` lists its workers, and its conditions come from their records."""

from dataclasses import replace

import pytest

from labkit.ledger.worker_setup import Change, Subscription, WorkerSetup
from labkit.results.run_facts.conditions import Conditions
from labkit.results.run_facts.team import about_team

pytestmark = pytest.mark.quick

SINGLE = Subscription("jobs", 1)
POOL = Subscription("jobs", 0, concurrency=2)
MIXED_TEAM = [
    WorkerSetup("thread", kind="thread", subscription=SINGLE),
    WorkerSetup("model", kind="simulated", subscription=POOL),
    WorkerSetup("process", kind="process", subscription=SINGLE, poll_interval=0.5),
    WorkerSetup("program", kind="program", subscription=SINGLE),
    WorkerSetup("pool program", kind="program", subscription=POOL),
    WorkerSetup("unsubscribed", kind="thread"),
]


def test_a_thread_is_listed_with_its_last_settings():
    changes = (
        Change(1, "speed", 2),
        Change(2, "ack", "never"),
        Change(3, "speed", 3),
        Change(4, "ack", "auto"),
    )
    subscription = Subscription("urgent", 5, ("urgent", "jobs"))
    ada = WorkerSetup("Ada", 1, "thread", 0, subscription, ack="manual", speed=1, crash_in=4, changes=changes)
    assert about_team([ada])["workers"] == [
        {"name": "Ada", "ack": "auto", "prefetch": 5, "speed": 3, "queues": ["urgent", "jobs"], "crash_in": 4}
    ]


def test_only_threads_and_simulated_workers_are_listed_and_only_pools_have_slots():
    about = about_team(MIXED_TEAM)
    workers = about.pop("workers")
    assert [(worker["name"], worker["prefetch"]) for worker in workers] == [("thread", 1), ("model", None)]
    assert about == {"slots": {"model": 2, "pool program": 2}}


def test_a_compared_run_also_has_its_poll_intervals_and_the_slots_of_the_labs_own_workers():
    assert about_team(MIXED_TEAM, compared=True) == {
        "workers": about_team(MIXED_TEAM)["workers"],
        "slots": {"thread": 1, "model": 2, "process": 1, "pool program": 2, "unsubscribed": 1},
        "poll_intervals": {"process": 0.5},
    }


def test_the_conditions_name_the_threads_and_the_simulated_workers_once_each():
    conditions = Conditions.from_about({}, [*MIXED_TEAM, MIXED_TEAM[0]])
    assert conditions.workers == ("thread", "model", "unsubscribed")
    assert conditions.in_order(["b", "model", "a", "thread"]) == ["thread", "model", "a", "b"]


def test_a_recorded_speed_overrules_the_listed_one_and_an_unused_worker_keeps_its_own():
    team = [
        WorkerSetup(name, kind="thread", speed=speed)
        for name, speed in [("Ada", 3), ("Ben", None), ("Dan", 5)]
    ]
    conditions = Conditions.from_about({"speeds": {"Ada": 1, "Ben": 2, "Cleo": 4}}, team)
    assert conditions.speeds == {"Ada": 3, "Ben": 2, "Cleo": 4}
    assert conditions.slots == {"Ada": 1, "Ben": 1}


@pytest.mark.parametrize(("successor", "speeds"), [(3, {"Ada": 3}), (1, {})])
def test_a_final_speed_is_unknown_if_a_namesake_had_another_one(successor, speeds):
    changes = (Change(1, "speed", 2), Change(2, "speed", 3))
    team = [
        WorkerSetup("Ada", kind="thread", speed=1, changes=changes),
        WorkerSetup("Ada", kind="thread", speed=successor),
        WorkerSetup("Ben", speed=2),
    ]
    assert Conditions.from_about({}, team).final_speeds == speeds


def test_namesakes_count_with_the_largest_of_their_pools():
    team = [
        WorkerSetup("Ada", kind="process", subscription=replace(POOL, concurrency=size)) for size in (2, 4, 3)
    ]
    conditions = Conditions.from_about({}, [*team, *MIXED_TEAM])
    assert conditions.slots == {"Ada": 4, "model": 2, "pool program": 2}
    assert [conditions.slots_of(name) for name in ("Ada", "thread")] == [4, 1]
    assert conditions.any_pool(["thread", "model"])
    assert not conditions.any_pool(["thread", "stranger"])


@pytest.mark.parametrize(
    ("entry", "field"),
    [("random_workload", "is_random"), ("chooses_queues", "is_random"), ("simulated", "simulated")],
)
@pytest.mark.parametrize("value", [True, False, "yes"])
def test_a_condition_holds_only_if_its_entry_is_true(entry, field, value):
    assert getattr(Conditions.from_about({entry: value}), field) is (value is True)


def test_the_conditions_have_the_command_and_its_caveats_as_sentences():
    about = {"command": "python\nworker.py", "caveats": ["It set no prefetch", "It set no prefetch."]}
    conditions = Conditions.from_about(about, names=["worker.py"])
    assert (conditions.command, conditions.caveats) == ("python worker.py", ("It set no prefetch.",))
    assert [setup.name for setup in conditions.team] == ["worker.py"]
