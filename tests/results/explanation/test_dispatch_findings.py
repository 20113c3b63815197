"""The findings about how tasks were shared, with their exact numbers."""

import pytest
from support.results.limit_runs import channel, program, run_of, thread

from labkit.ledger.limits import Limits
from labkit.ledger.windows import Window
from labkit.results.explanation.dispatch import (
    BacklogToFirst,
    Balance,
    Imbalance,
    KeptForWorker,
    Latecomer,
    NoDeliveries,
    OnlyWorker,
    Shares,
    TooLate,
    Turns,
    WaitedForRoom,
    dispatch,
    idleness,
    names_slow_worker,
)
from labkit.results.explanation.limits import Capacity, MixedLimits

IN_TURN = "2 Ada to 1, 2 Ben to 2, 2 Ada to 3, 2 Ben to 4"
ONE_BY_ONE = "2 Ada to 1, 2 Ben to 2, 3 Ben ack 2, 3.1 Ben to 3, 4 Ben ack 3, 4.1 Ben to 4"
BACKLOG = "2 Ada to 1, 2 Ada to 2, 2 Ada to 3"


def shares(ada, ben, **more):
    return Shares((("Ada", ada), ("Ben", ben)), **more)


def dispatched(setups, script, count=4, **more):
    return list(dispatch(run_of(setups, script, [1] * count, **more).facts))


def pair(ada=0, ben=0):
    return [thread("Ada", ada), thread("Ben", ben)]


def test_one_worker_gets_all_tasks_or_some_or_none():
    ada = [thread("Ada")]
    assert dispatched(ada, "") == [NoDeliveries()]
    assert dispatched(ada, BACKLOG, 3) == [OnlyWorker("Ada", 3)]
    assert dispatched(ada, BACKLOG, 4) == [Shares((("Ada", 3),))]
    assert dispatched(ada, BACKLOG, 4, joined={"Ada": 1.5}) == [KeptForWorker("Ada", 3, 4)]
    assert dispatched(ada, BACKLOG, 3, joined={"Ada": 1.0}) == [OnlyWorker("Ada", 3)]


@pytest.mark.parametrize(("ada", "ben", "common"), [(0, 0, 0), (2, 2, 2), (2, 3, 0), (2, 0, 0)])
def test_workers_with_room_take_turns(ada, ben, common):
    assert dispatched(pair(ada, ben), IN_TURN) == [Turns(shares(2, 2), common)]


def test_two_tasks_show_a_rotation_and_one_does_not():
    assert dispatched(pair(), "2 Ada to 1, 2 Ben to 2", 2) == [Turns(shares(1, 1))]
    assert dispatched(pair(), "2 Ada to 1", 1) == [shares(1, 0)]
    assert dispatched(pair(), "2 Ada to 1, 2 Ada to 2", 2) == [shares(2, 0)]
    assert dispatched(pair(), "2 Ada to 1, 2 Ben to 2, 2 Ben to 3", 3) == [shares(1, 2)]


def test_a_rotation_that_a_limit_shaped_is_put_down_to_the_limit():
    script = "2 Ada to 1, 2 Ben to 2, 3 Ada ack 1, 3.1 Ada to 3, 4 Ben ack 2, 4.1 Ben to 4"
    assert dispatched(pair(1, 1), script) == [WaitedForRoom(shares(2, 2), 1)]


def test_a_limit_is_only_the_cause_if_a_worker_was_full():
    assert dispatched(pair(1, 1), ONE_BY_ONE) == [WaitedForRoom(shares(1, 3), 1)]
    assert dispatched(pair(2, 2), ONE_BY_ONE) == [
        shares(1, 3),
        Capacity(("Ada", "Ben"), Window(2, 1, 2), is_everyone=True),
    ]
    assert dispatched(pair(1, 2), ONE_BY_ONE) == [shares(1, 3)]
    assert dispatched(pair(1, 0), ONE_BY_ONE) == [shares(1, 3), MixedLimits(("Ada",), ("Ben",))]
    assert dispatched(pair(), ONE_BY_ONE) == [shares(1, 3)]


def test_a_redelivery_is_no_sign_that_a_task_waited_for_room():
    script = "2 Ada to 1, 2 Ben to 2, 3 Ben requeue 2, 3.1 Ben again 2"
    found = dispatched(pair(1, 1), script, 2, joined={"Ada": 1.2, "Ben": 1.5})
    assert found[0] == shares(1, 1, initially=True)


