"""Ask questions with one right answer, to be answered with a click."""

from __future__ import annotations

import html
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from labkit.errors import UsageError
from labkit.lesson.asking import as_html, as_text, ask, radio_buttons
from labkit.lesson.cards import card, folded, html_lines
from labkit.notebook import in_notebook

_answers: dict[str, str] = {}  # by question: a cell that is run again shows what was chosen last


@dataclass(frozen=True)
class Question:
    """A question with its ``options``.

    ``right`` is one of the options, and ``why`` gives the reason. ``wrong`` has for other options what is wrong about
    them. The result of ``picture()`` is shown before the question.
    """

    text: str
    options: Sequence[str]
    right: str
    why: str
    wrong: dict[str, str] | None = None
    picture: Callable[[], object] | None = None

    def __post_init__(self) -> None:
        if self.right not in self.options or not {*(self.wrong or ())} <= {*self.options} - {self.right}:
            what = f"The answers to {self.text!r} are not among its options."
            raise UsageError(what, do="Repeat them exactly.")

    def judge(self, answer: str) -> tuple[bool, str]:
        """Return True if the answer is right, and a text that explains it."""
        if answer == self.right:
            return True, f"✔ Correct. {self.why}"
        return False, f"✘ Not quite. {(self.wrong or {}).get(answer, 'Try another answer.')}"

    def ask(self) -> None:
        """Show the question, and return at once. In a terminal it cannot be answered, and the answer is not shown."""
        if self.picture is not None:
            _display(self.picture())
        answer = folded("neutral", "The answer", html_lines(f"{self.right}. {self.why}"))
        title, static = card("question", html.escape(self.text)), as_html(self.options) + answer
        ask(title, as_text(self.text, self.options), self._widgets, static)

    def _widgets(self) -> list[Any]:
        import ipywidgets

        result = ipywidgets.HTML()

        def chosen(answer: str) -> None:
            _answers[self.text] = answer
            right, message = self.judge(answer)
            result.value = card("right" if right else "wrong", "", html_lines(message))

        buttons = radio_buttons(self.options, chosen, _answers.get(self.text))
        if buttons[-1].value is not None:
            chosen(buttons[-1].value)
        return [*buttons, result]


class Questions:
    """Several questions, asked one below the other: ``lesson_03.before.ask()``."""

    def __init__(self, *questions: Question) -> None:
        self.questions = questions

    def ask(self) -> None:
        """Ask all of them."""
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
