"""Ask for a prediction before a run, and show it beside the outcome: with widgets in a notebook, else as text."""

import html
import re
from collections.abc import Mapping, Sequence
from typing import Any

lazy import ipywidgets

from labkit.base import checks
from labkit.base.markup import fragment
from labkit.base.notebook import show
from labkit.errors import UsageError
from labkit.lesson import changes, votes
from labkit.lesson.asking import as_html, as_text, ask, feedback_area, radio_buttons
from labkit.lesson.cards import ANNOUNCED, Passage, card, folded, html_lines, paragraph
from labkit.lesson.changed_card import explanations, show_changed
from labkit.lesson.given_answers import answers
from labkit.lesson.prediction_note import PredictionNote
from labkit.lesson.reworded_options import option_for
from labkit.results.table_text import html_table

ASKED = "Predict: "
# The key in an output's metadata that tells `labkit course` whether an outcome is one of the options.
OUTCOME_KEY = "labkit_outcome"
# The slides read both keys, to tell the phones in the room what is on screen.
QUESTION_KEY = "labkit_question"


class Prediction:
    """A learner's prediction of how an experiment will turn out. Create one with :func:`predict`.

    Attributes:
        question: The text of the question.
        options: The answers to choose from. Empty for a number or a grid.
    """

    def __init__(self, question: str, options: Sequence[str] = ()) -> None:
        self.question, self.options = question, options
        self._answer: Any = None
        self._entries: list[Any] = []  # the widgets for the answer
        self._own_why = ""
        self._outcomes: Mapping[str, str] = {}
        # The teacher's labels that were matched to the lab's by their order
        self._by_position: dict[str, str] = {}

    @property
    def answer(self) -> Any:
        """What the learner predicted, or None if they haven't answered yet. Code can set it, too."""
        return self._answer

    @answer.setter
    def answer(self, answer: Any) -> None:
        self._answer = answer
        answers.remember(self._key(), self._stored())

    def reveal(
        self,
        outcome: Any,
        why: str = "",
        *,
        measured: str = "",
        restated: str | None = "",
        explanation: str = "",
    ) -> None:
        """Show the outcome next to the prediction, and lock the prediction.

        If the learner has changed the experiment, the card explains their run and gives no verdict. If the lab was
        paused, as on a sleeping laptop, the card only asks for another run, and the prediction stays open.

        Args:
            outcome: What happened, in the same form as an answer: an option, a number or, for a grid, a dictionary
                that maps ``(row, column)`` to an option.
            why: The explanation to show below the outcome. It describes the original experiment, so it's collapsed
                if the learner has changed that. A ``why`` that was passed to :func:`predict` replaces it.
            measured: Sentences with this run's numbers, which must be true for any version of the experiment.
            restated: The question that ``outcome`` answers in a changed experiment, without the original's numbers
                and settings. By default, the original question is shown and labeled as such. None leaves the
                outcome out, because the rest of the card already states it.
            explanation: What happened in a changed experiment and why, if it has no run that can be explained.
        """
        if changes.report_pause():
            return
        for entry in self._entries:
            entry.disabled = True
            self._note.finish()
        current = changes.current
        why = self._own_why or ("" if current.adapted else why)
        if current.changes:
            self._show_changed(self._reworded(outcome, {}), why, restated, [explanation, measured])
        elif current.adapted and not why:
            findings = [paragraph(finding) for finding in (explanation, measured) if finding]
            self._show_original(outcome, "", explanations(current.runs) + findings)
        else:
            self._show_original(outcome, f"{measured} {why}".strip())
        changes.current.reported = True

    def _show_original(self, measured: Any, why: str, passages: Sequence[Passage] = ()) -> None:
        outcome = self._reworded(measured, changes.current.wording)
        votes.send("outcome", self.question, answer=self._as_text(outcome))
        verdict, style = self._verdict(outcome) if self.answer is not None else ("", "neutral")
        lines, inside = self._compared(outcome, self.answer)
        inside += html_lines(f"{verdict} {why}".strip())
        inside += "".join(passage.markup for passage in passages)
        lines += [verdict, why, *(passage.text for passage in passages)]
        facts = {
            "question": self.question,
            "options": self._choices(),
            "shown": self._as_text(outcome),
            "unmatched": self._unmatched(outcome),
            "by_position": self._by_position,
            "own_why": self._own_why,
            "explanation": [passage.text for passage in passages],
        }
        markup = card(style, html.escape(self.question), inside)
        show("\n".join(filter(None, [self.question, *lines])), markup, {OUTCOME_KEY: facts, **ANNOUNCED})

    def _choices(self) -> list[str]:
        """Return everything that an outcome can be made of. There is nothing to choose from for a number."""
        return list(self.options)

    def _reworded(self, outcome: Any, wording: Mapping[str, list[str]]) -> Any:
        """Return an outcome in this prediction's words. ``wording`` has the lab's, if a teacher has edited them."""
        return self._label(outcome, self.options, wording.get("options", [])) if self.options else outcome

    def _label(self, outcome: Any, labels: Sequence[str], originals: Sequence[str]) -> str:
        measured = str(outcome)
        if measured in self._outcomes:
            return self._outcomes[measured]
        label = option_for(measured, labels, originals)
        if label != measured:
            self._by_position[measured] = label
        return label

    def _unmatched(self, outcome: Any) -> list[str]:
        """Return the parts of an outcome that no learner could have predicted."""
        return [] if outcome in self.options else [str(outcome)]

    def _show_changed(self, outcome: Any, why: str, restated: str | None, findings: list[str]) -> None:
        """Show what happened in the learner's version. The prediction and ``why`` are about the original."""
        passages = explanations(changes.current.runs)
        passages += [paragraph(finding) for finding in findings if finding]
        if restated:
            passages.append(self._answer_to(restated, outcome))
        elif restated is not None or not passages:
            passages.append(paragraph(self.question, label="The original question"))
            passages.append(self._answer_to("In your version:", outcome))
        original = ""
        if why:
            story = html_lines(f"{self.question}\n{why}")
            original = folded("neutral", "The explanation for the original experiment", story)
        show_changed(changes.current.changes, passages, original)

    def _answer_to(self, question: str, outcome: Any) -> Passage:
        answer = self._as_text(outcome)
        markup = f'<div style="margin:.4em 0">{html.escape(question)}<br><b>{html.escape(answer)}</b></div>'
        return Passage(f"{question} {answer}", markup)

    def _compared(self, outcome: Any, answer: Any) -> tuple[list[str], str]:
        """Return the outcome and the predicted ``answer``, if there is one, as lines and as HTML."""
        parts = {} if answer is None else {"You predicted": self._as_text(answer)}
        parts["What happened"] = self._as_text(outcome)
        boxes = "".join(
            f'<div><span style="opacity:.75; margin-right:.3em">{title}</span> '
            f'<b style="font-size:1.2em">{html.escape(value)}</b></div>'
            for title, value in parts.items()
        )
        inside = f'<div style="display:flex; flex-wrap:wrap; gap:0 1.5em; margin:.4em 0">{boxes}</div>'
        return [f"  {title}: {value}" for title, value in parts.items()], inside

    def _as_text(self, answer: Any) -> str:
        return "–" if answer is None else str(answer)

    def _verdict(self, outcome: Any) -> tuple[str, str]:
        if self._agrees(outcome):
            same = self._as_text(self.answer) == self._as_text(outcome)
            return f"✔ {'Just as you predicted' if same else 'Close to what you predicted'}.", "right"
        return "✘ Not what you predicted.", "wrong"

    def _agrees(self, outcome: Any) -> bool:
        return str(self.answer) == str(outcome)

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.question!r}: {self._as_text(self.answer)}>"

    def _ipython_display_(self) -> None:
        """Show nothing: a cell that ends with it would show it twice."""

    def _ask(self) -> None:
        title = card("question", ASKED + html.escape(self.question))
        metadata = {QUESTION_KEY: {"text": self.question, **self._form()}}
        ask(title, ASKED + self._plain(), self._all_widgets, self._static_html(), metadata)

    def _form(self) -> dict[str, Any]:
        """Return what a phone needs to offer the possible answers."""
        return {"options": [*self.options]}

    def _plain(self) -> str:
        return as_text(self.question, self.options)

    def _static_html(self) -> str:
        """Return the possible answers as HTML, for readers without a kernel."""
        return as_html(self.options) if self.options else ""

    def _all_widgets(self) -> list[Any]:
        self.answer = self._restored(answers.recall(self._key()))
        self._note = PredictionNote(feedback_area())
        widgets = self._widgets()
        self._answered()
        return [*widgets, self._note.widget]

    def _key(self) -> str:
        """Return what identifies this prediction. A lesson can ask the same question with different options."""
        return " | ".join([self.question, *self._choices()])

    def _restored(self, stored: Any) -> Any:
        """Return the answer for a value from ``_stored``."""
        return stored

    def _stored(self) -> Any:
        """Return the answer as a value that JSON can hold."""
        return self.answer

    def _widgets(self) -> list[Any]:
        """Return the widgets below the question, and put those for the answer into ``_entries``."""

        def chosen(answer: str) -> None:
            self.answer = answer
            self._answered()

        buttons = radio_buttons(self.options, chosen, self.answer)
        self._entries = [buttons]
        return [buttons]

    def _answered(self, problem: str = "") -> None:
        self._keep_and_show(problem)
        self._vote(options=[*self.options])

    def _keep_and_show(self, status: str, *, complete: bool = True) -> None:
        text = None if self.answer is None else self._as_text(self.answer)
        saved = answers.markup(self._key(), f"Your prediction: {text}" if text else "")
        self._note.show_answer(text, saved, status, complete=complete)

    def _vote(self, **choices: list[str]) -> None:
        """Send the answer to the class, with the ``choices`` that the teacher's page has to show."""
        kind = "asked" if self.answer is None else "vote"
        answer = self._as_text(self.answer)
        votes.send(kind, self.question, on_reply=self._note.show_reply, answer=answer, **choices)


