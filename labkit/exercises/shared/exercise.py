"""Define what an exercise is: a question with a check, graded hints and a solution.

Whatever a learner writes, there is no traceback: an answer is right, wrong or not attempted. An exercise has the
name of its answer in the notebook, ``lesson_01.share.check(share)``, and its solution defines that name.
"""

import ast
import dis
import html
import inspect
import re
import textwrap
from annotationlib import Format
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from enum import Enum
from pathlib import Path
from typing import Any

from labkit.base.checks import is_number
from labkit.base.log import ignoring
from labkit.base.machine_load import TOO_BUSY
from labkit.base.notebook import show
from labkit.base.words import brief
from labkit.errors import LabError
from labkit.exercises.shared.learner_errors import describe_error, raised_by
from labkit.exercises.shared.starter_code import is_starter_code
from labkit.lesson import card, folded, html_lines, votes
from labkit.lesson.cards import ANNOUNCED, Passage
from labkit.lesson.edited_programs import save_edited_program

Function = Callable[..., object]  # that a learner wrote
COLLECTION = re.compile(r"\w+ = ([\[{])")  # a solution that is a list or a dictionary
CORRECT = "✔ Correct"
UNCHANGED = "You haven't changed the starter code yet. Here's what goes wrong with it:"


class Mark(Enum):
    """The grade that a check gives an answer."""

    RIGHT = "right"
    WRONG = "wrong"
    NOT_ATTEMPTED = "not attempted"


class Wrong(Exception):
    """Raised by a checker for a wrong answer. The message explains the mistake without giving away the solution."""


class NotAttempted(Exception):
    """Raised by a checker if the answer is still an empty stub. The message may name a step that is missing."""


class TooBusy(Exception):
    """Raised by a checker if a time was too long, but the computer may be to blame. The message says which time."""


class CheckError(LabError):
    """The check itself failed, so the answer hasn't been graded. ``__cause__`` is the original error."""


class Feedback(str):
    """A checker's message that has its own HTML, and a ``score`` such as "4 of 6" for the card's title."""

    markup = ""
    score = ""

    @classmethod
    def of(cls, passage: Passage, score: str) -> Feedback:
        """Return the passage's text, with its HTML and the score attached."""
        feedback = cls(passage.text)
        feedback.markup = passage.markup
        feedback.score = score
        return feedback


def expect(condition: object, sentence: str) -> None:
    """Raise :class:`Wrong` with the given sentence unless the condition is true."""
    if not condition:
        raise Wrong(sentence)


def expect_numbers(answer: object, *names: object) -> dict[Any, float]:
    """Return the answer, a dictionary with a number for each of these names.

    Raises NotAttempted if one is not filled in yet, and Wrong for anything else.
    """
    if not isinstance(answer, dict) or set(answer) != set(names):
        template = ", ".join(f"{name!r}: …" for name in names)
        raise Wrong(f"Expected a dictionary with a number for each key: {{{template}}}.")
    for name, value in answer.items():
        if value is None or value is ...:
            raise NotAttempted
        expect(is_number(value), f"The value for {name!r} should be a number, not {value!r}.")
    return answer


@dataclass(frozen=True)
class Graded:
    """The result of :meth:`Exercise.check`.

    Attributes:
        mark: Whether the answer was right, wrong or not attempted.
        message: The feedback that the learner was shown.
    """

    mark: Mark
    message: str

    def _ipython_display_(self) -> None:
        """Show nothing: a cell that ends with a check would show the result twice."""


