"""What a scaler got wrong, and why it had too few workers, for runs whose times are exact."""

import math
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st
from support.results.simulated_runs import fault, scripted, simulated, workload

from labkit.ledger import Kind
from labkit.results import Comparison
from labkit.results.ranking.focus import Group, class_of
from labkit.results.ranking.measures import TOTAL_TIME, task_measure
from labkit.results.run_facts.scaling import NO_API, NO_PROGRESS, Reading, ScalerSettings, Scaling, Shift
from labkit.results.verdict_causes import scaling_causes, timing_causes
from labkit.results.verdict_causes import scaling_findings as kinds
from labkit.results.verdict_causes.cause import Cause
from labkit.results.verdict_causes.scaling_shortage import Reason, shortage

pytestmark = pytest.mark.quick

SETTINGS = {"metric": "total", "min_workers": 0, "max_workers": 3, "target": 1.0}


def scaled(tasks, attempts, shifts, readings=(), events=(), *, late=None, gave_up="", about=None, **settings):
    record = Scaling(
        0.0, tuple(Reading(*row) for row in readings), tuple(Shift(*row) for row in shifts), gave_up
    )
    about = {"scaling": record.to_about(), "strategy": SETTINGS | settings, **(about or {})}
    return scripted("a", tasks, attempts, events, late=late, **about)


def mistake(result):
    return scaling_causes.mistake(result.facts)


def cause(worse, better, gap=None, measure=TOTAL_TIME):
    if gap is not None:
        measure = replace(measure, value=lambda result: gap if result is worse else 0)
    found = timing_causes.of_difference(measure, better, worse)
    return found and found.finding


# --- busy workers that were removed ----------------------------------------------------------


def flapping(readings=(), first_ends=10, **options):
    """The scaler kills Ben in task 2 twice, and Ada ends up processing it."""
    attempts = [
        (1, "Ada", 0, 0, first_ends),
        (2, "Ben", 2, 2, 4, ()),
        (2, "Ben", 7, 7, 9, ()),
        (2, "Ada", 10, 10, 20),
    ]
    events = [
        (4, Kind.CRASHED, None, "Ben"),
        (6.99, Kind.CONNECTED, None, "Ben"),
        (9, Kind.CRASHED, None, "Ben"),
    ]
    was_killed = options.pop("was_killed", True)
    shifts = [("Ada", 0), ("Ben", 1, 3.5, 4, was_killed), ("Ben", 6, 8.5, 9, was_killed)]
    return scaled(workload(10, 10), attempts, shifts, readings, events, late={"Ben": 2}, **options)


NONE_READY = [(3.5, 0, 2, 1), (8.5, 0, 2, 1)]


def test_interruptions_are_counted_with_the_work_that_they_wasted():
    result = flapping(about={"speed_up": 10})
    assert scaling_causes.of_scaling(result) == Cause(("a",), kinds.BusyWorkersRemoved(1, 2, 40))
    assert mistake(result).text() in Comparison((result,)).text


@pytest.mark.parametrize(
    ("options", "were_uncounted"),
    [
        ({}, True),
        ({"metric": "total"}, False),
        ({"target": 2}, False),
        ({"target": None}, False),
        ({"first_ends": 8}, False),
        ({"readings": [(3.5, 0, 2, 1), (8.5, None, None, 1)]}, False),
        ({"readings": []}, False),
    ],
)
def test_the_metric_is_blamed_if_counting_running_tasks_would_have_kept_most_workers(options, were_uncounted):
    result = flapping(**{"readings": NONE_READY, "metric": "ready", **options})
    assert mistake(result) == kinds.BusyWorkersRemoved(1, 2, 4, were_uncounted)


@pytest.mark.parametrize(
    ("command", "was_killed", "ignored"), [("run", False, True), ("run", True, False), ("", False, False)]
)
def test_only_a_command_that_exits_before_it_is_killed_ignores_the_grace_period(command, was_killed, ignored):
    assert mistake(flapping(was_killed=was_killed, about={"command": command})).ignored_grace == ignored


@pytest.mark.parametrize(
    ("gave_up", "expected"),
    [("", None), (NO_API, kinds.NoWorkerAndNoApi()), (NO_PROGRESS, kinds.NoProgress(True, False))],
)
def test_why_the_lab_ended_a_run(gave_up, expected):
    result = flapping(NONE_READY, gave_up=gave_up, metric="ready")
    assert scaling_causes.of_giving_up(result.facts) == expected
    assert (mistake(result) is None) == bool(gave_up)


# --- what the scaler couldn't see ------------------------------------------------------------


