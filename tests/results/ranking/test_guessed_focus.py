"""The lab guesses a goal only from clear signs, and its guess hides no difference between the strategies."""

import random

import pytest

from labkit import tasks
from labkit.compare import simulate
from labkit.results.comparisons.comparison_layout import summary


def compared(seed, keys, classes=("",), **options):
    dice = random.Random(seed)
    workload = [
        tasks.timed(dice.choice([0.5, 1, 4]), key=dice.choice(keys), task_class=dice.choice(classes))
        for _ in range(60)
    ]
    return simulate(["prefetch", "queue-per-worker"], workload, workers=3, **options)


@pytest.mark.parametrize("keys", ["ab", "abcdef", "abcdefghijklmnopqrst"])
def test_random_keys_are_hardly_ever_a_flood(keys):
    assert [compared(seed, keys).focus for seed in range(30)].count("order") >= 28


def test_a_customer_with_most_of_the_tasks_is_a_flood():
    assert {compared(seed, "aaaaaaaabcd").focus for seed in range(20)} == {"key"}


def test_a_constant_key_is_about_order_only_on_request():
    assert compared(1, "a").focus == "time"
    assert compared(1, "a", focus="order").focus == "order"


@pytest.mark.parametrize("keys", ["a", "abc", "aaaaaaaabcd"])
@pytest.mark.parametrize("classes", [[""], "xy"])
def test_a_guess_hides_no_measure_that_would_decide_another_goal(keys, classes):
    for seed in range(4):
        guessed = compared(seed, keys, classes)
        headings = [row.heading for row in guessed.rows]
        assert len(headings) == len(set(headings))
        assert "Out of order" in headings
        for focus in ("time", guessed.focus, "order", compared(seed, keys).focus):
            verdict = compared(seed, keys, classes, focus=focus).verdict
            for measure in verdict.measures:
                if len(measure.leaders(verdict.results)) == 1:
                    assert measure.heading in summary(guessed.verdict, 200), (seed, focus)
