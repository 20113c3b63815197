"""A run from an earlier release is upgraded while it loads, and gains no facts that its file doesn't have."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from labkit import Run
from labkit.errors import SavedRunError
from labkit.ledger import Kind, Ledger
from labkit.ledger.roster import Roster
from labkit.ledger.worker_setup import Change, Subscription, WorkerSetup
from labkit.loads import Load, Loads
from labkit.results.one_run.run_upgrade import upgrade_team, upgraded_loads

pytestmark = pytest.mark.quick

FOLDER = Path(__file__).parent
SINGLE = Subscription("jobs", 1)


def upgraded_team(recorded, names, about):
    ledger = Ledger.from_events((0, Kind.CONNECTED, None, name, "manual") for name in names)
    ledger.routing.roster = Roster(recorded)
    upgrade_team(ledger, about)
    return tuple(ledger.routing.roster)


def load_with(tmp_path, name, **header):
    """Return a stored run in which these fields of the ledger's header were replaced."""
    first, old, *rest = (FOLDER / f"{name}.jsonl").read_text().splitlines()
    (tmp_path / "run.jsonl").write_text("\n".join([first, json.dumps(json.loads(old) | header), *rest]))
    return Run.load(tmp_path / "run.jsonl")


def test_the_first_format_keeps_what_it_has_and_the_rest_stays_unknown():
    run = Run.load(FOLDER / "run-format-1-crash.jsonl")
    assert run.team[0] == WorkerSetup("worker-1", 1, "thread", 0, Subscription("", 0), "automatic", speed=1)
    assert {event.delivery for event in run.ledger.events()} == {0}
    assert (run.ledger.depths, run.ledger.cleanup, run.loads.statistics_age) == (None, None, None)
    assert {(sample.api_depth, sample.queues) for sample in run.loads.samples} == {(None, ())}


def test_the_subscriptions_of_format_5_become_the_workers_records():
    team = Run.load(FOLDER / "comparison-0.8.0" / "2-prefetch-2-2-slots.jsonl").team
    assert [(setup.subscription.prefetch, setup.slots, len(setup.subscription.queues)) for setup in team] == [
        (2, 2, 1)
    ] * 2


@pytest.mark.parametrize("subscriptions", [7, ["ada"], {"ada": "jobs"}, {"ada": {"prefetch": -1}}])
def test_damaged_subscriptions_are_refused(subscriptions, tmp_path):
    with pytest.raises(SavedRunError, match="damaged at line"):
        load_with(tmp_path, "run-format-5-program", subscriptions=subscriptions)


def test_an_old_run_that_0_10_saved_again_still_gets_its_team(tmp_path):
    run = load_with(tmp_path, "run-format-3-crash", ledger=6, workers=[])
    assert [(setup.kind, setup.subscription.prefetch) for setup in run.team] == [("thread", 2)] * 2


@pytest.mark.parametrize(("delivered", "is_lower_bound"), [(5, False), (7, True)])
def test_a_closed_channel_gives_a_lower_bound_if_the_totals_do_not_add_up(delivered, is_lower_bound):
    final = {"Ada": Load("Ada", 1, 1, stale=True), "Ben": Load("Ben", 4, 4)}
    saved = Loads(final, total=Load("", delivered, delivered)).to_dict()
    assert upgraded_loads(saved).final == final
    del saved["at_least"], saved["total_at_least"]
    assert [load.at_least for load in upgraded_loads(saved).final.values()] == [is_lower_bound, False]


def test_a_recorded_team_is_not_changed_by_the_list():
    team = (WorkerSetup("Ada", kind="process"), WorkerSetup("Ben"))
    assert upgraded_team(team, ["Cleo"], {"slots": {"Ada": 3}}) == team


def test_an_older_run_numbers_its_threads_first_and_every_worker_once():
    about = {"workers": [{"name": "Zoe"}], "slots": {"Dan": 1, "Zoe": 1}, "poll_intervals": {"Eve": 2}}
    assert upgraded_team([WorkerSetup("Ben")], ["Cleo", "Ben"], about) == (
        WorkerSetup("Zoe", 1, "thread", subscription=Subscription("", 0)),
        WorkerSetup("Ben", 2),
        WorkerSetup("Cleo", 3),
        WorkerSetup("Dan", 4),
        WorkerSetup("Eve", 5, poll_interval=2),
    )


def test_a_thread_has_its_own_settings_and_any_other_worker_has_those_of_the_strategy():
    about = {
        "workers": [{"name": "Ada", "ack": "auto", "prefetch": 3, "speed": 2, "crash_in": 4}],
        "strategy": {"ack": "manual", "ack_when": "before", "prefetch": 7},
        "slots": {"Ben": 2},
    }
    ada, ben = upgraded_team([], [], about)
    assert ada == WorkerSetup(
        "Ada",
        1,
        "thread",
        subscription=Subscription("", 3),
        ack="auto",
        ack_when="before",
        speed=2,
        crash_in=4,
    )
    assert ben == WorkerSetup(
        "Ben", 2, subscription=Subscription("", 7, concurrency=2), ack="manual", ack_when="before"
    )


@pytest.mark.parametrize(("listed", "slots"), [(1000, 1000), (1001, 1)])
def test_a_recorded_subscription_gets_its_slots_from_the_list_if_they_are_plausible(listed, slots):
    about = {"workers": [{"name": "Ada", "prefetch": 9}], "slots": {"Ada": listed}}
    (ada,) = upgraded_team([WorkerSetup("Ada", subscription=SINGLE)], [], about)
    assert ada.subscription == replace(SINGLE, concurrency=slots)


@pytest.mark.parametrize(("final", "changes"), [(None, ()), (2, ()), (3, (Change(0, "speed", 3),))])
def test_a_final_speed_that_differs_from_the_initial_one_is_a_change(final, changes):
    (ada,) = upgraded_team([], [], {"speeds": {"Ada": 2}, "workers": [{"name": "Ada", "speed": final}]})
    assert (ada.speed, ada.changes) == (2, changes)
