"""What disturbed a run, who was hit and how far the worker had got, and the words for each disturbance."""

import pytest
from support.results.limit_runs import thread
from support.results.simulated_runs import fault
from support.results.stories import story

from labkit.ledger import Kind
from labkit.ledger.interventions import Intervention
from labkit.ledger.lab_actions import Action
from labkit.results.explanation.disturbances import disturbances_of, missed_crashes, notable_departures
from labkit.results.explanation.intervention_text import (
    Disturbance,
    Mishap,
    MissedCrash,
    Moment,
    by_the_lab,
    joined,
    lab_did,
    lab_does,
)
from labkit.results.run_facts.facts import RunFacts
from labkit.results.run_facts.scaling import Scaling, Shift

pytestmark = pytest.mark.quick

ADA = ("Ada",)
BEN = ("Ben",)
BOTH = ("Ada", "Ben")
# The first task is published after 6 seconds.
TEAM = "Ada connected: manual; Ben connected: manual; published 1 2 3;"
ALL_DONE = "Ben delivered 1 2 3; Ben completes 1 2 3;"
ADA_RETURNS = "Ada connected: manual;"


def disturbances(steps, **about):
    return disturbances_of(story(TEAM + steps, about=about).facts)


def who_and_what(steps, **about):
    return [(disturbance.what, disturbance.clients) for disturbance in disturbances(steps, **about)]


@pytest.mark.parametrize(
    ("step", "what", "reason"),
    [
        ("Ada crashed", Mishap.CRASHED, ""),
        ("Ada stopped", Mishap.LEFT, ""),
        ("Ada disconnected", Mishap.DROPPED, ""),
        (
            "Ada channel_closed: 406 `x` timed out. It took long. Fix it",
            Mishap.CHANNEL_CLOSED,
            "406 'x' timed out",
        ),
        ("Ada consumer_cancelled: no queue", Mishap.CONSUMER_CANCELED, "no queue"),
        ("Ada connection_closed: 320 FORCED; Ada disconnected", Mishap.CONNECTION_CLOSED, "320 FORCED"),
    ],
)
def test_each_way_to_lose_a_connection_is_its_own_mishap(step, what, reason):
    moment = None if reason else Moment.NO_DELIVERIES
    assert disturbances(step) == [Disturbance(what, ADA, reason=reason, moment=moment)]


@pytest.mark.parametrize(("length", "is_cut"), [(90, False), (91, True)])
def test_a_long_reason_for_a_closure_is_cut(length, is_cut):
    (closure,) = disturbances("Ada channel_closed: " + "x" * length)
    assert (len(closure.reason), "…" in closure.reason) == (90, is_cut)


@pytest.mark.parametrize(
    ("mode", "steps", "moment", "progress"),
    [
        ("manual", "Ben delivered 1; Ada crashed", Moment.NO_DELIVERIES, 0),
        ("manual", "Ada crashed; Ada connected: manual; Ada delivered 1", Moment.NO_DELIVERIES, 0),
        ("manual", "Ada delivered 1; +0 Ada crashed", Moment.NO_STARTS, 0),
        ("manual", "Ada delivered 1 2; Ada started 1; +0 Ada crashed", Moment.DURING_TASK, 1),
        ("manual", "Ada delivered 1 2; Ada completes 1; Ada started 2; Ada crashed", Moment.DURING_TASK, 2),
        ("manual", "Ada delivered 1 2; Ada processes 1; Ada crashed", Moment.AFTER_TASK, 1),
        ("manual", "Ada delivered 1; Ada started 1; Ada requeued 1; Ada crashed", Moment.AFTER_TASK, 1),
        (
            "manual",
            "Ada delivered 1; Ada fails 1; Ada requeued 1; Ada redelivered 1; Ada started 1; Ada crashed",
            Moment.DURING_ATTEMPT,
            2,
        ),
        (
            "manual",
            "Ada delivered 1; Ada fails 1; Ada requeued 1; Ada redelivered 1; Ada fails 1; Ada crashed",
            Moment.AFTER_ATTEMPT,
            2,
        ),
        ("probed", "Ada delivered 1; Ada started 1; Ada crashed", Moment.DURING_TASK, 1),
        ("probed", "Ada delivered 1; Ada started 1; Ada disconnected", Moment.DURING_TASK, 1),
        ("probed", "Ada delivered 1; Ada started 1; Ada disconnected; Ada finished 1", Moment.DURING_TASK, 1),
        ("probed", "Ada delivered 1; Ada processes 1; Ada disconnected", Moment.AFTER_TASK, 1),
        ("probed", "Ada delivered 1; Ada disconnected; Ada started 1", Moment.NO_STARTS, 0),
        ("foreign", "Ada delivered 1 2; Ada crashed", Moment.NO_ACKS, 0),
        ("foreign", "Ada delivered 1 2 3; Ada acknowledged 1 2; Ada crashed", Moment.AFTER_ACKS, 2),
        ("handed over", "Ada delivered 1; Ada crashed", None, 0),
        ("manual", "Ada delivered 1; lab drop_ack Ada; Ada disconnected", None, 0),
    ],
)
def test_the_moment_says_how_far_the_worker_had_got(mode, steps, moment, progress):
    run = story(f"Ben connected: manual; Ada connected: {mode}; published 1 2 3; {steps}")
    (disturbance,) = disturbances_of(run.facts)
    assert (disturbance.moment, disturbance.progress) == (moment, progress)


