"""The sentence that says why a strategy did worse is taken from the run, and left out if the run doesn't show it."""

import pytest
from support import simulated_runs
from support.simulated_runs import fault, in_turns, scripted, simulated, workload

from labkit.ledger import Kind
from labkit.ledger.routing import Subscription
from labkit.results import Comparison, failure_causes, timing_causes
from labkit.results.measures import BURST_TIME, FINISH_95, LONGEST_WAIT, TOTAL_TIME

pytestmark = pytest.mark.quick

TEAM = ["Ada", "Ben", "Cy"]


def cause(worse, better, measure=TOTAL_TIME):
    return timing_causes.of_difference(measure, better, worse)


def pinned(name, tasks, workers, **options):
    """Return the result of giving each task to the worker whose name starts with the corresponding letter."""
    team = TEAM[: options.pop("size", 2)]
    return simulated(name, tasks, team, assign=lambda index, task: "ABC".index(workers[index]), **options)


# The total time.


def test_long_tasks_that_all_go_to_the_same_workers():
    assert (
        "With “round-robin”, the 8 longest tasks all went to worker-1 and worker-3, so worker-2 and worker-4 were idle"
        " 80% of the time."
    ) in simulated_runs.uneven().text


@pytest.mark.parametrize(
    ("costs", "workers", "size", "expected"),
    [
        ([1, 1, 1, 1], "AAAA", 3, "Ada processed every task, while Ben and Cy got none"),
        ([1, 1, 1, 1], "AAAB", 2, "Ada got 3.0 s of work, while Ben was idle 67% of the time"),
        ([0.1] * 6, "BBBBAC", 3, "Ben got 0.40 s of work, while Ada was idle 75% of the time"),
        ([2, 2, 1, 1], "AABB", 2, "the 2 longest tasks all went to Ada, so Ben was idle 50% of the time"),
        ([3, 1, 1, 1], "AAAB", 2, "Ada got 5.0 s of work, while Ben was idle 80% of the time"),
        ([3, 3, 3, 1, 1, 1], "AABAAA", 2, "Ada got 9.0 s of work, while Ben was idle 67% of the time"),
    ],
)
def test_uneven_work(costs, workers, size, expected):
    tasks = workload(*costs)
    assert (
        cause(pinned("a", tasks, workers, size=size), simulated("b", tasks, TEAM[:size]))
        == f"With “a”, {expected}"
    )


def test_a_slow_worker_that_gets_too_many_tasks():
    tasks = workload(*[1.0] * 8)
    options = {"speeds": [1, 1, 0.25], "size": 3}
    turns = pinned("a", tasks, "ABCABCAC", **options)
    expected = "With “a”, Cy got 3 tasks despite being slower; “b” gave it "
    assert cause(turns, pinned("b", tasks, "ABCABABA", **options)) == expected + "1"
    assert cause(turns, pinned("b", tasks, "ABABABAB", **options)) == expected + "none"


def test_a_worker_that_was_slowed_down():
    tasks = workload(*[1.0] * 6)
    options = {
        "speeds": [1, 0.5],
        "about": {"speeds": {"Ada": 1, "Ben": 1}, "faults": [fault("slow down", "Ben", 0)]},
    }
    sentence = cause(pinned("a", tasks, "ABABAB", **options), pinned("b", tasks, "ABAABA", **options))
    assert sentence == "With “a”, Ben got 3 tasks despite being slower; “b” gave it 2"


@pytest.mark.parametrize(
    ("about", "how"),
    [({}, "waiting for RabbitMQ to deliver"), ({"poll_intervals": {"Ada": 1}}, "polling for")],
)
def test_round_trips_between_tasks(about, how):
    tasks = workload(*[0.01] * 20)
    waiting = simulated("a", tasks, ["Ada"], fetch=0.05, about=about)
    sentence = cause(waiting, simulated("b", tasks, ["Ada"], fetch=0.01))
    assert sentence == f"With “a”, Ada spent an average of 50 ms {how} each task"


def test_a_smaller_team():
    tasks = workload(*[1.0] * 6)
    for measure in (TOTAL_TIME, LONGEST_WAIT):
        sentence = cause(simulated("a", tasks, 2), simulated("b", tasks, 3), measure)
        assert sentence == "“a” had only 2 workers, while “b” had 3"


