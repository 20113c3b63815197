"""What a run cost, and what a verdict says about cost and about a scaler, for runs whose times are exact."""

import csv
import math
import re
from dataclasses import replace
from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st
from support.results.simulated_runs import fault, scripted, simulated, workload

from labkit.compare import simulate
from labkit.ledger import Kind
from labkit.results import Comparison
from labkit.results.ranking.measures import WORKER_SECONDS
from labkit.results.run_facts.scaling import Reading, Scaling, Shift

pytestmark = pytest.mark.quick


def costs(result):
    return result.worker_seconds, result.peak_workers, result.interrupted


def scaled(tasks, attempts, events, shifts, readings=(), *, late=None, metric="total"):
    record = Scaling(0.0, tuple(Reading(*row) for row in readings), tuple(Shift(*row) for row in shifts))
    strategy = {"metric": metric, "max_workers": 3}
    return scripted(
        "scaled", tasks, attempts, events, late=late, scaling=record.to_about(), strategy=strategy
    )


def flapping():
    """The scaler kills worker-2 in task 2 twice, and worker-1 ends up processing it."""
    attempts = [
        (1, "worker-1", 0, 0, 10),
        (2, "worker-2", 2, 2, 4, ()),
        (2, "worker-2", 7, 7, 9, ()),
        (2, "worker-1", 10, 10, 20),
    ]
    events = [
        (4, Kind.CRASHED, None, "worker-2"),
        (6.99, Kind.CONNECTED, None, "worker-2"),
        (9, Kind.CRASHED, None, "worker-2"),
    ]
    shifts = [("worker-1", 0), ("worker-2", 1, 3.5, 4, True), ("worker-2", 6, 8.5, 9, True)]
    return scaled(workload(10, 10), attempts, events, shifts, late={"worker-2": 2})


# --- the measures ----------------------------------------------------------------------------


def test_a_fixed_team_is_paid_until_the_last_task_finishes():
    assert costs(simulated("a", workload(5, 1), 3)) == (15, 3, 0)
    (modeled,) = simulate(["prefetch"], [5, 1], 3, seconds_per_dot=1, overhead=0)
    assert costs(modeled) == (15, 3, 0)


@pytest.mark.parametrize(("seconds", "cost"), [(1, "1 worker-second"), (11, "11 worker-seconds")])
def test_only_a_cost_of_one_is_singular(seconds, cost):
    assert WORKER_SECONDS.phrase(WORKER_SECONDS.text(simulated("a", workload(seconds), 1))) == cost


def test_a_worker_is_paid_from_joining_until_it_crashes_and_while_it_reconnects():
    attempts = [(1, "Ada", 0, 0, 2, ()), (1, "Ben", 3, 3, 10)]
    events = [
        (2, Kind.CRASHED, None, "Ada"),
        (5, Kind.DISCONNECTED, None, "Cy"),
        (8, Kind.CONNECTED, None, "Cy"),
    ]
    result = scripted(
        "a", workload(7), attempts, events, late={"Ben": 3, "Cy": 4}, faults=[fault("crash", "Ada")]
    )
    assert costs(result) == (2 + 7 + 6, 2, 1)


def test_a_scaled_worker_is_paid_for_its_startup_but_is_idle_only_while_it_runs():
    result = flapping()
    assert costs(result) == (20 + 3 + 3, 2, 2)
    assert result.facts.busy_shares["worker-2"] == pytest.approx(1, abs=0.01)
    assert not result.facts.faults and not result.facts.reconnected


def test_the_clock_of_a_scaled_run_starts_before_its_first_worker():
    result = scaled(workload(1), [(1, "worker-1", 3, 3, 4)], [], [("worker-1", 2)], late={"worker-1": 3})
    assert (result.makespan, result.waiting_median, result.worker_seconds) == (4, 3, 2)


@given(st.lists(st.lists(st.integers(0, 15), unique=True, min_size=1, max_size=6).map(sorted), max_size=4))
def test_the_cost_agrees_with_a_head_count_in_every_second(boundaries):
    shifts = [("worker-1", 0, math.inf, math.inf)]
    for number, times in enumerate(boundaries, 2):
        shifts += [(f"worker-{number}", begin, end, end) for begin, end in pairwise([*times, math.inf])][::2]
    result = scaled(workload(12), [(1, "worker-1", 0, 0, 12)], [], shifts)
    heads = [sum(begin <= second < end for _, begin, _, end in shifts) for second in range(12)]
    assert costs(result) == (sum(heads), max(heads), 0)


