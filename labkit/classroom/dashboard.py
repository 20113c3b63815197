"""The teacher's page: the present question, its answers when the teacher shows them, and how far the class is."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

import ipywidgets

from labkit.classroom import dashboard_markup as markup
from labkit.classroom.listener import VoteListener
from labkit.classroom.roster import ADDRESS, HOME, Roster
from labkit.classroom.vote_count import Poll, Tally
from labkit.errors import UsageError
from labkit.lesson.votes import CLASS, EXCHANGE
from labkit.notebook import show_widget

PRESENT = "the question at which most learners are"
SHOW, HIDE = "Show the answers", "Hide the answers"
EXPLANATION = f"Every answer arrives here as a message, through the exchange <code>{EXCHANGE}</code>."


class Dashboard:
    """The page of the class at this address; ``tally`` has its answers. ``close()`` ends the connection."""

    def __init__(self, url: str) -> None:
        self.tally = Tally()
        self._shown: Poll | None = None  # the question whose answers are shown
        self.choice = ipywidgets.Dropdown(options=[(PRESENT, "")], layout={"width": "60%"})
        self.show = ipywidgets.Button(description=SHOW, button_style="primary")
        self.show.on_click(self._show_or_hide)
        self._codes = _codes()
        self.join = ipywidgets.ToggleButton(value=bool(self._codes), description="How to join")
        for control in (self.choice, self.join):
            control.observe(lambda _: self.draw(), "value")
        # Side by side if there is room for both, else the question first.
        self.question = ipywidgets.HTML(layout={"flex": "1 1 640px", "min_width": "0"})
        self.progress = ipywidgets.HTML(layout={"flex": "1 1 480px", "min_width": "0"})
        columns = {"flex_flow": "row wrap", "grid_gap": "1em 2em"}
        self.page = ipywidgets.VBox(
            [
                ipywidgets.HBox([self.choice, self.show, *([self.join] if self._codes else [])]),
                ipywidgets.HBox([self.question, self.progress], layout=columns),
                ipywidgets.HTML(f"<small>{EXPLANATION}</small>"),
            ]
        )
        self.draw()
        self._listener = VoteListener(url, self._receive)
        self.close = self._listener.close

    @property
    def asked(self) -> Poll | None:
        """Return the question that is shown: the selected one, or that of most learners.

        While the class looks at the answers to a question, the page does not go on to the next one.
        """
        if self.choice.value:
            return self.tally.questions.get(self.choice.value)
        return self._shown or self.tally.present

    def draw(self) -> None:
        """Update the page. The answers to a question stay hidden until the teacher shows them."""
        shown = self._shown is not None and self._shown is self.asked
        self.show.description = HIDE if shown else SHOW
        question = self._codes if self.join.value else ""
        if self.asked or not question:
            question += markup.question(self.asked, shown=shown)
        self.question.value = f'<div style="font-size:20px; line-height:1.3">{question}</div>'
        progress = markup.progress(self.tally)
        self.progress.value = f'<div style="font-size:16px; line-height:1.35">{progress}</div>'

    def _show_or_hide(self, _: object) -> None:
        self._shown = None if self._shown is self.asked else self.asked
        self.draw()

    def _receive(self, kind: str, message: dict[str, Any]) -> None:
        before = len(self.tally.questions)
        self.tally.add(kind, message)
        if len(self.tally.questions) > before:
            if not before:
                self.join.value = False  # everybody is in; a click shows the codes again
            chosen = self.choice.value
            known = [(f"{lesson}: {text}", (lesson, text)) for lesson, text in reversed(self.tally.questions)]
            self.choice.options = [(PRESENT, ""), *known]  # this resets the selection
            self.choice.value = chosen
        self.draw()

    def _ipython_display_(self) -> None:
        show_widget(self.page, "The class: run this cell to see it.", "The class: run this cell to see it.")


def class_dashboard() -> Dashboard:
    """Return the page of the class to which this notebook belongs. Raises UsageError if there is none."""
    if url := os.environ.get(CLASS):
        return Dashboard(url)
    raise UsageError("This notebook belongs to no class.", do="Start one with `python3 -m labkit class`.")


def _codes() -> str:
    """Return the address of the class and the codes, as HTML; "" for learners, whose notebooks have none."""
    if not (home := os.environ.get(HOME)):
        return ""
    learners = Roster(Path(home)).learners
    return markup.codes(
        os.environ[ADDRESS], {each.name.removeprefix("learner-"): each.code for each in learners}
    )
