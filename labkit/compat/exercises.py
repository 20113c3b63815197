"""Stand-ins for exercises that have been replaced. Each one points the learner to its successor."""

from __future__ import annotations

from labkit.base.notebook import show
from labkit.exercises.shared.exercise import Graded, Mark
from labkit.lesson import card, html_lines


class Replaced:
    """An ``Exercise`` whose methods only name its successor."""

    def __init__(self, title: str, successor: str) -> None:
        self.title, self.successor = title, successor

    def check(self, answer: object = None) -> Graded:
        """Name the successor; the answer is not checked."""
        message = f"This exercise has been replaced. The current version of the lesson uses {self.successor}.check(…)."
        show(f"○ {self.title}\n{message}", card("neutral", f"○ {self.title}", html_lines(message)))
        return Graded(Mark.NOT_ATTEMPTED, message)

    def hint(self, number: int = 1) -> None:
        """Name the successor."""
        self.check()

    def solution(self) -> None:
        """Name the successor."""
        self.check()

    def __repr__(self) -> str:
        return f"<Exercise {self.title!r}, replaced by {self.successor}>"


deal = Replaced("Deal like the broker", "lesson_01.share")
joined = Replaced("Cleo comes late", "lesson_01.take_orders")
lost = Replaced("Name the lost", "lesson_02.gone")