def test_the_table_the_csv_and_the_dataframe_have_the_same_costs(tmp_path):
    comparison = Comparison((flapping(), simulated("fixed", workload(10, 10), 3)))
    expected = [(26, 2, 2), (30, 3, 0)]
    rows = {row.heading: row.values for row in comparison.rows}
    assert (
        list(zip(rows["Worker-seconds"], rows["Peak workers"], rows["Interrupted"], strict=True)) == expected
    )
    frame = comparison.to_dataframe()[["worker_seconds", "peak_workers", "interrupted"]]
    assert list(frame.itertuples(index=False, name=None)) == expected
    lines = comparison.to_csv(tmp_path / "table.csv").read_text("utf-8").splitlines()
    assert [tuple(float(row[column]) for column in frame) for row in csv.DictReader(lines)] == expected


@pytest.mark.parametrize(
    "damage", [None, 3, [], {"began": "x"}, {"began": 0, "shifts": [1, {}], "readings": 2}]
)
def test_a_damaged_record_is_no_reason_to_fail(damage):
    result = scripted("a", workload(1), [(1, "Ada", 0, 0, 1)], scaling=damage)
    assert Comparison((result,)).table()
    assert result.makespan == 1


# --- the verdict -----------------------------------------------------------------------------


@given(st.lists(st.sampled_from([10, 20, 70]), min_size=1, max_size=8), st.integers(1, 5), st.integers(1, 5))
def test_the_verdict_has_both_costs_exactly_if_the_teams_differ(seconds, first, second):
    tasks = workload(*seconds)
    comparison = Comparison((simulated("a", tasks, first), simulated("b", tasks, second)))
    bills = [comparison[0].makespan * first, comparison[1].makespan * second]
    match = re.search(r"“([ab])” used (\d+) worker-seconds\D+(\d+)", comparison.text)
    assert bool(match) is (first != second)
    if match:
        winner = "ab".index(match[1])
        assert comparison[winner].is_among(comparison.winners)
        assert [int(match[2]), int(match[3])] == [bills[winner], bills[1 - winner]]


def test_a_cheaper_strategy_is_given_with_the_number_that_it_lost_on():
    tasks = workload(*[1.0] * 6)
    large = simulated("a", tasks, 4, about={"focus": "safety"})
    small = simulated("b", tasks, 1)
    bill = "“a” used 8 worker-seconds; “b” used only 6, with"
    assert f"{bill} a total time of 6.0 s." in Comparison((large, small)).text
    assert f"{bill} 2 tasks done twice." in Comparison((large, replace(small, done_twice=2))).text
    assert "used only" not in Comparison((large, simulated("b", tasks, 1, lost=3))).text


def test_costs_are_not_compared_without_a_winner():
    tasks = workload(*[1.0] * 6)
    paused = simulated("b", tasks, 4, about={"faults": [fault("pause", "worker-1")]})
    assert "worker-seconds" not in Comparison((simulated("a", tasks, 1), paused)).text


def test_scale_downs_leave_the_runs_comparable():
    comparison = Comparison((flapping(), simulated("fixed", workload(10, 10), 3)))
    assert [result.name for result in comparison.winners] == ["fixed"]
    assert comparison.focus == "time"
    assert "“scaled” used only 26" in comparison.text


@pytest.mark.parametrize(("delay", "is_doubtful"), [(0.8, True), (3, False)])
def test_a_lead_within_the_api_s_jitter_comes_with_a_warning(delay, is_doubtful):
    late = scaled(workload(4), [(1, "worker-1", delay, delay, delay + 4)], [], [("worker-1", 0)])
    comparison = Comparison((late, simulated("fixed", workload(4), 1)))
    assert [result.name for result in comparison.winners] == ["fixed"]
    assert ("another run" in comparison.text) == is_doubtful


def test_the_verdict_says_that_only_a_scaler_replaces_a_crashed_worker():
    attempts = [(1, "worker-1", 0, 0, 1, ()), (1, "worker-2", 2, 2, 6)]
    events = [(1, Kind.CRASHED, None, "worker-1")]
    replaced = scaled(workload(4), attempts, events, [("worker-1", 0, math.inf, 1), ("worker-2", 1)])
    fixed = scripted("fixed", workload(4), attempts, events)
    assert "replace" in Comparison((replaced, fixed)).text
    assert "replace" not in Comparison((replaced, replaced)).text + Comparison((fixed, fixed)).text
