"""The facts of a run, in exact numbers."""

import json
import math
from dataclasses import replace

import pytest
from support.results.simulated_runs import fault, scripted, simulated, workload
from support.results.teams import run_with_team
from support.results.waits import LATE_WORKER, REDELIVERY, recorded

from labkit.base.words import duration
from labkit.compare import Strategy, measure
from labkit.ledger import Kind, Ledger
from labkit.results import Result, Run, Waits
from labkit.results.phrases import factor_text, quoted, time_range, worker_names
from labkit.results.run_facts.conditions import Conditions
from labkit.results.run_facts.fault_records import FaultRecord
from labkit.results.run_facts.scaling import Scaling, Shift
from labkit.tasks import Task

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("count", "median", "p95"), [(1, 0, 0), (20, 9.5, 18), (21, 10, 19), (100, 49.5, 94)]
)
def test_the_95th_percentile_is_the_wait_at_the_nearest_rank(count, median, p95):
    result = simulated("one worker", workload(*[1.0] * count), 1)
    assert result.facts.waits(result.facts.tasks) == Waits(median, p95, count)


def test_waits_can_be_compared_by_their_first_three_values():
    assert vars(Waits.from_seconds([4, 1, 1])) == {
        "median": 1,
        "p95": 4,
        "count": 3,
        "longest": 4,
        "mean": 2,
        "p99": 4,
    }
    assert Waits.from_seconds([4, 1, 1]) == Waits(1, 4, 3)
    assert not any(vars(Waits.from_seconds([])).values())


def test_a_redelivered_task_waits_until_its_first_attempt_and_finishes_with_its_last():
    result = Result.from_run(recorded(REDELIVERY))
    assert (result.waiting_median, result.times_to_finish.longest, result.makespan) == (2, 8, 8)
    assert result.redelivered == 1
    assert result.facts.busy_seconds == {"Ada": 0.5, "Ben": 1}


def test_a_backlog_starts_waiting_when_the_first_worker_connects():
    facts = recorded(LATE_WORKER).facts
    assert (facts.start, facts.times.total, facts.times.waits()) == (10, 3.5, Waits(1.5, 2.5, 2))
    assert [(attempt.delivered, attempt.started, attempt.ended) for attempt in facts.attempts] == [
        (0.5, 0.5, 1.5),
        (2.5, 2.5, 3.5),
    ]
    assert facts.connections["Ben"].connected == [(2, math.inf)]


def test_a_run_without_events_has_facts_too():
    result = Result.from_run(Run("empty", Ledger()))
    facts = result.facts
    assert (result.makespan, result.throughput, result.spread, result.greedy, result.bound) == (0, 0, 1, 0, 0)
    assert (facts.start, facts.head_start, facts.busy_shares, facts.was_busy) == (0, 0, {}, False)
    assert (result.ratio, result.bound_ratio) == (None, None)


def test_the_facts_are_computed_once_until_the_run_changes():
    run = Run("live", Ledger())
    facts = run.facts
    assert run.facts is facts
    run.ledger.record(Kind.PUBLISHED, "a")
    assert run.facts.tasks == [Task("a", b"")]
    run.about["notes"] = []
    assert run.facts.conditions.notes == ()
    run.about["notes"].append("Later.")
    assert run.facts.conditions.notes == ("Later.",)
    assert Result.from_run(run).facts is run.facts


def test_bursts_are_timed_from_their_first_task():
    tasks = workload(1.0, 1.0, {"cost": 2.0, "delay": 20.0}, 1.0, {"cost": 0.5, "delay": 20.0}, 0.5)
    assert simulated("all", tasks, 1).bursts == (2, 3, 1)
    assert simulated("some", tasks, 1, lost=2).bursts == (2, 3)