def test_a_worker_that_crashed_is_not_called_idle():
    tasks = workload(*[1.0] * 6)
    about = {"faults": [fault("crash", "Cy")]}
    sentence = cause(
        pinned("a", tasks, "AAAABB", size=3, about=about), pinned("b", tasks, "ABABAB", size=3, about=about)
    )
    assert sentence == "With “a”, Ada got 4.0 s of work, while Ben was idle 50% of the time"


def test_a_paused_worker_that_holds_a_task():
    tasks = workload(1.0, 1.0, 1.0)
    pause = [(1.0, Kind.PAUSED, None, "Ada"), (6.0, Kind.RESUMED, None, "Ada")]
    start = [(1, "Ada", 0, 0, 1), (2, "Ben", 0, 0, 1)]
    holding = scripted("a", tasks, [*start, (3, "Ada", 0, 6, 7)], pause)
    free = scripted("b", tasks, [*start, (3, "Ben", 1, 1, 2)], pause)
    assert (
        cause(holding, free)
        == "With “a”, task 3 waited 6.0 s for Ada, which was paused for 5.0 s of that time"
    )


def joined(name, delivered_early, newcomer_tasks):
    """Return a run of six tasks that Ben joins after 0.5 s, by which time the first ones have been delivered to Ada."""
    own = 6 - newcomer_tasks
    attempts = [(n, "Ada", 0 if n <= delivered_early else n - 1, n - 1, n) for n in range(1, own + 1)]
    attempts += [(own + n, "Ben", n - 0.5, n - 0.5, n + 0.5) for n in range(1, newcomer_tasks + 1)]
    return scripted(
        name, workload(*[1.0] * 6), attempts, late={"Ben": 0.5}, faults=[fault("join", "Ben", 0.5)]
    )


@pytest.mark.parametrize(
    ("delivered", "finished", "expected"),
    [
        (6, 0, "no tasks were left in the queue when Ben joined, so it finished none"),
        (5, 1, "only 1 task was left in the queue when Ben joined, so it finished 1"),
        (4, 1, "only 2 tasks were left in the queue when Ben joined, so it finished 1"),
    ],
)
def test_a_new_worker_that_finds_the_queue_empty(delivered, finished, expected):
    sentence = cause(joined("a", delivered, finished), joined("b", 1, 3))
    assert sentence == f"With “a”, {expected}; with “b”, it finished 3"


def test_the_backlog_is_not_blamed_if_the_new_worker_had_as_much_to_choose_from():
    assert "joined" not in cause(joined("a", 1, 1), joined("b", 1, 3))


def test_no_cause_is_invented():
    comparison = simulated_runs.took(2.0, 3.0)
    assert cause(comparison[1], comparison[0]) == ""
    assert "3.0 s. The baseline is " in comparison.text


# Individual tasks.


def test_a_task_in_the_buffer_of_a_busy_worker():
    tasks = workload(4.0, {"cost": 0.1, "delay": 0.5}, {"cost": 0.1, "delay": 0.5})
    sentence = cause(pinned("a", tasks, "AAB", size=3), simulated("b", tasks, TEAM), LONGEST_WAIT)
    assert (
        sentence
        == "With “a”, task 2 waited 3.5 s in the prefetch buffer of Ada, while Ben and Cy were mostly idle"
    )


def test_a_task_that_an_idle_worker_is_not_offered():
    tasks = workload(4.0, 1.0)
    alone = scripted("a", tasks, [(1, "Ada", 0, 0, 4), (2, "Ada", 4, 4, 5)], modes={"Ben": "manual"})
    expected = "With “a”, task 2 waited 4.0 s in the queue for Ada, while Ben was mostly idle"
    assert cause(alone, simulated("b", tasks, 2), LONGEST_WAIT) == expected


