"""Exercises, each with a check, graded hints and a solution. Those of lesson 04 are in ``lesson_04``, and so on."""

# A lesson's folder holds its checkers (``__init__.py``), its questions and hints (``texts.md``), its outcomes
# (``answers.py``) and its recorded runs. What several lessons use is in ``shared``.

from labkit.exercises.shared.call_answer import ANSWER_TIMEOUT as ANSWER_TIMEOUT
from labkit.exercises.shared.call_answer import call_function
from labkit.exercises.shared.exercise import (
    CheckError,
    Exercise,
    Graded,
    Wrong,
    expect,
)
from labkit.exercises.shared.exercise import Mark as Mark
from labkit.exercises.shared.exercise import NotAttempted as NotAttempted

__all__ = ["CheckError", "Exercise", "Graded", "Wrong", "call_function", "expect"]
