"""Match a learner's message to the course, so that the teacher's side shows only the course's own text and numbers.

A learner can rename a notebook, edit its cells or publish any message. So a message only selects a lesson, a question
and an answer from the course.
"""

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from labkit.exercises import Mark
from labkit.lesson.predictions import number_text
from labkit.lesson.votes import CHECK
from labkit.setup.course_folder import NOTEBOOKS, lesson_folder
from labkit.teaching.classroom.course_texts import Form, LessonTexts, lessons_in
from labkit.teaching.classroom.vote_count import MAX_OPTIONS, has_state

NUMERIC_ANSWER = re.compile(r"(-?[0-9][0-9,]{0,19}(?:\.[0-9]{1,10})?(?:e[-+][0-9]{2})?)(?: .*)?")
MAX_OUTCOME = 80  # characters of an outcome that isn't one of the options
OTHER_OUTCOME = "something else"
MARKS = [mark.value for mark in Mark]


@dataclass(frozen=True)
class Filtered:
    """The ``kind`` and the ``message`` that may be shown. ``left_out`` is True if the course lacks its answer."""

    kind: str
    message: dict[str, Any]
    left_out: bool = False


class AnswerFilter:
    """Filters the messages of one class. Predictions that the sender ``teacher`` asks count as the course's."""

    def __init__(self, teacher: str = "") -> None:
        self._teacher = teacher
        self._improvised: dict[str, LessonTexts] = {}  # by the lesson's name

    def apply(self, kind: str, message: Mapping[str, Any]) -> Filtered:
        """Return a message in the course's words. It has no ``who`` if nothing in it belongs to the course."""
        text = str(message.get("question") or "")
        if kind == CHECK:
            return _filter_result(message, text)
        is_teacher = bool(self._teacher) and message.get("who") == self._teacher
        if is_teacher and text and kind in ("asked", "vote"):
            self._remember(message, text)
        lesson = _find_lesson(message, lambda lesson: bool(_forms(lesson, text)))
        lesson = lesson or _best_match(
            message, [own for own in self._improvised.values() if _forms(own, text)]
        )
        if lesson is None:
            return Filtered("asked", _presence(message), left_out=kind == "vote")
        forms = _forms(lesson, text) + _forms(self._improvised.get(lesson.name, LessonTexts("")), text)
        given = str(message.get("answer") or "")
        # A lesson can ask the same question twice, with different options.
        form = max(forms, key=lambda form: _answer(form, given) is not None)
        answer = _answer(form, given)
        if kind == "outcome" and answer is None:
            answer = _unlisted_outcome(lesson, form, given, is_teacher)
        known = {"who": message.get("who"), "lesson": lesson.name, "question": text, "answer": answer}
        known |= {"options": [*form.options], "cells": [*form.cells], "states": [*form.states]}
        if kind == "vote" and answer is None:
            return Filtered("asked", known, left_out=True)
        return Filtered(kind, known)

    def _remember(self, message: Mapping[str, Any], text: str) -> None:
        options, cells, states = (_labels(message.get(name)) for name in ("options", "cells", "states"))
        form = Form(re.escape(text), options, cells, states)
        name = _presence(message).get("lesson", "")
        forms = self._improvised.setdefault(name, LessonTexts(name)).forms
        if form not in forms:
            forms.append(form)


def _filter_result(message: Mapping[str, Any], title: str) -> Filtered:
    lesson = _find_lesson(message, lambda lesson: any(re.fullmatch(known, title) for known in lesson.titles))
    if lesson is None or not title or message.get("answer") not in MARKS:
        return Filtered(CHECK, {}, left_out=True)
    known = {"who": message.get("who"), "lesson": lesson.name, "question": title, "answer": message["answer"]}
    return Filtered(CHECK, known)


def _presence(message: Mapping[str, Any]) -> dict[str, Any]:
    """Return a message that only says which lesson the sender is in, or an empty one for any other notebook."""
    lesson = _find_lesson(message, lambda lesson: any(_clues(message, lesson)))
    return {"who": message.get("who"), "lesson": lesson.name} if lesson else {}


def _find_lesson(message: Mapping[str, Any], fits: Callable[[LessonTexts], bool]) -> LessonTexts | None:
    """Return the most likely lesson that fits. Besides a teacher's course, learners may have the lab's own lessons."""
    for folder in dict.fromkeys([lesson_folder(), NOTEBOOKS]):
        if lesson := _best_match(message, [lesson for lesson in lessons_in(folder) if fits(lesson)]):
            return lesson
    return None


def _best_match(message: Mapping[str, Any], lessons: list[LessonTexts]) -> LessonTexts | None:
    return max(lessons, key=lambda lesson: _clues(message, lesson), default=None)


def _clues(message: Mapping[str, Any], lesson: LessonTexts) -> tuple[bool, ...]:
    """Return which signs point to this lesson, the most reliable first."""
    file = str(message.get("lesson") or "")
    return (
        bool(lesson.lab) and message.get("lab") == lesson.lab,
        file == lesson.name,
        file.startswith(lesson.name),
    )


def _forms(lesson: LessonTexts, question: str) -> list[Form]:
    return [form for form in lesson.forms if question and re.fullmatch(form.question, question)]


def _answer(form: Form, given: str) -> str | None:
    """Return an answer as this form would write it, or None if the form doesn't offer it."""
    if form.options:
        return given if given in form.options else None
    if form.cells:
        pairs = [(cell, state) for cell in form.cells for state in form.states]
        return "; ".join(f"{cell}: {state}" for cell, state in pairs if has_state(given, cell, state)) or None
    if match := NUMERIC_ANSWER.fullmatch(given):
        digits = match[1].replace(",", "")
        return number_text(int(digits) if digits.lstrip("-").isdecimal() else float(digits), form.unit)
    return None


def _unlisted_outcome(lesson: LessonTexts, form: Form, given: str, is_teacher: bool) -> str:
    """Return the text for an outcome that falls between the options, such as "2.6 times as fast"."""
    is_known = not form.cells and len(given) <= MAX_OUTCOME and lesson.has_phrase(given)
    return given if is_teacher or is_known else OTHER_OUTCOME


def _labels(value: object) -> tuple[str, ...]:
    return tuple(map(str, value[:MAX_OPTIONS])) if isinstance(value, list) else ()