@pytest.mark.parametrize(
    ("about", "reason"),
    [
        ({"poll_intervals": {"Ada": 0.5}}, "because it polled only every 0.50 s"),
        ({"latency": 0.2}, "because of the network's latency"),
        ({}, None),
    ],
)
def test_a_task_that_waits_although_its_worker_is_free(about, reason):
    tasks = workload(*[{"cost": 0.1, "delay": 1.0}] * 3)
    sentence = cause(
        simulated("a", tasks, ["Ada"], fetch=0.4, about=about), simulated("b", tasks, 1), FINISH_95
    )
    assert sentence.partition(" waited ")[2] == (f"0.40 s although Ada was free, {reason}" if reason else "")


def test_a_task_that_later_ones_overtake():
    tasks = workload(1.0, 1.0, 1.0, 1.0)
    overtaken = simulated("a", tasks, 1, prefer=lambda task: task is not tasks[1])
    sentence = cause(overtaken, simulated("b", tasks, 1), LONGEST_WAIT)
    assert (
        sentence == "With “a”, task 2 waited 3.0 s while 2 tasks that had been published after it went first"
    )


def test_a_group_that_waits_behind_another():
    assert (
        "With “prefetch 1”, task 42, one of the short tasks, waited 1.6 s while the workers were mostly busy with 8"
        " long tasks."
    ) in simulated_runs.short_behind_long().text
    assert (
        "With “prefetch 1”, task 60 from florist waited 1.7 s while the workers were mostly busy with 34 tasks from"
        " megacorp."
    ) in simulated_runs.flood().text


@pytest.mark.parametrize(
    ("field", "labels", "expected"),
    [
        (
            "task_class",
            ["x", "y"],
            "task 3, one of the z tasks, waited 4.0 s while the workers were mostly busy with 2 tasks of"
            " other classes",
        ),
        (
            "task_class",
            [""],
            "task 2, one of the z tasks, waited 2.0 s while the workers were mostly busy with 1"
            " unlabeled task",
        ),
        (
            "key",
            ["", ""],
            "task 3 from z waited 4.0 s while the workers were mostly busy with 2 tasks from no customer",
        ),
    ],
)
def test_the_tasks_in_the_way_are_described_by_their_labels(field, labels, expected):
    tasks = workload(*({"cost": 2.0, field: label} for label in labels), {"cost": 0.1, field: "z"})
    about = {"focus": "key" if field == "key" else "class"}
    urgent_first = simulated("b", tasks, 1, prefer=lambda task: -task.cost, about=about)
    assert f"With “a”, {expected}." in Comparison((simulated("a", tasks, 1, about=about), urgent_first)).text


def test_tasks_that_finish_late_on_slower_workers():
    tasks = workload(*[{"cost": 0.2, "delay": 1.0}] * 6)
    options = {"speeds": [1, 0.5, 0.25], "size": 3}
    sentence = cause(
        pinned("a", tasks, "ABCABC", **options), pinned("b", tasks, "AAAAAA", **options), FINISH_95
    )
    assert sentence == "With “a”, Ben and Cy got 4 tasks despite being slower; “b” gave them none"


def test_a_burst_is_explained_by_its_last_task():
    tasks = workload(*[{"cost": 2.0, "delay": 30.0}, 0.1, 2.0, 0.1] * 3)
    turns = simulated("a", tasks, TEAM[:2], assign=in_turns(2))
    sentence = cause(turns, simulated("b", tasks, TEAM[:2]), BURST_TIME)
    assert sentence.endswith("waited 2.0 s in the prefetch buffer of Ada, while Ben was mostly idle")


# Ties.


@pytest.mark.parametrize(
    ("tasks", "expected"),
    [
        (workload(*[{"cost": 0.1, "delay": 1.0}] * 4), "A worker was free for every task"),
        (workload(*[1.0] * 8), "The workers were almost always busy in each run"),
        (workload(1.0, 1.0, 1.0), ""),
    ],
)
def test_a_tie_is_explained_if_there_was_nothing_to_gain(tasks, expected):
    results = (simulated("a", tasks, 2), simulated("b", tasks, 2))
    assert timing_causes.of_tie(results).partition(",")[0] == expected
    assert timing_causes.of_tie(results) in Comparison(results).text


