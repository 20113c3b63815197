"""How each worker's connections ended, who caused that, and which deliveries the worker lost."""

import pytest
from support.results.stories import story

from labkit.ledger import Kind
from labkit.ledger.events import RELEASED
from labkit.ledger.lab_actions import Action
from labkit.results.explanation.departures import automatic_deliveries, departures_of, rejections_of
from labkit.results.run_facts.scaling import Scaling, Shift

pytestmark = pytest.mark.quick

# The run starts after 6 seconds.
TEAM = "Ada connected: manual; Ben connected: manual; published 1 2 3;"
THREADS = {"workers": [{"name": "Ada"}]}


def departures(steps, **about):
    return departures_of(story(TEAM + steps, about=about).facts)


def task_numbers(deliveries):
    return sorted(delivery.task + 1 for delivery in deliveries)


def test_each_departure_has_the_deliveries_of_its_own_connection():
    steps = """Ada delivered 1 2; Ben delivered 3; Ada completes 1; Ada disconnected; Ben crashed
        Ada connected: manual; Ada redelivered 2 3; Ada stopped"""
    assert [(left.worker, left.time, left.kind, task_numbers(left.held)) for left in departures(steps)] == [
        ("Ada", 14, Kind.DISCONNECTED, [2]),
        ("Ben", 16, Kind.CRASHED, [3]),
        ("Ada", 22, Kind.STOPPED, [2, 3]),
    ]


def test_a_connection_ends_only_once():
    assert [left.kind for left in departures("Ada disconnected; +0 Ada stopped; Ada crashed")] == [
        Kind.DISCONNECTED
    ]


def test_only_the_workers_of_this_run_depart():
    run = story(f"Cleo connected: manual; Cleo channel_closed: 406; Cleo crashed; {TEAM} channel_closed: 404")
    assert departures_of(run.facts) == []


@pytest.mark.parametrize(
    ("steps", "action", "dropped_ack"),
    [
        ("Ada disconnected", None, False),
        ("Ada disconnected: cut at the tap", Action.CUT, False),
        ("Ada disconnected: closed at the tap", Action.DISCONNECT, False),
        ("lab silence Ada; Ada disconnected: cut at the tap", Action.SILENCE, False),
        ("lab drop_ack Ada; lab cut Ada; Ada disconnected", Action.CUT, True),
        ("lab kill Ben; Ada crashed", None, False),
        ("lab close_channel Ada; Ada channel_closed: 406", Action.CLOSE_CHANNEL, False),
        ("lab close_channel Ben; Ada channel_closed: 406", None, False),
        ("lab end_loop; lab stop Ada; Ada stopped", Action.END_LOOP, False),
        ("lab stop Ada; lab end_loop; +0 Ada stopped", Action.END_LOOP, False),
        ("lab stop Ada; Ada stopped; lab end_loop", Action.STOP, False),
        ("lab delay Ben; lab stop Ada; Ada stopped", Action.STOP, False),
        ("lab end_loop; lab kill Ada; Ada crashed", Action.KILL, False),
        ("lab end_loop; Cleo connected: manual; lab stop Cleo; Cleo stopped", Action.STOP, False),
        ("lab end_loop; +0 Cleo connected: manual; lab stop Cleo; Cleo stopped", Action.END_LOOP, False),
    ],
)
def test_a_departure_names_what_the_lab_did_to_cause_it(steps, action, dropped_ack):
    (departure,) = departures(steps)
    assert (departure.action, departure.dropped_ack) == (action, dropped_ack)


@pytest.mark.parametrize(
    ("steps", "in_outage"),
    [
        ("Ada disconnected; +1 broker_down; broker_up", False),
        ("Ada disconnected; +0.9 broker_down; broker_up", True),
        ("broker_down; broker_up; +0.9 Ada disconnected", True),
        ("broker_down; broker_up; +1 Ada disconnected", False),
        ("broker_down; Ada crashed; broker_up", False),
        ("broker_down; lab cut Ada; Ada disconnected; broker_up", False),
        ("broker_down; Ada consumer_cancelled; broker_up", True),
        ("broker_down; broker_up; Ada consumer_cancelled", False),
    ],
)
def test_an_outage_explains_a_lost_connection_within_a_second_of_it(steps, in_outage):
    (departure,) = departures(steps)
    assert departure.in_outage is in_outage


