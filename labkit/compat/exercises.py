"""What notebooks of earlier releases need: replaced exercises that name their successor, and a habit of older pika."""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import ParamSpec, TypeVar

from pika import BlockingConnection

from labkit.exercises.exercise import Graded, Mark
from labkit.lesson import card, html_lines
from labkit.notebook import show

Arguments = ParamSpec("Arguments")
Result = TypeVar("Result")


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


def with_closures_raised_once(function: Callable[Arguments, Result]) -> Callable[Arguments, Result]:
    """Return a version of the function whose first call patches pika, so that other programs never get the patch."""

    @functools.wraps(function)
    def call(*args: Arguments.args, **options: Arguments.kwargs) -> Result:
        _raise_closures_once()
        return function(*args, **options)

    return call


@functools.cache
def _raise_closures_once() -> None:
    """Make a BlockingConnection raise the error of a closed channel once, as lesson 10 of f10d172 expects.

    From pika 1.5 on, the call that the closure ends raises it, and the connection's next ``sleep()`` once more.
    """
    process = BlockingConnection.process_data_events

    def process_data_events(self: BlockingConnection, time_limit: float | None = 0) -> None:
        closures = self._server_channel_closures
        for raised in [error for error in closures if error.__traceback__ is not None]:
            closures.remove(raised)
        process(self, time_limit)

    BlockingConnection.process_data_events = process_data_events  # type: ignore[method-assign]