def test_a_run_from_a_comparison_knows_its_ideal_and_its_settings():
    tasks = workload(4.0, 0.01, 0.03, 0.0)
    result = simulated("a", tasks, 2, speeds=[1, 2], about={"strategy": {"prefetch": 1}})
    assert (result.greedy, result.bound, result.ratio, result.bound_ratio) == pytest.approx((4, 2, 1, 2))
    assert (result.too_short, result.workers, result.settings) == (1, 2, {"prefetch": 1})
    assert simulated("far", tasks, 2, speeds=[1, 2], about={"latency": 0.1}).too_short == 0


def test_measure_uses_the_callers_workload_and_team():
    run = simulated("a", workload(1.0, 1.0), 1, speeds=[1]).run
    result = measure(run, Strategy(prefetch=2), workload(1.0, {"cost": 1.0, "delay": 0.5}), 3, 0.5)
    assert (result.name, result.workers, result.arrives, result.greedy, result.makespan) == (
        "prefetch 2",
        3,
        True,
        1,
        2,
    )
    unknown = measure(run, Strategy(), workload(0.001), 1, 0)
    assert (unknown.greedy, unknown.bound, unknown.too_short, unknown.arrives) == (0, 0, 0, False)


# Overhead.

PLANNED = {"seconds_per_dot": 1.0, "speeds": {"Ada": 2}}


def total_without_overhead(attempts, events=(), tasks=(2.0, 2.0), **about):
    result = scripted("a", workload(*tasks), attempts, events, **{**PLANNED, **about})
    return result.facts.times_without_overhead.total


LATE = [(1, "Ada", 0.25, 0.25, 1.5), (2, "Ada", 2, 2, 3.25)]


@pytest.mark.parametrize(
    ("about", "total"),
    [
        ({}, 2),
        ({"latency": 0.05}, 2.2),
        ({"latency": 5}, 2.75),
        ({"poll_intervals": {"Ada": 0.3}}, 2.55),
        ({"speeds": {}}, 2.5),
        ({"seconds_per_dot": 0}, 2.5),
        ({"seconds_per_dot": 0.5}, 1),
        ({"speeds": {"Ada": 1}}, 2.5),
        ({"faults": [fault("slow down", "Ada")]}, 2.5),
        ({"faults": [fault("speed up", "Ada")]}, 2.5),
        ({"faults": [fault("slow down", "Ben")]}, 2),
    ],
)
def test_overhead_is_the_time_that_nothing_called_for(about, total):
    assert total_without_overhead(LATE, **about) == pytest.approx(total)


@pytest.mark.parametrize(("begin", "end", "total"), [(1.6, 1.9, 3), (2.5, 2.6, 2.25), (4, 5, 2)])
def test_a_pause_is_not_overhead(begin, end, total):
    pause = [(begin, Kind.PAUSED, None, "Ada"), (end, Kind.RESUMED, None, "Ada")]
    assert total_without_overhead(LATE, pause) == total


def test_the_delay_before_a_retry_and_a_handlers_own_work_are_not_overhead():
    retried = [(1, "Ada", 0, 0, 1, [Kind.FAILED, Kind.REQUEUED]), (1, "Ada", 5, 5, 6.5)]
    times = scripted("a", workload(2.0), retried, **PLANNED).facts.times_without_overhead
    assert (times.waited, times.took) == ({"t-1": 0}, {"t-1": 6})
    assert total_without_overhead(LATE, tasks=[{"cost": 2.0, "kind": "sum"}] * 2) == 2.5


@pytest.mark.parametrize(("outage", "finished"), [([], 3), ([(1, Kind.BROKER_DOWN), (4, Kind.BROKER_UP)], 6)])
def test_late_publishing_is_overhead_unless_the_broker_was_down(outage, finished):
    events = [
        (0, Kind.CONNECTED, None, "Ada", "manual"),
        *((time, kind, None, None, None) for time, kind in outage),
    ]
    for task_id, time in (("t-1", 0), ("t-2", 5)):
        events.append((time, Kind.PUBLISHED, task_id, None, None))
        steps = ((0, Kind.DELIVERED), (0, Kind.STARTED), (1, Kind.FINISHED))
        events += [(time + step, kind, task_id, "Ada", None) for step, kind in steps]
    ledger = Ledger.from_events(sorted(events, key=lambda event: event[0]))
    ledger.add(workload({"cost": 2.0, "delay": 7.0}, {"cost": 2.0, "delay": 2.0}))
    assert Run("a", ledger, about=PLANNED).facts.times_without_overhead.total == finished


