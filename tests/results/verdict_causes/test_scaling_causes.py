"""What a scaler got wrong, for runs whose times are exact."""

import math

import pytest
from support.results.simulated_runs import scripted, workload

from labkit.ledger import Kind
from labkit.results import Comparison
from labkit.results.run_facts.scaling import NO_API, NO_PROGRESS, Reading, Scaling, Shift
from labkit.results.verdict_causes import scaling_causes
from labkit.results.verdict_causes import scaling_findings as kinds
from labkit.results.verdict_causes.cause import Cause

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


def one_by_one(seen=1, **settings):
    """Ada processes both tasks, and the scaler sees the second one in the queue after ``seen`` seconds."""
    attempts = [(1, "Ada", 0, 0, 8), (2, "Ada", 8, 8, 16)]
    return scaled(TWO, attempts, [("Ada", 0)], [(0, 0, 0, 1), (seen, 1, 1, 1), (9, 0, 1, 1)], **settings)


@pytest.mark.parametrize(
    ("options", "seconds"),
    [
        ({}, 7),
        ({"about": {"speed_up": 2}}, 14),
        ({"seen": 3.5}, 4.5),
        ({"seen": 4}, None),
        ({"metric": "total"}, None),
        ({"target": 2}, None),
        ({"max_workers": 1}, None),
    ],
)
def test_the_metric_is_blamed_if_it_cost_a_worker_for_most_of_the_time_that_tasks_queued(options, seconds):
    assert mistake(one_by_one(**{"metric": "ready", **options})) == (
        seconds and kinds.RunningTasksUncounted(seconds)
    )


@pytest.mark.parametrize("setting", ["min_workers", "max_workers", "target"])
def test_a_record_without_the_scaler_s_settings_gives_no_cause(setting):
    assert mistake(one_by_one(metric="ready", **{setting: math.nan})) is None
