"""Measure work without a clock, so that the result is the same on every machine."""

import gc
import sys


def steps(function):
    """Call ``function`` and return how many calls, lines and returns Python executed for it in this thread.

    Work inside a single built-in call, such as ``list.remove``, counts as one step. The garbage collector is
    paused meanwhile: it would run the finalizers of earlier tests' objects in this thread, and they would be counted.
    """
    count = 0

    def trace(frame, event, argument):
        nonlocal count
        count += 1
        return trace

    previous = sys.gettrace()
    was_collecting = gc.isenabled()
    gc.disable()
    sys.settrace(trace)
    try:
        function()
    finally:
        sys.settrace(previous)
        if was_collecting:
            gc.enable()
    return count