@pytest.mark.parametrize(
    ("work", "moment", "progress"),
    [
        ("Ada started 1 2", Moment.WHILE_PROCESSING, 2),
        ("Ada started 1 2 3; Ada finished 1 3", Moment.WHILE_PROCESSING, 1),
        ("Ada processes 1 2", Moment.AFTER_TASK, 2),
    ],
)
def test_a_pool_is_described_by_the_tasks_in_progress(work, moment, progress):
    (crash,) = disturbances(f"Ada delivered 1 2 3; {work}; Ada crashed", slots={"Ada": 3})
    assert (crash.moment, crash.progress) == (moment, progress)


def test_the_same_mishap_of_two_workers_is_one_disturbance_at_the_time_of_the_first():
    assert disturbances("Ben crashed; broker_down; broker_up; Ada crashed") == [
        Disturbance(Mishap.CRASHED, ("Ben", "Ada")),
        Disturbance(Mishap.OUTAGE),
    ]


@pytest.mark.parametrize(
    ("first", "second", "held_task"),
    [
        ("Ada delivered 2 3; Ada crashed", "Ada redelivered 2 1; Ada crashed", "2"),
        ("Ada delivered 2 3; Ada crashed", "Ada redelivered 3 2; Ada crashed", ""),
        ("Ada delivered 2; Ada crashed", "Ada crashed", ""),
        ("Ada delivered 2; Ada disconnected", "Ada redelivered 2; Ada disconnected", ""),
        ("Ada delivered 2; lab kill Ada; Ada crashed", "Ada redelivered 2; lab kill Ada; Ada crashed", ""),
    ],
)
def test_a_task_is_blamed_only_if_it_was_the_oldest_at_every_unprovoked_crash(first, second, held_task):
    (disturbance,) = disturbances(f"{first}; {ADA_RETURNS} {second}")
    assert (disturbance.count, disturbance.moment, disturbance.held_task) == (2, None, held_task)


def test_disturbances_at_the_same_time_list_the_departure_first():
    assert who_and_what("lab delay Ben; +0 Ada crashed") == [(Mishap.CRASHED, ADA), (Action.DELAY, BEN)]


def test_a_dropped_ack_is_told_with_the_cut_that_followed_it():
    assert disturbances("lab drop_ack Ada; lab cut Ada; Ada disconnected") == [
        Disturbance(Action.CUT, ADA, dropped_ack=True)
    ]


def test_outages_are_counted_by_their_cause():
    outage = "broker_down; broker_up;"
    restart = f"lab restart_broker; {outage}"
    assert disturbances(f"{restart} {outage} {restart}") == [
        Disturbance(Action.RESTART_BROKER, count=2),
        Disturbance(Mishap.OUTAGE),
    ]


@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        ("broker_down; broker_up", Disturbance(Mishap.OUTAGE)),
        ("broker_down; +0 published 1; broker_up", Disturbance(Mishap.OUTAGE)),
        (TEAM + ALL_DONE + "+0 broker_down; broker_up", Disturbance(Mishap.OUTAGE)),
        (
            "broker_down; broker_up; +0 published 1",
            Disturbance(Mishap.OUTAGE, moment=Moment.BEFORE_TASKS, is_disruption=False),
        ),
    ],
)
def test_an_outage_that_touches_the_first_or_the_last_task(steps, expected):
    assert disturbances_of(story(steps).facts) == [expected]


@pytest.mark.parametrize(
    ("steps", "workers"),
    [
        ("", []),
        ("Ada stopped", ["Ada"]),
        (ALL_DONE + "Ada stopped", []),
        (ALL_DONE + "Ada crashed", ["Ada"]),
        (ALL_DONE + "lab stop Ada; Ada stopped", ["Ada"]),
        ("Ben delivered 1 2 3; +0 Ada stopped", []),
        ("Ben delivered 1 2; Ada stopped; Ben delivered 3", ["Ada"]),
        ("Ben delivered 1 2; Ada delivered 3; Ada acknowledged 3; Ada stopped", ["Ada"]),
        ("Ada stopped: the run is over", []),
        ("broker_down; Ada disconnected; broker_up", []),
    ],
)
def test_a_plain_exit_is_notable_only_if_there_was_work_left(steps, workers):
    assert [left.worker for left in notable_departures(story(TEAM + steps).facts)] == workers