@pytest.mark.parametrize(
    ("cost", "overrun", "busy"),
    [(1.0, 0.21, True), (1.0, 0.19, False), (0.001, 0.002, False), (0.001, 0.004, True)],
)
def test_tasks_that_overrun_show_that_the_computer_was_busy(cost, overrun, busy):
    facts = simulated("a", workload(*[cost] * 4), 1, speeds=[1], overrun=overrun).facts
    assert facts.was_busy is busy
    assert facts.is_distorted is busy


@pytest.mark.parametrize(("speed_up", "distorted"), [(0.5, False), (1, False), (1.5, True)])
def test_only_a_speed_up_above_one_inflates_overhead(speed_up, distorted):
    facts = simulated("a", workload(1.0), 1, about={"speed_up": speed_up}).facts
    assert facts.is_distorted is distorted
    assert facts.time_text(4.0) == f"{4 * speed_up:.1f} s"


def test_without_a_known_pace_the_work_is_estimated_from_the_run():
    facts = scripted("a", workload(1.0, 3.0, 2.0), [(1, "Ada", 0, 0, 0.5), (2, "Ada", 0, 1, 2.5)]).facts
    assert facts.work == {"t-1": 0.5, "t-2": 1.5, "t-3": 1}


# Faults and other conditions.


def test_faults_that_nobody_injected_are_found_in_the_record():
    events = [
        (0.2, Kind.CRASHED, None, "Cy"),
        (0.3, Kind.BROKER_DOWN, None, None),
        (0.4, Kind.BROKER_UP, None, None),
        (0.5, Kind.BROKER_DOWN, None, None),
        (1.25, Kind.BROKER_UP, None, None),
        (2.5, Kind.CRASHED, None, "Ben"),
        (2.5, Kind.CRASHED, None, "Stranger"),
        (3, Kind.BROKER_DOWN, None, None),
        (3.5, Kind.BROKER_UP, None, None),
        (5, Kind.BROKER_DOWN, None, None),
        (6, Kind.BROKER_UP, None, None),
    ]
    modes = {"Ben": "manual", "Cy": "manual", "Stranger": "foreign"}

    def facts(*faults):
        tasks = workload({"cost": 3.0, "delay": 1.0})
        return scripted("a", tasks, [(1, "Ada", 2, 2, 5)], events, modes=modes, faults=list(faults)).facts

    assert [fault[:3] for fault in facts().faults] == [
        ("outage", "", 0),
        ("own crash", "Ben", 1.5),
        ("outage", "", 2),
    ]
    assert facts().outages == [(-0.5, 0.25), (2, 2.5), (4, 5)]
    assert facts().workers == ["Ada", "Ben", "Stranger"]
    injected = facts(fault("restart broker", after=2), fault("kill", "Ben\n", 1.4)).faults
    assert [fault[:3] for fault in injected] == [("kill", "Ben", 1.4), ("restart broker", "", 2)]


@pytest.mark.parametrize(
    ("what", "worker", "kind", "event"),
    [
        ("kill", "Ada", "crash", "Ada was killed"),
        ("own crash", "Ada", "crash", "Ada crashed"),
        ("join", "", "join", "a worker joined"),
        ("kill broker", "", "outage", "the broker was killed"),
        ("outage", "", "outage", "the broker went down"),
        ("flood", "", "flood", "a fault happened"),
    ],
)
def test_a_fault_is_described_by_the_table_of_faults(what, worker, kind, event):
    record = FaultRecord(what, worker, 1.0)
    assert (record.kind, record.event) == (kind, event)


