"""An explanation finds what was unusual about a run's programs, and tells its findings in a fixed order."""

import pytest
from support.results.made_up_shifts import CRASHED, flapping, graceful
from support.results.stories import QUEUE, found, story, tasks

from labkit.ledger import WorkerSetup
from labkit.ledger.events import RETURNED_AT_ONCE
from labkit.ledger.notices import NoticeKind
from labkit.ledger.routing import Subscription
from labkit.results.explanation import scaler, surprises
from labkit.results.explanation.departures import departures_of
from labkit.results.explanation.leftovers import Incomplete, StillHeld
from labkit.results.explanation.redeliveries import Retried, Returned
from labkit.results.explanation.removals import Removed
from labkit.results.explanation.scaler import Scaled
from labkit.results.explanation.sentences import findings
from labkit.results.explanation.surprises import (
    ClientClosed,
    Noticed,
    PrefetchWithAutoAck,
    ProgramNote,
    Raised,
    SlowWorker,
    Stranded,
    TookNoTime,
)

ADA = ("Ada",)
BEN = ("Ben",)
BOTH = ("Ada", "Ben")


def team(mode="probed"):
    return f"Ada connected: {mode}; Ben connected: {mode}; published 1 2 3 4 5 6;"


def test_two_classes_of_exception_get_a_finding_each_and_the_rest_share_one():
    steps = """Ada delivered 1 2 3 5; Ben delivered 4 6
        Ada fails 1: KeyError: 'to'; Ben fails 4: KeyError: 'to'; Ada fails 2: OSError: 2; Ada fails 3: OSError: 3
        Ada fails 5: TypeError: x; Ben fails 6: EOFError"""
    assert found(story(team() + steps), Raised) == [
        Raised(BOTH, ("KeyError: 'to'",), tasks("1 4")),
        Raised(ADA, ("OSError",), tasks("2 3")),
        Raised(BOTH, ("TypeError", "EOFError"), tasks("5 6")),
    ]
    in_threads = found(story(team("manual") + steps), Raised)
    assert [finding.in_handlers for finding in in_threads] == [True] * 3
    planned = "Ada delivered 1; Ada fails 1: PlannedFailure: this task fails once"
    assert found(story(team("manual") + planned), Raised) == []
    assert found(story(team() + "Ada delivered 1; Ada fails 1"), Raised) == []


def test_a_callback_that_took_no_time():
    steps = f"""Ada delivered 1 2; Ada processes 1; Ada started 2; Ada finished 2: {RETURNED_AT_ONCE}
        Ada acknowledged 2; Ada crashed; Ben redelivered 1; Ben started 1; Ben finished 1: {RETURNED_AT_ONCE}"""
    assert found(story(team() + steps), TookNoTime) == [
        TookNoTime(ADA, tasks("2"), processed_elsewhere=False),
        TookNoTime(BEN, tasks("1"), processed_elsewhere=True),
    ]


@pytest.mark.parametrize("kind", NoticeKind)
def test_programs_with_the_same_notice_share_a_finding(kind):
    run = story(team())
    for program, detail in [("Ada", "1"), ("shop.py-1", "1"), ("shop.py-11", "2"), ("Ben", "3")]:
        run.ledger.record_notice(kind, program, detail)
    expected = [Noticed(kind, ("Ada", "shop.py"), "1"), Noticed(kind, ("shop.py-11",), "2")]
    if kind not in (NoticeKind.LATE_EXCEPTION, NoticeKind.LISTENER_FAILED):
        expected.append(Noticed(kind, BEN, "3"))
    assert found(run, Noticed) == expected


def test_only_the_first_error_of_another_client_is_mentioned():
    run = story(team() + "Ada channel_closed: 406 PRECONDITION_FAILED")
    run.ledger.record_closure("connection", "admin", 320, "CONNECTION_FORCED", worker=False)
    run.ledger.record_closure("consumer", "monitor", 0, "its queue was deleted", worker=False)
    run.ledger.record_closure("channel", "shop", 404, "NOT_FOUND", worker=False)
    run.ledger.record_closure("connection", "shop", 530, "NOT_ALLOWED", worker=False)
    assert found(run, ClientClosed) == [ClientClosed("shop", "channel", "404 NOT_FOUND")]