def hoarding(shifts=(), events=(), late=None, first_reading=1, **settings):
    """Ada gets all three tasks at once."""
    attempts = [(number, "Ada", 0, 4 * number - 4, 4 * number) for number in (1, 2, 3)]
    readings = [(first_reading, 0, 3, 1 + len(shifts)), (5, 0, 2, 1 + len(shifts)), (9, 0, 1, 1)]
    return scaled(workload(4, 4, 4), attempts, [("Ada", 0), *shifts], readings, events, late=late, **settings)


def test_a_backlog_is_hidden_only_from_a_scaler_that_counts_ready_messages_and_could_grow():
    assert mistake(hoarding(metric="ready")) == kinds.HiddenBacklog(7, ("Ada",))
    assert mistake(hoarding(metric="ready", first_reading=2)) is None
    assert mistake(hoarding(metric="ready", max_workers=1)) is None
    assert mistake(hoarding()) is None


@pytest.mark.parametrize(("connected", "expected"), [(4.5, kinds.UnusedWorkers(1, ("Ada",))), (5, None)])
def test_a_new_worker_counts_as_unused_only_if_tasks_waited_elsewhere_for_most_of_its_time(
    connected, expected
):
    events = [(11, Kind.STOPPED, None, "Ben")]
    assert mistake(hoarding([("Ben", 1, 11, 11)], events, {"Ben": connected})) == expected


def test_every_unused_worker_is_counted_even_if_one_came_late():
    result = hoarding([("Ben", 1), ("Cy", 6), ("Di", 0)], late={"Ben": 1.2, "Cy": 6.2, "Di": 0})
    assert mistake(result) == kinds.UnusedWorkers(2, ("Ada",))


def test_how_long_the_api_was_missing():
    def run(readings, **options):
        return scaled(workload(9), [(1, "Ada", 0, 0, 9)], [("Ada", 0)], readings, **options)

    readings = [(0, 0, 0, 1), (2, None, None, 1), (5, 0, 1, 1), (8, None, None, 1)]
    assert scaling_causes.of_missing_counts(run(readings)) == Cause(("a",), kinds.NoCounts(4))
    assert kinds.NoCounts(4.0).text() in Comparison((run(readings),)).text
    assert scaling_causes.of_missing_counts(run(readings[:1])) is None
    assert scaling_causes.of_missing_counts(run(readings, gave_up=NO_API)) is None


# --- too few workers -------------------------------------------------------------------------

TWO = workload(8, 8)
FIXED = simulated("b", TWO, 2)


def one_by_one(seen=1, **settings):
    """Ada processes both tasks, and the scaler sees the second one in the queue after ``seen`` seconds."""
    attempts = [(1, "Ada", 0, 0, 8), (2, "Ada", 8, 8, 16)]
    return scaled(TWO, attempts, [("Ada", 0)], [(0, 0, 0, 1), (seen, 1, 1, 1), (9, 0, 1, 1)], **settings)


def catching_up(seen, connected):
    """The scaler asks for Ben when it has ``seen`` the second task, and Ben starts on it as soon as he connects."""
    attempts = [(1, "Ada", 0, 0, 8), (2, "Ben", connected, connected, connected + 8)]
    readings = [(0, 0, 0, 1), (seen, 1, 1, 2)]
    return scaled(TWO, attempts, [("Ada", 0), ("Ben", seen)], readings, late={"Ben": connected})


@pytest.mark.parametrize(
    ("worse", "seconds", "expected"),
    [
        (one_by_one(metric="ready"), 7, kinds.RunningTasksUncounted(7)),
        (one_by_one(metric="ready", about={"speed_up": 2}), 7, kinds.RunningTasksUncounted(14)),
        (one_by_one(target=2), 8, kinds.HighTarget(2, 1)),
        (one_by_one(target=2, metric="ready"), 8, kinds.HighTarget(2, 1)),
        (one_by_one(max_workers=1), 8, kinds.AtMaximum(1)),
        (one_by_one(max_workers=1, metric="ready"), 8, kinds.AtMaximum(1)),
        (catching_up(1, 3), 3, kinds.LateWorkers(1, 2)),
        (catching_up(0, 3), 3, kinds.LateWorkers(0, 3)),
    ],
)
def test_why_a_scaler_had_too_few_workers(worse, seconds, expected):
    assert cause(worse, FIXED) == cause(worse, FIXED, 2 * seconds - 0.001) == expected
    assert cause(worse, FIXED, 2 * seconds) is None
    assert cause(worse, FIXED).text() in Comparison((worse, FIXED)).text
    assert mistake(worse) == (expected if isinstance(expected, kinds.RunningTasksUncounted) else None)


@pytest.mark.parametrize(
    ("seen", "expected"), [(3.5, kinds.RunningTasksUncounted(4.5)), (4, None), (7, None)]
)
def test_the_metric_is_blamed_only_for_most_of_the_shortage(seen, expected):
    result = one_by_one(seen, metric="ready")
    assert mistake(result) == cause(result, FIXED, 1) == expected


