"""Check answers to a lesson's exercises on both of pika's kinds of connection, if they work on both."""

import contextlib
import re

import nbformat
import pytest

from labkit.exercises import Mark
from labkit.exercises.shared import harness
from labkit.exercises.shared.channels import is_for_blocking


def styles(answer):
    """Return for each trial of the answer whether it uses a BlockingConnection."""
    if is_for_blocking(answer):
        return [True]
    methods = getattr(getattr(answer, "__code__", None), "co_names", ())
    return (
        [False] if "confirm_delivery" in methods else [False, True]
    )  # with a callback, as pika.Connection wants it


@contextlib.contextmanager
def style(blocking):
    """Make the checks use a BlockingConnection, or a pika.Connection."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(harness, "is_for_blocking", lambda answer: blocking)
        yield patch


def refused(exercise, answer, said, only=None):
    """Assert that the answer is refused for this reason on each kind of connection it works on, or ``only`` on some."""
    for blocking in only or styles(answer):
        with style(blocking) as patch:
            patch.setattr(harness, "QUIET_TIMEOUT", 0.7)  # do not wait long for a wrong answer
            result = exercise.check(answer)
        assert result.mark is Mark.WRONG, result.message
        assert said in result.message
        assert "raised Wrong" not in result.message


def accepted(exercise, answer, said="", only=None):
    """Assert that the answer is accepted on each kind of connection that it works on (or ``only`` on some)."""
    for blocking in only or styles(answer):
        with style(blocking):
            result = exercise.check(answer)
        assert result.mark is Mark.RIGHT, result.message
        assert said in result.message


def solution(exercise, changes=None, **known):
    """Return what the solution defines, by name, after these changes to its text: {old: new}."""
    code, names = exercise.solution_code, dict(known)
    for old, new in (changes or {}).items():
        assert old in code, f"{old!r} is not in the solution."
        code = code.replace(old, new)
    exec(code, names)
    return names


def variant(exercise, changes):
    """Return the function of the solution after these changes to its text: {old: new}."""
    return solution(exercise, changes)[next(iter(exercise._functions))]


def written(notebook, name):
    """Return the programs of this name that the notebook's cells write, in their order."""
    head = re.compile(rf"%%keep \w+ {re.escape(name)}\n")
    cells = [cell.source for cell in nbformat.read(notebook, as_version=4).cells]
    return [source[match.end() :] for source in cells if (match := head.match(source))]