def test_an_exit_from_a_run_without_tasks_is_not_notable():
    assert notable_departures(story("+0 Ada connected: manual; +0.5 Ada stopped").facts) == []


@pytest.mark.parametrize(
    ("steps", "is_late"),
    [
        (ALL_DONE + "+0 Ada crashed", False),
        (ALL_DONE + "+0.1 Ada crashed", True),
        ("Ben delivered 1 2 3; Ben rejected 2 3; Ada crashed; Ben rejected 1", False),
        ("Ben delivered 1 2 3; Ben rejected 1 2; Ada crashed; Ben rejected 3", False),
        ("Ben delivered 1 2 3; Ben rejected 1 2 3; Ada crashed", True),
        ("Ben delivered 1 2 3; Ben acknowledged 1 2 3; Ben fails 1 2 3; Ada crashed", True),
        ("Ben delivered 1 2 3; Ben rejected 1 2; Ada crashed", False),
        ("Ben delivered 1 2 3; Ben rejected 1 2; Ben fails 3; Ada crashed", False),
        (ALL_DONE + "+0.1 broker_down; broker_up", True),
        (ALL_DONE + "+0 lab delay Ada", False),
        (ALL_DONE + "+0.1 lab delay Ada", True),
        (f"lab delay Ada; {ALL_DONE} lab delay Ada; lab delay Ben", False),
    ],
)
def test_a_disturbance_is_late_once_every_task_is_settled(steps, is_late):
    (disturbance,) = disturbances(steps)
    assert disturbance.is_late is is_late


@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        ("lab silence Ada", Disturbance(Action.SILENCE, ADA, is_disruption=False)),
        ("lab limit Ada; lab limit Ben; lab limit Ada", Disturbance(Action.LIMIT, BOTH, is_disruption=False)),
        ("lab kill_node", Disturbance(Action.KILL_NODE, ("",), is_disruption=False)),
        ("lab silence Ada; Ada disconnected", Disturbance(Action.SILENCE, ADA, moment=Moment.NO_DELIVERIES)),
        ("lab end_loop; lab stop Ada; Ada stopped", Disturbance(Action.END_LOOP, ("",))),
        ("lab end_loop Ada; lab stop Ada; Ada stopped", Disturbance(Action.END_LOOP, ADA)),
        ("lab drop_confirm shop", Disturbance(Action.DROP_CONFIRM, ("shop",), is_disruption=False)),
        ("Ada paused; Ada resumed; Ben paused", Disturbance(Mishap.FROZEN, BOTH, is_disruption=False)),
    ],
)
def test_a_fault_is_told_once_even_if_it_ended_no_connection(steps, expected):
    assert disturbances(steps) == [expected]


@pytest.mark.parametrize("step", ["lab cut Ada", "lab restart shop", "lab kill Ada", "lab stop shop"])
def test_an_action_without_an_effect_is_no_disturbance(step):
    assert disturbances(step) == []


def test_a_change_of_speed_counts_from_the_first_task():
    faults = [fault("slow down", "Ada", 1.5), fault("speed up", "Ben", 2.5), fault("join", "Cleo", 3)]
    assert who_and_what("lab delay Ben", faults=faults) == [
        (Mishap.SLOWED, ADA),
        (Action.DELAY, BEN),
        (Mishap.SPED_UP, BEN),
    ]


def test_a_kill_after_a_lost_connection_is_a_disruption_at_its_own_time():
    steps = "lab cut Ada; Ada disconnected; lab delay Ben; lab kill Ada; Ben crashed"
    assert who_and_what(steps) == [
        (Action.CUT, ADA),
        (Action.DELAY, BEN),
        (Action.KILL, ADA),
        (Mishap.CRASHED, BEN),
    ]
    assert disturbances(steps)[2] == Disturbance(Action.KILL, ADA, is_disruption=True)


@pytest.mark.parametrize(
    ("steps", "antecedents"),
    [
        ("lab restart Ada", [False]),
        ("Ada crashed; lab restart Ada", [False, True]),
        ("Ada crashed; lab delay Ben; lab restart Ada", [False, False, False]),
        ("Ada crashed; lab delay Ada", [False, False]),
    ],
)
def test_only_a_restart_refers_back_to_the_previous_worker(steps, antecedents):
    assert [disturbance.has_antecedent for disturbance in disturbances(steps)] == antecedents


def test_a_scalers_stops_and_restarts_are_no_disturbances():
    scaling = Scaling(1, (), (Shift("Ada", 1, 7, 8),))
    assert disturbances("Ada stopped; lab restart Ada", scaling=scaling.to_about()) == []


