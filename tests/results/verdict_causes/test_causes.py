"""Why a fixed team was slower is taken from the run, and left out if the run doesn't show it."""

from dataclasses import replace

import pytest
from support.results import simulated_runs
from support.results.simulated_runs import fault, in_turns, scripted, simulated, workload

from labkit.compare import simulate
from labkit.ledger import Kind
from labkit.results import Comparison
from labkit.results.ranking.focus import Group, class_of, key_of
from labkit.results.ranking.measures import (
    FINISH_95,
    FINISH_MEAN,
    LONGEST_WAIT,
    TOTAL_TIME,
    task_measure,
)
from labkit.results.verdict_causes import timing_causes
from labkit.results.verdict_causes import timing_findings as kinds
from labkit.results.verdict_causes.timing_findings import Idleness, Wait

pytestmark = pytest.mark.quick

TEAM = ["Ada", "Ben", "Cy"]


def cause(worse, better, measure=TOTAL_TIME, *, gap=None):
    """Return the finding about the worse run. With a ``gap``, pretend that it lost by that many seconds."""
    if gap is not None:
        value = measure.value(worse)
        read = measure.of_times
        measure = replace(
            measure, of_times=lambda result, times: read(result, times) if result is worse else value - gap
        )
    found = timing_causes.of_difference(measure, better, worse)
    assert found is None or found.strategies == (worse.name,)
    return found and found.finding


def assert_explains(seconds, expected, worse, better, measure=TOTAL_TIME):
    """Check that this is the cause, and that it stays the cause only while its ``seconds`` are over half the gap."""
    assert cause(worse, better, measure) == expected
    assert cause(worse, better, measure, gap=2 * seconds - 0.001) == expected
    assert cause(worse, better, measure, gap=2 * seconds) != expected


def pinned(name, tasks, workers, **options):
    """Return the result of giving each task to the worker whose name starts with the corresponding letter."""
    team = TEAM[: options.pop("size", 2)]
    return simulated(name, tasks, team, assign=lambda index, task: "ABC".index(workers[index]), **options)


def pooled(name, tasks, attempts, slots, **about):
    speeds = dict.fromkeys(slots, 1.0)
    return scripted(name, tasks, attempts, slots=slots, speeds=speeds, seconds_per_dot=1.0, **about)


def idle(worker, share):
    return Idleness((worker,), pytest.approx(share))


# --- the total time: who got the work --------------------------------------------------------


def test_the_verdict_gives_the_cause():
    assert (
        "With “round-robin”, the 8 longest tasks all went to worker-1 and worker-3"
        in simulated_runs.uneven().text
    )


@pytest.mark.parametrize(
    ("costs", "workers", "size", "seconds", "expected"),
    [
        ([1, 1, 1, 1], "AAAA", 3, 2, kinds.OnlyOneWorker("Ada", ("Ben", "Cy"))),
        ([1, 1, 1, 1], "AAAB", 2, 1, kinds.UnevenWork("Ada", 3, idle("Ben", 2 / 3))),
        ([1] * 7, "BBBBACC", 3, 1, kinds.UnevenWork("Ben", 4, idle("Ada", 0.75))),
        ([1] * 7, "AAAABBC", 3, 1, kinds.UnevenWork("Ada", 4, idle("Cy", 0.75))),
        ([2, 2, 1, 1], "AABB", 2, 1, kinds.LongTasksTogether(2, ("Ada",), idle("Ben", 0.5))),
        ([3, 1, 1, 1], "AAAB", 2, 2, kinds.UnevenWork("Ada", 5, idle("Ben", 0.8))),
        ([3, 3, 3, 1, 1, 1], "AABAAA", 2, 3, kinds.UnevenWork("Ada", 9, idle("Ben", 2 / 3))),
        (
            [2, 2, 1, 1, 1, 1, 1, 1],
            "AAAAAAAB",
            2,
            2,
            kinds.LongTasksTogether(2, ("Ada",), idle("Ben", 8 / 9)),
        ),
    ],
)
def test_uneven_work(costs, workers, size, seconds, expected):
    tasks = workload(*costs)
    worse = pinned("a", tasks, workers, size=size)
    better = simulated("b", tasks, TEAM[:size])
    assert cause(worse, better, gap=2 * seconds - 0.001) == expected
    assert cause(worse, better, gap=2 * seconds) != expected


