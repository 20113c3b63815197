"""Helpers for lesson 10's first notebook, which relies on how pika behaved before version 1.5."""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import ParamSpec, TypeVar

from pika import BlockingConnection

from labkit.exercises.lesson_10 import show_bytes, show_results

Arguments = ParamSpec("Arguments")
Result = TypeVar("Result")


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


ears = with_closures_raised_once(show_bytes)
told = with_closures_raised_once(show_results)