def test_only_the_first_worker_that_stayed_and_never_got_its_task_has_missed_a_crash():
    ledger = story(
        f"{TEAM} Cleo connected: manual; Dev connected: manual; Ada crashed; Ben delivered 1 2"
    ).ledger
    for name in ("Eve", "Ada", "Ben", "Cleo", "Dev"):
        ledger.routing.roster.enroll(thread(name, crash_in=2), 0.0)
    assert list(missed_crashes(RunFacts(ledger, {}))) == [MissedCrash("Cleo", 2)]


@pytest.mark.parametrize(
    ("what", "text"),
    [
        (Mishap.CRASHED, "Ben crashed"),
        (Mishap.VANISHED, "Ben disconnected unexpectedly"),
        (Mishap.LEFT, "Ben disconnected"),
        (Mishap.DROPPED, "Ben's connection dropped"),
        (Mishap.OUTAGE, "RabbitMQ went down"),
        (Mishap.CONNECTION_CLOSED, "RabbitMQ closed Ben's connection"),
        (Mishap.CHANNEL_CLOSED, "RabbitMQ closed a channel on Ben's connection"),
        (Mishap.CONSUMER_CANCELED, "RabbitMQ canceled a consumer on Ben's connection"),
        (Mishap.FROZEN, "Ben was frozen"),
        (Mishap.SLOWED, "Ben was slowed down"),
        (Mishap.SPED_UP, "Ben was sped up"),
    ],
)
def test_the_words_for_each_mishap(what, text):
    disturbance = Disturbance(what, BEN)
    assert disturbance.text() == disturbance.brief() == text


@pytest.mark.parametrize(
    ("moment", "phrase"),
    [
        (Moment.BEFORE_TASKS, "before the first task"),
        (Moment.AFTER_TASKS, "after the last task"),
        (Moment.NO_DELIVERIES, "before she had received any tasks"),
        (Moment.NO_ACKS, "before she had sent any acks"),
        (Moment.NO_STARTS, "before she had started any tasks"),
        (Moment.AFTER_ACKS, "after she had acknowledged 2 tasks"),
        (Moment.WHILE_PROCESSING, "while she was processing 2 tasks"),
        (Moment.DURING_TASK, "during her second task"),
        (Moment.AFTER_TASK, "after her second task"),
        (Moment.DURING_ATTEMPT, "during her second attempt"),
        (Moment.AFTER_ATTEMPT, "after her second attempt"),
    ],
)
def test_the_words_for_each_moment(moment, phrase):
    assert Disturbance(Mishap.CRASHED, ADA, moment=moment, progress=2).text() == f"Ada crashed {phrase}"


def test_an_outage_has_a_moment_but_no_worker():
    assert (
        Disturbance(Mishap.OUTAGE, moment=Moment.AFTER_TASKS).text()
        == "RabbitMQ went down after the last task"
    )


def test_a_brief_text_keeps_only_the_reason_for_a_closed_connection():
    connection = Disturbance(Mishap.CONNECTION_CLOSED, ADA, count=2, reason="320 FORCED")
    channel = Disturbance(Mishap.CHANNEL_CLOSED, ADA, count=2, reason="406 PRECONDITION_FAILED")
    assert connection.brief() == "RabbitMQ closed Ada's connection (320 FORCED) twice"
    assert channel.brief() == "RabbitMQ closed a channel on Ada's connection twice"


def test_a_worker_leaves_in_an_orderly_way_if_it_closes_its_own_connection():
    orderly = [what for what in (*Action, *Mishap) if Disturbance(what).is_orderly]
    assert orderly == [Action.STOP, Mishap.LEFT]


def test_the_labs_deeds_are_grouped_by_action_and_by_dropped_ack():
    deeds = [Intervention(0, Action.CUT, name) for name in ("Ben", "Cleo", "Ben")]
    dropped = Intervention(0, Action.CUT, "Ada", Kind.DISCONNECTED, dropped_ack=True)
    assert lab_did([]) == ""
    assert lab_did([*deeds, dropped]) == (
        "the lab cut the connections of Ben and Cleo, and dropped an ack from Ada and then cut her connection"
    )
    assert lab_does(dropped) == "the lab drops an ack and cuts Ada's connection"


def test_a_pronoun_never_stands_for_several_workers():
    assert Disturbance(Action.RESTART, BOTH, has_antecedent=True).text() == "the lab restarted Ada and Ben"


def test_a_single_clause_needs_no_conjunction():
    assert joined([Disturbance(Action.KILL, BOTH).text()]) == "Ada and Ben were killed"


@pytest.mark.parametrize(
    ("action", "label"), [(Action.KILL, "killed"), (Action.SILENCE, "disconnected by the lab")]
)
def test_a_label_names_the_action_only_if_it_hit_the_worker_itself(action, label):
    assert by_the_lab(Intervention(0, action, "Ada")) == label