def test_a_delay_that_both_scalers_had_explains_nothing():
    assert cause(catching_up(1, 3), catching_up(2, 3), 1) is None
    assert cause(catching_up(1, 4), catching_up(2, 3)) == kinds.LateWorkers(1, 3)


def test_the_size_is_not_blamed_for_other_differences():
    worse = one_by_one(max_workers=1, about={"speeds": {"Ada": 1}})
    of_class = task_measure("median", "wait", Group("all", class_of, frozenset([""])))
    assert cause(worse, simulated("b", TWO, 1), 1) is None
    assert cause(worse, simulated("b", TWO, 2, speeds=[2, 2])) is None
    assert cause(worse, simulated("b", TWO, 2, about={"faults": [fault("pause", "worker-1")]})) is None
    assert cause(worse, FIXED, 1, of_class) is None
    assert cause(simulated("b", TWO, 1), catching_up(0, 1)) is None
    assert timing_causes.of_tie([catching_up(0, 0)] * 2) is None


def test_interruptions_explain_the_total_time_if_they_set_the_last_task_back():
    better = simulated("b", workload(10, 10), 2)
    assert cause(flapping(), better, 15.999) == kinds.BusyWorkersRemoved(1, 2, 4)
    assert cause(flapping(), better, 16) is None
    assert cause(flapping(first_ends=21), better, 1) is None
    assert cause(flapping(), better, 1, task_measure("median", "wait")) is None


def test_a_maximum_that_was_never_reached_is_not_blamed():
    tasks = workload(*[1] * 8)
    attempts = [(number, "Ada", number - 1, number - 1, number) for number in range(1, 9)]
    assert cause(scaled(tasks, attempts, [("Ada", 0)], max_workers=2), simulated("b", tasks, 8)) is None


def test_a_pool_needs_fewer_workers():
    tasks = workload(*[8] * 5)
    attempts = [(number + 1, "Ada", *[number // 2 * 8] * 2, number // 2 * 8 + 8) for number in range(5)]
    result = scaled(tasks, attempts, [("Ada", 0)], max_workers=1, about={"slots": {"Ada": 2}})
    assert shortage(result.facts).missing([Reason.MAXIMUM]) == 2 * 8 + 8
    assert shortage(result.facts, 4).missing([Reason.MAXIMUM]) == 8 + 8


def test_a_worker_that_is_leaving_takes_no_more_tasks():
    attempts = [(1, "Ada", 0, 0, 8), (2, "Ben", 5, 5, 13)]
    shifts = [("Ada", 0, 1, 8), ("Ben", 3)]
    lack = shortage(scaled(TWO, attempts, shifts, late={"Ben": 5}).facts)
    assert (lack.seconds([Reason.LAG]), lack.seconds([Reason.STARTUP])) == (3, 2)
    assert lack.missing(list(Reason)) == 5


@given(
    st.lists(st.integers(0, 3), min_size=1, max_size=8),
    st.integers(1, 4),
    st.integers(1, 4),
    st.integers(1, 6),
)
def test_the_missing_workers_agree_with_a_count_in_every_second(delays, workers, target, most):
    tasks = workload(*({"cost": 3, "delay": delay} for delay in [0, *delays]))
    fixed = simulated("a", tasks, workers).facts
    attempts = [
        (int(span.task_id[2:]), span.worker, span.started, span.started, span.ended)
        for span in fixed.attempts
    ]
    shifts = [(worker, 0) for worker in fixed.workers]
    result = scaled(
        tasks, attempts, shifts, late=dict.fromkeys(fixed.workers, 0), target=target, max_workers=4
    )
    lack = shortage(result.facts, most)
    times = fixed.times
    queued = [
        sum(times.ready[task.id] <= second < times.started[task.id] for task in tasks) for second in range(60)
    ]
    assert lack.queued_seconds == sum(map(bool, queued))
    assert lack.missing(list(Reason)) == sum(max(0, min(count, most - workers)) for count in queued)
    beyond = sum(max(0, min(count + workers, most) - 4) for count in queued)
    assert lack.missing([Reason.MAXIMUM]) == beyond


@pytest.mark.parametrize(
    ("fewest", "target", "messages", "wanted"),
    [(0, 1, 0, 0), (2, 1, 1, 2), (0, 1e12, 1, 1), (0, 2, 5, 3), (0, 0.7, 21, 30), (0, 1, 99, 40)],
)
def test_the_size_that_a_scaler_wants(fewest, target, messages, wanted):
    assert ScalerSettings(fewest, 40, target, False).wanted(messages) == wanted


@pytest.mark.parametrize("setting", ["min_workers", "max_workers", "target"])
def test_a_record_without_the_scaler_s_settings_gives_no_cause(setting):
    assert cause(one_by_one(metric="ready", **{setting: math.nan}), FIXED) is None