def number_text(answer: float, unit: str) -> str:
    """Return a predicted or measured number with its unit, such as "1 task" or "1,200 tasks"."""
    number = f"{answer:,.6g}" if isinstance(answer, float) else f"{answer:,}"
    if answer == 1 and unit.isalpha() and len(unit) > len("ms"):
        unit = unit.removesuffix("s")
    return f"{number} {unit}".strip()


class _Number(Prediction):
    """A prediction that is a number; it is right if it differs by at most ``within`` (a share of the outcome)."""

    def __init__(self, question: str, within: float, unit: str) -> None:
        super().__init__(question)
        self.within, self.unit = within, unit

    def _as_text(self, answer: Any) -> str:
        if answer is None or isinstance(
            answer, str
        ):  # a changed experiment may not have a number as its outcome
            return super()._as_text(answer)
        return number_text(answer, self.unit)

    def _form(self) -> dict[str, Any]:
        return {"unit": self.unit}

    def _unmatched(self, outcome: Any) -> list[str]:
        return [] if checks.is_number(outcome) else [str(outcome)]

    def _agrees(self, outcome: Any) -> bool:
        if isinstance(outcome, str):
            return False
        return bool(abs(self.answer - outcome) <= self.within * abs(outcome))

    def _widgets(self) -> list:
        known = "" if self.answer is None else str(self.answer)
        name = f"Your prediction ({self.unit})" if self.unit else "Your prediction"
        entry = ipywidgets.Text(known, description=name, placeholder="a number")
        entry.layout.width = "10em"

        def typed(change: dict) -> None:
            text = change["new"].strip()
            thousands = re.fullmatch(r"[0-9]{1,3}(,[0-9]{3})+", text)
            try:
                number = float(text.replace(",", "" if thousands else ".")) if text else None
                self.answer = int(number) if number is not None and number == int(number) else number
                self._answered()
            except ValueError, OverflowError:  # not a number, or infinite
                self.answer = None
                self._answered(f"“{text}” isn't a valid number.")

        entry.observe(typed, "value")
        self._entries = [entry]
        return [ipywidgets.HBox([entry, ipywidgets.Label(self.unit)])]


