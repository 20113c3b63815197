"""The strategies that leave the fewest tasks undone come first, and then the goal's one number decides."""

import copy
from dataclasses import replace

import pytest
from support.results.simulated_runs import in_turns, scripted, simulated, took, workload

from labkit.ledger import Kind
from labkit.results.ranking.measures import (
    DUPLICATES,
    FINISH_95,
    FINISH_MEAN,
    LONGEST_WAIT,
    OUT_OF_ORDER,
    TOTAL_TIME,
    UNDONE,
)
from labkit.results.ranking.verdict import Verdict
from labkit.results.verdict_wording import verdict_text

pytestmark = pytest.mark.quick

ONE_KEY = workload(*[{"cost": 1.0, "key": "account"}] * 3)
CLASSES = workload(*[{"cost": 0.5, "task_class": "short"}] * 2, *[{"cost": 1.0, "task_class": "long"}] * 2)


def ending(name, *seconds, tasks=None, **about):
    """Return a run in which each task takes these seconds at a worker of its own, or is lost if they are None."""
    tasks = tasks or workload(*[1.0] * len(seconds))
    attempts = []
    losses = []
    published = 0.0
    for number, (task, duration) in enumerate(zip(tasks, seconds, strict=True), 1):
        published += task.delay
        if duration is None:
            losses.append((published, Kind.LOST, number, None))
        else:
            attempts.append((number, f"w{number}", published, published, published + duration))
    team = {f"w{number}": "manual" for number in range(1, len(tasks) + 1)}
    return scripted(name, tasks, attempts, losses, modes=team, **{"focus": "time", **about})


def winners(verdict):
    return "".join(result.name for result in verdict.winners)


def amounts(verdict):
    return [verdict.deciding.amount(result) for result in verdict.results]


def price(verdict):
    return verdict.price and (verdict.price.measure.heading, verdict.price.other.name)


# The number of each goal


@pytest.mark.parametrize("focus", ["", "time"])
def test_the_total_time_decides_for_a_batch(focus):
    verdict = Verdict([ending("a", 1, 1, 5, focus=focus), ending("b", 4, 4, 4, focus=focus)])
    assert verdict.measures == [UNDONE, TOTAL_TIME]
    assert (winners(verdict), amounts(verdict)) == ("b", [5, 4])


@pytest.mark.parametrize(("focus", "delay"), [("", 1.0), ("time", 1.0), ("finish", 0.0)])
@pytest.mark.parametrize(("count", "winner", "numbers"), [(20, "a", [1, 2]), (19, "b", [3, 2])])
def test_the_p95_time_to_finish_decides_or_the_average_below_twenty_tasks(
    focus, delay, count, winner, numbers
):
    options = {"tasks": workload(*[{"cost": 1.0, "delay": delay}] * count), "focus": focus}
    verdict = Verdict([ending("a", *[1] * (count - 1), 39, **options), ending("b", *[2] * count, **options)])
    assert verdict.deciding.heading == (FINISH_95 if count == 20 else FINISH_MEAN).heading
    assert (winners(verdict), amounts(verdict)) == (winner, numbers)


@pytest.mark.parametrize(("focus", "field"), [("class", "task_class"), ("key", "key")])
@pytest.mark.parametrize(("count", "winner", "numbers"), [(20, "a", [1, 2]), (19, "b", [3, 2])])
def test_only_the_favored_tasks_decide_and_their_number_picks_the_statistic(
    focus, field, count, winner, numbers
):
    tasks = workload(*[{"cost": 0.1, field: "small"}] * count, *[{"cost": 9.0, field: "big"}] * 30)
    options = {"tasks": tasks, "focus": focus}
    first = ending("a", *[1] * (count - 1), 39, *[90] * 30, **options)
    verdict = Verdict([first, ending("b", *[2] * count, *[9] * 30, **options)])
    assert verdict.deciding.group.labels == {"small"}
    assert (winners(verdict), amounts(verdict)) == (winner, numbers)