def test_a_window_of_several_consumers_is_named_before_its_effect():
    workers = [program(name, channel(5, 5, shared=1)) for name in ("Ada", "Ben")]
    assert dispatched(workers, ONE_BY_ONE) == [
        Capacity(("Ada", "Ben"), Window(1, 2, channel_wide=True), is_everyone=True),
        WaitedForRoom(shares(1, 3), 1, is_prefetch=False),
    ]


def test_an_uncertain_limit_gets_no_number_and_no_rotation_that_it_may_have_shaped():
    workers = [program(name, channel(None)) for name in ("Ada", "Ben")]
    assert dispatched(workers, ONE_BY_ONE) == [shares(1, 3)]
    assert dispatched(workers, IN_TURN) == [Turns(shares(2, 2))]
    assert dispatched(workers, "2 Ada to 1, 2 Ben to 2, 3 Ada ack 1, 4 Ada to 3", 3) == [shares(2, 1)]
    assert dispatched([thread("Ada", 1), workers[1]], ONE_BY_ONE) == [shares(1, 3)]


def test_a_canceled_consumer_keeps_what_it_holds():
    ada = program("Ada", channel(1), Limits(3.0, (channel(2, kept=1),)))
    assert dispatched([ada], "2 Ada to 1, 3 Ada to 2, 3 Ada to 3", 3) == [
        OnlyWorker("Ada", 3),
        Capacity(("Ada",), Window(3, 1, kept=1), is_steady=False),
    ]


@pytest.mark.parametrize(
    ("ada", "prefetch"), [(thread("Ada"), 0), (thread("Ada", 3), 3), (program("Ada", channel(2, 2)), None)]
)
def test_the_first_worker_takes_a_backlog_that_it_has_room_for(ada, prefetch):
    found = dispatched([ada, thread("Ben")], BACKLOG, 3, joined={"Ada": 1.5, "Ben": 2.5})
    assert found == [BacklogToFirst("Ada", 3, 3, prefetch), TooLate(("Ben",))]


def test_a_backlog_needs_two_tasks_and_room_for_all_of_them():
    joined = {"Ada": 1.5, "Ben": 2.0}
    two = "2 Ada to 1, 2 Ada to 2"
    assert dispatched(pair(), two, 2, joined=joined) == [BacklogToFirst("Ada", 2, 2, 0), shares(2, 0)]
    assert dispatched(pair(), "2 Ada to 1", 1, joined=joined) == [shares(1, 0)]
    assert dispatched(pair(1, 2), f"{two}, 2 Ada ack 1", 2, joined=joined) == [shares(2, 0)]


def test_a_latecomer_has_missed_the_earlier_deliveries():
    found = dispatched(pair(), f"{BACKLOG}, 4 Ben to 4", joined={"Ben": 3.0})
    assert found == [shares(3, 1), Latecomer("Ben", 3)]


def test_nobody_is_too_late_while_tasks_are_still_waiting():
    assert dispatched(pair(), BACKLOG, 4, joined={"Ben": 3.0}) == [shares(3, 0), Latecomer("Ben", 3)]


def test_a_worker_whose_connection_is_not_in_the_record_is_no_latecomer():
    assert dispatched([thread("Ada")], IN_TURN) == [Shares((("Ben", 2), ("Ada", 2)))]


def idle(ada, ben, setups=None, costs=(1, 1), **more):
    script = f"2 Ada start 1, 2 Ben start 2, {2 + ada} Ada done 1, {2 + ben} Ben done 2"
    return list(idleness(run_of(setups or pair(), script, costs, published=2.0, **more).facts))


def test_busy_times_are_in_the_workloads_own_seconds():
    assert idle(4, 3.5) == [Balance(3.5, 4)]
    assert idle(4, 1, about={"speed_up": 10}) == [Imbalance("Ada", 40, "Ben", 10)]


def test_very_short_runs_say_nothing_about_idleness():
    assert idle(0.099, 0.099) == []
    assert idle(0.101, 0.101) == [Balance(pytest.approx(0.101), pytest.approx(0.101))]


def test_idleness_needs_every_task_done_and_every_worker_used():
    assert idle(4, 1, costs=(1, 1, 1)) == []
    assert idle(4, 1, [*pair(), thread("Cleo")]) == []