class _Grid(Prediction):
    """A prediction for each cell of a table: ``{(row, column): option}`` for the cells that were answered."""

    def __init__(
        self, question: str, rows: Sequence[str], columns: Sequence[str], states: Sequence[str]
    ) -> None:
        super().__init__(question)
        self.rows, self.columns, self.states = rows, columns, states

    def _choices(self) -> list[str]:
        return [*self.rows, *self.columns, *self.states]

    def _reworded(self, outcome: Any, wording: Mapping[str, list[str]]) -> Any:
        reworded = {}
        for (row, column), state in outcome.items():
            own_row = self._label(row, self.rows, wording.get("rows", []))
            own_column = self._label(column, self.columns, wording.get("columns", []))
            reworded[own_row, own_column] = self._label(state, self.states, wording.get("options", []))
        return reworded

    def _unmatched(self, outcome: Any) -> list[str]:
        unmatched = [row for row, _ in outcome if row not in self.rows]
        unmatched += [column for _, column in outcome if column not in self.columns]
        unmatched += [state for state in outcome.values() if state not in self.states]
        return list(dict.fromkeys(unmatched))

    def _plain(self) -> str:
        table = f"{' | '.join(self.rows)}  ×  {' | '.join(self.columns)}"
        return f"{self.question}\n  {table}: {' or '.join(self.states)}"

    def _as_text(self, answer: Any) -> str:
        if not answer:
            return super()._as_text(None)
        cells = ((row, column) for row in self.rows for column in self.columns)
        return "; ".join(
            f"{row}, {column}: {answer[row, column]}" for row, column in cells if (row, column) in answer
        )

    def _form(self) -> dict[str, Any]:
        cells = [f"{row}, {column}" for row in self.rows for column in self.columns]
        return {"cells": cells, "states": [*self.states]}

    def _restored(self, stored: Any) -> Any:
        if stored is None:
            return None
        return {(row, column): state for row, column, state in stored}

    def _stored(self) -> Any:
        if self.answer is None:
            return None
        return [[row, column, state] for (row, column), state in self.answer.items()]

    def _answered(self, problem: str = "") -> None:
        cells = self._form()["cells"]
        filled = len(self.answer or {})
        status = f"You have filled in {filled} of {len(cells)}." if filled else ""
        self._keep_and_show(problem or status, complete=filled == len(cells))
        self._vote(cells=cells, states=[*self.states])

    def _static_html(self) -> str:
        states = " or ".join(self.states)
        return as_html([f"{row}, {column}: {states}" for row in self.rows for column in self.columns])

    def _widgets(self) -> list:
        def cell(row: str, column: str) -> ipywidgets.Dropdown:
            options, known = ["?", *self.states], (self.answer or {}).get((row, column))
            value = known if known in options else "?"
            menu = ipywidgets.Dropdown(options=options, value=value, description=f"{row}, {column}")
            menu.layout.width = "11em"

            def chosen(change: dict) -> None:
                states = dict(self.answer or {})
                states.pop((row, column), None)
                if change["new"] != "?":
                    states[row, column] = change["new"]
                self.answer = states or None
                self._answered()

            menu.observe(chosen, "value")
            self._entries.append(menu)
            return menu

        def words(text: str) -> ipywidgets.HTML:
            return ipywidgets.HTML(f'<b style="font-size:1.1em">{html.escape(text)}</b>')

        cells = [words(""), *map(words, self.columns)]
        for row in self.rows:
            cells += [words(row), *(cell(row, column) for column in self.columns)]
        columns = f"max-content repeat({len(self.columns)}, max-content)"
        return [ipywidgets.GridBox(cells, layout={"grid_template_columns": columns, "grid_gap": "4px 16px"})]

    def _verdict(self, outcome: Any) -> tuple[str, str]:
        right = sum(self.answer.get(key) == value for key, value in outcome.items())
        return f"You predicted {right} of {len(outcome)} correctly.", "right" if right == len(
            outcome
        ) else "wrong"

    def _answer_to(self, question: str, outcome: Any) -> Passage:
        lines, table = self._compared(outcome, None)
        return Passage("\n".join([question, *lines]), paragraph(question).markup + table)

    def _compared(self, outcome: Any, answer: Any) -> tuple[list[str], str]:
        cell = "<b>{{ measured }}</b>{% if verdict %}<br><small>{{ verdict }}</small>{% endif %}"
        lines = []
        rows = []
        columns = _headings(self.columns, [column for _, column in outcome])
        for row in _headings(self.rows, [row for row, _ in outcome]):
            cells = [row]
            for column in columns:
                measured = outcome.get((row, column), "–")
                guess = (answer or {}).get((row, column))
                line = f"  {row}, {column}: {measured}"
                verdict = ""
                if guess is not None:
                    verdict = "✔ as you predicted" if guess == measured else f"✘ you predicted: {guess}"
                    line += f" ({verdict})"
                lines.append(line)
                cells.append(fragment(cell, measured=measured, verdict=verdict))
            rows.append(cells)
        styles = ["text-align:left; padding:.2em .8em"]
        table = html_table(
            rows, ["", *columns], css="font-size:1em; margin:.4em 0", cell_css=styles, row_heads=True
        )
        # A plain string, because the callers add it to HTML that Markup would escape.
        return lines, str(table)


