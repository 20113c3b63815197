"""The rules that choose a comparison's focus, its favored class and its busiest customers."""

import pytest
from support.results.simulated_runs import fault, scripted, workload

from labkit.results.ranking.focus import (
    class_groups,
    class_name,
    focus_of,
    groups_of,
    key_groups,
    plausible_focuses,
    requested_faults,
)
from labkit.results.run_facts.notes import PRIORITY_NOTE, SPLIT_NOTE

pytestmark = pytest.mark.quick


def published(*specs, **about):
    """Return the result of a run in which these tasks were only published, which is all that the focus depends on."""
    return scripted("a", workload(*specs), [], **about)


def of_key(key, count, cost=1.0, delay=0.0):
    return [{"key": key, "cost": cost, "delay": delay}] * count


def of_class(label, *costs, priority=0):
    return [{"task_class": label, "cost": cost, "priority": priority} for cost in costs]


def described(groups):
    return [(group.name, "".join(sorted(group.labels))) for group in groups]


def busiest(*results):
    return described(key_groups(results))[1][1]


@pytest.mark.parametrize("focus", ["time", "finish", "safety", "class", "key", "order"])
def test_a_request_in_any_run_overrules_the_guess(focus):
    specs = [*of_class("x", 1), *of_key("a", 2), *of_key("b", 1)]
    assert focus_of([published(*specs), published(*specs, focus=focus)]) == focus


@pytest.mark.parametrize("focus", ["class", "key", "order", "speed"])
def test_a_request_that_the_tasks_cannot_show_is_ignored(focus):
    assert focus_of([published(1, 1, focus=focus)]) == "time"


def test_the_plausible_focuses_start_with_the_most_likely_one():
    result = published(*of_key("a", 6), *of_class("x", 1))
    assert plausible_focuses([result]) == ["class", "key", "order", "time"]


def test_classes_that_the_lab_added_are_not_the_focus():
    assert focus_of([published(*of_class("short", 1), *of_class("long", 2), notes=[SPLIT_NOTE])]) == "time"
    assert focus_of([published(1, 2, notes=[SPLIT_NOTE])]) == "time"


@pytest.mark.parametrize(("keys", "focus"), [("ab", "time"), ("aa", "time"), ("aabb", "order")])
def test_order_is_guessed_only_if_one_of_several_keys_repeats(keys, focus):
    assert focus_of([published(*({"key": key} for key in keys))]) == focus


def test_the_focus_comes_from_the_run_that_has_all_tasks():
    cut_short = published(*of_class("x", 1))
    whole = published(*of_class("x", 1), *of_class("y", 1))
    assert focus_of([cut_short, whole, cut_short]) == "class"


def test_the_requested_faults_of_all_runs_count_whether_or_not_they_hit():
    scheduled = published(1, strategy={}, scheduled_faults=["kill broker"])
    older = published(1, strategy={}, faults=[fault("pause", "Ada")])
    assert requested_faults([scheduled, older, published(1)]) == {"outage", "pause"}
    assert [focus_of([result]) for result in (scheduled, older)] == ["safety", "time"]


@pytest.mark.parametrize(("notes", "favored"), [([], "urgent"), ([PRIORITY_NOTE.format("urgent")], "quick")])
def test_the_users_own_priorities_choose_the_favored_class_and_otherwise_the_average_cost(notes, favored):
    result = published(*of_class("urgent", 3, priority=5), *of_class("quick", 2, 2, 2), notes=notes)
    assert class_groups([result])[0].name == f"{favored} tasks"


@pytest.mark.parametrize(("others", "name"), [("y", "y tasks"), ("yz", "other tasks")])
def test_the_other_tasks_are_named_after_their_class_if_they_have_only_one(others, name):
    slow = [{"task_class": label, "cost": 2} for label in others]
    result = published(*slow, *of_class("x", 1))
    favored, rest = groups_of([result], "class")
    assert described([favored, rest]) == [("x tasks", "x"), (name, others)]
    assert (len(favored.task_ids(result)), len(rest.task_ids(result))) == (1, len(others))


