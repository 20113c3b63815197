"""Lesson 12, throughput: exercises on acknowledgements, prefetch and settings."""

from __future__ import annotations

from collections.abc import Mapping

from labkit.exercises.shared.exercise import NotAttempted, Wrong, expect, expect_numbers
from labkit.exercises.shared.texts import Texts

texts = Texts("lesson_12")
before, pager = texts.questions("before", "pager")


def describe_factor(factor: float, low: float, high: float) -> str:
    """Return the range that a measured factor falls into: "less than 2", "2 to 10" or "more than 10"."""
    if factor < low:
        return f"less than {low:g}"
    if factor > high:
        return f"more than {high:g}"
    return f"{low:g} to {high:g}"


# ---------------------------------------------------------------- round_trip


@texts.exercise
def round_trip(answer: object) -> str:
    numbers = expect_numbers(answer, "with_1", "prefetch")
    with_1, prefetch = numbers["with_1"], numbers["prefetch"]
    expect(
        with_1 != 500,
        "with_1: you've left out the processing time. The worker can't start until the message arrives.",
    )
    expect(
        with_1 != 2000,
        "with_1: that's the rate of a worker that never waits. With prefetch 1, it waits for every message.",
    )
    expect(
        abs(with_1 - 400) <= 1,
        "with_1: how long does it take from one message to the next? How many times does that fit in a second?",
    )
    expect(prefetch >= 4, f"prefetch: that allows at most {prefetch * 400:,.0f} messages per second.")
    expect(prefetch == 4, "prefetch: that works, but so does a smaller value.")
    return "Prefetch 1 gives 400 messages per second. Prefetch 4 gives 4 messages every 2.5 ms, or 1,600 per second."


# ---------------------------------------------------------------- settings

_RIGHT = {"clicks": "a", "orders": "b", "films": "c"}
_WHY = {
    "clicks b": "clicks: this is safe, but it costs most of the throughput, and you can afford to lose a few clicks.",
    "clicks c": "clicks: this is the slowest option for tiny messages.",
    "orders a": "orders: you'd lose some orders the first time a worker or the broker crashed.",
    "orders c": "orders: this is safe, but with prefetch 1 and tiny tasks, the worker mostly waits for the network.",
    "films a": "films: if a worker crashes, all the videos that were delivered to it are lost.",
    "films b": "films: one worker could hold a hundred videos while the others sit idle.",
}


@texts.exercise
def settings(answer: object) -> str:
    if not isinstance(answer, Mapping) or set(answer) != set(_RIGHT):
        raise Wrong('Expected a letter for each program: {"clicks": …, "orders": …, "films": …}.')
    if any(value is None or value is ... for value in answer.values()):
        raise NotAttempted
    for name, right in _RIGHT.items():
        letter = str(answer[name]).strip().lower()
        if letter not in "abc" or len(letter) != 1:
            raise Wrong(f"{name}: choose a, b or c, not {answer[name]!r}.")
        if letter != right:
            raise Wrong(_WHY[f"{name} {letter}"])
    return "First decide what you can afford to lose, then consider task length, and only then think about throughput."
