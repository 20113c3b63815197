"""Count what a class has answered, from the messages that its notebooks send (``labkit.lesson.votes``)."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from labkit.lesson.votes import CHECK

MAX_TEXT = 300  # characters that are kept of a text: every learner can send any message


@dataclass(eq=False)
class Poll:
    """A question of a lesson, with the last answer of each learner."""

    lesson: str
    text: str
    options: tuple[str, ...] = ()
    answers: dict[str, str] = field(default_factory=dict)  # by learner
    seen: set[str] = field(default_factory=set)  # learners who have opened it
    outcomes: dict[str, str] = field(default_factory=dict)  # by learner

    @property
    def counts(self) -> dict[str, int]:
        """Return the number of each answer: the options in their order, then others, the most frequent first."""
        given = Counter(self.answers.values())
        return {option: given.pop(option, 0) for option in self.options} | dict(given.most_common())

    @property
    def outcome(self) -> str:
        """Return the outcome that most notebooks have shown, or "" if none has."""
        return max(self.outcomes.values(), key=[*self.outcomes.values()].count, default="")


class Tally:
    """All answers of a class, by question and by exercise, and the present lesson of each learner."""

    def __init__(self) -> None:
        self.questions: dict[tuple[str, str], Poll] = {}  # by lesson and text, the newest last
        # By lesson and title: the last result of each learner.
        self.exercises: dict[tuple[str, str], dict[str, str]] = {}
        self.latest: dict[str, Poll] = {}  # by learner: the question of its last message

    @property
    def present(self) -> Poll | None:
        """Return the question at which most learners are, the newest of several; None if nothing has been asked."""
        learners = [*self.latest.values()]
        return max(reversed(self.questions.values()), key=learners.count, default=None)

    def add(self, kind: str, message: Mapping[str, Any]) -> None:
        """Count one message. Missing texts are empty, and long ones are cut."""
        learner, lesson, text, answer = (
            clean_text(message.get(name) or "") for name in ("who", "lesson", "question", "answer")
        )
        if not learner or not text:
            return
        if kind == CHECK:
            self.exercises.setdefault((lesson, text), {})[learner] = answer
            return
        question = self.latest[learner] = self.questions.setdefault((lesson, text), Poll(lesson, text))
        question.seen.add(learner)
        options = message.get("options")
        if isinstance(options, list) and not question.options:
            question.options = tuple(clean_text(option) for option in options[:20])
        if kind == "vote":
            question.answers[learner] = answer
        elif kind == "outcome":
            question.outcomes[learner] = answer
        elif kind == "asked":  # asked again, or the answer was withdrawn
            question.answers.pop(learner, None)
            question.outcomes.pop(learner, None)


def clean_text(value: object, limit: int = MAX_TEXT) -> str:
    """Return the first ``limit`` characters of a value from a message, safe to show and to export.

    JSON can contain lone surrogates, which UTF-8 can't encode, and NUL, which Python 3.10 can't write to a CSV file.
    Both become "?".
    """
    return str(value)[:limit].encode(errors="replace").decode().replace("\0", "?")