def test_a_tie_still_says_what_a_new_worker_did():
    assert (
        timing_causes.of_tie([joined("a", 6, 0), joined("b", 6, 0)])
        == "The new worker finished 0 tasks in each run"
    )
    assert (
        timing_causes.of_tie([joined("a", 1, 3), joined("b", 1, 2)])
        == "The new worker finished 2 to 3 tasks in each run"
    )


# Missing tasks, duplicates and order.


@pytest.mark.parametrize(
    ("mode", "early_ack", "when"),
    [
        ("automatic", [], "on delivery"),
        ("manual", [(0.1, Kind.ACKNOWLEDGED, 1, "Ada")], "before the work was done"),
    ],
)
def test_tasks_that_are_lost_with_their_worker(mode, early_ack, when):
    events = [*early_ack, (0.5, Kind.CRASHED, None, "Ada")]
    result = scripted("a", workload(1.0), [(1, "Ada", 0, 0, 0.5, [])], events, modes={"Ada": mode})
    assert Comparison((result,)).text.startswith(
        f"“a” lost 1 of 1 task. With “a”, tasks were acknowledged {when}, so RabbitMQ couldn't redeliver the ones that"
        " Ada left unfinished. During the run, Ada crashed after 0.50 s."
    )


def stranded(name, consumers, what="stop", **about):
    tasks = workload(1.0, 1.0)
    result = scripted(name, tasks, [(1, "Ada", 0, 0, 1)], faults=[fault(what, "Ada")], **about)
    routing = result.run.ledger.routing
    routing.add_task(tasks[1].id, "second", True)
    routing.subscriptions.update(
        {"Cy": Subscription("other", 1), **dict.fromkeys(consumers, Subscription("second", 1))}
    )
    return result


@pytest.mark.parametrize("what", ["stop", "kill"])
def test_tasks_whose_queue_has_lost_its_last_consumer(what):
    expected = "With “a” and “b”, no worker was left to consume from the queue of Ada"
    assert (
        failure_causes.of_missing_tasks([stranded("a", ["Ada"], what), stranded("b", ["Ada"], what)])
        == expected
    )
    assert failure_causes.of_missing_tasks([stranded("a", ["Ada", "Ben"], what)]) == ""
    assert failure_causes.of_missing_tasks([stranded("a", ["Ada"], "slow down")]) == ""


def test_strategies_with_different_causes_share_one_sentence():
    forgetful = stranded("b", [], strategy={"ack": "forgotten"})
    assert failure_causes.of_missing_tasks([stranded("a", ["Ada"]), forgetful, expired("c")]) == (
        "With “a”, no worker was left to consume from the queue of Ada; with “b”, the workers never acknowledged their"
        " tasks"
    )


def expired(name, argument="x-message-ttl", **missing):
    about = {"queue_arguments": {"tasks": {argument: 5}}}
    return simulated(name, workload(1.0, 1.0), 1, about=about, **(missing or {"lost": 1}))


@pytest.mark.parametrize(
    ("argument", "expected"),
    [
        ("x-message-ttl", "has a message TTL, so they probably expired"),
        ("x-max-length", "has a length limit, so they were probably dropped"),
        ("x-max-length-bytes", "has a size limit, so they were probably dropped"),
    ],
)
def test_tasks_that_a_queue_dropped(argument, expected):
    sentence = failure_causes.of_missing_tasks([expired("a", argument)])
    assert sentence == f"With “a”, some tasks were never delivered, and a queue {expected}"
    assert failure_causes.of_missing_tasks([expired("a", argument, stranded=1)]) == ""
    assert failure_causes.of_missing_tasks([expired("a", "x-max-priority")]) == ""


OUTAGE = [(2.5, Kind.BROKER_DOWN, None, None), (4, Kind.BROKER_UP, None, None)]
RECONNECT = [(2.5, Kind.DISCONNECTED, None, "Ada"), (4, Kind.CONNECTED, None, "Ada")]
ACKED = [(1, "Ada", 0, 0, 1), (1, "Ada", 5, 5, 6)]
UNACKED = [(2, "Ada", 1, 1, 2, [Kind.FINISHED]), (2, "Ada", 6, 6, 7)]
NOT_STORED = "the broker hadn't yet stored 1 acknowledgement when it went down"
NOT_SENT = "1 task couldn't be acknowledged because a worker's connection had ended"