def test_the_same_fault_may_differ_slightly_between_runs():
    assert FaultRecord("join", "worker-3", 1.0).matches(FaultRecord("join", "worker-5", 1.5))
    assert not FaultRecord("join", "worker-3", 1.0).matches(FaultRecord("join", "worker-3", 1.6))
    assert not FaultRecord("pause", "Ada", 1.0).matches(FaultRecord("resume", "Ada", 1.0))


def test_conditions_are_read_from_the_runs_description():
    texts = {"title": "A\ntitle", "description": "Words", "focus": "key", "in_turn": "Why"}
    numbers = {"speed_up": 0.5, "latency": 0.25, "seconds_per_dot": 0.1}
    mappings = {"strategy": {"prefetch": 1}, "speeds": {"Ada": 0.5}, "poll_intervals": {"Ada": 2}}
    about = {**texts, **numbers, **mappings, "notes": ["One", 2, " "], "baseline": True, "busy": True}
    about["program_notes"] = ["Two", None]
    about["slots"] = {"Ada": 4, "Zoe": 0.5, "Ben": 10**9, "Cleo": "many"}
    about["queue_arguments"] = {"first": {"a": 1}, "second": {"b": 2}}
    about["workers"] = [{"name": "Zoe", "speed": 2, "crash_in": None}, {"name": "Ada", "crash_in": 3}]
    conditions = run_with_team("a", Ledger(), about=about).facts.conditions
    assert conditions.in_order(["w10", "Ada", "w9", "Zoe"]) == ["Zoe", "Ada", "w9", "w10"]
    expected = {
        "workers": ("Zoe", "Ada"),
        "final_speeds": {"Zoe": 2, "Ada": 0.5},
        "planned_crashes": {"Ada": 3},
        "slots": {"Ada": 4},
        "simulated": False,
        "is_random": False,
        **texts,
        **numbers,
        **mappings,
        "title": "A title",
        "notes": ("One",),
        "program_notes": ("Two",),
        "baseline": True,
        "busy": True,
        "queue_arguments": {"first": {"a": 1}, "second": {"b": 2}},
    }
    assert {name: getattr(conditions, name) for name in expected} == expected


@pytest.mark.parametrize("junk", [None, -1, math.inf, math.nan, [None], {"Ada": "fast"}, {"Ada": 0}])
def test_damaged_conditions_get_neutral_values(junk):
    fields = ("title", "notes", "baseline", "busy", "speed_up", "latency", "speeds", "queue_arguments")
    conditions = Conditions.from_about({**dict.fromkeys(fields, junk), "seconds_per_dot": 1})
    assert (conditions.pace, conditions.speed_up) == (0, 1)
    assert not any(conditions.queue_arguments.values())
    assert replace(conditions, queue_arguments={}) == Conditions(seconds_per_dot=1)


def test_a_fault_whose_time_is_damaged_has_no_place_in_the_run_but_rules_out_the_bound():
    result = simulated(
        "a", workload(1), 1, speeds=[1], about={"faults": [{"what": "pause", "after": "soon"}]}
    )
    assert (result.facts.faults, result.bound, result.bound_ratio) == ([], 1, None)


def test_conditions_are_read_back_unchanged_from_json():
    conditions = Conditions(
        compared=True,
        strategy={"prefetch": 1},
        queue_arguments={"jobs": {"x-max-length": 2}},
        speeds={"Ada": 0.5},
        scaling=Scaling(1.0, (), (Shift("Ada", 2.0),)),
        caveats=("It set no prefetch.",),
        scheduled_faults=("crash",),
        speed_up=4,
    )
    assert Conditions.from_about(json.loads(json.dumps(conditions.to_about()))) == conditions