class Exercise:
    """An exercise with an automatic check, progressively more detailed hints, and a solution.

    Args:
        title: The name shown with feedback, hints and the solution.
        checker: Called with the learner's answer. It returns the feedback for a correct answer, and raises
            :class:`Wrong` or :class:`NotAttempted` otherwise. Returning False also counts as wrong. If the solution is
            a function, the checker only receives functions that accept the same arguments.
        hints: The hints, starting with the one that gives away the least.
        solution: The source code of a correct answer.
        why: An explanation of the solution.
        takes_file: Whether the answer is the name of a file that contains the function.
    """

    def __init__(
        self,
        title: str,
        checker: Callable[[Any], str | bool | None],
        *,
        hints: Iterable[str],
        solution: str,
        why: str = "",
        takes_file: bool = False,
    ) -> None:
        self.title = title
        self.hints = (hints,) if isinstance(hints, str) else tuple(hints)
        self.solution_code = textwrap.dedent(solution).strip("\n")
        self.takes_file = takes_file
        self._functions = {} if takes_file else _functions_in(self.solution_code)
        self._collection = COLLECTION.match(self.solution_code)
        self._checker = checker
        self.why = why

    def check(self, answer: object = None) -> Graded:
        """Check an answer and display the feedback.

        Unchanged starter code counts as not attempted, but the learner still sees how it fails. If the answer can't
        be graded, nothing is reported to the class.

        Returns:
            The grade and the feedback.

        Raises:
            LabError: If the lab couldn't run the check, for example because the broker is down.
            CheckError: If the check itself has a bug.
        """
        try:
            if _is_stub(answer):
                raise NotAttempted
            if self._functions:
                _expect_function(answer, self._functions)
            if self.takes_file:
                _save_edits(answer)
            feedback = self._checker(answer)
            expect(feedback is not False, "Take another look, or open a hint.")
            result = Graded(Mark.RIGHT, feedback if isinstance(feedback, str) else "")
        except NotAttempted as error:
            message = (
                str(error)
                or "Fill in your answer and run the cell again. If you get stuck, the next cell has hints."
            )
            result = Graded(Mark.NOT_ATTEMPTED, message)
        except Wrong as error:
            result = Graded(Mark.WRONG, _message_of(error))
        except TooBusy as error:
            message = f"{error} But {TOO_BUSY} whether your answer is the cause. Close other programs and check again."
            return self._show(Graded(Mark.NOT_ATTEMPTED, message), "neutral", "○ Not graded")
        except LabError:
            raise
        except Exception as error:
            result = Graded(Mark.WRONG, self._explain(answer, error))
        if result.mark is Mark.WRONG and is_starter_code(answer):
            result = Graded(Mark.NOT_ATTEMPTED, f"{UNCHANGED}\n{result.message}")
        style, word = {
            Mark.RIGHT: ("right", CORRECT),
            Mark.WRONG: ("wrong", "✘ Not quite"),
            Mark.NOT_ATTEMPTED: ("neutral", "○ Not attempted"),
        }[result.mark]
        votes.send("check", self.title, answer=result.mark.value)
        return self._show(result, style, word)

    def _show(self, result: Graded, style: str, word: str) -> Graded:
        text = f"{word} – {self.title}"
        content = html_lines(result.message)
        if isinstance(result.message, Feedback):
            text += f" ({result.message.score})"
            content = result.message.markup
        markup = card(style, html.escape(text), content)
        show(f"{text}\n{result.message}", markup, ANNOUNCED)
        return result

    def _explain(self, answer: object, error: Exception) -> str:
        """Return how the answer caused an error in the checker. Raises CheckError if nothing shows that it did."""
        if raised_by(answer, error):
            return f"Your code raised {describe_error(answer, error)}"
        if self._collection and not isinstance(answer, Iterable):
            wanted = "a list" if self._collection[1] == "[" else "a dictionary"
            return f"Expected {wanted}, got {brief(answer)}."
        raise CheckError(
            f"The check itself failed ({type(error).__name__}: {error}), so your answer hasn't been graded.",
            do="Run the cell again. If the check keeps failing, compare your answer with the solution.",
        ) from error

    def hint(self, number: int = 1) -> None:
        """Display a hint, collapsed. Hints are numbered from 1, and each gives away more than the previous one."""
        if not isinstance(number, int) or not 1 <= number <= len(self.hints):
            available = f"There are {len(self.hints)} hints. Use .hint(1) through .hint({len(self.hints)})."
            if len(self.hints) == 1:
                available = "There is only one hint. Use .hint(1)."
            show(available, card("hint", available))
            return
        hint = self.hints[number - 1]
        title = f"Hint {number} of {len(self.hints)} – {self.title}"
        show(f"{title}\n{hint}", folded("hint", title, html_lines(hint)))

    def solution(self) -> None:
        """Display the solution and its explanation, collapsed."""
        title = f"Solution – {self.title}"
        inside = code_block(self.solution_code) + html_lines(self.why)
        show(f"{title}\n\n{self.solution_code}\n\n{self.why}".rstrip(), folded("neutral", title, inside))

    def __repr__(self) -> str:
        return f"<Exercise {self.title!r}: .check(answer), .hint(1…{len(self.hints)}), .solution()>"


def _save_edits(answer: object) -> None:
    """Bring the file that an answer names, or each of its files, up to date with the cell that writes it."""
    names = answer if isinstance(answer, list | tuple) else [answer]
    for name in names:
        if isinstance(name, str | Path):
            save_edited_program(name)


def _message_of(error: Wrong) -> str:
    """Return the error's message. ``str`` would turn a ``Feedback`` into a plain string."""
    match error.args:
        case (Feedback() as feedback,):
            return feedback
    return str(error)


def _is_stub(answer: Any) -> bool:
    """Return True if nothing was filled in: ``...``, None, a list of nothing else, a function without a body."""
    if answer is None or answer is ... or (isinstance(answer, str) and not answer):
        return True
    if isinstance(answer, Mapping):
        return _is_stub(list(answer.values()))
    if isinstance(answer, list | tuple | set):
        return all(item is None or item is ... for item in answer)
    if not hasattr(answer, "__code__"):
        return False
    steps = [step for step in dis.get_instructions(answer) if step.opname not in ("RESUME", "NOP")]
    return len(steps) <= 2 and steps[-1].opname.startswith("RETURN") and steps[0].argval in (None, ...)


def _functions_in(solution: str) -> dict[str, list[str]]:
    """Return the positional parameters of each function that a solution defines, by the function's name."""
    with ignoring(SyntaxError):  # the solution is only an excerpt
        functions = [node for node in ast.parse(solution).body if isinstance(node, ast.FunctionDef)]
        return {
            node.name: [each.arg for each in (*node.args.posonlyargs, *node.args.args)] for node in functions
        }
    return {}


def _expect_function(answer: Any, functions: dict[str, list[str]]) -> None:
    """Raise Wrong unless the answer is a function that can be called like the solution. It is not called here."""
    name = getattr(answer, "__name__", "")
    if name not in functions:
        name = next(iter(functions))
    expect(
        callable(answer),
        f"Expected a function, got {brief(answer)}. Pass the function itself: {name}, not {name}(…).",
    )
    try:
        signature = inspect.signature(answer, annotation_format=Format.STRING)
    except TypeError, ValueError:  # some built-in functions have none
        return
    names = functions[name]
    try:
        signature.bind(*names)
    except TypeError as error:
        raise Wrong(
            f"The checker calls {name}({', '.join(names)}), but your function doesn't accept these arguments"
            f" (TypeError: {error})."
        ) from error


def code_block(text: str) -> str:
    """Return code or a traceback as HTML. In an output, JupyterLab gives ``<pre>`` the font of the text around it."""
    return (
        '<pre style="font-family:var(--jp-code-font-family, monospace); font-size:.9em; line-height:1.4;'
        " margin:.3em 0; padding:.2em 0; background:transparent; color:inherit;"
        f' white-space:pre-wrap">{html.escape(text)}</pre>'
    )
