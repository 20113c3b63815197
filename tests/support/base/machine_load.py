"""For tests of checks that say "too busy to tell" on a busy computer."""

from unittest import mock

from labkit.base.machine_load import TOO_BUSY, LoadWatch
from labkit.exercises import Mark
from support.runner import undecided


def taken_for_calm():
    """Return a context in which the lab believes that the computer is calm, whatever its load."""
    return mock.patch.object(LoadWatch, "busy", False)


def taken_for_busy():
    """Return a context in which the lab believes that the computer is busy, whatever its load."""
    return mock.patch.object(LoadWatch, "busy", True)


def assert_right(result):
    """Fail unless an answer was graded as right. If it couldn't be graded, the test is undecided."""
    if TOO_BUSY in result.message:
        undecided.give_up(result.message)
    assert result.mark is Mark.RIGHT, result.message
