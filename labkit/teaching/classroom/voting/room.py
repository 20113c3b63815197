"""Keep a presentation's questions and votes, and decide which question the phones see."""

import secrets
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Literal

from labkit.lesson.predictions import number_text
from labkit.teaching.classroom.vote_count import Poll

MAX_VOTERS = 2000  # per question
MAX_NUMBER = 1e12


class VotingClosedError(Exception):
    """The vote is for a question that is closed or no longer shown."""


class RoomFullError(Exception):
    """The question already has ``MAX_VOTERS`` votes."""


@dataclass(frozen=True)
class Slide:
    """What the teacher's screen shows of a prediction.

    Attributes:
        place: Identifies the notebook and the cell that ask the question.
        question: The metadata of the question's output.
        asked: Changes each time the question's cell runs.
        steps: Identifies the latest run of each of the experiment's cells that has run.
        stage: "experiment" and "outcome" mean that those cells' outputs are on screen.
        outcome: What happened. Empty if the outcome cell doesn't answer the question, as in a changed experiment.
    """

    place: str
    question: Mapping[str, Any]
    asked: str
    steps: Sequence[str] = ()
    stage: Literal["question", "running", "experiment", "outcome"] = "question"
    outcome: str = ""


class Ballot:
    """One round of voting on a question."""

    def __init__(self, slide: Slide) -> None:
        self.id = secrets.token_hex(8)
        self.question = slide.question
        self.poll = Poll(
            slide.place,
            self.question["text"],
            options=tuple(self.question.get("options", ())),
            cells=tuple(self.question.get("cells", ())),
            states=tuple(self.question.get("states", ())),
        )
        self.is_open = True
        self.outcome: str | None = None
        self.choices: dict[str, object] = {}  # by voter, as their phone sent it
        self._steps: set[str] = set()

    def follow(self, slide: Slide, *, was_rerun: bool) -> None:
        """Open or close the vote, and record the outcome once it's on screen."""
        # Without votes, the teacher may only have paged through the slides before class.
        if was_rerun or (slide.stage == "question" and not self.choices):
            self.is_open = True
            self.outcome = None
            self._steps = set(slide.steps)
        if slide.stage == "running" or not self._steps.issuperset(slide.steps):
            self.is_open = False
            self.outcome = None
            self._steps.update(slide.steps)
        if slide.stage != "question":
            self.is_open = False
        if slide.stage == "outcome":
            self.outcome = slide.outcome
        self.poll.closed = bool(self.outcome)
        self.poll.outcomes = {"teacher": self.outcome or ""}

    def count(self, voter: str, choice: object) -> None:
        """Count an option's index, a number or, for a table, a list with a state's index or None for each cell.

        Raises ValueError for any other choice, and RoomFullError.
        """
        answer = self._answer(choice)
        if voter not in self.choices and len(self.choices) >= MAX_VOTERS:
            raise RoomFullError
        self.choices[voter] = choice
        self.poll.answers[voter] = answer

    def _answer(self, choice: object) -> str:
        if self.poll.options:
            return _label(self.poll.options, choice)
        if self.poll.cells:
            return self._table_answer(choice)
        if isinstance(choice, bool) or not isinstance(choice, int | float) or not abs(choice) <= MAX_NUMBER:
            raise ValueError("The choice isn't a number within range.")
        number = int(choice) if choice == int(choice) else choice
        return number_text(number, self.question.get("unit", ""))

    def _table_answer(self, choice: object) -> str:
        if not isinstance(choice, list) or all(index is None for index in choice):
            raise ValueError("The choice doesn't fill in any cell.")
        parts = []
        for cell, index in zip(self.poll.cells, choice, strict=True):
            if index is not None:
                parts.append(f"{cell}: {_label(self.poll.states, index)}")
        return "; ".join(parts)


def _label(labels: Sequence[str], index: object) -> str:
    if type(index) is not int or not 0 <= index < len(labels):
        raise ValueError("The choice isn't one of the options.")
    return labels[index]


class Room:
    """All ballots of a presentation. Phones see the ``current`` one."""

    def __init__(self) -> None:
        self.current: Ballot | None = None
        self._ballots: dict[tuple[str, str], Ballot] = {}  # by place and question
        self._asked: set[tuple[str, str]] = set()

    def show(self, slide: Slide) -> None:
        """Make the phones follow this slide. Rerunning a question keeps its votes until its outcome is known."""
        # Saving a notebook sorts the keys of its metadata.
        key = (slide.place, repr(sorted(slide.question.items())))
        was_rerun = (slide.place, slide.asked) not in self._asked
        self._asked.add((slide.place, slide.asked))
        if key not in self._ballots or (was_rerun and self._ballots[key].outcome):
            self._ballots[key] = Ballot(slide)
        self.current = self._ballots[key]
        self.current.follow(slide, was_rerun=was_rerun)

    def leave(self, ballot_id: str) -> None:
        """Take this ballot off the phones. An outcome stays until the next question, for phones that were asleep."""
        if self.current and self.current.id == ballot_id and not self.current.outcome:
            self.current = None

    def start_over(self) -> None:
        """Discard every ballot, for the next group."""
        self.current = None
        self._ballots.clear()
        self._asked.clear()

    def vote(self, voter: str, ballot_id: object, choice: object) -> None:
        """Count or change a vote. Raises VotingClosedError, and the errors of ``Ballot.count``."""
        if self.current is None or self.current.id != ballot_id or not self.current.is_open:
            raise VotingClosedError
        self.current.count(voter, choice)

    def phone_state(self, voter: str) -> dict[str, object]:
        """Return what this voter's phone shows, which includes nothing about other votes."""
        if self.current is None:
            return {"ballot": None}
        return {
            "ballot": self.current.id,
            "question": self.current.question,
            "open": self.current.is_open,
            "choice": self.current.choices.get(voter),
            "answer": self.current.poll.answers.get(voter),
            "outcome": self.current.outcome,
        }
