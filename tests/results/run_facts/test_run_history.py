"""The course of a run, as the numbers that timelines and their titles are made from."""

import pytest
from support.results import tapped_runs
from support.results.simulated_runs import scripted, workload

from labkit.ledger import Kind, Ledger
from labkit.results.run_facts.facts import RunFacts
from labkit.results.run_facts.run_history import BlindSpot, history_of

pytestmark = pytest.mark.quick


def history(ledger, zero=None):
    return history_of(RunFacts(ledger, {}), zero)


def told(*events, published=0):
    return history(tapped_runs.ledger(*events, published=published))


def worked(seconds_by_worker, events=(), **options):
    """Return the history of workers that each did one task, starting at 0."""
    attempts = [(number, name, 0, 0, end) for number, (name, end) in enumerate(seconds_by_worker.items(), 1)]
    return history_of(scripted("run", workload(*[1.0] * len(attempts)), attempts, events, **options).facts)


def test_times_count_from_the_first_task_unless_another_zero_is_given():
    events = [(1, None, "publish", 1), (3, "Ada", "on", "manual"), (3.5, "Ada", "again", 1)]
    events += [(4, "Ada", "start", 1), (6, "Ada", "finish", 1), (6, "Ada", "ack", 1), (7, "Ada", "crash")]
    facts = RunFacts(tapped_runs.ledger(*events), {})
    for zero, found in ((1, history_of(facts)), (3, history_of(facts, 3))):
        (span,) = found.spans
        assert (span.delivered, span.started, span.ended) == (3.5 - zero, 4 - zero, 6 - zero)
        assert (found.end, found.crashes) == (7 - zero, [("Ada", 7 - zero)])
        assert found.connected == [("Ada", 3 - zero, 7 - zero)]
        assert found.busy_shares == {"Ada": 0.5}
    assert history_of(facts) is history_of(facts)


def test_without_tasks_times_count_from_the_first_connection():
    found = told((2, "Ada", "on", "manual"))
    assert (found.zero, found.end, found.busy_shares, found.active_workers) == (2, 0, {"Ada": 0}, [])


def test_an_outage_explains_the_disconnects_around_it():
    drops = {"early": 3.9, "before": 4.1, "after": 8.9, "late": 9.1}
    events = [(0, name, "on", "manual") for name in drops] + [(at, name, "cut") for name, at in drops.items()]
    found = told(*events, (5, None, "down"), (8, None, "up"), published=1)
    assert (found.downtimes, found.downtime, found.end) == ([(5, 8)], 3, 8)
    assert found.lost_connections == [("early", 3.9, "reason unknown"), ("late", 9.1, "reason unknown")]


def test_only_the_part_of_an_outage_after_the_first_task_counts():
    outages = [(0, None, "down"), (1, None, "up"), (2, None, "down"), (5, None, "up")]
    assert told(*outages, (3, None, "publish", 1)).downtimes == [(0, 2)]


def test_a_foreign_worker_may_keep_working_until_it_reconnects():
    found = history(tapped_runs.outage())
    held = {"message#2", "message#3", "message#4"}
    assert found.blind_spots == [BlindSpot("Ada", 1.5, 6, held)]
    assert found.possible_repeats() == held
    moments = (1.35, 1.45, 6, 6.05)
    assert [found.is_blind("Ada", at) for at in moments] == [False, True, True, False]
    assert not found.is_blind("Ben", 3)


def test_a_foreign_worker_that_never_returns_may_keep_working_until_the_end():
    found = history(tapped_runs.silenced())
    assert found.blind_spots == [BlindSpot("a.py", 1, 3, {"message#1"})]
    assert found.lost_connections == [("a.py", 1, "the heartbeat was missed")]
    assert (found.tasks_of("a.py"), found.tasks_of("b.py")) == (0, 2)


def test_a_blind_spot_covers_only_the_tasks_that_its_worker_held():
    names = ("Ada", "a.py", "b.py", "idle.py")
    events = [(0, name, "on", "foreign 1" if "." in name else "manual") for name in names]
    events += [(0, name, "to", number) for number, name in enumerate(names[:3], 1)]
    events += [(1, name, "cut") for name in names]
    found = told(
        *events, (2, "b.py", "on", "foreign 1"), (2, "b.py", "again", 2), (3, "b.py", "ack", 2), published=3
    )
    assert found.blind_spots == [
        BlindSpot("a.py", 1, 3, {"message#2"}),
        BlindSpot("b.py", 1, 2, {"message#3"}),
    ]
    assert found.possible_repeats() == {"message#2"}


