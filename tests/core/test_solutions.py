"""The exercises of lessons 00 to 05b accept their own solutions, on a real broker."""

import pytest

from labkit.exercises import (
    Exercise,
    Mark,
    lesson_00,
    lesson_01,
    lesson_02,
    lesson_03,
    lesson_03b,
    lesson_04,
    lesson_05,
    lesson_05b,
)

pytestmark = pytest.mark.quick

LESSONS = (lesson_00, lesson_01, lesson_02, lesson_03, lesson_03b, lesson_04, lesson_05, lesson_05b)
RESTART = (lesson_04.keep, lesson_04.serve)  # their checks restart the broker: see test_outages.py
MEASURE_SPEED = ("prefetch",)  # a busy machine may fail them at first
ATTEMPTS = 3
ALL = [
    pytest.param(name, exercise, id=f"{lesson.__name__.rpartition('.')[2]}.{name}")
    for lesson in LESSONS
    for name, exercise in vars(lesson).items()
    if isinstance(exercise, Exercise) and exercise not in RESTART
]


def check(name, exercise):
    learner = {}
    exec(exercise.solution_code, learner)
    return exercise.check(learner[name])


@pytest.mark.parametrize(("name", "exercise"), ALL)
def test_the_solution_is_right(name, exercise, broker):
    for _ in range(ATTEMPTS if name in MEASURE_SPEED else 1):
        result = check(name, exercise)
        if result.mark is Mark.RIGHT:
            break
    assert result.mark is Mark.RIGHT, result.message
