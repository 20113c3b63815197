"""Count what a class has answered, from the messages that its notebooks send (``labkit.lesson.votes``)."""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from labkit.lesson.votes import CHECK

MAX_TEXT = 300  # characters that are kept of a text: every learner can send any message
MAX_ANSWER = 2000  # characters; the answer to a table names every cell
MAX_OPTIONS = 20
SOLVED = "right"  # the mark of an exercise, which a later attempt doesn't take away


@dataclass(eq=False)
class Poll:
    """A question of a lesson, with the last answer of each learner."""

    lesson: str
    text: str
    options: tuple[str, ...] = ()
    # A question that is a table has no options. Each of its cells offers the same states.
    cells: tuple[str, ...] = ()
    states: tuple[str, ...] = ()
    answers: dict[str, str] = field(default_factory=dict)  # by learner
    seen: set[str] = field(default_factory=set)  # learners who have opened it
    outcomes: dict[str, str] = field(default_factory=dict)  # by learner
    closed: bool = False  # the teacher's page has shown the outcome

    def accepts_vote_from(self, learner: str) -> bool:
        """Return False once this learner has seen the outcome, in their notebook or on the projector."""
        return not self.closed and learner not in self.outcomes

    @property
    def counts(self) -> dict[str, int]:
        """Return the number of each answer: the options in their order, then others, the most frequent first."""
        given = Counter(self.answers.values())
        return {option: given.pop(option, 0) for option in self.options} | dict(given.most_common())

    def count_in_cell(self, cell: str, state: str) -> int:
        """Return how many learners have chosen this state for a cell of the table."""
        return sum(has_state(answer, cell, state) for answer in self.answers.values())

    @property
    def outcome(self) -> str:
        """Return the outcome that most notebooks have shown, or "" if none has."""
        return max(self.outcomes.values(), key=[*self.outcomes.values()].count, default="")


class Tally:
    """All answers of a class, by question and by exercise, and the current lesson of each learner.

    From the sender ``teacher`` only outcomes count.
    """

    def __init__(self, teacher: str = "") -> None:
        self._teacher = teacher
        self.lessons: dict[str, str] = {}  # by learner: the lesson that they were in last
        self.questions: dict[tuple[str, str], Poll] = {}  # by lesson and text, the newest last
        # By lesson and title, the most recently checked last: each learner's result, as in the export.
        self.exercises: dict[tuple[str, str], dict[str, str]] = {}
        self.latest: dict[str, Poll] = {}  # by learner: the question of its last message

    @property
    def present(self) -> Poll | None:
        """Return the question at which most learners are, the newest of several; None if nothing has been asked."""
        learners = [*self.latest.values()]
        return max(reversed(self.questions.values()), key=learners.count, default=None)

    def audience(self, poll: Poll) -> set[str]:
        """Return the learners who have opened this question, or are in its lesson and may still get to it."""
        return poll.seen | {learner for learner, lesson in self.lessons.items() if lesson == poll.lesson}

    def add(self, kind: str, message: Mapping[str, Any]) -> None:
        """Count one message. One without a question only says which lesson its sender is in."""
        learner, lesson, text, answer = _fields(message)
        if not learner:
            return
        if kind == CHECK:
            if text:
                marks = self.exercises.pop((lesson, text), {})
                if marks.get(learner) != SOLVED:
                    marks[learner] = answer
                self.exercises[lesson, text] = marks
            return
        if learner == self._teacher:
            if kind == "outcome" and (lesson, text) in self.questions:
                self.questions[lesson, text].outcomes[learner] = answer
            return
        self.lessons[learner] = lesson
        if not text:
            return
        poll = self.questions.setdefault((lesson, text), Poll(lesson, text))
        self.latest[learner] = poll
        poll.seen.add(learner)
        poll.options = poll.options or _labels(message.get("options"))
        poll.cells = poll.cells or _labels(message.get("cells"))
        poll.states = poll.states or _labels(message.get("states"))
        if kind == "outcome":
            poll.outcomes[learner] = answer
        elif kind == "vote" and poll.accepts_vote_from(learner):
            poll.answers[learner] = answer
        elif kind == "asked" and poll.accepts_vote_from(learner):  # asked again, or the answer was withdrawn
            poll.answers.pop(learner, None)

    def receipt(self, message: Mapping[str, Any]) -> dict[str, Any]:
        """Return whether voting on this message's question is closed for its sender, and the answer that counts."""
        learner, lesson, text, _ = _fields(message)
        poll = self.questions.get((lesson, text), Poll(lesson, text))
        return {"closed": not poll.accepts_vote_from(learner), "counted": poll.answers.get(learner)}


def _fields(message: Mapping[str, Any]) -> list[str]:
    """Return a message's sender, lesson, question and answer."""
    fields = [clean_text(message.get(name) or "") for name in ("who", "lesson", "question")]
    return [*fields, clean_text(message.get("answer") or "", MAX_ANSWER)]


def _labels(value: object) -> tuple[str, ...]:
    return tuple(map(clean_text, value[:MAX_OPTIONS])) if isinstance(value, list) else ()


def has_state(answer: str, cell: str, state: str) -> bool:
    """Return True if the answer to a table, written as "cell: state; cell: state", has this state in this cell."""
    return f"; {cell}: {state}; " in f"; {answer}; "


def clean_text(value: object, limit: int = MAX_TEXT) -> str:
    """Return the first ``limit`` characters of a value from a message, safe to show and to export.

    JSON can contain lone surrogates, which UTF-8 can't encode, and NUL, which isn't text.
    Both become "?".
    """
    return str(value)[:limit].encode(errors="replace").decode().replace("\0", "?")