@pytest.mark.parametrize(("own", "is_named"), [(17, True), (19, False)])
def test_a_worker_counts_as_idle_from_a_tenth_of_the_time(own, is_named):
    tasks = workload(20.0, own)
    found = cause(pinned("a", tasks, "AB"), pinned("b", tasks, "AB", speeds=[1.1, 1.1]))
    assert found == (kinds.UnevenWork("Ada", 20, idle("Ben", 0.15)) if is_named else None)


def test_a_slow_worker_that_gets_too_many_tasks():
    tasks = workload(*[1.0] * 9)
    options = {"speeds": [1, 1, 0.25], "size": 3}
    turns = pinned("a", tasks, "ABCABCACC", **options)
    assert_explains(
        12, kinds.SlowWorkers(("Cy",), 4, "b", 1), turns, pinned("b", tasks, "ABCABABAB", **options)
    )
    assert cause(turns, pinned("b", tasks, "ABABABABA", **options)) == kinds.SlowWorkers(("Cy",), 4, "b", 0)


def test_a_slow_worker_is_blamed_only_for_its_extra_tasks():
    tasks = workload(4.0, 4.0, 1.0, 1.0)
    options = {"speeds": [1, 0.5]}
    worse = pinned("a", tasks, "BBAA", **options)
    assert_explains(
        8, kinds.SlowWorkers(("Ben",), 2, "b", 1), worse, pinned("b", tasks, "AAAB", speeds=[2, 1])
    )


def test_a_worker_that_was_slowed_down():
    tasks = workload(*[1.0] * 6)
    about = {"speeds": {"Ada": 1, "Ben": 1}, "faults": [fault("slow down", "Ben", 0)]}
    options = {"speeds": [1, 0.5], "about": about}
    found = cause(pinned("a", tasks, "ABABAB", **options), pinned("b", tasks, "ABAABA", **options))
    assert found == kinds.SlowWorkers(("Ben",), 3, "b", 2)


def test_a_slow_worker_is_not_blamed_if_it_got_as_many_tasks_from_the_winner():
    tasks = workload(2.0, 0.5, 1.0)
    options = {"speeds": [1, 0.25]}
    worse = pinned("a", tasks, "BAA", **options)
    better = pinned("b", tasks, "ABA", **options)
    assert cause(worse, better) == kinds.UnevenWork("Ben", 8, idle("Ada", 6.5 / 8))
    assert not isinstance(cause(worse, better, FINISH_95), kinds.SlowWorkers)


def test_a_worker_that_crashed_is_not_called_idle():
    tasks = workload(*[1.0] * 6)
    options = {"size": 3, "about": {"faults": [fault("crash", "Cy")]}}
    found = cause(pinned("a", tasks, "AAAABB", **options), pinned("b", tasks, "ABABAB", **options))
    assert found == kinds.UnevenWork("Ada", 4, idle("Ben", 0.5))


def test_a_lone_worker_is_not_compared_with_colleagues_who_are_gone():
    tasks = workload(1.0, 1.0)
    worse = pinned("a", tasks, "AA", about={"faults": [fault("stop", "Ben")]})
    assert cause(worse, pinned("b", tasks, "AB")) is None


def test_long_tasks_that_came_back_are_not_blamed_on_the_dispatch():
    tasks = workload(2.0, 2.0, 1.0)
    attempts = [(1, "Ada", 0, 0, 2), (2, "Ada", 0, 2, 4), (2, "Ada", 4, 4, 6), (3, "Ben", 0, 0, 1)]
    assert isinstance(cause(scripted("a", tasks, attempts), simulated("b", tasks, 2)), kinds.UnevenWork)