def ordered(name, *seconds, **about):
    return ending(name, *seconds, tasks=ONE_KEY, focus="order", **about)


def test_tasks_out_of_order_decide_and_the_time_only_if_they_tie():
    overtaken = ordered("a", 2, 1, 3)
    slow = ordered("b", 2, 4, 60)
    verdict = Verdict([overtaken, slow])
    assert (winners(verdict), verdict.deciding, amounts(verdict)) == ("b", OUT_OF_ORDER, [1, 0])
    verdict = Verdict([overtaken, slow, ordered("c", 2, 4, 6)])
    assert (winners(verdict), verdict.deciding, verdict.rival) == ("c", TOTAL_TIME, slow)


@pytest.mark.parametrize(
    ("focus", "duplicates", "winner", "measure"),
    [
        ("safety", (1, 0), "b", DUPLICATES),
        ("safety", (3, 1), "a", TOTAL_TIME),
        ("safety", (4, 1), "b", DUPLICATES),
        ("time", (6, 0), "a", TOTAL_TIME),
    ],
)
def test_duplicates_decide_only_for_safety_and_the_time_if_they_tie(focus, duplicates, winner, measure):
    results = took(2.0, 9.0, about={"focus": focus})
    verdict = Verdict(
        [replace(result, done_twice=count) for result, count in zip(results, duplicates, strict=True)]
    )
    assert (winners(verdict), verdict.deciding) == (winner, measure)


def test_one_more_undone_task_loses_however_fast_the_rest_were():
    verdict = Verdict([ending("a", 1, None, None), ending("b", 9, 9, None)])
    assert (winners(verdict), verdict.deciding, amounts(verdict)) == ("b", UNDONE, [2, 1])


def test_nobody_wins_if_no_task_was_finished():
    verdict = Verdict([ending("a", None), ending("b", None)])
    assert (verdict.winners, verdict.rival, verdict.price) == ([], None, None)
    assert verdict_text.headline(verdict) == "No task was finished"


def test_a_group_without_a_finished_task_loses_and_has_no_number():
    options = {"tasks": CLASSES, "focus": "class"}
    starved = ending("a", None, None, 1, 1, **options)
    verdict = Verdict([starved, ending("b", 8, 8, None, None, **options)])
    assert (winners(verdict), amounts(verdict)) == ("b", [None, 8])
    for results in (verdict.results, [starved, replace(starved, name="b")], [starved]):
        text = verdict_text.text(Verdict(results))
        assert "finished none of" in text and "unknown" not in text


# Margins


@pytest.mark.parametrize(
    ("focus", "best", "tied", "beaten"),
    [("time", 20, 21, 21.01), ("finish", 20, 22, 22.01), ("time", 0.125, 0.174, 0.176)],
)
def test_results_within_the_margin_of_the_best_one_tie(focus, best, tied, beaten):
    results = [
        ending(name, time, focus=focus) for name, time in zip("abc", (beaten, tied, best), strict=True)
    ]
    assert winners(Verdict(results)) == "bc"


def test_other_measures_never_break_a_tie():
    verdict = Verdict([ending("a", 10, 10, 10), ending("b", 1, 1, 10)])
    assert (winners(verdict), price(verdict)) == ("ab", (FINISH_MEAN.heading, "b"))


# Deadlines


def test_the_share_on_time_decides_alone_and_an_undone_task_is_late():
    verdict = Verdict([ending("a", 1, 1, 2.01, 2.01, deadline=2), ending("b", 2, 2, 2, None, deadline=2)])
    assert verdict.measures == [verdict.deciding]
    assert (winners(verdict), amounts(verdict)) == ("b", [0.5, 0.75])
    assert "“b” lost 1 of 4 tasks" in verdict_text.text(verdict)


