"""Exercises, each with a check, graded hints and a solution. Those of lesson 04 are in ``lesson_04``, and so on."""

from labkit.exercises.call_answer import ANSWER_TIMEOUT, call_function
from labkit.exercises.exercise import CheckError, Exercise, Graded, Mark, NotAttempted, Wrong, expect

__all__ = [
    "ANSWER_TIMEOUT",
    "CheckError",
    "Exercise",
    "Graded",
    "Mark",
    "NotAttempted",
    "Wrong",
    "call_function",
    "expect",
]
