"""Measure work without a clock, so that the result is the same on every machine."""

import sys


def steps(function):
    """Call ``function`` and return how many calls, lines and returns Python executed for it in this thread.

    Work inside a single built-in call, such as ``list.remove``, counts as one step.
    """
    count = 0

    def trace(frame, event, argument):
        nonlocal count
        count += 1
        return trace

    previous = sys.gettrace()
    sys.settrace(trace)
    try:
        function()
    finally:
        sys.settrace(previous)
    return count