@pytest.mark.parametrize("focus", ["class", "key"])
def test_there_are_no_groups_without_two_classes_or_keys(focus):
    assert groups_of([published({"task_class": "x", "key": "a"})], focus) == []
    assert groups_of([], focus) == []


@pytest.mark.parametrize(("length", "is_whole"), [(20, True), (21, False)])
def test_a_long_class_is_shortened(length, is_whole):
    assert (class_name("x" * length) == f"{'x' * length} tasks") is is_whole


@pytest.mark.parametrize(
    ("counts", "groups"),
    [
        ((8, 3, 1), [("the other customers", "bc"), ("the busiest customer", "a")]),
        ((7, 3, 1), [("the other customer", "c"), ("the busiest customers", "ab")]),
        ((6, 7, 5), [("the other customers", "ac"), ("the busiest customer", "b")]),
    ],
)
def test_customers_with_a_third_of_the_largest_backlog_are_the_busiest_unless_all_are(counts, groups):
    specs = [spec for key, count in zip("abc", counts, strict=True) for spec in of_key(key, count)]
    result = published(*specs)
    others, flooding = groups_of([result], "key")
    assert described([others, flooding]) == groups
    assert len(others.task_ids(result)) + len(flooding.task_ids(result)) == sum(counts)
    assert groups_of([result], "order") == []


def test_without_any_backlog_the_busiest_customer_has_the_most_tasks():
    assert busiest(published(*of_key("a", 1), *of_key("b", 2, delay=5), *of_key("c", 1))) == "b"


def test_a_backlog_counts_from_each_tasks_own_arrival():
    assert busiest(published(*of_key("a", 3, 0.1), *of_key("b", 1, 0.1), *of_key("c", 1, delay=60))) == "a"


@pytest.mark.parametrize(
    ("about", "key"),
    [
        ({}, "b"),
        ({"speed_up": 2}, "a"),
        ({"seconds_per_dot": 0.5}, "a"),
        ({"seconds_per_dot": 1, "speed_up": 2}, "b"),
    ],
)
def test_a_trickle_builds_up_a_backlog_only_if_it_is_faster_than_the_planned_pace(about, key):
    assert busiest(published(*of_key("a", 2, 0.1), *of_key("b", 4, delay=0.5), **about)) == key


def test_a_command_is_assumed_to_take_a_second_per_dot():
    assert busiest(published(*of_key("a", 2, 0.1), *of_key("b", 4, delay=1))) == "a"


@pytest.mark.parametrize(("others", "focus"), [("bcd", "key"), ("bcde", "order")])
def test_a_flood_has_more_than_half_of_the_tasks(others, focus):
    singles = [{"key": key, "cost": 5} for key in others]
    assert focus_of([published(*of_key("a", 4), *singles)]) == focus


@pytest.mark.parametrize(("cost", "focus"), [(2, "key"), (1.9, "order")])
def test_each_flooding_customer_has_twice_the_work_of_the_average_other_one(cost, focus):
    trickles = [*of_key("c", 2, delay=5), *of_key("d", 2, delay=5)]
    assert focus_of([published(*of_key("a", 2, cost), *of_key("b", 2, cost), *trickles)]) == focus


@pytest.mark.parametrize(
    ("counts", "focus"),
    [
        ((13, 6), "key"),
        ((14, 6), "order"),
        ((18, 6), "order"),
        ((19, 6), "key"),
        ((19, 7, 6), "order"),
        ((19, 6, 6), "key"),
    ],
)
def test_from_twenty_tasks_on_a_flood_must_be_more_uneven_than_random_keys(counts, focus):
    flood, *others = counts
    specs = of_key("a", flood, 3)
    for key, count in zip("bc", others, strict=False):
        specs += of_key(key, count, 3, delay=5)
    assert focus_of([published(*specs)]) == focus


@pytest.mark.parametrize(("cost", "focus"), [(3, "order"), (3.5, "key")])
def test_a_flood_of_work_must_be_more_uneven_than_dealing_out_the_same_tasks(cost, focus):
    assert focus_of([published(*of_key("a", 15, cost), *of_key("b", 15, 1.05, delay=5))]) == focus