@pytest.mark.parametrize(
    ("mode", "steps", "expected"),
    [
        ("probed", "broker_down; +0 Ada disconnected; broker_up", [Stranded(ADA)]),
        ("probed", "broker_down; +0 Ada disconnected; broker_up; Ada connected: probed", []),
        ("manual", "broker_down; +0 Ada disconnected; broker_up", []),
        ("probed", "Ada disconnected; +0.9 broker_down; broker_up", [Stranded(ADA)]),
        ("probed", "Ada disconnected; +1.1 broker_down; broker_up", []),
        ("probed", "broker_down; broker_up; +0.9 Ada disconnected", [Stranded(ADA)]),
        ("probed", "broker_down; broker_up; +1.1 Ada disconnected", []),
        ("probed", "broker_down; +0 Ada crashed; broker_up", []),
        ("probed", "broker_down; +0 Ada disconnected: cut at the tap; broker_up", []),
        ("probed", "broker_down; +0 Ada disconnected: closed at the tap; broker_up", []),
    ],
)
def test_a_program_that_never_came_back_from_an_outage(mode, steps, expected):
    assert found(story(team(mode) + steps), Stranded) == expected


@pytest.mark.parametrize(
    ("mode", "subscription", "expected"),
    [
        ("automatic", Subscription(QUEUE, 3), [PrefetchWithAutoAck(ADA, 3)]),
        ("automatic", Subscription(QUEUE, 0), []),
        ("automatic", Subscription(QUEUE, 3, polls=True), []),
        ("manual", Subscription(QUEUE, 3), []),
    ],
)
def test_a_prefetch_count_means_nothing_with_automatic_acks(mode, subscription, expected):
    run = story(team(mode))
    run.ledger.routing.roster.enroll(WorkerSetup("Ada", subscription=subscription, ack=mode), 0.0)
    assert found(run, PrefetchWithAutoAck) == expected


def test_a_prefetch_count_did_matter_before_a_worker_switched_to_automatic_acks():
    run = story(team("manual") + "Ada delivered 1; Ada completes 1; Ada consuming: automatic")
    run.ledger.routing.roster.amend("Ada", subscription=Subscription(QUEUE, 3))
    assert found(run, PrefetchWithAutoAck) == []


def timed(seconds, mode="probed", about=None, extra=""):
    """Return a run in which each worker does one task, in this many seconds."""
    steps = ""
    for number, (worker, duration) in enumerate(seconds.items(), 1):
        steps += f"""{worker} connected: {mode}; published {number}; {worker} delivered {number}
            {worker} started {number}; +{duration} {worker} finished {number}; {worker} acknowledged {number};"""
    return story(steps + extra, about=about)


def slow(run):
    return [(slow.worker, slow.rival, round(slow.factor, 2)) for slow in surprises.slow_worker(run.facts)]


def test_the_slowest_program_is_compared_with_the_next_slowest():
    assert slow(timed({"Ada": 1, "Ben": 3, "Cleo": 2})) == [("Ben", "Cleo", 1.5)]
    assert slow(timed({"Ada": 1, "Ben": 1.41})) == [("Ben", "Ada", 1.41)]
    assert slow(timed({"Ada": 1, "Ben": 1.39})) == []
    assert slow(timed({"Ada": 1})) == []
    assert len(found(timed({"Ada": 1, "Ben": 2}), SlowWorker)) == 1


@pytest.mark.parametrize(("others", "expected"), [(19, [("Ben", "W0", 2)]), (20, [])])
def test_a_large_team_of_programs_is_not_compared(others, expected):
    assert slow(timed({"Ben": 2} | {f"W{number}": 1 for number in range(others)})) == expected


def test_programs_are_not_compared_if_some_tasks_took_no_time():
    skip = f"published 3; Ada delivered 3; Ada started 3; Ada finished 3: {RETURNED_AT_ONCE}"
    assert slow(timed({"Ada": 1, "Ben": 3}, extra=skip)) == []