@pytest.mark.parametrize(
    ("attempts", "events", "expected"),
    [
        (ACKED, OUTAGE, f"With “a”, {NOT_STORED}, so RabbitMQ redelivered that task"),
        (UNACKED, RECONNECT, f"With “a”, {NOT_SENT}, so RabbitMQ redelivered that task"),
        (
            ACKED + UNACKED,
            OUTAGE + RECONNECT,
            f"With “a”, {NOT_STORED}, and {NOT_SENT}, so RabbitMQ redelivered those tasks",
        ),
        (ACKED, [], ""),
        (ACKED, [(7, Kind.BROKER_DOWN, None, None), (8, Kind.BROKER_UP, None, None)], ""),
        (ACKED, [(0.1, Kind.BROKER_DOWN, None, None), (0.2, Kind.BROKER_UP, None, None)], ""),
    ],
)
def test_why_tasks_were_processed_twice(attempts, events, expected):
    assert failure_causes.of_duplicates(scripted("a", workload(1.0, 1.0), attempts, events)) == expected


@pytest.mark.parametrize(
    ("attempts", "expected"),
    [
        (
            [(1, "Ada", 0, 0, 2), (2, "Ben", 0, 0, 1)],
            "tasks with the same key went to different workers, so Ben could finish task 2 before Ada"
            " had finished task 1",
        ),
        (
            [(2, "Ada", 0, 0, 1), (1, "Ada", 1, 1, 2)],
            "Ada finished task 2 before task 1, although they have the same key",
        ),
        (
            [(1, "Ada", 0, 0, 0.1, [Kind.FAILED, Kind.REQUEUED]), (2, "Ada", 0, 0.1, 1), (1, "Ada", 1, 1, 2)],
            "task 1 had to be redelivered, so task 2, which has the same key, finished first",
        ),
    ],
)
def test_how_a_task_was_overtaken(attempts, expected):
    result = scripted("a", workload({"key": "k"}, {"key": "k"}), attempts)
    assert failure_causes.of_disorder(result) == f"With “a”, {expected}"


# A cause has to account for most of the difference.


@pytest.mark.parametrize(("better_fetch", "is_blamed"), [(0.0, True), (0.25, False)])
def test_round_trips_are_blamed_only_for_the_time_that_they_added(better_fetch, is_blamed):
    tasks = workload(*[1.0] * 4)
    worse = simulated("a", tasks, ["Ada"], fetch=0.5, overrun=0.25)
    assert ("RabbitMQ" in cause(worse, simulated("b", tasks, ["Ada"], fetch=better_fetch))) is is_blamed


def test_the_idlest_worker_is_named():
    tasks = workload(*[1.0] * 7)
    sentence = cause(pinned("a", tasks, "AAAABBC", size=3), simulated("b", tasks, TEAM))
    assert sentence == "With “a”, Ada got 4.0 s of work, while Cy was idle 75% of the time"


def test_a_slow_worker_is_not_blamed_if_it_got_as_many_tasks_from_the_winner():
    tasks = workload(2.0, 0.5, 1.0)
    options = {"speeds": [1, 0.25]}
    sentence = cause(pinned("a", tasks, "BAA", **options), pinned("b", tasks, "ABA", **options))
    assert sentence == "With “a”, Ben got 8.0 s of work, while Ada was idle 81% of the time"


def test_a_slow_worker_is_not_blamed_for_a_wait_elsewhere():
    tasks = workload(4.0, 0.1, 0.1)
    options = {"speeds": [1, 1, 0.5], "size": 3}
    sentence = cause(pinned("a", tasks, "AAC", **options), pinned("b", tasks, "ABB", **options), LONGEST_WAIT)
    assert sentence.startswith("With “a”, task 2 waited 4.0 s in the prefetch buffer of Ada")


def test_a_task_that_was_slow_rather_than_late_is_not_explained_by_its_wait():
    tasks = workload(1.0, 1.0)
    slow = simulated("a", tasks, 1, prefer=lambda task: task is tasks[1], overrun=3.0)
    assert cause(slow, simulated("b", tasks, 1, speeds=[1000]), FINISH_95) != ""
    slower = scripted("a", tasks, [(2, "Ada", 0, 0, 1), (1, "Ada", 1, 1, 9)])
    assert cause(slower, simulated("b", tasks, 1), FINISH_95) == ""


