"""The building blocks of a lesson: predictions, quizzes, management UI questions, self-checks and cards."""

from labkit.lesson import cell_hooks  # noqa: F401 - it prepares a notebook's kernel
from labkit.lesson.cards import card, folded, html_lines
from labkit.lesson.claims import ClaimError, claims, tested_versions
from labkit.lesson.kept_programs import save_program
from labkit.lesson.management_page import PageQuestion, look, page
from labkit.lesson.predictions import Prediction, predict
from labkit.lesson.questions import Question, Questions

__all__ = [
    "ClaimError",
    "PageQuestion",
    "Prediction",
    "Question",
    "Questions",
    "card",
    "claims",
    "folded",
    "html_lines",
    "look",
    "page",
    "predict",
    "save_program",
    "tested_versions",
]