@pytest.mark.parametrize("measure", [TOTAL_TIME, LONGEST_WAIT])
def test_a_smaller_team_needs_no_explanation(measure):
    tasks = workload(*[1.0] * 6)
    assert cause(pinned("a", tasks, "AAAAAB"), simulated("b", tasks, 3), measure) is None


def test_no_cause_is_invented():
    comparison = simulated_runs.took(2.0, 3.0)
    assert cause(comparison[1], comparison[0]) is None


def test_no_cause_is_given_if_the_workers_hide_when_they_start():
    tasks = workload(1.0, 1.0)
    attempts = [(number, "Ada", 0, None, number, [Kind.ACKNOWLEDGED]) for number in (1, 2)]
    hidden = scripted("a", tasks, attempts, modes={"Ada": "foreign", "Ben": "foreign"})
    assert cause(hidden, simulated("b", tasks, 2)) is None
    assert timing_causes.of_tie(TOTAL_TIME, [hidden, hidden]) is None


# --- the total time: deliveries --------------------------------------------------------------


@pytest.mark.parametrize(("about", "is_polling"), [({}, False), ({"poll_intervals": {"Ada": 1}}, True)])
def test_round_trips_are_blamed_for_the_time_that_they_added(about, is_polling):
    tasks = workload(*[1.0] * 4)
    worse = simulated("a", tasks, ["Ada"], fetch=0.5, about={**about, "speed_up": 10})
    better = simulated("b", tasks, ["Ada"], fetch=0.125)
    assert_explains(1.5, kinds.SlowDeliveries("Ada", 5, is_polling), worse, better)


@pytest.mark.parametrize(("worse", "better", "seconds"), [("AAAAB", "BBAAB", 1.5), ("AAABB", "AAAAB", 1)])
def test_more_tasks_are_not_mistaken_for_slower_deliveries(worse, better, seconds):
    tasks = workload(*[1.0] * 5)
    results = pinned("a", tasks, worse, fetch=0.5), pinned("b", tasks, better, fetch=0.125)
    assert cause(*results, gap=2 * seconds - 0.001) == kinds.SlowDeliveries("Ada", 0.5)
    assert not isinstance(cause(*results, gap=2 * seconds + 0.001), kinds.SlowDeliveries)


# --- the total time: workers that come and go ------------------------------------------------


def joined(name, delivered_early, newcomer_tasks):
    """Return a run of six tasks that Ben joins after 0.5 s, by which time the first ones have been delivered to Ada."""
    own = 6 - newcomer_tasks
    attempts = [(n, "Ada", 0 if n <= delivered_early else n - 1, n - 1, n) for n in range(1, own + 1)]
    attempts += [(own + n, "Ben", n - 0.5, n - 0.5, n + 0.5) for n in range(1, newcomer_tasks + 1)]
    return scripted(
        name, workload(*[1.0] * 6), attempts, late={"Ben": 0.5}, faults=[fault("join", "Ben", 0.5)]
    )


@pytest.mark.parametrize(("delivered", "finished"), [(6, 0), (5, 1), (2, 2)])
def test_a_new_worker_that_finds_little_in_the_queue(delivered, finished):
    expected = kinds.LittleLeftToJoin("Ben", 6 - delivered, finished, "b", 3)
    assert_explains(3 - finished, expected, joined("a", delivered, finished), joined("b", 1, 3))


@pytest.mark.parametrize(("delivered", "finished"), [(1, 1), (3, 3)])
def test_the_backlog_is_not_blamed_if_the_new_worker_found_or_finished_as_much(delivered, finished):
    found = cause(joined("a", delivered, finished), joined("b", 1, 3), gap=-1)
    assert not isinstance(found, kinds.LittleLeftToJoin)