@pytest.mark.parametrize(
    ("speeds", "seconds", "about", "expected"),
    [
        ({"Ada": 2, "Ben": 0.5, "Cleo": 1}, 2, {}, [("Ben", "Cleo", 2)]),
        ({"Ada": 2, "Ben": 0.5, "Cleo": 1}, 1.45, {}, [("Ben", "Cleo", 2)]),
        ({"Ada": 2, "Ben": 0.5, "Cleo": 1}, 1.4, {}, []),
        ({"Ada": 2, "Ben": 0.5, "Cleo": 1}, 0.01, {}, [("Ben", "Cleo", 2)]),
        ({"Ada": 2, "Ben": 0.01, "Cleo": 1}, 7.2, {}, [("Ben", "Cleo", 100)]),
        ({"Ada": 2, "Ben": 0.01, "Cleo": 1}, 7.1, {}, []),
        ({"Ben": 0.5, "Cleo": 1}, 2, {}, []),
        (
            {"Ada": 2, "Ben": 0.5, "Cleo": 1},
            2,
            {"faults": [{"what": "slow down", "worker": "Ada", "after": 1}]},
            [],
        ),
    ],
)
def test_a_built_in_workers_speed_counts_unless_the_record_contradicts_it(speeds, seconds, about, expected):
    run = timed({"Ada": 0.5, "Ben": seconds, "Cleo": 1}, "manual", about)
    for name, speed in speeds.items():
        run.ledger.routing.roster.enroll(WorkerSetup(name, kind="thread", speed=speed), 0.0)
    assert slow(run) == expected


def test_what_a_scaler_did():
    run = flapping(4, 3)
    assert found(run, Scaled) == [Scaled(peak=4, kills=12, gave_up="no progress")]
    assert scaler.team_size(run.facts) == Scaled(peak=4).text()
    assert scaler.kills(run.facts) == Scaled(peak=4, kills=12).text()
    assert scaler.kills(graceful("stopped").facts) == ""
    assert found(story(team()), Scaled) == []


def test_causes_give_way_to_caveats_but_surprises_do_not():
    steps = """Ada delivered 1 2 3; Ada rejected 1; Ada requeued 2; Ada crashed; Ben delivered 4"""
    run = story(team() + steps, about={"program_notes": ["Ada exited"]})
    run.ledger.record_notice(NoticeKind.POLLS, "Ben")
    assert list(map(type, findings(run.facts))) == [ProgramNote, Removed, Retried, Returned, Noticed]
    assert len(run.explain().sentences) == 6
    run.ledger.record_gap("the tap missed a connection")
    assert list(map(type, findings(run.facts))) == [ProgramNote, Removed, Retried, Noticed, Incomplete]
    assert found(story(team() + "Ben delivered 4"), StillHeld)


def test_what_the_broker_closed_belongs_to_the_connection_that_ended_next():
    steps = """Ada channel_closed: 406 first; lab close_channel Ada; Ada channel_closed: 406 second
        Ada connection_closed: 530 third; Ada disconnected; Ben connection_closed: 530 fourth"""
    departures = story(team() + steps).facts.once(departures_of)
    assert [
        (left.worker, left.closure.reason, bool(left.kind), bool(left.action)) for left in departures
    ] == [
        ("Ada", "first", False, False),
        ("Ada", "second", False, True),
        ("Ada", "third", True, False),
        ("Ben", "fourth", False, False),
    ]


@pytest.mark.parametrize(
    ("steps", "is_cleanup"),
    [
        ("Ada stopped: the tap was closed; Ben completes 1", True),
        ("Ben completes 1; +0 Ada stopped", True),
        ("Ada stopped; Ben completes 1", False),
        ("Ben completes 1; lab stop Ada; Ada stopped", False),
        ("Ben completes 1; Ada crashed", False),
    ],
)
def test_a_built_in_worker_that_stops_after_the_work_was_cleaned_up(steps, is_cleanup):
    run = story(f"{team('manual')} Ben delivered 1; {steps}")
    run.ledger.routing.roster.enroll(WorkerSetup("Ada", kind="thread"), 0.0)
    assert [left.is_cleanup for left in run.facts.once(departures_of)] == [is_cleanup]


def test_a_scale_down_is_told_apart_from_a_crash():
    for how, is_scale_down in [("stopped", True), (CRASHED, False)]:
        assert any(left.is_scale_down for left in graceful(how).facts.once(departures_of)) == is_scale_down