@pytest.mark.parametrize(
    ("steps", "is_cleanup"),
    [
        ("Ben stopped: the run is over", True),
        ("Ben stopped: the tap was closed", True),
        ("Ben stopped", False),
        ("Ada stopped", True),
        ("Ada crashed", False),
        ("Ada channel_closed: 406", False),
        ("lab stop Ada; Ada stopped", False),
        ("Ben delivered 1; Ben completes 1; +0 Ada stopped", True),
        ("Ben delivered 1 2; Ben completes 1; Ada stopped; +0.1 Ben completes 2", False),
    ],
)
def test_a_thread_that_stops_unasked_after_the_last_finish_was_cleaned_up(steps, is_cleanup):
    (departure,) = departures(steps, **THREADS)
    assert departure.is_cleanup is is_cleanup


@pytest.mark.parametrize(
    ("step", "dismissed", "is_scale_down"),
    [
        ("Ada stopped", 8, True),
        ("Ada crashed", 8, True),
        ("Ada stopped", 8.5, False),
        ("Ben stopped", 8, False),
        ("Ada disconnected", 8, False),
        ("Ada channel_closed: 406", 8, False),
    ],
)
def test_an_exit_after_a_dismissal_is_a_scale_down(step, dismissed, is_scale_down):
    scaling = Scaling(1, (), (Shift("Ada", 1, dismissed, 9), Shift("Ben", 1)))
    (departure,) = departures(step, scaling=scaling.to_about())
    assert departure.is_scale_down is is_scale_down


def test_a_closed_connection_is_one_departure_with_the_disconnect_that_follows():
    steps = """Ada disconnected; Ada connected: manual; Ada channel_closed: 406; Ada connection_closed: 320
        Ada disconnected; Ada connected: manual; Ada connection_closed: 541"""
    assert [(left.time, left.kind, left.closure and left.closure.code) for left in departures(steps)] == [
        (8, Kind.DISCONNECTED, None),
        (12, None, 406),
        (16, Kind.DISCONNECTED, 320),
        (20, None, 541),
    ]


@pytest.mark.parametrize(("seconds", "held"), [(1, [1, 2]), (1.1, [])])
def test_a_requeue_belongs_to_a_closure_at_most_a_second_later(seconds, held):
    steps = f"Ada delivered 1 2; Ada requeued 1 2: {RELEASED}; +{seconds} Ada channel_closed: 406"
    (departure,) = departures(steps)
    assert task_numbers(departure.held) == held


@pytest.mark.parametrize(("seconds", "held"), [(1, [1]), (1.1, [])])
def test_a_programs_requeue_counts_from_when_the_broker_took_the_message_back(seconds, held):
    steps = f"""Cleo connected: probed; Cleo delivered 1; Cleo started 1; Cleo requeued 1: {RELEASED}
        +{seconds} Cleo channel_closed: 406; Cleo finished 1"""
    (departure,) = departures(steps)
    assert task_numbers(departure.held) == held


def test_a_requeue_after_a_workers_last_departure_belongs_to_none():
    (departure,) = departures(f"Ada channel_closed: 406; Ada delivered 1; Ada requeued 1: {RELEASED}")
    assert departure.held == []


def test_a_canceled_consumer_keeps_its_deliveries_until_the_connection_ends():
    steps = "Ada delivered 1 2; Ada requeued 1; +0.5 Ada consumer_cancelled; Ada crashed"
    assert [task_numbers(left.held) for left in departures(steps)] == [[], [2]]


def test_a_requeue_is_a_rejection_if_it_has_no_note_or_follows_a_failure():
    steps = f"""{TEAM} published 4 5; Cleo connected: probed; Ada delivered 1 2; Ben delivered 3 4; Cleo delivered 5
        Ada requeued 1; Ada requeued 2: {RELEASED}; Ben fails 3 4; Ben requeued 3; Ben rejected 4
        Cleo fails 5; Cleo requeued 5: {RELEASED}"""
    assert task_numbers(rejections_of(story(steps).facts)) == [1, 3]


def test_automatic_acknowledgement_is_a_property_of_a_delivery():
    steps = """Ada connected: automatic; Ben connected: probed; published 1 2 3; Ada delivered 1
        Ben delivered 2; Ben requeued 2; Ben redelivered 2; Ben handed_over 2; Ben delivered 3; Ben acknowledged 3"""
    automatic = automatic_deliveries(story(steps).facts)
    assert sorted((delivery.task + 1, delivery.redelivered) for delivery in automatic) == [
        (1, False),
        (2, True),
    ]
