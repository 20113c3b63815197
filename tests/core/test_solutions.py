"""The exercises of lessons 00 to 05c accept their own solutions, on a real broker."""

import pytest
from support.base.machine_load import assert_right

from labkit.exercises import (
    Exercise,
    lesson_00,
    lesson_01,
    lesson_02,
    lesson_03,
    lesson_03b,
    lesson_04,
    lesson_05,
    lesson_05b,
    lesson_05c,
)

pytestmark = pytest.mark.quick

LESSONS = (
    lesson_00,
    lesson_01,
    lesson_02,
    lesson_03,
    lesson_03b,
    lesson_04,
    lesson_05,
    lesson_05b,
    lesson_05c,
)
RESTART = (lesson_04.keep, lesson_04.serve)  # their checks restart the broker: see test_outages.py
ALL = [
    pytest.param(
        name,
        exercise,
        id=f"{lesson.__name__.rpartition('.')[2]}.{name}",
        marks=pytest.mark.realtime if exercise is lesson_05.prefetch else (),
    )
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
    assert_right(check(name, exercise))