def test_a_deadline_applies_only_to_the_favored_tasks():
    options = {"tasks": CLASSES, "focus": "class", "deadline": 2}
    verdict = Verdict([ending("a", 1, None, 1, 1, **options), ending("b", 1, 1, 9, 9, **options)])
    assert (winners(verdict), amounts(verdict)) == ("b", [0.5, 1])


def test_a_deadline_is_in_the_workloads_own_seconds():
    assert amounts(Verdict([ending("a", 1, 2, 3, 19, deadline=20, speed_up=10)])) == [0.5]


def test_shares_tie_within_one_percentage_point():
    results = [
        ending(name, *[3] * late, *[1] * (100 - late), deadline=2)
        for name, late in zip("abc", (7, 8, 9), strict=True)
    ]
    assert winners(Verdict(results)) == "ab"


def test_a_run_that_finished_nothing_can_tie_at_a_deadline_that_nobody_met():
    verdict = Verdict(
        [ending(name, time, deadline=2) for name, time in zip("abc", (None, 5, 9), strict=True)]
    )
    assert (winners(verdict), price(verdict)) == ("abc", (TOTAL_TIME.heading, "b"))


def test_tasks_out_of_order_are_reported_although_a_deadline_decides():
    verdict = Verdict([ordered("a", 2, 1, 2, deadline=2), ordered("b", 2, 4, 6, deadline=2)])
    assert winners(verdict) == "a"
    assert "“a” had 1 task out of order" in verdict_text.text(verdict)


# Among which strategies the number decided


@pytest.mark.parametrize(
    ("others", "scope"),
    [
        ([], ""),
        ([(1, 2, None)], "Of the strategies that finished every task, "),
        ([(2, 1, 3)], "Of the strategies that kept every task in order, "),
        (
            [(1, 2, None), (2, 1, 3)],
            "Of the strategies that finished every task and kept every task in order, ",
        ),
    ],
)
def test_the_headline_says_which_faster_strategies_were_ruled_out(others, scope):
    results = [ordered("a", 1, 2, 9), ordered("b", 1, 2, 6), *(ordered("x", *times) for times in others)]
    finding = "“b” won with a total time of 6.0 s, versus 9.0 s with “a”"
    assert verdict_text.headline(Verdict(results)) == scope + finding


def test_the_scope_does_not_claim_that_every_task_was_finished():
    verdict = Verdict([ending("a", 6, 6, None), ending("b", 9, 9, None), ending("c", 1, None, None)])
    assert verdict_text.headline(verdict).startswith(
        "Of the strategies that left the fewest tasks undone, “a” won"
    )


# The price


@pytest.mark.parametrize(
    ("long", "expected"),
    [((10, 10), None), ((10, 11), ("Total time", "b")), ((4, 10), None), ((10, 10.5), None)],
)
def test_a_price_has_to_exceed_the_margin(long, expected):
    options = {"tasks": CLASSES, "focus": "class"}
    verdict = Verdict([ending("a", 1, 1, *long, **options), ending("b", 5, 5, 10, 10, **options)])
    assert (winners(verdict), price(verdict)) == ("a", expected)


def test_the_price_is_what_grew_by_the_largest_factor():
    options = {"tasks": CLASSES, "focus": "class"}
    verdict = Verdict([ending("a", 1, 1, 12, 12, **options), ending("b", 5, 5, 2, 10, **options)])
    assert price(verdict) == ("Average time to finish, long tasks", "b")
    assert "for long tasks was 12 s, versus 6.0 s with “b”" in verdict_text.text(verdict)


@pytest.mark.parametrize(("end", "measure"), [(15, TOTAL_TIME), (10.1, LONGEST_WAIT)])
def test_the_longest_wait_is_the_price_only_if_nothing_else_got_worse(end, measure):
    tasks = workload(*[{"cost": 1.0, "key": "account"}] * 2)
    waiting = scripted("a", tasks, [(1, "Ada", 0, 0, 1), (2, "Ben", 0, 5, end)], focus="order")
    overtaken = scripted("b", tasks, [(1, "Ada", 0, 0, 10), (2, "Ben", 0, 0, 9)], focus="order")
    assert Verdict([waiting, overtaken]).price.measure is measure


