"""Keep the state of the teacher's page: the class's answers, and what the teacher has chosen to show.

The page opens on "How to join", and switches to the question when the first learner reaches a prediction. It offers
"Show what happened" once someone has run the unmodified experiment and its outcome cell.
"""

import threading
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from labkit.base.words import plural
from labkit.lesson.votes import CHECK
from labkit.teaching.classroom import dashboard_markup as markup
from labkit.teaching.classroom.answer_filter import AnswerFilter
from labkit.teaching.classroom.listener import VoteListener
from labkit.teaching.classroom.vote_count import Poll, Tally, clean_text


@dataclass(frozen=True)
class Invitation:
    """What learners need besides their codes: the class's ``address``, and its certificate's ``fingerprint``."""

    address: str = ""
    fingerprint: str = ""


class Dashboard:
    """The page of the class whose virtual host is at ``url``. ``close()`` ends the connection.

    ``teacher`` is the sender of the teacher's own notebooks, which don't count as a learner's. The page shows only
    text from the course and from those notebooks. ``stored_results`` are the messages about exercises that arrived
    before the class was restarted.
    """

    def __init__(
        self,
        url: str,
        invitation: Invitation | None = None,
        teacher: str = "",
        stored_results: Iterable[Mapping[str, Any]] = (),
    ) -> None:
        self.tally = Tally(teacher)
        self._filter = AnswerFilter(teacher)
        for result in stored_results:
            self.tally.add(CHECK, self._filter.apply(CHECK, result).message)
        self._left_out: set[tuple[str, str]] = set()  # by sender and question
        self._invitation = invitation or Invitation()
        self._view = ""  # "join", "question" or "progress"; empty until the teacher picks one
        self._chosen: Poll | None = None  # the question picked from the menu
        self._shown: Poll | None = None  # the question whose answers are on the screen
        self._lock = threading.Lock()  # messages arrive on the listener's thread
        self._listener = VoteListener(url, self._receive)

    @property
    def asked(self) -> Poll | None:
        """The question on the page: the one whose answers are shown, the teacher's pick, or that of most learners."""
        return self._shown or self._chosen or self.tally.present

    def state(self) -> dict[str, Any]:
        """Return what the browser shows: the view's name and HTML, the menu of questions, and the possible actions."""
        with self._lock:
            polls = list(self.tally.questions.values())
            view = self._view or ("question" if polls else "join")
            return {
                "view": view,
                "html": self._html(view),
                "questions": [f"{markup.lesson_name(poll.lesson)}: {poll.text}" for poll in polls],
                "chosen": polls.index(self._chosen) if self._chosen else -1,
                "actions": self._actions() if view == "question" else [],
            }

    def act(self, action: str, question: int = -1) -> None:
        """Do what a button says. For "choose", ``question`` is a position in the menu, or -1 to follow the class."""
        with self._lock:
            if action in ("join", "question", "progress"):
                self._view = action
                if self._shown and self._shown.closed and self._shown is not self.tally.present:
                    self._shown = None  # that vote is over, and the class has moved on
            elif action == "choose":
                self._chosen = dict(enumerate(self.tally.questions.values())).get(question)
                self._shown = None
                self._view = "question"
            elif action == "hide":
                self._shown = None
            elif action == "show":
                self._shown = self.asked
            elif action == "reveal" and self._shown and self._shown.outcome:
                self._shown.closed = True

    def close(self) -> None:
        """End the connection to the broker."""
        self._listener.close()

    def _html(self, view: str) -> str:
        if view == "join":
            return markup.invitation(self._invitation.address, self._invitation.fingerprint)
        if view == "progress":
            return markup.progress(self.tally) + self._left_out_note()
        return markup.question(self.tally, self.asked, shown=self._shown is not None)

    def _left_out_note(self) -> str:
        if not self._left_out:
            return ""
        answers = plural(len(self._left_out), "answer")
        return f'<p class="note">Left out: {answers} with text that isn’t in the course.</p>'

    def _actions(self) -> list[str]:
        if self._shown is None:
            return ["show"] if self.asked else []
        if self._shown.outcome and not self._shown.closed:
            return ["reveal", "hide"]
        return ["hide"]

    def _receive(self, kind: str, message: dict[str, Any]) -> dict[str, Any]:
        filtered = self._filter.apply(kind, message)
        answer = (clean_text(message.get("who")), clean_text(message.get("question")))
        with self._lock:
            if filtered.left_out:
                self._left_out.add(answer)
            elif kind in ("vote", CHECK):
                self._left_out.discard(answer)
            self.tally.add(filtered.kind, filtered.message)
            return self.tally.receipt(filtered.message)