def test_long_tasks_and_a_lower_speed_only_explain_the_busiest_worker():
    assert idle(4, 1, costs=(4, 1)) == [Imbalance("Ada", 4, "Ben", 1, long_tasks=("Ada",))]
    assert idle(4, 1, costs=(1, 4)) == [Imbalance("Ada", 4, "Ben", 1)]
    slow_ada = [thread("Ada", speed=0.5), thread("Ben", speed=1.0)]
    assert idle(4, 1, slow_ada) == [Imbalance("Ada", 4, "Ben", 1, slowed="Ada")]
    assert idle(1, 4, slow_ada) == [Imbalance("Ben", 4, "Ada", 1)]
    assert idle(4, 4, slow_ada) == [Balance(4, 4, slowed="Ada")]
    assert idle(4, 4, [thread("Ada", speed=0.5), thread("Ben", speed=0.5)]) == [Balance(4, 4)]
    assert names_slow_worker([NoDeliveries(), *idle(4, 4, slow_ada)]) and not names_slow_worker(idle(4, 1))


def test_a_pools_time_is_per_slot():
    pools = [thread("Ada", concurrency=2), thread("Ben", concurrency=2)]
    assert idle(4, 4, pools) == [Balance(2, 2, has_pools=True)]


def named(*counts):
    return Shares(tuple((f"w{number}", count) for number, count in enumerate(counts, 1)))


WORDS = {
    NoDeliveries(): "None of the lab's workers received anything",
    OnlyWorker("Ada", 2): "Ada was the only worker, so RabbitMQ delivered both tasks to her",
    KeptForWorker("Ada", 1, 2): (
        "1 task was published before there was a worker, so RabbitMQ kept it in the queue until Ada arrived"
    ),
    KeptForWorker("Ada", 3, 3): (
        "all 3 tasks were published before there was a worker, so RabbitMQ kept them in the queue until Ada arrived"
    ),
    **{
        BacklogToFirst("Ben", 3, 4, prefetch): (
            f"3 tasks were already waiting when Ben subscribed{setting}, so RabbitMQ delivered the whole backlog to him"
        )
        for prefetch, setting in [
            (None, ""),
            (0, " without a prefetch limit"),
            (5, " with `prefetch_count=5`"),
        ]
    },
    named(3): "w1 received 3 tasks",
    named(0, 1, 2, 3): "w2 received 1 task, w3 got 2, w4 got 3 and w1 got none",
    named(0, 1, 2, 3, 4): "Each worker received between 0 and 4 tasks",
    shares(2, 2, initially=True): "Each worker initially received 2 tasks",
    Turns(shares(1, 1)): (
        "RabbitMQ delivered the tasks to Ada and Ben in turn, whether or not they were busy; each worker received"
        " 1 task"
    ),
    Turns(shares(2, 1), 5): (
        "`prefetch_count=5` left room for every task, so RabbitMQ delivered them to Ada and Ben in turn; Ada received"
        " 2 tasks and Ben got 1"
    ),
    WaitedForRoom(shares(2, 2), 1): (
        "With `prefetch_count=1`, tasks waited in the queue until a worker had no unacknowledged messages; each worker"
        " received 2 tasks"
    ),
    WaitedForRoom(shares(4, 4), 3, is_prefetch=False): (
        "Tasks waited in the queue until a worker had fewer than 3 unacknowledged messages; each worker received"
        " 4 tasks"
    ),
    TooLate(("Ben",)): "By the time Ben subscribed, there was nothing left to deliver",
    Latecomer("Ben", 1): "By the time Ben subscribed, RabbitMQ had already delivered 1 task",
    Balance(2, 2): "Each worker was busy for 2 s",
    Balance(2, 3, True, "Ada"): (
        "Each worker's slots were busy for between 2 s and 3 s on average; the lab ran Ada at a lower speed"
    ),
    Imbalance("Ada", 4, "Ben", 1): "Ada was busy for 4 s and Ben for only 1 s",
    Imbalance("Ada", 4, "Ben", 1, True, ("Ada",), "Ada"): (
        "Ada was busy for 4 s per slot and Ben for only 1 s, because every long task went to Ada and the lab ran"
        " Ada at a lower speed"
    ),
}


@pytest.mark.parametrize("finding", WORDS, ids=lambda finding: type(finding).__name__)
def test_the_words(finding):
    assert finding.text() == WORDS[finding]


def test_a_common_limit_is_not_offered_as_the_reason_why_a_worker_got_nothing():
    assert dispatched(pair(1, 1), "2 Ada to 1, 3 Ada ack 1", 1, joined={"Ada": 0.1, "Ben": 0.2}) == [
        shares(1, 0)
    ]