def _headings(asked: Sequence[str], measured: Sequence[str]) -> Sequence[str]:
    """Return the question's headings, unless the outcome has others, such as a strategy that the learner added."""
    if set(measured) <= set(asked):
        return asked
    return list(dict.fromkeys(measured))


def predict(
    question: str,
    *,
    options: Sequence[str] | None = None,
    number: bool = False,
    grid: tuple[Sequence[str], Sequence[str]] | None = None,
    within: float = 0.1,
    unit: str = "",
    why: str = "",
    outcomes: Mapping[str, str] | None = None,
) -> Prediction:
    """Ask the learner for a prediction, and return without waiting for the answer.

    There are three kinds of prediction: multiple choice (``options``), a number (``number=True``) and a table
    (``grid``). Outside a notebook, the question is printed as text.

    Args:
        question: The text of the question.
        options: The answers to choose from. In a grid, every cell offers them; the default is "kept" and "lost".
        number: Whether to ask for a number.
        grid: The row labels and the column labels of a table to fill in.
        within: How far off a number may be and still count as correct, as a fraction of the outcome (at most 0.5).
        unit: The unit to display after a number.
        why: A teacher's own explanation for one of the lab's predictions. It replaces the lab's.
        outcomes: Maps an outcome to the option that stands for it. ``labkit course`` tells you if you need this.

    Returns:
        The prediction. Its ``answer`` is None until the learner has answered.

    Raises:
        UsageError: If none of the three kinds was selected, or ``within`` is out of range.

    Example:
        >>> guess = predict("How many tasks will Ada get?", options=["4", "8"])
        Predict: How many tasks will Ada get?
          - 4
          - 8
        >>> guess.answer = "4"
        >>> guess.reveal("4", "The two workers take turns.")
        How many tasks will Ada get?
          You predicted: 4
          What happened: 4
        ✔ Just as you predicted.
        The two workers take turns.
    """
    if grid is not None:
        rows, columns = grid
        labels = [list(map(str, part)) for part in (rows, columns, options or ("kept", "lost"))]
        prediction: Prediction = _Grid(question, *labels)
    elif number:
        checks.number("within", within, most=0.5, unit="(a fraction of the outcome)")
        prediction = _Number(question, within, unit)
    elif options:
        prediction = Prediction(question, [str(option) for option in options])
    else:
        raise UsageError("A prediction needs options=[…], number=True or grid=(rows, columns).")
    prediction._own_why = why
    prediction._outcomes = {str(outcome): option for outcome, option in (outcomes or {}).items()}
    prediction._ask()
    return prediction
