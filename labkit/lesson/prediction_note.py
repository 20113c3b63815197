"""Write the line below a prediction: the learner's answer, whether the class has counted it, and what to do next."""

import html
import threading
from collections.abc import Mapping
from typing import Any

from labkit.lesson import votes

CONTINUE = "Press Shift+Enter to continue."
# The notebook can't know which predictions the teacher puts to a vote, or whether this is homework.
WAIT = "If the class is voting, wait for your teacher before you run the experiment."


class PredictionNote:
    """Keeps the HTML ``widget`` up to date. The teacher's page replies on another thread."""

    def __init__(self, widget: Any) -> None:
        self.widget = widget
        self._answer: str | None = None
        self._status = ""
        self._saved = ""
        self._is_complete = False
        self._is_revealed = False
        self._reply: Mapping[str, Any] = {}
        self._lock = threading.Lock()

    def show_answer(self, answer: str | None, saved: str, status: str = "", *, complete: bool = True) -> None:
        """Show the answer, or the text ``status`` in its place. Only a complete answer gets a next step.

        ``saved`` is the invisible HTML from which JupyterLab saves the answer.
        """
        with self._lock:
            self._answer = answer
            self._saved = saved
            self._status = status
            self._is_complete = complete and answer is not None
            self._draw()

    def show_reply(self, reply: Mapping[str, Any]) -> None:
        """Show what the teacher's page has replied: whether voting is ``closed``, and the answer it has ``counted``."""
        with self._lock:
            self._reply = reply
            self._draw()

    def finish(self) -> None:
        """Remove the next step, because the learner has seen the outcome."""
        with self._lock:
            self._is_revealed = True
            self._draw()

    def _draw(self) -> None:
        sentences = " ".join(filter(None, [self._about_answer(), self._about_vote(), self._next_step()]))
        line = f'<div style="font-size:1.1em; padding:.2em 0 .5em 1em">{sentences}</div>'
        self.widget.value = line + self._saved

    def _about_answer(self) -> str:
        if self._status:
            return html.escape(self._status)
        if self._answer is None:
            return "You haven't made a prediction yet."
        return f"Your prediction: <b>{html.escape(self._answer)}</b>."

    def _about_vote(self) -> str:
        if not self._reply.get("closed"):
            return ""
        counted = self._reply.get("counted")
        if counted is None:
            return "<b>Voting has closed</b>, so the class's results won't include your answer."
        if counted == self._answer:
            return "<b>Voting has closed</b>, and your answer was counted."
        return f"<b>Voting has closed</b>, so your vote still counts as “{html.escape(str(counted))}.”"

    def _next_step(self) -> str:
        if self._is_revealed or not self._is_complete:
            return ""
        if votes.in_class() and not self._reply.get("closed"):
            return WAIT
        return CONTINUE
