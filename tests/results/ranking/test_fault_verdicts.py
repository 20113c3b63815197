"""Verdicts stay true when workers come and go, the broker restarts, or a queue drops tasks."""

import random

import pytest
from support.results.simulated_runs import fault, scripted, simulated, workload

from labkit import charts, tasks
from labkit.charts.timelines.comparison_timeline import comparison_timeline
from labkit.compare import simulate
from labkit.ledger import Kind
from labkit.results import Comparison
from labkit.results.ranking.doubts import incomparability
from labkit.results.ranking.measures import FINISH_95, FINISH_MEAN
from labkit.results.run_facts.run_history import history_of
from labkit.results.verdict_causes import timing_causes
from labkit.results.verdict_causes.timing_findings import SlowWorkers

pytestmark = pytest.mark.quick

TEAM = ["Ada", "Ben"]
EIGHT = workload(*[1.0] * 8)
UNACKED = [Kind.FINISHED]
OUTAGE = [(0.5, Kind.BROKER_DOWN, None, None), (3, Kind.BROKER_UP, None, None)]


def restarted(name, hoards, outage=(), noticed=1.0, **about):
    """Return a run in which both workers repeat their first task after a restart. Ada may get the whole backlog."""
    attempts = [(1, "Ada", 0, 0, 1, UNACKED), (2, "Ben", 0, 0, 1, UNACKED)]
    for index in range(8):
        start = 3 + (index if hoards else index // 2)
        attempts.append(
            (index + 1, "Ada" if hoards else TEAM[index % 2], 3 if hoards else start, start, start + 1)
        )
    events = [(noticed, Kind.DISCONNECTED, None, worker) for worker in TEAM]
    events += [(2.99, Kind.CONNECTED, None, worker) for worker in TEAM]
    return scripted(
        name, EIGHT, attempts, [*events, *outage], strategy={"prefetch": None if hoards else 1}, **about
    )


def test_an_outage_from_outside_leaves_no_winner():
    comparison = Comparison((restarted("a", True), restarted("b", False, noticed=2.0)))
    assert [fault.kind for fault in comparison[0].facts.faults] == ["disconnection"]
    assert comparison.winners == []
    assert "2 tasks done twice" in comparison.text and "11 s" not in comparison.text
    assert "because of a broker outage" in charts.comparison(comparison).title
    assert (
        "every worker lost its connection to the broker after 1.0 s"
        in Comparison(comparison.results[:1]).text
    )


@pytest.mark.parametrize(("back", "winners"), [(3, ["a"]), (5, [])])
def test_reconnecting_sooner_does_not_make_a_winner(back, winners):
    def interrupted(name, back, start):
        events = [*OUTAGE, (0.5, Kind.DISCONNECTED, None, "Ada"), (back, Kind.CONNECTED, None, "Ada")]
        return scripted(name, EIGHT[:1], [(1, "Ada", start, start, start + 1)], events)

    comparison = Comparison((interrupted("a", 3, 3.1), interrupted("b", back, 5.1)))
    assert [result.name for result in comparison.winners] == winners
    assert ("2.0 s longer" in comparison.text) is (not winners)


def test_connections_that_the_comparison_cut_are_not_taken_for_a_restart():
    result = restarted("a", True, faults=[fault("cut", worker) for worker in TEAM])
    assert [fault.kind for fault in result.facts.faults] == ["cut", "cut"]


def test_a_restart_during_only_one_run_makes_the_comparison_unfair():
    assert Comparison((restarted("a", False), simulated("b", EIGHT, TEAM))).verdict.doubt.reason == "outage"


def test_a_worker_is_idle_only_while_it_is_there():
    for seed in range(30):
        dice = random.Random(seed)
        joins = dice.uniform(0, 3)
        leaves = dice.uniform(joins + 4, 10)
        pause = dice.choice([0, 1.5])
        events = [(joins + 1, Kind.PAUSED, None, "Ben"), (joins + 1 + pause, Kind.RESUMED, None, "Ben")]
        events.append((leaves, Kind.STOPPED, None, "Ben"))
        attempts = [(1, "Ada", 0, 0, 10), (2, "Ben", joins, joins, joins + 2 + pause)]
        result = scripted("a", workload(10.0, 2.0), attempts, events, late={"Ben": joins})
        share = 2 / (leaves - joins - pause)
        assert result.facts.busy_shares == pytest.approx({"Ada": 1, "Ben": share}), seed
        assert history_of(result.facts).busy_shares == pytest.approx({"Ada": 1, "Ben": share}), seed
        assert result.spread == pytest.approx((1 + share) ** 2 / 2 / (1 + share**2)), seed


def test_the_timeline_shows_a_pause_in_the_middle_of_a_task():
    events = [(1, Kind.PAUSED, None, "Ada"), (4, Kind.RESUMED, None, "Ada")]
    result = scripted("a", workload(2.0), [(1, "Ada", 0, 0, 5)], events)
    (panel,) = comparison_timeline(Comparison((result,))).axes
    (pause,) = (bars for bars in panel.collections if bars.get_hatch() == "||")
    assert pause.get_paths()[0].get_extents().intervalx.tolist() == [1, 4]


def limited(name, lost, argument):
    return simulated(name, EIGHT, 1, lost=lost, about={"queue_arguments": {"tasks": {argument: 2}}})


@pytest.mark.parametrize(("argument", "fate"), [("x-max-length", "dropped"), ("x-max-priority", "lost")])
def test_tasks_that_a_queue_drops_are_undone_like_any_others(argument, fate):
    comparison = Comparison((simulated("a", EIGHT, 1), limited("b", 5, argument)))
    assert [result.name for result in comparison.winners] == ["a"]
    assert f"“b” {fate} 5 of 8 tasks." in comparison.text
    assert "Times cover only the finished tasks." in comparison.text


# A cause has to account for most of the difference.


def test_a_slow_worker_is_blamed_for_an_average_only_if_its_tasks_lost_most_of_the_time():
    tasks = workload(*[{"cost": 1.0, "delay": 20.0}] * 6)
    options = {"speeds": [1, 0.5]}
    better = simulated("b", tasks, TEAM, assign=lambda index, task: 0, **options)
    for overrun, is_blamed in ((0, True), (5, False)):
        worse = simulated(
            "a", tasks, TEAM, assign=lambda index, task: int(index < 2), overrun=overrun, **options
        )
        cause = timing_causes.of_difference(FINISH_MEAN, better, worse)
        assert (cause and cause.finding) == (SlowWorkers(("Ben",), 2, "b", 0) if is_blamed else None)


def test_more_tasks_are_not_mistaken_for_slower_deliveries():
    assert "deliver each task" not in simulate(["random", "prefetch"], scenario="latency").text
    assert "deliver each task" in simulate(["prefetch=20", "prefetch"], scenario="latency").text


@pytest.mark.parametrize(("counts", "focus"), [((19, 8, 8, 8, 6, 6), "order"), ((30, 28, 4, 5), "key")])
def test_customers_flood_the_queue_only_if_they_have_far_more_than_the_others(counts, focus):
    keys = [f"account-{key}" for key, count in enumerate(counts) for _ in range(count)]
    assert simulate(None, [tasks.timed(1, key=key) for key in keys]).focus == focus


def test_the_focus_on_finishing_prefers_fewer_but_faster_workers():
    tasks = workload(*[{"cost": 1.0, "delay": 0.4}] * 24)
    about = {"focus": "finish"}
    four = simulated(
        "four",
        tasks,
        4,
        speeds=[1, 1, 1, 0.2],
        assign=lambda index, task: index % 3 if index > 1 else 3,
        about=about,
    )
    comparison = Comparison((four, simulated("three", tasks, 3, speeds=[1, 1, 1], about=about)))
    assert [result.name for result in comparison.winners] == ["three"]
    assert comparison.verdict.deciding.heading == FINISH_95.heading


@pytest.mark.parametrize(("short", "is_warned"), [(1, False), (4, True)])
def test_a_few_tiny_tasks_do_not_discredit_a_comparison(short, is_warned):
    result = simulated("a", workload(*[0.001] * short, *[1.0] * (8 - short)), 1, speeds=[1])
    assert ("this machine" in Comparison((result,)).text) is is_warned


def test_a_fault_in_only_one_run_is_noticed_if_the_workers_started_late():
    def result(name, *faults):
        return scripted(name, workload(2.0), [(1, "Ada", 2, 2, 4)], late={"Ada": 2}, faults=list(faults))

    doubt = incomparability([result("hit", fault("slow down", "Ada", 2.5)), result("spared")])
    assert doubt.reason == "faults"
