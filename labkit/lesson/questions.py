"""Ask questions with one right answer, to be answered with a click."""

import html
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from labkit.base.notebook import in_notebook
from labkit.errors import UsageError
from labkit.lesson.asking import as_html, as_text, ask, feedback_area, radio_buttons
from labkit.lesson.cards import card, folded, html_lines
from labkit.lesson.given_answers import answers


@dataclass(frozen=True)
class Question:
    """A multiple-choice question with one correct answer.

    Attributes:
        text: The question.
        options: The answers to choose from.
        right: The correct option.
        why: The explanation that follows the correct answer.
        wrong: Maps incorrect options to the feedback for choosing them.
        picture: A function whose return value, such as a chart, is displayed above the question.

    Raises:
        UsageError: If ``right`` is not one of the options, or a key of ``wrong`` is not one of the other options.

    Example:
        >>> question = Question("Who sends the ack?", ["producer", "worker"], "worker", "It did the work.")
        >>> question.judge("worker")
        (True, '✔ Correct. It did the work.')
    """

    text: str
    options: Sequence[str]
    right: str
    why: str
    wrong: dict[str, str] | None = None
    picture: Callable[[], object] | None = None

    def __post_init__(self) -> None:
        if not self._answers_match_options():
            what = f"The answers given for {self.text!r} don't match its options."
            raise UsageError(what, do="Spell each answer exactly as it appears in the options.")

    def _answers_match_options(self) -> bool:
        if self.right not in self.options:
            return False
        if not self.wrong:
            return True
        wrong_options = [option for option in self.options if option != self.right]
        return all(answer in wrong_options for answer in self.wrong)

    def judge(self, answer: str) -> tuple[bool, str]:
        """Return whether the answer is correct, and the feedback to show for it."""
        if answer == self.right:
            return True, f"✔ Correct. {self.why}"
        return False, f"✘ Not quite. {(self.wrong or {}).get(answer, 'Try another answer.')}"

    def ask(self) -> None:
        """Display the question, and return without waiting for an answer.

        Outside a notebook, this only prints the question and its options.
        """
        if self.picture is not None:
            _display(self.picture())
        answer = folded("neutral", "Show the answer", html_lines(f"{self.right}. {self.why}"))
        title, static = card("question", html.escape(self.text)), as_html(self.options) + answer
        ask(title, as_text(self.text, self.options), self._widgets, static)

    def _widgets(self) -> list[Any]:
        result = feedback_area()

        def chosen(answer: str) -> None:
            answers.remember(self.text, answer)
            right, message = self.judge(answer)
            saved = answers.markup(self.text, f"Your answer: {answer}\n{message}")
            result.value = card("right" if right else "wrong", "", html_lines(message)) + saved

        buttons = radio_buttons(self.options, chosen, answers.recall(self.text))
        if buttons.value is not None:
            chosen(buttons.value)
        return [buttons, result]


class Questions:
    """A quiz made up of several questions, such as ``lesson_03.before``.

    Attributes:
        questions: The questions, in the order in which they are displayed.
    """

    def __init__(self, *questions: Question) -> None:
        self.questions = questions

    def ask(self) -> None:
        """Display all the questions, one below the other."""
        for question in self.questions:
            question.ask()

    def __repr__(self) -> str:
        return f"<{len(self.questions)} questions: .ask()>"


def _display(picture: Any) -> None:
    if in_notebook():
        from IPython.display import display

        display(picture)
    else:
        print(picture)
