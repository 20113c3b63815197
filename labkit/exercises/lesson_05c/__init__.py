"""Lesson 05c, build the lab yourself: the exercise's checker."""

import copy
import math

from labkit.base.checks import is_number
from labkit.base.words import brief
from labkit.exercises.shared.call_answer import call_function
from labkit.exercises.shared.exercise import Function, expect
from labkit.exercises.shared.texts import Texts

texts = Texts("lesson_05c")

Sample = tuple[float, int, dict[str, int]]  # seconds, ready messages, and what each worker holds
IDLE = {"Ada": 0, "Ben": 0}
# The samples, the correct result, and the reason for it
CASES: list[tuple[list[Sample], float, str]] = [
    (
        [(0, 0, {"Ada": 1, "Ben": 0}), (1, 0, IDLE)],
        0,
        "Ada is processing her only task, so there's nothing for Ben to take.",
    ),
    (
        [(0, 4, {"Ada": 5, "Ben": 1}), (1, 0, IDLE)],
        0,
        "Both workers have something to do until the tasks run out.",
    ),
    (
        [(1, 0, {"Ada": 2, "Ben": 0}), (3, 0, {"Ada": 1, "Ben": 0}), (3.5, 0, IDLE)],
        2,
        "Only the first sample is unfair, and it counts until the second one.",
    ),
    (
        [
            (0, 0, {"Ada": 0, "Ben": 3}),
            (0.5, 0, IDLE),
            (2, 0, {"Ada": 4, "Ben": 0}),
            (5, 0, {"Ada": 2, "Ben": 0}),
        ],
        3.5,
        "Ada goes without work for 0.5 seconds, and Ben for 3. The last sample adds no time.",
    ),
    (
        [
            (0, 0, {"Ada": 0, "Ben": 0, "Cleo": 6}),
            (4, 0, {"Ada": 1, "Ben": 0, "Cleo": 1}),
            (5, 0, {"Ada": 0, "Ben": 0, "Cleo": 0}),
        ],
        4,
        "Only the first sample is unfair, and it counts once, however many workers are idle.",
    ),
]


@texts.exercise
def unfair_seconds(answer: Function) -> str:
    for samples, expected, reason in CASES:
        result = call_function(answer, copy.deepcopy(samples))
        expect(is_number(result), f"Return a number of seconds. Your function returned {brief(result)}.")
        rows = "\n".join(map(str, samples))
        expect(
            math.isclose(result, expected, abs_tol=0.001),
            f"Your function returned {result} instead of {expected} for these samples:\n{rows}\n{reason}",
        )
    return "Now try it on your own runs: unfair_seconds(unlimited) and unfair_seconds(measure(1))."