def test_the_work_that_a_new_worker_missed_is_shared_among_the_others():
    tasks = workload(*[1.0] * 6)
    about = {"late": {"Cy": 0.5}, "faults": [fault("join", "Cy", 0.5)]}
    start = [(number + 1, TEAM[number % 2], 0, number // 2, number // 2 + 1) for number in range(4)]
    worse = scripted("a", tasks, [*start, (5, "Ada", 0, 2, 3), (6, "Ben", 0, 2, 3)], **about)
    better = scripted("b", tasks, [*start, (5, "Cy", 0.5, 0.5, 1.5), (6, "Cy", 1.5, 1.5, 2.5)], **about)
    assert_explains(1, kinds.LittleLeftToJoin("Cy", 0, 0, "b", 2), worse, better)


def test_a_paused_worker_that_holds_a_task():
    tasks = workload(1.0, 1.0, 1.0)
    pause = [(1.0, Kind.PAUSED, None, "Ada"), (6.0, Kind.RESUMED, None, "Ada")]
    start = [(1, "Ada", 0, 0, 1), (2, "Ben", 0, 0, 1)]
    holding = scripted("a", tasks, [*start, (3, "Ada", 0, 6, 7)], pause)
    free = scripted("b", tasks, [*start, (3, "Ben", 1, 1, 2)], pause)
    assert_explains(5, kinds.PausedWorker(Wait("3", 6), "Ada", 5), holding, free)


# --- the total time: pools -------------------------------------------------------------------


def in_rounds(name, *, used=4, fetch=0.0):
    """Ada has four slots for eight tasks of one second, and each task needs ``fetch`` seconds to arrive."""
    starts = [number // used * (1 + fetch) + fetch for number in range(8)]
    attempts = [(number, "Ada", start, start, start + 1) for number, start in enumerate(starts, 1)]
    return pooled(name, workload(*[1.0] * 8), attempts, {"Ada": 4})


def test_why_a_pool_was_slower():
    assert_explains(7, kinds.UnusedSlots("Ada", 1, 4), in_rounds("a", used=1), in_rounds("b"))
    assert_explains(1, kinds.SlowDeliveries("Ada", 0.5), in_rounds("a", fetch=0.5), in_rounds("b"))


@pytest.mark.parametrize("delivered", [0, 4])
def test_a_task_in_the_buffer_of_a_pool_while_another_pool_has_room(delivered):
    tasks = workload(4, 4, 2, 2, 4)
    start = [(1, "Ada", 0, 0, 4), (2, "Ada", 0, 0, 4), (3, "Ben", 0, 0, 2), (4, "Ben", 0, 0, 2)]
    slots = {"Ada": 2, "Ben": 2}
    worse = pooled("a", tasks, [*start, (5, "Ada", delivered, 4, 8)], slots)
    better = pooled("b", tasks, [*start, (5, "Ben", 2, 2, 6)], slots)
    if delivered:
        assert cause(worse, better) == kinds.LongTasksTogether(3, ("Ada",), Idleness(("Ben",), 0.75, True))
    else:
        assert_explains(2, kinds.IdleElsewhere(Wait("5", 4), "Ada", True, "Ben", 2, True), worse, better)


# --- individual tasks ------------------------------------------------------------------------


def test_a_task_in_the_buffer_of_a_busy_worker_names_the_idlest_other_one():
    tasks = workload(4.0, {"cost": 0.25, "delay": 0.5}, {"cost": 1.0, "delay": 0.5})
    expected = kinds.IdleElsewhere(Wait("2", 3.5), "Ada", True, "Cy", 3.5)
    assert_explains(
        3.5, expected, pinned("a", tasks, "AAB", size=3), simulated("b", tasks, TEAM), LONGEST_WAIT
    )


def test_a_task_that_an_idle_worker_is_not_offered():
    tasks = workload(4.0, 1.0)
    alone = scripted(
        "a", tasks, [(1, "Ada", 0, 0, 4), (2, "Ada", 4, 4, 5)], modes={"Ben": "manual"}, speed_up=2
    )
    expected = kinds.IdleElsewhere(Wait("2", 8), "Ada", False, "Ben", 8)
    assert_explains(4, expected, alone, simulated("b", tasks, 2), LONGEST_WAIT)


def test_a_paused_worker_is_not_called_idle():
    tasks = workload(4.0, 1.0)
    pause = [(0.0, Kind.PAUSED, None, "Ben"), (6.0, Kind.RESUMED, None, "Ben")]
    attempts = [(1, "Ada", 0, 0, 4), (2, "Ada", 0, 4, 5)]
    worse = scripted("a", tasks, attempts, pause, modes={"Ben": "manual", "Cy": "manual"})
    assert cause(worse, simulated("b", tasks, 3), LONGEST_WAIT).idle_worker == "Cy"


@pytest.mark.parametrize(
    ("about", "seconds", "interval"),
    [
        ({"poll_intervals": {"Ada": 0.375}}, 0.375, 0.375),
        ({"poll_intervals": {"Ada": 2}}, 0.5, 2),
    ],
)
def test_a_task_that_waits_although_its_worker_is_free(about, seconds, interval):
    tasks = workload(*[{"cost": 0.125, "delay": 1.0}] * 3)
    worse = simulated("a", tasks, ["Ada"], fetch=0.5, about=about)
    expected = kinds.LatePoll(Wait("1", 0.5), "Ada", interval)
    assert_explains(seconds, expected, worse, simulated("b", tasks, 1), FINISH_95)


@pytest.mark.parametrize(("assign", "holder"), [(None, ""), (in_turns(1), "Ada")])
def test_a_task_that_later_ones_overtake(assign, holder):
    tasks = workload(1.0, 1.0, 1.0, 1.0)
    overtaken = simulated("a", tasks, ["Ada"], assign=assign, prefer=lambda task: task is not tasks[1])
    expected = kinds.BehindLaterTasks(Wait("2", 3), 2, holder)
    assert_explains(2, expected, overtaken, simulated("b", tasks, 1), LONGEST_WAIT)


def test_later_tasks_are_shared_among_the_workers():
    tasks = workload(*[1.0] * 5)
    overtaken = simulated("a", tasks, 2, prefer=lambda task: task is not tasks[0])
    found = [cause(overtaken, simulated("b", tasks, 2), LONGEST_WAIT, gap=gap) for gap in (3.999, 4)]
    assert found == [kinds.BehindLaterTasks(Wait("1", 2), 4), None]


def wait_of(label_of, label="z"):
    return task_measure("median", "wait", Group(label, label_of, frozenset([label])))


@pytest.mark.parametrize(
    ("field", "label_of", "wait"),
    [("task_class", class_of, Wait("4", 6, task_class="z")), ("key", key_of, Wait("4", 6, customer="z"))],
)
def test_a_group_that_waits_behind_others(field, label_of, wait):
    tasks = workload(*({"cost": 2.0, field: label} for label in ("x", "", "x")), {"cost": 0.125, field: "z"})
    urgent_first = simulated("b", tasks, 1, prefer=lambda task: -task.cost)
    expected = kinds.BehindOtherGroups(wait, 3, ("x", ""), label_of is class_of)
    assert_explains(6, expected, simulated("a", tasks, 1), urgent_first, wait_of(label_of))


def test_a_task_s_class_is_named_whatever_it_waited_for():
    tasks = workload(4.0, {"cost": 1.0, "task_class": "z"})
    found = cause(pinned("a", tasks, "AA"), pinned("b", tasks, "AB"), wait_of(class_of))
    assert found == kinds.IdleElsewhere(Wait("2", 4, task_class="z"), "Ada", True, "Ben", 4)


@pytest.mark.parametrize(("cost", "is_blamed"), [(2.125, True), (2.0, False)])
def test_other_groups_are_blamed_only_for_most_of_a_wait(cost, is_blamed):
    tasks = workload(*[{"cost": cost, "task_class": "x"}] * 2, *[{"cost": 2.0, "task_class": "z"}] * 6)
    found = cause(simulated("a", tasks, 2), simulated("b", tasks, 2), wait_of(class_of), gap=1)
    assert isinstance(found, kinds.BehindOtherGroups) == is_blamed


def test_tasks_that_finish_late_on_slower_workers():
    tasks = workload(*[{"cost": 0.25, "delay": 2.0}] * 6)
    options = {"speeds": [1, 0.5, 0.25], "size": 3}
    results = pinned("a", tasks, "ABCABC", **options), pinned("b", tasks, "AAAAAA", **options)
    assert_explains(0.75, kinds.SlowWorkers(("Ben", "Cy"), 4, "b", 0), *results, FINISH_95)


def test_a_slow_worker_is_blamed_for_a_wait_in_its_buffer_but_not_for_one_in_the_queue():
    tasks = workload(1.0, 1.0)
    about = {"speeds": {"Ada": 1, "Ben": 0.25}, "modes": {"Ada": "manual"}}
    better = scripted("b", tasks, [(1, "Ada", 0, 0, 1), (2, "Ada", 0, 1, 2)], **about)
    buffered = scripted("a", tasks, [(1, "Ben", 0, 0, 4), (2, "Ben", 0, 4, 8)], **about)
    queued = scripted("a", tasks, [(1, "Ben", 0, 0, 4), (2, "Ben", 4, 4, 8)], **about)
    expected = kinds.SlowWorkers(("Ben",), 2, "b", 0)
    assert_explains(3, expected, buffered, better, LONGEST_WAIT)
    assert cause(queued, better, FINISH_95, gap=7.999) != expected
    assert cause(queued, better, FINISH_95, gap=8) == expected


def test_a_slow_worker_can_hold_up_one_class_of_tasks():
    tasks = workload(*[{"cost": 1.0, "task_class": "z"}] * 3)
    results = pinned("a", tasks, "BBB", speeds=[1, 0.25]), pinned("b", tasks, "AAA", speeds=[1, 0.25])
    assert_explains(3, kinds.SlowWorkers(("Ben",), 3, "b", 0), *results, wait_of(class_of))


def test_a_slow_worker_is_not_blamed_for_a_wait_elsewhere():
    tasks = workload(4.0, 0.125, 0.125)
    options = {"speeds": [1, 1, 0.5], "size": 3}
    found = cause(pinned("a", tasks, "AAC", **options), pinned("b", tasks, "ABB", **options), LONGEST_WAIT)
    assert found == kinds.IdleElsewhere(Wait("2", 4), "Ada", True, "Ben", 4)


def test_a_task_that_was_slow_rather_than_late_is_not_explained_by_its_wait():
    tasks = workload(1.0, 1.0)
    slower = scripted("a", tasks, [(2, "Ada", 0, 0, 1), (1, "Ada", 1, 1, 9)])
    assert cause(slower, simulated("b", tasks, 1), FINISH_95) is None


def test_a_task_that_simply_had_to_wait_its_turn_has_no_other_cause():
    tasks = workload(1.0, 1.0, 1.0)
    assert cause(simulated("a", tasks, 1, overrun=1.0), simulated("b", tasks, 1), LONGEST_WAIT) is None


def losing(*losses):
    """Return two runs in which each task loses these seconds: waiting for Ada or, if negative, by taking longer."""
    tasks = workload(*[{"cost": 1.0, "delay": 20.0}] * len(losses))
    attempts = []
    for number, loss in enumerate(losses, 1):
        attempts.append((number, "Ada", 20 * number, 20 * number + max(0, loss), 20 * number + abs(loss) + 1))
    return scripted("a", tasks, attempts, poll_intervals={"Ada": 9}), simulated("b", tasks, 1)


@pytest.mark.parametrize(
    ("losses", "example"),
    [
        ((5, 3, 4, 0, 0, 0), Wait("1", 5)),
        ((1, 2, 8), Wait("3", 8)),
        ((-3, -4, 4, 3.5), Wait("3", 4)),
        ((-3, -4, 4, 3), None),
    ],
)
def test_an_average_is_explained_by_the_worst_of_the_tasks_that_lost_most_of_the_time(losses, example):
    assert cause(*losing(*losses), FINISH_MEAN) == (example and kinds.LatePoll(example, "Ada", 9))


def retried(name, pause, work):
    attempts = [
        (1, "Ada", 0, 0, 1, [Kind.FAILED, Kind.REQUEUED]),
        (1, "Ada", 1 + pause, 1 + pause, 1 + pause + work),
    ]
    return scripted(name, workload(1.0), attempts)


@pytest.mark.parametrize("measure", [TOTAL_TIME, FINISH_95, FINISH_MEAN])
@pytest.mark.parametrize(
    ("pause", "work", "is_blamed"), [(8, 1, True), (8, 6.9, True), (8, 7, False), (2, 2, False)]
)
def test_a_late_retry_is_blamed_only_for_the_delay_that_the_better_run_did_not_have(
    measure, pause, work, is_blamed
):
    expected = kinds.LateRetry("1", 1, pause) if is_blamed else None
    assert cause(retried("a", pause, work), retried("b", 2, 1), measure) == expected


@pytest.mark.parametrize(
    ("count", "strategy", "is_blamed"),
    [(8, {"refresh": 1}, True), (8, {"loads": "api"}, True), (7, {"loads": "api"}, False), (8, {}, False)],
)
def test_old_loads_are_blamed_only_for_a_wait_behind_a_long_streak(count, strategy, is_blamed):
    tasks = workload(*[1.0] * count)
    results = (
        pinned("a", tasks, "A" * count, about={"chooses_queues": True, "strategy": strategy}),
        simulated("b", tasks, 2),
    )
    if is_blamed:
        assert_explains(7, kinds.StaleLoads(8), *results, FINISH_95)
    else:
        assert isinstance(cause(*results, FINISH_95), kinds.IdleElsewhere)


@pytest.mark.parametrize(
    ("scenario", "kind"),
    [
        ("uneven", kinds.LongTasksTogether),
        ("slow-worker", kinds.SlowWorkers),
        ("latency", kinds.SlowDeliveries),
        ("short-behind-long", kinds.BehindOtherGroups),
        ("flood", kinds.BehindOtherGroups),
        ("order", kinds.OnlyOneWorker),
        ("pool", kinds.IdleElsewhere),
        ("herd", kinds.StaleLoads),
    ],
)
def test_a_built_in_scenario_has_the_cause_that_it_teaches(scenario, kind):
    verdict = simulate(scenario=scenario).verdict
    assert isinstance(cause(verdict.rival, verdict.winners[0], verdict.deciding), kind)


# --- ties ------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("tasks", "expected"),
    [
        (workload(*[{"cost": 0.1, "delay": 1.0}] * 4), kinds.NoWaiting()),
        (workload(*[1.0] * 11), kinds.NoIdleTime()),
        (workload(*[1.0] * 7), None),
    ],
)
def test_a_tie_is_explained_if_there_was_nothing_to_gain(tasks, expected):
    results = (simulated("a", tasks, 2), simulated("b", tasks, 2))
    assert timing_causes.of_tie(TOTAL_TIME, results) == expected
    assert expected is None or expected.text() in Comparison(results).text


def test_busy_workers_explain_only_a_tie_on_the_total_time():
    results = [simulated(name, workload(*[1.0] * 12), 2) for name in "ab"]
    assert timing_causes.of_tie(FINISH_MEAN, results) is None


def test_dispatch_is_not_blamed_if_the_two_runs_had_different_programs():
    tasks = workload(4, 1, 4, 1)
    worse = pinned("old", tasks, "ABAB", about={"command": "python v1.py"})
    assert cause(worse, pinned("same", tasks, "ABBA", about={"command": "python v1.py"})) is not None
    assert cause(worse, pinned("new", tasks, "ABBA", about={"command": "python v2.py"})) is None


def test_a_slow_worker_is_not_blamed_if_latency_held_up_the_whole_team():
    comparison = simulate(["prefetch=1", "prefetch=2"], [0.6] * 800, speeds=[1] * 15 + [0.25], latency=0.03)
    worse, better = comparison
    assert worse.tasks_per_worker["worker-16"] > better.tasks_per_worker["worker-16"]
    finding = timing_causes.of_difference(TOTAL_TIME, better, worse).finding
    assert isinstance(finding, kinds.SlowDeliveries)
    assert finding.seconds == pytest.approx(0.06, abs=0.002)
