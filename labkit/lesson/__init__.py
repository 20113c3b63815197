"""The building blocks of a lesson: predictions, quizzes, management UI questions, self-checks and cards."""

from labkit.lesson import cell_hooks  # noqa: F401 - it prepares a notebook's kernel
from labkit.lesson.cards import card as card
from labkit.lesson.cards import folded as folded
from labkit.lesson.cards import html_lines as html_lines
from labkit.lesson.claims import ClaimError
from labkit.lesson.claims import claims as claims
from labkit.lesson.claims import tested_versions as tested_versions
from labkit.lesson.kept_programs import save_program
from labkit.lesson.management_page import PageQuestion, look, page
from labkit.lesson.predictions import Prediction, predict
from labkit.lesson.questions import Question
from labkit.lesson.questions import Questions as Questions

__all__ = ["ClaimError", "PageQuestion", "Prediction", "Question", "look", "page", "predict", "save_program"]