COMPARED_KEYS = "title description speed_up latency baseline notes poll_intervals"


@pytest.mark.parametrize(
    ("origin", "keys"),
    [
        ({}, "queues"),
        ({"compared": True}, f"{COMPARED_KEYS} busy in_turn"),
        ({"compared": True, "simulated": True}, f"{COMPARED_KEYS} simulated focus random_workload"),
    ],
)
def test_an_empty_entry_is_written_only_where_scripts_can_count_on_it(origin, keys):
    assert Conditions(**origin).to_about().keys() == {"workers", "slots", "seconds_per_dot", *keys.split()}


@pytest.mark.parametrize(
    ("seconds", "text"),
    [
        (0.0004, "0 s"),
        (0.0006, "1 ms"),
        (0.099, "99 ms"),
        (0.0995, "0.10 s"),
        (0.99, "0.99 s"),
        (0.9951, "1.0 s"),
        (599, "599 s"),
        (600, "10.0 min"),
        (9000, "2.5 h"),
    ],
)
def test_a_time_is_shown_in_the_unit_that_suits_it(seconds, text):
    assert duration(seconds) == text


def test_names_ranges_and_factors_fit_into_a_sentence():
    assert time_range([2.4, 2.1, 2.2]) == "2.1 s to 2.4 s"
    assert time_range([2.41, 2.42]) == "2.4 s"
    assert [factor_text(factor) for factor in (2.5, 50_000.0)] == ["2.5×", "50,000×"]
    assert worker_names(["a", "b\nc", "d", "e"]) == "a, b c and 2 more"
    assert len(quoted("x" * 100)) == 62


# What went wrong with deliveries.


def test_repeated_deliveries_are_counted_even_if_the_task_was_never_started():
    back = [Kind.REQUEUED]
    attempts = [(1, "Ada", 0, None, 1, back), (1, "Ada", 2, 2, 3, [Kind.FAILED, *back]), (1, "Ada", 4, 4, 5)]
    outage = [
        (6, Kind.BROKER_DOWN, None, None),
        (7, Kind.BROKER_UP, None, None),
        (8, Kind.BROKER_DOWN, None, None),
    ]
    facts = scripted("a", workload(1.0, 1.0), [*attempts, (2, "Ben", 0, 0, 1)], outage).facts
    assert facts.repeated_deliveries == {"t-1": 3}
    assert [facts.redelivered_since(time) for time in (2, 4, 4.5)] == [{"t-1": 2}, {"t-1": 1}, {}]
    assert (facts.restarts, facts.foreign_rejections, facts.may_have_repeated_work) == (1, 0, False)


@pytest.mark.parametrize(
    ("attempts", "expected"),
    [
        ([(1, "Ada", 0, None, 1, [])], (False, 1, 0)),
        ([(1, "Ada", 0, None, 1, []), (1, "Ben", 3, 3, 4)], (True, 0, 0)),
        (
            [(1, "Ada", 0, None, 1, [Kind.REQUEUED]), (1, "Ben", 3, 3, 4, [Kind.FAILED, Kind.REJECTED])],
            (True, 0, 0),
        ),
        ([(1, "Ben", 0, 0, 0.5, [Kind.FAILED, Kind.REQUEUED]), (1, "Ada", 1, None, 1, [])], (False, 1, 0)),
        (
            [(1, "Ada", 0, None, 1, [Kind.REJECTED]), (2, "Ada", 1, None, 1.5, [Kind.DEAD_LETTERED])],
            (False, 0, 2),
        ),
    ],
)
def test_what_is_known_about_a_worker_whose_work_is_hidden(attempts, expected):
    leaves = [(2, Kind.DISCONNECTED, None, "Ada")]
    facts = scripted("a", workload(1.0, 1.0), attempts, leaves, modes={"Ada": "foreign 1"}).facts
    assert (facts.may_have_repeated_work, facts.never_acknowledged, facts.foreign_rejections) == expected
