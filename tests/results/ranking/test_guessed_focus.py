"""The lab guesses a goal only from clear signs."""

import random

import pytest

from labkit import tasks
from labkit.compare import simulate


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


def test_a_guess_hides_no_tasks_out_of_order():
    for keys in ("a", "abc", "aaaaaaaabcd"):
        headings = [row.heading for row in compared(1, keys, "xy").rows]
        assert len(headings) == len(set(headings))
        assert "Out of order" in headings