def test_a_run_with_more_undone_tasks_sets_the_price_only_if_it_gave_them_up_and_there_is_no_other():
    assert Verdict([ending("a", 6, 6), ending("b", 1, None)]).price is None
    attempts = [(1, "Ada", 0, 0, 1), (2, "Ben", 0, 0, 1, [Kind.FAILED, Kind.DEAD_LETTERED])]
    results = [ending("a", 6, 6), scripted("b", workload(1.0, 1.0), attempts)]
    assert Verdict(results).price.other is results[1]
    assert Verdict([*results, ending("c", 9, 9)]).price is None


# Questions from design reviews


def retrying(name, delay):
    """Return a run of 20 tasks, one per second, of which the first three fail once and are retried after a delay."""
    attempts = [(number + 1, "Ada", number, number, number + 0.25) for number in range(3, 20)]
    for number in range(3):
        retry = number + 0.25 + delay
        attempts.append((number + 1, "Ben", number, number, number + 0.25, [Kind.FAILED, Kind.REQUEUED]))
        attempts.append((number + 1, "Ben", retry, retry, retry + 0.25))
    return scripted(name, workload(0.25, *[{"cost": 0.25, "delay": 1.0}] * 19), attempts)


def test_the_slower_retry_loses_although_its_first_attempts_were_as_prompt():
    verdict = Verdict([retrying("a", 8), retrying("b", 0.25)])
    assert [result.waiting_95 for result in verdict.results] == [0, 0]
    assert (winners(verdict), amounts(verdict)) == ("b", [8.5, 0.75])
    assert "With “a”, task 1 failed once, and waited 8.0 s to be retried." in verdict_text.text(verdict)


def test_a_poison_task_that_every_strategy_dead_letters_leaves_the_times_to_decide():
    def poisoned(name, seconds):
        attempts = [(1, "Ada", 0, 0, 0.1, [Kind.FAILED, Kind.DEAD_LETTERED]), (2, "Ben", 0, 0, seconds)]
        return scripted(name, workload(1.0, 1.0), attempts)

    verdict = Verdict([poisoned("a", 14), poisoned("b", 5)])
    assert (winners(verdict), verdict.deciding, amounts(verdict)) == ("b", TOTAL_TIME, [14, 5])
    assert "Every strategy dead-lettered 1 of 2 tasks." in verdict_text.text(verdict)


@pytest.mark.parametrize(("speed", "expected"), [(1, "ab"), (2, "")])
def test_on_a_busy_computer_a_longer_time_is_never_ahead_of_a_shorter_one(speed, expected):
    tasks = workload(*[1.9] * 10)
    options = {"about": {"busy": True}}
    longer = simulated("a", tasks, 1, speeds=[speed], overrun=1.98 - 1.9 / speed, **options)
    verdict = Verdict([longer, simulated("b", tasks, 1, speeds=[1], **options)])
    assert amounts(verdict) == pytest.approx([19.8, 19.0])
    assert (winners(verdict), verdict.losers) == (expected, [])


def test_tiny_tasks_that_arrive_together_are_not_said_to_have_started_immediately():
    tasks = workload(*[0.001] * 20)
    verdict = Verdict([simulated("a", tasks, 2), simulated("b", tasks, 2, assign=in_turns(2))])
    assert winners(verdict) == "ab"
    assert "no waiting" not in verdict_text.text(verdict)


def test_a_verdict_without_results_has_no_ranking():
    verdict = Verdict([])
    assert (verdict.baseline, verdict.winners, verdict.rival, verdict.price) == (None, [], None, None)


def test_a_copy_of_a_verdict_has_the_same_winners():
    verdict = took(3.0, 2.0).verdict
    assert copy.copy(verdict).winners == [verdict.results[1]]