def test_a_run_with_auto_ack_lasts_until_its_last_event():
    events = [(0, "auto.py", "on", "handed over"), (1, None, "publish", 1), (2, "auto.py", "to", 1)]
    found = told(*events, (0, "Ada", "on", "manual"), (1, "Ada", "start", 2), (5, "auto.py", "stop"))
    assert (found.end, found.tasks_of("auto.py"), found.idlest()) == (4, 1, None)


def test_only_a_worker_that_stops_well_before_the_end_has_left():
    stops = [(3.7, Kind.STOPPED, None, "Ben"), (3.75, Kind.STOPPED, None, "Cleo")]
    found = worked({"Ada": 4, "Ben": 1, "Cleo": 1}, stops)
    assert found.left == [("Ben", 3.7)]
    assert len(found.left_before(5)) == 2


def test_pauses_are_cut_off_at_the_end_of_the_run():
    kinds = {3: Kind.PAUSED, 4: Kind.RESUMED, 5: Kind.PAUSED, 7: Kind.RESUMED, 8: Kind.PAUSED}
    pauses = [(at, kind, None, "Ada") for at, kind in kinds.items()]
    found = history_of(scripted("run", workload(1.0), [(1, "Ada", 2, 2, 6)], pauses, late={"Ada": 2}).facts)
    assert found.paused == [("Ada", 3, 4), ("Ada", 5, 6)]
    assert found.connected == [("Ada", 2, 6)]


@pytest.mark.parametrize(
    ("seconds", "idlest"),
    [((8, 6.1, 8), None), ((8, 6, 6.01), (["Ben", "Cleo"], 0.25)), ((8, 2, 2.2), (["Ben"], 0.75))],
)
def test_workers_are_idle_only_compared_with_much_busier_ones(seconds, idlest):
    assert worked(dict(zip(("Ada", "Ben", "Cleo"), seconds, strict=True))).idlest() == idlest


def test_a_worker_that_acknowledges_early_is_not_called_idle():
    events = [
        (0, "a.py", "on", "foreign 1"),
        (0, "Ada", "on", "manual"),
        (0, "Ada", "to", 9),
        (0, "Ada", "start", 9),
    ]
    for number in range(1, 5):
        events += [(2 * number, "a.py", "to", number), (2 * number + 0.006, "a.py", "ack", number)]
    found = told(*events, published=9)
    assert found.early_acks == {"a.py": pytest.approx(0.006)}
    assert found.idlest() is None


def test_workers_are_alike_if_both_their_counts_and_their_busy_times_are():
    found = worked({"Ada": 10, "Ben": 9.9, "Cleo": 9.7})
    assert found.worked_alike(["Ada", "Ben"])
    assert not found.worked_alike(["Ada", "Cleo"])
    attempts = [(1, "Ada", 0, 0, 2), (2, "Ben", 0, 0, 1), (3, "Ben", 1, 1, 2)]
    assert not history_of(scripted("run", workload(2.0, 1.0, 1.0), attempts).facts).worked_alike(
        ["Ada", "Ben"]
    )


def test_a_lost_task_belongs_to_the_worker_that_held_it_last():
    attempts = [(1, "Ada", 0, 0, 1, (Kind.FAILED, Kind.REQUEUED)), (1, "Ben", 1, 1, 2, ())]
    attempts.append((3, "Ada", 1, 1, 2))
    tasks = workload(1.0, 1.0, 1.0)
    events = [(2, Kind.CRASHED, None, "Ben"), (3, Kind.LOST, 2, None)]
    run = scripted("run", tasks, attempts, events, modes={"Ben": "automatic"})
    assert history_of(run.facts).lost == {tasks[0].id: "Ben", tasks[1].id: None}
    assert worked({"Ada": 1}).lost == {}


def test_a_client_whose_channel_was_closed_gets_a_row_and_extends_the_run():
    ledger = Ledger.from_events(
        [
            (0, Kind.CONNECTED, None, "Ada", "manual"),
            (1, Kind.CHANNEL_CLOSED, None, "early", "406 PRECONDITION_FAILED"),
            (2, Kind.PUBLISHED, "a", None, None),
            (5, Kind.CHANNEL_CLOSED, None, "late", "406 PRECONDITION_FAILED"),
        ]
    )
    found = history(ledger)
    assert [closure.time for closure in found.closures] == [0, 3]
    assert (found.rows, found.end) == (["Ada", "early", "late"], 3)