def test_a_task_that_simply_had_to_wait_its_turn_has_no_other_cause():
    tasks = workload(1.0, 1.0, 1.0)
    assert cause(simulated("a", tasks, 1, overrun=1.0), simulated("b", tasks, 1), LONGEST_WAIT) == ""


def test_other_tasks_are_not_blamed_for_a_wait_behind_the_groups_own_tasks():
    tasks = workload({"cost": 3.0, "task_class": "long"}, *[{"cost": 2.0, "task_class": "short"}] * 5)
    short_first = simulated("b", tasks, 1, prefer=lambda task: -task.cost)
    assert "With “a”" not in Comparison((simulated("a", tasks, 1), short_first)).text


def test_the_typical_burst_is_explained_rather_than_the_longest_task():
    bursts = [[{"cost": cost, "delay": 30.0}, 0.1, 2.0, 0.1] for cost in (1.0, 2.0, 9.0)]
    tasks = workload(*(spec for burst in bursts for spec in burst))
    sentence = cause(
        simulated("a", tasks, TEAM[:2], assign=in_turns(2)), simulated("b", tasks, TEAM[:2]), BURST_TIME
    )
    assert sentence.startswith("With “a”, task 7 waited 2.0 s")


def test_a_paused_worker_is_not_called_idle():
    tasks = workload(4.0, 1.0)
    pause = [(0.0, Kind.PAUSED, None, "Ben"), (6.0, Kind.RESUMED, None, "Ben")]
    attempts = [(1, "Ada", 0, 0, 4), (2, "Ada", 0, 4, 5)]
    worse = scripted("a", tasks, attempts, pause, modes={"Ben": "manual", "Cy": "manual"})
    assert cause(worse, simulated("b", tasks, 3), LONGEST_WAIT).endswith("of Ada, while Cy was mostly idle")


def test_no_cause_is_given_if_the_workers_hide_when_they_start():
    tasks = workload(1.0, 1.0)
    attempts = [(number, "Ada", 0, None, number, [Kind.ACKNOWLEDGED]) for number in (1, 2)]
    hidden = scripted("a", tasks, attempts, modes={"Ada": "foreign"})
    assert cause(hidden, simulated("b", tasks, 2)) == ""
    assert timing_causes.of_tie([hidden, hidden]) == ""


def test_a_wait_that_a_speed_up_has_shortened_is_still_a_wait():
    waiting = simulated(
        "a", workload(*[{"cost": 0.1, "delay": 1.0}] * 3), 1, fetch=0.01, about={"speed_up": 100}
    )
    assert timing_causes.of_tie([waiting, waiting]) == ""


def test_a_lone_worker_is_not_compared_with_colleagues_who_are_gone():
    tasks = workload(1.0, 1.0)
    worse = pinned("a", tasks, "AA", about={"faults": [fault("stop", "Ben")]})
    assert cause(worse, pinned("b", tasks, "AB")) == ""


def test_several_unacknowledged_duplicates_are_counted():
    attempts = [(number, "Ada", 0, number - 1, number, [Kind.FINISHED]) for number in (1, 2)]
    attempts += [(number, "Ada", 5, number + 4, number + 5, [Kind.FINISHED]) for number in (1, 2)]
    sentence = failure_causes.of_duplicates(scripted("a", workload(1.0, 1.0), attempts, RECONNECT))
    assert sentence.partition(" because")[0] == "With “a”, 2 tasks couldn't be acknowledged"


def test_a_worker_whose_task_was_done_again_elsewhere_did_get_a_task():
    tasks = workload(1.0, 1.0)
    attempts = [(1, "Ben", 0, 0, 1), (2, "Ada", 0, 0, 1), (1, "Ada", 1, 1, 2)]
    sentence = cause(scripted("a", tasks, attempts), simulated("b", tasks, 2))
    assert sentence == (
        "With “a”, Ada got 2.0 s of work, including 1.0 s of redelivered tasks, while Ben was idle 50% of the time"
    )
